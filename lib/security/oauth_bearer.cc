#include "security/oauth_bearer.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/cord.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/percent_encoding.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"

namespace quorate::security {
namespace {

constexpr absl::string_view kIssuerFailureUrl = "quorate.dev/issuer-failure";
constexpr absl::string_view kFieldEnd = "\x01";
// The client learns no more than this, so that it can't probe which of the checks a token passes.
constexpr absl::string_view kInvalidToken = R"({"status":"invalid_token"})";

absl::Status BearerRefused(absl::string_view why) {
  return MakeKafkaError(kafka_errors::kSaslAuthenticationFailed, why);
}

absl::Status BadOAuthOption(absl::string_view why) {
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, why);
}

bool IsBearerField(absl::string_view key, absl::string_view value) {
  const auto is_text = [](char c) { return (c >= ' ' && c <= '~') || c == '\t' || c == '\r' || c == '\n'; };
  return !key.empty() && std::ranges::all_of(key, absl::ascii_isalpha) && std::ranges::all_of(value, is_text);
}

struct BearerMessage {
  std::string authorization_id = {};  // the user that the client wants to act as; usually empty
  absl::string_view token = {};
};

// Parses "n,[a=NAME],^Aauth=Bearer TOKEN^A[KEY=VALUE^A]…^A". Extensions are checked and dropped.
std::optional<BearerMessage> ParseBearerMessage(absl::string_view text) {
  if (!absl::ConsumePrefix(&text, "n,") || !absl::ConsumeSuffix(&text, "\x01\x01")) return std::nullopt;
  std::pair<absl::string_view, absl::string_view> parts = absl::StrSplit(text, absl::MaxSplits(",\x01", 1));
  if (!parts.first.empty() && !absl::ConsumePrefix(&parts.first, "a=")) return std::nullopt;
  BearerMessage message{absl::StrReplaceAll(parts.first, {{"=2C", ","}, {"=3D", "="}})};
  for (const absl::string_view field : absl::StrSplit(parts.second, kFieldEnd)) {
    const size_t equals = field.find('=');
    if (equals == absl::string_view::npos) return std::nullopt;
    const absl::string_view key = field.substr(0, equals);
    const absl::string_view value = field.substr(equals + 1);
    if (!IsBearerField(key, value)) return std::nullopt;
    if (key != "auth") continue;
    constexpr absl::string_view kScheme = "Bearer ";
    if (!message.token.empty() || !absl::StartsWithIgnoreCase(value, kScheme)) return std::nullopt;
    message.token = absl::StripAsciiWhitespace(value.substr(kScheme.size()));
    if (message.token.empty()) return std::nullopt;
  }
  if (message.token.empty()) return std::nullopt;
  return message;
}

class BearerServer final : public SaslServer {
 public:
  explicit BearerServer(std::shared_ptr<TokenVerifier> verifier) : verifier_(std::move(verifier)) {}

  std::function<bool()> Prepare(absl::string_view text) override {
    if (used_ || std::exchange(prepared_, true)) return nullptr;
    const std::optional<BearerMessage> message = ParseBearerMessage(text);
    return message.has_value() ? verifier_->FetchKeyOf(message->token) : nullptr;
  }

  absl::StatusOr<std::string> Step(absl::string_view text) override {
    done_ = false;
    if (std::exchange(used_, true)) return BearerRefused(kInvalidToken);
    const std::optional<BearerMessage> message = ParseBearerMessage(text);
    if (!message.has_value()) return BearerRefused("Authentication failed: Invalid SASL/OAUTHBEARER message");
    absl::StatusOr<VerifiedToken> verified = verifier_->Verify(message->token);
    if (!verified.ok()) {
      refusal_ = std::string(verified.status().message());
      if (IsIssuerFailure(verified.status())) return IssuerFailure("the server lacks the issuer's keys");
      return std::string(kInvalidToken);
    }
    token_ = *std::move(verified);
    if (!message->authorization_id.empty() && message->authorization_id != token_.user) {
      return BearerRefused("Authentication failed: the authorization id isn't the token's subject");
    }
    done_ = true;
    return std::string();
  }
  [[nodiscard]] bool done() const override { return done_; }
  [[nodiscard]] const std::string& user() const override { return token_.user; }
  // Both protocols send whole milliseconds, and 0 means no limit.
  [[nodiscard]] absl::Duration lifetime() const override { return std::max(token_.lifetime, absl::Milliseconds(1)); }
  [[nodiscard]] absl::string_view refusal() const override { return refusal_; }

 private:
  const std::shared_ptr<TokenVerifier> verifier_;
  VerifiedToken token_;
  std::string refusal_;
  bool prepared_ = false;
  bool used_ = false;
  bool done_ = false;
};

class BearerClient final : public SaslClient {
 public:
  explicit BearerClient(const OAuthLoginOptions& options) : source_(options.source) {
    for (const auto& [key, value] : options.extensions) absl::StrAppend(&extensions_, key, "=", value, kFieldEnd);
  }

  absl::StatusOr<std::string> Step(absl::string_view response) override {
    if (source_ == nullptr || refused_) return BearerRefused("the token was refused");
    if (!std::exchange(sent_, true)) {
      const absl::StatusOr<std::string> token = source_->Current();
      if (!token.ok()) return token.status();
      return absl::StrCat("n,,", kFieldEnd, "auth=Bearer ", *token, kFieldEnd, extensions_, kFieldEnd);
    }
    done_ = response.empty();
    if (done_) return std::string();
    refused_ = true;
    source_->OnRefused();
    return std::string(kFieldEnd);
  }
  [[nodiscard]] bool done() const override { return done_; }

 private:
  const std::shared_ptr<TokenSource> source_;
  std::string extensions_;
  bool sent_ = false;
  bool refused_ = false;
  bool done_ = false;
};

}  // namespace

absl::Status IssuerFailure(absl::string_view why) {
  absl::Status status = MakeError(Reason::kUnreachable, Outcome::kNotApplied, why);
  status.SetPayload(kIssuerFailureUrl, absl::Cord());
  return status;
}

bool IsIssuerFailure(const absl::Status& status) { return status.GetPayload(kIssuerFailureUrl).has_value(); }

std::unique_ptr<SaslServer> NewBearerServer(std::shared_ptr<TokenVerifier> verifier) {
  return std::make_unique<BearerServer>(std::move(verifier));
}

std::unique_ptr<SaslClient> NewBearerClient(const OAuthLoginOptions& options) {
  return std::make_unique<BearerClient>(options);
}

bool IsBearerToken(absl::string_view text) {
  const auto is_allowed = [](char c) { return absl::ascii_isalnum(c) || absl::StrContains("-._~+/=", c); };
  return !text.empty() && text.size() <= kTokenBytesMax && std::ranges::all_of(text, is_allowed);
}

std::optional<std::string> PathOfFileUrl(absl::string_view url) {
  const auto take = [&url](absl::string_view prefix) {
    if (!absl::StartsWithIgnoreCase(url, prefix)) return false;
    url.remove_prefix(prefix.size());
    return true;
  };
  if (!take("file:")) return std::nullopt;
  const bool has_host = take("//");
  if (has_host) take("localhost");
  if (url.empty() || (has_host && url.front() != '/')) return std::nullopt;
  return PercentDecoded(url);
}

absl::Status CheckOAuthEndpoint(const OAuthEndpoint& endpoint) {
  if (endpoint.url.empty()) return BadOAuthOption("must be set, because unsigned tokens aren't supported");
  const bool is_finite = endpoint.timeout < absl::InfiniteDuration();
  if (!is_finite || std::min({endpoint.timeout, endpoint.backoff_min, endpoint.backoff_max}) <= absl::ZeroDuration()) {
    return BadOAuthOption("needs a positive, finite timeout and positive backoffs");
  }
  const std::string& url = endpoint.url;
  if (std::ranges::any_of(url, absl::ascii_iscntrl)) return BadOAuthOption("has a control character");
  const bool is_http = absl::StartsWithIgnoreCase(url, "https://") || absl::StartsWithIgnoreCase(url, "http://");
  // Messages show the URL, and would show the password with it.
  if (is_http && url.find('@') < url.find_first_of("/?#", url.find("//") + 2)) {
    return BadOAuthOption("must not have a user or a password");
  }
  if (is_http || PathOfFileUrl(url).has_value()) return absl::OkStatus();
  return BadOAuthOption("must begin with https://, http:// or file:, and name a file as file:/PATH");
}

absl::Status CheckOAuthLogin(const OAuthLoginOptions& options) {
  if (const absl::Status bad = CheckOAuthEndpoint(options.token_endpoint); !bad.ok()) {
    return BadOAuthOption(absl::StrCat("sasl.oauthbearer.token.endpoint.url ", bad.message()));
  }
  const bool is_file = PathOfFileUrl(options.token_endpoint.url).has_value();
  if (!is_file && (options.client_id.empty() || options.client_secret.empty())) {
    return BadOAuthOption("OAUTHBEARER needs sasl.oauthbearer.client.credentials.client.id and .client.secret");
  }
  for (const auto& [key, value] : options.extensions) {
    if (key != "auth" && IsBearerField(key, value)) continue;
    return BadOAuthOption("a SASL extension needs a name of letters, other than 'auth', and an ASCII value");
  }
  return absl::OkStatus();
}

}  // namespace quorate::security
