#include "transport/tcp_served_calls.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "net/monotonic.h"
#include "quorate/limits.h"
#include "quorate/status.h"

namespace quorate::transport {
namespace {

// A connection isn't read while responses wait, but the calls in flight may still add to them.
constexpr uint64_t kUnsentResponseBytesMax = 8 * limits::kRpcMessageBytesMax;

}  // namespace

// The reply as the handler holds it. If the handler drops it unused, it responds with an error.
class TcpServedCalls::Reply {
 public:
  Reply(std::shared_ptr<TcpServedCalls> calls, const net::FrameStream* stream, uint64_t serial)
      : calls_(std::move(calls)), stream_(stream), serial_(serial) {}
  Reply(Reply&&) noexcept = default;
  ~Reply() {
    if (calls_ != nullptr) (*this)(absl::InternalError("the handler dropped the call without an answer"));
  }
  void operator()(absl::StatusOr<std::string> result) {
    std::exchange(calls_, nullptr)->Complete(stream_, serial_, std::move(result));
  }

 private:
  std::shared_ptr<TcpServedCalls> calls_;
  const net::FrameStream* stream_;  // only a key
  uint64_t serial_;
};

void TcpServedCalls::Begin(const Caller& caller, const RequestBody& request, net::BudgetShare share) {
  const auto refuse = [&](const absl::Status& why) { caller.stream->Send(EncodeResponse(request.id, why)); };
  if (refusing_.load()) return refuse(MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "this node is stopping"));
  const auto handler = handlers_.find(request.method);
  if (handler == handlers_.end()) {
    constexpr size_t kShownBytesMax = 200;
    return refuse(absl::UnimplementedError(
        absl::StrCat("this port doesn't serve ", absl::CHexEscape(request.method.substr(0, kShownBytesMax)))));
  }
  const absl::Duration timeout = std::min(request.timeout, timeout_max_);
  uint64_t serial = 0;
  {
    const MutexLock lock(mutex_);
    if (Entries& entries = calls_[caller.stream.get()]; entries.size() < kCallsPerConnectionMax) {
      serial = ++last_serial_;
      entries.emplace(serial, Entry{caller.stream, request.id, net::MonotonicNow() + timeout, std::move(share)});
    }
  }
  if (serial == 0) {
    return refuse(MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                            absl::StrCat(kCallsPerConnectionMax, " calls are in flight on this connection already")));
  }
  RpcRequest call{handler->first, std::string(request.payload), timeout, caller.address, caller.principal};
  (*handler->second)(std::move(call), Reply(shared_from_this(), caller.stream.get(), serial));
}

void TcpServedCalls::Complete(const net::FrameStream* stream, uint64_t serial, absl::StatusOr<std::string> result) {
  Entries::node_type call;  // released without the lock, because its share may wake readers
  {
    const MutexLock lock(mutex_);
    const auto entries = calls_.find(stream);
    if (entries == calls_.end()) return;
    call = entries->second.extract(serial);
    if (call.empty()) return;
    if (entries->second.empty()) calls_.erase(entries);
    ++responding_;
  }
  if (result.ok() && result->size() > limits::kRpcMessageBytesMax) {
    result = MakeError(Reason::kTooLarge, Outcome::kUnknown,
                       absl::StrCat("the answer has ", result->size(), " bytes; at most ", limits::kRpcMessageBytesMax,
                                    " can be sent"));
  }
  const Entry& entry = call.mapped();
  if (entry.stream->unsent_bytes() > kUnsentResponseBytesMax) {
    entry.stream->Close(absl::ResourceExhaustedError("the caller doesn't read its responses"));
  } else {
    entry.stream->Send(EncodeResponse(entry.id, std::move(result)));
  }
  const MutexLock lock(mutex_);
  if (--responding_ == 0 && calls_.empty()) idle_.NotifyAll();
}

void TcpServedCalls::OnClosed(const net::FrameStream* stream) {
  decltype(calls_)::node_type dropped;  // released without the lock
  const MutexLock lock(mutex_);
  dropped = calls_.extract(stream);
  if (calls_.empty()) idle_.NotifyAll();
}

void TcpServedCalls::EndOverdue(Instant now) {
  std::vector<std::pair<const net::FrameStream*, uint64_t>> overdue;
  {
    const MutexLock lock(mutex_);
    for (const auto& [stream, entries] : calls_) {
      for (const auto& [serial, entry] : entries) {
        if (entry.deadline <= now) overdue.emplace_back(stream, serial);
      }
    }
  }
  for (const auto& [stream, serial] : overdue) {
    Complete(stream, serial,
             MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown, "the server didn't finish the call in time"));
  }
}

void TcpServedCalls::AwaitIdle(Instant deadline) {
  const MutexLock lock(mutex_);
  for (Instant now = net::MonotonicNow(); now < deadline && (!calls_.empty() || responding_ > 0);
       now = net::MonotonicNow()) {
    idle_.WaitFor(mutex_, deadline - now);
  }
}

}  // namespace quorate::transport
