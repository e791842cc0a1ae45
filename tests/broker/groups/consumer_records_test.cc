// Tests the codecs of KIP-848's records against bytes that Kafka 4.4 wrote.
#include "broker/groups/consumer/consumer_records.h"

#include <string>

#include "absl/strings/escaping.h"
#include "support/catch.h"

namespace quorate::groups {
namespace {

std::string Hex(const std::string& bytes) { return absl::BytesToHexString(bytes); }
std::string Bytes(absl::string_view hex) { return absl::HexStringToBytes(hex); }

const TopicId kTopic(Uuid(0x4b9024f74d1b4e14, 0x967436aad987b552));

// Checks that `value` encodes to exactly the bytes in `hex`, and that those bytes decode to `value`.
template <typename Value, typename Encode, typename Decode>
void CheckValue(absl::string_view hex, const Value& value, Encode encode, Decode decode) {
  CHECK(Hex(encode(value)) == hex);
  const absl::StatusOr<Value> read = decode(Bytes(hex));
  REQUIRE(read.ok());
  CHECK(*read == value);
  // Every truncated value is rejected cleanly.
  for (size_t length = 0; length < hex.size(); length += 2) CHECK_FALSE(decode(Bytes(hex.substr(0, length))).ok());
}

TEST_CASE("consumer group records have Kafka's keys") {
  CHECK(Hex(EncodeConsumerKey(RecordType::kConsumerGroup, "g1")) == "000300026731");
  CHECK(Hex(EncodeConsumerKey(RecordType::kConsumerTargetAssignment, "g1")) == "000600026731");
  CHECK(Hex(EncodeConsumerKey(RecordType::kConsumerMember, "g1", "A")) == "000500026731000141");
  CHECK(*DecodeConsumerItem(Bytes("000500026731000141")) == "A");
  CHECK_FALSE(DecodeConsumerItem(Bytes("0005000267310002")).ok());
}

TEST_CASE("the records of the group epoch and the target assignment epoch have Kafka's layout") {
  CheckValue("000000000002010008735b47c930cda63a", GroupEpochValue{2, 0x735b47c930cda63a}, EncodeGroupEpoch,
             DecodeGroupEpoch);
  CheckValue("00000000000700", GroupEpochValue{7, 0}, EncodeGroupEpoch, DecodeGroupEpoch);
  CheckValue("000000000002010008000001a2a0292e01", TargetEpochValue{2, 1797983383041}, EncodeTargetEpoch,
             DecodeTargetEpoch);
}

TEST_CASE("the records of a member's target and current assignment have Kafka's layout") {
  CheckValue("0000024b9024f74d1b4e14967436aad987b55205000000000000000100000002000000030000",
             Partitions{{kTopic, 0}, {kTopic, 1}, {kTopic, 2}, {kTopic, 3}}, EncodeTarget, DecodeTarget);
  CheckValue(
      "0000000000020000000201024b9024f74d1b4e14967436aad987b552030000000000000001010009030000000200000002024b9024f74d1b"
      "4e14967436aad987b55203000000020000000301000903000000020000000200",
      MemberAssignmentValue{.epoch = 2,
                            .previous_epoch = 2,
                            .state = MemberState::kUnrevoked,
                            .assigned = {{{kTopic, 0}, 2}, {{kTopic, 1}, 2}},
                            .revoking = {{{kTopic, 2}, 2}, {{kTopic, 3}, 2}}},
      EncodeMemberAssignment, DecodeMemberAssignment);
}

// Kafka 4.0 writes a member's assignment record without the per-partition assignment epochs.
TEST_CASE("assigned partitions without an epoch get the member's epoch") {
  const auto read =
      DecodeMemberAssignment(Bytes("0000000000050000000400024b9024f74d1b4e14967436aad987b5520200000001000100"));
  REQUIRE(read.ok());
  CHECK(read->assigned == std::vector<OwnedPartition>{{{kTopic, 1}, 5}});
}

TEST_CASE("member records describe members of both group protocols") {
  MemberValue member;
  member.client_id = "exp";
  member.client_host = "/127.0.0.1";
  member.topics = {"t"};
  member.rebalance_timeout_ms = 60000;
  CheckValue("00000000046578700b2f3132372e302e302e31020274010000ea600001000100", member, EncodeMember, DecodeMember);
  member.rebalance_timeout_ms = 20000;
  member.classic = MemberValue::Classic{
      .session_timeout_ms = 10000, .protocols = {{"range", Bytes("000300000001000174ffffffff00000000ffffffffffff")}}};
  CheckValue(
      "00000000046578700b2f3132372e302e302e310202740100004e20000100260100002710020672616e676518000300000001000174ffffff"
      "ff00000000ffffffffffff0000",
      member, EncodeMember, DecodeMember);
}

TEST_CASE("a resolved regular expression is stored as a record") {
  const RegexValue value{.topics = {"t", "u"}, .metadata_offset = 99, .resolved_ms = 1797983400969};
  const absl::StatusOr<RegexValue> read = DecodeRegex(EncodeRegex(value));
  REQUIRE(read.ok());
  CHECK(*read == value);
}

}  // namespace
}  // namespace quorate::groups
