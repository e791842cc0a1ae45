// Collects the output of a scenario, which is a script that drives Raft nodes. The consequences of each event are
// printed below that event, indented by two spaces.
#ifndef QUORATE_TESTS_SCENARIOS_TRANSCRIPT_H_
#define QUORATE_TESTS_SCENARIOS_TRANSCRIPT_H_

#include <string>
#include <utility>
#include <vector>

#include "raft/core_driver.h"
#include "scenarios/node.h"
#include "scenarios/words.h"

namespace quorate::scenarios {

std::string RoleText(ReplicaRole role);  // returns a name such as "Prospective"
std::string StateText(const Node& node);
std::string TaskText(const raft::DiskTask& task);

class Transcript {
 public:
  void Say(std::string line) { lines_.push_back(std::move(line)); }
  void SayMessage(const Message& message, const char* fate) { Say(words_.Of(message) + fate); }

  // The Tell methods print the consequences of an event, so they indent their lines.
  void Tell(const std::string& line) { Say("  " + line); }
  void TellMessage(const Message& message, const char* fate) { Tell(words_.Of(message) + fate); }
  // Prints the node's role, but only if its role, epoch or leader has changed since the last call.
  void TellRole(Node& node);
  void TellStore(const Node& node, const ElectionState& state);
  void TellLogOperation(const raft::DrivenCore& node, const raft::LogOperation& operation);
  void TellAnswers(const raft::DrivenCore& node, const raft::Effects& effects);

  // While `quiet` is set, the transcript omits the messages that are sent or delivered.
  void SetQuiet(bool quiet) { quiet_ = quiet; }
  [[nodiscard]] bool quiet() const { return quiet_; }

  [[nodiscard]] size_t size() const { return lines_.size(); }
  void Truncate(size_t size) { lines_.resize(size); }
  std::vector<std::string> TakeLines() { return std::exchange(lines_, {}); }

 private:
  Words words_;
  bool quiet_ = false;
  std::vector<std::string> lines_;
};

}  // namespace quorate::scenarios

#endif  // QUORATE_TESTS_SCENARIOS_TRANSCRIPT_H_
