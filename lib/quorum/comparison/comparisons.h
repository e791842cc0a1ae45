// File: quorum/comparison/comparisons.h
//
// QuorumNode::CompareReplicas. The calling member orders a digest from every voter, has the leader append a mark, and
// asks until each voter has passed the mark. So all digests belong to one offset, while writes go on.
//
// Use it only on the engine's strand.
#ifndef QUORATE_QUORUM_COMPARISON_COMPARISONS_H_
#define QUORATE_QUORUM_COMPARISON_COMPARISONS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "quorate/replica_comparison.h"
#include "quorum/calls/leader_calls.h"
#include "quorum/comparison/digest_orders.h"

namespace quorate::quorum {

using ComparisonDone = absl::AnyInvocable<void(absl::StatusOr<ReplicaComparison>) &&>;

class Comparisons {
 public:
  Comparisons(EngineContext& context, SideLink& link, LeaderCaller& caller)
      : context_(context), link_(link), caller_(caller) {}

  void Begin(absl::Duration timeout, ComparisonDone done);
  void Receive(const SideMessage& message);
  void Fail(const absl::Status& why);
  DigestOrders& orders() { return orders_; }

 private:
  enum class Question : uint8_t { kDigest = 0, kYouAgree = 1, kYouDiffer = 2 };
  // What a majority of all voters has, compared with one member (M-160). Release 0.5 neither sends nor reads it.
  enum class Majority : uint8_t { kNone = 0, kSame = 1, kOther = 2 };
  struct Member {
    bool has_order = false;
    std::optional<TakenDigest> taken = {};
    bool votes = false;
    std::optional<int32_t> version = {};  // the application's; release 0.5 doesn't tell it
  };
  struct Round {
    uint64_t token;
    Instant mark_by;
    Instant deadline;
    ComparisonDone done;
    std::map<NodeId, Member> members = {};
    bool is_marked = false;
    std::optional<ReplicaComparison> result = {};
    std::set<NodeId> outvoted = {};  // those that haven't confirmed their verdict yet
  };

  [[nodiscard]] bool Runs(uint64_t token) const { return round_.has_value() && round_->token == token; }
  void Step();
  void Mark();
  void Finish();
  void StepLater();
  [[nodiscard]] Majority MajorityFor(NodeId node) const;
  void Tell(NodeId node, Question verdict, Majority majority);
  void AwaitConfirmations();
  void Ask(NodeId node, Question question, Majority majority = Majority::kNone);
  // `confirm` runs on the strand, once the verdict is in force.
  void NoteVerdict(uint64_t token, Question verdict, Majority majority, Task confirm);

  EngineContext& context_;
  SideLink& link_;
  LeaderCaller& caller_;
  DigestOrders orders_;
  std::optional<Round> round_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_COMPARISON_COMPARISONS_H_
