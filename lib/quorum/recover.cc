#include "quorum/recover.h"

#include <algorithm>
#include <atomic>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/election_state.h"
#include "quorate/raft/recovery.h"
#include "quorate/status.h"
#include "quorum/snapshot_file.h"
#include "raft/control_records.h"
#include "raft/voter_set.h"

namespace quorate::quorum {
namespace {

using Snapshot = raft::RecoveredState::Snapshot;

bool IsSet(const std::atomic<bool>* flag) { return flag != nullptr && *flag; }

absl::Status GivenUp() {
  return MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "this node was shut down while it read its files");
}

absl::StatusOr<Snapshot> Verify(SnapshotStore* store, ClusterId cluster, LogPosition id,
                                const std::atomic<bool>* give_up, std::vector<DamagedLog::VotersAt>* voters,
                                SnapshotKind* kind) {
  absl::StatusOr<std::unique_ptr<SnapshotReader>> reader = store->OpenReader(id);
  if (!reader.ok()) return reader.status();
  absl::StatusOr<std::unique_ptr<SnapshotFileReader>> file = SnapshotFileReader::Open(
      *std::move(reader), id, cluster, store->NameOf(id), std::make_shared<std::atomic<bool>>(false));
  if (!file.ok()) return file.status();
  if ((*file)->head().voters.offset != kNoOffset) voters->push_back((*file)->head().voters);
  *kind = (*file)->head().kind;
  while (true) {
    if (IsSet(give_up)) return GivenUp();
    absl::StatusOr<std::optional<absl::string_view>> record = (*file)->Next();
    if (!record.ok()) return record.status();
    if (!record->has_value()) return Snapshot{(*file)->info(), (*file)->head().voters};
  }
}

// The log would be reset to a snapshot of another history, or continue it. A recovered history also owns its ancestors'
// snapshots, and doesn't know them all.
absl::Status CheckHistory(const Snapshot& snapshot, const ElectionState& election, const SnapshotStore& store) {
  const HistoryId ours = election.standing.history, theirs = raft::VoterSet(snapshot.voters).notes().history;
  if (ours.is_zero() || theirs.is_zero() || ours == theirs || raft::OriginOf(ours) == raft::HistoryOrigin::kRecovered) {
    return absl::OkStatus();
  }
  return MakeError(Reason::kWrongCluster, Outcome::kNotApplied,
                   absl::StrCat(store.NameOf(snapshot.info.id), " is from history ", theirs.ToString(),
                                ", and this directory belongs to history ", ours.ToString(), ": move that file away"));
}

}  // namespace

absl::StatusOr<RecoveredStores> RecoverStores(ClusterId cluster, LogStore* log, ElectionStateStore* election_state,
                                              SnapshotStore* snapshots, LogSink* log_sink,
                                              const std::atomic<bool>* give_up) {
  StoreRecovery stores({cluster, log, election_state, snapshots, log_sink, give_up});
  std::optional<absl::StatusOr<RecoveredStores>> opened = stores.Open();
  return opened.has_value() ? *std::move(opened) : stores.OpenWithoutCopies();
}

StoreRecovery::StoreRecovery(Parts parts) : parts_(std::move(parts)) {}

absl::Status StoreRecovery::Load() {
  absl::StatusOr<std::optional<ElectionState>> election = LoadElectionState(*parts_.election_state);
  if (!election.ok()) return election.status();
  election_ = *election;
  if (parts_.snapshots == nullptr) return absl::OkStatus();
  absl::StatusOr<SnapshotStore::Contents> opened = parts_.snapshots->Open();
  if (!opened.ok()) return opened.status();
  contents_ = *std::move(opened);
  return FindSnapshot();
}

absl::Status StoreRecovery::FindSnapshot() {
  is_check_old_ = false;
  for (snapshot_.reset(); !contents_.snapshots.empty(); contents_.snapshots.pop_back()) {
    const LogPosition newest = contents_.snapshots.back();
    absl::StatusOr<Snapshot> verified =
        Verify(parts_.snapshots, parts_.cluster, newest, parts_.give_up, &snapshot_voters_, &kind_);
    const Offset database_end = parts_.database_end.value_or(newest.end);
    if (verified.ok() && kind_ == SnapshotKind::kSmall && database_end < newest.end) {
      database_behind_ = absl::StrCat("the database is missing or too old: it ends at offset ", database_end.value(),
                                      ", and this node had synced it up to offset ", newest.end.value());
      verified = MakeError(Reason::kCorruption, Outcome::kNotApplied, database_behind_);
    }
    if (verified.ok()) {
      const absl::Status own = CheckHistory(*verified, election_.value_or(ElectionState()), *parts_.snapshots);
      if (!own.ok()) return own;
      snapshot_ = *std::move(verified);
      break;
    }
    if (ReasonOf(verified.status()) == Reason::kUnsupportedVersion) {
      return MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied,
                       absl::StrCat(verified.status().message(),
                                    ". A later version of quorate wrote it: run that version on this node"));
    }
    // A disk that can't be read now may be readable later: only what is certainly wrong is given up.
    if (ReasonOf(verified.status()) != Reason::kCorruption && !absl::IsNotFound(verified.status()))
      return verified.status();
    bad_.push_back({newest, verified.status()});
  }
  return absl::OkStatus();
}

// The wait for copies has no bound, and the snapshot may rot or vanish meanwhile. It may be large, so it is read again
// only once the last gap is closed.
absl::Status StoreRecovery::RecheckSnapshot() {
  const bool is_whole = snapshot_.has_value() && Survey().ok() && damaged_.survey.gaps.empty() && !lacks_prefix();
  return is_whole ? FindSnapshot() : absl::OkStatus();
}

absl::Status StoreRecovery::AddSnapshot(LogPosition id) {
  std::erase_if(bad_, [id](const BadSnapshot& each) { return each.id == id; });
  contents_.snapshots.push_back(id);
  const bool lacked_prefix = lacks_prefix();
  absl::Status found = FindSnapshot();
  if (found.ok() && lacked_prefix && !lacks_prefix()) NoteRepair(Offset(0), "a snapshot");
  return found;
}

// M-90. A founder with existing state trims its log at once, but its first segment keeps the batches. They look like a
// whole log, and would rebuild the state without the existing data.
bool StoreRecovery::MayExtendLog() const {
  if (parts_.log->repair() == nullptr) return false;
  return lacks_prefix() && (snapshot_.has_value() || !parts_.state_may_precede_log);
}

absl::StatusOr<bool> StoreRecovery::Fill(const RepairResponse& response) {
  LogRepair* const repair = parts_.log->repair();
  if (repair == nullptr) return false;
  if (!lacks_prefix()) return repair->Fill(damaged_.Proven(response));
  // A peer whose log begins at offset 0 shows that nothing precedes it, unless it is a founder that hasn't trimmed yet.
  if (response.batches.empty() || response.batches.front().base_offset() != Offset(0)) return false;
  const auto sets = raft::VoterSetsIn(response.batches.front());
  if (!sets.ok() || (!sets->empty() && sets->front().second.notes().state_precedes_log)) return false;
  if (absl::Status moved = repair->MoveStart({}); !moved.ok()) return moved;
  return true;
}

std::optional<absl::StatusOr<RecoveredStores>> StoreRecovery::Open() {
  if (!std::exchange(loaded_, true)) {
    if (absl::Status loaded = Load(); !loaded.ok()) return loaded;
  }
  LogRepair* const repair = parts_.log->repair();
  if (repair == nullptr) return OpenUnrepairable();
  if (absl::Status checked = is_check_old_ ? RecheckSnapshot() : absl::OkStatus(); !checked.ok()) return checked;
  is_check_old_ = true;
  const LogPosition covered = snapshot().id;
  while (true) {
    repair->OpenOnlyIfWhole(covered.end);
    absl::StatusOr<RecoveredStores> opened = OpenLog();
    if (opened_.has_value() || ReasonOf(opened.status()) != Reason::kCorruption) return opened;
    if (absl::Status surveyed = Survey(); !surveyed.ok()) {
      return ReasonOf(surveyed) == Reason::kCorruption ? opened.status() : surveyed;
    }
    const LogSurvey& survey = damaged_.survey;
    // A member would issue the lost records' numbers again. Only the offline tools have no counter of repairs.
    if (survey.loss_accepted && parts_.repairs != nullptr) {
      return MakeError(
          Reason::kRefused, Outcome::kNotApplied,
          "an operator has accepted the loss of records, or has restored a copy, so this node starts only after a "
          "recovery: run quorate member recover on its directory, with --execute or --rejoin");
    }
    if (lacks_prefix()) {
      AddPrefixGap();
      return std::nullopt;
    }
    if (survey.gaps.empty()) return OpenLog();
    const Offset gap = survey.gaps.front().begin;
    const bool replaced = covered.end > survey.end || damaged_.Has(covered) == Holds::kNo;
    absl::Status changed;
    if (replaced || gap < covered.end) {
      changed = replaced ? repair->Clear(covered) : repair->MoveStart(covered);
      if (changed.ok()) NoteRepair(gap, "a snapshot");
    } else if (survey.loss_accepted) {
      changed = Cut({.why = "an operator has accepted the loss"});
    } else {
      return std::nullopt;
    }
    if (!changed.ok()) return changed;
  }
}

// Such a store can take no batch before its start. But a peer's snapshot closes that gap without touching the log.
std::optional<absl::StatusOr<RecoveredStores>> StoreRecovery::OpenUnrepairable() {
  damaged_.NoteVoters({kNoOffset, parts_.initial_voters, {}});
  for (const DamagedLog::VotersAt& voters : snapshot_voters_) damaged_.NoteVoters(voters);
  if (absl::Status read = ReadLog(); !read.ok()) return read;
  const LogBounds& bounds = opened_->bounds;
  damaged_.survey = {.begin = bounds.start.end,
                     .end = bounds.end.end,
                     .start_epoch = bounds.start.epoch,
                     .lost_end = parts_.log->lost_end()};
  if (!lacks_prefix()) return OpenLog();
  AddPrefixGap();
  return std::nullopt;
}

void StoreRecovery::AddPrefixGap() {
  LogSurvey& survey = damaged_.survey;
  survey.gaps.insert(survey.gaps.begin(),
                     LogGap{snapshot().id.end, survey.begin, LogPosition{survey.start_epoch, survey.begin}});
}

absl::Status StoreRecovery::Survey() {
  const LogSurvey before = std::exchange(damaged_, {}).survey;
  damaged_.NoteVoters({kNoOffset, parts_.initial_voters, {}});
  for (const DamagedLog::VotersAt& voters : snapshot_voters_) damaged_.NoteVoters(voters);
  absl::StatusOr<LogSurvey> survey = parts_.log->repair()->Survey(
      [&](const Batch& batch) { return IsSet(parts_.give_up) ? GivenUp() : damaged_.Visit(batch); });
  if (!survey.ok()) return survey.status();
  damaged_.survey = *std::move(survey);
  if (!before.gaps.empty()) return absl::OkStatus();  // the same repair goes on
  if (damaged_.survey.repaired) NoteRepair(damaged_.survey.begin, "what this node has");
  if (!damaged_.survey.gaps.empty()) {
    parts_.log_sink->Write(LogLevel::kError, "quorum", absl::StrCat("event=log_damaged cause=\"", Damage(), "\""));
  }
  return absl::OkStatus();
}

absl::Status StoreRecovery::Cut(const DamagedLog::GiveUp& verdict) {
  const Offset at = damaged_.survey.gaps.front().begin;
  if (absl::Status cut = parts_.log->repair()->Cut(at, verdict.lost_end); !cut.ok()) return cut;
  if (parts_.repairs != nullptr) parts_.repairs->Add();
  parts_.log_sink->Write(LogLevel::kWarning, "quorum",
                         absl::StrCat("event=damaged_records_cut offset=", at.value(),
                                      " end=", damaged_.survey.end.value(), " cause=\"", verdict.why, "\""));
  return absl::OkStatus();
}

void StoreRecovery::NoteRepair(Offset at, absl::string_view source) const {
  if (parts_.repairs != nullptr) parts_.repairs->Add();
  parts_.log_sink->Write(LogLevel::kWarning, "quorum", RepairedEvent(at, source));
}

std::string StoreRecovery::BadSnapshots() const {
  std::string found;
  for (const BadSnapshot& each : bad_) {
    absl::StrAppend(&found, found.empty() ? "" : "; ", parts_.snapshots->NameOf(each.id), " is unusable (",
                    each.why.message(), ")");
  }
  return found;
}

absl::Status StoreRecovery::Hole(Offset start) const {
  std::string found = BadSnapshots();
  if (found.empty()) {
    found = parts_.snapshots == nullptr ? "this node keeps no snapshots" : "there is no snapshot that reaches it";
  }
  return MakeError(
      Reason::kCorruption, Outcome::kNotApplied,
      absl::StrCat("the log begins at offset ", start.value(), " and what came before it is lost: ", found,
                   ". If the quorum has other voters, name one among this node's members or bootstrap servers: it "
                   "then copies a snapshot. Otherwise restore the file, or replace this node's disk: move the data "
                   "directory away, format a new one, and let the node join again under its new directory id. Without "
                   "peers, restore a backup"));
}

std::string StoreRecovery::Damage() const {
  if (!database_behind_.empty() && !snapshot_.has_value()) return database_behind_;
  std::string text = lacks_prefix() ? absl::StrCat("no intact snapshot reaches offset ", damaged_.survey.begin.value())
                                    : DescribeGap(damaged_.survey.gaps.front());
  for (const BadSnapshot& each : bad_)
    absl::StrAppend(&text, ", and ", parts_.snapshots->NameOf(each.id), " is damaged");
  return text;
}

std::string StoreRecovery::Remedy() const {
  if (!database_behind_.empty() && !snapshot_.has_value()) {
    return "If no peer can send a checkpoint, stop this node, and put back its database or a stopped member's";
  }
  if (lacks_prefix()) return "The files are kept. If no peer has a snapshot, put the file back, or restore a backup";
  return absl::StrCat(
      "The files are kept. If the quorum works without this node, replace this node's disk. If no copy exists, restore "
      "a backup; or, to lose these records and all later ones, stop the node, ",
      damaged_.survey.how_to_accept_loss);
}

absl::StatusOr<RecoveredStores> StoreRecovery::OpenWithoutCopies() {
  if (lacks_prefix()) return Hole(damaged_.survey.begin);
  absl::StatusOr<RecoveredStores> opened = OpenLog();
  if (ReasonOf(opened.status()) != Reason::kCorruption) return opened;
  return MakeError(Reason::kCorruption, Outcome::kNotApplied,
                   absl::StrCat(Damage(), ", and no snapshot covers them. ", Remedy()));
}

absl::Status StoreRecovery::ReadLog() {
  if (opened_.has_value()) return absl::OkStatus();
  OpenedLog opened;
  const bool is_only_pass = parts_.log->repair() == nullptr;
  const absl::StatusOr<LogBounds> bounds = parts_.log->Open([&, covered = snapshot().id.end](const Batch& batch) {
    if (batch.end_offset() <= covered) opened.sizes.Add({batch.epoch(), batch.end_offset()}, batch.size());
    const absl::Status visited = IsSet(parts_.give_up) ? GivenUp() : opened.recovery.Visit(batch);
    return visited.ok() && is_only_pass ? damaged_.Visit(batch) : visited;
  });
  if (!bounds.ok()) return bounds.status();
  opened.bounds = *bounds;
  opened_ = std::move(opened);
  return absl::OkStatus();
}

absl::StatusOr<RecoveredStores> StoreRecovery::OpenLog() {
  LogStore* const log = parts_.log;
  SnapshotStore* const snapshots = parts_.snapshots;
  const SnapshotStore::Contents& contents = contents_;
  if (absl::Status read = ReadLog(); !read.ok()) return read;
  auto& [bounds, recovery, sizes] = *opened_;
  RecoveredStores out;
  out.state = recovery.Finish(bounds, election_, snapshot_);
  out.snapshots = contents.snapshots;
  out.log_sizes = std::move(sizes);
  out.snapshot_kind = kind_;
  const LogPosition snapshot = out.state.snapshot.has_value() ? out.state.snapshot->info.id : LogPosition();
  if (out.state.log.start.end > snapshot.end) return Hole(out.state.log.start.end);
  for (const BadSnapshot& each : bad_) {
    parts_.log_sink->Write(LogLevel::kError, "snapshot",
                           absl::StrCat("event=bad_snapshot_removed file=", snapshots->NameOf(each.id), " cause=\"",
                                        each.why.message(), "\" instead=\"the one before it and the log\""));
    if (absl::Status removed = snapshots->Remove(each.id); !removed.ok()) return removed;
    if (parts_.repairs != nullptr) parts_.repairs->Add();
  }

  const absl::StatusOr<bool> reset = recovery.MustReset(bounds, snapshot);
  if (!reset.ok()) return reset.status();
  if (*reset) {
    const Snapshot kept = *out.state.snapshot;
    out.state = raft::Recovery().Finish({snapshot, snapshot}, std::move(out.state.election));
    out.state.snapshot = kept;
    out.reset_log_to = snapshot;
  }
  out.state.lost_end = log->lost_end();
  if (contents.partial.has_value()) {
    if (contents.partial->id.end > snapshot.end) {
      out.state.partial_snapshot = contents.partial;
      out.state.partial_snapshot_bytes = contents.partial_bytes;
    } else if (absl::Status removed = snapshots->RemovePartial(); !removed.ok()) {
      return removed;
    }
  }
  return out;
}

}  // namespace quorate::quorum
