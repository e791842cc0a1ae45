#include "cli/server/grpc_log.h"

#include <grpc/support/log.h>
#if __has_include(<grpcpp/version_info.h>)
#include <grpcpp/version_info.h>
#endif

#include <cstddef>
#include <mutex>
#include <utility>

#include "absl/strings/str_cat.h"

// From release 1.65 on, gRPC logs through Abseil, and has no hook of its own.
#if !defined(GRPC_CPP_VERSION_MINOR) || (GRPC_CPP_VERSION_MAJOR == 1 && GRPC_CPP_VERSION_MINOR < 65)
#define QUORATE_GRPC_HAS_LOG_HOOK
#elif defined(QUORATE_CLI_HAS_ABSEIL_LOG)
#define QUORATE_GRPC_LOGS_THROUGH_ABSEIL
#include "absl/log/globals.h"
#include "absl/log/initialize.h"
#include "absl/log/log_entry.h"
#include "absl/log/log_sink.h"
#include "absl/log/log_sink_registry.h"
#include "quorate/text.h"
#endif

namespace quorate::cli {
namespace {

struct GrpcLogRoute {
  std::mutex mutex;
  std::weak_ptr<LogSink> sink;
};

// The object is never destroyed, because gRPC's threads may log while the process exits.
GrpcLogRoute& TheGrpcLogRoute() {
  static auto* const route = new GrpcLogRoute();
  return *route;
}

// gRPC calls it an error if a peer misbehaves, although the node is unharmed. So an error becomes a warning.
[[maybe_unused]] void WriteGrpcMessage(LogLevel level, absl::string_view file, int line, absl::string_view text) {
  constexpr size_t kMessageBytesMax = 1000;
  std::shared_ptr<LogSink> sink;
  {
    const std::lock_guard<std::mutex> lock(TheGrpcLogRoute().mutex);
    sink = TheGrpcLogRoute().sink.lock();
  }
  if (sink == nullptr) return;
  sink->Write(level, "grpc",
              absl::StrCat("event=grpc_message source=", file.substr(file.rfind('/') + 1), ":", line,
                           " text=", QuotedText(text.substr(0, kMessageBytesMax))));
}

#ifdef QUORATE_GRPC_LOGS_THROUGH_ABSEIL
class AbseilGrpcSink final : public absl::LogSink {
 public:
  void Send(const absl::LogEntry& entry) override {
    const LogLevel level = entry.log_severity() > absl::LogSeverity::kInfo ? LogLevel::kWarning
                           : entry.verbosity() > 0                         ? LogLevel::kDebug
                                                                           : LogLevel::kInfo;
    WriteGrpcMessage(level, entry.source_filename(), entry.source_line(), entry.text_message());
  }
};

void HookGrpcLog() {
  // Until it is initialized, Abseil writes everything to stderr.
  absl::InitializeLog();
  absl::SetStderrThreshold(absl::LogSeverityAtLeast::kFatal);
  static auto* const sink = new AbseilGrpcSink();
  absl::AddLogSink(sink);
}
#elif defined(QUORATE_GRPC_HAS_LOG_HOOK)
void HookGrpcLog() {
  gpr_set_log_function([](gpr_log_func_args* args) {
    const LogLevel level = args->severity == GPR_LOG_SEVERITY_ERROR  ? LogLevel::kWarning
                           : args->severity == GPR_LOG_SEVERITY_INFO ? LogLevel::kInfo
                                                                     : LogLevel::kDebug;
    WriteGrpcMessage(level, args->file, args->line, args->message);
  });
}
#else
void HookGrpcLog() {}
#endif

}  // namespace

void RouteGrpcLog(std::weak_ptr<LogSink> sink) {
  static std::once_flag hooked;
  std::call_once(hooked, HookGrpcLog);
  const std::lock_guard<std::mutex> lock(TheGrpcLogRoute().mutex);
  TheGrpcLogRoute().sink = std::move(sink);
}

}  // namespace quorate::cli
