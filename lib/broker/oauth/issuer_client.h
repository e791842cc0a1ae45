// File: broker/oauth/issuer_client.h
//
// Fetches one document of an issuer, over HTTP or HTTPS or from a file. The whole fetch has one deadline, and a
// response has at most 1 MiB. Redirects and proxy variables are ignored, because they could lead to another host, or
// out of TLS.
//
// Fetch blocks, so no network thread may call it. One thread at a time may call Fetch, and any thread may call Cancel.
#ifndef QUORATE_BROKER_OAUTH_ISSUER_CLIENT_H_
#define QUORATE_BROKER_OAUTH_ISSUER_CLIENT_H_

#include <atomic>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "net/tls_context.h"
#include "quorate/security.h"

namespace quorate::oauth {

// An IPv6 address keeps its brackets. An error doesn't quote the URL.
absl::StatusOr<std::string> HostOfUrl(const std::string& url);

class IssuerClient {
 public:
  struct Post {
    std::string authorization = {};  // the value of that header
    std::string form = {};           // URL-encoded
  };
  struct Document {
    int status = 0;  // HTTP's; a file has 200
    std::string body = {};
  };

  explicit IssuerClient(const OAuthEndpoint& endpoint);

  // Fails if the URL or the TLS options are unusable.
  [[nodiscard]] absl::Status status() const;
  [[nodiscard]] bool reads_file() const { return path_.has_value(); }
  // The URL without its query, which may hold a secret.
  [[nodiscard]] const std::string& shown_url() const { return shown_url_; }

  // Sends a GET if `post` is null.
  absl::StatusOr<Document> Fetch(const Post* post = nullptr);
  // Makes the current fetch and all later ones fail soon.
  void Cancel() { cancelled_ = true; }

 private:
  const OAuthEndpoint endpoint_;
  const absl::Status url_status_;
  const std::optional<std::string> path_;  // of a file: URL
  const std::string shown_url_;
  const std::shared_ptr<net::TlsContext> tls_;  // null unless the scheme is https
  std::atomic<bool> cancelled_{false};
};

}  // namespace quorate::oauth

#endif  // QUORATE_BROKER_OAUTH_ISSUER_CLIENT_H_
