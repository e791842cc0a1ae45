// File: net/certificate_end.h
//
// Says when a replica stops leading because of its own certificate.
//
// Certificates often expire on all members at once, and each notices that at its own next check. Open connections go on
// working, but a client can't follow a leader that moves after the expiry. So leaders move before it: when the
// certificates expire, no successor is left, and the clients are connected to the leader that stays.
#ifndef QUORATE_NET_CERTIFICATE_END_H_
#define QUORATE_NET_CERTIFICATE_END_H_

#include "absl/time/time.h"

namespace quorate::net {

// The margin covers the interval between checks, and the difference between the members' clocks.
inline bool IsAtItsEnd(absl::Time not_after, absl::Time now) { return not_after - now <= absl::Minutes(2); }

}  // namespace quorate::net

#endif  // QUORATE_NET_CERTIFICATE_END_H_
