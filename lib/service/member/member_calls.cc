// The calls of a QuorumMember that work on any member. Its QuorumNode does the work.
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

void service::BeginWrite(QuorumNode& node, std::string record, const WriteOptions& options, WriteDone done) {
  Proposal proposal{.expected_epoch = options.expected_epoch,
                    .timeout = options.timeout,
                    .host_version = options.host_version,
                    .id = options.id,
                    .frees_space = options.frees_space};
  proposal.records.push_back(std::move(record));
  node.Write(std::move(proposal), WithOneResult(std::move(done)));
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

absl::StatusOr<std::string> QuorumMember::Write(std::string record, const WriteOptions& options) {
  return AwaitWrite<absl::StatusOr<std::string>>(
      *node(), options.timeout, [&](auto done) { Write(std::move(record), options, std::move(done)); });
}

void QuorumMember::Write(std::string record, const WriteOptions& options, WriteDone done) {
  service::BeginWrite(*node(), std::move(record), options, std::move(done));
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

void QuorumMember::RunRead(absl::AnyInvocable<void()> read, absl::Duration timeout,
                           absl::AnyInvocable<void(absl::Status) &&> done) {
  service::BeginRead(*node(), std::move(read), timeout, nullptr, std::move(done));
}

absl::Status QuorumMember::RunReadAndWait(absl::AnyInvocable<void()> read, absl::Duration timeout) {
  return AwaitRead(*node(), std::move(read), timeout);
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
