// RoutingJournal spreads a broker's partitions over several data directories. Each directory has its own journal, which
// is the write-ahead log for the partitions in that directory. A route maps a partition to its journal.
//
// A directory is called unavailable if it couldn't be opened at startup, and its partitions are called absent. The
// placement file records which directory holds each partition, so the node can tell which partitions are absent.
//
// A stray is a partition that is still on disk, but isn't assigned to this broker any more. Setting a stray aside
// removes it from its journal, but keeps its records on disk.
#include "broker/journal/routing_journal.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <map>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "base/file_errors.h"
#include "base/paths.h"
#include "base/recent_problems.h"
#include "broker/journal/errors.h"
#include "broker/journal/file_names.h"
#include "broker/journal/import/log_copy.h"
#include "broker/journal/stored_routes.h"
#include "quorate/system.h"

namespace quorate::journal {
namespace {

// Returns a callback that must be called `count` times. The last call runs `done` with the first error, or with OK.
std::function<void(absl::Status)> AfterAll(size_t count, Journal::Done done) {
  struct Results {
    Mutex mutex;
    size_t missing QUORATE_GUARDED_BY(mutex) = 0;
    absl::Status status QUORATE_GUARDED_BY(mutex);
    Journal::Done done;
  };
  const auto results = std::make_shared<Results>();
  const MutexLock first(results->mutex);
  results->missing = count;
  results->done = std::move(done);
  return [results](const absl::Status& one) {
    RelockableLock lock(results->mutex);
    results->status.Update(one);
    if (--results->missing > 0) return;
    absl::Status status = results->status;
    lock.Unlock();
    std::move(results->done)(std::move(status));
  };
}

// Returns a callback that gives the ticket up once `done` has run.
template <typename Callback>
auto Keeping(CallGate::Ticket ticket, Callback done) {
  return [ticket = std::move(ticket), done = std::move(done)](auto result) mutable {
    const CallGate::Ticket ending = std::move(ticket);
    std::move(done)(std::move(result));
  };
}

// Nothing removes the preference of a partition that never comes to this broker, so their number needs a limit.
constexpr size_t kPreferencesMax = 100'000;

absl::Status OfflineError(absl::string_view path) {
  return MakeKafkaError(kafka_errors::kKafkaStorageError, absl::StrCat("the directory ", path, " is offline"));
}

absl::Status MovingError() {
  return MakeError(Reason::kOverloaded, Outcome::kNotApplied, "a partition is being moved to another directory");
}

void MergeByKey(std::vector<KnownPartition> some, std::vector<KnownPartition>* all) {
  const auto middle = all->insert(all->end(), std::move_iterator(some.begin()), std::move_iterator(some.end()));
  std::inplace_merge(all->begin(), middle, all->end(),
                     [](const KnownPartition& a, const KnownPartition& b) { return a.key < b.key; });
}

// Describes a partition of an unavailable directory. Its offsets are unknown, and are reported as 0.
KnownPartition DescribeAbsent(const PartitionKey& key, const std::string& topic) {
  return {key, topic, Offset(0), Offset(0), Offset(0)};
}

}  // namespace

bool IsDiskFailure(const absl::Status& error) {
  const int number = ErrnoOf(error);
  return number != 0 && number != ENOMEM && !IsMissingFile(error) && !IsOutOfDescriptors(error) && !IsOutOfSpace(error);
}

absl::StatusOr<std::unique_ptr<Journal>> Journal::Open(JournalOptions options) {
  return DiskJournal::Open(std::move(options));
}

absl::StatusOr<std::unique_ptr<Journal>> Journal::OpenAll(std::vector<JournalOptions> directories) {
  if (directories.empty()) return InvalidError("a journal needs a directory");
  if (directories.size() == 1) return Open(std::move(directories.front()));
  return RoutingJournal::Open(std::move(directories), {});
}

absl::StatusOr<std::unique_ptr<RoutingJournal>> RoutingJournal::Open(std::vector<JournalOptions> directories,
                                                                     RoutingOptions options) {
  if (directories.empty()) return InvalidError("a journal needs a directory");
  JournalOptions common = directories.front();
  if (common.files == nullptr) common.files = PosixFileSystem();
  if (common.executors == nullptr) common.executors = ThreadExecutorFactory();
  if (common.log_sink == nullptr) common.log_sink = NullLogSink();
  if (common.clock == nullptr) common.clock = SystemClock();
  std::unique_ptr<RoutingJournal> routing(new RoutingJournal(common));
  routing->unavailable_ = std::move(options.unavailable);
  for (const JournalOptions& directory : directories) {
    absl::StatusOr<std::unique_ptr<DiskJournal>> opened = DiskJournal::Open(directory);
    if (opened.ok()) {
      routing->journals_.push_back(*std::move(opened));
      routing->ids_[directory.path] = directory.directory_id;
    } else if (IsDiskFailure(opened.status()) && !directory.create && directory.directory_id != options.required) {
      routing->unavailable_.push_back({directory.path, opened.status()});
    } else {
      return opened.status();
    }
  }
  const std::optional<Placement> stored =
      options.placement_path.empty() ? std::nullopt : ReadPlacement(common.files, options.placement_path);
  if (!routing->unavailable_.empty()) {
    const bool may_start = options.required.has_value() && !routing->journals_.empty();
    if (absl::Status found = routing->FindAbsent(may_start ? stored : std::nullopt); !found.ok()) return found;
  }
  std::deque<Mover::Cleanup> cleanups;
  if (absl::Status status = routing->FindRoutes(common.files, &cleanups); !status.ok()) return status;
  for (const UnavailableDirectory& directory : routing->unavailable_) {
    common.log_sink->Write(LogLevel::kError, "journal",
                           absl::StrCat("event=directory_out_of_service path=", directory.path, " error=\"",
                                        directory.cause.message(), "\" effect=\"its replicas are offline\""));
  }
  if (!options.placement_path.empty()) {
    absl::StatusOr<std::unique_ptr<PlacementFile>> placement =
        PlacementFile::Create(common, options.placement_path, routing->CurrentPlacement());
    if (!placement.ok()) return placement.status();
    routing->placement_ = *std::move(placement);
  }
  routing->StartMover(common, stored.value_or(Placement()), std::move(cleanups));
  return routing;
}

// Closes all journals before destroying any of them, because a callback from one journal may call another journal.
RoutingJournal::~RoutingJournal() {
  if (mover_ != nullptr) mover_->Stop();
  if (placement_ != nullptr) placement_->Close();
  for (const auto& journal : journals_) journal->Close();
  gate_.Release();  // the held calls fail, because their move may have begun to commit
  for (bool has_calls = true; has_calls;) {
    has_calls = false;
    for (const auto& journal : journals_) has_calls = journal->Close() || has_calls;
  }
}

absl::Status RoutingJournal::FindRoutes(FileSystem* files, std::deque<Mover::Cleanup>* cleanups) {
  const auto is_absent = [this](const PartitionKey& key) { return absent_.contains(key); };
  absl::StatusOr<StoredRoutes> found = FindStoredRoutes(journals_, is_absent, files, log_sink_.get());
  if (!found.ok()) return found.status();
  *cleanups = std::move(found->cleanups);
  const MutexLock lock(mutex_);
  routes_ = std::move(found->routes);
  leftovers_ = std::move(found->leftovers);
  counts_.resize(journals_.size());
  debts_.resize(journals_.size());
  for (const auto& [key, index] : routes_) ++counts_[index];
  return absl::OkStatus();
}

absl::Status RoutingJournal::FindAbsent(const std::optional<Placement>& stored) {
  const auto is_newer = [&](const auto& journal) { return journal->LastBrokerEpoch() > stored->broker_epoch; };
  if (!stored.has_value() || std::ranges::any_of(journals_, is_newer)) return unavailable_.front().cause;
  for (size_t i = 0; i < unavailable_.size(); ++i) {
    UnavailableDirectory& directory = unavailable_[i];
    const auto listed = stored->directories.find(directory.path);
    if (listed == stored->directories.end()) return directory.cause;
    directory.id = listed->second;
    // Fail if a directory with this id is open under another path. The mount points have then changed, so the placement
    // file can't tell which disk is missing.
    if (std::ranges::any_of(ids_, [&](const auto& open) { return open.second == directory.id; }))
      return directory.cause;
    for (const auto& [key, partition] : stored->partitions) {
      // The partition counts as absent even if an open directory has a copy of it. The placement file names the
      // directory with the current log, so any other copy is outdated.
      if (partition.directory == directory.id) absent_[key] = {i, partition.topic};
    }
  }
  for (UnavailableDirectory& directory : unavailable_) {
    directory.cause = MakeError(Reason::kStorage, Outcome::kNotApplied, directory.cause.message());
  }
  return absl::OkStatus();
}

Placement RoutingJournal::CurrentPlacement() const {
  Placement placement{.directories = ids_};
  for (const UnavailableDirectory& directory : unavailable_) placement.directories[directory.path] = directory.id;
  for (const auto& [key, absent] : absent_)
    placement.partitions[key] = {unavailable_[absent.directory].id, absent.topic};
  for (const auto& journal : journals_) {
    placement.broker_epoch = std::max(placement.broker_epoch, journal->LastBrokerEpoch().value_or(-1));
    for (const KnownPartition& known : journal->Partitions()) {
      if (absent_.contains(known.key) || Of(known.key) != journal.get()) continue;
      placement.partitions[known.key] = {ids_.at(journal->path()), known.topic};
    }
  }
  return placement;
}

absl::Status RoutingJournal::CheckPresent(const PartitionKey& key) const {
  const auto absent = absent_.find(key);
  return absent == absent_.end() ? absl::OkStatus() : unavailable_[absent->second.directory].cause;
}

// Fails a call with `error`. The callback `done` must not run before the call has returned. So this function queues a
// Flush, and runs `done` when the Flush completes.
void RoutingJournal::Refuse(absl::Status error, Done done) {
  Of(PartitionKey())->Flush([error = std::move(error), done = std::move(done)](const absl::Status& /*status*/) mutable {
    std::move(done)(std::move(error));
  });
}

template <typename Callback, typename Call>
void RoutingJournal::Forward(const PartitionKey& key, uint64_t bytes, Callback done, Call call) {
  gate_.Pass(key, bytes, [this, key, done = std::move(done), call = std::move(call)](CallGate::Ticket ticket) mutable {
    std::move(call)(*Of(key), Callback(Keeping(std::move(ticket), std::move(done))));
  });
}

void RoutingJournal::StartEpoch(PartitionKey key, Epoch epoch, Done done) {
  Forward(key, 0, std::move(done), [=](DiskJournal& home, Done then) { home.StartEpoch(key, epoch, std::move(then)); });
}

void RoutingJournal::AdvanceLogStart(PartitionKey key, Offset start, Done done) {
  Forward(key, 0, std::move(done),
          [=](DiskJournal& home, Done then) { home.AdvanceLogStart(key, start, std::move(then)); });
}

void RoutingJournal::Truncate(PartitionKey key, Offset offset, OffsetDone done) {
  Forward(key, 0, std::move(done),
          [=](DiskJournal& home, OffsetDone then) { home.Truncate(key, offset, std::move(then)); });
}

void RoutingJournal::Reset(PartitionKey key, Offset offset, Done done) {
  Forward(key, 0, std::move(done), [=](DiskJournal& home, Done then) { home.Reset(key, offset, std::move(then)); });
}

void RoutingJournal::SaveProducerSnapshot(PartitionKey key, Offset offset, std::string snapshot, Done done) {
  const uint64_t bytes = snapshot.size();
  Forward(key, bytes, std::move(done),
          [key, offset, snapshot = std::move(snapshot)](DiskJournal& home, Done then) mutable {
            home.SaveProducerSnapshot(key, offset, std::move(snapshot), std::move(then));
          });
}

void RoutingJournal::RaisePurged(PartitionKey key, Offset offset, Done done) {
  Forward(key, 0, std::move(done),
          [=](DiskJournal& home, Done then) { home.RaisePurged(key, offset, std::move(then)); });
}

void RoutingJournal::Import(PartitionKey key, const CopiedLog& log, Done done) {
  Forward(key, 0, std::move(done), [=](DiskJournal& home, Done then) { home.Import(key, log, std::move(then)); });
}

void RoutingJournal::Repair(PartitionKey key, OffsetRange range, std::vector<BufferSlice> batches, OffsetDone done) {
  const uint64_t bytes = SizeOf(batches);
  Forward(key, bytes, std::move(done),
          [key, range, batches = std::move(batches)](DiskJournal& home, OffsetDone then) mutable {
            home.Repair(key, range, std::move(batches), std::move(then));
          });
}

void RoutingJournal::Read(PartitionKey key, Offset from, size_t max_bytes, ReadDone done) {
  Forward(key, 0, std::move(done),
          [=](DiskJournal& home, ReadDone then) { home.Read(key, from, max_bytes, std::move(then)); });
}

void RoutingJournal::SeekTime(PartitionKey key, Offset from, int64_t timestamp, OffsetDone done) {
  Forward(key, 0, std::move(done),
          [=](DiskJournal& home, OffsetDone then) { home.SeekTime(key, from, timestamp, std::move(then)); });
}

void RoutingJournal::CopyAside(PartitionKey key, std::string topic, OffsetRange range, PathDone done) {
  Forward(key, 0, std::move(done), [key, topic = std::move(topic), range](DiskJournal& home, PathDone then) mutable {
    home.CopyAside(key, std::move(topic), range, std::move(then));
  });
}

void RoutingJournal::RaiseWatermark(PartitionKey key, Offset high_watermark) {
  gate_.Pass(key, 0, [this, key, high_watermark](const CallGate::Ticket& /*ticket*/) {
    Of(key)->RaiseWatermark(key, high_watermark);
  });
}

// A move doesn't wait for the callback, which never comes while the disk is full.
void RoutingJournal::Retain(PartitionKey key, RetentionLimits limits, OffsetDone done) {
  gate_.Pass(key, 0, [this, key, limits, done = std::move(done)](const CallGate::Ticket& /*ticket*/) mutable {
    Of(key)->Retain(key, limits, std::move(done));
  });
}

// A move suspends compaction, because it would have to copy the rewritten segments again.
void RoutingJournal::Compact(PartitionKey key, CompactionLimits limits, Done done) {
  DiskJournal* home = Of(key);
  limits.permitted = [this, key, home, permitted = std::move(limits.permitted)] {
    return !mover_->IsMoving(key) && Of(key) == home && (permitted == nullptr || permitted());
  };
  home->Compact(key, std::move(limits), std::move(done));
}

// The tail lacks the appends that are held, so the reader must queue behind them.
std::optional<std::vector<BufferSlice>> RoutingJournal::ReadTail(PartitionKey key, Offset from, size_t max_bytes) {
  return gate_.IsHeld(key) ? std::nullopt : Of(key)->ReadTail(key, from, max_bytes);
}

// These four queries keep the lock, so that no move removes the log from the journal that they ask.
bool RoutingJournal::Has(PartitionKey key) {
  const MutexLock lock(mutex_);
  return absent_.contains(key) || (routes_.contains(key) && OfLocked(key)->Has(key));
}

CompactionState RoutingJournal::CompactionOf(PartitionKey key) const {
  const MutexLock lock(mutex_);
  return OfLocked(key)->CompactionOf(key);
}

std::vector<OffsetRange> RoutingJournal::DamagedRanges(PartitionKey key) const {
  const MutexLock lock(mutex_);
  return OfLocked(key)->DamagedRanges(key);
}

std::vector<LogPart> RoutingJournal::Parts(PartitionKey key) const {
  const MutexLock lock(mutex_);
  return OfLocked(key)->Parts(key);
}

void RoutingJournal::Open(PartitionKey key, StateDone done) {
  if (absl::Status absent = CheckPresent(key); !absent.ok()) {
    return Refuse(std::move(absent),
                  [done = std::move(done)](absl::Status error) mutable { std::move(done)(std::move(error)); });
  }
  const auto open = [key](DiskJournal& home, StateDone then) { home.Open(key, std::move(then)); };
  if (placement_ == nullptr) return Forward(key, 0, std::move(done), open);
  StateDone opened = [this, key, done = std::move(done)](absl::StatusOr<PartitionState> state) mutable {
    placement_->WhenStored(key, [state = std::move(state), done = std::move(done)](const absl::Status& stored) mutable {
      if (!stored.ok()) state = stored;
      std::move(done)(std::move(state));
    });
  };
  Forward(key, 0, std::move(opened), open);
}

std::optional<size_t> RoutingJournal::RouteOf(const PartitionKey& key) const {
  const MutexLock lock(mutex_);
  const auto route = routes_.find(key);
  return route == routes_.end() ? std::nullopt : std::optional(route->second);
}

DiskJournal* RoutingJournal::Of(const PartitionKey& key) const {
  const MutexLock lock(mutex_);
  return OfLocked(key);
}

DiskJournal* RoutingJournal::OfLocked(const PartitionKey& key) const {
  if (const auto route = routes_.find(key); route != routes_.end()) return journals_[route->second].get();
  const auto online =
      std::find_if(journals_.begin(), journals_.end(), [](const auto& journal) { return !journal->is_offline(); });
  return (online == journals_.end() ? journals_.front() : *online).get();
}

// A directory is quiet if it gets less than half of an even share of the appended bytes. Every append raises the debt
// of all directories, and each directory pays with its own appends. A debt of one tail is tolerated, so that bursts
// don't count. The debt is capped, so that a directory stops being quiet soon after it becomes busy.
bool RoutingJournal::CountAppend(size_t index, uint64_t bytes) {
  for (uint64_t& debt : debts_) debt = std::min(debt + bytes, 2 * tail_bytes_);
  debts_[index] -= std::min<uint64_t>(debts_[index], 2 * debts_.size() * bytes);
  return debts_[index] > tail_bytes_;
}

void RoutingJournal::Append(std::vector<PartitionAppend> appends, Done done) {
  const PartitionKey key = appends.empty() ? PartitionKey() : appends.front().key;
  uint64_t bytes = 0;
  for (const PartitionAppend& append : appends) bytes += SizeOf(append.batches);
  for (size_t i = 1; i < appends.size(); ++i) {
    std::optional<CallGate::Ticket> ticket = gate_.TryPass(appends[i].key);
    if (!ticket.has_value()) return Refuse(MovingError(), std::move(done));
    done = Keeping(*std::move(ticket), std::move(done));
  }
  gate_.Pass(key, bytes,
             [this, bytes, appends = std::move(appends), done = std::move(done)](CallGate::Ticket ticket) mutable {
               AppendNow(std::move(appends), bytes, Keeping(std::move(ticket), std::move(done)));
             });
}

void RoutingJournal::AppendNow(std::vector<PartitionAppend> appends, uint64_t bytes, Done done) {
  const PartitionKey key = appends.empty() ? PartitionKey() : appends.front().key;
  RelockableLock lock(mutex_);
  const auto route = routes_.find(key);
  DiskJournal* journal = route == routes_.end() ? nullptr : journals_[route->second].get();
  const bool is_quiet = journal != nullptr && CountAppend(route->second, bytes);
  lock.Unlock();
  if (journal == nullptr) journal = Of(key);
  // A batch keeps its whole network frame in memory, with the batches for other directories. A quiet directory's
  // batches stay in its tail for a long time, and would pin far more than the tail's size. So that directory gets
  // copies.
  for (size_t i = 0; is_quiet && i < appends.size(); ++i) {
    for (BufferSlice& batch : appends[i].batches) batch = CopyToSlice(batch.memory);
  }
  // The first partition's journal refuses the whole call if any other partition is in another directory.
  journal->Append(std::move(appends), std::move(done));
}

absl::Status RoutingJournal::CheckAppendTo(PartitionKey key) const {
  if (const std::optional<size_t> route = RouteOf(key)) return journals_[*route]->CheckAppendTo(key);
  absl::Status status = CheckPresent(key);
  if (!status.ok()) return status;
  for (size_t i = journals_.size(); i-- > 0;) {
    status = journals_[i]->CheckAppendTo(key);
    if (status.ok()) break;
  }
  return status;
}

bool RoutingJournal::HasQueueSpaceFor(PartitionKey key) const {
  return Of(key)->HasQueueSpace() && !(gate_.is_full() && gate_.IsHeld(key));
}

// ---- Routes ----

void RoutingJournal::CreateIn(absl::string_view path, PartitionKey key, std::string topic, Done done) {
  if (absl::Status absent = CheckPresent(key); !absent.ok()) return Refuse(std::move(absent), std::move(done));
  Forward(key, 0, std::move(done),
          [this, path = std::string(path), key, topic = std::move(topic)](DiskJournal& /*home*/, Done then) mutable {
            CreateNow(path, key, std::move(topic), std::move(then));
          });
}

void RoutingJournal::CreateNow(absl::string_view path, const PartitionKey& key, std::string topic, Done done) {
  enum class Obstacle : uint8_t { kNone, kCordoned, kRefusesAppends, kUnusable, kHasLeftover };
  std::vector<Obstacle> obstacles;
  for (size_t i = 0; i < journals_.size(); ++i) {
    const bool is_unusable = journals_[i]->is_offline() || journals_[i]->WriteAge() > kHungAfter;
    const bool refuses = !is_unusable && !journals_[i]->CheckAppendTo(key).ok();
    obstacles.push_back(is_unusable ? Obstacle::kUnusable : refuses ? Obstacle::kRefusesAppends : Obstacle::kNone);
  }
  const MutexLock lock(mutex_);
  const auto preferred = preferred_.extract(key);
  std::vector<std::tuple<bool, Obstacle, bool, size_t>> ranks;  // the lowest wins
  for (size_t i = 0; i < obstacles.size(); ++i) {
    if (IsCordoned(journals_[i]->path())) obstacles[i] = std::max(obstacles[i], Obstacle::kCordoned);
    if (leftovers_.contains({key, i})) obstacles[i] = Obstacle::kHasLeftover;
    const bool is_named = journals_[i]->path() == path && obstacles[i] != Obstacle::kHasLeftover;
    ranks.emplace_back(!is_named, obstacles[i], preferred.empty() || preferred.mapped() != i, counts_[i]);
  }
  const auto best = static_cast<size_t>(std::ranges::min_element(ranks) - ranks.begin());
  const auto [route, is_new] = routes_.emplace(key, best);
  if (is_new) ++counts_[best];
  DiskJournal& journal = *journals_[route->second];
  if (placement_ == nullptr) return journal.Create(key, std::move(topic), std::move(done));
  if (is_new) placement_->Add(key, ids_.at(journal.path()), topic);
  journal.Create(key, std::move(topic), [this, key, done = std::move(done)](absl::Status status) mutable {
    if (!status.ok()) return std::move(done)(std::move(status));
    placement_->WhenStored(key, std::move(done));
  });
}

// Erases the partition's route, but only once the partition's removal is durable. If the route were erased earlier, the
// partition could be recreated in another directory. A crash could then leave the partition in both directories.
void RoutingJournal::ForgetIfRemoved(const PartitionKey& key) {
  const MutexLock lock(mutex_);
  const auto route = routes_.find(key);
  if (route == routes_.end() || journals_[route->second]->Knows(key)) return;
  --counts_[route->second];
  routes_.erase(route);
  if (placement_ != nullptr) placement_->Remove(key);
}

void RoutingJournal::Remove(PartitionKey key, Done done) {
  if (absl::Status absent = CheckPresent(key); !absent.ok()) return Refuse(std::move(absent), std::move(done));
  mover_->Cancel(key);
  Done removed = [this, key, done = std::move(done)](absl::Status status) mutable {
    if (status.ok()) ForgetIfRemoved(key);
    std::move(done)(std::move(status));
  };
  Forward(key, 0, std::move(removed), [this, key](DiskJournal& home, Done then) {
    for (const auto& journal : journals_) {
      if (journal.get() != &home) journal->SetSegmentLimits(key, SegmentLimits());
    }
    home.Remove(key, std::move(then));
  });
}

void RoutingJournal::SetAside(std::vector<PartitionKey> keys, Done done) {
  // A move that a start has resumed may concern a stray. The caller tries again once that move has ended.
  for (const PartitionKey& key : keys) mover_->Cancel(key);
  if (std::ranges::any_of(keys, [this](const PartitionKey& key) { return mover_->IsMoving(key); }))
    return Refuse(MovingError(), std::move(done));
  std::map<size_t, std::vector<PartitionKey>> by_directory;
  for (const PartitionKey& key : keys) {
    // Skip a partition whose directory is offline. The partition is set aside after the next start.
    const std::optional<size_t> route = RouteOf(key);
    if (route.has_value() && !journals_[*route]->is_offline()) by_directory[*route].push_back(key);
  }
  if (by_directory.empty()) return Of(PartitionKey())->Flush(std::move(done));
  const auto joined = AfterAll(by_directory.size(),
                               [this, keys = std::move(keys), done = std::move(done)](absl::Status status) mutable {
                                 for (size_t i = 0; status.ok() && i < keys.size(); ++i) ForgetIfRemoved(keys[i]);
                                 std::move(done)(std::move(status));
                               });
  for (auto& [index, strays] : by_directory) journals_[index]->SetAside(std::move(strays), joined);
}

// ---- Moves ----

void RoutingJournal::StartMover(const JournalOptions& options, const Placement& stored,
                                std::deque<Mover::Cleanup> cleanups) {
  mover_ =
      std::make_unique<Mover>(options, &gate_, placement_.get(), MoverHooks(options.on_damage), std::move(cleanups));
  for (const auto& [key, directory] : stored.moves) {
    const auto target = std::ranges::find(journals_, directory, &DiskJournal::directory_id);
    const auto partition = stored.partitions.find(key);
    if (target != journals_.end() && !absent_.contains(key)) {
      mover_->Request(key, target->get());
    } else if (partition != stored.partitions.end() && partition->second.directory != directory) {
      mover_->NoteFailure(key, partition->second.topic, "one of its directories is offline or gone");
      log_sink_->Write(LogLevel::kWarning, "journal",
                       absl::StrCat("event=replica_move_failed topic=", partition->second.topic,
                                    " partition=", key.partition, " topic_id=", key.topic.ToString(),
                                    " cause=\"one of its directories is offline or gone\" effect=\"the replica stays "
                                    "where it is\""));
    }
  }
  // Until it sets the segment limits, the broker may not know its throttle either.
  if (!options.waits_for_segment_limits) mover_->SetEnabled(true);
}

Mover::Hooks RoutingJournal::MoverHooks(std::function<void(PartitionKey)> on_damage) {
  Mover::Hooks hooks;
  hooks.home = [this](const PartitionKey& key) -> DiskJournal* {
    const std::optional<size_t> route = absent_.contains(key) ? std::nullopt : RouteOf(key);
    return route.has_value() ? journals_[*route].get() : nullptr;
  };
  hooks.claim = [this](const PartitionKey& key, const DiskJournal* source, const DiskJournal* target) {
    const MutexLock lock(mutex_);
    return routes_.contains(key) && OfLocked(key) == source && leftovers_.emplace(key, IndexOf(target)).second;
  };
  hooks.reroute = [this, on_damage = std::move(on_damage)](const PartitionKey& key, const DiskJournal* source,
                                                           DiskJournal* target) {
    {
      const MutexLock lock(mutex_);
      // A directory forgets a partition's limits when the log leaves it.
      target->SetSegmentLimits(key, source->SegmentLimitsOf(key));
      routes_[key] = IndexOf(target);
      ++counts_[IndexOf(target)];
      --counts_[IndexOf(source)];
      leftovers_.erase({key, IndexOf(target)});
      leftovers_.emplace(key, IndexOf(source));
    }
    // The scrubber may just have found damage in the source, behind the verified copy.
    if (on_damage != nullptr && !source->DamagedRanges(key).empty()) on_damage(key);
  };
  hooks.on_leftover_gone = [this](const PartitionKey& key, const DiskJournal* journal) {
    const MutexLock lock(mutex_);
    leftovers_.erase({key, IndexOf(journal)});
  };
  return hooks;
}

size_t RoutingJournal::IndexOf(const DiskJournal* journal) const {
  return static_cast<size_t>(std::ranges::find(journals_, journal, &std::unique_ptr<DiskJournal>::get) -
                             journals_.begin());
}

absl::Status RoutingJournal::Move(PartitionKey key, absl::string_view path) {
  const auto target =
      std::ranges::find_if(journals_, [&](const auto& journal) { return IsSameDirectory(journal->path(), path); });
  if (target == journals_.end()) {
    const auto is_named = [&](const UnavailableDirectory& directory) { return IsSameDirectory(directory.path, path); };
    return std::ranges::any_of(unavailable_, is_named) ? OfflineError(path) : UnknownDirectoryError();
  }
  if ((*target)->is_offline()) return OfflineError(path);
  if (const auto absent = absent_.find(key); absent != absent_.end())
    return OfflineError(unavailable_[absent->second.directory].path);
  {
    const MutexLock lock(mutex_);
    const DiskJournal* home = routes_.contains(key) ? OfLocked(key) : nullptr;
    if (home != target->get() && IsCordoned((*target)->path()))
      return MakeKafkaError(kafka_errors::kInvalidReplicaAssignment, "the directory is cordoned");
    if (home == nullptr) {
      if (preferred_.size() >= kPreferencesMax) preferred_.erase(preferred_.begin());
      preferred_[key] = IndexOf(target->get());
      return absl::OkStatus();
    }
    if (home->is_offline()) return OfflineError(home->path());
    if (home != target->get() && !home->DamagedRanges(key).empty())
      return MakeKafkaError(kafka_errors::kKafkaStorageError, "the replica's log is damaged");
  }
  mover_->Request(key, target->get());
  return absl::OkStatus();
}

void RoutingJournal::SetDirectoryPolicy(DirectoryPolicy policy) {
  mover_->SetRate(policy.move_bytes_per_second);
  const MutexLock lock(mutex_);
  cordoned_ = std::move(policy.cordoned);
}

bool RoutingJournal::IsCordoned(const std::string& path) const {
  return std::ranges::any_of(cordoned_,
                             [&](const std::string& one) { return one == "*" || IsSameDirectory(one, path); });
}

void RoutingJournal::DropLeftovers(const DiskJournal* journal, std::vector<KnownPartition>* partitions) const {
  for (const auto& [key, index] : leftovers_) {
    const auto found = std::ranges::lower_bound(*partitions, key, {}, &KnownPartition::key);
    if (journals_[index].get() == journal && found != partitions->end() && found->key == key) partitions->erase(found);
  }
}

void RoutingJournal::AddArrivals(const std::vector<Mover::Progress>& requests,
                                 std::vector<DirectoryState>* directories) const {
  for (const Mover::Progress& request : requests) {
    const auto route = routes_.find(request.key);
    const size_t target = IndexOf(request.target);
    if (route == routes_.end() || route->second == target) continue;
    const std::vector<KnownPartition>& logs = (*directories)[route->second].partitions;
    const auto log = std::ranges::lower_bound(logs, request.key, {}, &KnownPartition::key);
    if (log == logs.end() || log->key != request.key) continue;
    const int64_t lag = log->end - std::clamp(request.copied_to, log->start, log->end);
    (*directories)[target].arrivals.push_back({log->topic, log->key.partition, request.bytes, lag});
  }
}

// ---- All directories ----

std::vector<KnownPartition> RoutingJournal::Partitions() const {
  std::vector<KnownPartition> all;
  for (const auto& [key, absent] : absent_) all.push_back(DescribeAbsent(key, absent.topic));
  const MutexLock lock(mutex_);  // a partition that moves meanwhile is listed exactly once
  for (const auto& journal : journals_) {
    std::vector<KnownPartition> some = journal->Partitions();
    DropLeftovers(journal.get(), &some);
    MergeByKey(std::move(some), &all);
  }
  return all;
}

std::vector<DirectoryState> RoutingJournal::Directories() const {
  std::vector<DirectoryState> all;
  all.reserve(journals_.size() + unavailable_.size());
  const std::vector<Mover::Progress> requests = mover_->Requests();
  const MutexLock lock(mutex_);
  for (const auto& journal : journals_) {
    all.push_back(std::move(journal->Directories().front()));
    all.back().is_cordoned = IsCordoned(journal->path());
    DropLeftovers(journal.get(), &all.back().partitions);
  }
  AddArrivals(requests, &all);
  for (const UnavailableDirectory& directory : unavailable_) all.push_back({directory.path, directory.cause});
  for (const auto& [key, absent] : absent_) {
    all[journals_.size() + absent.directory].partitions.push_back(DescribeAbsent(key, absent.topic));
  }
  return all;
}

// The broker sends this epoch to the controller as proof that its logs are complete. A directory with an older epoch
// than the other directories may be an outdated copy, so this function returns the lowest epoch.
//
// Returns nullopt if a directory is unavailable or has no epoch. A directory without an epoch may be new, or may have
// lost its partitions.
std::optional<int64_t> RoutingJournal::LastBrokerEpoch() const {
  if (!unavailable_.empty()) return std::nullopt;
  std::optional<int64_t> oldest = INT64_MAX;
  for (const auto& journal : journals_) oldest = std::min(oldest, journal->LastBrokerEpoch());
  return oldest;
}

void RoutingJournal::SetBrokerEpoch(int64_t broker_epoch, Done done) {
  if (placement_ != nullptr) placement_->SetBrokerEpoch(Proof::Unpack(broker_epoch).broker_epoch);
  const auto joined = AfterAll(journals_.size(), std::move(done));
  for (const auto& journal : journals_) journal->SetBrokerEpoch(broker_epoch, joined);
}

void RoutingJournal::Flush(Done done) {
  gate_.AfterHeldCalls([this, done = std::move(done)]() mutable { FlushNow(std::move(done)); });
}

void RoutingJournal::FlushNow(Done done) {
  const auto joined = AfterAll(journals_.size(), std::move(done));
  for (const auto& journal : journals_) journal->Flush(joined);
}

void RoutingJournal::SetSegmentLimits(PartitionKey key, SegmentLimits limits) {
  // Every journal gets the limits, because the partition may not be assigned to a directory yet.
  const MutexLock lock(mutex_);  // a move copies the limits, too
  for (const auto& journal : journals_) journal->SetSegmentLimits(key, limits);
}

void RoutingJournal::OnSegmentLimitsSet() {
  for (const auto& journal : journals_) journal->OnSegmentLimitsSet();
  mover_->SetEnabled(true);
}

void RoutingJournal::AllowReserve(PartitionKey key) {
  for (const auto& journal : journals_) journal->AllowReserve(key);
}

bool RoutingJournal::HasQueueSpace() const {
  return !gate_.is_full() &&
         std::all_of(journals_.begin(), journals_.end(), [](const auto& journal) { return journal->HasQueueSpace(); });
}

void RoutingJournal::WhenQueueSpace(Task ready) {
  if (gate_.is_full()) {
    return gate_.AfterHeldCalls(
        [this, ready = std::move(ready)]() mutable { Of(PartitionKey())->WhenQueueSpace(std::move(ready)); });
  }
  const auto full =
      std::find_if(journals_.begin(), journals_.end(), [](const auto& journal) { return !journal->HasQueueSpace(); });
  (full == journals_.end() ? journals_.front() : *full)->WhenQueueSpace(std::move(ready));
}

std::vector<HealthProblem> RoutingJournal::Problems() const {
  std::vector<HealthProblem> problems = mover_->Problems();
  for (const auto& journal : journals_) AppendProblems(journal->Problems(), &problems);
  return problems;
}

absl::Status RoutingJournal::CheckAppend() const { return CheckAppendTo(PartitionKey()); }

absl::Duration RoutingJournal::WriteAge() const {
  absl::Duration age = gate_.Age();
  for (const auto& journal : journals_) age = std::max(age, journal->WriteAge());
  return age;
}

void RoutingJournal::SweepFrom(size_t index, const StrayVisitor& is_due, absl::Status status, Done done) {
  const size_t first = index;
  while (index < journals_.size() && journals_[index]->is_offline()) ++index;
  if (index == journals_.size()) return first == 0 ? Flush(std::move(done)) : std::move(done)(std::move(status));
  journals_[index]->SweepStrays(is_due, [this, index, is_due, status = std::move(status),
                                         done = std::move(done)](const absl::Status& one) mutable {
    status.Update(one);
    SweepFrom(index + 1, is_due, std::move(status), std::move(done));
  });
}

void RoutingJournal::Settle(absl::Duration limit, Done done) {
  mover_->SetEnabled(false);
  gate_.AfterHeldCalls([this, limit, done = std::move(done)]() mutable {
    const auto joined = AfterAll(journals_.size(), std::move(done));
    for (const auto& journal : journals_) journal->Settle(limit, joined);
  });
}

}  // namespace quorate::journal
