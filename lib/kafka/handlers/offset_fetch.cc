// OffsetFetch: returns the committed offsets of one or several groups. groups/committed_offsets.cc does the work.
#include <utility>

#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {
namespace {

constexpr int16_t kOffsetFetchVersionWithSeveralGroups = 8;

}  // namespace

void ServeOffsetFetch(const Backend& backend, ApiTable* table) {
  using wire::OffsetFetchRequest;
  using wire::OffsetFetchResponse;
  table->Serve<OffsetFetchRequest, OffsetFetchResponse>(
      {}, [backend](const Call& call, OffsetFetchRequest request, Reply<OffsetFetchResponse> reply) {
        if (call.version() < kOffsetFetchVersionWithSeveralGroups) {
          return RouteOne<OffsetFetchResponse>(backend, call, std::move(request), std::move(reply));
        }
        RouteEach(backend, call, std::move(request), &OffsetFetchRequest::groups, &OffsetFetchResponse::groups,
                  std::move(reply));
      });
}

}  // namespace quorate::kafka
