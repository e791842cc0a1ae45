// StatusServer: the routes of an embedded member. They have the paths of a node's (routes.h).
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/endpoint_text.h"
#include "base/problem_list.h"
#include "http/listener.h"
#include "http/responses.h"
#include "net/tls_context.h"
#include "quorate/member_service.h"

namespace quorate {
namespace {

// CMake generates the included file, which holds member_page.html as a string literal.
constexpr char kMemberPage[] =
#include "member_page.inc"
    ;

std::string MemberJson(const QuorumDescription& quorum, const std::string& cluster_name) {
  using Json = nlohmann::json;
  Json status{{"cluster", cluster_name.empty() ? quorum.cluster_id.ToString() : cluster_name},
              {"member", quorum.self.id.value()},
              {"role", std::string(ToString(quorum.role))},
              {"leader", quorum.leader.value()},
              {"epoch", quorum.epoch.value()},
              {"level", quorum.level},
              {"live", WhatBlocks(quorum.problems, Blocks::kLiveness).empty()},
              {"ready", quorum.not_ready.empty()},
              {"in_sync", WhatBlocks(quorum.problems, Blocks::kNextStop).empty()},
              {"log_start", quorum.log_start.value()},
              {"log_end", quorum.log_end.value()},
              {"committed", quorum.high_watermark.value()},
              {"applied", quorum.applied_end.value()},
              {"snapshot", quorum.snapshot.end.value()},
              {"replicas", Json::array()},
              {"problems", Json::array()}};
  for (const bool votes : {true, false}) {
    for (const ReplicaStatus& replica : votes ? quorum.voters : quorum.observers) {
      status["replicas"].push_back(Json{{"id", replica.key.id.value()},
                                        {"votes", votes},
                                        {"address", replica.endpoints.empty() ? "" : replica.endpoints[0].Address()},
                                        {"log_end", replica.log_end.value()}});
    }
  }
  for (const HealthProblem& problem : quorum.problems) {
    status["problems"].push_back(Json{{"kind", problem.kind},
                                      {"message", ReadableText(problem.message)},
                                      {"remedy", problem.remedy},
                                      {"severity", std::string(ToString(problem.severity))}});
  }
  return status.dump(-1, ' ', false, Json::error_handler_t::replace);
}

// Describe waits for neither the disk nor the state machine. If it hangs all the same, the member does nothing at all,
// and a probe that times out is right.
http::Response RouteForMember(const QuorumNode& node, const std::string& cluster_name, const std::string& path) {
  const auto probe = [&node](Blocks which) {
    const std::string causes = WhatBlocks(node.Describe().problems, which);
    return http::HealthResponse(causes.empty() ? absl::OkStatus() : absl::UnavailableError(causes));
  };
  if (path == "/health/live") return probe(Blocks::kLiveness);
  if (path == "/health/ready") return probe(Blocks::kReadiness);
  if (path == "/health/in-sync") return probe(Blocks::kNextStop);
  if (path == "/metrics") return http::MetricsResponse(node.CollectMetrics());
  if (path == "/") return {.content_type = "text/html; charset=utf-8", .body = kMemberPage};
  if (path != "/status.json") return http::UnknownPathResponse();
  return {.content_type = "application/json", .body = MemberJson(node.Describe(), cluster_name)};
}

struct MemberStatusServer final : MemberService {
  explicit MemberStatusServer(std::unique_ptr<http::Listener> running) : listener(std::move(running)) {}
  std::unique_ptr<http::Listener> listener;
};

}  // namespace

MemberService::Factory StatusServer(std::string address, std::optional<TlsOptions> https) {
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
    const auto route = [node = parts.node, name = parts.cluster_name](const http::Request& request) {
      return RouteForMember(*node, name, request.path);
    };
    absl::StatusOr<std::unique_ptr<http::Listener>> listener =
        http::Listener::Start({.bind = *bind, .tls = tls, .log_sink = parts.log_sink}, route, parts.executors);
    if (!listener.ok()) return listener.status();
    parts.log_sink->Write(LogLevel::kInfo, "health", absl::StrCat("event=status_server port=", (*listener)->port()));
    return std::make_unique<MemberStatusServer>(*std::move(listener));
  };
}

}  // namespace quorate
