#include "quorum/state/snapshots/checkpoint_store.h"

#include <algorithm>
#include <atomic>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/file_errors.h"
#include "base/little_endian.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorum/context/disk_room.h"
#include "storage/file_snapshot_store.h"
#include "storage/layout.h"

namespace quorate::quorum {
namespace {

class BeginningReader final : public SnapshotReader {
 public:
  explicit BeginningReader(absl::string_view bytes) : bytes_(bytes) {}
  [[nodiscard]] uint64_t size() const override { return bytes_.size(); }
  absl::Status ReadAt(uint64_t position, size_t length, std::string* out) override {
    *out = std::string(absl::ClippedSubstr(bytes_, position, length));
    return absl::OkStatus();
  }

 private:
  const absl::string_view bytes_;
};

absl::StatusOr<std::unique_ptr<SnapshotFileReader>> OpenReceivedHead(std::unique_ptr<SnapshotReader> in, LogPosition id,
                                                                     ClusterId cluster) {
  return SnapshotFileReader::Open(std::move(in), id, cluster, "the received checkpoint",
                                  std::make_shared<std::atomic<bool>>(false));
}

// A batch begins with its magic number and its length.
bool HasFirstBatch(absl::string_view bytes) {
  ByteReader in(bytes);
  const auto magic = in.Take<uint32_t>();
  const auto length = in.Take<uint32_t>();
  return in.ok() && (magic != Batch::kMagic || bytes.size() >= std::min<size_t>(length, limits::kBatchBytesMax));
}

}  // namespace

// Notes where the bytes of this node's own checkpoint came from.
class CheckpointStore::MappingWriter final : public SnapshotWriter {
 public:
  MappingWriter(CheckpointStore* store, LogPosition id, std::shared_ptr<CheckpointLayout> layout)
      : store_(store), id_(id), layout_(std::move(layout)) {}

  [[nodiscard]] uint64_t size() const override { return layout_->size(); }
  absl::Status Append(absl::string_view bytes) override {
    absl::Status status;
    while (status.ok() && !bytes.empty()) status = layout_->Take(&bytes).status();
    return status;
  }
  absl::Status Finish() override {
    store_->in_place_[id_] = layout_;
    return absl::OkStatus();
  }

 private:
  CheckpointStore* const store_;
  const LogPosition id_;
  const std::shared_ptr<CheckpointLayout> layout_;
};

// Any error discards the checkpoint, because a failed sync may have dropped pages (F-D09).
class CheckpointStore::InPlaceWriter final : public SnapshotWriter {
 public:
  explicit InPlaceWriter(CheckpointStore* store) : store_(store), incoming_(store->incoming_) {}

  [[nodiscard]] uint64_t size() const override { return incoming_.expired() ? 0 : store_->incoming_->layout()->size(); }
  absl::Status Append(absl::string_view bytes) override {
    return Try([&] { return store_->incoming_->Append(bytes); });
  }
  absl::StatusOr<bool> CheckSome(uint64_t bytes_max) override {
    absl::StatusOr<bool> all;
    const absl::Status status = Try([&] {
      all = store_->incoming_->CheckSome(bytes_max);
      return all.status();
    });
    return status.ok() ? all : status;
  }
  absl::Status Finish() override {
    return Try([&] { return store_->Publish(); });
  }

 private:
  absl::Status Try(absl::FunctionRef<absl::Status()> step) {
    if (incoming_.expired()) return absl::AbortedError("this checkpoint isn't being received any more");
    absl::Status status = step();
    if (!status.ok()) store_->DiscardIncoming();
    return status;
  }

  CheckpointStore* const store_;
  const std::weak_ptr<IncomingCheckpoint> incoming_;
};

// Holds the first bytes back until the head says whether they begin a checkpoint.
class CheckpointStore::SortingWriter final : public SnapshotWriter {
 public:
  SortingWriter(CheckpointStore* store, const SnapshotInfo& info) : store_(store), info_(info) {}

  [[nodiscard]] uint64_t size() const override { return out_.ok() ? (*out_)->size() : beginning_.size(); }
  absl::Status Append(absl::string_view bytes) override {
    if (out_.ok()) return (*out_)->Append(bytes);
    beginning_.append(bytes.data(), bytes.size());
    if (beginning_.size() < info_.bytes && !HasFirstBatch(beginning_)) return absl::OkStatus();
    out_ = store_->BeginReceiving(info_, beginning_);
    return out_.ok() ? (*out_)->Append(std::exchange(beginning_, {})) : out_.status();
  }
  absl::StatusOr<bool> CheckSome(uint64_t bytes_max) override {
    return out_.ok() ? (*out_)->CheckSome(bytes_max) : out_.status();
  }
  absl::Status Finish() override { return out_.ok() ? (*out_)->Finish() : out_.status(); }

 private:
  CheckpointStore* const store_;
  const SnapshotInfo info_;
  std::string beginning_;
  absl::StatusOr<std::unique_ptr<SnapshotWriter>> out_ = absl::FailedPreconditionError("the snapshot is incomplete");
};

CheckpointStore::CheckpointStore(std::unique_ptr<SnapshotStore> inner, Options options)
    : inner_(std::move(inner)),
      options_(std::move(options)),
      incoming_directory_(storage::JoinPath(options_.checkpoint_directory, "incoming")) {}

absl::StatusOr<SnapshotStore::Contents> CheckpointStore::Open() {
  absl::StatusOr<Contents> contents = inner_->Open();
  if (!contents.ok()) return contents;
  inner_partial_ = contents->partial;
  const absl::StatusOr<std::vector<std::string>> names = options_.files->List(incoming_directory_);
  if (!names.ok()) return IsMissingFile(names.status()) ? contents : names.status();
  for (const std::string& name : *names) {
    if (absl::Status resumed = Resume(name, *contents); !resumed.ok()) return resumed;
  }
  if (incoming_ != nullptr) {
    contents->partial = incoming_->info();
    contents->partial_bytes = incoming_->layout()->size();
  }
  return contents;
}

absl::Status CheckpointStore::Resume(const std::string& name, const Contents& contents) {
  const std::pair<std::string, std::string> parts = absl::StrSplit(name, '_');
  const std::optional<SnapshotInfo> info = storage::ParsePartialSnapshotName(parts.first);
  uint64_t number = 0;
  if (!info.has_value() || !absl::SimpleAtoi(parts.second, &number)) return absl::OkStatus();  // somebody else's
  last_folder_ = std::max(last_folder_, number);
  const auto folder = std::make_shared<OwnedFolder>(options_.files, storage::JoinPath(incoming_directory_, name));
  auto found = std::make_shared<IncomingCheckpoint>(folder, *info);
  // The checkpoint directory can outlast the quorum's, and the core would install a whole download without asking its
  // leader, whose history may be another one by now. An unpublished one therefore repeats its last step.
  const bool has_snapshot = std::ranges::count(contents.snapshots, info->id) > 0;
  absl::Status status = found->Resume(has_snapshot ? info->bytes : info->bytes - 1);
  const bool is_published = status.ok() && found->layout()->size() == info->bytes;
  if (is_published) status = found->CheckSome(UINT64_MAX).status();
  // A disk that can't be read now may be readable later, so only what is certainly useless goes.
  if (IsMissingFile(status) || ReasonOf(status) == Reason::kCorruption) return absl::OkStatus();
  folder->set_kept(true);
  if (!status.ok()) return status;
  if (is_published) {
    Release(info->id);
    in_place_[info->id] = found->layout();
  } else {
    DiscardIncoming();  // the names ascend with the position
    incoming_ = std::move(found);
  }
  return absl::OkStatus();
}

std::unique_ptr<SnapshotWriter> CheckpointStore::CreateInPlace(const SnapshotHead& head,
                                                               std::shared_ptr<OwnedFolder> folder) {
  const std::string directory = folder->path();
  return std::make_unique<MappingWriter>(
      this, head.position, std::make_shared<CheckpointLayout>(std::move(folder), directory, head.session_records));
}

absl::StatusOr<std::unique_ptr<SnapshotWriter>> CheckpointStore::Receive(const SnapshotInfo& expected) {
  if (incoming_ != nullptr && incoming_->info() == expected) return std::make_unique<InPlaceWriter>(this);
  DiscardIncoming();
  if (inner_partial_ == expected) return inner_->Receive(expected);
  if (absl::Status removed = RemovePartial(); !removed.ok()) return removed;
  return std::make_unique<SortingWriter>(this, expected);
}

absl::StatusOr<std::unique_ptr<SnapshotWriter>> CheckpointStore::BeginReceiving(const SnapshotInfo& info,
                                                                                absl::string_view beginning) {
  // A head that can't be read is reported when the whole file is verified.
  const auto file = OpenReceivedHead(std::make_unique<BeginningReader>(beginning), info.id, options_.cluster);
  if (!file.ok() || (*file)->head().kind != SnapshotKind::kCheckpoint) {
    inner_partial_ = info;
    return inner_->Receive(info);
  }
  const std::string& disk = options_.checkpoint_directory;
  const uint64_t reserve = ReserveOn(options_.files, disk, options_.reserve_bytes);
  if (const uint64_t free = options_.files->FreeBytes(disk).value_or(UINT64_MAX);
      free - std::min(free, reserve) < info.bytes) {
    return MakeError(Reason::kDiskFull, Outcome::kNotApplied,
                     absl::StrCat("the checkpoint needs ", info.bytes, " bytes beside the reserve of ", reserve,
                                  ", and ", disk, " has ", free, " free"));
  }
  const std::string name = absl::StrCat(storage::PartialSnapshotName(info), "_", ++last_folder_);
  const auto folder = std::make_shared<OwnedFolder>(options_.files, storage::JoinPath(incoming_directory_, name));
  auto incoming = std::make_shared<IncomingCheckpoint>(folder, info);
  if (absl::Status begun = incoming->Begin((*file)->head().session_records); !begun.ok()) return begun;
  folder->set_kept(true);
  incoming_ = std::move(incoming);
  return std::make_unique<InPlaceWriter>(this);
}

// M-100: the files are durable and verified before the small snapshot exists.
absl::Status CheckpointStore::Publish() {
  if (absl::Status checked = incoming_->CheckSome(UINT64_MAX).status(); !checked.ok()) return checked;
  const LogPosition id = incoming_->info().id;
  const auto file = OpenReceivedHead(CheckpointLayout::NewReader(incoming_->layout()), id, options_.cluster);
  if (!file.ok()) return file.status();
  if (absl::Status written = WriteSmallSnapshot(**file, options_.cluster, inner_.get()); !written.ok()) return written;
  Release(id);
  in_place_[id] = std::exchange(incoming_, nullptr)->layout();
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<SnapshotReader>> CheckpointStore::OpenReader(LogPosition id) {
  const auto found = in_place_.find(id);
  if (found == in_place_.end()) return inner_->OpenReader(id);
  return CheckpointLayout::NewReader(found->second);
}

std::string CheckpointStore::DirectoryOf(LogPosition id) const {
  const auto found = in_place_.find(id);
  return found == in_place_.end() ? "" : found->second->directory();
}

std::string CheckpointStore::NameOf(LogPosition id) const {
  return in_place_.contains(id) ? DirectoryOf(id) : inner_->NameOf(id);
}

void CheckpointStore::Release(LogPosition id) {
  if (const auto released = in_place_.extract(id)) released.mapped()->folder().set_kept(false);
}

absl::Status CheckpointStore::Remove(LogPosition id) {
  absl::Status removed = inner_->Remove(id);
  Release(id);
  return removed;
}

void CheckpointStore::DiscardIncoming() {
  if (incoming_ != nullptr) std::exchange(incoming_, nullptr)->layout()->folder().set_kept(false);
}

absl::Status CheckpointStore::RemovePartial() {
  DiscardIncoming();
  inner_partial_.reset();
  return inner_->RemovePartial();
}

absl::Status WriteSmallSnapshot(SnapshotFileReader& checkpoint, ClusterId cluster, SnapshotStore* store) {
  SnapshotHead head = checkpoint.head();
  head.kind = SnapshotKind::kSmall;
  absl::StatusOr<std::unique_ptr<SnapshotWriter>> writer = store->Create(head.position);
  if (!writer.ok()) return writer.status();
  SnapshotFileWriter small(*std::move(writer), head, cluster);
  for (uint64_t i = 0; i < head.session_records; ++i) {
    const absl::StatusOr<std::optional<absl::string_view>> record = checkpoint.Next();
    absl::Status added = record.ok() ? small.Add(record->value_or("")) : record.status();
    if (!added.ok()) return added;
  }
  return small.Finish();
}

std::unique_ptr<SnapshotStore> MakeCheckpointStore(const QuorumDependencies& dependencies) {
  constexpr uint64_t kSendingSyncBytes = 32u << 20;
  return std::make_unique<storage::FileSnapshotStore>(
      storage::SnapshotPlace{dependencies.files, storage::JoinPath(dependencies.checkpoint_directory, kSendingFolder),
                             kSendingSyncBytes, dependencies.log_sink, nullptr});
}

}  // namespace quorate::quorum
