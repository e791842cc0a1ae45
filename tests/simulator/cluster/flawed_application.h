// The data plane of one process of --workers. It relies on its leases, and misbehaves as the present flaws say.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_FLAWED_APPLICATION_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_FLAWED_APPLICATION_H_

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "quorate/cluster_member.h"
#include "simulator/cluster/hanging_calls.h"
#include "simulator/cluster/key_ledger.h"

namespace quorate::cluster_simulator {

struct Flaw {
  enum class Act : uint8_t { kThrows, kHangs, kResigns, kFails };
  enum class Place : uint8_t { kOnAcquired, kOnHandOver, kOnLost, kAtWork };

  Act act = Act::kThrows;
  Place place = Place::kOnAcquired;
  // A flaw hits all partitions on one host, or else one partition on all hosts.
  int host = 0;
  TopicAndIndex partition = {};
  absl::Duration hang = {};
};

// How all applications of a run behave at present.
struct Conduct {
  std::vector<Flaw> flaws;
  // If set, the cluster has no faults. Each drain takes this long, and must keep its lease.
  std::optional<absl::Duration> orderly_drain;
};

class FlawedApplication final : public DataPlane {
 public:
  // The pointers must outlive the application.
  struct Parts {
    int host = 0;
    ClockRate clock_rate;
    const Conduct* conduct = nullptr;
    HangingCalls* calls = nullptr;
    Scheduler* scheduler = nullptr;
    KeyLedger* ledger = nullptr;
    Report* report = nullptr;
  };

  explicit FlawedApplication(const Parts& parts);

  // Checks each lease and one lookup, and ends the drains that are due.
  void Work(ClusterMember& member);
  // The node's destructor makes calls that a dead process wouldn't get. They are ignored from now on.
  void Die() { is_dead_ = true; }

  [[nodiscard]] bool Serves(const PartitionId& id) const;
  [[nodiscard]] bool has_shards() const { return !owned_.empty(); }
  [[nodiscard]] bool drains() const;

  void OnAcquired(const ShardPtr& shard) override;
  void OnHandOver(const ShardPtr& shard, Task release) override;
  void OnLost(const ShardPtr& shard) override;

 private:
  struct Owned {
    ShardPtr shard;
    bool is_in_call = false;
    bool serves = false;
    Task release = nullptr;
    Instant drained_at = {};
  };

  // Returns null after a violation: the shard is unknown, or another call for its partition still runs.
  Owned* FindIdle(const ShardPtr& shard);
  void Misbehave(Flaw::Place place, Owned& owned);
  void Release(Owned& owned);
  void CheckLookup(ClusterMember& member);

  const Parts parts_;
  const int process_;
  const absl::Duration promise_;  // what it asks of HoldsLease
  std::map<PartitionId, Owned> owned_;
  bool is_dead_ = false;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_FLAWED_APPLICATION_H_
