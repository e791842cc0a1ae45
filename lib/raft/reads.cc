#include "raft/reads.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/invariant.h"
#include "base/overloaded.h"
#include "base/simulation.h"
#include "quorate/limits.h"

namespace quorate::raft {
namespace {

// Hosts of release 1.1 ignore the question.
constexpr int16_t kSessionChecksLevel = 7;

}  // namespace

bool ReadQueue::Add(PendingRead read) {
  if (size_ >= limits::kPendingReadsMax) return false;
  ++size_;
  waiting_.push_back(std::move(read));
  return true;
}

void ReadQueue::Cancel(uint64_t id) {
  const auto is_it = [id](const PendingRead& read) { return !read.asker.has_value() && read.id == id; };
  size_ -= std::erase_if(waiting_, is_it);
  for (ReadRound& round : rounds_) size_ -= std::erase_if(round.reads, is_it);
}

bool ReadQueue::has_waiting_follower() const {
  return std::ranges::any_of(waiting_, [](const PendingRead& read) { return read.asker.has_value(); });
}

const ReadRound* ReadQueue::Find(uint64_t id) const {
  const auto found = std::ranges::find(rounds_, id, &ReadRound::id);
  return found == rounds_.end() ? nullptr : &*found;
}

void ReadQueue::BeginRound(uint64_t id, Offset offset) {
  // M-28: otherwise the reads would be answered by a round before them.
  QUORATE_INVARIANT(rounds_.empty() || id > rounds_.back().id, "round=", id);
  rounds_.push_back({id, offset, std::exchange(waiting_, {})});
}

std::optional<ReadRound> ReadQueue::EndRound(uint64_t confirmed) {
  if (rounds_.empty() || rounds_.front().id > confirmed) return std::nullopt;
  ReadRound round = std::move(rounds_.front());
  rounds_.erase(rounds_.begin());
  size_ -= round.reads.size();
  return round;
}

void ReadQueue::AbandonRound() {
  for (; !rounds_.empty(); rounds_.pop_back()) {
    waiting_.insert(waiting_.begin(), rounds_.back().reads.begin(), rounds_.back().reads.end());
  }
}

std::vector<PendingRead> ReadQueue::TakeAll() {
  AbandonRound();
  size_ = 0;
  return std::exchange(waiting_, {});
}

void Reads::RequestRead(uint64_t id) {
  const PendingRead read{.id = id, .asker = std::nullopt};
  const auto refuse = [&](Reason reason, absl::string_view why) {
    Answer(read, MakeError(reason, Outcome::kNotApplied, why));
  };
  if (state_.life == Life::kHalted) return refuse(Reason::kHalted, "this node stopped itself; Describe() says why");
  // M-29: the same gate as for writes. A node that hands over or looks for a leader serves no reads.
  if (state_.As<Leader>() == nullptr && state_.As<Follower>() == nullptr) {
    return refuse(Reason::kNoLeader, absl::StrCat("no leader is known in epoch ", state_.epoch.value()));
  }
  if (!queue_.Add(read)) {
    refuse(Reason::kOverloaded, "too many reads wait for their quorum round (limits::kPendingReadsMax)");
  }
}

void Reads::RunReads() {
  if (Leader* role = state_.As<Leader>()) {
    if (transfers_.transferring()) return;  // M-29: like writes; the reads wait for how it ends
    FinishLeaderRound(*role);
    StartLeaderRound(*role);
    FinishLeaderRound(*role);  // a sole voter is its own majority
  } else if (Follower* role = state_.As<Follower>()) {
    ForwardReads(*role);
  }
}

void Reads::StartLeaderRound(Leader& role) {
  // M-27: before a record of this epoch is committed the high watermark may lie behind what the last leader committed.
  if (state_.high_watermark <= role.epoch_start) {
    if (queue_.has_waiting()) QUORATE_MARK("C-21");
    return;
  }
  if (!queue_.wants_round()) return;
  const bool serves_follower = queue_.has_waiting_follower();
  queue_.BeginRound(++role.read_round, state_.high_watermark);
  role.push_needed = true;
  if (state_.config.checks_sessions && state_.voters_in_force().notes().level >= kSessionChecksLevel)
    CheckSessions(role, serves_follower);
}

// A replica that is owed more than this round gets a push, which carries the round too. A follower's read also needs
// the high watermark, whose notice may otherwise wait.
void Reads::CheckSessions(Leader& role, bool serves_follower) {
  for (auto& [key, replica] : role.replicas.replicas()) {
    const bool is_owed_more = replica.told_read_round + 1 < role.read_round ||
                              replica.send_position() < state_.log.end_offset() ||
                              (serves_follower && replica.told_high_watermark < state_.high_watermark);
    if (is_owed_more || !replica.open() || replica.fenced()) continue;
    replica.told_read_round = replica.checked_round = role.read_round;
    checks_.push_back({key.id, replica.incarnation(), replica.session(), role.read_round});
  }
}

SessionNews Reads::TakeSessionNews() {
  SessionNews news{.checks = std::exchange(checks_, {})};
  const Follower* const follower = state_.As<Follower>();
  if (follower != nullptr && follower->session.has_value()) news.fetch_session = follower->session->id;
  if (state_.As<Leader>() != nullptr) news.oldest_round = queue_.oldest_round();
  return news;
}

// M-177: a session belongs to one leadership, so an answer to an earlier one's question finds no replica.
void Reads::SessionChecked(const SessionCheck& check, bool is_open) {
  Leader* const role = state_.As<Leader>();
  if (role == nullptr || check.round > role->read_round) return;
  for (auto& [key, replica] : role->replicas.replicas()) {
    if (key.id != check.peer || replica.incarnation() != check.process || replica.session() != check.session) continue;
    if (is_open) {
      QUORATE_MARK("session-confirmed");
      replica.confirmed_round = std::max(replica.confirmed_round, check.round);
    } else {
      QUORATE_MARK("session-denied");
      replica.checked_round = 0;
      replica.owes_answer = role->push_needed = true;
    }
  }
}

void Reads::FinishLeaderRound(const Leader& role) {
  if (!queue_.round_runs()) return;
  const uint64_t confirmed = state_.MajorityReached(role, role.read_round, uint64_t{0}, [](const Progress& replica) {
    return replica.fenced() ? 0 : std::max(replica.read_round(), replica.confirmed_round);
  });
  while (const std::optional<ReadRound> round = queue_.EndRound(confirmed)) {
    for (const PendingRead& read : round->reads) Answer(read, round->offset);
  }
}

// Only the newest question is ever repeated, because its answer serves the earlier ones too.
void Reads::ForwardReads(Follower& role) {
  if (queue_.wants_round()) {
    role.read_request_id = state_.outbox.NewRequestId();
    queue_.BeginRound(role.read_request_id, state_.high_watermark);
  } else {
    if (!queue_.round_runs() || state_.now < role.read_resend_at) return;
    QUORATE_MARK("C-22");
  }
  role.read_resend_at = state_.now + state_.timing.Resend();
  state_.AskLeader(role.read_request_id, ReadRequest{.epoch = state_.epoch, .read_id = role.read_request_id});
}

void Reads::On(const Message& message, const ReadRequest& request) {
  if (state_.LeaderOf(request.epoch) == nullptr) {
    auto response = state_.Response<ReadResponse>(state_.WhyNotLeaderOf(request.epoch));
    response.read_id = request.read_id;
    return state_.Reply(message, std::move(response));
  }
  // Over the bound it is dropped: the asker asks again until its caller's deadline.
  queue_.Add({.id = request.read_id, .asker = Asker::Of(message)});
}

void Reads::On(const Message& message, const ReadResponse& response) {
  const auto asked = [&]() -> const ReadRound* {
    const bool ours = state_.As<Follower>() != nullptr && message.request_id == response.read_id;
    return ours ? queue_.Find(response.read_id) : nullptr;
  };
  if (asked() == nullptr || message.from.id != state_.leader.id()) return;
  if (!roles_.AcceptAnswer(message, response.epoch, response.leader)) return;
  if (response.error == PeerError::kNone) {
    // F-N17: what was committed here when it was asked was so there, too. It is asked again.
    if (const ReadRound* round = asked(); round == nullptr || response.read_offset < round->offset) return;
    while (const std::optional<ReadRound> round = queue_.EndRound(response.read_id)) {
      for (const PendingRead& read : round->reads) Answer(read, response.read_offset);
    }
  } else if (response.error == PeerError::kNotLeader || response.error == PeerError::kShuttingDown) {
    link_.LeaderIsGone();
  }
}

void Reads::Answer(const PendingRead& read, absl::StatusOr<Offset> offset) {
  if (!read.asker.has_value()) {
    state_.effects.reads.push_back({read.id, std::move(offset)});
    return;
  }
  auto response = state_.Response<ReadResponse>(offset.ok() ? PeerError::kNone : PeerError::kNotLeader);
  response.read_id = read.id;
  response.read_offset = offset.value_or(Offset());
  state_.outbox.Answer(*read.asker, std::move(response));
}

void Reads::FailReads(Reason reason, absl::string_view why) {
  for (const PendingRead& read : queue_.TakeAll()) Answer(read, MakeError(reason, Outcome::kNotApplied, why));
}

}  // namespace quorate::raft
