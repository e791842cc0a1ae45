// File: base/log_levels.h
//
// A node's log, with the levels that an operator has set at run time. Each component of the log is a logger, and
// "root" stands for those without a level of their own. Until a level is set, the wrapped sink decides alone.
//
// Thread-safe.
#ifndef QUORATE_BASE_LOG_LEVELS_H_
#define QUORATE_BASE_LOG_LEVELS_H_

#include <atomic>
#include <cstdint>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "base/mutex.h"
#include "base/recognizable.h"
#include "quorate/log_sink.h"

namespace quorate {

class LogLevels final : public Recognizable<LogLevels, LogSink> {
 public:
  // The level's name by logger. The names are Log4j's, from TRACE to FATAL. nullopt makes a logger follow "root".
  using Changes = std::map<std::string, std::optional<std::string>>;

  explicit LogLevels(std::shared_ptr<LogSink> sink);

  [[nodiscard]] bool Enabled(LogLevel level) const override;
  void Write(LogLevel level, absl::string_view component, absl::string_view line) override;

  // Returns the level in force for each logger.
  [[nodiscard]] std::map<std::string, std::string> Describe() const;
  // Returns Kafka's error if one of the changes is invalid.
  [[nodiscard]] absl::Status Check(const Changes& changes) const;
  // Makes changes that have passed Check. Each is logged, followed by `by`, whatever the levels are.
  void Apply(const Changes& changes, absl::string_view by);

 private:
  using Rank = int8_t;  // an index into the levels' names
  static constexpr Rank kUnset = INT8_MAX;
  // A component that is missing here follows "root".
  static constexpr absl::string_view kLoggers[] = {
      "root", "admin", "audit",  "broker", "controller", "groups", "grpc",   "health",   "journal", "kafka",    "net",
      "node", "oauth", "quorum", "raft",   "server",     "shards", "shares", "snapshot", "storage", "transport"};

  // Returns the number of loggers for an unknown name.
  static size_t IndexOf(absl::string_view logger);
  [[nodiscard]] Rank RankInForce(size_t logger) const;  // kUnset if the wrapped sink decides
  [[nodiscard]] Rank SinkRank() const;

  const std::shared_ptr<LogSink> sink_;
  Mutex changing_;
  std::atomic<Rank> ranks_[std::size(kLoggers)];
  std::atomic<Rank> lowest_{kUnset};  // of `ranks_`
};

}  // namespace quorate

#endif  // QUORATE_BASE_LOG_LEVELS_H_
