#include "cluster/client/rpc_connection.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "cluster/client/errors.h"
#include "cluster/requests/methods.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "wire/frame.h"
#include "wire/messages/api_versions.h"
#include "wire/messages/quorate.h"

namespace quorate::client {
namespace {

// No connection breaks when the server restarts with another release. So each call first asks for the API's versions.
class RpcConnection final : public ClientConnection, public std::enable_shared_from_this<RpcConnection> {
 public:
  RpcConnection(RpcClient* rpc, Endpoint server) : rpc_(rpc), server_(std::move(server)) {}

  void Call(ClientCall call) override {
    const MutexLock lock(mutex_);
    if (stopped_) return std::move(call.done)(Stopped(Outcome::kNotApplied));
    const Instant deadline = SystemClock()->Now() + call.timeout;
    calls_.emplace(++last_call_, Waiting{std::move(call), deadline});
    wire::ApiVersionsRequest request;
    request.client_software_name = std::string(wire::kQuorateSoftwareName);
    request.client_software_version = "1";
    const wire::RequestHeader header = HeaderFor(wire::ApiOf(wire::ApiKey::kApiVersions), kFirstVersion);
    Send(last_call_, header, wire::EncodeRequestFrame(header, request));
  }
  void Connect(absl::Duration /*after*/) override {}
  void CheckAlive() override {}
  void Stop() override {
    const MutexLock lock(mutex_);
    stopped_ = true;
    for (auto& [id, waiting] : std::exchange(calls_, {}))
      std::move(waiting.call.done)(Stopped(waiting.is_sent ? Outcome::kUnknown : Outcome::kNotApplied));
  }

 private:
  static constexpr int16_t kFirstVersion = 3;  // of ApiVersions

  struct Waiting {
    ClientCall call;
    Instant deadline;
    bool is_sent = false;
  };

  static absl::Status Stopped(Outcome outcome) {
    return MakeError(Reason::kShuttingDown, outcome, "the connection was closed");
  }
  static wire::RequestHeader HeaderFor(const wire::Api& api, int16_t version) {
    return {&api, version, 0, std::string(wire::kAdminClientId)};
  }

  static absl::StatusOr<ClientCall::Response> Unwrap(const wire::RequestHeader& header,
                                                     absl::StatusOr<std::string> reply) {
    if (absl::IsUnimplemented(reply.status())) {
      return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                       "on a network without sockets, this call needs the address of a broker");
    }
    if (!reply.ok()) return reply.status();
    const auto frame = std::make_shared<const std::string>(*std::move(reply));
    const auto whole = wire::DecodeResponseFrame(*frame, *header.api, header.api_version);
    if (!whole.ok()) return MalformedResponse(whole.status().message());
    return ClientCall::Response{header.api_version, frame, whole->body};
  }

  static absl::StatusOr<int16_t> ChooseVersion(const ClientCall& call, absl::string_view offer) {
    const auto offered = wire::Decode<wire::ApiVersionsResponse>(offer, kFirstVersion);
    if (!offered.ok()) return MalformedResponse(offered.status().message());
    if (call.pin != nullptr) {
      if (absl::Status refusal = call.pin->Admit(DecodeIdentity(offered->identity)); !refusal.ok()) return refusal;
    }
    for (const auto& range : offered->api_keys) {
      if (range.api_key != static_cast<int16_t>(call.api->key)) continue;
      const int16_t version = std::min({call.api->max_version, call.newest, range.max_version});
      if (version >= std::max({call.api->min_version, call.oldest, range.min_version})) return version;
    }
    return MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied,
                     absl::StrCat("the server doesn't offer ", call.api->name, " in a version that this client needs"));
  }

  // An RpcClient never completes a call inside Call, so the lock may be held.
  void Send(uint64_t id, const wire::RequestHeader& header, const std::vector<BufferSlice>& frame)
      QUORATE_REQUIRES(mutex_) {
    std::string payload;
    for (const BufferSlice& slice : frame) absl::StrAppend(&payload, slice.memory);
    payload.erase(0, wire::kFrameLengthBytes);
    const absl::Duration left = std::max(calls_.at(id).deadline - SystemClock()->Now(), absl::Milliseconds(1));
    rpc_->Call(server_, requests::kKafkaCall, std::move(payload), left,
               [self = shared_from_this(), id, header](absl::StatusOr<std::string> reply) {
                 self->OnResponse(id, Unwrap(header, std::move(reply)));
               });
  }

  void OnResponse(uint64_t id, absl::StatusOr<ClientCall::Response> response) {
    const MutexLock lock(mutex_);
    const auto found = calls_.find(id);
    if (found == calls_.end()) return;
    ClientCall& call = found->second.call;
    if (!std::exchange(found->second.is_sent, true)) {
      const absl::StatusOr<int16_t> version = response.ok() ? ChooseVersion(call, response->body) : response.status();
      if (version.ok()) {
        const wire::RequestHeader header = HeaderFor(*call.api, *version);
        return Send(id, header, std::move(call.encode)(header));
      }
      response = WithOutcome(version.status(), Outcome::kNotApplied);
    }
    std::move(call.done)(std::move(response));
    calls_.erase(found);
  }

  RpcClient* const rpc_;
  const Endpoint server_;
  // It is held while a `done` runs, so that Stop waits for that. ServerConnections makes no call from a `done`.
  Mutex mutex_;
  std::map<uint64_t, Waiting> calls_ QUORATE_GUARDED_BY(mutex_);
  uint64_t last_call_ QUORATE_GUARDED_BY(mutex_) = 0;
  bool stopped_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace

std::shared_ptr<ClientConnection> NewRpcConnection(RpcClient* rpc, Endpoint server) {
  return std::make_shared<RpcConnection>(rpc, std::move(server));
}

}  // namespace quorate::client
