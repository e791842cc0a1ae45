// File: requests/unregister_broker.h
//
// The request that unregisters a broker: its response type, and the encoding of both. The active controller decides it,
// like the requests in requests/requests.h.
//
// Pure functions; any thread.
#ifndef QUORATE_REQUESTS_UNREGISTER_BROKER_H_
#define QUORATE_REQUESTS_UNREGISTER_BROKER_H_

#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "controller/requests.h"
#include "requests/requests.h"

namespace quorate::requests {

template <>
struct ResponseTypeOf<controller::UnregisterBrokerRequest> : Is<controller::UnregisterBrokerResponse> {};

std::string EncodeUnregisterBroker(const controller::UnregisterBrokerRequest& request);
absl::StatusOr<controller::UnregisterBrokerRequest> DecodeUnregisterBroker(absl::string_view bytes, bool* forwarded);
std::string EncodeUnregistered(const controller::UnregisterBrokerResponse& response);
absl::StatusOr<controller::UnregisterBrokerResponse> DecodeUnregistered(absl::string_view bytes);

}  // namespace quorate::requests

#endif  // QUORATE_REQUESTS_UNREGISTER_BROKER_H_
