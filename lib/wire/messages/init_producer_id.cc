#include "wire/messages/init_producer_id.h"

#include "wire/describe.h"

namespace quorate::wire {

void Describe(Fields& f, InitProducerIdRequest& m) {
  f("TransactionalId", m.transactional_id);
  f("TransactionTimeoutMs", m.transaction_timeout_ms);
  f("ProducerId", m.producer_id, Since(3));
  f("ProducerEpoch", m.producer_epoch, Since(3));
}

QUORATE_WIRE_MESSAGE(InitProducerIdRequest)

void Describe(Fields& f, InitProducerIdResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("ErrorCode", m.error_code);
  f("ProducerId", m.producer_id);
  f("ProducerEpoch", m.producer_epoch);
}

QUORATE_WIRE_MESSAGE(InitProducerIdResponse)

}  // namespace quorate::wire
