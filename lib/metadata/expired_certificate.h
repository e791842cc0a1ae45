// File: metadata/expired_certificate.h
//
// A broker amends its registration while one of its listeners has an expired certificate. No new client reaches it
// there, so the controller lets other brokers lead.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_METADATA_EXPIRED_CERTIFICATE_H_
#define QUORATE_METADATA_EXPIRED_CERTIFICATE_H_

#include "absl/strings/string_view.h"
#include "metadata/hosting.h"
#include "quorate/metadata.h"

namespace quorate::metadata {

// A supported feature that is never finalized, for the reason that log_doubt.h gives.
inline constexpr absl::string_view kExpiredCertificateFeature = "quorate.certificate.expired";

// False for a broker that isn't registered.
inline bool HasExpiredCertificate(const MetadataImage& image, NodeId broker) {
  const BrokerInfo* const info = image.FindBroker(broker);
  return info != nullptr && HasFeature(info->features, kExpiredCertificateFeature);
}

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_EXPIRED_CERTIFICATE_H_
