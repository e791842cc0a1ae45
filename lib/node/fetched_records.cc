#include "node/fetched_records.h"

#include <algorithm>
#include <deque>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/record_errors.h"
#include "wire/batch_records.h"
#include "wire/errors.h"
#include "wire/record_batch.h"
#include "wire/records.h"

namespace quorate::node {
namespace {

using AbortedTransaction = wire::FetchResponse::AbortedTransaction;

// Determines for each batch whether its transaction was aborted. The response lists where each aborted transaction
// begins; its marker ends it.
class AbortedOnes {
 public:
  explicit AbortedOnes(const wire::FetchResponse::PartitionData& data) {
    if (!data.aborted_transactions.has_value()) return;
    coming_.assign(data.aborted_transactions->begin(), data.aborted_transactions->end());
    std::sort(coming_.begin(), coming_.end(),
              [](const AbortedTransaction& a, const AbortedTransaction& b) { return a.first_offset < b.first_offset; });
  }

  bool Has(const wire::BatchHeader& batch) {
    for (; !coming_.empty() && coming_.front().first_offset <= batch.last_offset(); coming_.pop_front()) {
      producers_.insert(coming_.front().producer_id);
    }
    return batch.is_transactional() && producers_.contains(batch.producer_id);
  }
  void End(const wire::BatchHeader& marker) { producers_.erase(marker.producer_id); }

 private:
  std::deque<AbortedTransaction> coming_;
  std::set<int64_t> producers_;
};

absl::Time TimeOf(const wire::BatchHeader& header, const wire::RecordView& record) {
  if (header.is_log_append_time()) return absl::FromUnixMillis(header.max_timestamp);
  const int64_t time = header.base_timestamp + record.timestamp_delta;
  return time < 0 ? absl::InfinitePast() : absl::FromUnixMillis(time);
}

// False: the batch is corrupt.
bool TakeRecords(const wire::Batch& batch, Offset from, FetchedRecords* out) {
  if (!wire::HasRightCrc(batch.bytes)) return false;
  const auto memory = std::make_shared<std::string>();
  const absl::StatusOr<absl::string_view> records = wire::DecompressRecords(batch, memory.get());
  if (!records.ok()) return false;
  if (!memory->empty()) out->memory.push_back(memory);
  const size_t before = out->records.size();
  wire::RecordReader reader(*records);
  while (const std::optional<wire::RecordView> view = reader.Next()) {
    const Offset offset(batch.header.base_offset + view->offset_delta);
    if (offset < from) continue;
    ConsumerRecord& record = out->records.emplace_back();
    record.offset = offset;
    record.timestamp = TimeOf(batch.header, *view);
    record.key = view->key;
    record.value = view->value;
    wire::HeaderReader headers(*view);
    while (const std::optional<wire::HeaderView> header = headers.Next()) {
      record.headers.push_back({header->key, header->value});
    }
  }
  if (!reader.ok()) out->records.resize(before);
  return reader.ok();
}

}  // namespace

absl::StatusOr<FetchedRecords> Unpack(const RawRecords& raw) {
  FetchedRecords out;
  out.next = raw.from;
  out.high_watermark = Offset(raw.data.high_watermark);
  AbortedOnes aborted(raw.data);
  for (const BufferSlice& slice : raw.data.records) {
    absl::string_view bytes = slice.memory;
    if (slice.file == nullptr) {
      out.memory.push_back(slice.owner);
    } else {
      auto read = std::make_shared<std::string>();
      if (absl::Status status = slice.file->ReadAt(slice.position, slice.length, read.get()); !status.ok()) {
        if (out.next > raw.from) return out;
        return status;
      }
      bytes = *read;
      out.memory.push_back(std::move(read));
    }
    while (const std::optional<wire::Batch> batch = wire::TakeBatch(&bytes)) {
      if (batch->header.is_control()) {
        aborted.End(batch->header);
      } else if (!aborted.Has(batch->header) && !TakeRecords(*batch, raw.from, &out)) {
        if (out.next > raw.from) return out;
        return RecordError(wire::kCorruptMessage, Outcome::kNotApplied,
                           absl::StrCat("the batch at offset ", batch->header.base_offset, " can't be read"));
      }
      out.next = std::max(out.next, Offset(batch->header.next_offset()));
    }
  }
  return out;
}

}  // namespace quorate::node
