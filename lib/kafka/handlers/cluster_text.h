// The cluster id as the operator typed it. A node that was formatted with a text id puts it among its properties, under
// a name that no configuration key has.
#ifndef QUORATE_KAFKA_HANDLERS_CLUSTER_TEXT_H_
#define QUORATE_KAFKA_HANDLERS_CLUSTER_TEXT_H_

#include <string>

#include "kafka/handlers/backend.h"

namespace quorate::kafka {

inline constexpr char kClusterIdProperty[] = "cluster.id";

inline std::string ClusterText(const Backend& backend) {
  if (backend.properties != nullptr) {
    const auto text = backend.properties->find(kClusterIdProperty);
    if (text != backend.properties->end()) return text->second;
  }
  return backend.cluster_id.ToString();
}

}  // namespace quorate::kafka

#endif  // QUORATE_KAFKA_HANDLERS_CLUSTER_TEXT_H_
