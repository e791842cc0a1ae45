#include "node/publisher_hub.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"

namespace quorate::node {

void PublisherHub::CallHost(absl::string_view what, absl::FunctionRef<void()> call) {
  const HostCall running{what, clock_->Now()};
  const auto listed = [&] {
    std::unique_lock<std::mutex> lock(mutex_);
    calls_.push_back(&running);
    lock.unlock();
    const absl::Cleanup end = [&] {
      lock.lock();
      std::erase(calls_, &running);
    };
    call();
  };
  if (const absl::Status called = TryHost(what, listed); !called.ok()) on_exception_(called);
}

std::vector<HealthProblem> PublisherHub::Problems() const {
  constexpr absl::Duration kHangsAfter = absl::Seconds(10);
  const std::lock_guard<std::mutex> lock(mutex_);
  const absl::Duration age = calls_.empty() ? absl::ZeroDuration() : clock_->Now() - calls_.front()->began;
  if (age < kHangsAfter) return {};
  const std::string cause =
      absl::StrCat("the application has been in ", calls_.front()->what, " for ", absl::ToInt64Seconds(age), "s");
  return {MakeProblem("apply_hangs/callback", cause)};
}

absl::Status PublisherHub::TryHost(absl::string_view what, absl::FunctionRef<void()> call) {
  return host_.Run([&] { return std::string(what); },
                   [&] {
                     call();
                     return absl::OkStatus();
                   });
}

uint64_t PublisherHub::Add(std::shared_ptr<MetadataPublisher> publisher) {
  uint64_t id = 0;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    id = ++last_id_;
    auto entry = std::make_shared<Entry>();
    entry->publisher = std::move(publisher);
    entries_.emplace(id, std::move(entry));
  }
  Schedule();
  return id;
}

void PublisherHub::Remove(uint64_t id) {
  if (id == 0) return;             // No publisher has this id, and the wait below would last while none runs.
  std::shared_ptr<Entry> removed;  // destroyed without the lock: the host's destructor may call back
  std::unique_lock<std::mutex> lock(mutex_);
  if (const auto it = entries_.find(id); it != entries_.end()) {
    removed = std::move(it->second);
    entries_.erase(it);
  }
  if (runner_ == std::this_thread::get_id()) return;
  finished_.wait(lock, [this, id] { return running_ != id; });
}

void PublisherHub::Open() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (std::exchange(open_, true)) return;
  }
  Schedule();
}

void PublisherHub::Publish(MetadataImagePtr image, MetadataDelta delta, bool withheld) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (stopped_) return;
    newest_ = std::move(image);
    withheld_ = withheld;
    if (entries_.empty() || !open_) return;  // whoever comes is shown everything
    if (pending_.has_value()) {
      MergeDelta(&*pending_, delta);
    } else {
      pending_ = std::move(delta);
    }
  }
  Schedule();
}

void PublisherHub::SetLeadership(const Leadership& leadership) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    leadership_ = leadership;
    open_ = open_ || leadership.is_self;
  }
  Schedule();
}

Leadership PublisherHub::leadership() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return leadership_;
}

uint64_t PublisherHub::Watch(quorum::LeadershipWatchers::Watcher watcher) {
  const uint64_t id = watchers_.Add([this, watcher = std::move(watcher)](const Leadership& leadership) mutable {
    CallHost("a leadership watcher", [&] {
      if (watcher && !stopped()) watcher(leadership);
    });
  });
  Schedule();
  return id;
}

void PublisherHub::Stop() {
  const std::lock_guard<std::mutex> lock(mutex_);
  stopped_ = true;
}

void PublisherHub::StopAndWait() {
  Stop();
  while (!host_.AwaitOthers(absl::Hours(1))) {
  }
}

bool PublisherHub::stopped() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return stopped_;
}

void PublisherHub::Schedule() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (scheduled_ || stopped_) return;
    scheduled_ = true;
  }
  apply_->Post([this] { Deliver(); });
}

void PublisherHub::Deliver() {
  MetadataImagePtr image;
  std::optional<MetadataDelta> delta;
  std::vector<std::pair<uint64_t, std::shared_ptr<Entry>>> entries;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    scheduled_ = false;
    if (stopped_) return;
    image = newest_;
    // Not what is newest after the publishers ran: it may rest on an image that they haven't seen (I-23).
    watchers_.Set(leadership_);
    if (!withheld_) delta = std::exchange(pending_, std::nullopt);
    if (open_ && !withheld_) entries.assign(entries_.begin(), entries_.end());
  }
  MetadataDelta everything;
  everything.base = MetadataImage::Empty();
  everything.everything = true;
  for (const auto& [id, entry] : entries) {
    if (entry->is_new) {
      Show(id, entry, image, everything);
    } else if (delta.has_value()) {
      Show(id, entry, image, *delta);
    }
  }
  // A publisher or watcher that was removed meanwhile is destroyed here. It may hold the last reference to the node.
  CallHost("a publisher or watcher", [&] {
    watchers_.Deliver();
    entries.clear();
  });
}

void PublisherHub::Show(uint64_t id, const std::shared_ptr<Entry>& entry, const MetadataImagePtr& image,
                        const MetadataDelta& delta) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (stopped_ || entries_.count(id) == 0) return;
    running_ = id;
    runner_ = std::this_thread::get_id();
  }
  entry->is_new = false;
  CallHost("a metadata publisher", [&] {
    if (entry->publisher != nullptr) entry->publisher->OnMetadata(image, delta);
  });
  const std::lock_guard<std::mutex> lock(mutex_);
  running_ = 0;
  runner_ = std::thread::id();
  finished_.notify_all();
}

// ---- Delta merge ----------------------------------------------------------------------------------------------------

namespace {

template <typename T>
std::vector<T> Union(const std::vector<T>& a, const std::vector<T>& b) {
  std::vector<T> both;
  both.reserve(a.size() + b.size());
  std::set_union(a.begin(), a.end(), b.begin(), b.end(), std::back_inserter(both));
  return both;
}

void BecomeEverything(MetadataDelta* delta) {
  MetadataDelta whole;
  whole.base = std::move(delta->base);
  whole.everything = true;
  *delta = std::move(whole);
}

}  // namespace

void MergeDelta(MetadataDelta* into, const MetadataDelta& later) {
  if (into->everything) return;
  if (later.everything) {
    BecomeEverything(into);
    return;
  }
  std::set<TopicId> created;
  for (const MetadataDelta::Topic& topic : into->topics_created) created.insert(topic.id);
  std::set<TopicId> gone;
  for (const MetadataDelta::Topic& topic : later.topics_deleted) {
    gone.insert(topic.id);
    if (created.count(topic.id) == 0) into->topics_deleted.push_back(topic);
  }
  if (!gone.empty()) {
    std::erase_if(into->topics_created, [&](const MetadataDelta::Topic& topic) { return gone.count(topic.id) > 0; });
    std::erase_if(into->partitions, [&](const PartitionId& id) { return gone.count(id.topic) > 0; });
    std::erase_if(into->topic_configs, [&](const TopicId& id) { return gone.count(id) > 0; });
  }
  into->topics_created.insert(into->topics_created.end(), later.topics_created.begin(), later.topics_created.end());
  into->partitions = Union(into->partitions, later.partitions);
  into->brokers = Union(into->brokers, later.brokers);
  into->features_changed |= later.features_changed;
  into->topic_configs = Union(into->topic_configs, later.topic_configs);
  into->broker_configs = Union(into->broker_configs, later.broker_configs);
  into->producer_ids_changed |= later.producer_ids_changed;
  into->acls_changed |= later.acls_changed;
  into->client_quotas_changed |= later.client_quotas_changed;
  if (into->partitions.size() + into->topics_created.size() + into->topics_deleted.size() + into->topic_configs.size() >
      kMergedDeltaEntriesMax) {
    BecomeEverything(into);
  }
}

}  // namespace quorate::node
