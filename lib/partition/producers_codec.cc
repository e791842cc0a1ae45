// The producer state as the bytes of a snapshot (docs/formats/producer-note.md).
#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/crc32c.h"
#include "base/little_endian.h"
#include "partition/producers.h"
#include "quorate/status.h"

namespace quorate::partition {
namespace {

constexpr uint32_t kFixedMagic = 0x314e5051;   // "QPN1"
constexpr uint32_t kVarintMagic = 0x324e5051;  // "QPN2"
// In place of the coordinator epoch -1: the producer's next batch may skip sequence numbers.
constexpr int32_t kMaySkip = -2;

absl::Status Damaged(absl::string_view what) {
  return MakeError(Reason::kCorruption, Outcome::kNotApplied, absl::StrCat("a note about producers ", what));
}

// The last values of the fields whose varints are differences.
struct PreviousFields {
  int64_t id = 0;
  int64_t time = 0;
  int64_t base = 0;
};

class SnapshotFieldWriter {
 public:
  SnapshotFieldWriter(bool varints, std::string* out) : varints_(varints), out_(out) {}

  template <typename T>
  void Put(T value, int64_t* previous = nullptr) {
    if (!varints_) return AppendLittleEndian(value, out_);
    auto number = static_cast<uint64_t>(static_cast<int64_t>(value));
    if (previous != nullptr) number -= static_cast<uint64_t>(std::exchange(*previous, value));
    number = (number << 1) ^ (0 - (number >> 63));
    for (; number >= 0x80; number >>= 7) out_->push_back(static_cast<char>(number | 0x80));
    out_->push_back(static_cast<char>(number));
  }

 private:
  const bool varints_;
  std::string* const out_;
};

class SnapshotFieldReader {
 public:
  SnapshotFieldReader(bool varints, ByteReader* in) : varints_(varints), in_(in) {}

  template <typename T>
  T Take(int64_t* previous = nullptr) {
    if (!varints_) return in_->Take<T>();
    uint64_t number = 0;
    for (int shift = 0; shift < 64; shift += 7) {
      const auto byte = in_->Take<uint8_t>();
      number |= static_cast<uint64_t>(byte & 0x7f) << shift;
      if (byte < 0x80) break;
    }
    number = (number >> 1) ^ (0 - (number & 1));
    if (previous == nullptr) return static_cast<T>(number);
    *previous = static_cast<int64_t>(number + static_cast<uint64_t>(*previous));
    return static_cast<T>(*previous);
  }

 private:
  const bool varints_;
  ByteReader* const in_;
};

}  // namespace

std::string Producers::Encode(size_t bytes_max) const {
  std::string bytes = EncodeAs(false, kBatchesKept);
  if (bytes.size() > bytes_max) bytes = EncodeAs(true, kBatchesKept);
  // As in Kafka, the retry of an earlier batch is then refused as out of order. It is never stored twice.
  if (bytes.size() > bytes_max) bytes = EncodeAs(true, 1);
  return bytes;
}

std::string Producers::EncodeAs(bool varints, size_t batches_max) const {
  std::vector<std::pair<int64_t, const Producer*>> by_id;
  by_id.reserve(producers_.size());
  for (const auto& [id, producer] : producers_) by_id.emplace_back(id, &producer);
  std::sort(by_id.begin(), by_id.end());
  std::string bytes;
  AppendLittleEndian(varints ? kVarintMagic : kFixedMagic, &bytes);
  SnapshotFieldWriter out(varints, &bytes);
  PreviousFields previous;
  out.Put(static_cast<uint32_t>(by_id.size()));
  for (const auto& [id, producer] : by_id) {
    const size_t batches = std::min<size_t>(producer->batches, batches_max);
    const bool may_skip = producer->gaps != gaps_ && producer->coordinator_epoch < 0;
    out.Put(id, &previous.id);
    out.Put(producer->epoch);
    out.Put(static_cast<uint8_t>(batches));
    out.Put(may_skip ? kMaySkip : producer->coordinator_epoch);
    out.Put(producer->last_seen_ms, &previous.time);
    out.Put(producer->transaction.value());
    for (size_t i = producer->batches - batches; i < producer->batches; ++i) {
      out.Put(producer->sent[i].first_sequence);
      out.Put(producer->sent[i].last_delta);
      out.Put(producer->sent[i].base.value(), &previous.base);
    }
  }
  out.Put(static_cast<uint32_t>(ended_.size()));
  for (const Ended& transaction : ended_) {
    out.Put(transaction.first.value());
    out.Put(transaction.marker.value());
  }
  out.Put(static_cast<uint32_t>(aborted_.size()));
  for (const Aborted& transaction : aborted_) {
    out.Put(transaction.producer_id);
    out.Put(transaction.first.value());
    out.Put(transaction.last.value());
  }
  AppendLittleEndian(Crc32c(bytes), &bytes);
  return bytes;
}

absl::StatusOr<Producers> Producers::Decode(absl::string_view note) {
  if (note.size() < 2 * sizeof(uint32_t)) return Damaged("is too short");
  const absl::string_view body = note.substr(0, note.size() - sizeof(uint32_t));
  if (Crc32c(body) != ReadLittleEndian<uint32_t>(note.data() + body.size())) return Damaged("has a wrong checksum");
  ByteReader bytes(body);
  const auto magic = bytes.Take<uint32_t>();
  if (magic != kFixedMagic && magic != kVarintMagic) return Damaged("has another format than this build reads");
  SnapshotFieldReader in(magic == kVarintMagic, &bytes);
  PreviousFields previous;
  Producers table;
  table.gaps_ = 1;
  const auto producers = in.Take<uint32_t>();
  for (uint32_t i = 0; i < producers && bytes.ok(); ++i) {
    const auto id = in.Take<int64_t>(&previous.id);
    Producer producer;
    producer.epoch = in.Take<int16_t>();
    producer.batches = in.Take<uint8_t>();
    const auto coordinator_epoch = in.Take<int32_t>();
    producer.coordinator_epoch = std::max(coordinator_epoch, -1);
    producer.gaps = coordinator_epoch == kMaySkip ? 0 : table.gaps_;
    producer.timestamp_ms = producer.last_seen_ms = in.Take<int64_t>(&previous.time);
    producer.transaction = Offset(in.Take<int64_t>());
    if (producer.batches > kBatchesKept) return Damaged("has more batches of a producer than are kept");
    for (size_t batch = 0; batch < producer.batches; ++batch) {
      Sent& sent = producer.sent[batch];
      sent.first_sequence = in.Take<int32_t>();
      sent.last_delta = in.Take<int32_t>();
      sent.base = Offset(in.Take<int64_t>(&previous.base));
    }
    if (producer.transaction != kNoOffset) table.open_.emplace(producer.transaction, id);
    table.producers_.emplace(id, producer);
  }
  const auto ended = in.Take<uint32_t>();
  for (uint32_t i = 0; i < ended && bytes.ok(); ++i) {
    const Offset first(in.Take<int64_t>());
    table.ended_.push_back({first, Offset(in.Take<int64_t>())});
  }
  const auto aborted = in.Take<uint32_t>();
  for (uint32_t i = 0; i < aborted && bytes.ok(); ++i) {
    const auto id = in.Take<int64_t>();
    const Offset first(in.Take<int64_t>());
    table.aborted_.push_back({id, first, Offset(in.Take<int64_t>())});
  }
  if (!bytes.AtEnd()) return Damaged("ends early or late");
  return table;
}

}  // namespace quorate::partition
