// Messages to try a transport with. quorate/testing/transport_conformance.h declares the public ones.
#ifndef QUORATE_TESTING_SAMPLE_MESSAGES_H_
#define QUORATE_TESTING_SAMPLE_MESSAGES_H_

#include <cstddef>
#include <cstdint>

#include "quorate/transport.h"

namespace quorate::testing {

Message MakeRequest(const TransportIdentity& from, const ReplicaKey& to, uint64_t id);
// One record of so many bytes.
Batch MakeBatch(Offset base, size_t record_bytes);

}  // namespace quorate::testing

#endif  // QUORATE_TESTING_SAMPLE_MESSAGES_H_
