// File: broker/batches/batch_builder.h
//
// Builds record batches for in-process producers, transaction markers and tests.
//
//   BatchBuilder builder({.compression = Compression::kLz4});
//   builder.Add({.timestamp = now, .key = "k", .value = "v"});
//   std::string batch = builder.Build();
//
// Not thread-safe.
#ifndef QUORATE_BROKER_BATCHES_BATCH_BUILDER_H_
#define QUORATE_BROKER_BATCHES_BATCH_BUILDER_H_

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "broker/batches/record_batch.h"
#include "wire/writer.h"

namespace quorate::wire {

struct NewRecord {
  int64_t timestamp = -1;  // milliseconds since 1970
  std::optional<absl::string_view> key = {};
  std::optional<absl::string_view> value = {};
  std::vector<std::pair<absl::string_view, std::optional<absl::string_view>>> headers = {};
};

class BatchBuilder {
 public:
  struct Options {
    Compression compression = Compression::kNone;
    int64_t base_offset = 0;
    int32_t leader_epoch = -1;
    int64_t producer_id = -1;
    int16_t producer_epoch = -1;
    int32_t base_sequence = -1;
    bool transactional = false;
    bool control = false;
  };
  explicit BatchBuilder(const Options& options);

  // Allocates memory for a batch of about this size.
  void Reserve(size_t bytes) { batch_.Reserve(bytes); }
  // Appends a record at the next offset.
  void Add(const NewRecord& record);
  [[nodiscard]] int32_t count() const { return header_.records_count; }
  // The size of the batch if its records aren't compressed.
  [[nodiscard]] size_t size() const { return batch_.size(); }

  // Returns the whole batch. The builder can't be used afterwards.
  std::string Build();

 private:
  BatchHeader header_;
  Writer batch_;  // the batch so far: a placeholder for the header, followed by the records
};

// Builds a batch that occupies one offset but holds no records. Such a batch stands in for records that are missing
// from a log.
std::string EmptyBatch(int64_t offset, int32_t leader_epoch);

// Builds the control batch that ends a transaction in a partition (K-T1).
std::string EndTransactionMarker(bool commit, int64_t producer_id, int16_t producer_epoch, int32_t coordinator_epoch,
                                 int64_t timestamp);

}  // namespace quorate::wire

#endif  // QUORATE_BROKER_BATCHES_BATCH_BUILDER_H_
