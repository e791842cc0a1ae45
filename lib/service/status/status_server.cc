// StatusServer: the routes of an embedded member or a host. They have the paths of a node's (routes.h).
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/endpoint_text.h"
#include "base/probes.h"
#include "base/problem_list.h"
#include "net/http/listener.h"
#include "net/http/responses.h"
#include "net/tls_context.h"
#include "quorate/member_service.h"
#include "quorate/quorum_host.h"

namespace quorate {
namespace {

// CMake generates the included file, which holds member_page.html as a string literal.
constexpr char kMemberPage[] =
#include "base/utf8.h"
#include "member_page.inc"
    ;

using PageJson = nlohmann::json;

std::string WithProblems(PageJson status, const std::vector<HealthProblem>& problems, const absl::Status& in_sync) {
  status["live"] = WhatBlocks(problems, Blocks::kLiveness).empty();
  status["ready"] = WhatBlocks(problems, Blocks::kReadiness).empty();
  status["in_sync"] = in_sync.ok();
  status["problems"] = PageJson::array();
  for (const HealthProblem& problem : problems) {
    status["problems"].push_back(PageJson{{"kind", problem.kind},
                                          {"message", ReadableText(problem.message)},
                                          {"remedy", problem.remedy},
                                          {"severity", std::string(ToString(problem.severity))}});
  }
  return JsonText(status);
}

std::string PageData(const QuorumNode& node, const std::string& cluster_name) {
  const QuorumDescription quorum = node.Describe();
  PageJson status{{"cluster", cluster_name.empty() ? quorum.cluster_id.ToString() : cluster_name},
                  {"member", quorum.self.id.value()},
                  {"role", std::string(ToString(quorum.role))},
                  {"leader", quorum.leader.value()},
                  {"epoch", quorum.epoch.value()},
                  {"level", quorum.level},
                  {"log_start", quorum.log_start.value()},
                  {"log_end", quorum.log_end.value()},
                  {"committed", quorum.high_watermark.value()},
                  {"applied", quorum.applied_end.value()},
                  {"snapshot", quorum.snapshot.end.value()},
                  {"replicas", PageJson::array()}};
  for (const bool votes : {true, false}) {
    for (const ReplicaStatus& replica : votes ? quorum.voters : quorum.observers) {
      status["replicas"].push_back(
          PageJson{{"id", replica.key.id.value()},
                   {"votes", votes},
                   {"address", replica.endpoints.empty() ? "" : replica.endpoints[0].Address()},
                   {"log_end", replica.log_end.value()}});
    }
  }
  return WithProblems(std::move(status), quorum.problems, node.WaitUntilInSync(absl::ZeroDuration()));
}

std::string PageData(QuorumHost& subject, const std::string& cluster_name) {
  const HostDescription host = subject.Describe();
  PageJson status{{"cluster", cluster_name},     {"member", host.id.value()},
                  {"level", host.level},         {"groups", host.groups},
                  {"open", host.open},           {"leaders", host.leaders},
                  {"asleep", host.asleep},       {"memory_bytes", host.memory_bytes},
                  {"log_bytes", host.log_bytes}, {"log_disk_bytes", host.log_disk_bytes},
                  {"peers", PageJson::array()}};
  for (const PeerHostStatus& peer : host.peers) {
    status["peers"].push_back(PageJson{{"id", peer.id.value()},
                                       {"address", peer.endpoint.Address()},
                                       {"up", peer.up},
                                       {"draining", peer.draining},
                                       {"sick", peer.sick},
                                       {"leaders", peer.leaders}});
  }
  return WithProblems(std::move(status), subject.Health().problems, subject.WaitUntilInSync(absl::ZeroDuration()));
}

std::vector<HealthProblem> ProblemsFor(const QuorumNode& node, Blocks /*probe*/) { return node.Describe().problems; }

// No group ends a host's liveness, so that probe needn't wait for thousands of them.
std::vector<HealthProblem> ProblemsFor(const QuorumHost& host, Blocks probe) {
  return probe == Blocks::kLiveness ? host.Describe().problems : host.Health().problems;
}

// Describe waits for neither the disk nor the state machine. If it hangs all the same, the member does nothing at all,
// and a probe that times out is right.
template <typename NodeOrHost>
http::Response RouteForMember(NodeOrHost& node, const std::string& cluster_name, const std::string& path) {
  const auto probe = [&node](Blocks which) {
    return http::HealthResponse(ProbeResult(ProblemsFor(node, which), which));
  };
  if (path == "/health/live") return probe(Blocks::kLiveness);
  if (path == "/health/ready") return probe(Blocks::kReadiness);
  if (path == "/health/in-sync") return http::HealthResponse(node.WaitUntilInSync(absl::ZeroDuration()));
  if (path == "/metrics") return http::MetricsResponse(node.CollectMetrics());
  if (path == "/") return {.content_type = "text/html; charset=utf-8", .body = kMemberPage};
  if (path != "/status.json") return http::UnknownPathResponse();
  return {.content_type = "application/json", .body = PageData(node, cluster_name)};
}

struct MemberStatusServer final : MemberService {
  explicit MemberStatusServer(std::unique_ptr<http::Listener> running) : listener(std::move(running)) {}
  std::unique_ptr<http::Listener> listener;
};

}  // namespace

MemberService::Factory StatusServer(std::string address, std::optional<TlsOptions> https) {
  // A browser would ask its user to choose a certificate, for which this port has no use.
  if (https.has_value() && https->client_auth == TlsClientAuth::kUnset) https->client_auth = TlsClientAuth::kNone;
  return [address = std::move(address), https = std::move(https)](
             const MemberService::Parts& parts) -> absl::StatusOr<std::unique_ptr<MemberService>> {
    if (parts.serve_status != nullptr) {
      parts.serve_status(address, https);
      return std::make_unique<MemberService>();
    }
    const absl::StatusOr<Endpoint> bind = ParseAddress(address, /*may_be_any=*/true);
    const std::shared_ptr<net::TlsContext> tls = net::TlsContext::Of(https, parts.log_sink);
    if (const absl::Status bad = bind.ok() && tls != nullptr ? tls->CheckServer() : bind.status(); !bad.ok()) {
      return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, absl::StrCat("StatusServer: ", bad.message()));
    }
    const auto route = [node = parts.node, host = parts.host, name = parts.cluster_name](const http::Request& request) {
      return host != nullptr ? RouteForMember(*host, name, request.path) : RouteForMember(*node, name, request.path);
    };
    absl::StatusOr<std::unique_ptr<http::Listener>> listener =
        http::Listener::Start({.bind = *bind, .tls = tls, .log_sink = parts.log_sink}, route, parts.executors);
    if (!listener.ok()) return listener.status();
    parts.log_sink->Write(LogLevel::kInfo, "health", absl::StrCat("event=status_server port=", (*listener)->port()));
    return std::make_unique<MemberStatusServer>(*std::move(listener));
  };
}

}  // namespace quorate
