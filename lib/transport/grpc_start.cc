#include "transport/grpc_start.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/threads.h"
#include "quorate/status.h"

namespace quorate::transport {
namespace {

std::atomic<int> grpc_uses{0};

// For the pollers, their wake-ups, a resolver and the first connection, with a margin.
constexpr size_t kGrpcStartDescriptors = 16;

// gRPC 1.51 starts a pool for its event engine, one for callbacks, and a few threads for timers and jobs.
size_t GrpcStartThreads() {
  const unsigned cores = std::thread::hardware_concurrency();
  return std::clamp(cores, 2u, 32u) + std::clamp(cores / 2, 2u, 16u) + 8;
}

// Both return the system's error, or an empty string.
std::string TryDescriptors(size_t count) {
  std::vector<int> taken;
  std::string error;
  while (taken.size() < count && error.empty()) {
    const int descriptor = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
    if (descriptor >= 0) {
      taken.push_back(descriptor);
    } else if (errno == EMFILE || errno == ENFILE) {
      error = std::strerror(errno);
    } else {
      break;  // a sandbox may lack the device
    }
  }
  for (const int descriptor : taken) ::close(descriptor);
  return error;
}

std::string TryThreads(size_t count) {
  std::vector<Thread> taken;
  std::string error;
  std::mutex hold;
  {
    const std::lock_guard<std::mutex> until_all_run(hold);
    while (taken.size() < count && error.empty()) {
      auto thread = TryStartThread("quorate-trial", [&hold] { const std::lock_guard<std::mutex> wait(hold); });
      if (thread.ok()) {
        taken.push_back(*std::move(thread));
      } else {
        error = std::string(thread.status().message());
      }
    }
  }
  for (Thread& thread : taken) thread.join();
  return error;
}

}  // namespace

GrpcInUse::GrpcInUse() { ++grpc_uses; }
GrpcInUse::~GrpcInUse() { --grpc_uses; }

absl::Status CheckGrpcCanStart() {
  if (grpc_uses.load() > 0) return absl::OkStatus();
  std::string error = TryDescriptors(kGrpcStartDescriptors);
  if (error.empty()) error = TryThreads(GrpcStartThreads());
  if (error.empty()) return absl::OkStatus();
  return MakeError(Reason::kUnreachable, Outcome::kNotApplied,
                   absl::StrCat("gRPC can't start without ", kGrpcStartDescriptors, " free descriptors and ",
                                GrpcStartThreads(), " more threads (ulimit -n and -u): ", error));
}

}  // namespace quorate::transport
