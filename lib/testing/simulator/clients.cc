#include "testing/simulator/clients.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/status.h"
#include "quorum/state/apply/local_call.h"
#include "quorum/state/refusals.h"

namespace quorate::testing::simulator {
namespace {

// A workload that makes both proposals and reads has made either by then, for all that matters.
constexpr int kTriesForAKind = 1'000;
constexpr int kAttemptsMax = 8;

}  // namespace

Clients::Clients(Cluster* cluster, const SimulationPlan& plan, std::unique_ptr<Workload> workload)
    : cluster_(cluster),
      config_(plan.config),
      random_(plan.seed * 31 + 3),
      workload_(std::move(workload)),
      believed_leader_(static_cast<size_t>(plan.config.clients), -1),
      waiting_(static_cast<size_t>(cluster->size())),
      sessions_(static_cast<size_t>(plan.config.clients)) {}

void Clients::Begin() {
  for (int client = 0; client < static_cast<int>(config_.clients); ++client) Schedule(client);
}

void Clients::Schedule(int client) {
  const auto think = static_cast<uint64_t>(std::max<int64_t>(1, config_.think)) * 2'000;
  cluster_->scheduler().After(absl::Microseconds(random_.Below(think)), EventKind::kClient, Scheduler::kNobody,
                              [this, client] { Next(client); });
}

int Clients::ChooseNode(int client) {
  int& believed = believed_leader_[static_cast<size_t>(client)];
  if (believed >= 0 && believed < cluster_->size() && cluster_->At(believed).up && random_.Below(20) != 0) {
    return believed;
  }
  return static_cast<int>(random_.Below(static_cast<uint64_t>(cluster_->size())));
}

void Clients::Next(int client) {
  if (stopped_) return;
  ClientCall call;
  call.client = client;
  call.call = workload_->Next(client, ++serial_, &random_);
  if (call.call.read) {
    const bool stale = random_.Below(1000) < static_cast<uint64_t>(config_.stale_permille);
    call.kind = stale ? ClientCall::Kind::kReadStale : ClientCall::Kind::kRead;
  }
  // Linearizable and stale reads work anywhere.
  call.node = call.call.read && random_.Below(2) == 0
                  ? static_cast<int>(random_.Below(static_cast<uint64_t>(cluster_->size())))
                  : ChooseNode(client);
  if (!cluster_->At(call.node).up || cluster_->At(call.node).process == nullptr) {
    believed_leader_[static_cast<size_t>(client)] = -1;
    return Schedule(client);
  }
  // A client is a thread of the process that it calls: stopped with it, and the first to call when that goes on.
  if (cluster_->At(call.node).machine.paused()) return Schedule(client);
  if (config_.sessions > 0 && client % 4 != 3 && !call.call.read) {
    Session& session = sessions_[static_cast<size_t>(client)];
    if (session.id.has_value()) {
      // It settles late, so that the quorum has several proposals to remember.
      const uint64_t sequence = session.next_sequence++;
      call.id = ProposalId{*session.id, sequence, sequence - sequence % 3};
    } else {
      OpenSession(client, call.node);
      if (!cluster_->At(call.node).up) return Schedule(client);
    }
  }
  Submit(std::move(call), DrawTimeout());
}

absl::Duration Clients::DrawTimeout() {
  const auto longest = static_cast<uint64_t>(std::max<int64_t>(1, config_.call_timeout)) * 1'000;
  return absl::Microseconds(1 + longest / 4 + random_.Below(longest));
}

void Clients::OpenSession(int client, int node) {
  Session& session = sessions_[static_cast<size_t>(client)];
  if (std::exchange(session.is_opening, true)) return;
  Cluster::Node& at = cluster_->At(node);
  at.process->OpenSession(DrawTimeout(), [&session, &at, life = at.life](const absl::StatusOr<SessionId>& opened) {
    session.is_opening = false;
    if (opened.ok() && at.up && at.life == life) session.id = *opened;
  });
}

bool Clients::Repeat(size_t index, const absl::Status& status) {
  ClientCall& call = calls_[index];
  if (!call.id.has_value()) return false;
  call.may_have_applied = call.may_have_applied || status.ok() || OutcomeOf(status) == Outcome::kUnknown;
  call.lacked_result |= ReasonOf(status) == Reason::kTooLarge && OutcomeOf(status) == Outcome::kUnknown;
  Session& session = sessions_[static_cast<size_t>(call.client)];
  if (ReasonOf(status) == Reason::kSessionExpired) {
    if (session.id == call.id->session) session.id.reset();
    return false;
  }
  if (stopped_ || !call.may_have_applied || ++call.attempts >= kAttemptsMax) return false;
  if (status.ok() && random_.Below(8) != 0) return false;
  const std::optional<LeaderHint> hint = LeaderHintFrom(status);
  if (!status.ok()) believed_leader_[static_cast<size_t>(call.client)] = hint.has_value() ? hint->id.value() : -1;
  // Some repetitions come so late that snapshots and expiry get in between.
  const auto backoff = static_cast<uint64_t>(config_.election_timeout) * (random_.Below(4) == 0 ? 8'000 : 1'000);
  cluster_->scheduler().After(absl::Microseconds(1 + random_.Below(backoff)), EventKind::kClient, Scheduler::kNobody,
                              [this, index] { Resend(index); });
  return true;
}

void Clients::Resend(size_t index) {
  ClientCall& call = calls_[index];
  const int node = ChooseNode(call.client);
  Cluster::Node& target = cluster_->At(node);
  if (stopped_ || !target.up || target.process == nullptr || target.machine.paused()) {
    const absl::Status down = MakeError(Reason::kUnreachable, Outcome::kUnknown, "the node is down");
    if (!Repeat(index, down)) FinishWithStatus(&call, down);
    return;
  }
  call.node = node;
  call.life = target.life;
  call.completed = false;
  waiting_[static_cast<size_t>(node)].push_back(index);
  Send(index, DrawTimeout());
}

size_t Clients::Call(int node, ClientCall::Kind kind, absl::Duration timeout) {
  ClientCall call;
  call.kind = kind;
  call.client = -1;
  call.node = node;
  const bool read = kind != ClientCall::Kind::kPropose;
  call.call = workload_->Next(call.client, ++serial_, &random_);
  for (int tries = 0; call.call.read != read && tries < kTriesForAKind; ++tries) {
    call.call = workload_->Next(call.client, ++serial_, &random_);
  }
  // A workload that only reads has nothing to write, one that only writes nothing to ask for.
  if (call.call.read && !read) call.kind = ClientCall::Kind::kRead;
  return Submit(std::move(call), timeout);
}

size_t Clients::Submit(ClientCall call, absl::Duration timeout) {
  const size_t index = calls_.size();
  call.life = cluster_->At(call.node).life;
  call.called = cluster_->scheduler().now();
  ++open_;
  waiting_[static_cast<size_t>(call.node)].push_back(index);
  calls_.push_back(std::move(call));
  Send(index, timeout);
  return index;
}

std::string Clients::AnswerFrom(StateMachine* machine, const ClientCall& call) {
  const quorum::LocalCall local(machine);
  return call.call.read ? workload_->Answer(machine, call.call) : "";
}

void Clients::Send(size_t index, absl::Duration timeout) {
  ClientCall& call = calls_[index];
  Cluster::Node& node = cluster_->At(call.node);
  QuorumNode* process = node.process.get();
  switch (call.kind) {
    case ClientCall::Kind::kPropose: {
      Proposal proposal;
      proposal.records = {call.call.record};
      proposal.timeout = timeout;
      proposal.id = call.id;
      // The checks need a refused record's offset too.
      quorum::ProposeKeepingMarks(*process, std::move(proposal), [this, index](absl::StatusOr<Proposed> result) {
        if (result.ok()) {
          calls_[index].offset = result->base_offset;
          const absl::StatusOr<std::string> answer = ResultOrRefusal(std::move(result->results.at(0)));
          calls_[index].answer = answer.value_or(kRefusedAnswer);
          calls_[index].refusal = answer.status();
        }
        Complete(index, result.status());
      });
      return;
    }
    case ClientCall::Kind::kRead:
      process->ReadBarrier(timeout, [this, index, &node](absl::StatusOr<Offset> read) {
        // On the apply thread: the state stands still during this look.
        if (read.ok() && Arrives(index)) {
          calls_[index].offset = node.state->end();
          calls_[index].answer = AnswerFrom(node.state->machine(), calls_[index]);
        }
        Complete(index, read.status());
      });
      return;
    case ClientCall::Kind::kReadStale:
      process->ReadStale([this, index, &node](LogPosition position) {
        if (position.end == kNoOffset)
          return Complete(index, MakeError(Reason::kRefused, Outcome::kNotApplied, "the stale read was refused"));
        if (Arrives(index)) {
          calls_[index].offset = position.end;
          calls_[index].epoch = position.epoch;
          calls_[index].answer = AnswerFrom(node.state->machine(), calls_[index]);
        }
        Complete(index, absl::OkStatus());
      });
  }
}

bool Clients::Arrives(size_t index) {
  const ClientCall& call = calls_[index];
  const Cluster::Node& node = cluster_->At(call.node);
  return call.end == ClientCall::End::kOpen && node.up && node.life == call.life;
}

void Clients::Complete(size_t index, const absl::Status& status) {
  ClientCall& call = calls_[index];
  if (call.completed) {
    return cluster_->referee().Fail("I-24", absl::StrCat("call ", index, " to node ", call.node, " completed twice"));
  }
  call.completed = true;
  std::erase(waiting_[static_cast<size_t>(call.node)], index);
  if (!Arrives(index) || Repeat(index, status)) return;
  FinishWithStatus(&call, status);
}

void Clients::FinishWithStatus(ClientCall* call, const absl::Status& status) {
  --open_;
  cluster_->scheduler().trace().Mix(static_cast<uint64_t>(status.code()));
  call->returned = cluster_->scheduler().now();
  if (status.ok()) {
    call->end = ClientCall::End::kOk;
    ++succeeded_;
  } else {
    const bool is_refused = OutcomeOf(status) == Outcome::kNotApplied && !call->may_have_applied;
    call->end = is_refused ? ClientCall::End::kNotApplied : ClientCall::End::kUnknown;
  }
  TellWorkload(*call, status);
  if (call->client < 0) return;
  int& believed = believed_leader_[static_cast<size_t>(call->client)];
  if (!status.ok()) {
    const std::optional<LeaderHint> hint = LeaderHintFrom(status);
    believed = hint.has_value() ? hint->id.value() : -1;
  } else if (call->kind == ClientCall::Kind::kPropose) {
    believed = call->node;
  }
  if (!stopped_) Schedule(call->client);
}

void Clients::TellWorkload(const ClientCall& call, const absl::Status& status) {
  if (call.kind != ClientCall::Kind::kPropose) return;
  absl::StatusOr<std::string> result = call.answer;
  if (const absl::Status& error = status.ok() ? call.refusal : status; !error.ok()) result = error;
  // An earlier attempt may have applied.
  if (call.end == ClientCall::End::kUnknown && OutcomeOf(status) != Outcome::kUnknown)
    result = MakeError(ReasonOf(status), Outcome::kUnknown, status.message());
  workload_->OnSimulatedWriteResult(call.client, call.call, result);
}

void Clients::NodeDied(int node) {
  for (const size_t index : waiting_[static_cast<size_t>(node)]) {
    ClientCall& call = calls_[index];
    if (call.end != ClientCall::End::kOpen) continue;
    // The node is buried at this instant, so this attempt's callback runs before the next attempt.
    const absl::Status died = MakeError(Reason::kUnreachable, Outcome::kUnknown, "the node died");
    if (Repeat(index, died)) continue;
    call.end = ClientCall::End::kUnknown;
    --open_;
    TellWorkload(call, died);
    if (call.client < 0) continue;
    believed_leader_[static_cast<size_t>(call.client)] = -1;
    if (!stopped_) Schedule(call.client);
  }
}

void Clients::NodeBuried(int node) {
  std::vector<size_t>& waiting = waiting_[static_cast<size_t>(node)];
  if (!waiting.empty()) {
    const ClientCall& call = calls_[waiting.front()];
    cluster_->referee().Fail("I-24", absl::StrCat("a call to node ", node, " (", call.call.input, call.call.record,
                                                  ") was never completed, though the node is destroyed"));
  }
  waiting.clear();
}

}  // namespace quorate::testing::simulator
