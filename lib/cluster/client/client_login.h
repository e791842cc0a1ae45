// File: cluster/client/client_login.h
//
// The client's side of a SASL login in Kafka's protocol: SaslHandshake, then one SaslAuthenticate for each token.
//
// Only one thread at a time may use it. It uses no sockets and no clock.
#ifndef QUORATE_CLUSTER_CLIENT_CLIENT_LOGIN_H_
#define QUORATE_CLUSTER_CLIENT_CLIENT_LOGIN_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "base/buffer_slice.h"
#include "security/sasl.h"
#include "wire/frame.h"

namespace quorate::client {

class ClientLogin {
 public:
  // `version` is the newest version of SaslAuthenticate that the server supports.
  ClientLogin(std::shared_ptr<const security::SaslLogin> login, std::string client_id, int16_t version);

  // Returns the first request.
  std::vector<BufferSlice> Start();
  // Takes a response frame without its length prefix, and returns the next request. An empty result means that the
  // login has succeeded. If the server refuses the login, the error satisfies security::IsLoginFailure.
  absl::StatusOr<std::vector<BufferSlice>> OnResponse(absl::string_view frame);

  // Returns zero if the session doesn't expire.
  [[nodiscard]] absl::Duration session_lifetime() const { return session_lifetime_; }

 private:
  // These two functions parse a response body and return the server's SASL token.
  absl::StatusOr<std::string> ReadHandshake(absl::string_view body) const;
  absl::StatusOr<std::string> ReadAuthenticate(absl::string_view body);

  const std::shared_ptr<const security::SaslLogin> login_;
  const std::unique_ptr<security::SaslClient> exchange_;
  const int16_t version_;
  wire::RequestHeader header_;  // the header of the request in flight
  absl::Duration session_lifetime_;
};

}  // namespace quorate::client

#endif  // QUORATE_CLUSTER_CLIENT_CLIENT_LOGIN_H_
