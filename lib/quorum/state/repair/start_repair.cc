#include "quorum/state/repair/start_repair.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/voter_check.h"

namespace quorate::quorum {
namespace {

void AddAddresses(const std::vector<Voter>& voters, NodeId self, std::map<NodeId, Endpoint>* addresses) {
  for (const Voter& voter : voters) {
    if (voter.key.id != self && !voter.endpoints.empty()) (*addresses)[voter.key.id] = voter.endpoints.front();
  }
}

// Former voters are asked too, because a gap may hide their return.
std::map<NodeId, Endpoint> KnownAddresses(const QuorumOptions& options, const DamagedLog& log) {
  std::map<NodeId, Endpoint> addresses;
  std::vector<Endpoint> known = options.advertised_endpoints;
  for (const auto& [offset, set] : log.voter_sets()) {
    AddAddresses(set.voters, options.self.id, &addresses);
    for (const Voter& voter : set.voters) {
      if (voter.key.id == options.self.id) known.insert(known.end(), voter.endpoints.begin(), voter.endpoints.end());
    }
  }
  for (const auto& [id, address] : addresses) known.push_back(address);
  int32_t id = kNoNode.value();
  for (const Endpoint& server : options.bootstrap_servers) {
    const auto is_server = [&](const Endpoint& other) { return SameAddress(server, other); };
    if (std::none_of(known.begin(), known.end(), is_server)) addresses[NodeId(--id)] = server;
  }
  return addresses;
}

}  // namespace

bool StartRepair::IsPossible(const StateContext& context, const StoreRecovery& stores) {
  // M-47: the peers may have other records at the same positions.
  if (stores.election().standing.contradicted) return false;
  if (stores.lacks_prefix() && context.snapshots == nullptr) return false;
  return !KnownAddresses(context.options, stores.log()).empty();
}

StartRepair::StartRepair(StateContext& context, RepairLink& link, StoreRecovery stores, Done done)
    : context_(context),
      link_(link),
      stores_(std::move(stores)),
      done_(std::move(done)),
      thread_(context.dependencies.executors->MakeSerial("quorate-repair")),
      executor_(thread_.get()) {}

StartRepair::~StartRepair() {
  ended_ = true;
  thread_.reset();
}

void StartRepair::Begin() {
  executor_->Post([this] {
    if (ended_) return;
    addresses_as_of_ = stores_.log().voter_sets().rbegin()->first;
    Connect(KnownAddresses(context_.options, stores_.log()));
    Round();
  });
}

void StartRepair::Connect(const std::map<NodeId, Endpoint>& addresses) {
  for (const auto& [id, address] : addresses) {
    peers_.insert(id);
    context_.dependencies.transport->SetPeer(id, address);
  }
}

void StartRepair::Proceed(const absl::Status& changed) {
  if (!changed.ok()) return Finish(changed);
  copy_.Cancel();
  answers_.clear();
  last_verdict_.reset();
  if (std::optional<absl::StatusOr<RecoveredStores>> opened = stores_.Open()) return Finish(*std::move(opened));
  round_ = 0;
  Round();
}

RepairRequest StartRepair::Request() const {
  RepairRequest request = stores_.log().Request();
  request.position = poll_;
  if (context_.dependencies.log->repair() == nullptr) request.until = request.from;  // batches are of no use
  return request;
}

void StartRepair::Round() {
  if (ended_) return;
  // What a lost snapshot stood for becomes a gap, so that a peer can help with any snapshot, or with its log alone.
  if (stores_.MayExtendLog()) return Proceed(context_.dependencies.log->repair()->MoveStart(stores_.snapshot().id));
  Report("");
  for (const NodeId peer : peers_) link_.Ask(peer, Request());
  copy_.NextRound();
  executor_->Cancel(timer_);
  timer_ = executor_->PostAt(context_.Now() + RepairPause(context_.options.timeouts, round_++), [this] { Round(); });
}

void StartRepair::Report(absl::string_view trouble) {
  std::string damage =
      absl::StrCat(stores_.Damage(), ". This node waits for a copy, and ", answers_.size(), " of ", peers_.size(),
                   " peers have answered", trouble, ". Start the other voters. ", stores_.Remedy());
  waiting_.Holds(context_.Now(), [&](absl::string_view lasts) {
    context_.Log(LogLevel::kError, "quorum", absl::StrCat("event=repair_waits cause=\"", damage, "\"", lasts));
  });
  context_.strand.Run([context = &context_, damage = std::move(damage)] { context->damage = damage; });
}

void StartRepair::Receive(Message message) {
  if (queued_ >= kRepairsQueuedMax) return;
  ++queued_;
  executor_->Post([this, message = std::move(message)] {
    --queued_;
    if (ended_) return;
    if (const std::optional<RepairRequest> request = RepairRequestIn(message)) return Serve(message, *request);
    if (!message.IsResponse()) return;
    std::optional<RepairResponse> response = RepairResponseIn(message);
    const ElectionState own = stores_.election();
    const bool is_undecided = own.standing.history.is_zero() && own.standing.blank;
    if (!response.has_value() ||
        response->IsForeign(is_undecided ? response->history : own.standing.history, own.epoch)) {
      return OnUnableToHelp(message.from.id);
    }
    unable_.erase(message.from.id);
    if (copy_.Takes(*response)) return OnPiece(*response);
    if (response->request == Request()) OnAnswer(message, *std::move(response));
  });
}

void StartRepair::Serve(const Message& message, const RepairRequest& request) {
  const DamagedLog& log = stores_.log();
  const ElectionState own = stores_.election();
  RepairResponse response{.request = request,
                          .history = own.standing.history,
                          .epoch = own.epoch,
                          .voters = log.voter_sets().rbegin()->second,
                          .snapshot = context_.is_unsound() ? LogPosition() : stores_.snapshot_for_peers().id};
  if (request.anchor.has_value()) response.anchor = log.Has(*request.anchor);
  if (!own.standing.blank && log.survey.lost_end <= log.end()) response.log_end = log.end();
  const auto hides = [&](const LogGap& gap) { return gap.begin <= request.from && request.from < gap.end; };
  if (request.snapshot.has_value()) {
    if (request.snapshot == response.snapshot && request.position < stores_.snapshot_for_peers().bytes) {
      return ServePiece(message, std::move(response));
    }
  } else if (context_.dependencies.log->repair() != nullptr && request.from < log.survey.end &&
             std::none_of(log.survey.gaps.begin(), log.survey.gaps.end(), hides)) {
    const auto batches = context_.dependencies.log->repair()->ReadIntact(request.from, kRepairBytesMax);
    if (batches.ok()) response.batches = *batches;
  }
  link_.Answer(message, std::move(response));
}

void StartRepair::ServePiece(const Message& message, RepairResponse response) {
  if (budget_.ready_at() > context_.Now() + context_.options.timeouts.request) return;  // the peer asks again
  const raft::SnapshotTurn turn = budget_.Book(context_.Now(), kRepairBytesMax);
  const auto reader = context_.snapshots->store()->OpenReader(response.snapshot);
  std::string data;
  if (reader.ok() && (*reader)->ReadAt(response.request.position, turn.bytes_max, &data).ok()) {
    response.chunk = {stores_.snapshot(), Bytes::FromString(std::move(data))};
  }
  executor_->PostAt(turn.at, [this, message, response = std::move(response)] {
    if (!ended_) link_.Answer(message, response);
  });
}

void StartRepair::OnAnswer(const Message& message, RepairResponse response) {
  const DamagedLog& log = stores_.log();
  const LogGap gap = log.survey.gaps.front();
  const LogPosition committed = stores_.election().standing.committed;
  if (log.IsContradicted(committed, response)) return Report("; one has other committed records");
  if (response.voters.offset > addresses_as_of_) {
    addresses_as_of_ = response.voters.offset;
    std::map<NodeId, Endpoint> addresses;
    AddAddresses(response.voters.voters, context_.options.self.id, &addresses);
    Connect(addresses);
  }
  const absl::StatusOr<bool> filled = stores_.Fill(response);
  if (!filled.ok()) return Finish(filled.status());
  if (*filled) {
    stores_.NoteRepair(gap.begin, absl::StrCat("a copy from node ", message.from.id.value()));
    return Proceed(absl::OkStatus());
  }
  // Without an anchor the log's end is unknown, so no snapshot is known to cover it.
  if (gap.anchor.has_value() && response.snapshot.end > gap.begin && context_.snapshots != nullptr) {
    copy_.Offer(AskedPeer(message), response.snapshot);
  }
  response.batches.clear();
  std::erase_if(answers_, [&](const auto& answer) { return answer.first.id == message.from.id; });
  answers_[message.from] = std::move(response);
  if (gap.anchor.has_value() && gap.anchor->end <= committed.end) return;  // M-47: whoever denies it has lost it
  if (stores_.lacks_prefix()) return;                                      // only committed records are trimmed
  if (const auto verdict = log.Judge(answers_, context_.options.self.id, stores_.election().epoch)) OnVerdict(*verdict);
}

// A voter may get the batch after its denial. The leader then commits it with this member's old acknowledgement,
// may crash before its own sync, and denies it too. So one poll only shows that no leader can commit the batch any
// more, and the next one shows that none has. If the best log has shrunk meanwhile, such a crash may have just
// happened.
void StartRepair::OnVerdict(const DamagedLog::GiveUp& verdict) {
  const bool is_confirmed = last_verdict_.has_value() && last_verdict_->lost_end <= verdict.lost_end;
  if (!verdict.by_poll || is_confirmed) return Proceed(stores_.Cut(verdict));
  last_verdict_ = verdict;
  answers_.clear();
  ++poll_;
  Round();
}

void StartRepair::OnPiece(const RepairResponse& response) {
  const SnapshotInfo& info = response.chunk.info;
  SnapshotStore* const store = context_.snapshots->store();
  const absl::StatusOr<uint64_t> here =
      receiver_.Take(store, info, response.request.position, response.chunk.data.view());
  if (here.ok() && *here < info.bytes) return copy_.ContinueAt(*here);
  const absl::Status status = here.ok() ? PublishReceived() : here.status();
  if (ended_) return;
  if (status.ok()) return Proceed(stores_.AddSnapshot(info.id));
  copy_.Cancel();
  store->RemovePartial().IgnoreError();  // it may be what fills the disk
  context_.problems.Raise(TransferProblem(status.message()));
  Report(absl::StrCat("; the copy of a snapshot failed: ", status.message()));
}

absl::Status StartRepair::PublishReceived() {
  const std::unique_ptr<SnapshotWriter> whole = receiver_.Close();
  while (!ended_) {
    const absl::StatusOr<bool> checked = whole->CheckSome(kRepairBytesMax);
    if (!checked.ok()) return checked.status();
    if (*checked) return whole->Finish();
  }
  return absl::CancelledError("this node stops");
}

void StartRepair::OnUnableToHelp(NodeId peer) {
  unable_.insert(peer);
  const std::vector<ReplicaKey> witnesses = stores_.log().Witnesses(context_.options.self.id);
  const auto is_unable = [&](const ReplicaKey& key) { return unable_.contains(key.id); };
  if (witnesses.empty() || !std::all_of(witnesses.begin(), witnesses.end(), is_unable)) return;
  context_.Log(LogLevel::kError, "quorum",
               "event=repair_impossible cause=\"the other voters run a release before 0.4, or have another history\"");
  Finish(stores_.OpenWithoutCopies());
}

void StartRepair::Finish(absl::StatusOr<RecoveredStores> result) {
  ended_ = true;
  // Batches have closed the gap before the snapshot was complete.
  if (receiver_.Close() != nullptr && result.ok()) {
    context_.snapshots->store()->RemovePartial().IgnoreError();  // the next download tries again
    result->state.partial_snapshot.reset();
  }
  context_.problems.Clear(kTransferFailing);
  // The core must see each of its connections being made.
  for (const NodeId peer : peers_) context_.dependencies.transport->ForgetPeer(peer);
  std::move(done_)(std::move(result));
}

}  // namespace quorate::quorum
