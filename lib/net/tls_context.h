// File: net/tls_context.h
//
// The loaded keys, certificates and settings of one TlsOptions, for both accepted and dialled connections. A reload is
// atomic, and open connections keep the settings with which they began, unless their peer is no longer trusted.
//
// Thread-safe.
#ifndef QUORATE_NET_TLS_CONTEXT_H_
#define QUORATE_NET_TLS_CONTEXT_H_

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "base/mutex.h"
#include "net/current_trust.h"
#include "quorate/environment.h"
#include "quorate/log_sink.h"
#include "quorate/tls.h"

struct ssl_ctx_st;

namespace quorate::net {

class TlsSession;

inline bool NamesTrustStore(const TlsOptions& options) {
  return !options.trust_store_file.empty() || !options.trust_pem.empty();
}

class TlsContext {
 public:
  // Loads a new context from `options`. If `options.context` is set, returns that existing context instead. Fails with
  // kInvalidArgument if the options can't be loaded. Reloads are reported to `log_sink`.
  static absl::StatusOr<std::shared_ptr<TlsContext>> Create(const TlsOptions& options,
                                                            std::shared_ptr<LogSink> log_sink = nullptr);
  // Like Create, for callers that can't return an error. Returns null only if `options` is nullopt. If the options
  // can't be loaded, status() returns the error, and every connection fails until the files are corrected.
  static std::shared_ptr<TlsContext> Of(const std::optional<TlsOptions>& options,
                                        std::shared_ptr<LogSink> log_sink = nullptr);

  [[nodiscard]] absl::Status status() const;
  // Like status(), but also fails if there is no key, which a listener needs.
  [[nodiscard]] absl::Status CheckServer() const;

  // If `http2` is true, the session negotiates "h2" through ALPN. `host` is the name or address that was dialled.
  absl::StatusOr<std::shared_ptr<TlsSession>> NewServerSession(bool http2);
  absl::StatusOr<std::shared_ptr<TlsSession>> NewClientSession(const std::string& host, bool http2);
  // Gives another library's new client context these versions, suites, trust store and key. That library must check
  // the host's name.
  absl::Status ConfigureClient(ssl_ctx_st* context);

  // Loads the keys and certificates of `options`. Pass the current options to reread the same files. A failed reload
  // changes nothing. Reload refuses a new certificate that has expired. It also refuses a certificate that changes the
  // subject or drops a host name, unless `options` allows such changes.
  absl::Status Reload(const TlsOptions& options);
  // Returns what Reload would return, but changes nothing.
  [[nodiscard]] absl::Status CheckReload(const TlsOptions& options) const;
  // Declares that the cluster's nodes use these settings to connect to each other. From then on, a reload fails if the
  // new trust store would reject this node's own certificate. Such a trust store would probably reject the other nodes'
  // certificates too. TlsClientAuth::kRequired also enables this check.
  void MarkAsBetweenMembers() { is_between_members_ = true; }
  // Whether a listener with these settings lets no anonymous caller join or administer. TlsClientAuth::kUnset implies
  // that. Call RestrictAnonymous before the listener is created.
  [[nodiscard]] bool restricts_anonymous() const { return restricts_anonymous_; }
  void RestrictAnonymous() { restricts_anonymous_ = true; }
  // Reloads if a file has changed, but checks the files at most once a second. NewServerSession and NewClientSession
  // call this method.
  void ReloadIfChanged();
  [[nodiscard]] TlsOptions options() const;

  struct Expiry {
    bool is_trust_store = false;
    absl::Time not_before = {};
    absl::Time not_after = {};
  };
  // Returns the validity periods of up to two certificates:
  // * from the key's certificate chain, the certificate that expires first;
  // * from the trust store, the authority of that chain, or else the certificate that expires last.
  //   With client authentication, a client's authority takes its place if it expires earlier.
  [[nodiscard]] std::vector<Expiry> Expiries() const;

 private:
  struct Loaded;

  TlsContext(TlsOptions options, std::shared_ptr<LogSink> log_sink);
  absl::StatusOr<std::shared_ptr<const Loaded>> Load(const TlsOptions& options, const Loaded* previous) const;
  [[nodiscard]] absl::StatusOr<std::shared_ptr<const Loaded>> Current() const;
  absl::Status ReloadLocked(const TlsOptions& options) QUORATE_REQUIRES(reload_mutex_);

  const std::shared_ptr<LogSink> log_sink_;
  const std::shared_ptr<CurrentTrust> trust_ = std::make_shared<CurrentTrust>();
  std::atomic<bool> is_between_members_{false};
  std::atomic<bool> restricts_anonymous_;

  // Serializes reloads. A reload holds this lock while it reads files. New sessions need only mutex_, so they don't
  // wait for the files. Lock reload_mutex_ before mutex_.
  Mutex reload_mutex_;
  std::string stamp_ QUORATE_GUARDED_BY(reload_mutex_);  // the files' fingerprint at the last load attempt
  std::string last_problem_ QUORATE_GUARDED_BY(reload_mutex_);
  Instant retry_at_ QUORATE_GUARDED_BY(reload_mutex_) = Instant::Infinite();

  mutable Mutex mutex_;
  TlsOptions options_ QUORATE_GUARDED_BY(mutex_);
  absl::StatusOr<std::shared_ptr<const Loaded>> loaded_ QUORATE_GUARDED_BY(mutex_);
  Instant next_check_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::net

#endif  // QUORATE_NET_TLS_CONTEXT_H_
