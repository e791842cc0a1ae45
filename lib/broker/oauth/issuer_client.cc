// libcurl speaks HTTP, but its TLS context gets quorate's settings. That way the issuer's certificate is checked
// against the same kinds of trust store as every other, Java's included.
#include "broker/oauth/issuer_client.h"

#include <curl/curl.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/threads.h"
#include "quorate/system.h"
#include "quorate/text.h"
#include "security/oauth_bearer.h"
#include "security/openssl_start.h"

namespace quorate::oauth {
namespace {

constexpr size_t kDocumentBytesMax = 1u << 20;
constexpr size_t kHttpHeaderBytesMax = 32u << 10;

using CurlNumber = long;  // NOLINT(google-runtime-int): the type of libcurl's options

absl::Status StartCurl() {
  security::StartOpenSsl();
  static const CURLcode started = curl_global_init(CURL_GLOBAL_DEFAULT);
  if (started == CURLE_OK) return absl::OkStatus();
  return absl::InternalError(absl::StrCat("libcurl can't start: ", curl_easy_strerror(started)));
}

// One request and its response.
class IssuerExchange {
 public:
  IssuerExchange(net::TlsContext* tls, const std::atomic<bool>* cancelled) : tls_(tls), cancelled_(cancelled) {}

  absl::StatusOr<IssuerClient::Document> Run(const OAuthEndpoint& endpoint, const std::vector<std::string>& headers,
                                             const IssuerClient::Post* post) {
    const SignalsBlocked blocked;  // libcurl looks names up on a thread of its own
    easy_ = curl_easy_init();
    CURLM* const multi = curl_multi_init();
    curl_slist* list = nullptr;
    const absl::Cleanup release = [&] {
      curl_multi_remove_handle(multi, easy_);
      curl_easy_cleanup(easy_);
      curl_multi_cleanup(multi);
      curl_slist_free_all(list);
    };
    for (const std::string& header : headers) {
      curl_slist* const longer = curl_slist_append(list, header.c_str());
      if (longer == nullptr) result_ = CURLE_OUT_OF_MEMORY;
      if (longer != nullptr) list = longer;
    }
    Set(CURLOPT_HTTPHEADER, list);
    if (post != nullptr) Set(CURLOPT_POSTFIELDS, post->form.c_str());
    Configure(endpoint);
    if (tls_ != nullptr) ConfigureTls();
    if (result_ == CURLE_OK) Transfer(multi);
    if (*cancelled_) return absl::CancelledError("the fetch was cancelled");
    if (result_ != CURLE_OK) return absl::UnavailableError(DescribeFailure());
    CurlNumber status = 0;
    curl_easy_getinfo(easy_, CURLINFO_RESPONSE_CODE, &status);
    return IssuerClient::Document{static_cast<int>(status), std::move(body_)};
  }

 private:
  template <typename Value>
  void Set(CURLoption option, Value value) {
    if (result_ == CURLE_OK) result_ = curl_easy_setopt(easy_, option, value);
  }

  // libcurl follows no redirect and accepts no compression unless it is told to.
  void Configure(const OAuthEndpoint& endpoint) {
    Set(CURLOPT_ERRORBUFFER, details_.data());
    Set(CURLOPT_URL, endpoint.url.c_str());
    Set(CURLOPT_PROTOCOLS_STR, tls_ == nullptr ? "http" : "https");
    Set(CURLOPT_PROXY, "");  // also overrides the environment's variables
    Set(CURLOPT_HTTP_VERSION, CurlNumber{CURL_HTTP_VERSION_1_1});
    Set(CURLOPT_USERAGENT, "quorate");
    Set(CURLOPT_NOSIGNAL, CurlNumber{1});
    Set(CURLOPT_QUICK_EXIT, CurlNumber{1});  // or the cleanup would wait for a name server
    const int64_t timeout_ms = std::clamp<int64_t>(absl::ToInt64Milliseconds(endpoint.timeout), 1, INT32_MAX);
    Set(CURLOPT_TIMEOUT_MS, static_cast<CurlNumber>(timeout_ms));
    Set(CURLOPT_HEADERFUNCTION, &TakeHeader);
    Set(CURLOPT_HEADERDATA, this);
    Set(CURLOPT_WRITEFUNCTION, &TakeBody);
    Set(CURLOPT_WRITEDATA, this);
  }

  void ConfigureTls() {
    Set(CURLOPT_CAINFO, nullptr);
    Set(CURLOPT_CAPATH, nullptr);
    Set(CURLOPT_SSL_VERIFYHOST, CurlNumber{tls_->options().verify_host_name ? 2 : 0});
    Set(CURLOPT_SSL_CTX_FUNCTION, &TakeTlsContext);
    Set(CURLOPT_SSL_CTX_DATA, this);
  }

  void Transfer(CURLM* multi) {
    constexpr int kCancelCheckMs = 20;
    CURLMcode code = curl_multi_add_handle(multi, easy_);
    for (int running = 1; code == CURLM_OK && running > 0 && !*cancelled_;) {
      code = curl_multi_perform(multi, &running);
      if (code == CURLM_OK && running > 0) code = curl_multi_poll(multi, nullptr, 0, kCancelCheckMs, nullptr);
    }
    int further = 0;
    const CURLMsg* const ending = code == CURLM_OK ? curl_multi_info_read(multi, &further) : nullptr;
    result_ = ending == nullptr ? CURLE_FAILED_INIT : ending->data.result;
  }

  [[nodiscard]] std::string DescribeFailure() const {
    if (!problem_.empty()) return problem_;
    if (result_ == CURLE_UNSUPPORTED_PROTOCOL || result_ == CURLE_WEIRD_SERVER_REPLY) return "the response isn't HTTP";
    return details_[0] == '\0' ? curl_easy_strerror(result_) : details_.data();
  }

  // libcurl fails the transfer if a callback takes fewer bytes than it is given.
  static size_t TakeHeader(char* /*line*/, size_t /*one*/, size_t size, void* exchange) {
    auto& self = *static_cast<IssuerExchange*>(exchange);
    self.header_bytes_ += size;
    if (self.header_bytes_ <= kHttpHeaderBytesMax) return size;
    self.problem_ = "the response's headers are larger than 32 KiB";
    return 0;
  }

  static size_t TakeBody(char* bytes, size_t /*one*/, size_t size, void* exchange) {
    auto& self = *static_cast<IssuerExchange*>(exchange);
    self.body_.append(bytes, size);
    if (self.body_.size() <= kDocumentBytesMax) return size;
    self.problem_ = "the response is larger than 1 MiB";
    return 0;
  }

  static CURLcode TakeTlsContext(CURL* /*easy*/, void* context, void* exchange) {
    auto& self = *static_cast<IssuerExchange*>(exchange);
    const absl::Status configured = self.tls_->ConfigureClient(static_cast<ssl_ctx_st*>(context));
    self.problem_ = std::string(configured.message());
    return configured.ok() ? CURLE_OK : CURLE_SSL_CERTPROBLEM;
  }

  net::TlsContext* const tls_;
  const std::atomic<bool>* const cancelled_;
  CURL* easy_ = nullptr;
  CURLcode result_ = CURLE_OK;
  std::array<char, CURL_ERROR_SIZE> details_{};  // libcurl's text for `result_`
  std::string problem_;                          // why a callback has ended the transfer
  size_t header_bytes_ = 0;
  std::string body_;
};

// The context that libcurl hands over is an SSL_CTX of ours only if both use one OpenSSL.
absl::Status CheckCurlSharesOpenSsl() {
  const char* const named = curl_version_info(CURLVERSION_NOW)->ssl_version;
  const absl::string_view theirs = named == nullptr ? "no TLS" : named;
  const std::string ours = absl::StrCat("OpenSSL/", OpenSSL_version(OPENSSL_VERSION_STRING));
  if (absl::StartsWith(theirs, ours)) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("libcurl uses ", theirs, ", and quorate ", ours, ": link a libcurl that uses the same"));
}

// Returns an empty string if the endpoint needs no token. The file is read anew, because Kubernetes replaces it.
absl::StatusOr<std::string> BearerTokenOf(const OAuthEndpoint& endpoint) {
  std::string token = endpoint.bearer_token;
  if (token.empty()) {
    if (endpoint.bearer_token_file.empty()) return token;
    absl::StatusOr<std::string> file = ReadTextFile(PosixFileSystem(), endpoint.bearer_token_file);
    if (!file.ok()) return absl::UnavailableError(absl::StrCat("the bearer token: ", file.status().message()));
    token = *std::move(file);
  }
  absl::StripAsciiWhitespace(&token);
  if (!security::IsBearerToken(token)) return absl::InvalidArgumentError("the bearer token is empty or malformed");
  return token;
}

absl::StatusOr<std::vector<std::string>> HeadersFor(const OAuthEndpoint& endpoint, const IssuerClient::Post* post) {
  // A header without a value removes libcurl's own.
  std::vector<std::string> headers = {"Accept:", "Expect:", "Accept-Encoding: identity", "Connection: close"};
  if (endpoint.sends_accept_header) {
    // Kubernetes serves its key set only under the media type of RFC 7517.
    absl::StrAppend(&headers.front(), " application/json",
                    post == nullptr ? ", application/jwk-set+json, */*;q=0.1" : "");
  }
  if (post != nullptr) {
    headers.push_back("Authorization: " + post->authorization);
    return headers;
  }
  const absl::StatusOr<std::string> token = BearerTokenOf(endpoint);
  if (!token.ok()) return token.status();
  if (!token->empty()) headers.push_back("Authorization: Bearer " + *token);
  return headers;
}

absl::Status CheckIssuerUrl(const OAuthEndpoint& endpoint) {
  absl::Status checked = security::CheckOAuthEndpoint(endpoint);
  if (!checked.ok() || security::PathOfFileUrl(endpoint.url).has_value()) return checked;
  return HostOfUrl(endpoint.url).status();
}

}  // namespace

absl::StatusOr<std::string> HostOfUrl(const std::string& url) {
  if (absl::Status started = StartCurl(); !started.ok()) return started;
  const std::unique_ptr<CURLU, void (*)(CURLU*)> parsed(curl_url(), curl_url_cleanup);
  char* host = nullptr;
  CURLUcode code = curl_url_set(parsed.get(), CURLUPART_URL, url.c_str(), 0);
  if (code == CURLUE_OK) code = curl_url_get(parsed.get(), CURLUPART_HOST, &host, 0);
  if (code != CURLUE_OK)
    return absl::InvalidArgumentError(absl::StrCat("the URL is malformed: ", curl_url_strerror(code)));
  const std::unique_ptr<char, void (*)(void*)> owner(host, curl_free);
  return std::string(host);
}

IssuerClient::IssuerClient(const OAuthEndpoint& endpoint)
    : endpoint_(endpoint),
      url_status_(CheckIssuerUrl(endpoint)),
      path_(security::PathOfFileUrl(endpoint.url)),
      shown_url_(url_status_.ok() ? endpoint.url.substr(0, endpoint.url.find('?')) : "the issuer"),
      tls_(absl::StartsWithIgnoreCase(endpoint.url, "https:") ? net::TlsContext::Of(endpoint.tls) : nullptr) {}

absl::Status IssuerClient::status() const {
  if (!url_status_.ok() || tls_ == nullptr) return url_status_;
  const absl::Status shared = CheckCurlSharesOpenSsl();
  return shared.ok() ? tls_->status() : shared;
}

absl::StatusOr<IssuerClient::Document> IssuerClient::Fetch(const Post* post) {
  if (tls_ != nullptr) tls_->ReloadIfChanged();
  if (absl::Status usable = status(); !usable.ok()) return usable;
  if (path_.has_value()) {
    absl::StatusOr<std::string> text = ReadTextFile(PosixFileSystem(), *path_, kDocumentBytesMax);
    if (!text.ok()) return text.status();
    return Document{200, *std::move(text)};
  }
  const absl::StatusOr<std::vector<std::string>> headers = HeadersFor(endpoint_, post);
  if (!headers.ok()) return headers.status();
  return IssuerExchange(tls_.get(), &cancelled_).Run(endpoint_, *headers, post);
}

}  // namespace quorate::oauth
