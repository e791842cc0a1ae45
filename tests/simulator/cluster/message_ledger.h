// The state machines of --messages, and the checks of "once, and in order" for their messages and for a caller's calls.
//
// Each state counts what it has sent to each topic and key, and what it has got from each partition. So the checks hold
// across snapshots, restores and replays without any knowledge of those.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_MESSAGE_LEDGER_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_MESSAGE_LEDGER_H_

#include <map>
#include <set>
#include <string>
#include <vector>

#include "quorate/cluster_member.h"
#include "simulator/cluster/report.h"

namespace quorate::cluster_simulator {

// Both send to both. Callers write to the first, and the operator may delete the second.
inline constexpr char kAccountsTopic[] = "accounts";
inline constexpr char kIndexTopic[] = "index";

class MessageLedger {
 public:
  explicit MessageLedger(Report* report) : report_(report) {}

  // With `files`, the state is a database there.
  ReplicaMachine MakeMachine(const ReplicaInfo& replica, FileSystem* files);

  // Neither waits. The write's message goes on for `hops` more partitions. `caller` names the member's process.
  void Write(ClusterMember& member, const std::string& caller, const std::string& key, int hops,
             absl::Duration timeout);
  void Query(ClusterMember& member, const std::string& caller, const std::string& key);
  [[nodiscard]] int open_calls() const { return open_calls_; }
  // A restore takes writes back, so the queries that are open or follow it aren't compared with earlier writes.
  void BeginEra() { ++era_; }
  // Call it when no call is open.
  void CheckQueries();

  // `states` has each partition's answer to an empty query. Names a message that hasn't arrived, or returns "".
  std::string FindMissing(const std::map<std::string, std::vector<std::string>>& states) const;
  // A new index lacks the messages that the old one has got.
  void OnIndexDeleted() { has_lost_index_ = true; }

 private:
  class Relay;
  struct Answer {
    int64_t begun_before = 0;
    int64_t number = 0;
  };
  struct Calls {
    int64_t begun = 0;
    std::set<int64_t> written = {};
    std::vector<Answer> answers = {};
  };

  Report* const report_;
  std::map<std::string, Calls> calls_;  // by era, caller and key
  int era_ = 0;
  int open_calls_ = 0;
  bool has_lost_index_ = false;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_MESSAGE_LEDGER_H_
