// File: cluster/server/api_table.h
//
// Maps each Kafka API that a node serves to its handler. ApiVersions offers only the APIs in the table. A request for
// any other API closes the connection. Example:
//
//   ApiTable table;
//   table.Serve<wire::MetadataRequest>(
//       {.needs = OnCluster<kDescribe>, .listeners = kBrokerListeners},
//       [images](const Call& call, wire::MetadataRequest request, Reply<wire::MetadataResponse> reply) {
//         std::move(reply)(DescribeTopics(call.context.listener, call.version(), request));
//       });
//
// A handler runs on the thread that read the request, and that thread also serves other connections. So a handler must
// not block on a disk, another node or a timer. Instead, the handler returns and responds later from any thread.
// `Reply` converts to an absl::AnyInvocable<void(Response) &&> without an allocation. If a handler destroys its Reply
// without responding, the connection closes, so that the client doesn't wait for ever.
//
// Before a handler runs, the table's Guard applies quotas and ACLs to the request. Each API names its access rule in
// ServeOptions::needs; a call of Serve without one doesn't compile.
//
// Threads: a table is filled before its server starts, and only read afterwards. Handlers must be thread-safe, because
// several connections may call them at once.
#ifndef QUORATE_CLUSTER_SERVER_API_TABLE_H_
#define QUORATE_CLUSTER_SERVER_API_TABLE_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "base/buffer_slice.h"
#include "base/call_context.h"
#include "cluster/server/bounds.h"
#include "cluster/server/guard.h"
#include "quorate/status.h"
#include "wire/api.h"
#include "wire/codec.h"
#include "wire/errors.h"
#include "wire/frame.h"

namespace quorate::kafka {

// Says whether a port is a broker listener, a controller listener, or both.
enum Listeners : uint8_t { kBrokerListeners = 1, kControllerListeners = 2, kAllListeners = 3 };

// The client's software, as its ApiVersions request names it.
enum class Software : uint8_t { kOther, kJava, kQuorate };

// The context of a request. It lives until the handler has returned and the reply is destroyed.
struct Call {
  CallContext context;
  wire::RequestHeader header;         // the client id is moved from here to `context`
  std::shared_ptr<const void> frame;  // the memory that the request's records point into
  absl::string_view body;
  Listeners listener = kBrokerListeners;  // the kind of port that received the request
  size_t frame_bytes = 0;                 // the size of the header and the body together
  uint64_t connection = 0;                // a later connection has a higher number; 0 without a connection
  Software software = Software::kOther;

  [[nodiscard]] int16_t version() const { return header.api_version; }
};

// An edit of a response. A virtual function compiles much faster than an absl::AnyInvocable for each lambda.
class Amendment {
 public:
  virtual ~Amendment() = default;
  virtual void Apply(void* response) = 0;
};

// Holds one request, and sends its response back to the client. Exactly one of Respond, RespondWithNothing and Close is
// called, once, on any thread.
class Exchange {
 public:
  virtual ~Exchange() = default;
  virtual void Respond(std::vector<BufferSlice> frame) = 0;
  virtual void RespondWithNothing() = 0;
  virtual void Close(absl::string_view why) = 0;

  // The connection starts no further request until `time` has passed.
  virtual void Mute(absl::Duration /*time*/) {}
  // Counts `bytes` more against the budget of queued requests, until this one completes. Call it before the handler.
  // Returns false if that budget is overdrawn by a whole request already.
  [[nodiscard]] virtual bool Reserve(size_t /*bytes*/) { return true; }
  // Likewise for a request that waits for other clients. Its budget never keeps the server from reading.
  [[nodiscard]] virtual bool ReserveWaiting(size_t /*bytes*/) { return true; }
  // Returns null if the request didn't come from a connection.
  virtual WritableTopics* writable_topics() { return nullptr; }
  // `notify` runs on the connection's thread once the client has closed it, and replaces an earlier function. Call this
  // before the handler returns. It does nothing if the request didn't come from a connection.
  virtual void OnDisconnect(std::function<void()> /*notify*/) {}
  // The connection isn't closed as idle within `time`.
  virtual void KeepOpen(absl::Duration /*time*/) {}

  // Mutes the connection for `time`, and reports `time` in the response's ThrottleTimeMs. Call this before the response
  // is encoded.
  void Throttle(absl::Duration time) {
    if (time <= throttle) return;
    throttle = time;
    Mute(time);
  }

  // Registers `change`, which has the signature void(Response&). It will edit the handler's response, for example to
  // add errors for unauthorized items.
  template <typename Response, typename Change>
  void Amend(Change change) {
    struct Typed final : Amendment {
      explicit Typed(Change&& function) : edit(std::move(function)) {}
      void Apply(void* response) override { edit(*static_cast<Response*>(response)); }
      Change edit;
    };
    amendments.emplace_back(static_cast<Amendment*>(new Typed(std::move(change))));
  }

  Call call;  // doesn't change once the handler runs
  absl::Duration throttle = absl::ZeroDuration();
  std::vector<std::unique_ptr<Amendment>> amendments;
};

// Encodes the response, and writes it as soon as the responses to earlier requests are written. `throttle_time_ms`
// points to that field of the response, or is null. Reply explains `outcome`.
void RespondWith(Exchange* exchange, wire::Value response, int32_t* throttle_time_ms, const absl::Status& outcome);

// The part of a Reply that doesn't depend on the API.
class AnyReply {
 public:
  explicit AnyReply(std::shared_ptr<Exchange> exchange) : exchange_(std::move(exchange)) {}
  AnyReply(AnyReply&&) noexcept = default;
  AnyReply& operator=(AnyReply&& other) noexcept {
    std::swap(exchange_, other.exchange_);
    return *this;
  }
  ~AnyReply();

  // Completes a request whose client expects no response: Produce with acks=0 (K-P1). If the Guard refused some of the
  // request's topics, the connection is closed instead.
  void Nothing() &&;
  // Closes the connection after the responses to earlier requests. `why` is for the log.
  void Close(absl::string_view why) &&;
  void OnDisconnect(std::function<void()> notify) { exchange_->OnDisconnect(std::move(notify)); }
  void KeepOpen(absl::Duration time) { exchange_->KeepOpen(time); }

 protected:
  void Send(wire::Value response, int32_t* throttle_time_ms, const absl::Status& outcome);

 private:
  std::shared_ptr<Exchange> exchange_;
};

// Completes one request. Call exactly one of operator(), Nothing and Close, once.
template <typename Response>
class Reply : public AnyReply {
 public:
  using AnyReply::AnyReply;

  // Encodes the response, and writes it as soon as the responses to earlier requests are written. `outcome` is the
  // status of the whole request. If it is an error and the client is quorate's own admin client, the response header
  // carries the error too.
  void operator()(Response response, const absl::Status& outcome = absl::OkStatus()) && {
    int32_t* throttle_time_ms = nullptr;
    if constexpr (requires { response.throttle_time_ms; }) throttle_time_ms = &response.throttle_time_ms;
    Send(wire::MessageValue(response), throttle_time_ms, outcome);
  }
};

// All that is particular to an API, besides its handler and its definition in wire/messages/.
template <typename Request>
struct ServeOptions {
  Permission<Request> needs;
  Listeners listeners = kBrokerListeners;
  // The newest version to offer. The default is the newest version of the API's definition.
  int16_t newest = std::numeric_limits<int16_t>::max();
  // If set, the server may start a request while an earlier request of the same API is still in flight on the same
  // connection. The handler still sees a connection's requests in order. Without this flag a connection has one request
  // in flight at a time (K-B4).
  bool pipelined = false;
  bool pipelined_for_brokers = false;  // like `pipelined`, but only for requests from other brokers
  Bounds bounds = {};
  // These two run before the access rule. If `check` fails, the connection closes. An API needs `drop_repeats` if its
  // result for one item can be of any size (cluster/server/handlers/repeats.h).
  absl::Status (*check)(const Request& request) = nullptr;
  void (*drop_repeats)(Request* request) = nullptr;
};

// The prefix of the client id that a broker uses when it connects to another broker. The full client id is, for
// example, "broker-3".
inline constexpr absl::string_view kBrokerClientId = "broker-";

class ApiTable {
 public:
  // The ServeOptions that the connection reads.
  struct RowOptions {
    Listeners listeners = kBrokerListeners;
    int16_t newest = std::numeric_limits<int16_t>::max();
    bool pipelined = false;
    bool pipelined_for_brokers = false;
    Bounds bounds = {};
  };
  struct Row {
    const wire::Api* api = nullptr;
    RowOptions options;
    // Returns an error, without completing the exchange, if the body is malformed or too heavy.
    absl::AnyInvocable<absl::Status(const std::shared_ptr<Exchange>&) const> handle;

    [[nodiscard]] int16_t newest() const { return std::min(api->max_version, options.newest); }
    [[nodiscard]] bool Serves(int16_t version) const { return api->Serves(version) && version <= newest(); }
  };

  ApiTable() = default;  // creates a table without an authorizer or quotas
  explicit ApiTable(GuardParts parts) : guard_(std::make_shared<const Guard>(std::move(parts))) {}

  // `handler` has the signature void(const Call&, Request, Reply<Request::Response>) const. It must be thread-safe.
  template <typename Request, typename Handler>
  void Serve(const ServeOptions<Request>& options, Handler handler) {
    Add(Request::kKey,
        {options.listeners, options.newest, options.pipelined, options.pipelined_for_brokers, options.bounds},
        std::unique_ptr<const AnyHandler>(new TypedHandler<Request, Handler>(options, std::move(handler))));
  }

  // Returns null if a listener of that kind doesn't offer the API.
  [[nodiscard]] const Row* Find(wire::ApiKey key, Listeners listener) const {
    const auto row = rows_.find(key);
    return row == rows_.end() || (row->second.options.listeners & listener) == 0 ? nullptr : &row->second;
  }
  [[nodiscard]] bool has_authorizer() const { return guard_->has_authorizer(); }
  [[nodiscard]] const std::shared_ptr<const Guard>& guard() const { return guard_; }
  // The rows are sorted by API key.
  [[nodiscard]] const std::map<wire::ApiKey, Row>& rows() const { return rows_; }
  // Lets a caller replace a row's handler, for example with a wrapper around the original handler.
  std::map<wire::ApiKey, Row>& mutable_rows() { return rows_; }

 private:
  // Each API adds only one virtual function to the compiled code. The table's only absl::AnyInvocable is in Add.
  class AnyHandler {
   public:
    virtual ~AnyHandler() = default;
    virtual absl::Status Run(const Guard& guard, const std::shared_ptr<Exchange>& exchange) const = 0;
  };

  template <typename Request, typename Handler>
  class TypedHandler final : public AnyHandler {
   public:
    TypedHandler(const ServeOptions<Request>& options, Handler&& handler)
        : options_(options), handler_(std::move(handler)) {}

    absl::Status Run(const Guard& guard, const std::shared_ptr<Exchange>& exchange) const override {
      Request request;
      absl::Status status = DecodeWithinBounds(exchange.get(), wire::MessageValue(request), options_.bounds);
      if (status.ok() && options_.check != nullptr) status = options_.check(request);
      if (!status.ok()) return status;
      if (options_.drop_repeats != nullptr) options_.drop_repeats(&request);
      if (guard.Admit(options_.needs, exchange, &request)) {
        handler_(std::as_const(exchange->call), std::move(request), Reply<typename Request::Response>(exchange));
      }
      return status;
    }

   private:
    const ServeOptions<Request> options_;
    const Handler handler_;
  };

  void Add(wire::ApiKey key, RowOptions options, std::unique_ptr<const AnyHandler> handler);

  std::shared_ptr<const Guard> guard_ = std::make_shared<const Guard>(GuardParts());
  std::map<wire::ApiKey, Row> rows_;
};

}  // namespace quorate::kafka

#endif  // QUORATE_CLUSTER_SERVER_API_TABLE_H_
