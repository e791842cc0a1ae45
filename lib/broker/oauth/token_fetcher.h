// File: broker/oauth/token_fetcher.h
//
// Keeps a client's token current. A thread fetches a new token when half of the old one's lifetime has passed, so the
// client rides out an outage of the issuer for the other half. token_fetcher.cc also defines FetchOAuthToken.
#ifndef QUORATE_BROKER_OAUTH_TOKEN_FETCHER_H_
#define QUORATE_BROKER_OAUTH_TOKEN_FETCHER_H_

#include <memory>

#include "quorate/log_sink.h"
#include "quorate/security.h"
#include "security/oauth_bearer.h"

namespace quorate::oauth {

// Doesn't wait for the first token. All problems come out of TokenSource::Current.
std::shared_ptr<security::TokenSource> StartTokenSource(const OAuthLoginOptions& options,
                                                        std::shared_ptr<LogSink> log_sink);

}  // namespace quorate::oauth

#endif  // QUORATE_BROKER_OAUTH_TOKEN_FETCHER_H_
