// The safety checker of --workers. Applications rely on keys and on topics' names, so it judges by those, whichever
// partition or topic id a key belongs to. It hears only what applications hear.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_KEY_LEDGER_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_KEY_LEDGER_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "quorate/data_plane.h"
#include "simulator/cluster/report.h"

namespace quorate::cluster_simulator {

// Each topic has the keys "0" to "63".
inline constexpr int kOwnedKeys = 64;

using TopicAndIndex = std::pair<std::string, int32_t>;

std::string Describe(const Shard& shard);

class KeyLedger {
 public:
  KeyLedger(Scheduler* scheduler, Report* report) : scheduler_(scheduler), report_(report) {}

  int NewProcess() { return ++processes_; }
  void OnAcquired(const ShardPtr& shard, int process);
  // The shard holds its lease, and has promised it for `span` of the simulator's own time.
  void OnLease(const ShardPtr& shard, absl::Duration span);
  void OnReleased(const ShardPtr& shard);

  [[nodiscard]] const std::map<TopicAndIndex, int>& acquisitions() const { return acquisitions_; }

 private:
  struct Holder {
    ShardPtr shard;
    int process = 0;
    Instant promised_until = {};
    std::vector<int> keys = {};
    bool has_begun = false;
    const Holder* successor = nullptr;  // another term that has taken one of the keys

    // A process gets its token again after a failure, or when its lease returns.
    [[nodiscard]] bool IsSameTerm(const Holder& other) const;
  };

  void Begin(Holder& holder);

  Scheduler* const scheduler_;
  Report* const report_;
  std::map<const Shard*, Holder> holders_;
  std::map<std::pair<std::string, int>, std::vector<Holder*>> last_term_;  // by topic and key
  std::map<TopicAndIndex, int> acquisitions_;
  int processes_ = 0;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_KEY_LEDGER_H_
