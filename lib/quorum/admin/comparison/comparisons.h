// File: quorum/admin/comparison/comparisons.h
//
// Compares the replicas. The calling member orders a digest from every voter, has the leader append a mark, and asks
// until each voter has passed the mark. So all digests belong to one offset, while writes go on.
//
// A *screening* compares the databases' own digests, from views, and judges nobody: the application's digest may leave
// data out on purpose. Only if they differ does a comparison of that digest follow.
//
// Use it only on the engine's strand.
#ifndef QUORATE_QUORUM_ADMIN_COMPARISON_COMPARISONS_H_
#define QUORATE_QUORUM_ADMIN_COMPARISON_COMPARISONS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "quorate/replica_comparison.h"
#include "quorum/state/digest_orders.h"
#include "quorum/state/state_context.h"
#include "quorum/writes/early_calls.h"
#include "quorum/writes/leader_calls.h"

namespace quorate::quorum {

using ComparisonDone = absl::AnyInvocable<void(absl::StatusOr<ReplicaComparison>) &&>;
using ConfirmationDone = absl::AnyInvocable<void(absl::StatusOr<bool>) &&>;

class Comparisons {
 public:
  // OK if a majority of all voters has this member's state. Otherwise kCorruption if a voter has shown another.
  using ScreeningDone = absl::AnyInvocable<void(const absl::Status&) &&>;

  Comparisons(StateContext& context, SideLink& link, EarlyCalls& early, const Calls& calls, LeaderCaller& caller)
      : context_(context), link_(link), early_(early), calls_(calls), caller_(caller) {}

  // QuorumNode::CompareReplicas.
  void Begin(absl::Duration timeout, ComparisonDone done);
  // Doesn't ask the `absent` voters. `done` may run inside the call.
  void Screen(const std::set<NodeId>& absent, ScreeningDone done);
  // `confirmed` runs when any member's screening has found this member's state at a majority.
  void WhenConfirmed(std::function<void()> confirmed) { confirmed_ = std::move(confirmed); }
  void Listen() {
    link_.Register(SideTopic::kDigest, [this](const SideMessage& message) { Receive(message); });
  }
  void Receive(const SideMessage& message);
  // Ends the screenings and what has followed from them.
  void FailRoutine(const absl::Status& why);
  void FailAll(const absl::Status& why);
  DigestOrders& orders() { return orders_; }

 private:
  enum class Question : uint8_t {
    kDigest = 0,
    kYouAgree = 1,
    kYouDiffer = 2,
    kDatabaseDigest = 3,
    kYouAreConfirmed = 4
  };
  // What a majority of all voters has, compared with one member (M-160).
  enum class Majority : uint8_t { kNone = 0, kSame = 1, kOther = 2 };
  enum class Purpose : uint8_t { kRequest, kScreening, kFollowUp };
  struct Member {
    bool has_order = false;
    std::optional<TakenDigest> taken = {};
    bool votes = false;
    int32_t version = 0;  // the application's; it comes with `taken`
  };
  struct Round {
    Purpose purpose;
    Instant mark_by;
    Instant deadline;
    ComparisonDone done = {};     // of a request
    ScreeningDone screened = {};  // of the others
    std::set<NodeId> absent = {};
    uint64_t token = 0;
    std::map<NodeId, Member> members = {};
    std::optional<Instant> marked_at = {};
    int polls = 0;
    std::optional<ReplicaComparison> result = {};
    std::set<NodeId> outvoted = {};  // those that haven't confirmed their verdict yet
  };

  // The round has ended if one of the next seven has ended it, so the caller must not touch it afterwards.
  void Start(Round round);
  void Step(Round& round);
  void Mark(Round& round);
  void Finish(Round& round);
  void FinishScreening(Round& round);
  void AwaitConfirmations(Round& round);
  void Fail(Round& round, const absl::Status& why);

  Round* Find(uint64_t token);
  void BeginRoutine(Purpose purpose, std::set<NodeId> absent, ScreeningDone done);
  void TakeOwnDigest(Round& round);
  void StepLater(Round& round);
  [[nodiscard]] static bool MayReachMajority(const Round& round);
  [[nodiscard]] static Majority MajorityFor(const Round& round, NodeId node);
  [[nodiscard]] absl::Status ConfirmationBy(const Round& round) const;
  void Tell(Round& round, NodeId node, Question verdict, Majority majority);
  void Confirm(const Round& round);
  void Ask(uint64_t token, NodeId node, Question question, Majority majority = Majority::kNone);
  void ReceiveAnswer(uint64_t token, NodeId from, ByteReader* in);
  // `confirm` runs on the strand, once the verdict is in force.
  void NoteVerdict(uint64_t token, Question verdict, Majority majority, Task confirm);

  StateContext& context_;
  SideLink& link_;
  EarlyCalls& early_;
  const Calls& calls_;
  LeaderCaller& caller_;
  DigestOrders orders_;
  std::function<void()> confirmed_ = [] {};
  std::map<uint64_t, Round> rounds_;  // by token; at most a request and one other
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_ADMIN_COMPARISON_COMPARISONS_H_
