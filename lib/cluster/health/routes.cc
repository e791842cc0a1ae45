#include "cluster/health/routes.h"

#include <string>

#include "net/http/responses.h"

namespace quorate::http {
namespace {

// CMake generates the included file, which holds status_page.html as a string literal.
constexpr char kStatusPage[] =
#include "status_page.inc"
    ;

std::string Parameter(const Request& request, const std::string& name) {
  const auto found = request.query.find(name);
  return found == request.query.end() ? "" : found->second;
}

Response InSyncResponse(const Sources& sources, const std::string& scope) {
  if (scope == "node") return HealthResponse(sources.in_sync(SyncScope::kNode));
  if (scope.empty() || scope == "cluster") return HealthResponse(sources.in_sync(SyncScope::kCluster));
  return {.status = 400, .body = "The scopes are cluster and node.\n"};
}

}  // namespace

Response Route(const Sources& sources, const Request& request) {
  if (request.path == "/health/live") return HealthResponse(sources.live());
  if (request.path == "/health/ready") return HealthResponse(sources.ready());
  if (request.path == "/health/in-sync") return InSyncResponse(sources, Parameter(request, "scope"));
  if (request.path == "/") return {.content_type = "text/html; charset=utf-8", .body = kStatusPage};
  if (request.path == "/metrics") return MetricsResponse(sources.metrics());
  if (request.path == "/status.json") {
    return {.content_type = "application/json",
            .body = StatusJson(sources.snapshot(), Parameter(request, "filter"), Parameter(request, "topic"))};
  }
  return UnknownPathResponse();
}

}  // namespace quorate::http
