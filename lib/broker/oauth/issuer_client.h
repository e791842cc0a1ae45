// File: broker/oauth/issuer_client.h
//
// Fetches one document of an issuer, over HTTP or HTTPS or from a file. The whole fetch has one deadline, and a
// response has at most 1 MiB. Redirects aren't followed, because they could lead to another host, or out of TLS.
//
// Fetch blocks, so no network thread may call it. One thread at a time may call Fetch, and any thread may call Cancel.
#ifndef QUORATE_BROKER_OAUTH_ISSUER_CLIENT_H_
#define QUORATE_BROKER_OAUTH_ISSUER_CLIENT_H_

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "base/mutex.h"
#include "net/dial.h"
#include "quorate/security.h"
#include "security/oauth_bearer.h"

namespace quorate::oauth {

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
  [[nodiscard]] bool reads_file() const;
  // The URL without its query, which may hold a secret.
  [[nodiscard]] const std::string& shown_url() const { return shown_url_; }

  // Sends a GET if `post` is null.
  absl::StatusOr<Document> Fetch(const Post* post = nullptr);
  // Makes the current fetch and all later ones fail soon.
  void Cancel();

 private:
  [[nodiscard]] absl::StatusOr<std::string> RequestFor(const Post* post) const;
  absl::StatusOr<net::Connection> Connect();

  const absl::StatusOr<security::IssuerUrl> url_;
  const std::string shown_url_;
  const OAuthEndpoint endpoint_;
  const std::shared_ptr<net::TlsContext> tls_;  // null unless the scheme is https

  Mutex mutex_;
  CondVar dialled_;
  bool cancelled_ QUORATE_GUARDED_BY(mutex_) = false;
  std::shared_ptr<net::Dial> dial_ QUORATE_GUARDED_BY(mutex_);
  int socket_ QUORATE_GUARDED_BY(mutex_) = -1;
};

}  // namespace quorate::oauth

#endif  // QUORATE_BROKER_OAUTH_ISSUER_CLIENT_H_
