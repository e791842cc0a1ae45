#include "cluster/server/login.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "security/principal.h"
#include "wire/frame.h"
#include "wire/messages/security.h"

namespace quorate::kafka {
namespace {

// The limit on ApiVersions requests before the login. A client may need several of them: it may retry with an older
// version, or send another request to learn the broker's features.
constexpr int kEarlyRequestsMax = 4;
constexpr size_t kLoggedUserBytesMax = 64;

Login::Step Violation(absl::string_view why) { return {.result = Login::Result::kViolation, .why = std::string(why)}; }

wire::SaslAuthenticateResponse UnexpectedAuthenticate(absl::string_view why) {
  return {.error_code = wire::kIllegalSaslState, .error_message = std::string(why), .auth_bytes = ""};
}

}  // namespace

std::optional<Login::Step> Login::OnRequest(const Call& call, Instant now) {
  const wire::ApiKey key = call.header.api->key;
  const bool is_sasl = key == wire::ApiKey::kSaslHandshake || key == wire::ApiKey::kSaslAuthenticate;
  if (is_sasl && !call.header.api->Serves(call.version()))
    return Violation("this version of the SASL request isn't supported");
  if (exchange_ != nullptr) {
    return key == wire::ApiKey::kSaslAuthenticate ? OnAuthenticate(call, now) : OnUnexpected(call);
  }
  if (principal_.empty()) {
    if (key == wire::ApiKey::kSaslHandshake) return OnHandshake(call);
    if (key == wire::ApiKey::kApiVersions && ++early_requests_ <= kEarlyRequestsMax) return std::nullopt;
    return OnUnexpected(call);
  }
  if (key == wire::ApiKey::kSaslHandshake && call.version() > 0) return OnHandshake(call);
  if (now >= expires_at_) return Violation("the SASL session has expired (connections.max.reauth.ms, or its token)");
  return std::nullopt;
}

Login::Step Login::OnUnexpected(const Call& call) const {
  constexpr absl::string_view kWhy =
      "this listener requires a SASL login: set security.protocol, sasl.mechanism and sasl.jaas.config";
  Step step = Violation(exchange_ == nullptr ? kWhy : "the request came in the middle of a SASL login");
  if (call.header.api->key == wire::ApiKey::kSaslHandshake) {
    step.response = wire::EncodeResponseFrame(
        call.header, wire::SaslHandshakeResponse{.error_code = wire::kIllegalSaslState, .mechanisms = {}});
  } else if (call.header.api->key == wire::ApiKey::kSaslAuthenticate) {
    step.why = "SaslAuthenticate came without a SaslHandshake";
    step.response = wire::EncodeResponseFrame(call.header, UnexpectedAuthenticate(step.why));
  } else if (call.context.client_id == wire::kAdminClientId && call.header.api->key != wire::ApiKey::kApiVersions) {
    // The request comes from quorate's own admin client, which reads errors from the response header. Put the error
    // into the response header, so that the client fails at once instead of timing out.
    wire::Writer out;
    wire::BeginResponseFrame(call.header, &out,
                             EncodeStatus(MakeKafkaError(kafka_errors::kIllegalSaslState, step.why)));
    step.response = wire::FinishFrame(&out);
  }
  return step;
}

Login::Step Login::OnHandshake(const Call& call) {
  const auto request = wire::Decode<wire::SaslHandshakeRequest>(call.body, call.version());
  if (!request.ok()) return Violation(request.status().message());
  absl::StatusOr<std::unique_ptr<security::SaslServer>> exchange = accounts_->Begin(request->mechanism, RandomSecret());
  if (exchange.ok() && !principal_.empty() && request->mechanism != ToString(mechanism_)) {
    exchange = MakeKafkaError(kafka_errors::kIllegalSaslState,
                              "the client tried to re-authenticate with a different SASL mechanism");
  }
  Step step;
  wire::SaslHandshakeResponse response;
  response.mechanisms = accounts_->mechanism_names();
  if (exchange.ok()) {
    exchange_ = *std::move(exchange);
    mechanism_ = ParseSaslMechanism(request->mechanism).value_or(mechanism_);
    has_bare_tokens_ = call.version() == 0;
  } else {
    step = {.result = Result::kFailed, .why = std::string(exchange.status().message())};
    response.error_code = static_cast<wire::ErrorCode>(KafkaErrorOf(exchange.status()));
  }
  step.response = wire::EncodeResponseFrame(call.header, response);
  return step;
}

Login::Step Login::OnAuthenticate(const Call& call, Instant now) {
  const auto request = wire::Decode<wire::SaslAuthenticateRequest>(call.body, call.version());
  if (!request.ok()) return Violation("SaslAuthenticate is malformed");
  if (std::function<bool()> waits = exchange_->Prepare(request->auth_bytes)) {
    return {.result = Result::kWaits, .waits = std::move(waits)};
  }
  Step step;
  absl::StatusOr<std::string> token = Advance(request->auth_bytes, now, &step);
  if (step.result == Result::kViolation) return step;
  wire::SaslAuthenticateResponse response;
  response.error_message = std::string(token.status().message());
  if (token.ok()) {
    response.auth_bytes = *std::move(token);
  } else {
    response.error_code = wire::kSaslAuthenticationFailed;
  }
  if (step.result == Result::kSucceeded && expires_at_ != Instant::Infinite()) {
    response.session_lifetime_ms = absl::ToInt64Milliseconds(expires_at_ - now);
  }
  step.response = wire::EncodeResponseFrame(call.header, response);
  return step;
}

Login::Step Login::OnBareToken(absl::string_view token, Instant now) {
  Step step;
  const absl::StatusOr<std::string> response = Advance(token, now, &step);
  if (!response.ok()) return step;
  std::string frame;
  for (int shift = 24; shift >= 0; shift -= 8) frame += static_cast<char>(response->size() >> shift);
  const auto owner = std::make_shared<const std::string>(frame + *response);
  step.response.push_back({owner, *owner});
  return step;
}

absl::StatusOr<std::string> Login::Advance(absl::string_view token, Instant now, Step* step) {
  absl::StatusOr<std::string> response = exchange_->Step(token);
  if (!exchange_->refusal().empty()) step->why = absl::StrCat(ToString(mechanism_), ": ", exchange_->refusal());
  if (response.ok() && !exchange_->done()) return response;
  const std::unique_ptr<security::SaslServer> exchange = std::move(exchange_);
  std::string principal = security::UserPrincipal(exchange->user());
  if (response.ok() && !principal_.empty() && principal != principal_) {
    response = MakeKafkaError(
        kafka_errors::kSaslAuthenticationFailed,
        absl::StrCat("Cannot change principals during re-authentication from ", principal_, ": ", principal));
  }
  if (!response.ok()) {
    // Clients give up after SASL_AUTHENTICATION_FAILED, but try again if the connection just closes.
    step->result = security::IsLoginFailure(response.status()) ? Result::kFailed : Result::kViolation;
    step->user = exchange->user().substr(0, kLoggedUserBytesMax);
    if (step->why.empty())
      step->why = absl::StrCat(ToString(mechanism_), " as '", step->user, "': ", response.status().message());
    return response;
  }
  step->result = Result::kSucceeded;
  principal_ = std::move(principal);
  const absl::Duration lifetime = SessionLifetime(exchange->lifetime());
  expires_at_ = lifetime == absl::InfiniteDuration() ? Instant::Infinite() : now + lifetime;
  return response;
}

std::shared_ptr<const security::CredentialWatch> Login::WatchCredential(security::CloseConnection close) const {
  return accounts_->WatchCredential(mechanism_, security::NameOf(principal_), std::move(close));
}

absl::Duration Login::SessionLifetime(absl::Duration of_credential) const {
  const auto& lifetimes = accounts_->options().session_lifetimes;
  const auto found = lifetimes.find(mechanism_);
  const bool is_set = found != lifetimes.end() && found->second > absl::ZeroDuration();
  const absl::Duration lifetime = is_set ? std::min(found->second, of_credential) : of_credential;
  // Treat a lifetime of 100 years or more as infinite, because it could overflow the clock.
  return lifetime < absl::Hours(24 * 365 * 100) ? lifetime : absl::InfiniteDuration();
}

void ServeSasl(ApiTable* table) {
  table->Serve<wire::SaslHandshakeRequest>(
      {.needs = kAnyone, .listeners = kAllListeners},
      [](const Call& /*call*/, const wire::SaslHandshakeRequest& /*request*/,
         Reply<wire::SaslHandshakeResponse> reply) {
        std::move(reply)({.error_code = wire::kIllegalSaslState, .mechanisms = {}});
      });
  table->Serve<wire::SaslAuthenticateRequest>(
      {.needs = kAnyone, .listeners = kAllListeners},
      [](const Call& /*call*/, const wire::SaslAuthenticateRequest& /*request*/,
         Reply<wire::SaslAuthenticateResponse> reply) {
        std::move(reply)(UnexpectedAuthenticate("SaslAuthenticate request received after successful authentication"));
      });
}

}  // namespace quorate::kafka
