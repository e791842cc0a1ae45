#include "quorum/state/repair/log_healer.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorum/log/damaged_log.h"

namespace quorate::quorum {
namespace {

constexpr int kGapsPerRound = 4;
constexpr int kRoundsForPeers = 3;   // then a snapshot is taken, which costs more than a copy
constexpr int kRoundsAsLeader = 6;   // then a leader that waits lets another voter lead
constexpr int kRoundsPerSurvey = 8;  // a truncation may have removed a gap

}  // namespace

// ---- This member's log ----

bool LogHealer::Suspect(Offset at) {
  if (context_.dependencies.log->repair() == nullptr) return false;
  if (!gaps_.contains(at)) jobs_.try_emplace(at);
  return true;
}

bool LogHealer::ReadFailed(Offset from) {
  if (gaps_.contains(from)) awaited_.insert(from);
  return Suspect(from);
}

Holds LogHealer::Has(LogPosition position) const {
  const raft::EngineCore& core = *context_.core;
  if (position.end < core.log_start().end) return Holds::kUnknown;
  const bool has = position.end <= core.log_end().end && core.EpochAt(position.end - 1) == position.epoch;
  return has ? Holds::kYes : Holds::kNo;
}

// one leader wrote all batches of an epoch, so epoch and offset identify a batch.
void LogHealer::KeepOwn(std::vector<Batch>* batches) const {
  const auto is_other = [&](const Batch& batch) { return Has({batch.epoch(), batch.end_offset()}) != Holds::kYes; };
  batches->erase(std::find_if(batches->begin(), batches->end(), is_other), batches->end());
}

std::vector<NodeId> LogHealer::OtherVoters() const {
  std::vector<NodeId> ids;
  for (const Voter& voter : context_.core->voters()) {
    if (voter.key.id != context_.options.self.id) ids.push_back(voter.key.id);
  }
  return ids;
}

void LogHealer::Mend() {
  if (!context_.fault.ok()) return;
  const Offset at = jobs_.begin()->first;
  Job job = std::move(jobs_.extract(at).mapped());
  KeepOwn(&job.copies);
  mending_ = true;
  context_.dependencies.log->repair()->Mend(
      at, std::move(job.copies), [this, at, source = job.source](absl::StatusOr<LogSurvey> survey) {
        context_.RunUnlessStopped([this, at, source, survey = std::move(survey)] { OnMended(at, source, survey); });
      });
}

void LogHealer::OnMended(Offset at, const std::string& source, absl::StatusOr<LogSurvey> survey) {
  mending_ = false;
  if (!survey.ok()) {
    // Later rounds try again, for example when the disk has room.
    LogGap& gap = gaps_.try_emplace(at, LogGap{.begin = at, .end = at + 1}).first->second;
    gap.where = std::string(survey.status().message());
  } else {
    const size_t before = std::erase_if(gaps_, [&](const auto& gap) {
      return gap.first == at || (gap.first >= survey->begin && gap.first < survey->end);
    });
    for (const LogGap& gap : survey->gaps) gaps_[gap.begin] = gap;
    if (!gaps_.contains(at)) jobs_.erase(at);  // a second peer's copy
    if (survey->repaired || survey->gaps.size() < before) {
      round_ = 0;
      context_.metrics.repairs.Add();
      context_.Log(LogLevel::kWarning, "quorum", RepairedEvent(at, source));
    }
  }
  context_.damage = gaps_.empty() ? "" : DescribeGap(gaps_.begin()->second);
  if (!round_armed_) Round();
}

void LogHealer::Round() {
  round_armed_ = !gaps_.empty() && context_.fault.ok();
  if (!round_armed_) {
    damaged_ = {};
    awaited_.clear();
    copy_.Cancel();
    if (context_.snapshots != nullptr) context_.snapshots->DiscardCopy();
    return;
  }
  damaged_.Holds(context_.Now(), [&](absl::string_view lasts) {
    context_.Log(LogLevel::kError, "quorum",
                 absl::StrCat("event=log_damaged cause=\"", context_.damage,
                              "\" next=\"repairs them from memory, a voter or a snapshot; keep this node running, and "
                              "start the other voters\"",
                              lasts));
  });
  // The gaps take turns, so that one without a copy doesn't hold up the others.
  auto gap = std::next(gaps_.begin(), int64_t{round_} * kGapsPerRound % std::ssize(gaps_));
  for (int64_t left = std::min<int64_t>(kGapsPerRound, std::ssize(gaps_)); left > 0; --left) {
    Ask(gap->second);
    if (++gap == gaps_.end()) gap = gaps_.begin();
  }
  copy_.NextRound();
  awaited_.clear();
  denied_.clear();
  context_.RunLater(RepairPause(context_.options.timeouts, round_++), [this] { Round(); });
}

void LogHealer::Ask(const LogGap& gap) {
  const raft::EngineCore& core = *context_.core;
  if (gap.begin < core.log_start().end || gap.end > core.log_end().end) {
    jobs_.try_emplace(gap.begin);
    return;
  }
  if (std::vector<Batch> cached = core.ReadTail(gap.begin, kRepairBytesMax); !cached.empty()) {
    jobs_[gap.begin] = {std::move(cached), "memory"};
    return;
  }
  if ((round_ + 1) % kRoundsPerSurvey == 0) jobs_.try_emplace(gap.begin);
  const std::vector<NodeId> voters = OtherVoters();
  for (const NodeId voter : voters) {
    link_.Ask(voter, {gap.begin, gap.end, LogPosition{core.EpochAt(gap.begin), gap.begin + 1}});
  }
  if (gap.begin < feed_.applied_end() && (round_ >= kRoundsForPeers || voters.empty())) snapshots_.Cover(gap.begin);
  if (awaited_.contains(gap.begin) && round_ >= kRoundsAsLeader) GiveWay(gap);
}

void LogHealer::GiveWay(const LogGap& gap) {
  const std::vector<NodeId> voters = OtherVoters();
  const auto is_no_help = [&](NodeId voter) { return unable_.contains(voter) || denied_.contains(voter); };
  // A member that has applied the records keeps running: its state may be their last copy.
  const bool applied = gap.begin < feed_.applied_end();
  if (!applied && std::all_of(voters.begin(), voters.end(), is_no_help)) {
    return context_.halt(MakeError(Reason::kCorruption, Outcome::kUnknown,
                                   absl::StrCat(DescribeGap(gap),
                                                ", and no voter can send a copy. Restart this node: it then drops them "
                                                "if they were never committed, or else names the remedy")));
  }
  if (!applied || !unable_.empty()) context_.core->Resign(context_.Now(), /*shutting_down=*/false);
}

void LogHealer::Receive(const Message& message) {
  if (!context_.fault.ok()) return;
  if (const std::optional<RepairRequest> request = RepairRequestIn(message)) return Serve(message, *request);
  if (!message.IsResponse() || gaps_.empty()) return;
  const std::optional<RepairResponse> response = RepairResponseIn(message);
  if (!response.has_value()) {
    unable_.insert(message.from.id);
  } else if (!response->IsForeign(context_.core->history().id, context_.core->epoch())) {
    unable_.erase(message.from.id);
    copy_.Takes(*response) ? OnPiece(*response) : OnAnswer(message, *response);
  }
}

void LogHealer::OnAnswer(const Message& message, const RepairResponse& response) {
  const Offset from = response.request.from;
  if (response.request.snapshot.has_value() || !gaps_.contains(from)) return;
  std::vector<Batch> copies = response.batches;
  KeepOwn(&copies);
  if (!copies.empty()) {
    jobs_[from] = {std::move(copies), absl::StrCat("a copy from node ", message.from.id.value())};
    return;
  }
  if (from < feed_.applied_end()) return;
  if (response.anchor == Holds::kNo && response.log_end.has_value()) denied_.insert(message.from.id);
  if (response.snapshot.end > from && snapshots_.MaySkipTo(response.snapshot)) {
    copy_.Offer(AskedPeer(message), response.snapshot);
  }
}

void LogHealer::OnPiece(const RepairResponse& response) {
  const SnapshotInfo info = response.chunk.info;
  context_.snapshots->WriteCopy(response.request.position, response.chunk, [this, info](absl::StatusOr<uint64_t> here) {
    context_.RunUnlessStopped([this, info, here = std::move(here)] {
      if (here.ok() && *here < info.bytes) return copy_.ContinueAt(*here);
      copy_.Cancel();
      if (!here.ok()) return snapshots_.ReportFailedDownload(info.id, here.status().message());
      if (snapshots_.MaySkipTo(info.id)) snapshots_.SkipTo(info);
    });
  });
}

// ---- The peers' logs ----

void LogHealer::Serve(const Message& message, const RepairRequest& request) {
  if (serving_ >= kRepairsQueuedMax) return;
  ++serving_;
  const raft::EngineCore& core = *context_.core;
  if (request.snapshot.has_value() && context_.snapshots != nullptr) {
    return ServePiece(message, request, *request.snapshot);
  }
  // The peer asks all members, and one checkpoint is enough.
  const bool others_serve = core.role() == ReplicaRole::kFollower;
  const bool wants_no_batch = request.anchor.has_value() && request.until == request.from;
  if ((request.from < core.log_start().end || wants_no_batch) && !others_serve) snapshots_.WantForPeer();
  std::vector<Batch> cached = core.ReadTail(request.from, kRepairBytesMax);
  if (!cached.empty() || request.from < core.log_start().end || request.from >= core.log_end().end) {
    return Answer(message, {.request = request, .batches = std::move(cached)});
  }
  context_.dependencies.log->Read(
      request.from, kRepairBytesMax, [this, message, request](const absl::StatusOr<std::vector<Batch>>& batches) {
        context_.RunUnlessStopped([this, message, request, batches] {
          if (ReasonOf(batches.status()) == Reason::kCorruption) Suspect(request.from);
          Answer(message, {.request = request, .batches = batches.value_or(std::vector<Batch>())});
        });
      });
}

void LogHealer::ServePiece(const Message& message, const RepairRequest& request, LogPosition id) {
  // Otherwise the peer would copy a damaged file again and again.
  if (request.position == 0) snapshots_.CheckServed(id);
  const raft::SnapshotTurn turn = context_.core->BookSnapshotPiece(context_.Now(), kRepairBytesMax);
  context_.RunLater(turn.at - context_.Now(), [this, message, request, id, turn] {
    snapshots_.ReadChunk(message.from.id, id, request.position, turn.bytes_max,
                         [this, message, request](const absl::StatusOr<raft::SnapshotChunk>& chunk) {
                           context_.RunUnlessStopped([this, message, request, chunk] {
                             Answer(message, {.request = request, .chunk = chunk.value_or(raft::SnapshotChunk())});
                           });
                         });
  });
}

void LogHealer::Answer(const Message& message, RepairResponse response) {
  --serving_;
  if (!context_.fault.ok()) return;
  const raft::EngineCore& core = *context_.core;
  KeepOwn(&response.batches);  // the log may have been truncated during the read
  const raft::HistoryStatus history = core.history();
  response.history = history.id;
  response.epoch = core.epoch();
  // The leader of an unfinished founding has no history id yet, and may not be the asker's leader.
  response.leads = core.role() == ReplicaRole::kLeader && core.high_watermark() > Offset(0);
  if (response.request.anchor.has_value()) response.anchor = Has(*response.request.anchor);
  const bool is_blank = core.log_end().end == Offset(0) || (!history.not_ready.empty() && !history.removed);
  if (response.leads || (!is_blank && core.missing_records().empty())) response.log_end = core.log_end();
  response.voters = core.VotersAsOf(core.log_end().end);
  response.snapshot = snapshots_.served();
  link_.Answer(message, std::move(response));
}

}  // namespace quorate::quorum
