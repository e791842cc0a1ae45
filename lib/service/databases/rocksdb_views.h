// File: service/databases/rocksdb_views.h
//
// The state that the copies of one RocksDbView share: a snapshot, and the iterators of its running scans.
//
// RocksDB can't close while any of them exists, and a scan's visitor may block for good. So the visitor runs outside of
// RevocableView::Call, on a copy of its entry, and a revocation destroys the iterator meanwhile. Thread-safe.
#ifndef QUORATE_SERVICE_DATABASES_ROCKSDB_VIEWS_H_
#define QUORATE_SERVICE_DATABASES_ROCKSDB_VIEWS_H_

#include <atomic>
#include <list>
#include <memory>
#include <optional>
#include <string>

#include "service/databases/open_views.h"
#include "service/databases/rocksdb_reads.h"

namespace quorate::rocks {

class SnapshotReader final : public databases::RevocableView {
 public:
  // `folder` stays open until this view has left `open`. It sets `*is_damaged` if it meets damage.
  static absl::StatusOr<std::shared_ptr<SnapshotReader>> Take(const std::shared_ptr<databases::OpenViews>& open,
                                                              const OpenFolder& folder,
                                                              std::shared_ptr<std::atomic<bool>> is_damaged);
  using RevocableView::RevocableView;

  absl::StatusOr<std::optional<std::string>> Get(absl::string_view family, absl::string_view key);
  absl::Status Scan(absl::string_view family, const Walk& walk, Visit visit);
  absl::StatusOr<std::string> Digest();

 private:
  using Iterators = std::list<std::unique_ptr<rocksdb::Iterator>>;

  void Release() override;
  absl::Status NoteDamage(const rocksdb::Status& status);

  rocksdb::DB* db_ = nullptr;
  const rocksdb::Snapshot* snapshot_ = nullptr;
  Families families_;  // a later one has no key in the snapshot
  std::shared_ptr<std::atomic<bool>> is_damaged_;
  Mutex iterators_mutex_;
  Iterators iterators_ QUORATE_GUARDED_BY(iterators_mutex_);
};

}  // namespace quorate::rocks

#endif  // QUORATE_SERVICE_DATABASES_ROCKSDB_VIEWS_H_
