// File: service/databases/rocksdb_reads.h
//
// What the reads of a RocksDbStateMachine and of its views share. The functions keep no state.
#ifndef QUORATE_SERVICE_DATABASES_ROCKSDB_READS_H_
#define QUORATE_SERVICE_DATABASES_ROCKSDB_READS_H_

#include <rocksdb/db.h>

#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "quorate/rocksdb_view.h"
#include "service/databases/rocksdb_folder.h"

namespace quorate::rocks {

inline constexpr char kDefaultFamily[] = "default";

using Visit = RocksDbView::Visit;

inline rocksdb::Slice SliceOf(absl::string_view bytes) { return {bytes.empty() ? "" : bytes.data(), bytes.size()}; }
inline absl::string_view ViewOfSlice(const rocksdb::Slice& bytes) { return {bytes.data(), bytes.size()}; }

// Null for a family that doesn't exist.
absl::StatusOr<rocksdb::ColumnFamilyHandle*> FindFamily(const Families& families, absl::string_view name);

// One scan's way through a family.
struct Walk {
  absl::string_view from = {};  // empty: from the first key, or backward from the last
  bool is_backward = false;
  bool fills_cache = true;

  [[nodiscard]] rocksdb::ReadOptions Options() const;
  void Start(rocksdb::Iterator& at) const;
  void Advance(rocksdb::Iterator& at) const { is_backward ? at.Prev() : at.Next(); }
};

// Fails if the members' data may differ without a fault.
absl::Status CheckHasDigest(const OpenFolder& folder);
// A checksum of all keys and values, which `scan` supplies for each family.
absl::StatusOr<std::string> DigestFamilies(
    const Families& families, absl::FunctionRef<absl::Status(absl::string_view family, const Walk&, Visit)> scan);

}  // namespace quorate::rocks

#endif  // QUORATE_SERVICE_DATABASES_ROCKSDB_READS_H_
