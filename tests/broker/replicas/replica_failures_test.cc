// Tests how replicas behave when a disk is full or damaged, and when a partition has no traffic. The replicas write to
// real journals (write-ahead logs) on simulated disks.
#include <algorithm>
#include <cerrno>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_format.h"
#include "base/file_errors.h"
#include "broker/batches/batch_builder.h"
#include "broker/replicas_cluster.h"
#include "broker/replicas_fixture.h"
#include "support/catch.h"

namespace quorate::broker {
namespace {

// One partition on three brokers. The constructor writes a few hundred records and waits until they are in segments.
struct QuietCluster {
  QuietCluster() {
    for (int i = 0; i < 100; ++i) {
      cluster.clients().Produce(0);
      cluster.RunFor(absl::Milliseconds(20));
    }
    REQUIRE(cluster.RunUntil([&] { return cluster.Settled(); }, absl::Seconds(10)));
    cluster.RunFor(absl::Seconds(30));
    topic = Log(1).topic;
    end = Log(1).end;
    batches = Batches(1);
  }

  journal::KnownPartition Log(int broker) { return cluster.node(broker).journal->Partitions().at(0); }
  int Leader() { return cluster.controller().Partition(0).leader.value(); }
  bool AllInSync() { return cluster.controller().Partition(0).isr.size() == 3; }
  bool IsWhole(int broker) { return !Log(broker).damaged && Batches(broker) == batches; }

  int16_t Delete(int64_t offset) {
    wire::DeleteRecordsRequest request;
    request.timeout_ms = 1000;
    request.topics.push_back({topic, {{0, offset}}});
    std::optional<int16_t> error;
    cluster.node(Leader()).replicas->DeleteRecords({}, 2, request, [&](const wire::DeleteRecordsResponse& response) {
      error = response.topics.at(0).partitions.at(0).error_code;
    });
    REQUIRE(cluster.RunUntil([&] { return error.has_value(); }, absl::Seconds(2)));
    return *error;
  }

  // Returns the batches on the broker's disk, up to the first batch that can't be read.
  std::string Batches(int broker) {
    std::string all;
    for (Offset from(0); from < end;) {
      std::optional<std::string> part;
      cluster.node(broker).journal->Read(Log(broker).key, from, 1 << 20, [&](const auto& pieces) {
        part = pieces.ok() ? journal::Join(*pieces) : std::string();
      });
      REQUIRE(cluster.RunUntil([&] { return part.has_value(); }, absl::Seconds(5)));
      if (part->empty()) break;
      all += *part;
      for (absl::string_view rest = *part; const auto batch = wire::TakeBatch(&rest);) {
        from = Offset(batch->header.next_offset());
      }
    }
    return all;
  }

  // Flips a bit in the batch that lies `percent` percent of the way into the segment. Then starts a read, so that the
  // broker detects the damage.
  void Damage(int broker, size_t percent) {
    ClusterNode& node = cluster.node(broker);
    absl::string_view rest = batches;
    while (rest.size() * 100 > batches.size() * (100 - percent)) REQUIRE(wire::TakeBatch(&rest).has_value());
    node.files.FlipBit("/data/" + topic + "-0/00000000000000000000.log", (batches.size() - rest.size() - 1) * 8);
    node.journal->Read(Log(broker).key, Offset(0), 1 << 20, [](const auto& /*pieces*/) {});
  }

  ReplicasCluster cluster{{.partitions = 1, .producers = 1}};
  std::string topic;
  Offset end;
  std::string batches;  // the log's bytes before any damage
};

TEST_CASE("DeleteRecords on an idle partition reaches every follower, even one that was down") {
  QuietCluster q;
  CHECK(q.Delete(10) == 0);
  for (int broker = 1; broker <= 3; ++broker) CHECK(q.Log(broker).start == Offset(10));

  const int away = q.Leader() % 3 + 1;
  q.cluster.Crash(away, testing::Survival::kAll);
  q.cluster.RunFor(absl::Seconds(2));
  CHECK(q.Delete(20) == 0);
  q.cluster.Start(away);
  CHECK(q.cluster.RunUntil([&] { return q.AllInSync(); }, absl::Seconds(5)));
  CHECK(q.Log(away).start == Offset(20));

  const int64_t fetches = q.cluster.totals().fetches;
  q.cluster.RunFor(absl::Seconds(10));
  CHECK(q.cluster.totals().fetches - fetches <= 2 * 101);  // each of two followers fetches every 100 ms
}

TEST_CASE("a damaged replica of a quiet partition fetches the damaged batch again") {
  QuietCluster q;
  const int leader = q.Leader();
  const int damaged = GENERATE(true, false) ? leader : leader % 3 + 1;
  q.Damage(damaged, 50);
  CHECK(q.cluster.RunUntil([&] { return q.Leader() != damaged; }, absl::Seconds(1)));
  CHECK(q.cluster.RunUntil([&] { return q.IsWhole(damaged) && q.AllInSync(); }, absl::Seconds(60)));
}

TEST_CASE("replicas that are all damaged in different places repair each other") {
  QuietCluster q;
  const size_t first = GENERATE(size_t{0}, size_t{1}, size_t{2});
  for (int broker = 1; broker <= 3; ++broker) q.Damage(broker, 20 + 30 * ((first + static_cast<size_t>(broker)) % 3));
  const auto is_mended = [&] { return q.IsWhole(1) && q.IsWhole(2) && q.IsWhole(3) && q.AllInSync(); };
  REQUIRE(q.cluster.RunUntil(is_mended, absl::Minutes(2)));
}

TEST_CASE("two replicas with damage at alternating offsets repair each other, and never shorten their logs") {
  QuietCluster q;
  const int first = q.Leader();
  const int second = first % 3 + 1;
  q.cluster.Crash(second % 3 + 1, testing::Survival::kAll);
  REQUIRE(q.cluster.RunUntil([&] { return !q.AllInSync(); }, absl::Seconds(30)));
  for (const size_t percent : {20u, 60u}) q.Damage(first, percent);
  for (const size_t percent : {40u, 80u}) q.Damage(second, percent);
  bool has_shrunk = false;
  const auto is_mended = [&] {
    has_shrunk = has_shrunk || q.Log(first).end < q.end || q.Log(second).end < q.end;
    return q.cluster.clock().Now() > Instant() + absl::Minutes(2) && !q.Log(first).damaged && !q.Log(second).damaged;
  };
  REQUIRE(q.cluster.RunUntil(is_mended, absl::Minutes(3)));
  CHECK_FALSE(has_shrunk);
  CHECK(q.IsWhole(first));
  CHECK(q.IsWhole(second));
}

TEST_CASE("a batch is restored if one of three replicas has an intact copy, and is dropped if none has") {
  QuietCluster q;
  const int intact = GENERATE(0, 1, 2, 3);
  for (int broker = 1; broker <= 3; ++broker) {
    if (broker != intact) q.Damage(broker, 50);
  }
  q.cluster.RunFor(absl::Minutes(1));
  CHECK(q.AllInSync());
  for (int broker = 1; broker <= 3; ++broker) {
    CHECK_FALSE(q.Log(broker).damaged);
    CHECK(q.IsWhole(broker) == (intact != 0));
    CHECK(q.Batches(broker).size() > q.batches.size() * 9 / 10);
  }
}

TEST_CASE("the earliest offset lies after the segments that every replica has lost") {
  OneBroker broker;
  const journal::PartitionKey key{broker.CreateTopic("orders").value(), 0};
  broker.Stop();
  REQUIRE(broker.machine.Start().ok());
  if (!broker.machine.journal->Has(key)) REQUIRE(broker.machine.Create(key).ok());
  REQUIRE(broker.machine.Append(key, journal::MakeBatch(20, 0, 1, 1), 21).ok());  // a repair leaves such a gap
  broker.machine.Settle();
  broker.machine.Stop();
  broker.Start();
  CHECK(broker.OffsetNow("orders", wire::kEarliestTimestamp).offset == 20);
}

TEST_CASE("a sole replica serves the batches before and after a damaged batch, and accepts new records") {
  OneBroker broker;
  broker.CreateTopic("orders");
  for (const char* value : {"first", "second", "third"}) broker.SendNow("orders", Sent{.values = {value}}.Build());
  broker.machine.Settle();
  broker.Stop();
  const std::string path = "/data/orders-0/00000000000000000000.log";
  broker.machine.files.FlipBit(path, broker.machine.files.Contents(path).find("second") * 8);
  broker.machine.options.create = false;
  broker.Start();
  CHECK(Values(broker.ReadNow("orders", 0).records) == std::vector<std::string>{"first"});
  CHECK(Values(broker.ReadNow("orders", 1).records) == std::vector<std::string>{"third"});
  CHECK(broker.SendNow("orders", Sent().Build()).base_offset == 3);
}

TEST_CASE("a sole replica skips damaged batches even if the fetch starts in a gap left by compaction") {
  OneBroker broker;
  broker.Stop();
  const journal::PartitionKey key{Uuid(7, 1), 0};
  const auto path = [](int base) { return absl::StrFormat("/data/orders-0/%020d.log", base); };
  REQUIRE(broker.machine.Start().ok());
  REQUIRE(broker.machine.Create(key).ok());
  broker.machine.journal->SetSegmentLimits(key, {.segment_bytes = 1});
  for (const int base : {0, 5, 10, 12}) {  // offsets with gaps, as after a compaction
    REQUIRE(broker.machine.Append(key, journal::MakeBatch(base, 0, 1, 1, 1000 + base), base + 1).ok());
  }
  broker.machine.Settle();
  broker.machine.Stop();
  for (const int base : {5, 10}) broker.machine.files.FlipBit(path(base), uint64_t{8} * wire::kBatchHeaderBytes);
  broker.ApplyUnseen({metadata::TopicRecord{TopicId(key.topic), "orders"},
                      metadata::PartitionRecord{{TopicId(key.topic), 0}, [] {
                                                  PartitionInfo info;
                                                  info.replicas = info.isr = {NodeId(1)};
                                                  info.leader = NodeId(1);
                                                  return info;
                                                }()}});
  broker.Start();
  for (const int from : {1, 4, 5, 11}) {
    const OneBroker::FetchPart part = broker.ReadNow("orders", from);
    CHECK(part.error_code == 0);
    CHECK(Values(part.records) == std::vector<std::string>{"m"});
  }
  CHECK(broker.OffsetNow("orders", 1003).offset == 12);
}

TEST_CASE("a consumer gets more than placeholders, unless the log ends with them") {
  OneBroker broker;
  const journal::PartitionKey key{broker.CreateTopic("orders").value(), 0};
  REQUIRE(broker.machine.Create(key).ok());
  broker.machine.journal->SetSegmentLimits(key, {.segment_bytes = 1});
  for (const std::string& batch :
       {wire::EmptyBatch(0, 0), wire::EmptyBatch(3, 0), journal::MakeBatch(5, 0, 1, 1), wire::EmptyBatch(6, 0)}) {
    REQUIRE(broker.machine.Append(key, batch).ok());
  }
  if (GENERATE(false, true)) {  // each batch is now alone in its segment, and isn't cached
    broker.machine.Settle();
    broker.Stop();
    broker.Start();
  }
  const auto first_offset = [&](int from) {
    wire::FetchRequest request = OneBroker::From("orders", from);
    request.topics[0].partitions[0].partition_max_bytes = 1;
    const std::string bytes = journal::Join(broker.FetchNow(request).responses.at(0).partitions.at(0).records);
    REQUIRE_FALSE(bytes.empty());
    return wire::ReadBatchHeader(bytes.data()).base_offset;
  };
  for (const int from : {0, 1, 3, 5}) CHECK(first_offset(from) == 5);
  CHECK(first_offset(6) == 6);
}

TEST_CASE("a leader whose disk is nearly full gives up leadership, and rejoins the ISR when space is freed") {
  constexpr uint64_t kReserve = 1u << 20;
  ReplicasCluster cluster({.partitions = 1, .producers = 1, .reserve_bytes = kReserve});
  const auto partition = [&] { return cluster.controller().Partition(0); };
  cluster.clients().Produce(0);
  REQUIRE(cluster.RunUntil([&] { return cluster.Settled(); }, absl::Seconds(10)));
  const NodeId full = partition().leader;
  testing::SimFileSystem& files = cluster.node(full.value()).files;
  files.SetQuotaBytes(files.TotalBytes() + kReserve / 4);
  cluster.RunFor(absl::Seconds(1));
  const int64_t acknowledged = cluster.totals().acknowledged;
  cluster.clients().Produce(0);
  CHECK(cluster.RunUntil([&] { return partition().leader != full; }, absl::Seconds(1)));
  CHECK(cluster.RunUntil([&] { return cluster.totals().acknowledged > acknowledged; }, absl::Seconds(2)));
  files.SetQuotaBytes(UINT64_MAX);
  CHECK(cluster.RunUntil([&] { return cluster.Settled(); }, absl::Seconds(10)));
}

TEST_CASE("each leader waits one timeout in total for a follower with a full disk, not one per partition") {
  constexpr int kPartitions = 30;
  static constexpr absl::Duration kTimeout = absl::Milliseconds(400);
  ReplicasCluster cluster({.partitions = kPartitions,
                           .producers = kPartitions,
                           .lag_time_max = absl::Seconds(30),
                           .silence = {kTimeout, absl::Seconds(5)}});
  const auto write_to_each = [&] {
    std::vector<absl::Duration> waits;
    for (int partition = 0; partition < kPartitions; ++partition) {
      if (cluster.controller().Partition(partition).leader == NodeId(3)) continue;
      const int64_t acknowledged = cluster.totals().acknowledged;
      const Instant began = cluster.clock().Now();
      cluster.clients().Produce(partition);
      REQUIRE(cluster.RunUntil([&] { return cluster.totals().acknowledged > acknowledged; }, absl::Seconds(10)));
      waits.push_back(cluster.clock().Now() - began);
    }
    return waits;
  };
  write_to_each();
  testing::SimFileSystem& files = cluster.node(3).files;
  for (int outage = 0; outage < 2; ++outage) {
    REQUIRE(cluster.RunUntil([&] { return cluster.Settled(); }, absl::Seconds(20)));
    files.SetHook([](const testing::FileCallInfo& call) {
      return call.call == testing::FileCall::kWrite ? ErrnoError("write", call.path, ENOSPC) : absl::OkStatus();
    });
    cluster.RunFor(absl::Seconds(1));
    const std::vector<absl::Duration> waits = write_to_each();
    REQUIRE(waits.size() == 20);
    CHECK(std::ranges::count_if(waits, [](absl::Duration wait) { return wait >= kTimeout; }) == 2);
    files.SetHook(nullptr);
  }
}

TEST_CASE(
    "a follower promptly leaves a partition's ISR if it lacks space for that partition, but stays in other ISRs") {
  constexpr uint64_t kReserve = 8u << 20;
  constexpr int kPartitions = 30;
  // Broker 3's disk fills up. Partitions 0 to 2 stay writable there, because the test lets them use the disk's reserved
  // space. They stand for partitions in a second log directory that still has room. Each broker leads one of the three.
  constexpr int kRoomy = 3;
  constexpr absl::Duration kTimeout = absl::Milliseconds(400);
  ReplicasCluster cluster({.partitions = kPartitions,
                           .producers = kPartitions,
                           .lag_time_max = absl::Seconds(30),
                           .reserve_bytes = kReserve,
                           .silence = {kTimeout, absl::Seconds(5)}});
  const auto write_to = [&](int partition) {
    const int64_t acknowledged = cluster.totals().acknowledged;
    const Instant began = cluster.clock().Now();
    cluster.clients().Produce(partition);
    REQUIRE(cluster.RunUntil([&] { return cluster.totals().acknowledged > acknowledged; }, absl::Seconds(10)));
    return cluster.clock().Now() - began;
  };
  for (int partition = 0; partition < kPartitions; ++partition) write_to(partition);
  REQUIRE(cluster.RunUntil([&] { return cluster.Settled(); }, absl::Seconds(20)));
  ClusterNode& full = cluster.node(3);
  for (const journal::KnownPartition& known : full.journal->Partitions()) {
    if (known.key.partition < kRoomy) full.journal->AllowReserve(known.key);
  }
  full.files.SetQuotaBytes(full.files.TotalBytes() + kReserve * 9 / 20);
  cluster.RunFor(absl::Seconds(1));
  for (int partition = kRoomy; partition < kPartitions; ++partition) {
    if (cluster.controller().Partition(partition).leader == NodeId(3)) continue;
    for (int roomy = 0; roomy < kRoomy; ++roomy) write_to(roomy);
    CHECK(write_to(partition) < kTimeout / 2);
    CHECK(cluster.controller().Partition(partition).isr.size() == 2);
  }
  for (int roomy = 0; roomy < kRoomy; ++roomy) CHECK(cluster.controller().Partition(roomy).isr.size() == 3);
  full.files.SetQuotaBytes(UINT64_MAX);
  CHECK(cluster.RunUntil([&] { return cluster.Settled(); }, absl::Seconds(20)));
}

TEST_CASE("a leader whose last batch is damaged sends its follower an empty batch instead") {
  OneBroker broker;
  broker.Stop();
  broker.machine.options.create = false;
  broker.machine.options.tail_bytes = 0;
  broker.Start();
  broker.CreateTopic("orders", 1, {NodeId(1), NodeId(2)});
  for (const char* value : {"first", "second"}) broker.Send("orders", Sent{.values = {value}}.Build());
  broker.machine.Settle();
  const std::string path = "/data/orders-0/00000000000000000000.log";
  broker.machine.files.FlipBit(path, broker.machine.files.Contents(path).find("second") * 8);
  journal::Journal& log = *broker.machine.journal;
  log.Read(log.Partitions().at(0).key, Offset(0), 1 << 20, [](const auto& /*pieces*/) {});
  broker.machine.Run();
  wire::FetchRequest request = OneBroker::From("orders", 1);
  request.replica_id = 2;
  request.topics.at(0).partitions.at(0).log_start_offset = 0;
  const std::string bytes = journal::Join(broker.FetchNow(request).responses.at(0).partitions.at(0).records);
  CHECK(bytes == wire::EmptyBatch(1, 0));
  CHECK(wire::HasRightCrc(bytes));
}

TEST_CASE("a Fetch before version 6 gets NOT_LEADER_OR_FOLLOWER instead of a storage error") {
  OneBroker broker;
  broker.CreateTopic("orders");
  broker.SendNow("orders", Sent{.producer = 7}.Build());
  broker.machine.Settle();
  broker.Crash(testing::Survival::kAll);
  broker.Start();
  broker.machine.files.SetHook([](const testing::FileCallInfo& call) {
    if (call.call != testing::FileCall::kOpen || !call.path.ends_with(".log")) return absl::OkStatus();
    return absl::ResourceExhaustedError("too many open files");
  });
  const int16_t version = GENERATE(int16_t{4}, int16_t{5}, int16_t{6});
  CAPTURE(version);
  wire::FetchRequest request = OneBroker::From("orders", 0);
  request.max_wait_ms = 0;
  const wire::ErrorCode expected = version < 6 ? wire::kNotLeaderOrFollower : wire::kKafkaStorageError;
  CHECK(broker.FetchNow(request, version).responses.at(0).partitions.at(0).error_code == expected);
  broker.machine.files.SetHook(nullptr);
}

TEST_CASE("a replica whose log can't be opened tries again with backoff") {
  OneBroker broker;
  broker.CreateTopic("orders");
  broker.SendNow("orders", Sent{.producer = 7}.Build());
  broker.machine.Settle();
  broker.Crash(testing::Survival::kAll);
  broker.Start();
  int refused = 0;
  broker.machine.files.SetHook([&](const testing::FileCallInfo& call) {
    if (call.call != testing::FileCall::kOpen || !call.path.ends_with(".log")) return absl::OkStatus();
    ++refused;
    return absl::ResourceExhaustedError("too many open files");
  });
  CHECK(broker.ReadNow("orders", 0).error_code == wire::kKafkaStorageError);
  broker.machine.RunFor(absl::Seconds(10));
  CHECK(refused < 40);
  broker.machine.files.SetHook(nullptr);
  broker.machine.RunFor(absl::Seconds(3));
  CHECK(Values(broker.ReadNow("orders", 0).records) == std::vector<std::string>{"v"});
}

}  // namespace
}  // namespace quorate::broker
