// The two steps of a pipeline that turns each order into exactly one invoice.
#ifndef QUORATE_EXAMPLES_BILLING_EXACTLY_ONCE_H_
#define QUORATE_EXAMPLES_BILLING_EXACTLY_ONCE_H_

#include "absl/status/status.h"
#include "quorate/consumer.h"
#include "quorate/producer.h"

namespace billing {

// Call it at each start, before the first Poll. It aborts the transaction that a killed predecessor with the same
// transactional id has left open. That transaction's offsets keep the group from reading their partitions.
absl::Status FencePredecessor(quorate::Producer& producer);

// Stores the invoices for one Poll's orders, together with the offsets. After an error, the consumer is ahead of the
// committed offsets, so the caller must subscribe again.
absl::Status Bill(const quorate::Consumer::Polled& orders, quorate::Consumer& consumer, quorate::Producer& producer);

}  // namespace billing

#endif  // QUORATE_EXAMPLES_BILLING_EXACTLY_ONCE_H_
