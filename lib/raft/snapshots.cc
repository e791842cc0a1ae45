#include "raft/snapshots.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/crc32c.h"
#include "base/invariant.h"
#include "base/simulation.h"
#include "quorate/limits.h"

namespace quorate::raft {

namespace {

constexpr int64_t kBurstNanos = 50'000'000;
constexpr uint64_t kPiecesPerSecond = 8;
constexpr uint64_t kPieceBytesMin = 4096;

}  // namespace

Instant SendBudget::ready_at() const {
  return rate_ == 0 ? Instant() : Instant::FromNanos(paid_at_.nanos() - kBurstNanos);
}

uint32_t SendBudget::PieceBytesMax() const {
  const uint64_t max = limits::kSnapshotChunkBytesMax;
  return static_cast<uint32_t>(rate_ == 0 ? max : std::clamp(rate_ / kPiecesPerSecond, kPieceBytesMin, max));
}

void SendBudget::Spend(Instant now, uint64_t bytes) {
  if (rate_ == 0) return;
  QUORATE_INVARIANT(now >= ready_at(), "bytes=", bytes, " too_soon_ns=", ready_at().nanos() - now.nanos());
  // absl divides in integers: the same on every machine.
  paid_at_ = std::max(paid_at_, now) + absl::Seconds(bytes) / static_cast<int64_t>(rate_);
}

SnapshotTurn SendBudget::Book(Instant now, uint32_t bytes_max) {
  const SnapshotTurn turn{std::max(now, ready_at()), std::min(bytes_max, PieceBytesMax())};
  Spend(turn.at, turn.bytes_max);
  return turn;
}

namespace {

// The newest, and the one before, which some follower may be loading.
constexpr size_t kSnapshotsMax = 2;

std::string ToText(LogPosition position) {
  return absl::StrCat("offset ", position.end.value(), " in epoch ", position.epoch.value());
}

}  // namespace

// ---- This node's own ----------------------------------------------------------------------------------

bool Snapshots::CheckRecovered() {
  const LogPosition covered = snapshot();
  const bool fits = covered.end >= state_.log.start().end && state_.log.Covers(covered);
  if (fits) return true;
  // M-26: committed records are missing. To go on would be to forget them.
  roles_.HaltWith(Reason::kCorruption,
                  absl::StrCat("the newest snapshot ends at ", ToText(covered), ", the log goes from ",
                               ToText(state_.log.start()), " to ", ToText(state_.log.end()),
                               "; they must fit together. Format the directory anew and join as a "
                               "new replica"));
  return false;
}

LogPosition Snapshots::snapshot() const { return kept_.empty() ? LogPosition() : kept_.front().id; }

LogPosition Snapshots::ForFollower() {
  if (state_.config.offers_on_demand) state_.effects.snapshot_wanted = true;
  return Available();
}

LogPosition Snapshots::Available() const {
  if (!state_.config.offers_on_demand) return snapshot();
  return FindSnapshot(offered_.id) == nullptr ? LogPosition() : offered_.id;
}

void Snapshots::SnapshotTaken(const SnapshotInfo& info, LogPosition trim_to) {
  // The driver drops a damaged part of the log that the newest snapshot covers.
  if (info.id == snapshot() && trim_to == info.id) state_.log.TrimTo(trim_to);
  // One that was installed meanwhile may be newer; and the same one twice changes nothing (M-23).
  if (info.id.end <= snapshot().end) return;
  const bool trims = trim_to.end > state_.log.start().end;
  // M-21: of committed state, at the end of a batch, with the epoch that is there (KAFKA-14619).
  const bool sane = info.id.end <= state_.high_watermark && !state_.log.Contradicts(info.id) &&
                    !state_.log.tail().Splits(info.id.end) && trim_to.end <= info.id.end &&
                    !(trims && state_.log.Contradicts(trim_to));
  if (!sane) {
    return roles_.HaltWith(
        Reason::kCorruption,
        absl::StrCat("a snapshot was taken at ", ToText(info.id), ", and the log is to begin at ", ToText(trim_to),
                     "; the high watermark is ", state_.high_watermark.value(), ", and the log goes from ",
                     ToText(state_.log.start()), " to ", ToText(state_.log.end())));
  }
  kept_.insert(kept_.begin(), info);
  if (kept_.size() > kSnapshotsMax) kept_.pop_back();
  if (trims) state_.log.TrimTo(trim_to);
}

void Snapshots::SnapshotDamaged(LogPosition id) {
  // The one before it is offered from now on, and the log from there; if there is none, nothing is, until the next.
  std::erase_if(kept_, [&](const SnapshotInfo& info) { return info.id == id || info.id.end < state_.log.start().end; });
}

// ---- Handing them out ---------------------------------------------------------------------------------

bool Snapshots::NeedsSnapshot(const FetchRequest& request) const {
  const bool is_whole = state_.log.start().end == Offset(0) && !state_.config.state_precedes_log;
  if (is_whole && (kept_.empty() || state_.config.offers_on_demand)) return false;
  if (request.fetch_offset == Offset(0)) return true;  // shorter than the log from its beginning, as in KRaft
  // M-24: a follower that was caught up by a snapshot is past it, and isn't asked to load it again (etcd #10308).
  const LogPosition start = state_.log.start();
  if (start.end == Offset(0) || request.fetch_offset > start.end) return request.last_fetched_epoch < start.epoch;
  if (request.fetch_offset < start.end) return true;
  // M-24: exactly where the log begins. Nothing is missing if the record before is the same; its epoch is all that is
  // left of it here.
  QUORATE_MARK("C-31");
  return request.last_fetched_epoch != start.epoch;
}

const SnapshotInfo* Snapshots::FindSnapshot(LogPosition id) const {
  // One that ends below the log's start is of no use: a follower that has loaded it would have to load the next.
  if (id.end < state_.log.start().end) return nullptr;
  if (state_.config.offers_on_demand) return id == offered_.id ? &offered_ : nullptr;
  const auto at = std::find_if(kept_.begin(), kept_.end(), [id](const auto& info) { return info.id == id; });
  return at == kept_.end() ? nullptr : &*at;
}

SnapshotResponse Snapshots::SnapshotAnswer(PeerError error, const SnapshotRequest& request) const {
  auto response = state_.Response<SnapshotResponse>(error);
  response.snapshot = request.snapshot;
  response.position = request.position;
  return response;
}

void Snapshots::On(const Message& message, const SnapshotRequest& request) {
  const auto refuse = [&](PeerError error) { state_.Reply(message, SnapshotAnswer(error, request)); };
  if (request.bytes_max == 0 || request.snapshot.end <= Offset(0) || request.snapshot.epoch < Epoch(0)) {
    return refuse(PeerError::kInvalidRequest);
  }
  Leader* const role = state_.LeaderOf(request.epoch);
  if (role == nullptr) return refuse(state_.WhyNotLeaderOf(request.epoch));
  if (!message.to.Matches(state_.config.self) && message.to.id >= kNoNode) return refuse(PeerError::kWrongVoter);
  Progress* replica = role->replicas.FindOrAdd(message.from, state_.voters_in_force(), state_.now);
  if (replica == nullptr) return refuse(PeerError::kShuttingDown);
  if (replica->Refuses(message.from_incarnation)) return refuse(PeerError::kFencedReplica);
  replica->Fetched(state_.now);  // a sign of life like any other (KIP-630)
  replica->begin_acknowledged = true;

  const SnapshotInfo* info = FindSnapshot(request.snapshot);
  if (info == nullptr) {
    if (request.position > 0) {
      state_.effects.overtaken_download = OvertakenDownload{message.from.id, request.snapshot, request.position};
    }
    return refuse(PeerError::kSnapshotNotFound);
  }
  if (request.position == 0 && replica->whole_snapshot == request.snapshot) {
    // It had all of it, and begins anew: it didn't like what it got.
    state_.effects.check_snapshot = request.snapshot;
    replica->whole_snapshot = LogPosition();
  }
  const bool other_file = request.digest != 0 && request.digest != info->digest;
  if (request.position >= info->bytes || other_file) return refuse(PeerError::kPositionOutOfRange);
  role->snapshot_asked_at = state_.now;
  role->snapshot_reads.Ask(message);
  ReadSnapshots(*role);
}

void Snapshots::ReadSnapshots(Leader& role) {
  role.snapshot_send_at = Instant::Infinite();
  while (const Message* next = role.snapshot_reads.Next()) {
    if (state_.now < snapshot_budget_.ready_at()) {
      role.snapshot_send_at = snapshot_budget_.ready_at();
      return;
    }
    const auto& request = std::get<SnapshotRequest>(next->body);
    const SnapshotInfo* info = FindSnapshot(request.snapshot);
    if (info == nullptr) {  // replaced while it waited for its turn
      const Message message = role.snapshot_reads.Drop();
      state_.Reply(message, SnapshotAnswer(PeerError::kSnapshotNotFound, std::get<SnapshotRequest>(message.body)));
      continue;
    }
    const uint32_t bytes_max =
        std::min({request.bytes_max, limits::kSnapshotChunkBytesMax, snapshot_budget_.PieceBytesMax()});
    snapshot_budget_.Spend(state_.now, std::min<uint64_t>(bytes_max, info->bytes - request.position));
    state_.effects.read_snapshot.push_back(
        {++state_.last_work_id, request.snapshot, request.position, bytes_max, next->from.id});
    state_.effects.read_snapshot.back().bytes_left = info->bytes - request.position;
    role.snapshot_reads.Begin(state_.last_work_id);
  }
}

void Snapshots::SnapshotChunkRead(uint64_t id, absl::StatusOr<SnapshotChunk> chunk) {
  Leader* const role = state_.As<Leader>();
  if (role == nullptr) return;
  if (const std::optional<Message> message = role->snapshot_reads.Finish(id)) {
    AnswerPiece(*role, *message, std::move(chunk));
  }
  if (state_.life != Life::kHalted) ReadSnapshots(*role);
}

void Snapshots::AnswerPiece(Leader& role, const Message& message, absl::StatusOr<SnapshotChunk> chunk) {
  const auto& request = std::get<SnapshotRequest>(message.body);
  if (absl::IsNotFound(chunk.status())) {
    return state_.Reply(message, SnapshotAnswer(PeerError::kSnapshotNotFound, request));
  }
  const SnapshotInfo* known = FindSnapshot(request.snapshot);
  if (known == nullptr) return state_.Reply(message, SnapshotAnswer(PeerError::kSnapshotNotFound, request));
  if (!chunk.ok() || chunk->info != *known || chunk->data.size() == 0) {
    // F-D07: as with the log, another leader may have what we lost.
    const std::string why = chunk.ok() ? "it is not the file that it was" : std::string(chunk.status().message());
    return roles_.HaltWith(Reason::kStorage, absl::StrCat("the snapshot at ", ToText(request.snapshot),
                                                          " can't be read from byte ", request.position, " on: ", why));
  }
  if (request.position + chunk->data.size() == known->bytes) {
    Progress* replica = role.replicas.FindOrAdd(message.from, state_.voters_in_force(), state_.now);
    if (replica != nullptr) replica->whole_snapshot = known->id;
  }
  SnapshotResponse response = SnapshotAnswer(PeerError::kNone, request);
  response.total = known->bytes;
  response.digest = known->digest;
  response.data_crc = Crc32c(chunk->data.view());
  response.data = std::move(chunk->data);
  state_.Reply(message, std::move(response));
}

}  // namespace quorate::raft
