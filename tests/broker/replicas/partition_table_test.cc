// Tests what the partition table forgets when a replica leaves or a topic is deleted, and what it must not forget.
#include "broker/replicas/partition_table.h"

#include <atomic>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "broker/partitions_fixture.h"
#include "metadata/image_builder.h"

namespace quorate::broker {
namespace {

// Broker 1's table. The topic "orders" has small segments, and one partition whose only replica is on `holder`.
struct OneTable : Partitions {
  explicit OneTable(int holder) {
    std::vector<metadata::Record> records = {
        metadata::FeatureLevelRecord{std::string(kQuorateVersionFeature), kQuorateVersionMax}};
    for (const int number : {1, 2}) {
      BrokerInfo broker;
      broker.id = NodeId(number);
      broker.epoch = BrokerEpoch(number);
      broker.fenced = false;
      records.emplace_back(metadata::RegisterBrokerRecord{broker});
    }
    PartitionInfo info;
    info.replicas = info.isr = {NodeId(holder)};
    info.leader = NodeId(holder);
    records.emplace_back(metadata::TopicRecord{kTopic, "orders"});
    records.emplace_back(metadata::PartitionRecord{id, info});
    table->SetBrokerEpoch(BrokerEpoch(1));
    Apply(Build(records));
    machine.Run();
  }
  ~OneTable() { table->Close(); }

  metadata::BuiltImage Build(const std::vector<metadata::Record>& records) {
    metadata::ImageBuilder builder(image);
    for (const metadata::Record& record : records) REQUIRE(builder.Replay(record) == absl::OkStatus());
    metadata::BuiltImage built = std::move(builder).Build({Offset(++changes), Epoch(1)});
    image = built.image;
    return built;
  }
  metadata::BuiltImage MoveTo(int holder) {
    metadata::PartitionChangeRecord change;
    change.id = id;
    change.replicas = change.isr = ReplicaList{NodeId(holder)};
    change.leader = NodeId(holder);
    return Build({change});
  }
  void Apply(const metadata::BuiltImage& built) const { table->OnMetadata(built.image, built.delta); }
  void DeleteTopic() {
    Apply(Build({metadata::RemoveTopicRecord{kTopic}}));
    machine.Run();
  }

  const PartitionId id{kTopic, 0};
  MetadataImagePtr image = MetadataImage::Empty();
  int changes = 0;
  const std::shared_ptr<PartitionTable> table =
      std::make_shared<PartitionTable>(context, [](const MetadataImage& /*image*/, const TopicInfo& /*topic*/) {
        partition::Settings settings;
        settings.segment_bytes = 1024;
        return settings;
      });
};

TEST_CASE("The table forgets a deleted topic that a request looked up, although it had no replica here") {
  OneTable one(/*holder=*/2);
  const std::weak_ptr<const TopicRules> rules = one.table->Find(kTopic, 0).rules;
  REQUIRE_FALSE(rules.expired());
  one.DeleteTopic();
  CHECK(rules.expired());
}

TEST_CASE("The journal forgets the segment limits of a deleted partition that never had a log") {
  OneTable one(/*holder=*/1);
  const journal::PartitionKey key = one.table->Find(kTopic, 0).partition->key();
  const bool is_deleted = GENERATE(false, true);
  if (is_deleted) one.DeleteTopic();
  // Only a log shows which limits the journal has.
  REQUIRE_FALSE(one.machine.journal->Has(key));
  REQUIRE(one.machine.Create(key).ok());
  for (const int offset : {0, 1}) REQUIRE(one.machine.Append(key, journal::MakeBatch(offset, 0, 1, 800)).ok());
  one.machine.Settle();
  CHECK(one.machine.files.Exists("/data/orders-0/00000000000000000001.log").value() == !is_deleted);
}

// An update releases the table's lock for an instant, and calls nothing that a test could hold. So the table repeats
// the update many times, and a second thread interrupts one of them.
TEST_CASE("An update for a removed replica doesn't forget the partition that a request has just reopened") {
  OneTable one(/*holder=*/1);
  std::atomic<bool> is_updating{false};
  one.context->hooks.on_removed = [&](const PartitionId& /*id*/) { is_updating = true; };
  REQUIRE(one.machine.Create(journal::Key(0)).ok());
  REQUIRE(one.table->Find(kTopic, 0).partition != nullptr);
  for (int round = 0; round < 30; ++round) {
    one.Apply(one.MoveTo(2));
    one.machine.Run();
    REQUIRE(one.table->HasRemoved(one.id));
    one.Apply(one.MoveTo(1));
    metadata::BuiltImage away = one.MoveTo(2);
    away.delta.partitions.assign(20'000, one.id);
    one.Apply(away);
    is_updating = false;
    std::shared_ptr<Partition> reopened;
    std::thread request([&, back = one.MoveTo(1)] {
      while (!is_updating) std::this_thread::yield();
      one.Apply(back);
      reopened = one.table->Find(kTopic, 0).partition;
    });
    one.machine.Run();
    const bool has_updated = is_updating.exchange(true);
    request.join();
    one.machine.Run();
    CAPTURE(round);
    REQUIRE(has_updated);
    REQUIRE(reopened != nullptr);
    REQUIRE(one.table->FindIfOpen(one.id) == reopened);
  }
}

}  // namespace
}  // namespace quorate::broker
