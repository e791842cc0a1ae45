#include "broker/oauth/token_fetcher.h"

#include <algorithm>
#include <atomic>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "base/mutex.h"
#include "base/utf8.h"
#include "broker/oauth/json.h"
#include "broker/oauth/jwt.h"
#include "broker/oauth/refresher.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "quorate/system.h"

namespace quorate::oauth {
namespace {

constexpr absl::Duration kAssumedLifetime = absl::Minutes(5);  // of a token that tells none
constexpr absl::Duration kRenewalMin = absl::Milliseconds(500);
constexpr absl::Duration kRenewalMax = absl::Hours(12);
constexpr absl::Duration kTokenFileInterval = absl::Seconds(5);

std::string FormEncoded(absl::string_view text) {
  std::string encoded;
  for (const char c : text) {
    if (absl::ascii_isalnum(c) || absl::StrContains("-._*", c)) {
      encoded += c;
    } else {
      absl::StrAppendFormat(&encoded, "%%%02X", static_cast<unsigned char>(c));
    }
  }
  return encoded;
}

IssuerClient::Post GrantRequest(const OAuthLoginOptions& options) {
  const auto sent = [&](const std::string& text) { return options.url_encodes_credentials ? FormEncoded(text) : text; };
  IssuerClient::Post post{"Basic " + absl::Base64Escape(sent(options.client_id) + ":" + sent(options.client_secret)),
                          "grant_type=client_credentials"};
  if (!options.scope.empty()) absl::StrAppend(&post.form, "&scope=", FormEncoded(options.scope));
  if (!options.audience.empty()) absl::StrAppend(&post.form, "&audience=", FormEncoded(options.audience));
  return post;
}

// Only the standard's error codes are shown. Any other part of the response could repeat the client's secret.
std::string RefusalOf(const IssuerClient::Document& document) {
  const Json json = ParseObject(document.body);
  for (const absl::string_view code : {"invalid_request", "invalid_client", "invalid_grant", "unauthorized_client",
                                       "unsupported_grant_type", "invalid_scope", "invalid_target", "access_denied"}) {
    if (TextAt(json.get(), "error") == code) return absl::StrCat("the HTTP status is ", document.status, ", ", code);
  }
  return absl::StrCat("the HTTP status is ", document.status);
}

// Some issuers send the number as a string.
std::optional<absl::Duration> LifetimeIn(const json_t* response) {
  int32_t whole = 0;
  const double seconds =
      absl::SimpleAtoi(TextAt(response, "expires_in"), &whole) ? whole : NumberAt(response, "expires_in").value_or(0);
  if (seconds <= 0) return std::nullopt;
  return absl::Seconds(seconds);
}

absl::StatusOr<OAuthToken> RequestToken(IssuerClient& issuer, const OAuthLoginOptions& options) {
  const auto failed = [&](bool is_lasting, absl::string_view why) {
    const std::string message = absl::StrCat("no token from ", issuer.shown_url(), ": ", why);
    return is_lasting ? MakeKafkaError(kafka_errors::kSaslAuthenticationFailed, message)
                      : security::IssuerFailure(message);
  };
  const absl::Time now = SystemClock()->WallNow();
  const IssuerClient::Post post = GrantRequest(options);
  const absl::StatusOr<IssuerClient::Document> document = issuer.Fetch(&post);
  if (!document.ok()) return failed(issuer.reads_file() || !issuer.status().ok(), document.status().message());
  if (const int status = document->status; status != 200) {
    return failed(status < 500 && status != 408 && status != 429, RefusalOf(*document));
  }
  const Json json = issuer.reads_file() ? nullptr : ParseObject(document->body);
  const absl::string_view value =
      issuer.reads_file() ? absl::StripAsciiWhitespace(document->body) : TextAt(json.get(), "access_token");
  if (!security::IsBearerToken(value)) return failed(true, "it delivers no bearer token of at most 64 KiB");
  // The response's lifetime comes first, because it holds even if this machine's clock is wrong.
  const std::optional<absl::Duration> lifetime = LifetimeIn(json.get());
  return OAuthToken{std::string(value),
                    lifetime.has_value() ? now + *lifetime : ClaimedExpiryOf(value).value_or(now + kAssumedLifetime)};
}

class TokenFetcher final : public security::TokenSource {
 public:
  TokenFetcher(const OAuthLoginOptions& options, std::shared_ptr<LogSink> log_sink)
      : options_(options), log_sink_(std::move(log_sink)), refresher_(options.token_endpoint) {}
  ~TokenFetcher() override { Stop(); }

  void Start() {
    const absl::Status started = refresher_.Start([this] { return Renew(); });
    const MutexLock lock(mutex_);
    if (!started.ok()) failure_ = security::IssuerFailure(started.message());
  }

  absl::StatusOr<std::string> Current() override {
    const absl::Time now = SystemClock()->WallNow();
    const MutexLock lock(mutex_);
    if (now < token_.expires_at) return token_.value;
    if (!failure_.ok()) return failure_;
    if (token_.value.empty()) return security::IssuerFailure("the first token hasn't arrived yet");
    return token_.value;  // the server decides, because this machine's clock may be the wrong one
  }
  bool is_pending() override { return refresher_.IsPending(awaited_); }
  absl::Status last_fetch() override {
    const MutexLock lock(mutex_);
    return failure_;
  }
  void OnRefused() override { awaited_ = refresher_.Request(); }

  void Stop() override {
    stopping_ = true;
    refresher_.Stop();
  }

 private:
  absl::StatusOr<absl::Duration> Renew() {
    const absl::StatusOr<OAuthToken> token = RequestToken(refresher_.client(), options_);
    absl::Status before;
    {
      const MutexLock lock(mutex_);
      before = std::exchange(failure_, token.status());
      if (token.ok()) token_ = *token;
    }
    if (!token.ok()) {
      if (!stopping_ && before != token.status()) {
        log_sink_->Write(LogLevel::kWarning, "oauth",
                         absl::StrCat("event=oauth_token_failed error=", QuotedText(token.status().message())));
      }
      return token.status();
    }
    if (!before.ok()) log_sink_->Write(LogLevel::kInfo, "oauth", "event=oauth_token_recovered");
    return std::clamp((token->expires_at - SystemClock()->WallNow()) / 2, kRenewalMin,
                      refresher_.client().reads_file() ? kTokenFileInterval : kRenewalMax);
  }

  const OAuthLoginOptions options_;
  const std::shared_ptr<LogSink> log_sink_;
  std::atomic<bool> stopping_{false};
  std::atomic<Refresher::Ticket> awaited_{1};

  Mutex mutex_;
  OAuthToken token_ QUORATE_GUARDED_BY(mutex_);
  absl::Status failure_ QUORATE_GUARDED_BY(mutex_);  // of the last fetch

  Refresher refresher_;
};

}  // namespace

std::shared_ptr<security::TokenSource> StartTokenSource(const OAuthLoginOptions& options,
                                                        std::shared_ptr<LogSink> log_sink) {
  auto source = std::make_shared<TokenFetcher>(options, std::move(log_sink));
  source->Start();
  return source;
}

}  // namespace quorate::oauth

namespace quorate {

absl::StatusOr<OAuthToken> FetchOAuthToken(const OAuthLoginOptions& options) {
  if (absl::Status bad = security::CheckOAuthLogin(options); !bad.ok()) return bad;
  oauth::IssuerClient issuer(options.token_endpoint);
  return oauth::RequestToken(issuer, options);
}

}  // namespace quorate
