// Registers the handlers of the broker layer.
#include "broker/handlers/all.h"
#include "cluster/server/handlers/backend.h"

namespace quorate::kafka {

void ServeBrokerApis(const Backend& backend, ApiTable* table) {
  ServeClusterApis(backend, table);
  for (const auto serve : kServeBrokerFunctions) serve(backend, table);
}

}  // namespace quorate::kafka
