#include "service/databases/rocksdb_changes.h"

#include <rocksdb/table.h>

#include <iterator>
#include <memory>

namespace quorate::rocks {
namespace {

// RocksDB splits all tombstones of a memtable at each other's ends, for the first read after each new one and at a
// restart. So few keys are deleted singly, which bounds the number of tombstones in a memtable.
constexpr size_t kSingleDeletionsMax = 1000;

// With other options, RocksDB refuses a range only in the commit, when that is too late.
bool TakesRangeTombstones(const rocksdb::Options& options) {
  return options.row_cache == nullptr && !options.inplace_update_support &&
         options.table_factory->IsInstanceOf(rocksdb::TableFactory::kBlockBasedTableName());
}

}  // namespace

void Changes::Clear() {
  batch_.Clear();
  deletions_.clear();
  hidden_.clear();
}

void Changes::BeginRecord() {
  batch_.SetSavePoint();
  writes_before_record_ = batch_.GetWriteBatch()->Count();
  deletions_before_record_ = deletions_.size();
}

rocksdb::Status Changes::EndRecord(bool undoes) {
  if (undoes && deletions_.size() > deletions_before_record_) {
    deletions_.resize(deletions_before_record_);
    hidden_.clear();
    for (const Deletion& deletion : deletions_) Hide(deletion);
  }
  // A rollback rebuilds the whole batch's index, and most refusals come before any write.
  const bool has_written = batch_.GetWriteBatch()->Count() != writes_before_record_;
  return undoes && has_written ? batch_.RollbackToSavePoint() : batch_.PopSavePoint();
}

// ---- Writing ----

rocksdb::Status Changes::Put(Family* family, absl::string_view key, absl::string_view value) {
  return batch_.Put(family, SliceOf(key), SliceOf(value));
}

rocksdb::Status Changes::Delete(Family* family, absl::string_view key) { return batch_.Delete(family, SliceOf(key)); }

rocksdb::Status Changes::DeleteRange(rocksdb::DB& db, Family* family, absl::string_view first, absl::string_view end) {
  const KeyOrder less{family->GetComparator()};
  if (!less(first, end)) return rocksdb::Status::OK();
  std::vector<std::string> keys;
  size_t keys_max = kSingleDeletionsMax;
  const auto collect = [&](absl::string_view key, absl::string_view) {
    if (!less(key, end)) return false;
    if (!less(key, first)) keys.emplace_back(key);
    if (keys.size() > keys_max && !TakesRangeTombstones(db.GetOptions(family))) keys_max = SIZE_MAX;
    return keys.size() <= keys_max;
  };
  rocksdb::Status status = Scan(db, family, {.from = first, .fills_cache = false}, collect);
  if (status.ok() && keys.size() > keys_max) {
    // It begins at the first key, or the tombstones of a queue would all overlap, and split into quadratically many.
    const Deletion& deletion = deletions_.emplace_back(Deletion{family, keys.front(), std::string(end)});
    keys.clear();
    ScanBatch(family, {deletion.first, deletion.end}, deletion.first, /*is_backward=*/false,
              [&](absl::string_view key, absl::string_view) {
                keys.emplace_back(key);
                return true;
              });
    Hide(deletion);
  }
  for (const std::string& key : keys) {
    if (status.ok()) status = Delete(family, key);
  }
  return status;
}

void Changes::Hide(const Deletion& deletion) {
  const KeyOrder less{deletion.family->GetComparator()};
  Ranges& ranges = hidden_.try_emplace(deletion.family, less).first->second;
  std::string first = deletion.first;
  std::string end = deletion.end;
  auto touched = ranges.upper_bound(first);
  if (touched != ranges.begin() && !less(std::prev(touched)->second, first)) first = (--touched)->first;
  for (; touched != ranges.end() && !less(end, touched->first); touched = ranges.erase(touched)) {
    if (less(end, touched->second)) end = touched->second;
  }
  ranges.emplace(std::move(first), std::move(end));
}

// A range's tombstone also covers the batch's earlier entries, so those that came after the deletion are put again.
rocksdb::Status Changes::Finish(rocksdb::WriteBatch** batch) {
  *batch = batch_.GetWriteBatch();
  rocksdb::Status status;
  for (const auto& [family, ranges] : hidden_) {
    for (const Range& range : ranges) {
      std::vector<std::pair<std::string, std::string>> kept;
      ScanBatch(family, range, range.first, /*is_backward=*/false, [&](absl::string_view key, absl::string_view value) {
        kept.emplace_back(key, value);
        return true;
      });
      if (status.ok()) status = (*batch)->DeleteRange(family, range.first, range.second);
      for (const auto& [key, value] : kept) {
        if (status.ok()) status = (*batch)->Put(family, key, value);
      }
    }
  }
  return status;
}

// ---- Reading ----

const Changes::Range* Changes::FindRange(Family* family, absl::string_view key) const {
  const auto of_family = hidden_.find(family);
  if (of_family == hidden_.end()) return nullptr;
  const Ranges& ranges = of_family->second;
  const auto after = ranges.upper_bound(key);
  if (after == ranges.begin() || !ranges.key_comp()(key, std::prev(after)->second)) return nullptr;
  return &*std::prev(after);
}

rocksdb::Status Changes::Get(rocksdb::DB& db, Family* family, absl::string_view key, std::string* value) {
  if (FindRange(family, key) == nullptr) {
    return batch_.GetFromBatchAndDB(&db, rocksdb::ReadOptions(), family, SliceOf(key), value);
  }
  return batch_.GetFromBatch(family, db.GetDBOptions(), SliceOf(key), value);
}

bool Changes::ScanBatch(Family* family, const Range& range, absl::string_view from, bool is_backward, Visit visit) {
  const KeyOrder less{family->GetComparator()};
  // Unlike the batch's own iterator, this one gives only each key's last value.
  const std::unique_ptr<rocksdb::Iterator> at(batch_.NewIteratorWithBase(family, rocksdb::NewEmptyIterator()));
  is_backward ? at->SeekForPrev(SliceOf(from)) : at->Seek(SliceOf(from));
  for (; at->Valid(); is_backward ? at->Prev() : at->Next()) {
    const absl::string_view key = ViewOfSlice(at->key());
    if (less(key, range.first) || !less(key, range.second)) break;
    if (!visit(key, ViewOfSlice(at->value()))) return false;
  }
  return true;
}

rocksdb::Status Changes::Scan(rocksdb::DB& db, Family* family, const Walk& walk, Visit visit) {
  const std::unique_ptr<rocksdb::Iterator> at(
      batch_.NewIteratorWithBase(family, db.NewIterator(walk.Options(), family)));
  for (walk.Start(*at); at->Valid();) {
    const absl::string_view key = ViewOfSlice(at->key());
    const Range* const range = FindRange(family, key);
    if (range == nullptr) {
      if (!visit(key, ViewOfSlice(at->value()))) break;
      walk.Advance(*at);
      continue;
    }
    // A range may hide any number of keys, so the scan jumps over it.
    if (!ScanBatch(family, *range, key, walk.is_backward, visit)) break;
    walk.is_backward ? at->SeekForPrev(range->first) : at->Seek(range->second);
    if (walk.is_backward && at->Valid() && FindRange(family, ViewOfSlice(at->key())) == range) at->Prev();
  }
  return at->status();
}

}  // namespace quorate::rocks
