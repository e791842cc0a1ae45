#include "simulator/cluster/store_load.h"

#include <algorithm>
#include <optional>
#include <string>

#include "multiraft/host.h"
#include "quorate/record.h"
#include "support/overload_trial.h"

namespace quorate::cluster_simulator {

void Strain(Cluster& cluster, Store& store, Xoshiro& random) {
  constexpr uint64_t kReserve = 64u << 20;  // the default on a large disk
  StoreInstance& instance = store.At(1 + static_cast<int>(random.Below(kStoreHosts)));
  const auto note = [&](const std::string& what) {
    cluster.report().Count(what);
    cluster.report().Trace(absl::StrCat("host ", instance.host(), ": ", what));
  };
  switch (random.Below(6)) {
    case 0:
      note("slow state machines");
      return instance.SlowApply(Pick(random, {absl::Milliseconds(100), absl::Seconds(1), absl::InfiniteDuration()}));
    case 1:
      note("full disks");
      return instance.LeaveFree(kReserve / 4 + random.Below(kReserve));
    case 2:
      if (instance.member() == nullptr || instance.is_frozen()) return;
      note("bursts of writes");
      for (int key = 0; key < 80; ++key) {
        const std::string record = absl::StrCat("burst-", random.Next());
        instance.member()->Write(kStoreTopic, absl::StrCat(key), record, {.timeout = absl::Seconds(2)},
                                 store.ledger().Begin(record));
      }
      return;
    default:
      return;
  }
}

void CheckOverload(Cluster& cluster, Store& store, StoreInstance& caller, int factor) {
  constexpr absl::Duration kPerRecord = absl::Milliseconds(40);
  cluster.report().Trace("PHASE overload");
  cluster.report().Count("overloads");
  int last_record = 0;
  // The writes of one key would wait in their caller (M-223), and never overload the partition's host.
  const std::optional<TopicInfo> topic = caller.member()->node()->image()->FindTopic(kStoreTopic);
  const int32_t partitions = topic.has_value() ? topic->partition_count : 1;
  auto next_hot_key = [partitions, last_key = 0]() mutable {
    while (PartitionOfKey(absl::StrCat(++last_key), partitions) != PartitionOfKey("hot", partitions)) {
    }
    return absl::StrCat(last_key);
  };
  const auto write = [&](absl::Duration timeout, const testing::OverloadTrial::Ended& ended) {
    const std::string record = absl::StrCat("load-", ++last_record);
    cluster.scheduler().OnUsefulRequest();
    caller.member()->Write(
        kStoreTopic, next_hot_key(), record, {.timeout = timeout},
        [ended, note = store.ledger().Begin(record)](const absl::StatusOr<std::string>& answer) mutable {
          std::move(note)(answer);
          ended(answer.status());
        });
  };
  const auto reports = [](const StoreInstance& instance) {
    const std::shared_ptr<multiraft::Host> host = instance.plane() == nullptr ? nullptr : instance.plane()->host();
    return host != nullptr && host->survey().Health(host->Describe()).groups.contains("overloaded");
  };
  const testing::OverloadTrial trial{write, [&](absl::Duration span) { cluster.RunFor(span); },
                                     [&] { return std::ranges::any_of(store.instances(), reports); },
                                     [&](const std::string& text) { cluster.report().Trace("load: " + text); }};
  store.ledger().on_apply = [&store](size_t records) {
    for (StoreInstance& instance : store.instances()) instance.apply().Spend(records);  // only the running one does
  };
  for (StoreInstance& instance : store.instances()) instance.apply().SlowDown(kPerRecord, 2);
  const std::string fault = trial.Run(kPerRecord, 100 * factor, /*periods=*/3);
  for (StoreInstance& instance : store.instances()) instance.apply().Recover();
  if (!fault.empty()) cluster.report().Violate("sheds-load", fault);
}

}  // namespace quorate::cluster_simulator
