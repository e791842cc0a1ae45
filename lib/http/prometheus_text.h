// File: http/prometheus_text.h
//
// Writes metrics in Prometheus's text format, through prometheus-cpp.
//
// Pure functions; any thread.
#ifndef QUORATE_HTTP_PROMETHEUS_TEXT_H_
#define QUORATE_HTTP_PROMETHEUS_TEXT_H_

#include <string>

#include "quorate/metrics.h"

namespace quorate::http {

std::string PrometheusText(const Metrics& metrics);

}  // namespace quorate::http

#endif  // QUORATE_HTTP_PROMETHEUS_TEXT_H_
