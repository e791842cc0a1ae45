// A log sink that keeps its lines, for tests on one thread.
#ifndef QUORATE_TESTS_BROKER_KEPT_LOG_H_
#define QUORATE_TESTS_BROKER_KEPT_LOG_H_

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "quorate/log_sink.h"

namespace quorate::broker {

class KeptLog final : public LogSink {
 public:
  [[nodiscard]] bool Enabled(LogLevel /*level*/) const override { return true; }
  void Write(LogLevel /*level*/, absl::string_view /*component*/, absl::string_view line) override {
    lines_.emplace_back(line);
  }
  [[nodiscard]] int Count(absl::string_view text) const {
    return static_cast<int>(
        std::ranges::count_if(lines_, [&](const auto& line) { return absl::StrContains(line, text); }));
  }

 private:
  std::vector<std::string> lines_;
};

}  // namespace quorate::broker

#endif  // QUORATE_TESTS_BROKER_KEPT_LOG_H_
