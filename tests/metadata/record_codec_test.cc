#include "metadata/record_codec.h"

#include <cmath>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "absl/strings/escaping.h"
#include "metadata/ids.h"
#include "metadata/partition_state.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "support/catch.h"

namespace quorate::metadata {
namespace {

std::vector<Record> OneOfEach() {
  const TopicId topic(Uuid(0x0123456789abcdef, 0xfedcba9876543210));
  BrokerInfo broker;
  broker.id = NodeId(3);
  broker.epoch = BrokerEpoch(41);
  broker.incarnation = IncarnationId(Uuid(7, 8));
  broker.endpoints = {{{"PLAINTEXT", "broker-3.example", 9092}, SecurityProtocol::kPlaintext},
                      {{"TLS", "::1", 65535}, SecurityProtocol::kSaslSsl}};
  broker.features = {{"metadata.version", 1, 1}, {"group.version", 0, 2}};
  broker.log_dirs = {DirectoryId(Uuid(1, 200))};
  broker.rack = "rack-a";
  broker.in_controlled_shutdown = true;
  BrokerInfo bare;
  bare.id = NodeId(0);
  bare.epoch = BrokerEpoch(0);
  bare.fenced = false;
  bare.rack = "";  // an empty rack isn't a missing one
  PartitionInfo info{Nodes({3, 0, 2}), Nodes({3, 2}), NodeId(3), 5, 9, LeaderRecoveryState::kRecovering};
  PartitionInfo leaderless{Nodes({1}), Nodes({1}), kNoNode, 0, 0};
  return {
      RegisterBrokerRecord{broker},
      RegisterBrokerRecord{bare},
      UnregisterBrokerRecord{NodeId(3), BrokerEpoch(41)},
      BrokerRegistrationChangeRecord{NodeId(3), BrokerEpoch(41), false, std::nullopt},
      BrokerRegistrationChangeRecord{NodeId(0), BrokerEpoch(0), std::nullopt, true},
      TopicRecord{topic, "email.send"},
      RemoveTopicRecord{topic},
      PartitionRecord{{topic, 0}, info},
      RecoveryRecord{1 << 25, int64_t{1} << 47, int64_t{1} << 42},
      TermRecord{{{topic, 3}, 7}, NodeId(2), BrokerEpoch(41), 5000, 2, "jobs", true, false},
      TermRecord{.id = {{topic, -1}, 0}, .removed = true},
      NewTermsRecord{topic, 9},
      TokenFloorRecord{10},
      PinRecord{{topic, 1}, Nodes({2, 0})},
      RefusalsRecord{{topic, 1}, {{NodeId(2), BrokerEpoch(41)}}, 1, 7, true},
      NodeHistoryRecord{NodeId(2), NodeHistoryRecord::State::kOnProbation, ~uint64_t{0}, 3, 4},
      RaftGroupRecord{{topic, 1}, {{NodeId(2), DirectoryId(Uuid(5, 6))}}, Epoch(3), Nodes({0, 2}), 7},
      FactorRecord{topic, FactorChoice::kCluster},
      DeletedTopicRecord{"carts", topic, Offset(7), Nodes({0, 2}), true, 4, {{"retention.ms", "-1"}}},
      LossRecord{{topic, 1}, {{3, 0}, {7, int64_t{1} << 40}}, true, Offset(12), 8},
      PartitionRecord{{topic, 99999}, leaderless},
      PartitionChangeRecord{{topic, 1}, Nodes({2}), kNoNode, std::nullopt, std::nullopt},
      PartitionChangeRecord{
          {topic, 1}, std::nullopt, NodeId(0), Nodes({0, 1, 2, 3, 4, 5}), LeaderRecoveryState::kRecovered},
      PartitionChangeRecord{{topic, 2}, ReplicaList{}, std::nullopt, std::nullopt, std::nullopt},
      FeatureLevelRecord{"metadata.version", 1},
      NoOpRecord{},
      ConfigRecord{{ConfigResourceType::kTopic, "email.send"}, "retention.ms", "1000"},
      ConfigRecord{{ConfigResourceType::kTopic, "email.send"}, "cleanup.policy", ""},  // empty isn't removed
      ConfigRecord{{ConfigResourceType::kBroker, "7"}, "log.cleaner.threads", std::nullopt},
      ConfigRecord{{ConfigResourceType::kBroker, ""}, "log.retention.ms", "5"},
      ProducerIdsRecord{NodeId(3), BrokerEpoch(41), 2000},
      ProducerIdsRecord{kNoNode, kNoBrokerEpoch, 1},
      WorkerIdsRecord{7},
      AclRecord{{AclResourceType::kTopic, "email.", AclPatternType::kPrefixed, "User:a", "::1", AclOperation::kRead}},
      AclRecord{{AclResourceType::kUser, "*", AclPatternType::kLiteral, "User:*", "*", AclOperation::kAll,
                 AclPermission::kDeny},
                true},
      ClientQuotaRecord{{QuotaName::Of("a"), QuotaName::Default()}, "request_percentage", 12.5},
      ClientQuotaRecord{{.ip = QuotaName::Of("::1")}, "connection_creation_rate"},
      ScramCredentialRecord{"a", ScramMechanism::kSha512, {{"salt", std::string(64, 's'), std::string(64, 'v'), 8192}}},
      ScramCredentialRecord{"a", ScramMechanism::kSha256}};
}

TEST_CASE("each record survives encoding, and has one encoding only") {
  std::set<size_t> types;
  for (const Record& record : OneOfEach()) {
    INFO(RecordName(record));
    types.insert(record.index());
    const std::string bytes = EncodeRecord(record);
    auto decoded = DecodeRecord(bytes);
    REQUIRE(decoded.ok());
    CHECK(*decoded == record);
    CHECK(EncodeRecord(*decoded) == bytes);
  }
  CHECK(types.size() == std::variant_size_v<Record>);  // a new type of record needs its example above
}

// The bytes of format version 1 are for ever: a log that was written once must be readable by every later
// build (F-P12). The first ones were derived by hand from docs/internals/formats/records.md.
TEST_CASE("F-P12: golden bytes of frame version 1") {
  const TopicId topic(Uuid(0x0123456789abcdef, 0xfedcba9876543210));
  const std::string id = "0a1209efcdab8967452301111032547698badcfe";
  BrokerInfo broker;
  broker.id = NodeId(3);
  broker.epoch = BrokerEpoch(41);
  broker.incarnation = IncarnationId(Uuid(0x0123456789abcdef, 0xfedcba9876543210));
  broker.endpoints = {{{"PLAINTEXT", "b3", 9092}, SecurityProtocol::kSsl}};
  broker.features = {{"metadata.version", 25, 25}};
  broker.log_dirs = {DirectoryId(Uuid(1, 200))};
  broker.rack = "r";
  struct Golden {
    Record record;
    std::string hex;
  };
  const Golden goldens[] = {
      {TopicRecord{topic, "email.send"}, "012220" + id + "120a656d61696c2e73656e64"},
      {RemoveTopicRecord{topic}, "012a14" + id},
      {PartitionChangeRecord{{topic, 1}, Nodes({2, 3}), NodeId(2), {}, {}}, "013a1e" + id + "10011a040a0202032004"},
      {PartitionChangeRecord{{topic, 0}, {}, kNoNode, {}, LeaderRecoveryState::kRecovering},
       "013a18" + id + "20013001"},
      {FeatureLevelRecord{"metadata.version", 25}, "0142140a106d657461646174612e76657273696f6e1019"},
      {NoOpRecord{}, "014a00"},
      {ConfigRecord{{ConfigResourceType::kTopic, "t"}, "k", "v"},
       "01520b"
       "0802"
       "120174"
       "1a016b"
       "220176"},
      {ConfigRecord{{ConfigResourceType::kBroker, ""}, "k", {}},
       "015205"
       "0804"
       "1a016b"},
      {ProducerIdsRecord{NodeId(3), BrokerEpoch(41), 1000},
       "015a07"
       "0806"
       "1052"
       "18e807"},
      {WorkerIdsRecord{7},
       "01ca0102"
       "0807"},
      {AclRecord{{AclResourceType::kTopic, "t", AclPatternType::kLiteral, "U:a", "*", AclOperation::kRead}, true},
       "016215080212017418032203553a612a012a300338034001"},
      {ClientQuotaRecord{{QuotaName::Of("a"), QuotaName::Default()}, "k", 2.0},
       "016a110a0161120022016b290000000000000040"},
      {ScramCredentialRecord{"a", ScramMechanism::kSha256, {{"s", std::string(32, 'D'), std::string(32, 'U'), 4096}}},
       "0172510a016110011a4a0a01731220" + std::string(64, '4') + "1a20" + std::string(64, '5') + "208020"},
      {RecoveryRecord{1, 2, 3}, "017a06080110021803"},
      {TermRecord{{{topic, 1}, 2}, NodeId(3), BrokerEpoch(4), 100, 5, "t", true, true},
       "01a20127" + id + "100218022006280830643805" + "42017448015001"},
      {NewTermsRecord{topic, 9}, "01aa0116" + id + "1009"},
      {TokenFloorRecord{9}, "01b201020809"},
      {LossRecord{{topic, 1}, {{3, 9}}, true}, "01ea011e" + id + "10011a01032201092801"},
      {PinRecord{{topic, 1}, Nodes({2}), NodeId(3)}, "0182011b" + id + "10011a01022006"},
      {RefusalsRecord{{topic, 1}, {{NodeId(2), BrokerEpoch(3)}}, 4, 5, true},
       "018a0122" + id + "10011a0102220103280430053801"},
      {NodeHistoryRecord{NodeId(1), NodeHistoryRecord::State::kSucceeding, 3, 4, 5, BrokerEpoch(6)},
       "0192011308011002190300000000000000200428053006"},
      {RaftGroupRecord{{topic, 1}, {{NodeId(2), DirectoryId(topic.value())}}, Epoch(3), Nodes({4}), 5},
       "01d20134" + id + "10011a010222" + id.substr(2) + "28033201043805"},
      {DeletedTopicRecord{"t", topic, Offset(7), Nodes({2}), true}, "01e2011e" + id + "12017418072201022801"},
      {FactorRecord{topic, FactorChoice::kOperator}, "01da0116" + id + "1002"},
      {TopicRecord{topic, "t", FactorChoice::kCluster}, "012219" + id + "1201741801"},
      {UnregisterBrokerRecord{NodeId(3), BrokerEpoch(41)}, "01120408031029"},
      {BrokerRegistrationChangeRecord{NodeId(3), BrokerEpoch(41), false, true}, "011a080803102918002001"},
      {PartitionRecord{{topic, 2}, PartitionInfo{Nodes({3, 1}), Nodes({1}), NodeId(1), 4, 9}},
       "013223" + id + "10021a02030122010128023004" + "3809"},
      {RegisterBrokerRecord{broker},
       "010a5f080310291a1209efcdab8967452301111032547698badcfe"
       "2214"
       "0a09504c41494e54455854"
       "12026233"
       "188447"
       "2001"
       "2a16"
       "0a106d657461646174612e76657273696f6e"
       "10191819"
       "3212"
       "090100000000000000"
       "11c800000000000000"
       "3a0172"
       "4001"},
  };
  for (const Golden& golden : goldens) {
    INFO(RecordName(golden.record));
    CHECK(absl::BytesToHexString(EncodeRecord(golden.record)) == golden.hex);
    auto decoded = DecodeRecord(absl::HexStringToBytes(golden.hex));
    REQUIRE(decoded.ok());
    CHECK(*decoded == golden.record);
  }
}

TEST_CASE("F-P12: what this version doesn't know is refused, not skipped") {
  const std::string topic = EncodeRecord(TopicRecord{TopicId(Uuid(1, 2)), "t"});
  struct Case {
    const char* name;
    std::string bytes;
  };
  const Case cases[] = {
      {"nothing at all", ""},
      {"another frame version", '\x02' + topic.substr(1)},
      {"frame version 0", std::string(1, '\0') + topic.substr(1)},
      {"no record in the frame", topic.substr(0, 1)},
      {"a record type of the future", std::string("\x01\xa2\x06\x00", 4)},  // field 100, length 0
      {"a field of the future",
       topic.substr(0, 1) + std::string("\x22\x06\x12\x01t\xa8\x06\x01", 8)},  // in TopicRecord
      {"a second copy behind it", topic + topic.substr(1)},
      {"bytes behind it", topic + '\x07'},
      {"its last byte missing", topic.substr(0, topic.size() - 1)},
      {"noise", "\x01\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff"},
  };
  for (const Case& c : cases) {
    INFO(c.name);
    auto decoded = DecodeRecord(c.bytes);
    REQUIRE_FALSE(decoded.ok());
    CHECK(ReasonOf(decoded.status()) == Reason::kCorruption);
  }
}

TEST_CASE("no prefix of a record and no record with a flipped bit crashes the decoder") {
  for (const Record& record : OneOfEach()) {
    const std::string bytes = EncodeRecord(record);
    for (size_t length = 0; length < bytes.size(); ++length) {
      auto decoded = DecodeRecord(bytes.substr(0, length));
      if (decoded.ok()) CHECK_FALSE(*decoded == record);
    }
    for (size_t bit = 0; bit < bytes.size() * 8; ++bit) {
      std::string flipped = bytes;
      flipped[bit / 8] = static_cast<char>(flipped[bit / 8] ^ (1 << (bit % 8)));
      auto decoded = DecodeRecord(flipped);
      if (decoded.ok()) CHECK_FALSE(*decoded == record);
    }
  }
}

TEST_CASE("F-X04: lists longer than their limit are refused") {
  PartitionChangeRecord record{{TopicId(Uuid(1, 2)), 0}, std::nullopt, std::nullopt, ReplicaList(), std::nullopt};
  for (size_t i = 0; i < limits::kReplicasMax; ++i) record.replicas->push_back(NodeId(static_cast<int32_t>(i)));
  CHECK(DecodeRecord(EncodeRecord(record)).ok());
  record.replicas->push_back(NodeId(1000));
  CHECK_FALSE(DecodeRecord(EncodeRecord(record)).ok());
  CHECK_FALSE(DecodeRecord(EncodeRecord(TopicRecord{TopicId(Uuid(1, 2)), std::string(250, 'x')})).ok());
  CHECK_FALSE(DecodeRecord(EncodeRecord(UnregisterBrokerRecord{NodeId(-7), BrokerEpoch(1)})).ok());
  const ConfigResource topic{ConfigResourceType::kTopic, "t"};
  CHECK(DecodeRecord(EncodeRecord(ConfigRecord{topic, "k", std::string(limits::kConfigValueBytesMax, 'x')})).ok());
  const ConfigRecord refused[] = {
      {topic, "k", std::string(limits::kConfigValueBytesMax + 1, 'x')},
      {topic, std::string(limits::kConfigKeyBytesMax + 1, 'x'), "v"},
      {topic, "", "v"},
      {{ConfigResourceType::kTopic, ""}, "k", "v"},
      {{ConfigResourceType::kBroker, "b"}, "k", "v"},
      {{ConfigResourceType::kBroker, "07"}, "k", "v"},
      {{ConfigResourceType::kBroker, "-1"}, "k", "v"},
      {{static_cast<ConfigResourceType>(8), "1"}, "k", "v"},
  };
  for (const ConfigRecord& record : refused) {
    INFO(record.resource.name << " " << record.key.substr(0, 9));
    CHECK_FALSE(DecodeRecord(EncodeRecord(record)).ok());
  }
  CHECK_FALSE(DecodeRecord(EncodeRecord(ProducerIdsRecord{NodeId(1), BrokerEpoch(1), 0})).ok());
}

TEST_CASE("ACLs, quotas and credentials that no controller writes are refused") {
  const AclBinding acl{AclResourceType::kTopic, "t", AclPatternType::kLiteral, "User:a", "*", AclOperation::kRead};
  const auto with = [&acl](auto member, auto value) {
    AclRecord record{acl};
    record.binding.*member = value;
    return record;
  };
  const ClientQuotaEntity user{QuotaName::Of("a")};
  const std::string key(32, 'k');
  const Record refused[] = {
      with(&AclBinding::resource_type, AclResourceType::kAny),
      with(&AclBinding::pattern_type, AclPatternType::kMatch),
      with(&AclBinding::operation, static_cast<AclOperation>(16)),
      with(&AclBinding::permission, AclPermission::kAny),
      with(&AclBinding::resource_name, ""),
      with(&AclBinding::principal, std::string(limits::kSecurityNameBytesMax + 1, 'x')),
      ClientQuotaRecord{{}, "k", 1},
      ClientQuotaRecord{{.user = QuotaName::Default(), .ip = QuotaName::Default()}, "k", 1},
      ClientQuotaRecord{user, "", 1},
      ClientQuotaRecord{user, "k", 0},
      ClientQuotaRecord{user, "k", std::nan("")},
      ScramCredentialRecord{"", ScramMechanism::kSha256},
      ScramCredentialRecord{"a", static_cast<ScramMechanism>(3)},
      ScramCredentialRecord{"a", ScramMechanism::kSha512, {{"s", key, key, 4096}}},
      ScramCredentialRecord{"a", ScramMechanism::kSha256, {{"", key, key, 4096}}},
  };
  for (const Record& record : refused) {
    CAPTURE(&record - refused);
    CHECK(ReasonOf(DecodeRecord(EncodeRecord(record)).status()) == Reason::kCorruption);
  }
}

}  // namespace
}  // namespace quorate::metadata
