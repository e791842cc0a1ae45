// File: broker/oauth/key_ring.h
//
// A listener's copy of the issuer's keys, which verifies tokens. It fetches the keys in the background: periodically,
// and when a token names an unknown key. A failed fetch keeps the old keys. A successful one replaces them, even if it
// has no usable key, because that is how an issuer withdraws its keys.
#ifndef QUORATE_BROKER_OAUTH_KEY_RING_H_
#define QUORATE_BROKER_OAUTH_KEY_RING_H_

#include <memory>

#include "absl/status/statusor.h"
#include "quorate/environment.h"
#include "quorate/log_sink.h"
#include "quorate/security.h"
#include "security/oauth_bearer.h"

namespace quorate::oauth {

// Doesn't wait for an issuer. Fails if the TLS options don't load, or if the key set is a file without a usable key.
// `clock` must outlive the result.
absl::StatusOr<std::shared_ptr<security::TokenVerifier>> StartKeyRing(const OAuthServerOptions& options, Clock* clock,
                                                                      std::shared_ptr<LogSink> log_sink);

}  // namespace quorate::oauth

#endif  // QUORATE_BROKER_OAUTH_KEY_RING_H_
