// File: wire/batch_records.h
//
// What is in a stored batch, packed or not, for whoever reads logs: consumers, compaction, the groups' coordinator.
//
//   std::string memory;
//   const absl::StatusOr<absl::string_view> records = UnpackRecords(*batch, &memory);
//   RecordReader reader(*records);
//
// Pure functions; any thread.
#ifndef QUORATE_WIRE_BATCH_RECORDS_H_
#define QUORATE_WIRE_BATCH_RECORDS_H_

#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "wire/record_batch.h"
#include "wire/writer.h"

namespace quorate::wire {

// As a RecordReader takes them. They lie in the batch, or in `*memory` if they were packed; else that stays empty.
absl::StatusOr<absl::string_view> UnpackRecords(const Batch& batch, std::string* memory);

// The batch compressed anew, if Kafka's Java client can't read it (IsPortable). None: it can, or the batch is damaged.
std::optional<std::string> MakePortable(const Batch& batch);

// How a control batch ends its producer's transaction: true commits it, false aborts it (K-T1). None: it says something
// else.
std::optional<bool> CommitsTransaction(const Batch& control);

// A key, a value or a header's value, as records have them: a length, -1 for null, and so many bytes.
void WriteNullable(const std::optional<absl::string_view>& bytes, Writer* out);

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_BATCH_RECORDS_H_
