// Registers the handlers of the broker layer.
#include "kafka/handlers/all.h"
#include "kafka/handlers/backend.h"

namespace quorate::kafka {

void ServeBrokerApis(const Backend& backend, ApiTable* table) {
  ServeClusterApis(backend, table);
  for (const auto serve : kServeBrokerFunctions) serve(backend, table);
}

}  // namespace quorate::kafka
