// Decodes records that Kafka 4.4 wrote to __consumer_offsets. Encoding each record again must give the same bytes.
#include "broker/groups/records.h"

#include "absl/strings/escaping.h"
#include "support/catch.h"

namespace quorate::groups {
namespace {

std::string FromHex(absl::string_view hex) { return absl::HexStringToBytes(hex); }
std::string ToHex(absl::string_view bytes) { return absl::BytesToHexString(bytes); }

TEST_CASE("a committed offset is encoded to the same bytes as in Kafka", "[groups]") {
  const char* const key = "00010002673100017400000003";
  const char* const value = "00040000000000000005ffffffff01000001a2a02935c50100104b9024f74d1b4e14967436aad987b552";
  const absl::StatusOr<OffsetKey> offset_key = DecodeOffsetKey(FromHex(key));
  REQUIRE(offset_key.ok());
  CHECK(*offset_key == OffsetKey{.group = "g1", .topic = "t", .partition = 3});
  CHECK(ToHex(EncodeOffsetKey(*offset_key)) == key);

  const absl::StatusOr<OffsetValue> offset = DecodeOffsetValue(FromHex(value));
  REQUIRE(offset.ok());
  CHECK(offset->offset == 5);
  CHECK(offset->leader_epoch == -1);
  CHECK(offset->metadata.empty());
  CHECK(offset->commit_ms == 0x1a2a02935c5);
  CHECK(offset->topic_id == Uuid(0x4b9024f74d1b4e14, 0x967436aad987b552));
  CHECK(ToHex(EncodeOffsetValue(*offset)) == value);
}

TEST_CASE("a classic group is encoded to the same bytes as in Kafka", "[groups]") {
  const char* const with_member =
      "00030008636f6e73756d657200000006000572616e67650016394f4c4c6e62626a546653334d345738423135794a77000001a2a029cf9a"
      "000000010016394f4c4c6e62626a546653334d345738423135794a77ffff0003657870000a2f3132372e302e302e3100004e20000027"
      "1000000017000300000001000174ffffffff0000000000000004ffff0000000100";
  const absl::StatusOr<GroupValue> group = DecodeGroupValue(FromHex(with_member));
  REQUIRE(group.ok());
  CHECK(group->protocol_type == "consumer");
  CHECK(group->generation == 6);
  CHECK(group->protocol == "range");
  REQUIRE(group->members.size() == 1);
  CHECK(group->leader == group->members[0].member_id);
  CHECK(group->members[0].client_host == "/127.0.0.1");
  CHECK(group->members[0].rebalance_timeout_ms == 20'000);
  CHECK(group->members[0].session_timeout_ms == 10'000);
  CHECK(ToHex(group->members[0].assignment) == "00");
  CHECK(ToHex(EncodeGroupValue(*group)) == with_member);

  const char* const empty = "00030008636f6e73756d657200000007ffffffff000001a2a029cfbb00000000";
  REQUIRE(DecodeGroupValue(FromHex(empty)).ok());
  CHECK(ToHex(EncodeGroupValue(*DecodeGroupValue(FromHex(empty)))) == empty);
  CHECK(ToHex(EncodeGroupKey("h1")) == "000200026831");
}

TEST_CASE("values of older versions are read", "[groups]") {
  // Each value has an offset, the metadata "m" and a commit time. Only version 1 has an expiry time. The leader epoch
  // exists from version 3 on.
  const OffsetValue expected{.offset = 7, .metadata = "m", .commit_ms = 9};
  CHECK(*DecodeOffsetValue(FromHex("0000"
                                   "0000000000000007"
                                   "00016d"
                                   "0000000000000009")) == expected);
  CHECK(*DecodeOffsetValue(FromHex("0002"
                                   "0000000000000007"
                                   "00016d"
                                   "0000000000000009")) == expected);
  CHECK(DecodeOffsetValue(FromHex("0001"
                                  "0000000000000007"
                                  "00016d"
                                  "0000000000000009"
                                  "000000000000000a"))
            ->expire_ms == 10);
  CHECK(DecodeOffsetValue(FromHex("0003"
                                  "0000000000000007"
                                  "00000002"
                                  "00016d"
                                  "0000000000000009"))
            ->leader_epoch == 2);

  // In version 0 of the group record, members have no rebalance timeout.
  const absl::StatusOr<GroupValue> group =
      DecodeGroupValue(FromHex("0000"
                               "000163"
                               "00000001"
                               "000172"
                               "00016d"
                               "00000001"
                               "00016d"
                               "000163"
                               "000168"
                               "00002710"
                               "00000000"
                               "00000000"));
  REQUIRE(group.ok());
  REQUIRE(group->members.size() == 1);
  CHECK(group->members[0].rebalance_timeout_ms == -1);
  CHECK(group->members[0].session_timeout_ms == 10'000);
  CHECK(group->state_ms == -1);
}

TEST_CASE("an offset with its own expiry time keeps that time", "[groups]") {
  const OffsetValue value{.offset = 3, .metadata = "", .commit_ms = 5, .expire_ms = 6};
  CHECK(*DecodeOffsetValue(EncodeOffsetValue(value)) == value);
}

TEST_CASE("a truncated record, or a record of a future version, is refused", "[groups]") {
  const std::string key = FromHex("00010002673100017400000003");
  for (size_t length = 0; length < key.size(); ++length) {
    INFO(length);
    CHECK_FALSE(DecodeOffsetKey(absl::string_view(key).substr(0, length)).ok());
  }
  CHECK_FALSE(DecodeOffsetValue(FromHex("0005"
                                        "0000000000000007"))
                  .ok());
  CHECK_FALSE(DecodeOffsetValue(FromHex("ffff"
                                        "0000000000000007"))
                  .ok());
  CHECK_FALSE(DecodeGroupValue("").ok());
  CHECK_FALSE(ReadRecordHead("").ok());
  CHECK(ReadRecordHead(key)->type == RecordType::kOffset);
  CHECK(ReadRecordHead(key)->group == "g1");
}

}  // namespace
}  // namespace quorate::groups
