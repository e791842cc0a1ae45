// File: service/databases/rocksdb_changes.h
//
// The changes of all records since the last commit, and reads that see them on top of the database.
//
// RocksDB's indexed batch can't delete a range, so the ranges are kept beside it. A range hides only the database's
// keys: those that the batch has at that moment are deleted one by one. Only the apply thread uses the class.
#ifndef QUORATE_SERVICE_DATABASES_ROCKSDB_CHANGES_H_
#define QUORATE_SERVICE_DATABASES_ROCKSDB_CHANGES_H_

#include <rocksdb/comparator.h>
#include <rocksdb/utilities/write_batch_with_index.h>

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "service/databases/rocksdb_reads.h"

namespace quorate::rocks {

class Changes {
 public:
  using Family = rocksdb::ColumnFamilyHandle;

  explicit Changes(const rocksdb::Comparator* default_order) : batch_(default_order, 0, /*overwrite_key=*/true) {}

  [[nodiscard]] bool empty() { return batch_.GetWriteBatch()->Count() == 0 && deletions_.empty(); }
  void Clear();

  void BeginRecord();
  rocksdb::Status EndRecord(bool undoes);

  rocksdb::Status Put(Family* family, absl::string_view key, absl::string_view value);
  rocksdb::Status Delete(Family* family, absl::string_view key);
  rocksdb::Status DeleteRange(rocksdb::DB& db, Family* family, absl::string_view first, absl::string_view end);

  rocksdb::Status Get(rocksdb::DB& db, Family* family, absl::string_view key, std::string* value);
  rocksdb::Status Scan(rocksdb::DB& db, Family* family, const Walk& walk, Visit visit);

  // Puts the ranges into the batch, and hands that out. Only Clear may follow.
  rocksdb::Status Finish(rocksdb::WriteBatch** batch);

 private:
  struct KeyOrder {
    using is_transparent = void;
    bool operator()(absl::string_view a, absl::string_view b) const {
      return comparator->Compare(SliceOf(a), SliceOf(b)) < 0;
    }
    const rocksdb::Comparator* comparator;
  };
  using Ranges = std::map<std::string, std::string, KeyOrder>;  // each one's first key and end; no two touch
  using Range = Ranges::value_type;
  struct Deletion {
    Family* family;
    std::string first;
    std::string end;
  };

  void Hide(const Deletion& deletion);
  // Null if none has the key.
  [[nodiscard]] const Range* FindRange(Family* family, absl::string_view key) const;
  // Visits the keys that the batch puts into `range`, from `from` on. Returns false if `visit` has.
  bool ScanBatch(Family* family, const Range& range, absl::string_view from, bool is_backward, Visit visit);

  rocksdb::WriteBatchWithIndex batch_;
  std::vector<Deletion> deletions_;   // oldest first
  std::map<Family*, Ranges> hidden_;  // their union
  uint32_t writes_before_record_ = 0;
  size_t deletions_before_record_ = 0;
};

}  // namespace quorate::rocks

#endif  // QUORATE_SERVICE_DATABASES_ROCKSDB_CHANGES_H_
