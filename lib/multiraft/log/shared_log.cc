#include "multiraft/log/shared_log.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/final_error.h"
#include "base/invariant.h"
#include "base/send_scope.h"
#include "quorate/status.h"

namespace quorate::multiraft {
namespace {

// Damage destroys a whole block, so blocks are small. One batch may be larger.
constexpr size_t kBlockBytesWanted = 32u << 10;

// Only the first batch is checked, because a walk over all would keep the log's lock for too long.
bool NeedsBlockBelow(const GroupIndex& index, Offset start) {
  const auto is_freed = [start](Offset block) { return block != kNoOffset && block < start; };
  return is_freed(index.definition().block) || is_freed(index.vote().block) || is_freed(index.bounds_block()) ||
         (!index.batches().empty() && is_freed(index.batches().begin()->second.place.block));
}

}  // namespace

// ---- Starting ----

absl::Status SharedLog::Open() {
  storage::FileLogStore& store = *parts_.store;
  std::vector<uint32_t> sizes;
  const auto replay = [&] {
    groups_.clear();
    sizes.clear();
    digest_ = {};
    sizes_.live = sizes_.packed = 0;
    store.repair()->OpenOnlyIfWhole(Offset(INT64_MAX));
    const auto visit = [&](const Batch& block) {
      sizes.push_back(static_cast<uint32_t>(block.size()));
      return Replay(block);
    };
    return store.Open(visit).status();
  };
  absl::Status opened = replay();
  if (ReasonOf(opened) == Reason::kCorruption) {
    opened = SalvageLog(store.repair(), parts_.cluster_hash, parts_.log_sink.get());
    if (opened.ok()) opened = replay();
  }
  if (!opened.ok()) return dead_ = opened;
  for (const auto& [id, group] : groups_) {
    if (ParseDefinition(group.index.definition().body).has_value()) continue;
    return dead_ =
               MakeError(Reason::kCorruption, Outcome::kNotApplied,
                         absl::StrCat(store.place(), " has entries of group ", id.ToString(), ", but no definition"));
  }
  blocks_.Add(sizes, store.segments());
  CountFiles();
  Change(*this).WriteDigest();
  return absl::OkStatus();
}

absl::Status SharedLog::Replay(const Batch& block) {
  const absl::StatusOr<absl::string_view> entries = EntriesOf(block);
  if (!entries.ok()) return entries.status();
  digest_.Note(block.base_offset(), *entries);
  return ForEachEntry(*entries, [&](const Entry& entry) {
    if (entry.type >= EntryType::kDigestNotice && entry.type <= EntryType::kDigest) return absl::OkStatus();
    StoredGroup& group = groups_.try_emplace(entry.group, StoredGroup{entry.group}).first->second;
    if (entry.type == EntryType::kLostBatch && group.index.HasIntact(entry.body)) return absl::OkStatus();
    const Place place{block.base_offset(), static_cast<uint32_t>(entry.body.data() - entries->data()),
                      static_cast<uint32_t>(entry.body.size())};
    if (Apply(group, entry, place)) return absl::OkStatus();
    return MakeError(
        Reason::kUnsupportedVersion, Outcome::kNotApplied,
        absl::StrCat("block ", block.base_offset().value(), " in ", parts_.store->place(), " has an entry of type ",
                     static_cast<int>(entry.type), " that this release can't read: run the release that wrote it"));
  });
}

bool SharedLog::Apply(StoredGroup& group, const Entry& entry, const Place& place) {
  const uint64_t before = group.index.bytes();
  const uint64_t digest_before = group.index.digest_bytes();
  const bool applied = group.index.Apply(entry, place);
  const uint64_t growth = group.index.bytes() - before;
  sizes_.live += growth;
  sizes_.packed += growth + group.index.digest_bytes() - digest_before;
  if (place.bytes > sizes_.largest_entry) sizes_.largest_entry = place.bytes;
  return applied;
}

// ---- Changes ----

SharedLog::Change::~Change() {
  const bool has_work = !log_.sealed_.empty() || !log_.gathered_.empty() || !log_.waiters_.empty();
  const bool starts = has_work && !log_.is_writing_ && !std::exchange(log_.is_flush_due_, true);
  log_.mutex_.Unlock();
  // A thread that handles the messages of many groups writes once, after the last one.
  if (starts) SendScope::Defer([log = &log_] { log->Flush(); });
}

BatchSource SharedLog::Change::SourceOf(Offset base, const IndexedBatch& indexed) const {
  BatchSource source{base, indexed};
  const Place& place = indexed.place;
  if (indexed.is_lost()) return source;
  if (place.block < log_.blocks_.end()) {
    log_.blocks_.Locate(&source);
  } else if (place.block < log_.next_block()) {
    const Batch& block = log_.sealed_[static_cast<size_t>(place.block - log_.blocks_.end())];
    source.unwritten = block.bytes().Slice(kBlockInBatch + place.position, place.bytes);
  } else {
    source.unwritten = Bytes::FromString(log_.gathered_.substr(place.position, place.bytes));
  }
  return source;
}

void SharedLog::Change::Write(StoredGroup& group, EntryType type, absl::string_view body) {
  Copy(group, type, body);
  group.changed_until = log_.next_block() + 1;
}

void SharedLog::Change::Copy(StoredGroup& group, EntryType type, absl::string_view body) {
  // Entries that belong together stay in one block: those of one group, other than batches.
  const bool may_seal = type == EntryType::kBatch || &group != last_written_;
  last_written_ = &group;
  if (may_seal && log_.gathered_.size() + body.size() > kBlockBytesWanted) log_.SealGathered();
  const Entry entry{type, group.id, body};
  const Place place{log_.next_block(), static_cast<uint32_t>(log_.gathered_.size() + kEntryHeaderBytes),
                    static_cast<uint32_t>(body.size())};
  AppendEntry(entry, &log_.gathered_);
  log_.Apply(group, entry, place);
  // A large batch counts toward the sizes at once.
  if (type == EntryType::kBatch && body.size() > kBlockBytesWanted) log_.SealGathered();
}

void SharedLog::Change::WhenDurable(Done done) {
  log_.waiters_.push_back({log_.next_block() + (log_.gathered_.empty() ? 0 : 1), std::move(done)});
}

void SharedLog::Change::WriteDigest() {
  log_.SealGathered();
  if (log_.digest_.uncovered_bytes() > 0) log_.SealDigest();
}

// The callbacks are posted, because the caller may hold locks that they need.
void SharedLog::Change::HaltIfBroken() {
  const absl::Status broken = InvariantScope::Take();
  if (broken.ok() || !log_.dead_.ok()) return;
  log_.dead_ = broken;
  log_.parts_.timer->Post([log = &log_, broken] {
    log->parts_.log_sink->Write(LogLevel::kError, "multiraft",
                                absl::StrCat("event=invariant_broken cause=\"", broken.message(), "\""));
    log->AnnounceFailure(broken);
  });
}

// ---- Writing ----

void SharedLog::Seal(std::string entries) {
  digest_.Note(next_block(), entries);
  // It can't fail, because GroupLog refuses a batch that doesn't fit into a block.
  sealed_.push_back(SealBlock(next_block(), parts_.cluster_hash, std::move(entries)).value_or(Batch()));
  backlog_.fetch_add(sealed_.back().size(), std::memory_order_relaxed);
  sizes_.logged += sealed_.back().size();
  sizes_.next_digest = digest_.bytes();
  CountFiles();
}

void SharedLog::SealGathered() {
  if (gathered_.empty()) return;
  const size_t size = gathered_.size();
  Seal(std::exchange(gathered_, {}));
  gathered_.reserve(std::min(size + kBlockSumBytes, kBlockBytesWanted));
  if (digest_.uncovered_bytes() >= Digest::kAfterBytes) return SealDigest();
  if (!std::exchange(is_digest_due_, true)) WriteDigestLater();
}

// M-180: a digest's padding is some seventy times as large as a vote, and would use up the room that is kept for votes.
void SharedLog::WriteDigestLater() {
  parts_.timer->PostAt(parts_.clock->Now() + Digest::kAfterTime, [this] {
    const bool fits = parts_.has_room(Digest::kPaddingBytes);
    Change change(*this);
    if (!change.status().ok()) return;
    if (!fits) return WriteDigestLater();
    change.WriteDigest();
    is_digest_due_ = false;
  });
}

void SharedLog::SealDigest() {
  for (int index = 0; index < Digest::kBlocks; ++index) Seal(digest_.Block(index));
}

void SharedLog::Flush() {
  const MutexLock lock(mutex_);
  is_flush_due_ = false;
  if (!is_writing_) StartWrite();
}

// The store completes an empty append too, so callbacks that wait for nothing also run on its thread.
void SharedLog::StartWrite() {
  if (!dead_.ok()) return;
  SealGathered();
  is_writing_ = !sealed_.empty() || !waiters_.empty();
  running_write_.store(is_writing_ ? ++last_write_ : 0, std::memory_order_relaxed);
  if (!is_writing_) return;
  in_flight_ = sealed_.size();
  if (in_flight_ > 0) ++writes_;
  parts_.store->Append({sealed_.begin(), sealed_.end()},
                       [this](const absl::StatusOr<Offset>& written) { OnWritten(written.status()); });
}

void SharedLog::OnWritten(const absl::Status& written) {
  if (!written.ok()) return Fail(written);
  std::vector<Done> completed;
  {
    const MutexLock lock(mutex_);
    if (!dead_.ok()) return;
    std::vector<uint32_t> sizes;
    for (; sizes.size() < in_flight_; sealed_.pop_front()) {
      sizes.push_back(static_cast<uint32_t>(sealed_.front().size()));
      backlog_.fetch_sub(sizes.back(), std::memory_order_relaxed);
    }
    blocks_.Add(sizes, parts_.store->segments());
    CountFiles();
    for (; !waiters_.empty() && waiters_.front().until <= blocks_.end(); waiters_.pop_front()) {
      completed.push_back(std::move(waiters_.front().done));
    }
  }
  for (const SendScope sends; Done & done : completed) std::exchange(done, nullptr)(absl::OkStatus());
  const MutexLock lock(mutex_);
  StartWrite();
}

void SharedLog::Trim(Offset start, Done done) {
  {
    const InvariantScope invariants;
    Change change(*this);
    for (const auto& [id, group] : groups_) {
      if (!QUORATE_INVARIANT(!NeedsBlockBelow(group.index, start), "group=", id.ToString(), " start=", start.value()))
        break;
    }
    change.HaltIfBroken();
  }
  RelockableLock lock(mutex_);
  if (!dead_.ok()) {
    lock.Unlock();
    return std::move(done)(absl::AbortedError("the log has ended"));
  }
  blocks_.Trim(start);
  CountFiles();
  parts_.store->TrimPrefix({Epoch(), start}, [this, done = std::move(done)](const absl::Status& trimmed) mutable {
    if (!trimmed.ok()) Fail(trimmed);
    std::move(done)(trimmed);
  });
}

void SharedLog::AdoptQuorumLevel(int level, Random* random) {
  const MutexLock lock(mutex_);
  if (dead_.ok()) parts_.store->AdoptQuorumLevel(level, random);
}

// ---- Ending ----

void SharedLog::Fail(const absl::Status& cause) {
  RelockableLock lock(mutex_);
  if (!dead_.ok()) return;
  dead_ = cause;
  lock.Unlock();
  AnnounceFailure(cause);
}

void SharedLog::AnnounceFailure(const absl::Status& cause) {
  RelockableLock lock(mutex_);
  std::deque<Waiter> waiters = std::exchange(waiters_, {});
  lock.Unlock();
  for (Waiter& waiter : waiters) std::move(waiter.done)(cause);
  if (parts_.on_failure) parts_.on_failure(cause);
}

void SharedLog::Close() {
  RelockableLock lock(mutex_);
  if (dead_.ok()) dead_ = FinalHere(MakeError(Reason::kShuttingDown, Outcome::kUnknown, "the host's log is closed"));
  const absl::Status cause = dead_;
  std::unique_ptr<storage::FileLogStore> store = std::move(parts_.store);
  std::deque<Waiter> waiters = std::exchange(waiters_, {});
  lock.Unlock();
  store.reset();
  for (Waiter& waiter : waiters) std::move(waiter.done)(cause);
}

}  // namespace quorate::multiraft
