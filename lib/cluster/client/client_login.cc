#include "cluster/client/client_login.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/utf8.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "wire/messages/security.h"

namespace quorate::client {
namespace {

constexpr int16_t kSaslHandshakeVersion = 1;
// Login requests use correlation id 0. The ids of calls start at 1, so the ids can't collide.
constexpr int32_t kLoginCorrelationId = 0;
constexpr absl::Duration kSessionLifetimeMax = absl::Hours(24 * 365);

absl::Status MalformedLoginResponse() { return absl::DataLossError("the response to a SASL request is malformed"); }

}  // namespace

ClientLogin::ClientLogin(std::shared_ptr<const security::SaslLogin> login, std::string client_id, int16_t version)
    : login_(std::move(login)),
      exchange_(login_->Begin(RandomSecret())),
      version_(std::clamp<int16_t>(version, 0, wire::ApiOf(wire::ApiKey::kSaslAuthenticate).max_version)),
      header_{&wire::ApiOf(wire::ApiKey::kSaslHandshake), kSaslHandshakeVersion, kLoginCorrelationId,
              std::move(client_id)} {}

std::vector<BufferSlice> ClientLogin::Start() {
  return wire::EncodeRequestFrame(header_, wire::SaslHandshakeRequest{std::string(ToString(login_->mechanism()))});
}

absl::StatusOr<std::vector<BufferSlice>> ClientLogin::OnResponse(absl::string_view frame) {
  const absl::StatusOr<wire::ResponseFrame> response =
      wire::DecodeResponseFrame(frame, *header_.api, header_.api_version);
  if (!response.ok() || response->correlation_id != kLoginCorrelationId) return MalformedLoginResponse();
  const bool is_handshake = header_.api->key == wire::ApiKey::kSaslHandshake;
  absl::StatusOr<std::string> token = is_handshake ? ReadHandshake(response->body) : ReadAuthenticate(response->body);
  if (token.ok()) token = exchange_->Step(*token);
  if (security::IsLoginFailure(token.status())) {
    return MakeKafkaError(
        KafkaErrorOf(token.status()),
        ReadableText(absl::StrCat("the login as '", login_->username(), "' with ", ToString(login_->mechanism()),
                                  " failed: ", token.status().message())));
  }
  if (!token.ok()) return token.status();
  if (exchange_->done()) return std::vector<BufferSlice>();
  header_.api = &wire::ApiOf(wire::ApiKey::kSaslAuthenticate);
  header_.api_version = version_;
  return wire::EncodeRequestFrame(header_, wire::SaslAuthenticateRequest{*std::move(token)});
}

absl::StatusOr<std::string> ClientLogin::ReadHandshake(absl::string_view body) const {
  const auto response = wire::Decode<wire::SaslHandshakeResponse>(body, header_.api_version);
  if (!response.ok()) return MalformedLoginResponse();
  if (response->error_code == wire::kNone) return std::string();
  if (response->error_code == kafka_errors::kUnsupportedSaslMechanism) {
    return MakeKafkaError(response->error_code,
                          absl::StrCat("the listener supports only ", absl::StrJoin(response->mechanisms, ", ")));
  }
  return MakeKafkaError(kafka_errors::kIllegalSaslState, "the listener doesn't use SASL; check security.protocol");
}

absl::StatusOr<std::string> ClientLogin::ReadAuthenticate(absl::string_view body) {
  auto response = wire::Decode<wire::SaslAuthenticateResponse>(body, header_.api_version);
  if (!response.ok()) return MalformedLoginResponse();
  if (response->error_code != wire::kNone) {
    return MakeKafkaError(kafka_errors::kSaslAuthenticationFailed,
                          response->error_message.value_or(std::string(KafkaErrorName(response->error_code))));
  }
  session_lifetime_ =
      std::clamp(absl::Milliseconds(response->session_lifetime_ms), absl::ZeroDuration(), kSessionLifetimeMax);
  return std::move(response->auth_bytes);
}

}  // namespace quorate::client
