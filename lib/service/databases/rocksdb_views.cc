#include "service/databases/rocksdb_views.h"

#include <utility>

#include "absl/cleanup/cleanup.h"

namespace quorate {
namespace rocks {

absl::StatusOr<std::shared_ptr<SnapshotReader>> SnapshotReader::Take(const std::shared_ptr<databases::OpenViews>& open,
                                                                     const OpenFolder& folder,
                                                                     std::shared_ptr<std::atomic<bool>> is_damaged) {
  auto reader = std::make_shared<SnapshotReader>(open);
  reader->db_ = folder.db.get();
  reader->families_ = folder.families;
  reader->is_damaged_ = std::move(is_damaged);
  reader->snapshot_ = folder.db->GetSnapshot();
  if (reader->snapshot_ != nullptr) return databases::HoldView(*open, std::move(reader));
  return absl::UnimplementedError("RocksDB: these options allow no snapshots; turn inplace_update_support off");
}

void SnapshotReader::Release() {
  const MutexLock lock(iterators_mutex_);
  iterators_.clear();
  db_->ReleaseSnapshot(snapshot_);
}

absl::Status SnapshotReader::NoteDamage(const rocksdb::Status& status) {
  if (status.IsCorruption()) *is_damaged_ = true;
  return FromRocks(status);
}

absl::StatusOr<std::optional<std::string>> SnapshotReader::Get(absl::string_view family, absl::string_view key) {
  std::optional<std::string> value;
  const absl::Status status = Call([&] {
    const absl::StatusOr<rocksdb::ColumnFamilyHandle*> handle = FindFamily(families_, family);
    if (!handle.ok() || *handle == nullptr) return handle.status();
    rocksdb::ReadOptions options;
    options.snapshot = snapshot_;
    const rocksdb::Status read = db_->Get(options, *handle, SliceOf(key), &value.emplace());
    if (!read.IsNotFound()) return NoteDamage(read);
    value.reset();
    return absl::OkStatus();
  });
  if (!status.ok()) return status;
  return value;
}

absl::Status SnapshotReader::Scan(absl::string_view family, const Walk& walk, Visit visit) {
  rocksdb::Iterator* at = nullptr;
  std::string key;
  std::string value;
  bool has_entry = false;
  const auto copy_entry = [&] {
    has_entry = at->Valid();
    if (!has_entry) return NoteDamage(at->status());
    key.assign(ViewOfSlice(at->key()).data(), at->key().size());
    value.assign(ViewOfSlice(at->value()).data(), at->value().size());
    return absl::OkStatus();
  };
  const auto start = [&] {
    const absl::StatusOr<rocksdb::ColumnFamilyHandle*> handle = FindFamily(families_, family);
    if (!handle.ok() || *handle == nullptr) return handle.status();
    rocksdb::ReadOptions options = walk.Options();
    options.background_purge_on_iterator_cleanup = true;  // or a revocation might delete files
    options.snapshot = snapshot_;
    at = db_->NewIterator(options, *handle);
    {
      const MutexLock lock(iterators_mutex_);
      iterators_.emplace_back(at);
    }
    walk.Start(*at);
    return copy_entry();
  };
  const auto advance = [&] {
    walk.Advance(*at);
    return copy_entry();
  };
  const auto destroy = [&] {
    const MutexLock lock(iterators_mutex_);
    iterators_.remove_if([at](const auto& iterator) { return iterator.get() == at; });
    return absl::OkStatus();
  };
  const absl::Cleanup end = [&] { Call(destroy).IgnoreError(); };
  absl::Status status = Call(start);
  while (status.ok() && has_entry && visit(key, value)) status = Call(advance);
  return status;
}

absl::StatusOr<std::string> SnapshotReader::Digest() {
  return DigestFamilies(
      families_, [this](absl::string_view family, const Walk& walk, Visit add) { return Scan(family, walk, add); });
}

}  // namespace rocks

absl::StatusOr<std::optional<std::string>> RocksDbView::Get(absl::string_view key) const {
  return GetIn(rocks::kDefaultFamily, key);
}

absl::Status RocksDbView::Scan(absl::string_view first, Visit visit) const {
  return ScanIn(rocks::kDefaultFamily, first, visit);
}

absl::Status RocksDbView::ScanBackward(absl::string_view last, Visit visit) const {
  return ScanBackwardIn(rocks::kDefaultFamily, last, visit);
}

absl::StatusOr<std::optional<std::string>> RocksDbView::GetIn(absl::string_view family, absl::string_view key) const {
  if (reader_ == nullptr) return databases::ViewIsEmpty();
  return reader_->Get(family, key);
}

absl::Status RocksDbView::ScanIn(absl::string_view family, absl::string_view first, Visit visit) const {
  return reader_ == nullptr ? databases::ViewIsEmpty() : reader_->Scan(family, {.from = first}, visit);
}

absl::Status RocksDbView::ScanBackwardIn(absl::string_view family, absl::string_view last, Visit visit) const {
  if (reader_ == nullptr) return databases::ViewIsEmpty();
  return reader_->Scan(family, {.from = last, .is_backward = true}, visit);
}

}  // namespace quorate
