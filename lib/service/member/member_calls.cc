// The calls of a QuorumMember that work on any member. Its QuorumNode does the work.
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
#include "service/client/call_errors.h"
#include "service/member/queries.h"

namespace quorate {
namespace {

template <typename Result, typename Call>
Result AwaitOutsideCallback(const QuorumNode& node, Call call) {
  if (!node.IsInCallback()) return Await<Result>(std::move(call));
  return MakeError(Reason::kRefused, Outcome::kNotApplied,
                   "a blocking call inside a callback or the state machine would wait for its own thread; use the form "
                   "that takes a callback");
}

void BeginRead(QuorumNode& node, absl::AnyInvocable<void()> read, absl::Duration timeout,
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

// Keeps its timeout while the apply thread hangs. But it waits for a `read` that has begun, which uses the caller's
// stack.
absl::Status AwaitRead(QuorumNode& node, absl::AnyInvocable<void()> read, absl::Duration timeout) {
  constexpr absl::Duration kForNodesOwnError = absl::Milliseconds(500);  // which names the cause
  const auto is_claimed = std::make_shared<std::atomic<bool>>(false);
  const auto claim = [is_claimed] { return !is_claimed->exchange(true); };
  Awaited<absl::Status> result;
  BeginRead(node, std::move(read), timeout, claim, result.Callback());
  const absl::Duration wait = std::clamp(timeout, absl::ZeroDuration(), absl::Hours(24 * 365)) + kForNodesOwnError;
  return !result.WaitFor(wait) && claim() ? service::QueryIsLate() : result.Take();
}

}  // namespace

absl::StatusOr<std::string> QuorumMember::Write(std::string record, const WriteOptions& options) {
  using Result = absl::StatusOr<std::string>;
  // The result comes from the apply thread, which may hang. The node's own error gets a head start.
  const auto write = [&]() -> Result {
    Awaited<Result> result;
    Write(std::move(record), options, result.Callback());
    const absl::Duration wait = std::clamp(options.timeout, absl::ZeroDuration(), absl::Hours(24 * 365));
    if (result.WaitFor(wait + absl::Milliseconds(500))) return result.Take();
    return MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                     "the write's deadline passed while this member's state machine, or a callback, held its thread");
  };
  return AwaitOutsideCallback<Result>(*node(), [&](auto done) { std::move(done)(write()); });
}

void QuorumMember::Write(std::string record, const WriteOptions& options, WriteDone done) {
  Proposal proposal{
      .timeout = options.timeout, .host_version = options.host_version, .frees_space = options.frees_space};
  proposal.records.push_back(std::move(record));
  node()->Write(std::move(proposal), service::WithOneResult(std::move(done)));
}

absl::StatusOr<std::string> QuorumMember::Write(std::string record, absl::Duration timeout) {
  return Write(std::move(record), WriteOptions{.timeout = timeout});
}

void QuorumMember::Write(std::string record, WriteDone done, absl::Duration timeout) {
  Write(std::move(record), WriteOptions{.timeout = timeout}, std::move(done));
}

void QuorumMember::RunRead(absl::AnyInvocable<void()> read, absl::Duration timeout,
                           absl::AnyInvocable<void(absl::Status) &&> done) {
  BeginRead(*node(), std::move(read), timeout, nullptr, std::move(done));
}

absl::Status QuorumMember::RunReadAndWait(absl::AnyInvocable<void()> read, absl::Duration timeout) {
  return AwaitOutsideCallback<absl::Status>(
      *node(), [&](auto done) { std::move(done)(AwaitRead(*node(), std::move(read), timeout)); });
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
