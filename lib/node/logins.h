// File: node/logins.h
//
// The accounts of a node's SASL listeners, and the warning about listeners without authentication.
//
// Any thread.
#ifndef QUORATE_NODE_LOGINS_H_
#define QUORATE_NODE_LOGINS_H_

#include <map>
#include <memory>
#include <string>

#include "quorate/log_sink.h"
#include "quorate/node_options.h"
#include "security/sasl.h"

namespace quorate::node {

using AccountsByListener = std::map<std::string, std::shared_ptr<const security::SaslAccounts>>;

AccountsByListener MakeAccounts(const NodeOptions& options, const ClusterId& cluster,
                                const security::ScramLookup& lookup);

// Writes one line about the listeners that other machines can reach, and that need neither a login nor a certificate.
// Another line names a controller listener that admits every SCRAM user.
void WarnOfOpenListeners(const NodeOptions& options, LogSink& sink);

}  // namespace quorate::node

#endif  // QUORATE_NODE_LOGINS_H_
