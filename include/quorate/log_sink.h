// File: quorate/log_sink.h
//
// Where a node's log lines go. A node logs only to the sink that you pass, and nowhere if you pass none. One line is
// one event, as key=value pairs: "event=become_leader epoch=7 offset=42".
//
// Two parts of the library take no sink, and write to stderr: a ProposalClient, if one of its callbacks throws, and the
// conformance tests (quorate/testing/conformance_options.h).
#ifndef QUORATE_LOG_SINK_H_
#define QUORATE_LOG_SINK_H_

#include <cstdint>
#include <memory>

#include "absl/strings/string_view.h"
#include "quorate/language.h"

namespace quorate {

enum class LogLevel : uint8_t { kDebug, kInfo, kWarning, kError };

// Thread-safe. Write must not block for long and must not call back into quorate.
// It runs on any of a node's threads. If it throws, the line is lost. If it hangs, the node stops working until it
// returns, except for a QuorumHost and a ClusterMember with state machines or `kafka`: those queue 3 MiB of lines, and
// drop the rest.
class LogSink {
 public:
  virtual ~LogSink() = default;
  [[nodiscard]] virtual bool Enabled(LogLevel level) const = 0;
  // `component` is the room that speaks: "raft", "storage", "controller".
  virtual void Write(LogLevel level, absl::string_view component, absl::string_view line) = 0;

  // An operator can change a node's log levels at run time. To let them ask for more than Enabled allows, return true,
  // and make WriteAnyLevel write every line that it gets.
  [[nodiscard]] virtual bool CanWriteAnyLevel() const { return false; }
  virtual void WriteAnyLevel(LogLevel level, absl::string_view component, absl::string_view line) {
    Write(level, component, line);
  }
};

// Swallows everything.
std::shared_ptr<LogSink> NullLogSink();

}  // namespace quorate

#endif  // QUORATE_LOG_SINK_H_
