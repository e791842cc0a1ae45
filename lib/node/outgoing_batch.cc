#include "node/outgoing_batch.h"

#include <optional>
#include <utility>

#include "wire/compression.h"
#include "wire/records.h"

namespace quorate::node {

OutgoingBatch::OutgoingBatch(wire::Compression compression, Instant deadline)
    : compression_(compression), deadline_(deadline), builder_({.compression = compression}) {}

void OutgoingBatch::Add(const wire::NewRecord& record, size_t bytes, Producer::Done done) {
  builder_.Add(record);
  bytes_ += bytes;
  done_.push_back(std::move(done));
  sizes_.push_back(bytes);
}

std::shared_ptr<std::string> OutgoingBatch::ForTry(const ProducerStamp& stamp) {
  if (packed_ == nullptr) {
    size_ = builder_.size();
    packed_ = std::make_shared<std::string>(builder_.Build());
    builder_ = wire::BatchBuilder({});
    header_ = wire::ReadBatchHeader(packed_->data());
  } else {
    packed_ = std::make_shared<std::string>(*packed_);
  }
  if (stamp.id != header_.producer_id || stamp.epoch != header_.producer_epoch ||
      stamp.sequence != header_.base_sequence) {
    header_.producer_id = stamp.id;
    header_.producer_epoch = stamp.epoch;
    header_.base_sequence = stamp.sequence;
    header_.crc = wire::CrcOf(header_, absl::string_view(*packed_).substr(wire::kBatchHeaderBytes));
  }
  // Rewrite the whole header, because a broker may have changed more than offset and epoch.
  wire::WriteBatchHeader(header_, packed_->data());
  return packed_;
}

std::vector<std::shared_ptr<OutgoingBatch>> OutgoingBatch::Split(size_t size) {
  std::vector<std::shared_ptr<OutgoingBatch>> parts;
  std::string records = packed_->substr(wire::kBatchHeaderBytes);
  // This can't fail: we compressed these records ourselves, and know their size.
  if (compression_ != wire::Compression::kNone) records = *wire::Decompress(compression_, records, size_);
  wire::RecordReader reader(records);
  for (size_t i = 0; i < done_.size(); ++i) {
    const std::optional<wire::RecordView> view = reader.Next();
    wire::NewRecord record{header_.base_timestamp + view->timestamp_delta, view->key, view->value, {}};
    wire::HeaderReader headers(*view);
    while (const std::optional<wire::HeaderView> header = headers.Next()) {
      record.headers.emplace_back(header->key, header->value);
    }
    const bool is_half = parts.size() == 1 && i >= done_.size() / 2;
    if (parts.empty() || is_half || parts.back()->size() + sizes_[i] > size) {
      parts.push_back(std::make_shared<OutgoingBatch>(compression_, deadline_));
    }
    parts.back()->Add(record, sizes_[i], std::move(done_[i]));
  }
  done_.clear();
  return parts;
}

}  // namespace quorate::node
