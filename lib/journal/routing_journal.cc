#include "journal/routing_journal.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <map>

#include "absl/strings/str_cat.h"
#include "journal/errors.h"
#include "journal/names.h"

namespace quorate::journal {
namespace {

// A directory counts as hung when a write has waited for this long.
constexpr absl::Duration kHungAfter = absl::Seconds(5);

// Returns a callback that must be called `count` times. The last call completes `done`, with the first error.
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

}  // namespace

absl::StatusOr<std::unique_ptr<Journal>> Journal::Open(JournalOptions options) {
  return DiskJournal::Open(std::move(options));
}

absl::StatusOr<std::unique_ptr<Journal>> Journal::OpenAll(std::vector<JournalOptions> directories) {
  if (directories.empty()) return InvalidError("a journal needs a directory");
  if (directories.size() == 1) return Open(std::move(directories.front()));
  return RoutingJournal::Open(std::move(directories));
}

absl::StatusOr<std::unique_ptr<Journal>> RoutingJournal::Open(std::vector<JournalOptions> directories) {
  std::unique_ptr<RoutingJournal> routing(new RoutingJournal(directories.front().quorate_version));
  for (JournalOptions& options : directories) {
    absl::StatusOr<std::unique_ptr<DiskJournal>> opened = DiskJournal::Open(std::move(options));
    if (!opened.ok()) return opened.status();
    routing->journals_.push_back(*std::move(opened));
  }
  // Release 0.2 finds its records only if they all stay in one directory.
  std::stable_partition(routing->journals_.begin(), routing->journals_.end(),
                        [](const auto& journal) { return !journal->Partitions().empty(); });
  if (absl::Status status = routing->FindRoutes(); !status.ok()) return status;
  return std::unique_ptr<Journal>(std::move(routing));
}

// A callback of one journal may call another, so all are closed before any is destroyed.
RoutingJournal::~RoutingJournal() {
  for (const auto& journal : journals_) journal->Close();
  for (bool has_calls = true; has_calls;) {
    has_calls = false;
    for (const auto& journal : journals_) has_calls = journal->Close() || has_calls;
  }
}

absl::Status RoutingJournal::FindRoutes() {
  const MutexLock lock(mutex_);
  for (size_t i = 0; i < journals_.size(); ++i) {
    const std::vector<KnownPartition> partitions = journals_[i]->Partitions();
    counts_.push_back(partitions.size());
    for (const KnownPartition& known : partitions) {
      const auto [route, is_new] = routes_.emplace(known.key, i);
      if (is_new) continue;
      return InvalidError(absl::StrCat("the partition ", PartitionDirectoryName(known.topic, known.key.partition),
                                       " is both in ", journals_[route->second]->path(), " and in ",
                                       journals_[i]->path(), ": take the outdated directory out of log.dirs"));
    }
  }
  return absl::OkStatus();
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

void RoutingJournal::Append(std::vector<PartitionAppend> appends, Done done) {
  DiskJournal* journal = Of(appends.empty() ? PartitionKey() : appends.front().key);
  // That journal refuses the whole call if another directory has one of the partitions.
  journal->Append(std::move(appends), std::move(done));
}

absl::Status RoutingJournal::CheckAppendTo(PartitionKey key) const {
  if (const std::optional<size_t> route = RouteOf(key)) return journals_[*route]->CheckAppendTo(key);
  absl::Status status;
  for (size_t i = CountPlaces(); i-- > 0;) {
    status = journals_[i]->CheckAppendTo(key);
    if (status.ok()) break;
  }
  return status;
}

// ---- Routes ----

void RoutingJournal::Create(PartitionKey key, std::string topic, Done done) {
  std::vector<int> obstacles;  // of each directory; a full one is better than one that hangs or is offline
  for (size_t i = 0, places = CountPlaces(); i < places; ++i) {
    const bool is_unusable = journals_[i]->is_offline() || journals_[i]->WriteAge() > kHungAfter;
    obstacles.push_back(is_unusable ? 2 : static_cast<int>(!journals_[i]->CheckAppendTo(key).ok()));
  }
  const MutexLock lock(mutex_);
  size_t best = 0;
  for (size_t i = 1; i < obstacles.size(); ++i) {
    if (std::pair(obstacles[i], counts_[i]) < std::pair(obstacles[best], counts_[best])) best = i;
  }
  const auto [route, is_new] = routes_.emplace(key, best);
  if (is_new) ++counts_[best];
  journals_[route->second]->Create(key, std::move(topic), std::move(done));
}

// The route stays until the removal is durable. Otherwise a crash could leave the partition in two directories.
void RoutingJournal::ForgetIfRemoved(const PartitionKey& key) {
  const MutexLock lock(mutex_);
  const auto route = routes_.find(key);
  if (route == routes_.end() || journals_[route->second]->Knows(key)) return;
  --counts_[route->second];
  routes_.erase(route);
}

void RoutingJournal::Remove(PartitionKey key, Done done) {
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
    // The strays of a directory that is offline wait for the next start.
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
  for (const auto& journal : journals_) {
    std::vector<KnownPartition> some = journal->Partitions();
    const auto middle = all.insert(all.end(), std::move_iterator(some.begin()), std::move_iterator(some.end()));
    std::inplace_merge(all.begin(), middle, all.end(),
                       [](const KnownPartition& a, const KnownPartition& b) { return a.key < b.key; });
  }
  return all;
}

std::vector<DirectoryState> RoutingJournal::Directories() const {
  std::vector<DirectoryState> all;
  all.reserve(journals_.size());
  for (const auto& journal : journals_) {
    DirectoryState& state = all.emplace_back(std::move(journal->Directories().front()));
    if (state.status.ok() && journal->WriteAge() > kHungAfter) {
      state.status = MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown, "a write hangs");
    }
  }
  return all;
}

// A directory without an epoch may be new, or may have lost its partitions. One with an older epoch may be a copy.
std::optional<int64_t> RoutingJournal::LastBrokerEpoch() const {
  std::optional<int64_t> oldest = INT64_MAX;
  for (const auto& journal : journals_) oldest = std::min(oldest, journal->LastBrokerEpoch());
  return oldest;
}

void RoutingJournal::SetBrokerEpoch(int64_t broker_epoch, Done done) {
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
  // The partition may have no directory yet.
  for (const auto& journal : journals_) journal->SetSegmentLimits(key, limits);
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
