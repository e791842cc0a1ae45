// File: tests/simulator/service_callers.h
//
// The two writes of a service that has its own protocol, and their checks.
//
// A fenced write names an epoch: the one that its member last led, the present one, or a neighbour. It may apply only
// in that epoch, and only if its own member led it (I-112).
//
// A numbered write carries its client's id. The client sends it to any member, again and again, without waiting for
// earlier attempts. It must apply once, and all attempts that succeed must get one result (I-113).
#ifndef QUORATE_TESTS_SIMULATOR_SERVICE_CALLERS_H_
#define QUORATE_TESTS_SIMULATOR_SERVICE_CALLERS_H_

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/xoshiro.h"
#include "quorate/quorum_node.h"
#include "simulator/timer_ledger.h"

namespace quorate::testing::simulator {

// It must outlive the nodes that it calls.
class ServiceCallers {
 public:
  struct Hooks {
    std::function<void(const std::string& invariant, const std::string& what)> fail;
    std::function<void(const std::string& what)> count;
  };

  // The state machines come from `timers`. The wrapped ones get records that begin with "nothing ".
  ServiceCallers(TimerLedger* timers, uint64_t seed, bool sessions_may_expire, Hooks hooks);
  ServiceCallers(const ServiceCallers&) = delete;
  ServiceCallers& operator=(const ServiceCallers&) = delete;

  // Makes one fenced write, or some numbered ones.
  void Call(NodeId member, QuorumNode& node);

  [[nodiscard]] int open_calls() const { return open_calls_; }
  // Whether a write of each kind has succeeded since the last ForgetSuccesses.
  [[nodiscard]] bool HaveSucceeded() const { return has_fenced_ && has_numbered_; }
  void ForgetSuccesses() { has_fenced_ = has_numbered_ = false; }

 private:
  struct Command {
    std::string record;
    std::optional<Epoch> epoch = {};  // of a fenced write
    NodeId caller = kNoNode;          // likewise
    std::optional<ProposalId> id = {};
    int attempts = 0;   // without those that were told that they have no effect
    Offset floor = {};  // writes below it had been acknowledged before the first attempt
    std::optional<Offset> offset = {};
    std::optional<std::vector<std::string>> results = {};
  };
  struct Client {
    std::optional<SessionId> session;
    bool is_opening = false;
    uint64_t next_sequence = 0;
    Command* command = nullptr;  // the present one
  };

  Command& NewCommand(absl::string_view kind);
  absl::Duration DrawTimeout();
  void WriteFenced(NodeId member, QuorumNode& node);
  void WriteNumbered(Client& client, NodeId member, QuorumNode& node, absl::Duration timeout);
  void OpenSession(Client& client, QuorumNode& node);
  void Send(Command& command, NodeId member, QuorumNode& node, absl::Duration timeout);
  void OnFailure(Command& command, const absl::Status& status);
  void OnSuccess(Command& command, NodeId member, const Proposed& written);
  void OnRecord(const CommittedRecord& record);
  void Fail(const Command& command, const std::string& what) const;

  const TimerLedger* const timers_;
  Xoshiro random_;
  const bool sessions_may_expire_;
  const Hooks hooks_;
  std::map<std::string, Command, std::less<>> commands_;  // by record
  std::array<Client, 2> clients_;
  Offset acknowledged_end_;
  int open_calls_ = 0;
  bool has_fenced_ = false;
  bool has_numbered_ = false;
};

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTS_SIMULATOR_SERVICE_CALLERS_H_
