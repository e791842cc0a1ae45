#include "simulator/service_callers.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/status.h"

namespace quorate::testing::simulator {

ServiceCallers::ServiceCallers(TimerLedger* timers, uint64_t seed, bool sessions_may_expire, Hooks hooks)
    : timers_(timers), random_(seed), sessions_may_expire_(sessions_may_expire), hooks_(std::move(hooks)) {
  timers->on_record = [this](const CommittedRecord& record) { OnRecord(record); };
}

void ServiceCallers::Call(NodeId member, QuorumNode& node) {
  const uint64_t lot = random_.Below(clients_.size() + 1);
  if (lot == clients_.size()) return WriteFenced(member, node);
  // The writes of a burst have one timeout, and so may share a proposal.
  const absl::Duration timeout = DrawTimeout();
  const uint64_t writes = random_.Below(4) == 0 ? 3 + random_.Below(4) : 1;
  for (uint64_t i = 0; i < writes; ++i) WriteNumbered(clients_[(lot + i) % clients_.size()], member, node, timeout);
}

ServiceCallers::Command& ServiceCallers::NewCommand(absl::string_view kind) {
  const std::string record = absl::StrCat("nothing ", kind, " ", commands_.size());
  return commands_.emplace(record, Command{.record = record, .floor = acknowledged_end_}).first->second;
}

absl::Duration ServiceCallers::DrawTimeout() {
  const uint64_t longest = random_.Below(4) == 0 ? 100'000 : 5'000'000;
  return absl::Microseconds(1 + random_.Below(longest));
}

void ServiceCallers::WriteFenced(NodeId member, QuorumNode& node) {
  const int32_t present = node.Describe().epoch.value();
  const Epoch led = timers_->LastLedBy(member);
  const std::array epochs = {led, led, led, Epoch(present), Epoch(present + 1), Epoch(std::max(0, present - 1))};
  Command& command = NewCommand("fenced");
  command.epoch = epochs[random_.Below(epochs.size())];
  command.caller = member;
  Send(command, member, node, DrawTimeout());
}

void ServiceCallers::WriteNumbered(Client& client, NodeId member, QuorumNode& node, absl::Duration timeout) {
  if (!client.session.has_value()) return OpenSession(client, node);
  // A client may miss a response, or give up on a command.
  const bool is_answered = client.command != nullptr && client.command->results.has_value();
  const uint64_t goes_on_in_16 = is_answered ? 10 : 1;
  if (client.command == nullptr || random_.Below(16) < goes_on_in_16) {
    const uint64_t sequence = client.next_sequence++;
    client.command = &NewCommand("numbered");
    client.command->id = ProposalId{*client.session, sequence, sequence - sequence % 3};
  } else {
    hooks_.count("numbered writes repeated");
  }
  Send(*client.command, member, node, timeout);
}

void ServiceCallers::OpenSession(Client& client, QuorumNode& node) {
  if (std::exchange(client.is_opening, true)) return;
  ++open_calls_;
  node.Write({.timeout = DrawTimeout(), .id = ProposalId()}, [this, &client](const absl::StatusOr<Proposed>& opened) {
    --open_calls_;
    client = {};
    if (opened.ok()) client.session = SessionId{opened->epoch, opened->base_offset};
  });
}

void ServiceCallers::Send(Command& command, NodeId member, QuorumNode& node, absl::Duration timeout) {
  ++open_calls_;
  ++command.attempts;
  Proposal proposal{.records = {command.record}, .timeout = timeout};
  proposal.expected_epoch = command.epoch;
  proposal.id = command.id;
  node.Write(std::move(proposal), [this, &command, member](const absl::StatusOr<Proposed>& written) {
    --open_calls_;
    written.ok() ? OnSuccess(command, member, *written) : OnFailure(command, written.status());
  });
}

void ServiceCallers::OnFailure(Command& command, const absl::Status& status) {
  if (OutcomeOf(status) == Outcome::kNotApplied && --command.attempts == 0 && command.offset.has_value())
    Fail(command, absl::StrCat("is applied, and its caller hears: ", status.message()));
  if (ReasonOf(status) == Reason::kEpochMismatch) hooks_.count("fenced writes refused");
  if (ReasonOf(status) != Reason::kSessionExpired) return;
  if (!command.id.has_value() || !sessions_may_expire_) return Fail(command, absl::StrCat("fails: ", status.message()));
  for (Client& client : clients_) {
    if (client.session != command.id->session) continue;
    hooks_.count("callers' sessions expired");
    client = {};
  }
}

void ServiceCallers::OnSuccess(Command& command, NodeId member, const Proposed& written) {
  if (command.offset != written.base_offset)
    return Fail(command, absl::StrCat("returns offset ", written.base_offset.value(), ", where it wasn't applied"));
  if (!timers_->HasApplied(member, written.base_offset))
    return Fail(command, absl::StrCat("returns before node ", member.value(), " has applied it"));
  if (command.results.value_or(written.results) != written.results) return Fail(command, "has two results");
  command.results = written.results;
  acknowledged_end_ = std::max(acknowledged_end_, written.base_offset + 1);
  (command.id.has_value() ? has_numbered_ : has_fenced_) = true;
  hooks_.count(command.id.has_value() ? "numbered writes answered" : "fenced writes answered");
}

void ServiceCallers::OnRecord(const CommittedRecord& record) {
  const auto found = commands_.find(record.data);
  if (found == commands_.end()) return;
  Command& command = found->second;
  if (command.offset.value_or(record.offset) != record.offset)
    Fail(command, absl::StrCat("is applied at offsets ", command.offset->value(), " and ", record.offset.value()));
  command.offset = record.offset;
  if (command.attempts == 0) Fail(command, "was refused, and is applied");
  if (record.offset < command.floor) Fail(command, "is applied before a write that had returned when it began");
  if (!command.epoch.has_value()) return;
  const NodeId leader = timers_->LeaderOf(record.epoch).value_or(command.caller);
  if (record.epoch != *command.epoch || leader != command.caller) {
    Fail(command, absl::StrCat("of node ", command.caller.value(), " and epoch ", command.epoch->value(),
                               " is appended by node ", leader.value(), " in epoch ", record.epoch.value()));
  }
}

void ServiceCallers::Fail(const Command& command, const std::string& what) const {
  hooks_.fail(command.id.has_value() ? "I-113" : "I-112", absl::StrCat("write '", command.record, "' ", what));
}

}  // namespace quorate::testing::simulator
