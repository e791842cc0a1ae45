#include "testing/trial/script.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "testing/conformance_support.h"

namespace quorate::testing {
namespace {

#define QUORATE_TRIAL_STEP(expression)                                                  \
  do {                                                                                  \
    if (absl::Status step_status = (expression); !step_status.ok()) return step_status; \
  } while (false)

class TrialScript {
 public:
  explicit TrialScript(const TrialSubject& subject) : subject_(subject), quorum_(subject) {}

  absl::Status Run() {
    const std::pair<const char*, absl::Status (TrialScript::*)()> stages[] = {
        {"in the first election", &TrialScript::Found},
        {"while member 1 is replaced as the leader", &TrialScript::Depose},
        {"while member 1 catches up from a snapshot", &TrialScript::ReceiveSnapshot},
        {"while member 1 takes snapshots, and sends one to member 2", &TrialScript::SendSnapshot},
        {"in the restart", &TrialScript::Restart}};
    for (const auto& [name, stage] : stages) {
      absl::Status status = (this->*stage)();
      // Whatever has happened, the quorum must go on.
      if (status.ok()) status = Write();
      if (!status.ok()) return absl::InternalError(absl::StrCat(name, ": ", status.message(), quorum_.Report()));
    }
    return absl::OkStatus();
  }

 private:
  static constexpr absl::Duration kCallTimeout = absl::Seconds(10);

  // ---- Stages ----

  absl::Status Found() {
    QUORATE_TRIAL_STEP(quorum_.Format());
    for (const int id : kTrialMembers) QUORATE_TRIAL_STEP(quorum_.Start(id));
    if (subject_.database != nullptr) {
      // The database's migrations come before its first record, and before Dump finds its tables.
      const auto is_ready = [this] { return FindLeader() && quorum_.node(leader_).Describe().not_ready.empty(); };
      QUORATE_TRIAL_STEP(quorum_.RunUntil(is_ready, "no leader became ready"));
    }
    return Agree();
  }

  absl::Status Depose() {
    QUORATE_TRIAL_STEP(Lead(kMemberOnTrial));
    quorum_.Isolate(kMemberOnTrial);
    quorum_.node(kMemberOnTrial).Propose({.records = {"never committed"}}, nullptr);
    QUORATE_TRIAL_STEP(Agree());
    QUORATE_TRIAL_STEP(Write());
    quorum_.Reconnect();
    return Agree();
  }

  absl::Status ReceiveSnapshot() { return LagAndCatchUp(kMemberOnTrial); }

  absl::Status SendSnapshot() {
    QUORATE_TRIAL_STEP(Lead(kMemberOnTrial));
    return LagAndCatchUp(2);
  }

  absl::Status Restart() {
    for (const int id : kTrialMembers) QUORATE_TRIAL_STEP(Leave(id));
    for (const int id : kTrialMembers) QUORATE_TRIAL_STEP(Return(id));
    return Agree();
  }

  // ---- Steps ----

  absl::Status LagAndCatchUp(int lagging) {
    QUORATE_TRIAL_STEP(Leave(lagging));
    QUORATE_TRIAL_STEP(Agree());
    // Twice, because a log reaches back to the snapshot before the newest.
    for (int round = 0; round < 2; ++round) {
      QUORATE_TRIAL_STEP(Write());
      for (const int id : kTrialMembers) {
        if (id != lagging) QUORATE_TRIAL_STEP(TakeSnapshot(id));
      }
    }
    const Offset left_at = when_it_left_.at(lagging).log_end;
    QUORATE_TRIAL_STEP(quorum_.RunUntil([&] { return quorum_.node(leader_).Describe().log_start > left_at; },
                                        "the leader didn't trim its log"));
    QUORATE_TRIAL_STEP(Return(lagging));
    QUORATE_TRIAL_STEP(quorum_.RunUntil([&] { return quorum_.node(lagging).Describe().log_start > left_at; },
                                        absl::StrCat("member ", lagging, " installed no snapshot")));
    return Agree();
  }

  // A member with a store in memory would break its promises in a restart, so it is only cut off.
  [[nodiscard]] bool CanRestart(int id) const { return id != kMemberOnTrial || subject_.survives_restart; }

  absl::Status Leave(int id) {
    when_it_left_[id] = quorum_.node(id).Describe();
    CanRestart(id) ? quorum_.Stop(id) : quorum_.Isolate(id);
    return quorum_.Settle();
  }

  absl::Status Return(int id) {
    if (!CanRestart(id)) {
      quorum_.Reconnect();
      return absl::OkStatus();
    }
    QUORATE_TRIAL_STEP(quorum_.Start(id));
    // Before it hears from its peers, which would make up for a loss.
    const QuorumDescription now = quorum_.node(id).Describe();
    if (!now.damage.empty()) return absl::InternalError(absl::StrCat("member ", id, " finds damage: ", now.damage));
    const QuorumDescription& before = when_it_left_.at(id);
    const auto kept = [id](const char* what, Offset is, Offset was) {
      if (is >= was) return absl::OkStatus();
      return absl::InternalError(
          absl::StrCat("a restart took member ", id, "'s ", what, " back from ", was.value(), " to ", is.value()));
    };
    QUORATE_TRIAL_STEP(kept("log end", now.log_end, before.durable_end));
    return kept("newest snapshot", now.snapshot.end, before.snapshot.end);
  }

  absl::Status Lead(int id) {
    if (leader_ == id) return absl::OkStatus();
    Waiter<absl::Status> handed_over;
    quorum_.node(leader_).TransferLeadership(NodeId(id), kCallTimeout, handed_over.Done());
    QUORATE_TRIAL_STEP(Finish(absl::StrCat("the hand-over to member ", id), handed_over));
    return Agree();
  }

  absl::Status TakeSnapshot(int id) {
    Waiter<absl::Status> taken;
    quorum_.node(id).TakeSnapshot([done = taken.Done()](const absl::StatusOr<LogPosition>& at) { done(at.status()); });
    return Finish(absl::StrCat("a snapshot of member ", id), taken);
  }

  // Ten calls use up the 20 records of a DiskStateMachineFixture.
  absl::Status Write() {
    Proposal proposal{.records = {NextRecord(), NextRecord()}, .timeout = kCallTimeout};
    if (subject_.database != nullptr) {
      state_.reset();
    } else {
      state_ = absl::StrCat(state_.value_or(""), proposal.records[0], proposal.records[1]);
    }
    Waiter<absl::Status> written;
    quorum_.node(leader_).Propose(std::move(proposal), [done = written.Done()](const absl::StatusOr<Proposed>& result) {
      done(result.status());
    });
    QUORATE_TRIAL_STEP(Finish("a write", written));
    return Agree();
  }

  std::string NextRecord() {
    const int index = records_++;
    if (subject_.database != nullptr) return subject_.database->Record(index);
    std::string record = absl::StrCat("record ", index, " ");
    for (int byte = 0; byte < 100 * index; ++byte) record.push_back(static_cast<char>(byte));
    return record;
  }

  absl::Status Finish(const std::string& what, Waiter<absl::Status>& call) {
    QUORATE_TRIAL_STEP(quorum_.RunUntil([&] { return call.done(); }, what + " didn't end"));
    const absl::Status result = call.result();
    return result.ok() ? result : absl::InternalError(absl::StrCat(what, " failed: ", result.message()));
  }

  // Waits until all that take part have applied the whole log of one leader, and compares their states.
  absl::Status Agree() {
    QUORATE_TRIAL_STEP(quorum_.RunUntil([this] { return FindLeader(); }, "no leader was elected"));
    QUORATE_TRIAL_STEP(quorum_.RunUntil([this] { return FindLeader() && AllFollow(); },
                                        "the members didn't all apply the leader's log"));
    has_timers_ = has_timers_ || quorum_.machine(leader_).has_scheduled();
    if (has_timers_) state_.reset();
    for (const int id : kTrialMembers) {
      if (quorum_.takes_part(id)) QUORATE_TRIAL_STEP(CompareState(id));
    }
    return absl::OkStatus();
  }

  bool FindLeader() {
    for (const int id : kTrialMembers) {
      if (!quorum_.takes_part(id) || quorum_.node(id).Describe().role != ReplicaRole::kLeader) continue;
      leader_ = id;
      return true;
    }
    return false;
  }

  bool AllFollow() {
    const QuorumDescription leader = quorum_.node(leader_).Describe();
    for (const int id : kTrialMembers) {
      if (!quorum_.takes_part(id)) continue;
      const QuorumDescription member = quorum_.node(id).Describe();
      if (member.epoch != leader.epoch || member.leader != NodeId(leader_) || member.applied_end != leader.log_end)
        return false;
    }
    return true;
  }

  absl::Status CompareState(int id) {
    const absl::StatusOr<std::string> state = quorum_.machine(id).Dump();
    if (!state.ok()) return absl::InternalError(absl::StrCat("Dump of member ", id, ": ", state.status().message()));
    if (!state_.has_value()) state_ = *state;
    if (*state == *state_) return absl::OkStatus();
    const size_t same =
        std::mismatch(state->begin(), state->end(), state_->begin(), state_->end()).first - state->begin();
    return absl::InternalError(absl::StrCat(
        "after ", records_, " records, the state of member ", id, " differs from byte ", same, " on: it has '",
        absl::CHexEscape(state->substr(same, 60)), "' for '", absl::CHexEscape(state_->substr(same, 60)), "'"));
  }

  const TrialSubject subject_;
  TrialQuorum quorum_;
  int leader_ = 0;
  int records_ = 0;
  // What each member must have. Of a database, it is known only once a member has applied the latest write.
  std::optional<std::string> state_;
  bool has_timers_ = false;  // the members can then be compared only with each other
  std::map<int, QuorumDescription> when_it_left_;
};

#undef QUORATE_TRIAL_STEP

}  // namespace

absl::Status RunTrial(const TrialSubject& subject) { return TrialScript(subject).Run(); }

}  // namespace quorate::testing
