// File: security/history_digest.h
//
// What a server tells its clients about its history, also before a login. The history id itself stays secret, because
// it is the key of SCRAM's decoys.
//
// Any thread may call the function.
#ifndef QUORATE_SECURITY_HISTORY_DIGEST_H_
#define QUORATE_SECURITY_HISTORY_DIGEST_H_

#include "base/cluster_identity.h"
#include "quorate/history.h"
#include "quorate/types.h"

namespace quorate::security {

ClusterIdentity IdentityOf(const ClusterId& cluster, const HistoryId& history, const HistoryId& parent,
                           bool is_restored);

}  // namespace quorate::security

#endif  // QUORATE_SECURITY_HISTORY_DIGEST_H_
