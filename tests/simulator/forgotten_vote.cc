#include "simulator/forgotten_vote.h"

#include <algorithm>
#include <set>
#include <utility>
#include <variant>

namespace quorate::testing::simulator {
namespace {

class UndecidedElection {
 public:
  // `rebels` are a majority without the leader. The first campaigns, and the second loses its disk.
  UndecidedElection(SupervisedQuorum& quorum, Scheduler& scheduler, Random& random, const std::vector<int>& rebels)
      : quorum_(quorum),
        scheduler_(scheduler),
        random_(random),
        rebels_(rebels.begin(), rebels.end()),
        candidate_(rebels[0]),
        victim_(rebels[1]) {}

  // Returns whether the victim has voted. Its answer and the requests to the other rebels are then still under way.
  bool Begin(int leader) {
    Separate({victim_}, 1'500);
    bool has_voted = false;
    quorum_.passes = [&](const Message& message) {
      if (Crosses(rebels_, message)) return false;
      const auto* request = std::get_if<VoteRequest>(&message.body);
      const auto* answer = std::get_if<VoteResponse>(&message.body);
      if (request != nullptr && message.from.id != NodeId(candidate_)) return false;
      const bool grants = answer != nullptr && !answer->pre_vote && answer->granted;
      has_voted = has_voted || grants;
      if (!grants && (request == nullptr || request->pre_vote || message.to.id == NodeId(victim_))) {
        return request != nullptr || answer != nullptr || !rebels_.contains(message.from.id.value());
      }
      late_.push_back(message);
      return false;
    };
    const Instant end = scheduler_.now() + absl::Seconds(2);
    for (const int i : rebels_) {
      if (quorum_.At(i).node != nullptr) quorum_.At(i).node->SuspectLeader(NodeId(leader));
    }
    while (!has_voted && scheduler_.RunNext(end)) {
    }
    quorum_.passes = nullptr;
    return has_voted;
  }

  // The other rebels return to the leader meanwhile, and the candidate keeps waiting.
  void ReplaceDisk() {
    quorum_.At(candidate_).machine.SetClockRate(100);
    quorum_.Kill(victim_, absl::Milliseconds(random_.Below(200)));
    quorum_.ReplaceDisk(victim_, SimDisk());
    Separate({candidate_}, 2'000);
    quorum_.At(candidate_).machine.SetClockRate(1'000);
  }

  void Decide(int leader) {
    for (const Message& message : late_) quorum_.network().Inject(message.to.id.value(), message);
    rebels_.erase(victim_);
    Separate(rebels_, 2'000);
    Separate({leader}, 2'000);
  }

 private:
  static bool Crosses(const std::set<int>& side, const Message& message) {
    // A request to a bootstrap server names no node.
    return message.to.id < NodeId(0) || side.contains(message.from.id.value()) != side.contains(message.to.id.value());
  }

  void Separate(const std::set<int>& side, uint64_t milliseconds_max) {
    quorum_.passes = [&](const Message& message) { return !Crosses(side, message); };
    const Instant end = scheduler_.now() + absl::Milliseconds(random_.Below(milliseconds_max));
    while (scheduler_.RunNext(end)) {
    }
    quorum_.passes = nullptr;
  }

  SupervisedQuorum& quorum_;
  Scheduler& scheduler_;
  Random& random_;
  std::set<int> rebels_;
  const int candidate_;
  const int victim_;
  std::vector<Message> late_;
};

}  // namespace

bool ForgetAVote(SupervisedQuorum& quorum, Scheduler& scheduler, Random& random, std::vector<int> members,
                 absl::FunctionRef<void(bool)> set_writing) {
  const auto leading = std::ranges::find_if(members, [&](int i) {
    return quorum.At(i).node != nullptr && quorum.At(i).node->Describe().role == ReplicaRole::kLeader;
  });
  if (leading == members.end()) return false;
  const int leader = *leading;
  const size_t majority = members.size() / 2 + 1;
  members.erase(leading);
  std::vector<int> rebels;
  while (rebels.size() < majority) std::erase(members, rebels.emplace_back(members[random.Below(members.size())]));

  UndecidedElection election(quorum, scheduler, random, rebels);
  set_writing(false);
  const bool has_voted = election.Begin(leader);
  if (has_voted) election.ReplaceDisk();
  set_writing(true);
  if (has_voted) election.Decide(leader);
  return has_voted;
}

}  // namespace quorate::testing::simulator
