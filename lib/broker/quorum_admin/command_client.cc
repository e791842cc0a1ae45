// MemberAdminClient.
#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/problem_kinds.h"
#include "base/utf8.h"
#include "broker/quorum_admin/command_wire.h"
#include "quorate/blocking.h"
#include "quorate/member_admin.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "quorate/transport_adapters.h"
#include "quorum/writes/call_rules.h"

namespace quorate {
namespace commands {
namespace {

constexpr absl::Duration kCommandPause = absl::Milliseconds(50);
// Below the limit that a port sets for one call by default.
constexpr absl::Duration kChangeSliceMax = absl::Seconds(50);

// Another server, or the same one a moment later, may do better.
bool IsPassing(const absl::Status& failure) {
  using enum Reason;
  constexpr Reason kPassing[] = {kNotLeader,     kNoLeader,         kLeaderNotReady, kLeadershipLost,
                                 kUnreachable,   kDeadlineExceeded, kOverloaded,     kShuttingDown,
                                 kChangePending, kNotCaughtUp,      kUnsafeChange,   kHalted};
  return std::ranges::count(kPassing, ReasonOf(failure)) > 0;
}

bool IsBetterList(const MemberList& one, const MemberList& other) {
  const auto rank = [](const MemberList& list) {
    return std::tuple(list.generation, list.leader == list.source, list.leader != kNoNode, list.voters.size());
  };
  return rank(one) > rank(other);
}

absl::Status CheckNewDirectory(FileSystem* files, const std::string& directory) {
  absl::StatusOr<std::vector<std::string>> names = files->List(directory);
  if (!names.ok()) return absl::IsNotFound(names.status()) ? absl::OkStatus() : names.status();
  std::erase(*names, "lost+found");
  if (names->empty()) return absl::OkStatus();
  return MakeError(Reason::kRefused, Outcome::kNotApplied,
                   absl::StrCat(directory, " isn't empty: give each backup a new directory"));
}

class CommandClient final : public MemberAdminClient {
 public:
  CommandClient(MemberAdminOptions options, std::unique_ptr<RpcClient> rpc)
      : options_(std::move(options)), rpc_(std::move(rpc)) {}

  absl::StatusOr<bool> IsHost() override {
    const absl::StatusOr<Answer> answer = AskAny(kIdentify, {});
    if (!answer.ok()) return answer.status();
    return answer->response.is_host;
  }

  std::vector<HealthProblem> CheckHealth() override {
    std::vector<HealthProblem> problems;
    for (const Endpoint& server : options_.servers) {
      const absl::StatusOr<Response> response = Ask(server, kListProblems, {}, options_.timeout);
      if (!response.ok()) {
        const absl::string_view cause = response.status().message();
        const absl::string_view remedy = RemedyForHandshake(cause);
        problems.push_back(
            MakeProblem("unreachable", ReadableText(absl::StrCat("no status from ", server.Address(), ": ", cause)),
                        remedy.empty() ? "Check that the process runs, and lets this caller describe it" : remedy));
        continue;
      }
      for (const HealthProblem& problem : response->problems) {
        problems.push_back(QuoteProblem(absl::StrCat("member ", response->id.value(), ": "),
                                        {ReadableText(problem.kind), ReadableText(problem.message),
                                         ReadableText(problem.remedy), problem.severity}));
      }
    }
    std::ranges::stable_sort(problems, std::greater(), &HealthProblem::severity);
    return problems;
  }

  absl::StatusOr<std::vector<MemberList>> List(ClusterId group) override {
    std::map<ClusterId, MemberList> best;
    absl::Status failure;
    bool has_answer = false;
    for (const Endpoint& server : options_.servers) {
      const absl::Status listed = ListAt(server, group, &best);
      has_answer |= listed.ok();
      failure.Update(listed);
    }
    if (!has_answer) return failure;
    if (best.empty() && !group.is_zero()) {
      return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                       absl::StrCat("none of the hosts that answer has the group ", group.ToString(),
                                    " open: check its name, and name all hosts as servers"));
    }
    std::vector<MemberList> lists;
    lists.reserve(best.size());
    for (auto& [id, list] : best) lists.push_back(std::move(list));
    return lists;
  }

  absl::Status SetMembers(const std::vector<Voter>& voters, VoterChangeOptions options, ClusterId group) override {
    if (options.timeout <= absl::ZeroDuration() || options.timeout == absl::InfiniteDuration())
      return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "the timeout must be positive and finite");
    const Instant deadline = SystemClock()->Now() + options.timeout;
    const absl::StatusOr<uint32_t> generation = NewestGeneration(group);
    if (!generation.ok()) return generation.status();
    const Request request{.group = group, .generation = *generation, .dry_run = options.dry_run, .voters = voters};
    Endpoint server = options_.servers.front();
    absl::Status obstacle = MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied, "the change isn't complete");
    bool may_have_changed = false;
    for (size_t failures = 0; SystemClock()->Now() < deadline;) {
      const absl::Duration slice = std::clamp(deadline - SystemClock()->Now(), absl::Milliseconds(10), kChangeSliceMax);
      const absl::StatusOr<Response> response = Ask(server, kSetMembers, request, slice);
      if (response.ok() && !response->has_more) return absl::OkStatus();
      may_have_changed |= response.ok() || OutcomeOf(response.status()) == Outcome::kUnknown;
      if (response.ok()) continue;
      // The last attempt gets only the rest of the time, which may be too short to meet the obstacle again.
      if (failures++ == 0 || slice >= absl::Seconds(1) || !IsPassing(response.status())) obstacle = response.status();
      if (!IsPassing(response.status()) || (options.dry_run && failures > 2 * options_.servers.size())) break;
      const std::optional<LeaderHint> hint = LeaderHintFrom(response.status());
      const bool follows = !group.is_zero() && hint.has_value() && !hint->endpoint.host.empty();
      server = follows ? hint->endpoint : options_.servers[failures % options_.servers.size()];
      absl::SleepFor(kCommandPause);
    }
    return quorum::WithOutcome(obstacle, may_have_changed ? Outcome::kUnknown : Outcome::kNotApplied);
  }

  absl::StatusOr<BackupInfo> BackUp(const std::string& directory, ClusterId group, absl::Duration timeout) override {
    const Instant deadline = SystemClock()->Now() + std::min(timeout, absl::Hours(24));
    FileSystem* const files = options_.files;
    if (absl::Status fresh = CheckNewDirectory(files, directory); !fresh.ok()) return fresh;
    const absl::StatusOr<uint32_t> generation = NewestGeneration(group);
    if (!generation.ok()) return generation.status();
    const auto begun = AskAny(kBeginBackup, {.group = group, .generation = *generation});
    if (!begun.ok()) return begun.status();
    for (Request request{.backup = begun->response.backup}; SystemClock()->Now() < deadline;) {
      const absl::StatusOr<Response> response = Ask(begun->server, kReadBackup, request, options_.timeout);
      if (!response.ok()) return response.status();
      if (response->has_more) {
        absl::SleepFor(kCommandPause);
        continue;
      }
      const absl::Status written = quorum::WriteBackupPart(files, directory, request.position, response->part);
      if (!written.ok()) return written;
      if (response->part.manifest.has_value()) return VerifyBackup(directory, files);
      request.position += response->part.state.size();
    }
    return MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied, "the backup isn't complete in time");
  }

 private:
  struct Answer {
    Endpoint server;
    Response response;
  };

  absl::StatusOr<Response> Ask(const Endpoint& server, const char* method, const Request& request,
                               absl::Duration timeout) {
    const auto bytes = Await<absl::StatusOr<std::string>>(
        [&](auto done) { rpc_->Call(server, method, Encode(request), timeout, std::move(done)); });
    if (!bytes.ok()) return bytes.status();
    return DecodeResponse(*bytes);
  }

  // Any server's refusal says more than another's silence.
  absl::StatusOr<Answer> AskAny(const char* method, const Request& request) {
    absl::Status failure;
    for (const Endpoint& server : options_.servers) {
      absl::StatusOr<Response> response = Ask(server, method, request, options_.timeout);
      if (response.ok()) return Answer{server, *std::move(response)};
      if (!IsPassing(response.status())) return response.status();
      if (failure.ok() || ReasonOf(failure) == Reason::kUnreachable) failure = response.status();
    }
    return failure;
  }

  absl::Status ListAt(const Endpoint& server, ClusterId group, std::map<ClusterId, MemberList>* best) {
    for (Request request{.group = group, .lists_following = group.is_zero()};;) {
      const absl::StatusOr<Response> response = Ask(server, kListMembers, request, options_.timeout);
      if (!response.ok()) return response.status();
      for (const MemberList& list : response->lists) {
        MemberList& known = best->try_emplace(list.group, list).first->second;
        if (IsBetterList(list, known)) known = list;
      }
      if (!response->has_more || response->lists.empty() || response->lists.back().group <= request.group) return {};
      request.group = response->lists.back().group;
    }
  }

  // A restored group begins on one host, while the others still run its predecessor.
  absl::StatusOr<uint32_t> NewestGeneration(ClusterId group) {
    if (group.is_zero()) return 0;
    const absl::StatusOr<std::vector<MemberList>> lists = List(group);
    if (!lists.ok()) return lists.status();
    return lists->front().generation;
  }

  const MemberAdminOptions options_;
  const std::unique_ptr<RpcClient> rpc_;
};

}  // namespace
}  // namespace commands

absl::StatusOr<std::unique_ptr<MemberAdminClient>> MemberAdminClient::Create(MemberAdminOptions options) {
  if (options.servers.empty() || options.timeout <= absl::ZeroDuration() || options.timeout == absl::InfiniteDuration())
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "it needs a server, and a positive, finite timeout");
  if (options.files == nullptr) options.files = PosixFileSystem();
  absl::StatusOr<std::unique_ptr<RpcClient>> rpc = NewTcpRpcClient({.tls = options.tls});
  if (!rpc.ok()) return rpc.status();
  return std::make_unique<commands::CommandClient>(std::move(options), *std::move(rpc));
}

}  // namespace quorate
