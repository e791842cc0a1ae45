// The calls that work on any member or group: Write, WriteAll, Read, and those that wait for one of the node's.
#include "service/member/member_calls.h"

#include <algorithm>
#include <atomic>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/awaited.h"
#include "quorate/blocking.h"
#include "quorate/quorum_member.h"
#include "quorate/status.h"
#include "quorum/state/session_table.h"
#include "service/client/call_errors.h"
#include "service/member/queries.h"

namespace quorate {

absl::Status service::CheckMayBlock(const QuorumNode& node) {
  if (!node.IsInCallback()) return absl::OkStatus();
  return MakeError(Reason::kRefused, Outcome::kNotApplied,
                   "a blocking call inside a callback or the state machine would wait for its own thread; use the form "
                   "that takes a callback");
}

absl::Duration service::PatienceFor(absl::Duration timeout) {
  constexpr absl::Duration kForNodesOwnError = absl::Milliseconds(500);  // which names the cause
  return std::clamp(timeout, absl::ZeroDuration(), absl::Hours(24 * 365)) + kForNodesOwnError;
}

absl::Status service::WriteIsLate() {
  return MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                   "the write's deadline passed while this member's state machine, or a callback, held its thread");
}

void service::BeginRead(QuorumNode& node, absl::AnyInvocable<void()> read, absl::Duration timeout,
                        absl::AnyInvocable<bool()> is_awaited, absl::AnyInvocable<void(absl::Status) &&> done) {
  auto ask = [read = std::move(read)]() mutable {
    read();
    return std::string();
  };
  auto end = [done = std::move(done)](Offset, const absl::StatusOr<std::string>& answer) mutable {
    std::move(done)(answer.status());
  };
  service::RunQuery(node, {timeout, std::move(is_awaited), std::move(ask), std::move(end)});
}

namespace {

Proposal ProposalOf(std::vector<std::string> records, const WriteOptions& options) {
  return {.records = std::move(records),
          .expected_epoch = options.expected_epoch,
          .timeout = options.timeout,
          .host_version = options.host_version,
          .id = options.id,
          .frees_space = options.frees_space};
}

template <typename Result, typename Call>
Result AwaitOutsideCallback(const QuorumNode& node, Call call) {
  if (absl::Status may = service::CheckMayBlock(node); !may.ok()) return may;
  return Await<Result>(std::move(call));
}

// Keeps its timeout while the apply thread hangs.
template <typename Result, typename Call>
Result AwaitWrite(const QuorumNode& node, absl::Duration timeout, Call call) {
  if (absl::Status may = service::CheckMayBlock(node); !may.ok()) return may;
  Awaited<Result> result;
  call(result.Callback());
  return result.WaitFor(service::PatienceFor(timeout)) ? result.Take() : service::WriteIsLate();
}

// Likewise, but it waits for a `read` that has begun, which uses the caller's stack.
absl::Status AwaitRead(QuorumNode& node, absl::AnyInvocable<void()> read, absl::Duration timeout) {
  if (absl::Status may = service::CheckMayBlock(node); !may.ok()) return may;
  const auto is_claimed = std::make_shared<std::atomic<bool>>(false);
  const auto claim = [is_claimed] { return !is_claimed->exchange(true); };
  Awaited<absl::Status> result;
  service::BeginRead(node, std::move(read), timeout, claim, result.Callback());
  return !result.WaitFor(service::PatienceFor(timeout)) && claim() ? service::QueryIsLate() : result.Take();
}

}  // namespace

absl::StatusOr<std::string> QuorumNode::Write(std::string record, const WriteOptions& options) {
  return AwaitWrite<absl::StatusOr<std::string>>(
      *this, options.timeout, [&](auto done) { Write(std::move(record), options, std::move(done)); });
}

void QuorumNode::Write(std::string record, const WriteOptions& options, WriteDone done) {
  Write(ProposalOf(service::OneRecord(std::move(record)), options), service::WithOneResult(std::move(done)));
}

absl::StatusOr<WriteResults> QuorumNode::WriteAll(std::vector<std::string> records, const WriteOptions& options) {
  return AwaitWrite<absl::StatusOr<WriteResults>>(
      *this, options.timeout, [&](auto done) { WriteAll(std::move(records), options, std::move(done)); });
}

void QuorumNode::WriteAll(std::vector<std::string> records, const WriteOptions& options, WriteAllDone done) {
  auto end = service::WithEachResult(records.size(), std::move(done));
  Write(ProposalOf(std::move(records), options), std::move(end));
}

void QuorumNode::RunRead(absl::AnyInvocable<void()> read, absl::Duration timeout,
                         absl::AnyInvocable<void(absl::Status) &&> done) {
  service::BeginRead(*this, std::move(read), timeout, nullptr, std::move(done));
}

absl::Status QuorumNode::RunReadAndWait(absl::AnyInvocable<void()> read, absl::Duration timeout) {
  return AwaitRead(*this, std::move(read), timeout);
}

absl::StatusOr<std::string> QuorumMember::Write(std::string record, const WriteOptions& options) {
  return node()->Write(std::move(record), options);
}

void QuorumMember::Write(std::string record, const WriteOptions& options, WriteDone done) {
  node()->Write(std::move(record), options, std::move(done));
}

absl::StatusOr<WriteResults> QuorumMember::WriteAll(std::vector<std::string> records, const WriteOptions& options) {
  return node()->WriteAll(std::move(records), options);
}

void QuorumMember::WriteAll(std::vector<std::string> records, const WriteOptions& options, WriteAllDone done) {
  node()->WriteAll(std::move(records), options, std::move(done));
}

absl::StatusOr<std::string> QuorumMember::Write(std::string record, absl::Duration timeout) {
  return Write(std::move(record), WriteOptions{.timeout = timeout});
}

void QuorumMember::Write(std::string record, internal::WriteCallback done, absl::Duration timeout) {
  Write(std::move(record), WriteOptions{.timeout = timeout}, std::move(done.done));
}

absl::StatusOr<SessionId> QuorumMember::OpenSession(absl::Duration timeout) {
  return AwaitWrite<absl::StatusOr<SessionId>>(*node(), timeout,
                                               [&](auto done) { OpenSession(timeout, std::move(done)); });
}

void QuorumMember::OpenSession(absl::Duration timeout, absl::AnyInvocable<void(absl::StatusOr<SessionId>) &&> done) {
  node()->Write({.timeout = timeout, .id = ProposalId()}, quorum::WithSessionId(std::move(done)));
}

absl::Status QuorumMember::SetMembers(absl::string_view members, VoterChangeOptions options) {
  const absl::StatusOr<std::vector<Voter>> voters = ParseMembers(members);
  if (!voters.ok()) return voters.status();
  return AwaitOutsideCallback<absl::Status>(*node(),
                                            [&](auto done) { node()->SetVoters(*voters, options, std::move(done)); });
}

absl::StatusOr<BackupInfo> QuorumMember::Backup(const std::string& directory, absl::Duration timeout) {
  return AwaitOutsideCallback<absl::StatusOr<BackupInfo>>(
      *node(), [&](auto done) { node()->Backup(directory, timeout, std::move(done)); });
}

absl::StatusOr<ReplicaComparison> QuorumMember::CompareReplicas(absl::Duration timeout) {
  return AwaitOutsideCallback<absl::StatusOr<ReplicaComparison>>(
      *node(), [&](auto done) { node()->CompareReplicas(timeout, std::move(done)); });
}

}  // namespace quorate
