#include "base/log_levels.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/guarded_log_sink.h"
#include "base/utf8.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"

namespace quorate {
namespace {

// No line has the level TRACE or FATAL. So the first acts like DEBUG, and the second silences a logger.
constexpr absl::string_view kLevelNames[] = {"TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"};
constexpr int8_t kLevelCount = std::size(kLevelNames);
constexpr size_t kShownNameBytesMax = 200;

int8_t RankOfLevel(LogLevel level) { return static_cast<int8_t>(static_cast<int>(level) + 1); }
int8_t RankOfName(absl::string_view name) {
  return static_cast<int8_t>(std::ranges::find(kLevelNames, name) - std::begin(kLevelNames));
}
std::string ShownLogName(absl::string_view name) { return ReadableText(name.substr(0, kShownNameBytesMax)); }

}  // namespace

LogLevels::LogLevels(std::shared_ptr<LogSink> sink) : sink_(GuardSink(std::move(sink))) {
  for (std::atomic<Rank>& rank : ranks_) rank = kUnset;
}

size_t LogLevels::IndexOf(absl::string_view logger) {
  return static_cast<size_t>(std::ranges::find(kLoggers, logger) - std::begin(kLoggers));
}

LogLevels::Rank LogLevels::RankInForce(size_t logger) const {
  const Rank own = logger < std::size(kLoggers) ? ranks_[logger].load() : kUnset;
  return own == kUnset ? ranks_[0].load() : own;
}

LogLevels::Rank LogLevels::SinkRank() const {
  for (const LogLevel level : {LogLevel::kDebug, LogLevel::kInfo, LogLevel::kWarning, LogLevel::kError}) {
    if (sink_->Enabled(level)) return RankOfLevel(level);
  }
  return kLevelCount - 1;
}

bool LogLevels::Enabled(LogLevel level) const {
  return RankOfLevel(level) >= lowest_ || (ranks_[0] == kUnset && sink_->Enabled(level));
}

void LogLevels::Write(LogLevel level, absl::string_view component, absl::string_view line) {
  if (lowest_ == kUnset) return sink_->Write(level, component, line);
  const Rank rank = RankInForce(IndexOf(component));
  if (rank == kUnset) {
    // Enabled may have said yes because of another logger.
    if (sink_->Enabled(level)) sink_->Write(level, component, line);
  } else if (RankOfLevel(level) >= rank) {
    sink_->WriteAnyLevel(level, component, line);
  }
}

std::map<std::string, std::string> LogLevels::Describe() const {
  std::map<std::string, std::string> levels;
  for (size_t i = 0; i < std::size(kLoggers); ++i) {
    const Rank rank = RankInForce(i);
    levels.emplace(kLoggers[i], kLevelNames[rank == kUnset ? SinkRank() : rank]);
  }
  return levels;
}

absl::Status LogLevels::Check(const Changes& changes) const {
  for (const auto& [logger, level] : changes) {
    if (IndexOf(logger) == std::size(kLoggers)) {
      return MakeKafkaError(kafka_errors::kInvalidConfig,
                            absl::StrCat("Logger ", ShownLogName(logger), " does not exist!"));
    }
    if (!level.has_value()) {
      if (IndexOf(logger) > 0) continue;
      return MakeKafkaError(kafka_errors::kInvalidRequest, "Removing the log level of the root logger is not allowed");
    }
    const std::string refusal = absl::StrCat("Cannot set the log level of ", logger, " to ", ShownLogName(*level));
    const Rank rank = RankOfName(*level);
    if (rank == kLevelCount) {
      return MakeKafkaError(kafka_errors::kInvalidConfig,
                            absl::StrCat(refusal, " as it is not a supported log level. Valid log levels are DEBUG, ",
                                         "ERROR, FATAL, INFO, TRACE, WARN"));
    }
    if (!sink_->CanWriteAnyLevel() && std::max(rank, RankOfLevel(LogLevel::kDebug)) < SinkRank()) {
      return MakeKafkaError(
          kafka_errors::kInvalidConfig,
          absl::StrCat(refusal, " as the application's log takes nothing below ", kLevelNames[SinkRank()]));
    }
  }
  return absl::OkStatus();
}

void LogLevels::Apply(const Changes& changes, absl::string_view by) {
  const MutexLock lock(changing_);
  for (const auto& [logger, level] : changes) {
    ranks_[IndexOf(logger)] = level.has_value() ? RankOfName(*level) : kUnset;
    sink_->WriteAnyLevel(
        LogLevel::kInfo, "admin",
        absl::StrCat("event=log_level_changed logger=", logger, " level=", level.value_or("root"), " ", by));
  }
  Rank lowest = kUnset;
  for (const std::atomic<Rank>& rank : ranks_) lowest = std::min(lowest, rank.load());
  lowest_ = lowest;
}

}  // namespace quorate
