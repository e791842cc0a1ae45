#include "cli/server/spdlog_sink.h"

#include <spdlog/sinks/ansicolor_sink.h>
#include <spdlog/spdlog.h>

#include <array>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/text.h"

namespace quorate::cli {

namespace {

constexpr std::array<spdlog::level::level_enum, 4> kLevels = {spdlog::level::debug, spdlog::level::info,
                                                              spdlog::level::warn, spdlog::level::err};
constexpr std::array<const char*, 4> kNames = {"DEBUG", "INFO", "WARN", "ERROR"};
constexpr std::array<const char*, 4> kPriorities = {"<7>", "<6>", "<4>", "<3>"};

class SpdlogSink final : public LogSink {
 public:
  SpdlogSink(LogLevel level, bool for_journal)
      : level_(level),
        for_journal_(for_journal),
        logger_("quorate", std::make_shared<spdlog::sinks::ansicolor_stderr_sink_mt>()) {
    // The level's name is part of the text: spdlog spells it in lower case, and Kafka doesn't.
    logger_.set_pattern(for_journal ? "%v" : "[%Y-%m-%d %H:%M:%S,%e] %^%v%$");
    logger_.set_level(spdlog::level::debug);
    logger_.flush_on(spdlog::level::debug);
  }

  [[nodiscard]] bool Enabled(LogLevel level) const override { return level >= level_; }
  void Write(LogLevel level, absl::string_view component, absl::string_view line) override {
    if (Enabled(level)) WriteAnyLevel(level, component, line);
  }

  [[nodiscard]] bool CanWriteAnyLevel() const override { return true; }
  void WriteAnyLevel(LogLevel level, absl::string_view component, absl::string_view line) override {
    const size_t index = static_cast<size_t>(level);
    const std::string text =
        absl::StrCat(for_journal_ ? kPriorities[index] : "", kNames[index], " [", component, "] ", ReadableText(line));
    logger_.log(kLevels[index], spdlog::string_view_t(text));
  }

 private:
  const LogLevel level_;
  const bool for_journal_;
  spdlog::logger logger_;
};

}  // namespace

std::shared_ptr<LogSink> NewStderrLogSink(LogLevel level, bool for_journal) {
  return std::make_shared<SpdlogSink>(level, for_journal);
}

}  // namespace quorate::cli
