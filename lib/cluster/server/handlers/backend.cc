#include "cluster/server/handlers/backend.h"

#include <algorithm>

#include "absl/time/time.h"
#include "cluster/server/handlers/all.h"
#include "cluster/server/login.h"

namespace quorate::kafka {

CallContext WithTimeout(const Backend& backend, const Call& call, int32_t timeout_ms, int16_t quota_error_since) {
  CallContext context = call.context;
  const absl::Duration timeout = absl::Milliseconds(AdminTimeoutMs(timeout_ms));
  context.deadline = std::min(context.deadline, backend.clock->Now() + timeout);
  context.waits_for_quota = call.version() < quota_error_since;
  return context;
}

void ServeClusterApis(const Backend& backend, ApiTable* table) {
  ServeSasl(table);
  for (const auto serve : kServeClusterFunctions) serve(backend, table);
}

}  // namespace quorate::kafka
