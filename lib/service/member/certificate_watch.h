// File: service/member/certificate_watch.h
//
// Raises a problem while the other members would refuse this member's certificate, or it is about to expire.
//
// Nothing else shows such a certificate in time. A follower dials its leader, so it works although nobody can dial it.
// A rolling restart then goes on until no member is left that the others can follow.
//
// A member whose certificate has expired also lets another voter lead, because no new client can connect to it.
#ifndef QUORATE_SERVICE_MEMBER_CERTIFICATE_WATCH_H_
#define QUORATE_SERVICE_MEMBER_CERTIFICATE_WATCH_H_

#include <functional>
#include <memory>
#include <string>

#include "quorate/member_service.h"

namespace quorate::service {

// Checks now, and then every few seconds on a thread of its own. `parts.tls` must have a context. `quorum` gives the
// member's address and its peers until the node has read its log.
absl::StatusOr<std::unique_ptr<MemberService>> WatchCertificate(const MemberService::Parts& parts,
                                                                const QuorumOptions& quorum);
// The same for `parts.host`, which its peers dial by the name `dialled`. That is empty if it has no peers.
// `set_expired` hears when the certificate expires, and when it is renewed.
absl::StatusOr<std::unique_ptr<MemberService>> WatchCertificate(const MemberService::Parts& parts,
                                                                const std::string& dialled,
                                                                std::function<void(bool)> set_expired);

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_MEMBER_CERTIFICATE_WATCH_H_
