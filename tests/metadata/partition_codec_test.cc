// Partition records are the most common metadata records, so they have their own fast codec. That codec must produce
// the same bytes as protobuf.
#include "metadata/partition_codec.h"

#include <random>
#include <string>

#include "metadata/record_codec.h"
#include "quorate/limits.h"
#include "quorate/v1/records.pb.h"
#include "support/catch.h"

namespace quorate::metadata {
namespace {

class Draw {
 public:
  explicit Draw(uint64_t seed) : random_(seed) {}

  Record Next() {
    const PartitionId id{TopicId(Uuid(Wide(), Wide())), Number()};
    if (Chance(2)) return PartitionRecord{id, {List(), List(), Leader(), Number(), Number(), Recovery()}};
    PartitionChangeRecord change{id, {}, {}, {}, {}};
    if (Chance(2)) change.isr = List();
    if (Chance(2)) change.leader = Leader();
    if (Chance(4)) change.replicas = List();
    if (Chance(4)) change.recovery = Recovery();
    return change;
  }
  bool Chance(uint64_t one_in) { return random_() % one_in == 0; }
  uint64_t Wide() { return Chance(8) ? 0 : random_(); }

 private:
  // Returns a number of random bit length.
  int32_t Number() { return static_cast<int32_t>((random_() & 0x7fffffff) >> (random_() % 32)); }
  NodeId Leader() { return Chance(4) ? kNoNode : NodeId(Number()); }
  LeaderRecoveryState Recovery() { return static_cast<LeaderRecoveryState>(random_() % 2); }
  ReplicaList List() {
    ReplicaList list(random_() % (Chance(10) ? limits::kReplicasMax + 1 : 5));
    for (NodeId& id : list) id = NodeId(Number());
    return list;
  }

  std::mt19937_64 random_;
};

TEST_CASE("the fast codec encodes partition records exactly as protobuf does") {
  Draw draw(1);
  for (int i = 0; i < 20'000; ++i) {
    const Record record = draw.Next();
    const std::string bytes = EncodePartitionRecord(record);
    REQUIRE_FALSE(bytes.empty());
    v1::Record message;
    REQUIRE(message.ParseFromString(bytes.substr(1)));
    message.DiscardUnknownFields();
    REQUIRE(message.SerializeAsString() == bytes.substr(1));
    const auto decoded = DecodePartitionRecord(bytes);
    // The fast decoder returns nullopt for a record with an id of 2^30 or more. DecodeRecord then uses protobuf.
    if (decoded.has_value()) REQUIRE(*decoded == record);
    const auto general = DecodeRecord(bytes);
    REQUIRE(general.ok());
    REQUIRE(*general == record);
  }
}

TEST_CASE("F-P12: the fast codec rejects damaged bytes unless they happen to be a valid record's exact encoding") {
  Draw draw(2);
  int taken = 0;
  for (int i = 0; i < 2000; ++i) {
    std::string bytes = EncodePartitionRecord(draw.Next());
    if (draw.Chance(3)) bytes.resize(draw.Wide() % (bytes.size() + 1));
    if (draw.Chance(3)) bytes.append(1, static_cast<char>(draw.Wide()));
    if (!bytes.empty()) bytes[draw.Wide() % bytes.size()] ^= static_cast<char>(1 << draw.Wide() % 8);
    const auto decoded = DecodePartitionRecord(bytes);
    if (!decoded.has_value()) continue;
    ++taken;  // the damaged bytes happen to be a valid record
    REQUIRE(EncodeRecord(*decoded) == bytes);
  }
  CHECK(taken > 100);
}

TEST_CASE("the partition codec leaves other records, and oversized replica lists, to the general codec") {
  CHECK(EncodePartitionRecord(NoOpRecord{}).empty());
  CHECK_FALSE(DecodePartitionRecord(EncodeRecord(NoOpRecord{})).has_value());
  PartitionChangeRecord large{{TopicId(Uuid(1, 2)), 0}, ReplicaList(limits::kReplicasMax + 1), {}, {}, {}};
  CHECK(EncodePartitionRecord(large).empty());
  CHECK_FALSE(DecodePartitionRecord(EncodeRecord(large)).has_value());
  CHECK_FALSE(DecodePartitionRecord("").has_value());
}

}  // namespace
}  // namespace quorate::metadata
