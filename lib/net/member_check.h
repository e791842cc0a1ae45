// File: net/member_check.h
//
// Finds out before a start whether the other nodes would refuse this node's certificate. The function reads the stores,
// and any thread may call it.
#ifndef QUORATE_NET_MEMBER_CHECK_H_
#define QUORATE_NET_MEMBER_CHECK_H_

#include "absl/status/status.h"
#include "quorate/tls.h"

namespace quorate::net {

// Fails if the certificate or its authority isn't valid now, or if the certificate isn't meant for a server. If `dials`
// is true and the options ask clients for certificates, the same holds for the client's role. An unknown authority is
// no error, because the other nodes may have other trust stores.
absl::Status CheckMemberCertificate(const TlsOptions& options, bool dials);

}  // namespace quorate::net

#endif  // QUORATE_NET_MEMBER_CHECK_H_
