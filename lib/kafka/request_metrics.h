// File: kafka/request_metrics.h
//
// The latencies and sizes of a server's requests, by API. Followers' fetches count apart from consumers'.
//
// Thread-safe.
#ifndef QUORATE_KAFKA_REQUEST_METRICS_H_
#define QUORATE_KAFKA_REQUEST_METRICS_H_

#include <cstddef>
#include <string>
#include <vector>

#include "base/metrics.h"
#include "wire/api.h"

namespace quorate::kafka {

struct ApiMetrics {
  LatencyHistogram duration;
  EventCounter request_bytes;
  EventCounter response_bytes;
};

class RequestMetrics {
 public:
  // `api` is an element of wire::Apis().
  ApiMetrics* Of(const wire::Api& api, bool from_broker) {
    if (from_broker && api.key == wire::ApiKey::kFetch) return &by_api_.back();
    return &by_api_[static_cast<size_t>(&api - wire::Apis().data())];
  }

  // An API appears once it has been used.
  void Collect(MetricsBuilder* out) const {
    for (size_t i = 0; i < by_api_.size(); ++i) {
      const ApiMetrics& api = by_api_[i];
      if (api.request_bytes.value() == 0) continue;
      const MetricLabels labels = {
          {"api", i < wire::Apis().size() ? std::string(wire::Apis()[i].name) : "FollowerFetch"}};
      out->Histogram("quorate_request_duration_seconds",
                     "From a request's arrival to its response, including the time that it asked to wait.",
                     api.duration, labels);
      out->Counter("quorate_request_bytes_total", "Bytes of requests.", api.request_bytes, labels);
      out->Counter("quorate_response_bytes_total", "Bytes of responses.", api.response_bytes, labels);
    }
  }

 private:
  std::vector<ApiMetrics> by_api_ = std::vector<ApiMetrics>(wire::Apis().size() + 1);
};

}  // namespace quorate::kafka

#endif  // QUORATE_KAFKA_REQUEST_METRICS_H_
