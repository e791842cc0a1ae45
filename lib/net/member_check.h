// File: net/member_check.h
//
// Finds out before a start whether the other nodes would refuse this node's certificate. The function reads the stores,
// and any thread may call it.
#ifndef QUORATE_NET_MEMBER_CHECK_H_
#define QUORATE_NET_MEMBER_CHECK_H_

#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "quorate/tls.h"

namespace quorate::net {

// Fails if the certificate or its authority isn't valid now, or if the certificate isn't meant for a server. If `dials`
// is true and the options ask clients for certificates, the same holds for the client's role. An unknown authority is
// no error, because the other nodes may have other trust stores.
absl::Status CheckMemberCertificate(const TlsOptions& options, bool dials);

struct PeersVerdict {
  absl::Status accepted = {};  // as from CheckMemberCertificate
  bool is_trusted = true;      // by this node's own trust store
  std::string principal = {};  // with which it dials; empty if it shows no certificate, or no rule maps its subject
};
// Also requires that the certificate names `host`, unless that is empty or the options verify no names.
PeersVerdict JudgeAsPeers(const TlsOptions& options, bool dials, const std::string& host);

// Fails if the system's authorities would decide who joins, because no trust store is named, or if the members could
// therefore never meet. `has_authorizer` is true if the application judges principals itself.
absl::Status CheckTrustOfMembers(const TlsOptions& options, bool has_peers, bool has_authorizer);

// The options for an application's transport, which needn't know what TlsClientAuth::kUnset stands for.
std::optional<TlsOptions> ForOwnTransport(std::optional<TlsOptions> options);

// Whether to warn of a certificate's end. The warning comes 14 days ahead. For a short-lived certificate, that would be
// before its automatic renewal is due, so the period is at most a fifth of the lifetime.
bool ExpiresSoon(absl::Time not_before, absl::Time not_after, absl::Time now);

}  // namespace quorate::net

#endif  // QUORATE_NET_MEMBER_CHECK_H_
