#include "wire/messages/produce.h"

#include "wire/describe.h"

namespace quorate::wire {

void Describe(Fields& f, ProduceRequest::PartitionProduceData& m) {
  f("Index", m.index);
  f("Records", m.records);
}

void Describe(Fields& f, ProduceRequest::TopicProduceData& m) {
  f("Name", m.name, Until(12));
  f("TopicId", m.topic_id, Since(13));
  f("PartitionData", m.partition_data);
}

void Describe(Fields& f, ProduceRequest& m) {
  f("TransactionalId", m.transactional_id);
  f("Acks", m.acks);
  f("TimeoutMs", m.timeout_ms);
  f("TopicData", m.topic_data);
}

QUORATE_WIRE_MESSAGE(ProduceRequest)

void Describe(Fields& f, ProduceResponse::BatchIndexAndErrorMessage& m) {
  f("BatchIndex", m.batch_index);
  f("BatchIndexErrorMessage", m.batch_index_error_message);
}

void Describe(Fields& f, ProduceResponse::LeaderIdAndEpoch& m) {
  f("LeaderId", m.leader_id);
  f("LeaderEpoch", m.leader_epoch);
}

void Describe(Fields& f, ProduceResponse::PartitionProduceResponse& m) {
  f("Index", m.index);
  f("ErrorCode", m.error_code);
  f("BaseOffset", m.base_offset);
  f("LogAppendTimeMs", m.log_append_time_ms);
  f("LogStartOffset", m.log_start_offset, Since(5));
  f("RecordErrors", m.record_errors, Since(8));
  f("ErrorMessage", m.error_message, Since(8));
  f("CurrentLeader", m.current_leader, Tag(0).Since(10));
}

void Describe(Fields& f, ProduceResponse::TopicProduceResponse& m) {
  f("Name", m.name, Until(12));
  f("TopicId", m.topic_id, Since(13));
  f("PartitionResponses", m.partition_responses);
}

void Describe(Fields& f, ProduceResponse::NodeEndpoint& m) {
  f("NodeId", m.node_id);
  f("Host", m.host);
  f("Port", m.port);
  f("Rack", m.rack);
}

void Describe(Fields& f, ProduceResponse& m) {
  f("Responses", m.responses);
  f("ThrottleTimeMs", m.throttle_time_ms);
  f("NodeEndpoints", m.node_endpoints, Tag(0).Since(10));
}

QUORATE_WIRE_MESSAGE(ProduceResponse)

}  // namespace quorate::wire
