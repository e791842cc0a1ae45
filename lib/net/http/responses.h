// File: net/http/responses.h
//
// The responses that a node's and a member's routes have in common. Any thread may call the functions.
#ifndef QUORATE_NET_HTTP_RESPONSES_H_
#define QUORATE_NET_HTTP_RESPONSES_H_

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/utf8.h"
#include "net/http/responder.h"
#include "quorate/metrics.h"

namespace quorate::http {

inline Response HealthResponse(const absl::Status& status) {
  if (status.ok()) return {.body = "ok\n"};
  return {.status = 503, .body = absl::StrCat(ReadableText(status.message()), "\n")};
}

inline Response MetricsResponse(const Metrics& metrics) {
  return {.content_type = "text/plain; version=0.0.4; charset=utf-8", .body = PrometheusText(metrics)};
}

inline Response UnknownPathResponse() {
  return {.status = 404,
          .body = "The paths are /, /status.json, /metrics, /health/live, /health/ready and /health/in-sync.\n"};
}

}  // namespace quorate::http

#endif  // QUORATE_NET_HTTP_RESPONSES_H_
