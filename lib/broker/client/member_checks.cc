#include "quorate/member_checks.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/problem_kinds.h"
#include "broker/oauth/issuer_client.h"
#include "broker/oauth/json.h"
#include "cluster/requests/methods.h"
#include "quorate/blocking.h"
#include "quorate/status.h"
#include "quorate/transport_adapters.h"

namespace quorate {
namespace {

// Reads what service/status/status_server.cc or cluster/health/status_json.cc writes.
absl::StatusOr<std::vector<HealthProblem>> FetchMemberProblems(const OAuthEndpoint& page) {
  oauth::IssuerClient client(page);
  if (absl::Status usable = client.status(); !usable.ok()) return usable;
  const absl::StatusOr<oauth::IssuerClient::Document> document = client.Fetch();
  if (!document.ok()) return document.status();
  const oauth::Json status = oauth::ParseObject(document->body);
  const std::optional<double> member = oauth::NumberAt(status.get(), "member");
  const bool is_node = oauth::NumberAt(status.get(), "node").has_value();
  if ((!member.has_value() && !is_node) || !json_is_array(json_object_get(status.get(), "problems"))) {
    return absl::UnknownError(absl::StrCat("the response (HTTP ", document->status, ") isn't a member's status"));
  }
  // A node reports on its whole cluster, so its problems say themselves where they are.
  const std::string where = is_node ? "" : absl::StrCat("member ", *member, ": ");
  std::vector<HealthProblem> problems;
  for (const char* const list : {"problems", "notices"}) {
    const json_t* const listed = json_object_get(status.get(), list);
    for (size_t i = 0; i < json_array_size(listed); ++i) {
      const auto field = [&](const char* name) { return std::string(oauth::TextAt(json_array_get(listed, i), name)); };
      problems.push_back(QuoteProblem(where, {field("kind"), field("message"), field("remedy")}));
      for (const HealthSeverity severity : {HealthSeverity::kNotice, HealthSeverity::kWarning}) {
        if (field("severity") == ToString(severity)) problems.back().severity = severity;
      }
    }
  }
  return problems;
}

}  // namespace

std::vector<HealthProblem> CheckMembers(const std::vector<std::string>& urls, absl::Duration timeout,
                                        const TlsOptions& https) {
  std::vector<HealthProblem> problems;
  const auto add = [&problems](const HealthProblem& problem) {
    if (std::ranges::count(problems, problem.message, &HealthProblem::message) > 0) return;
    const auto is_milder = [&](const HealthProblem& other) { return other.severity < problem.severity; };
    problems.insert(std::find_if(problems.begin(), problems.end(), is_milder), problem);
  };
  if (urls.empty())
    add(MakeProblem("unreachable", "no member was named", "List the address of each member's status server"));
  for (const std::string& url : urls) {
    const char* const scheme = absl::StrContains(url, "://") ? "" : "http://";
    const auto found = FetchMemberProblems(
        {.url = absl::StrCat(scheme, absl::StripSuffix(url, "/"), "/status.json"), .tls = https, .timeout = timeout});
    if (found.ok()) {
      std::for_each(found->begin(), found->end(), add);
    } else {
      const absl::string_view remedy = RemedyForHandshake(found.status().message());
      add(MakeProblem(
          "unreachable", absl::StrCat("no status from ", url, ": ", found.status().message()),
          remedy.empty() ? "Check that the member runs, and that this is the address of its status server" : remedy));
    }
  }
  return problems;
}

absl::StatusOr<ComparisonReport> CompareMembers(const std::vector<Endpoint>& members, absl::Duration timeout,
                                                const std::optional<TlsOptions>& tls, bool use_grpc) {
  const TcpRpcClientOptions options{.call_timeout_max = timeout, .tls = tls};
  const absl::StatusOr<std::unique_ptr<RpcClient>> rpc =
      use_grpc ? NewGrpcRpcClient(options) : NewTcpRpcClient(options);
  if (!rpc.ok()) return rpc.status();
  absl::StatusOr<std::string> response =
      MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "no member was named");
  for (const Endpoint& member : members) {
    response = Await<absl::StatusOr<std::string>>(
        [&](auto done) { (*rpc)->Call(member, requests::kCompareReplicas, "", timeout, std::move(done)); });
    if (ReasonOf(response.status()) != Reason::kUnreachable) break;
  }
  if (!response.ok()) return response.status();
  absl::string_view text = *response;
  const bool all_agree = absl::ConsumePrefix(&text, requests::kReplicasAgree);
  return ComparisonReport{all_agree, std::string(text)};
}

}  // namespace quorate
