#include "quorum/admin/comparison/soundness.h"

#include <algorithm>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/file_errors.h"
#include "base/final_error.h"
#include "base/last_copy.h"
#include "base/problem_kinds.h"
#include "quorate/limits.h"
#include "quorum/state/database/database.h"
#include "storage/layout.h"

namespace quorate::quorum {
namespace {

bool HasWillingVoter(const EngineContext& context) {
  const raft::EngineCore& core = *context.core;
  return std::ranges::any_of(core.Progress(), [&](const raft::ReplicaProgress& replica) {
    const auto is_it = [&](const Voter& voter) { return voter.key.Matches(replica.key); };
    const bool keeps_up = replica.asleep || replica.last_caught_up > context.Now() + -context.options.timeouts.fetch;
    return keeps_up && replica.priority != kPriorityNever && std::ranges::any_of(core.voters(), is_it);
  });
}

}  // namespace

absl::Status CheckSoundSurvivor(FileSystem* files, const std::string& directory) {
  const std::string verdict = storage::JoinPath(directory, kVerdictFile);
  const absl::StatusOr<bool> is_unsound = files->Exists(verdict);
  if (!is_unsound.ok() || !*is_unsound) return is_unsound.status();
  return MakeError(Reason::kRefused, Outcome::kNotApplied,
                   absl::StrCat("the state of ", directory,
                                " is known to differ or to be damaged, but its log is intact. If a majority of the "
                                "voters is left, start them instead, which loses nothing. Otherwise recover without "
                                "this replica, which loses the writes that only its log has. To use its state "
                                "nevertheless, remove ",
                                verdict));
}

absl::Status Soundness::Open(ProblemList* problems, std::function<void(StateFlaw)> set_flaw, Database* database) {
  problems_ = problems;
  set_flaw_ = std::move(set_flaw);
  database_ = database;
  if (!has_directory()) return absl::OkStatus();
  const absl::StatusOr<std::string> text =
      storage::ReadFile(files_, storage::JoinPath(directory_, kVerdictFile), 2 * limits::kPeerTextBytesMax);
  if (!text.ok()) return IsMissingFile(text.status()) ? absl::OkStatus() : text.status();
  const size_t end = text->find('\n');
  verdict_ = stored_ = {text->substr(0, end), end == std::string::npos ? "" : text->substr(end + 1)};
  Publish();
  return absl::OkStatus();
}

void Soundness::Inherit(StateMarks marks) {
  if (marks == StateMarks()) return;
  if (marks.differs && !differs()) verdict_.difference = "a majority of the voters had another state than this one";
  if (marks.is_damaged && verdict_.damage.empty()) verdict_.damage = "an earlier run has met damage in this database";
  Publish();
}

void Soundness::Judged(Offset offset, bool differs) {
  if (offset < judged_at_) return;
  judged_at_ = offset;
  verdict_.difference =
      differs ? absl::StrCat("a majority of the voters had another state at offset ", offset.value()) : "";
  if (!differs && probed_.ok()) verdict_.damage.clear();
  Publish();
}

// An adapter knows of damage only from a read that has met it, and forgets it at a restart. So a probe that passes
// withdraws only what a probe of this process has found.
void Soundness::Probed(const absl::Status& found) {
  if (found == probed_ && verdict_ == stored_) return;
  if (ReasonOf(found) == Reason::kCorruption) {
    verdict_.damage = std::string(found.message().substr(0, limits::kPeerTextBytesMax));
  } else if (found.ok() && ReasonOf(probed_) == Reason::kCorruption) {
    verdict_.damage.clear();
  }
  probed_ = found;
  Publish();
}

void Soundness::Replaced(Offset offset) {
  judged_at_ = offset;
  verdict_ = {};
  probed_ = absl::OkStatus();
  problems_->Clear("replica_differs");
  Publish();
}

std::string Soundness::Damage() const { return probed_.ok() ? verdict_.damage : std::string(probed_.message()); }

std::string Soundness::HowToOverrule() const {
  if (!has_directory())
    return " To use this state nevertheless, restart the node with a checkpoint_directory and files.";
  if (stored_ == Verdict()) return "";
  return absl::StrCat(" To use this state nevertheless, remove ", storage::JoinPath(directory_, kVerdictFile),
                      " and restart the member.");
}

absl::Status Soundness::CheckGivesCopies() const {
  const std::string cause = verdict_.difference.empty() ? Damage() : verdict_.difference;
  if (cause.empty()) return absl::OkStatus();
  return MakeError(
      Reason::kRefused, Outcome::kNotApplied,
      absl::StrCat("this member gives no copy of its state: ", cause, ". Use another member.", HowToOverrule()));
}

void Soundness::Publish() {
  StateFlaw flaw = Damage().empty() ? StateFlaw::kNone : StateFlaw::kDamaged;
  if (!verdict_.difference.empty()) flaw = StateFlaw::kDiffers;
  set_flaw_(flaw);
  if (database_ != nullptr) database_->SetMarks({differs(), !verdict_.damage.empty()});
  // The next probe or verdict tries again.
  const absl::Status kept = Store();
  const std::string remark = kept.ok() ? "" : absl::StrCat("; a restart would forget that: ", kept.message());
  const auto report = [&](const char* kind, const std::string& cause, const std::string& remedy) {
    if (cause.empty()) return problems_->Clear(kind);
    problems_->Raise(MakeProblem(kind, cause + remark, remedy + HowToOverrule()));
  };
  report("replica_unsound", verdict_.difference,
         "If this member's release computes its digest in another way than the others', its state may be right: give "
         "that release a higher host_version, and overrule the verdict. Otherwise wait until the other voters are "
         "ready, stop this member, set its data directory and its database aside, and start it empty. Until then only "
         "it may have the newest writes, and it gives no copy to a voter that waits for one.");
  report("database_unsound", Damage(),
         UnlessLastCopy("stop this member, move its database away, and start it, so that it gets a new one") + ".");
}

absl::Status Soundness::Store() {
  if (verdict_ == stored_ || !has_directory()) return absl::OkStatus();
  absl::Status status;
  if (verdict_ == Verdict()) {
    status = files_->Remove(storage::JoinPath(directory_, kVerdictFile));
    if (status.ok() || IsMissingFile(status)) status = files_->SyncDirectory(directory_);
  } else {
    // A host's group has no folder before its first snapshot.
    status = files_->CreateDirectories(directory_);
    if (status.ok())
      status = storage::ReplaceFile(files_, directory_, kVerdictFile, verdict_.difference + "\n" + verdict_.damage);
    if (status.ok()) {
      status = files_->SyncDirectory(directory_.substr(0, directory_.rfind('/') + 1));
      if (ErrnoOf(status) == EACCES) status = absl::OkStatus();  // then an operator has made the folder
    }
  }
  if (status.ok()) stored_ = verdict_;
  return status;
}

// A damaged database fails only the reads that meet the damage, so its leader serves while nobody can take over. A
// state that differs gives wrong answers, and the barrier has just shown that other voters run.
absl::Status CheckServesReads(const EngineContext& context) {
  if (!context.is_unsound()) return absl::OkStatus();
  const raft::EngineCore& core = *context.core;
  const bool has_relief = context.flaw == StateFlaw::kDiffers ? core.voters().size() > 1 : HasWillingVoter(context);
  if (core.role() == ReplicaRole::kLeader && !has_relief) return absl::OkStatus();
  StatusDetail detail{.reason = Reason::kNoLeader, .outcome = Outcome::kNotApplied};
  if (const LeaderInfo leader = core.leader(); leader.id != kNoNode && leader.id != context.options.self.id) {
    detail.reason = Reason::kNotLeader;
    detail.leader = LeaderHint{leader.id, core.epoch(), DefaultEndpoint(leader)};
  }
  return FinalHere(MakeError(
      detail, absl::StrCat("the state of node ", context.options.self.id.value(),
                           context.flaw == StateFlaw::kDiffers ? " differs from the majority's" : " is damaged",
                           ": read at another member")));
}

void WithholdOffers(raft::Effects& effects) {
  for (Message& message : effects.send) {
    auto* const answer = std::get_if<FetchResponse>(&message.body);
    if (answer != nullptr && answer->snapshot.has_value()) answer->snapshot = LogPosition();
  }
}

}  // namespace quorate::quorum
