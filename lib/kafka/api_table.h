// File: kafka/api_table.h
//
// Maps each Kafka API that a node serves to its handler. ApiVersions offers only the APIs in the table. A request for
// any other API closes the connection. Example:
//
//   ApiTable table;
//   table.Serve<wire::MetadataRequest, wire::MetadataResponse>(
//       {.listeners = kBrokerListeners},
//       [images](const Call& call, wire::MetadataRequest request, Reply<wire::MetadataResponse> reply) {
//         std::move(reply)(DescribeTopics(call.context.listener, call.version(), request));
//       });
//
// A handler runs on the thread that read the request, and that thread also serves other connections. So a handler must
// not block on a disk, another node or a timer. Instead, the handler returns and responds later from any thread.
// `Reply` converts to an absl::AnyInvocable<void(Response) &&> without an allocation. If a handler destroys its Reply
// without responding, the connection closes, so that the client doesn't wait for ever.
//
// Before a handler runs, the table's Guard applies quotas and ACLs to the request. Each API needs an ACL rule in
// access_rules.cc. If the rule is missing, Serve doesn't add the API to the table.
//
// Threads: a table is filled before its server starts, and only read afterwards. Handlers must be thread-safe, because
// several connections may call them at once.
#ifndef QUORATE_KAFKA_API_TABLE_H_
#define QUORATE_KAFKA_API_TABLE_H_

#include <algorithm>
#include <cstdint>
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
#include "kafka/bounds.h"
#include "kafka/guard.h"
#include "quorate/status.h"
#include "wire/api.h"
#include "wire/codec.h"
#include "wire/errors.h"
#include "wire/frame.h"

namespace quorate::kafka {

// Says whether a port is a broker listener, a controller listener, or both.
enum Listeners : uint8_t { kBrokerListeners = 1, kControllerListeners = 2, kAllListeners = 3 };

// The context of a request. It lives until the handler has returned and the reply is destroyed.
struct Call {
  CallContext context;
  wire::RequestHeader header;         // the client id is moved from here to `context`
  std::shared_ptr<const void> frame;  // the memory that the request's records point into
  absl::string_view body;
  Listeners listener = kBrokerListeners;  // the kind of port that received the request
  size_t frame_bytes = 0;                 // the size of the header and the body together
  uint64_t connection = 0;                // a later connection has a higher number; 0 without a connection

  [[nodiscard]] int16_t version() const { return header.api_version; }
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
  // Returns null if the request didn't come from a connection.
  virtual WritableTopics* writable_topics() { return nullptr; }

  // Mutes the connection for `time`, and reports `time` in the response's ThrottleTimeMs. Call this before the response
  // is encoded.
  void Throttle(absl::Duration time) {
    if (time <= throttle) return;
    throttle = time;
    Mute(time);
  }

  Call call;  // doesn't change once the handler runs
  absl::Duration throttle = absl::ZeroDuration();
  // Functions that the Guard registers to edit the handler's response, for example to add errors for unauthorized
  // items. Each function takes a Response*.
  std::vector<absl::AnyInvocable<void(void*)>> amendments;
};

// Encodes the response, and writes it as soon as the responses to earlier requests are written. `throttle_time_ms`
// points to that field of the response, or is null. Reply explains `outcome`.
inline void RespondWith(Exchange* exchange, wire::Value response, int32_t* throttle_time_ms,
                        const absl::Status& outcome) {
  if (KafkaErrorOf(outcome) == wire::kThrottlingQuotaExceeded) exchange->Throttle(DetailOf(outcome)->retry_after);
  for (auto& amend : exchange->amendments) amend(response.address);
  if (throttle_time_ms != nullptr && exchange->throttle > absl::ZeroDuration()) {
    *throttle_time_ms = static_cast<int32_t>(absl::ToInt64Milliseconds(exchange->throttle));
  }
  const wire::RequestHeader& header = exchange->call.header;
  const bool wants_status = !outcome.ok() && exchange->call.context.client_id == wire::kAdminClientId;
  wire::Writer out;
  wire::BeginResponseFrame(header, &out, wants_status ? EncodeStatus(outcome) : "");
  out.CutLongStrings();
  wire::WriteFields(response, header.api_version, header.api->IsFlexible(header.api_version), &out);
  exchange->Respond(wire::FinishFrame(&out));
}

// Completes one request. Call exactly one of operator(), Nothing and Close, once.
template <typename Response>
class Reply {
 public:
  explicit Reply(std::shared_ptr<Exchange> exchange) : exchange_(std::move(exchange)) {}
  Reply(Reply&&) noexcept = default;
  Reply& operator=(Reply&& other) noexcept {
    std::swap(exchange_, other.exchange_);
    return *this;
  }
  ~Reply() {
    if (exchange_ != nullptr) exchange_->Close("the handler sent no response");
  }

  // Encodes the response, and writes it as soon as the responses to earlier requests are written.
  void operator()(Response response) && {
    const std::shared_ptr<Exchange> exchange = std::move(exchange_);
    Amend(exchange.get(), &response);
    exchange->Respond(wire::EncodeResponseFrame(exchange->call.header, response));
  }
  // Like the overload above, for a request that may have failed as a whole. `outcome` is the status of the whole
  // request. If `outcome` is an error and the client is quorate's own admin client, the response header carries the
  // error too.
  void operator()(Response response, const absl::Status& outcome) && {
    const std::shared_ptr<Exchange> exchange = std::move(exchange_);
    if (KafkaErrorOf(outcome) == wire::kThrottlingQuotaExceeded) exchange->Throttle(DetailOf(outcome)->retry_after);
    Amend(exchange.get(), &response);
    const bool wants_status = !outcome.ok() && exchange->call.context.client_id == wire::kAdminClientId;
    exchange->Respond(
        wire::EncodeResponseFrame(exchange->call.header, response, wants_status ? EncodeStatus(outcome) : ""));
  }
  // Completes a request whose client expects no response: Produce with acks=0 (K-P1). If the Guard refused some of the
  // request's topics, the connection is closed instead.
  void Nothing() && {
    const std::shared_ptr<Exchange> exchange = std::move(exchange_);
    exchange->amendments.empty() ? exchange->RespondWithNothing()
                                 : exchange->Close("part of a request with acks=0 was refused");
  }
  // Closes the connection after the responses to earlier requests. `why` is for the log.
  void Close(absl::string_view why) && { std::exchange(exchange_, nullptr)->Close(why); }

 private:
  static void Amend(Exchange* exchange, Response* response) {
    for (auto& amend : exchange->amendments) amend(response);
    if constexpr (requires { response->throttle_time_ms; }) {
      if (exchange->throttle > absl::ZeroDuration()) {
        response->throttle_time_ms = static_cast<int32_t>(absl::ToInt64Milliseconds(exchange->throttle));
      }
    }
  }

  std::shared_ptr<Exchange> exchange_;
};

struct ServeOptions {
  Listeners listeners = kBrokerListeners;
  // The newest version to offer. The default is the newest version that wire/api.h lists.
  int16_t newest = std::numeric_limits<int16_t>::max();
  // If set, the server may start a request while an earlier request of the same API is still in flight on the same
  // connection. The handler still sees a connection's requests in order. Without this flag a connection has one request
  // in flight at a time (K-B4).
  bool pipelined = false;
  bool pipelined_for_brokers = false;  // like `pipelined`, but only for requests from other brokers
};

// The prefix of the client id that a broker uses when it connects to another broker. The full client id is, for
// example, "broker-3".
inline constexpr absl::string_view kBrokerClientId = "broker-";

class ApiTable {
 public:
  struct Row {
    const wire::Api* api = nullptr;
    ServeOptions options;
    // Returns an error, without completing the exchange, if the body is malformed or too heavy.
    absl::AnyInvocable<absl::Status(const std::shared_ptr<Exchange>&) const> handle;

    [[nodiscard]] int16_t newest() const { return std::min(api->max_version, options.newest); }
    [[nodiscard]] bool Serves(int16_t version) const { return api->Serves(version) && version <= newest(); }
  };

  ApiTable() = default;  // creates a table without an authorizer or quotas
  explicit ApiTable(GuardParts parts) : guard_(std::make_shared<const Guard>(std::move(parts))) {}

  // `handler` has the signature void(const Call&, Request, Reply<Response>) const. It must be thread-safe.
  template <typename Request, typename Response, typename Handler>
  void Serve(ServeOptions options, Handler handler) {
    static_assert(Request::kKey == Response::kKey);
    const AccessRule rule = FindAccessRule(Request::kKey);
    if (rule == nullptr) return;
    Row row{&wire::ApiOf(Request::kKey), options, nullptr};
    row.handle = [guard = guard_, rule, handler = std::move(handler)](const std::shared_ptr<Exchange>& exchange) {
      const Call& call = exchange->call;
      const Guard::Stopwatch stopwatch(*guard, call);
      Request request;
      if (absl::Status bad = DecodeWithinBounds(exchange.get(), wire::MessageValue(request)); !bad.ok()) return bad;
      if (guard->Admit(rule, exchange, &request)) handler(call, std::move(request), Reply<Response>(exchange));
      return absl::OkStatus();
    };
    rows_.insert_or_assign(Request::kKey, std::move(row));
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
  std::shared_ptr<const Guard> guard_ = std::make_shared<const Guard>(GuardParts());
  std::map<wire::ApiKey, Row> rows_;
};

}  // namespace quorate::kafka

#endif  // QUORATE_KAFKA_API_TABLE_H_
