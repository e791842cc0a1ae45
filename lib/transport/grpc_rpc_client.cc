// The RPC client: unary calls with bytes both ways, on one cached channel per address.
//
// A call whose connection fails takes its channel out of the cache, so the next call dials anew instead of waiting
// for the backoff that the failed one left behind. Channels that left the cache, or were pushed out by the bound, are
// closed by a later Call or by the destructor, never in a gRPC callback (lib/transport/grpc_channel.h), and not
// before their calls ended.
#include <grpcpp/client_context.h>
#include <grpcpp/generic/generic_stub.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <list>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_cat.h"
#include "base/threads.h"
#include "net/monotonic.h"
#include "net/tls_context.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorate/transport_adapters.h"
#include "transport/grpc_bytes.h"
#include "transport/grpc_channel.h"
#include "transport/grpc_status.h"
#include "transport/wrong_node.h"

namespace quorate {
namespace {

// A deadline beyond it doesn't fit into every clock.
constexpr absl::Duration kForever = absl::Hours(24 * 365);

using Done = absl::AnyInvocable<void(absl::StatusOr<std::string>) &&>;

using ChannelPtr = std::shared_ptr<transport::GrpcChannel>;

struct PendingCall {
  ChannelPtr channel;
  grpc::ClientContext context;
  grpc::ByteBuffer request;
  grpc::ByteBuffer response;
  Endpoint to;
  std::string address;
  std::string method;
  absl::Duration timeout;
  Done done;
};

class GrpcRpcClient final : public RpcClient {
 public:
  explicit GrpcRpcClient(GrpcRpcClientOptions options)
      : options_(std::move(options)), tls_(net::TlsContext::Of(options_.tls)) {}

  ~GrpcRpcClient() override {
    std::unique_lock<std::mutex> lock(mutex_);
    for (const auto& [raw, call] : calls_) call->context.TryCancel();
    all_ended_.wait(lock, [this] { return calls_.empty() && refusals_ == 0; });
  }

  void Call(const Endpoint& to, absl::string_view method, std::string payload, absl::Duration timeout,
            Done done) override {
    // This precedes the PendingCall, whose context starts gRPC.
    if (absl::Status possible = transport::CheckGrpcCanStart(); !possible.ok())
      return Refuse(std::move(possible), std::move(done));
    auto call = std::make_unique<PendingCall>();
    PendingCall* const raw = call.get();
    call->to = to;
    call->address = to.Address();
    call->method = std::string(method);
    call->timeout = std::clamp(timeout, absl::Milliseconds(1), std::min(options_.call_timeout_max, kForever));
    call->done = std::move(done);
    call->context.set_wait_for_ready(false);
    call->context.set_deadline(std::chrono::system_clock::now() + absl::ToChronoNanoseconds(call->timeout));
    // An oversized request is refused by the channel itself (RESOURCE_EXHAUSTED), by way of the continuation.
    call->request = transport::ToByteBuffer(std::move(payload));
    Leftovers leftovers;  // destroyed outside the lock
    std::shared_ptr<grpc::Channel> channel;
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      call->channel = ChannelTo(to, call->address);
      channel = call->channel->get();
      calls_.emplace(raw, std::move(call));
      leftovers = TakeLeftovers();
    }
    const SignalsBlocked blocked;  // the first call starts the threads for callbacks
    grpc::GenericStub stub(std::move(channel));
    stub.UnaryCall(&raw->context, raw->method, {}, &raw->request, &raw->response,
                   [this, raw](const grpc::Status& status) { Finish(raw, status); });
  }

 private:
  // Contexts and channels, which are destroyed on a caller's thread.
  struct Leftovers {
    std::vector<std::unique_ptr<PendingCall>> calls;
    std::vector<ChannelPtr> channels;
  };
  struct Cached {
    std::string address;
    ChannelPtr channel;
    Instant opened = net::MonotonicNow();
  };

  void Refuse(absl::Status why, Done done) {
    if (!done) return;
    // Without any thread, the only other choice would be never to answer.
    if (refuser_ == nullptr) return std::move(done)(std::move(why));
    const std::lock_guard<std::mutex> lock(mutex_);
    ++refusals_;
    refuser_->Post([this, why = std::move(why), done = std::move(done)]() mutable {
      std::exchange(done, nullptr)(std::move(why));
      const std::lock_guard<std::mutex> ending(mutex_);
      if (--refusals_ == 0) all_ended_.notify_all();
    });
  }

  // The next three: with mutex_ held.
  ChannelPtr ChannelTo(const Endpoint& to, const std::string& address) {
    if (auto it = by_address_.find(address); it != by_address_.end() && it->second->channel->is_spent()) {
      Retire(it->second);
    }
    if (auto it = by_address_.find(address); it != by_address_.end()) {
      recent_.splice(recent_.begin(), recent_, it->second);
      return it->second->channel;
    }
    if (recent_.size() >= options_.channels_max && !recent_.empty()) Retire(std::prev(recent_.end()));
    const transport::ChannelLimits bounds{limits::kRpcMessageBytesMax, limits::kRpcMessageBytesMax,
                                          options_.connect_timeout};
    recent_.push_front(
        {address, std::make_shared<transport::GrpcChannel>(to, transport::WhereReachedLast(to).host, bounds, tls_)});
    by_address_[address] = recent_.begin();
    return recent_.front().channel;
  }

  void Retire(std::list<Cached>::iterator it) {
    retired_.push_back(std::move(it->channel));
    by_address_.erase(it->address);
    recent_.erase(it);
  }

  // What ended since the last call. One channel always stays, so that none destroyed here, perhaps in a continuation,
  // is the process's last.
  Leftovers TakeLeftovers() {
    Leftovers out;
    out.calls.swap(finished_);
    if (retired_.size() > 1) {
      out.channels.assign(std::make_move_iterator(retired_.begin()),
                          std::make_move_iterator(std::prev(retired_.end())));
      retired_.erase(retired_.begin(), std::prev(retired_.end()));
    }
    return out;
  }

  void Finish(PendingCall* call, const grpc::Status& status) {
    absl::StatusOr<std::string> result;
    if (status.ok()) {
      result = transport::TakeString(&call->response);
      transport::NoteReached(call->to, call->context.peer(), true);
    } else {
      result = call->channel->Explain(transport::FromGrpcStatus(status, call->context, call->address, call->method));
      if (ReasonOf(result.status()) == Reason::kUnreachable) {
        transport::NoteReached(call->to, "", false);
        Forget(*call, absl::ZeroDuration());
      } else if (transport::MayBeWrongNode(result.status()) && Forget(*call, transport::kRedialInterval)) {
        transport::NoteReached(call->to, "", false);
      }
    }
    if (call->done) std::move(call->done)(std::move(result));
    call->done = nullptr;
    call->request.Clear();
    const std::lock_guard<std::mutex> lock(mutex_);
    auto it = calls_.find(call);
    finished_.push_back(std::move(it->second));
    calls_.erase(it);
    // Under the lock: as soon as the destructor gets it, the condition variable is gone.
    if (calls_.empty()) all_ended_.notify_all();
  }

  // The next call to this address shall dial anew. Returns false if the channel is too young, or already replaced.
  bool Forget(const PendingCall& call, absl::Duration age_min) {
    const std::lock_guard<std::mutex> lock(mutex_);
    auto it = by_address_.find(call.address);
    if (it == by_address_.end() || it->second->channel != call.channel) return false;
    if (net::MonotonicNow() - it->second->opened < age_min) return false;
    Retire(it->second);
    return true;
  }

  const GrpcRpcClientOptions options_;
  const std::shared_ptr<net::TlsContext> tls_;  // null: plain
  std::mutex mutex_;                            // guards all below
  std::condition_variable all_ended_;           // calls_ became empty, or refusals_ zero
  std::list<Cached> recent_;                    // the most recently used first
  absl::flat_hash_map<std::string, std::list<Cached>::iterator> by_address_;
  absl::flat_hash_map<const PendingCall*, std::unique_ptr<PendingCall>> calls_;
  std::vector<std::unique_ptr<PendingCall>> finished_;
  std::vector<ChannelPtr> retired_;
  size_t refusals_ = 0;  // posted to refuser_
  // Ends the calls for which gRPC can't start. It starts with the client, because a shortage leaves no thread for it.
  const std::unique_ptr<Executor> refuser_ = TryStartLoop(nullptr, "quorate-refuse", [] {}).value_or(nullptr);
};

}  // namespace

std::unique_ptr<RpcClient> NewGrpcRpcClient(GrpcRpcClientOptions options) {
  return std::make_unique<GrpcRpcClient>(std::move(options));
}

}  // namespace quorate
