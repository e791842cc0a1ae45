// A decision is a group of records that the active controller proposes together. For each decision, the controller
// builds a metadata image (an immutable view of the metadata), and DecidedImages caches it. Once the records commit,
// the node may reuse that image instead of replaying the records. The reused image must equal the replayed one.
#include "cluster/requests/decided_images.h"

#include "support/catch.h"

namespace quorate::requests {
namespace {

// Starts with three decisions in epoch 3, which end at offsets 2, 4 and 5.
struct Decisions {
  Decisions() {
    for (const uint64_t number : {9, 4}) {
      const TopicId id(Uuid(7, number));
      PartitionInfo info;
      info.replicas = info.isr = {NodeId(1), NodeId(2)};
      info.leader = NodeId(1);
      Decide({metadata::TopicRecord{id, std::to_string(number)}, metadata::PartitionRecord{{id, 0}, info}});
    }
    change.id = {TopicId(Uuid(7, 9)), 0};
    change.leader = NodeId(2);
    Decide({change});
  }
  void Decide(const std::vector<metadata::Record>& records) {
    log.insert(log.end(), records.begin(), records.end());
    decided.Add(records, Replayed().image);
  }
  [[nodiscard]] metadata::BuiltImage Replayed() const {
    metadata::ImageBuilder builder(base);
    for (const metadata::Record& record : log) REQUIRE(builder.Replay(record).ok());
    return std::move(builder).Build({Offset(std::ssize(log)), Epoch(3)});
  }

  const MetadataImagePtr base = MetadataImage::Empty();
  metadata::PartitionChangeRecord change;
  std::vector<metadata::Record> log;
  DecidedImages decided;
};

TEST_CASE("Decisions that commit together give the same image and delta as a replay") {
  Decisions d;
  const std::optional<metadata::BuiltImage> taken = d.decided.Take(d.base, {Offset(5), Epoch(3)});
  REQUIRE(taken.has_value());
  const metadata::BuiltImage replayed = d.Replayed();
  CHECK(taken->image->digest() == replayed.image->digest());
  CHECK(taken->delta.base == d.base);
  CHECK(taken->delta.partitions == replayed.delta.partitions);
  REQUIRE(taken->delta.topics_created.size() == 2);
  CHECK(taken->delta.topics_created[0].name == replayed.delta.topics_created[0].name);
}

TEST_CASE("A cached image is reused only if the committed records match the cached decisions exactly") {
  Decisions d;
  SECTION("another leader wrote these offsets") { CHECK_FALSE(d.decided.Take(d.base, {Offset(5), Epoch(4)})); }
  SECTION("the commit ends inside a decision") { CHECK_FALSE(d.decided.Take(d.base, {Offset(3), Epoch(3)})); }
  SECTION("a commit with a no-op record is replayed, but the next commit reuses its cached image") {
    d.Decide({metadata::NoOpRecord{}});
    d.Decide({d.change});
    const MetadataImagePtr replayed = d.Replayed().image;
    d.Decide({d.change});
    CHECK_FALSE(d.decided.Take(d.base, {Offset(7), Epoch(3)}));
    CHECK(d.decided.Take(replayed, {Offset(8), Epoch(3)}));
  }
}

}  // namespace
}  // namespace quorate::requests
