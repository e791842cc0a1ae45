// RoutingJournal spreads a broker's partitions over several data directories. Each directory has its own journal, which
// is the write-ahead log for the partitions in that directory. A route maps a partition to its journal.
//
// A directory is called unavailable if it couldn't be opened at startup, and its partitions are called absent. The
// placement file records which directory holds each partition, so the node can tell which partitions are absent.
//
// A stray is a partition that is still on disk, but isn't assigned to this broker any more. Setting a stray aside
// removes it from its journal, but keeps its records on disk.
#include "journal/routing_journal.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <map>

#include "absl/strings/str_cat.h"
#include "base/file_errors.h"
#include "journal/errors.h"
#include "journal/file_names.h"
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
  std::unique_ptr<RoutingJournal> routing(new RoutingJournal(common.quorate_version, common.tail_bytes));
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
  // Release 0.2 supports only one data directory. While a downgrade to that release is possible, all new partitions
  // therefore go to journals_[0]. That must be the directory with the existing partitions, so move the non-empty
  // directories to the front.
  std::stable_partition(routing->journals_.begin(), routing->journals_.end(),
                        [](const auto& journal) { return !journal->Partitions().empty(); });
  if (absl::Status status = routing->FindRoutes(); !status.ok()) return status;
  if (!routing->unavailable_.empty()) {
    const bool may_start = options.required.has_value() && !routing->journals_.empty();
    const absl::Status found =
        routing->FindAbsent(may_start ? ReadPlacement(common.files, options.placement_path) : std::nullopt);
    if (!found.ok()) return found;
  }
  for (const UnavailableDirectory& directory : routing->unavailable_) {
    common.log_sink->Write(LogLevel::kError, "journal",
                           absl::StrCat("event=directory_out_of_service path=", directory.path, " error=\"",
                                        directory.cause.message(), "\" effect=\"its replicas are offline\""));
  }
  if (options.placement_path.empty()) return routing;
  absl::StatusOr<std::unique_ptr<PlacementFile>> placement =
      PlacementFile::Create(common, options.placement_path, routing->CurrentPlacement());
  if (!placement.ok()) return placement.status();
  routing->placement_ = *std::move(placement);
  return routing;
}

// Closes all journals before destroying any of them, because a callback from one journal may call another journal.
RoutingJournal::~RoutingJournal() {
  if (placement_ != nullptr) placement_->Close();
  for (const auto& journal : journals_) journal->Close();
  for (bool has_calls = true; has_calls;) {
    has_calls = false;
    for (const auto& journal : journals_) has_calls = journal->Close() || has_calls;
  }
}

absl::Status RoutingJournal::FindRoutes() {
  const MutexLock lock(mutex_);
  std::vector<std::pair<PartitionKey, size_t>> unused;  // logs that never had a record
  for (size_t i = 0; i < journals_.size(); ++i) {
    const std::vector<KnownPartition> partitions = journals_[i]->Partitions();
    counts_.push_back(partitions.size());
    debts_.push_back(0);
    for (const KnownPartition& known : partitions) {
      if (known.end == Offset(0)) {
        unused.emplace_back(known.key, i);
        continue;
      }
      const auto [route, is_new] = routes_.emplace(known.key, i);
      if (is_new) continue;
      return InvalidError(absl::StrCat("the partition ", PartitionDirectoryName(known.topic, known.key.partition),
                                       " is both in ", journals_[route->second]->path(), " and in ",
                                       journals_[i]->path(), ": take the outdated directory out of log.dirs"));
    }
  }
  // Remove an empty log if another directory has the same partition. A crash can cause such a duplicate. If the node
  // crashes before the placement file lists a new log, a later start may create the log again in another directory.
  for (const auto& [key, index] : unused) {
    if (routes_.emplace(key, index).second) continue;
    --counts_[index];
    journals_[index]->Remove(key, [](const absl::Status& /*status*/) {});
  }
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

void RoutingJournal::Open(PartitionKey key, StateDone done) {
  if (absl::Status absent = CheckPresent(key); !absent.ok()) {
    return Refuse(std::move(absent),
                  [done = std::move(done)](absl::Status error) mutable { std::move(done)(std::move(error)); });
  }
  if (placement_ == nullptr) return Of(key)->Open(key, std::move(done));
  Of(key)->Open(key, [this, key, done = std::move(done)](absl::StatusOr<PartitionState> state) mutable {
    placement_->WhenStored(key, [state = std::move(state), done = std::move(done)](const absl::Status& stored) mutable {
      if (!stored.ok()) state = stored;
      std::move(done)(std::move(state));
    });
  });
}

std::optional<size_t> RoutingJournal::RouteOf(const PartitionKey& key) const {
  const MutexLock lock(mutex_);
  const auto route = routes_.find(key);
  return route == routes_.end() ? std::nullopt : std::optional(route->second);
}

DiskJournal* RoutingJournal::Of(const PartitionKey& key) const {
  if (const std::optional<size_t> route = RouteOf(key)) return journals_[*route].get();
  const auto online =
      std::find_if(journals_.begin(), journals_.end(), [](const auto& journal) { return !journal->is_offline(); });
  return (online == journals_.end() ? journals_.front() : *online).get();
}

size_t RoutingJournal::CountPlaces() const { return quorate_version_ < kQuorateVersionJournal ? 1 : journals_.size(); }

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
  for (size_t i = CountPlaces(); i-- > 0;) {
    status = journals_[i]->CheckAppendTo(key);
    if (status.ok()) break;
  }
  return status;
}

// ---- Routes ----

void RoutingJournal::CreateIn(absl::string_view path, PartitionKey key, std::string topic, Done done) {
  if (absl::Status absent = CheckPresent(key); !absent.ok()) return Refuse(std::move(absent), std::move(done));
  std::vector<int> obstacles;  // per directory: 0 usable, 1 refuses appends, 2 hung or offline
  for (size_t i = 0, places = CountPlaces(); i < places; ++i) {
    const bool is_unusable = journals_[i]->is_offline() || journals_[i]->WriteAge() > kHungAfter;
    obstacles.push_back(is_unusable ? 2 : static_cast<int>(!journals_[i]->CheckAppendTo(key).ok()));
  }
  const MutexLock lock(mutex_);
  size_t best = 0;
  for (size_t i = 1; i < obstacles.size() && journals_[best]->path() != path; ++i) {
    if (journals_[i]->path() == path || std::pair(obstacles[i], counts_[i]) < std::pair(obstacles[best], counts_[best]))
      best = i;
  }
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
  DiskJournal* home = Of(key);
  for (const auto& journal : journals_) {
    if (journal.get() != home) journal->SetSegmentLimits(key, SegmentLimits());
  }
  home->Remove(key, [this, key, done = std::move(done)](absl::Status status) mutable {
    if (status.ok()) ForgetIfRemoved(key);
    std::move(done)(std::move(status));
  });
}

void RoutingJournal::SetAside(std::vector<PartitionKey> keys, Done done) {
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

// ---- All directories ----

std::vector<KnownPartition> RoutingJournal::Partitions() const {
  std::vector<KnownPartition> all;
  for (const auto& [key, absent] : absent_) all.push_back(DescribeAbsent(key, absent.topic));
  for (const auto& journal : journals_) MergeByKey(journal->Partitions(), &all);
  return all;
}

std::vector<DirectoryState> RoutingJournal::Directories() const {
  std::vector<DirectoryState> all;
  all.reserve(journals_.size() + unavailable_.size());
  for (const auto& journal : journals_) all.push_back(std::move(journal->Directories().front()));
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

void RoutingJournal::SetQuorateVersion(int16_t level) {
  quorate_version_ = level;
  for (const auto& journal : journals_) journal->SetQuorateVersion(level);
}

void RoutingJournal::Flush(Done done) {
  const auto joined = AfterAll(journals_.size(), std::move(done));
  for (const auto& journal : journals_) journal->Flush(joined);
}

void RoutingJournal::SetSegmentLimits(PartitionKey key, SegmentLimits limits) {
  // Every journal gets the limits, because the partition may not be assigned to a directory yet.
  for (const auto& journal : journals_) journal->SetSegmentLimits(key, limits);
}

void RoutingJournal::OnSegmentLimitsSet() {
  for (const auto& journal : journals_) journal->OnSegmentLimitsSet();
}

void RoutingJournal::AllowReserve(PartitionKey key) {
  for (const auto& journal : journals_) journal->AllowReserve(key);
}

bool RoutingJournal::HasQueueSpace() const {
  return std::all_of(journals_.begin(), journals_.end(), [](const auto& journal) { return journal->HasQueueSpace(); });
}

void RoutingJournal::WhenQueueSpace(Task ready) {
  const auto full =
      std::find_if(journals_.begin(), journals_.end(), [](const auto& journal) { return !journal->HasQueueSpace(); });
  (full == journals_.end() ? journals_.front() : *full)->WhenQueueSpace(std::move(ready));
}

absl::Status RoutingJournal::CheckAppend() const { return CheckAppendTo(PartitionKey()); }

absl::Duration RoutingJournal::WriteAge() const {
  absl::Duration age;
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
  const auto joined = AfterAll(journals_.size(), std::move(done));
  for (const auto& journal : journals_) journal->Settle(limit, joined);
}

}  // namespace quorate::journal
