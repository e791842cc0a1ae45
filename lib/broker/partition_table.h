// File: broker/partition_table.h
//
// Which partitions this node holds, by the metadata: whoever has a request finds the host of each here, and what the
// topic's configuration says.
//
// A partition is dormant, and costs nothing, until somebody asks for it: its host is made by the first request, be that
// a client's, a follower's fetch or its leader's call (wakeups.h). One that has a log here and other replicas gets its
// host when the metadata name it, since it has to lead or to follow. That, and what becomes of partitions that are
// gone, happens in the background in slices; a request never meets a topic that the newest image doesn't have, and
// always finds one that it has.
//
// Thread-safe. Hosts are called without the lock held.
#ifndef QUORATE_BROKER_PARTITION_TABLE_H_
#define QUORATE_BROKER_PARTITION_TABLE_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/strings/string_view.h"
#include "broker/dormant_isrs.h"
#include "broker/partition_news.h"
#include "broker/replicas_host.h"
#include "partition/settings.h"
#include "quorate/metadata.h"
#include "wire/batch_check.h"

namespace quorate::broker {

// The level of quorate.version from which on all brokers keep records.
inline constexpr int16_t kRecordsLevel = 1;

// What goes over all partitions pauses after so many: the executor's time is for timers, too.
inline constexpr int kPartitionsPerSlice = 100;
// Looking whether a partition is concerned costs a hundredth.
inline constexpr size_t kLooksPerSlice = 2000;

// What requests have to know of a topic.
struct TopicRules {
  partition::Settings settings;
  wire::BatchRules batch;  // the same, as far as it concerns what producers send
  bool internal = false;   // kept by brokers, for brokers

  static std::shared_ptr<const TopicRules> Make(const partition::Settings& settings, absl::string_view topic);
};

class PartitionTable : public std::enable_shared_from_this<PartitionTable> {
 public:
  using SettingsOf = std::function<partition::Settings(const MetadataImage& image, const TopicInfo& topic)>;

  PartitionTable(std::shared_ptr<HostContext> context, SettingsOf settings);

  // Who has a request for a partition. `error`: 3, or 100 for an id that no topic has. Neither an error nor a host: it
  // is on other brokers.
  struct Found {
    int16_t error = 0;
    std::shared_ptr<PartitionHost> host = nullptr;
    std::shared_ptr<const TopicRules> rules = nullptr;
  };
  Found Find(absl::string_view topic, int32_t partition);
  Found Find(const TopicId& topic, int32_t partition);

  [[nodiscard]] MetadataImagePtr image() const;
  // Whether all brokers keep records: level 1 of quorate.version (docs/upgrading.md).
  [[nodiscard]] bool takes_records() const { return takes_records_.load(std::memory_order_relaxed); }
  // All that there are now.
  [[nodiscard]] std::vector<std::shared_ptr<PartitionHost>> Hosts() const;
  // Those of compacted topics.
  struct Compacted {
    std::shared_ptr<PartitionHost> host;
    std::shared_ptr<const TopicRules> rules;
  };
  [[nodiscard]] std::vector<Compacted> CompactedHosts() const;
  // Null: nobody needed it yet.
  [[nodiscard]] std::shared_ptr<PartitionHost> HostIfAny(const PartitionId& id) const {
    std::lock_guard<std::mutex> lock(mutex_);
    return HostOf(id);
  }
  [[nodiscard]] std::shared_ptr<const TopicRules> RulesOf(const TopicId& topic);

  // The settings that `image` gives the topic; RulesOf may lag behind them. Nullopt: it has no such topic.
  [[nodiscard]] std::optional<partition::Settings> SettingsIn(const MetadataImage& image, const TopicId& topic) const;
  // The newest image, if it shows this broker unfenced under its present registration; else null.
  [[nodiscard]] MetadataImagePtr ImageIfUnfenced() const;

  // Whether the journal has the partition, and this table neither uses it nor has seen its topic deleted.
  [[nodiscard]] bool IsUnaccounted(const journal::PartitionKey& key) const;
  // Topics that have the name of a stray can be opened from now on.
  void OnStraysSetAside();

  // As DormantIsrs::has_due, Take and Repeat.
  [[nodiscard]] bool HasDormantIsrs() const;
  std::vector<DormantIsrs::Entry> TakeDormantIsrs(size_t looks);
  void RepeatDormantIsr(const PartitionId& id, bool is_void);

  // On the strand that applies metadata: whatever many partitions cost is left to the background.
  void OnMetadata(MetadataImagePtr image, const MetadataDelta& delta);
  void OnSettingsChanged();
  // Our registration: once it is in service, the image has all that the cluster knows.
  void SetBrokerEpoch(BrokerEpoch epoch);
  // Finds nothing any more (6), and ends whatever waits.
  void Close();

 private:
  struct Topic {
    TopicId id;
    std::string name;
    std::shared_ptr<const TopicRules> rules;
    std::vector<std::shared_ptr<PartitionHost>> hosts;  // by partition; null: nobody needed it yet
    size_t host_count = 0;                              // those that aren't null
  };

  // ---- With mutex_ held ----
  Found FindIn(const std::shared_ptr<Topic>& topic, int32_t partition);
  std::shared_ptr<Topic> TopicOf(const TopicInfo& info);
  std::shared_ptr<PartitionHost> MakeHost(Topic& topic, int32_t partition, const PartitionInfo& info);
  [[nodiscard]] std::shared_ptr<PartitionHost> HostOf(const PartitionId& id) const;
  void Forget(const PartitionId& id);
  [[nodiscard]] std::vector<partition::Peer> PeersOf(const PartitionInfo& info) const;
  [[nodiscard]] bool StaysDormant(const PartitionId& id, const PartitionInfo& info) const;
  bool MustWaitToLead(const PartitionInfo& info);
  bool MustWaitForStrays(const TopicId& id, absl::string_view name);
  void NoteRegistration();
  void UpdateAll();
  void Schedule();

  // ---- In the background ----
  void Work();
  [[nodiscard]] bool IsUsed(const TopicId& topic) const;
  void TakeNews();
  bool UpdateSome();  // false: nothing is left
  void Update(const PartitionId& id);
  void UpdateSettings(const TopicId& id);

  const std::shared_ptr<HostContext> context_;
  const SettingsOf settings_;
  std::atomic<bool> takes_records_{false};
  absl::flat_hash_set<TopicId> stored_topics_;  // in the journal at the start; never changes

  mutable std::mutex mutex_;  // guards what follows
  MetadataImagePtr image_ = MetadataImage::Empty();
  absl::flat_hash_map<TopicId, std::shared_ptr<Topic>> topics_;
  absl::flat_hash_map<std::string, std::shared_ptr<Topic>> names_;
  int16_t level_ = 0;  // of quorate.version, in image_
  DormantIsrs dormant_isrs_;
  PartitionNews news_;              // what to update, not looked up yet; guards itself
  bool look_at_all_hosts_ = false;  // their topics may be gone
  bool look_at_all_settings_ = false;
  std::deque<PartitionId> to_update_;
  std::deque<TopicId> to_set_;  // settings
  bool scheduled_ = false;
  bool closed_ = false;
  BrokerEpoch epoch_ = kNoBrokerEpoch;
  bool registered_ = false;      // image_ has had a registration of this life
  bool waited_to_lead_ = false;  // some partition, for that
  // Until strays are set aside: the names of stored_topics_, and those of them whose deletion was seen.
  absl::flat_hash_map<std::string, absl::flat_hash_set<TopicId>> stored_names_;
  absl::flat_hash_set<TopicId> seen_deleted_;
  bool waited_for_strays_ = false;  // some partition did
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_PARTITION_TABLE_H_
