#include "wire/all_messages.h"

#include "wire/codec.h"
#include "wire/messages/api_versions.h"
#include "wire/messages/cluster.h"
#include "wire/messages/configs.h"
#include "wire/messages/consumer_groups.h"
#include "wire/messages/fetch.h"
#include "wire/messages/find_coordinator.h"
#include "wire/messages/group_offsets.h"
#include "wire/messages/groups.h"
#include "wire/messages/log_offsets.h"
#include "wire/messages/metadata.h"
#include "wire/messages/partition_admin.h"
#include "wire/messages/produce.h"
#include "wire/messages/quorate.h"
#include "wire/messages/quorum.h"
#include "wire/messages/security.h"
#include "wire/messages/topics.h"
#include "wire/messages/transactions.h"

namespace quorate::wire {
namespace {

// Decodes `body` into `message`, then encodes and prints the message. This function avoids the templates Decode, Encode
// and ToText, because they would be compiled again for each message type.
absl::StatusOr<Again> ReadAndWrite(Value message, ApiKey key, absl::string_view body, int16_t version) {
  if (absl::Status read = DecodeInto(message, key, body, version, nullptr); !read.ok()) return read;
  Writer out;
  WriteFields(message, version, ApiOf(key).IsFlexible(version), &out);
  return Again{Join(out.Finish()), PrintFields(message, version)};
}

template <typename Message>
absl::StatusOr<Again> ReadAndWrite(absl::string_view body, int16_t version) {
  Message message;
  return ReadAndWrite(MessageValue(message), Message::kKey, body, version);
}

template <typename Message>
void WithEmpty(absl::FunctionRef<void(Value)> use) {
  Message message;
  use(MessageValue(message));
}

}  // namespace

#define QUORATE_CODECS(Api)                                                                       \
  {                                                                                               \
#Api, { &ReadAndWrite<Api##Request>, &ReadAndWrite<Api##Response>, &WithEmpty<Api##Request> } \
  }

const std::map<std::string, Codecs>& AllCodecs() {
  static const auto* const codecs = new std::map<std::string, Codecs>{
      QUORATE_CODECS(AddOffsetsToTxn),
      QUORATE_CODECS(AddPartitionsToTxn),
      QUORATE_CODECS(AddRaftVoter),
      QUORATE_CODECS(AlterClientQuotas),
      QUORATE_CODECS(AlterConfigs),
      QUORATE_CODECS(AlterPartitionReassignments),
      QUORATE_CODECS(AlterUserScramCredentials),
      QUORATE_CODECS(ApiVersions),
      QUORATE_CODECS(ConsumerGroupDescribe),
      QUORATE_CODECS(ConsumerGroupHeartbeat),
      QUORATE_CODECS(CreateAcls),
      QUORATE_CODECS(CreatePartitions),
      QUORATE_CODECS(CreateTopics),
      QUORATE_CODECS(DeleteAcls),
      QUORATE_CODECS(DeleteGroups),
      QUORATE_CODECS(DeleteRecords),
      QUORATE_CODECS(DeleteTopics),
      QUORATE_CODECS(DescribeAcls),
      QUORATE_CODECS(DescribeClientQuotas),
      QUORATE_CODECS(DescribeCluster),
      QUORATE_CODECS(DescribeConfigs),
      QUORATE_CODECS(DescribeGroups),
      QUORATE_CODECS(DescribeLogDirs),
      QUORATE_CODECS(DescribeProducers),
      QUORATE_CODECS(DescribeQuorum),
      QUORATE_CODECS(DescribeTopicPartitions),
      QUORATE_CODECS(DescribeTransactions),
      QUORATE_CODECS(DescribeUserScramCredentials),
      QUORATE_CODECS(ElectLeaders),
      QUORATE_CODECS(EndTxn),
      QUORATE_CODECS(Fetch),
      QUORATE_CODECS(FindCoordinator),
      QUORATE_CODECS(Heartbeat),
      QUORATE_CODECS(IncrementalAlterConfigs),
      QUORATE_CODECS(InitProducerId),
      QUORATE_CODECS(JoinGroup),
      QUORATE_CODECS(LeaveGroup),
      QUORATE_CODECS(ListConfigResources),
      QUORATE_CODECS(ListGroups),
      QUORATE_CODECS(ListOffsets),
      QUORATE_CODECS(ListPartitionReassignments),
      QUORATE_CODECS(ListTransactions),
      QUORATE_CODECS(Metadata),
      QUORATE_CODECS(OffsetCommit),
      QUORATE_CODECS(OffsetDelete),
      QUORATE_CODECS(OffsetFetch),
      QUORATE_CODECS(OffsetForLeaderEpoch),
      QUORATE_CODECS(Produce),
      QUORATE_CODECS(QuorateAdmin),
      QUORATE_CODECS(RemoveRaftVoter),
      QUORATE_CODECS(SaslAuthenticate),
      QUORATE_CODECS(SaslHandshake),
      QUORATE_CODECS(SyncGroup),
      QUORATE_CODECS(TxnOffsetCommit),
      QUORATE_CODECS(UnregisterBroker),
      QUORATE_CODECS(UpdateFeatures),
      QUORATE_CODECS(WriteTxnMarkers),
  };
  return *codecs;
}

#undef QUORATE_CODECS

}  // namespace quorate::wire
