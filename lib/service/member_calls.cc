// The calls of a QuorumMember that work on any member. Its QuorumNode does the work.
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorate/blocking.h"
#include "quorate/quorum_member.h"
#include "quorate/status.h"
#include "service/call_errors.h"

namespace quorate {
namespace {

template <typename Result, typename Call>
Result AwaitOutsideCallback(const QuorumNode& node, Call call) {
  if (!node.IsInCallback()) return Await<Result>(std::move(call));
  return MakeError(Reason::kRefused, Outcome::kNotApplied,
                   "a blocking call inside a callback or the state machine would wait for its own thread; use the form "
                   "that takes a callback");
}

// A read changes nothing, so its exception needn't halt the node as that of a callback does.
absl::Status RunReadFunction(absl::AnyInvocable<void()>& read) { return service::RunCaught("the read", read); }

}  // namespace

absl::StatusOr<std::string> QuorumMember::Write(std::string record, absl::Duration timeout) {
  return AwaitOutsideCallback<absl::StatusOr<std::string>>(
      *node(), [&](auto done) { Write(std::move(record), std::move(done), timeout); });
}

void QuorumMember::Write(std::string record, absl::AnyInvocable<void(absl::StatusOr<std::string>) &&> done,
                         absl::Duration timeout) {
  Proposal proposal{.timeout = timeout};
  proposal.records.push_back(std::move(record));
  node()->Write(std::move(proposal), [done = std::move(done)](absl::StatusOr<Proposed> written) mutable {
    if (!done) return;
    if (!written.ok()) return std::move(done)(written.status());
    std::move(done)(std::move(written->results.front()));
  });
}

void QuorumMember::RunRead(absl::AnyInvocable<void()> read, absl::Duration timeout,
                           absl::AnyInvocable<void(absl::Status) &&> done) {
  node()->ReadBarrier(timeout,
                      [read = std::move(read), done = std::move(done)](const absl::StatusOr<Offset>& barrier) mutable {
                        std::move(done)(barrier.ok() ? RunReadFunction(read) : barrier.status());
                      });
}

absl::Status QuorumMember::RunReadAndWait(absl::AnyInvocable<void()> read, absl::Duration timeout) {
  return AwaitOutsideCallback<absl::Status>(*node(),
                                            [&](auto done) { RunRead(std::move(read), timeout, std::move(done)); });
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
