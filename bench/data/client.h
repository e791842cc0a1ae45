// A minimal client of Kafka's protocol. It does as little work as possible, so that the benchmark measures the broker
// and not the client. It has one connection. Callers encode a request once and send the same frame repeatedly.
//
// Not thread-safe.
#ifndef QUORATE_BENCH_DATA_CLIENT_H_
#define QUORATE_BENCH_DATA_CLIENT_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "wire/codec.h"
#include "wire/frame.h"

struct ssl_st;

namespace quorate::bench {

// The client offers only this TLS 1.3 cipher suite, so that all measured brokers do the same encryption work.
inline constexpr char kCipherSuite[] = "TLS_AES_256_GCM_SHA384";

class KafkaClient {
 public:
  // Connects over loopback. With TLS, the client doesn't verify the broker's certificate. A process that uses TLS must
  // ignore SIGPIPE.
  static absl::StatusOr<std::unique_ptr<KafkaClient>> Connect(int port, bool tls = false);
  ~KafkaClient();
  KafkaClient(const KafkaClient&) = delete;
  KafkaClient& operator=(const KafkaClient&) = delete;

  // Encodes a request with its length prefix and header.
  template <typename Request>
  static std::string Frame(const Request& request, int16_t version) {
    return wire::Join(wire::EncodeRequestFrame(Header(Request::kKey, version), request));
  }

  absl::Status Send(absl::string_view frame);
  // Returns the next response without its length prefix. The view is valid until the next call.
  absl::StatusOr<absl::string_view> Receive();

  template <typename Response, typename Request>
  absl::StatusOr<Response> Call(const Request& request, int16_t version) {
    if (absl::Status sent = Send(Frame(request, version)); !sent.ok()) return sent;
    return ReceiveAs<Response>(version);
  }
  template <typename Response>
  absl::StatusOr<Response> ReceiveAs(int16_t version) {
    const absl::StatusOr<absl::string_view> frame = Receive();
    if (!frame.ok()) return frame.status();
    return Decode<Response>(*frame, version);
  }
  template <typename Response>
  static absl::StatusOr<Response> Decode(absl::string_view frame, int16_t version) {
    const absl::StatusOr<wire::ResponseFrame> response =
        wire::DecodeResponseFrame(frame, wire::ApiOf(Response::kKey), version);
    if (!response.ok()) return response.status();
    return wire::Decode<Response>(response->body, version);
  }

  // The following methods never block, so that one thread can poll the sockets of several clients.
  [[nodiscard]] int socket() const { return socket_; }
  // Sends as much as the socket accepts, and removes the sent part from `bytes`. The caller must pass the remaining
  // bytes to the next call.
  absl::Status SendSome(absl::string_view* bytes);
  absl::Status ReceiveSome();
  // Returns the next complete response without its length prefix. The view is valid until the next ReceiveSome.
  std::optional<absl::string_view> TakeResponse();

 private:
  explicit KafkaClient(int socket) : socket_(socket) {}
  static wire::RequestHeader Header(wire::ApiKey key, int16_t version);
  absl::Status StartTls();
  absl::Status TlsStatus(int result);
  absl::Status WaitFor(int16_t events);

  const int socket_;
  ssl_st* tls_ = nullptr;
  std::string input_;
  size_t taken_ = 0;     // bytes of `input_` that TakeResponse has consumed
  size_t received_ = 0;  // bytes of `input_` that hold received data
};

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_DATA_CLIENT_H_
