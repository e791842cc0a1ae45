// Tests retention and compaction, including changes to a topic's settings while the topic is in use.
#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "broker/replicas_fixture.h"
#include "cluster/replication/replica_channel.h"

namespace quorate::broker {
namespace {

constexpr char kTopicName[] = "orders";

// A broker with small segments. Its cache of recent batches is turned off, so that reads go to the disk.
class Table {
 public:
  explicit Table(ReplicasOptions options = {}) : broker(options) {
    broker.Stop();
    broker.machine.options.tail_bytes = 0;
    broker.Start();
    settings() = {};
    settings().segment_bytes = 4096;
  }

  partition::Settings& settings() { return broker.settings[kTopicName]; }
  // Changes the settings while the topic is in use.
  template <typename F>
  void Change(F change) {
    change(settings());
    broker.replicas->OnSettingsChanged();
    broker.machine.Run();
  }
  [[nodiscard]] int64_t NowMs() { return absl::ToUnixMillis(broker.machine.clock.WallNow()); }
  int16_t Put(const std::string& key, const std::string& value) {
    return broker
        .SendNow(kTopicName, Sent{.values = {value}, .timestamp = NowMs(), .key = absl::string_view(key)}.Build())
        .error_code;
  }
  // Writes `count` records of 400 bytes, one each second.
  void Fill(int count, int keys = 1) {
    for (int i = 0; i < count; ++i) {
      REQUIRE(Put(absl::StrCat("key", i % keys), std::string(400, 'x')) == 0);
      broker.machine.RunFor(absl::Seconds(1));
    }
  }
  // Writes 40 records of 400 bytes with one flush. Then crashes the broker before it stores the new high watermark.
  void FillAndCrash() {
    const Sent sent{.values = {std::string(400, 'x')}, .timestamp = NowMs(), .key = absl::string_view("key")};
    for (int i = 0; i < 40; ++i) broker.Send(kTopicName, sent.Build());
    broker.machine.Run();
    broker.Crash();
  }
  void Wait(absl::Duration time) { broker.machine.RunFor(time); }
  int64_t Start() { return broker.OffsetNow(kTopicName, -2).offset; }
  // The bytes of all partitions on disk.
  uint64_t Bytes() {
    uint64_t bytes = 0;
    for (const journal::KnownPartition& known : broker.machine.journal->Partitions()) bytes += known.bytes;
    return bytes;
  }
  size_t Files() { return broker.machine.journal->Parts(broker.machine.journal->Partitions().at(0).key).size(); }

  OneBroker broker;
};

TEST_CASE("retention uses the effective settings", "[housekeeping]") {
  Table table;
  table.broker.CreateTopic(kTopicName);
  table.Fill(40);
  table.Wait(absl::Hours(1));
  REQUIRE(table.Start() == 0);
  SECTION("retention.ms") {
    table.Change([](partition::Settings& now) { now.retention = absl::Minutes(30); });
    table.Wait(absl::Minutes(6));
    CHECK(table.Start() == 40);
    CHECK(table.Bytes() == 0);
  }
  SECTION("retention.bytes") {
    table.Change([](partition::Settings& now) { now.retention_bytes = 9000; });
    table.Wait(absl::Minutes(6));
    CHECK(table.Start() > 0);
    CHECK(table.Bytes() >= 9000);
    CHECK(table.Bytes() < 9000 + 4096);
  }
  SECTION("retention.ms has no effect until cleanup.policy includes delete") {
    table.Change([](partition::Settings& now) {
      now.retention = absl::Minutes(30);
      now.delete_old = false;
    });
    table.Wait(absl::Minutes(6));
    CHECK(table.Start() == 0);
    table.Change([](partition::Settings& now) { now.delete_old = true; });
    table.Wait(absl::Minutes(6));
    CHECK(table.Start() == 40);
  }
}

TEST_CASE("an offset isn't out of range while ListOffsets returns it as the earliest", "[housekeeping]") {
  Table table;
  const journal::PartitionKey key{table.broker.CreateTopic(kTopicName).value(), 0};
  table.Fill(40);
  table.Wait(absl::Minutes(1));
  // The journal applies retention, and the replica doesn't learn the result before the next retention check.
  journal::Machine& machine = table.broker.machine;
  journal::RetentionLimits limits;
  limits.bytes = 9000;
  const Offset start =
      machine.Ask<Offset>([&](auto done) { machine.journal->Retain(key, limits, std::move(done)); }).value();
  REQUIRE(start > Offset(0));
  REQUIRE(table.Start() == start.value());
  CHECK(table.broker.ReadNow(kTopicName, start.value()).error_code == wire::kNone);
  CHECK(table.broker.ReadNow(kTopicName, 0).error_code == wire::kNotLeaderOrFollower);
  table.Wait(absl::Minutes(6));
  CHECK(table.Start() == start.value());
  CHECK(table.broker.ReadNow(kTopicName, 0).error_code == wire::kOffsetOutOfRange);
}

TEST_CASE("segment.ms and segment.bytes apply to the next segment", "[housekeeping]") {
  Table table;
  table.settings().segment_bytes = 1 << 20;
  table.broker.CreateTopic(kTopicName);
  const auto write_an_hour = [&] {
    for (int i = 0; i < 12; ++i) {
      table.Put("key", "v");
      table.Wait(absl::Minutes(5));
    }
  };
  write_an_hour();
  REQUIRE(table.Files() == 1);
  SECTION("by age") {
    table.Change([](partition::Settings& now) { now.segment_age = absl::Minutes(20); });
    write_an_hour();
    CHECK(table.Files() >= 3);
  }
  SECTION("by size") {
    table.Change([](partition::Settings& now) { now.segment_bytes = 500; });
    write_an_hour();
    CHECK(table.Files() >= 3);
  }
  SECTION("by max.compaction.lag.ms") {
    table.Change([](partition::Settings& now) {
      now.compact = true;
      now.max_compaction_lag = absl::Minutes(20);
    });
    write_an_hour();
    CHECK(table.Files() >= 2);
  }
}

TEST_CASE("segment.bytes applies after a restart, even if no request opens the partition", "[housekeeping]") {
  Table table;
  const bool is_compacted = table.settings().compact = GENERATE(false, true);
  table.broker.CreateTopic(kTopicName);
  for (int i = 0; i < 40; ++i) REQUIRE(table.Put(absl::StrCat("key", i), std::string(400, 'x')) == 0);
  if (is_compacted) table.Wait(absl::Seconds(12));  // moves the records into segments before the crash
  table.broker.Crash();
  table.broker.Start();
  table.Wait(absl::Minutes(11));
  CHECK(table.Files() >= table.Bytes() / 4096);
  CHECK(table.Bytes() > 40 * 400);
}

TEST_CASE("crash recovery writes segments with the current segment.bytes, even if the broker registers late",
          "[housekeeping]") {
  Table table;
  table.settings().segment_bytes = 1 << 20;
  table.broker.CreateTopic(kTopicName);
  for (int i = 0; i < 40; ++i) REQUIRE(table.Put("key", std::string(400, 'x')) == 0);
  table.broker.Crash();
  table.broker.machine.options.waits_for_segment_limits = true;
  const BrokerEpoch epoch = std::exchange(table.broker.epoch, kNoBrokerEpoch);
  table.broker.Start();
  table.Wait(absl::Seconds(30));
  table.settings().segment_bytes = 4096;
  table.broker.replicas->SetBrokerEpoch(epoch);
  table.Wait(absl::Seconds(2));
  const std::vector<std::string> names = table.broker.machine.files.List("/data/orders-0").value();
  CHECK(std::ranges::count_if(names, [](const std::string& name) { return absl::EndsWith(name, ".log"); }) == 5);
}

TEST_CASE("compaction uses the effective settings", "[housekeeping]") {
  Table table;
  table.settings().compact = true;
  table.settings().delete_old = false;
  table.settings().min_cleanable_dirty_ratio = 1.1;  // the ratio never triggers a compaction
  table.broker.CreateTopic(kTopicName);
  table.Fill(60);
  table.Wait(absl::Minutes(10));
  const uint64_t before = table.Bytes();
  REQUIRE(before > 60 * 400);
  SECTION("min.cleanable.dirty.ratio") {
    table.Change([](partition::Settings& now) { now.min_cleanable_dirty_ratio = 0.5; });
    table.Wait(absl::Minutes(1));
    CHECK(table.Bytes() < before / 3);
  }
  SECTION("max.compaction.lag.ms") {
    table.Change([](partition::Settings& now) { now.max_compaction_lag = absl::Minutes(5); });
    table.Wait(absl::Minutes(1));
    CHECK(table.Bytes() < before / 3);
  }
  SECTION("log.cleaner.backoff.ms") {
    table.Change([](partition::Settings& now) {
      now.min_cleanable_dirty_ratio = 0.5;
      now.compaction_interval = absl::Hours(1);
    });
    table.Wait(absl::Minutes(30));
    CHECK(table.Bytes() == before);
    table.Change([](partition::Settings& now) { now.compaction_interval = absl::Seconds(1); });
    table.Wait(absl::Minutes(1));
    CHECK(table.Bytes() < before / 3);
  }
  SECTION("min.compaction.lag.ms") {
    table.Change([](partition::Settings& now) {
      now.min_cleanable_dirty_ratio = 0;
      now.min_compaction_lag = absl::Hours(2);
    });
    table.Wait(absl::Minutes(1));
    CHECK(table.Bytes() == before);
    table.Change([](partition::Settings& now) { now.min_compaction_lag = absl::Minutes(1); });
    table.Wait(absl::Minutes(1));
    CHECK(table.Bytes() < before / 3);
  }
  SECTION("cleanup.policy") {
    table.Change([](partition::Settings& now) {
      now.min_cleanable_dirty_ratio = 0;
      now.compact = false;
    });
    table.Wait(absl::Minutes(1));
    CHECK(table.Bytes() == before);
    table.Change([](partition::Settings& now) { now.compact = true; });
    table.Wait(absl::Minutes(1));
    CHECK(table.Bytes() < before / 3);
  }
}

TEST_CASE("delete.retention.ms starts at the first compaction that sees the tombstone", "[housekeeping]") {
  Table table;
  table.settings().compact = true;
  table.settings().delete_old = false;
  table.settings().min_cleanable_dirty_ratio = 0;
  table.settings().delete_retention = absl::Hours(24);
  table.broker.CreateTopic(kTopicName);
  const auto has_tombstone = [&] {
    const OneBroker::FetchPart part = table.broker.ReadNow(kTopicName, 0);
    const std::string bytes = journal::Join(part.records);
    absl::string_view rest = bytes;
    while (const std::optional<wire::Batch> batch = wire::TakeBatch(&rest)) {
      wire::RecordReader reader(batch->records());
      while (const std::optional<wire::RecordView> record = reader.Next()) {
        if (record->key == "gone" && !record->value.has_value()) return true;
      }
    }
    return false;
  };
  const auto send_tombstone = [&] {
    wire::BatchBuilder builder({});
    builder.Add({.timestamp = table.NowMs(), .key = absl::string_view("gone"), .value = std::nullopt});
    return table.broker.SendNow(kTopicName, builder.Build()).error_code;
  };
  REQUIRE(send_tombstone() == 0);
  table.Fill(20);
  table.Wait(absl::Minutes(2));
  CHECK(has_tombstone());
  // The first compaction has set the tombstone to expire in 24 hours.
  table.Wait(absl::Hours(25));
  table.Fill(20);
  table.Wait(absl::Minutes(2));
  CHECK_FALSE(has_tombstone());
  table.Change([](partition::Settings& now) { now.delete_retention = absl::ZeroDuration(); });
  REQUIRE(send_tombstone() == 0);
  table.Fill(20);
  table.Wait(absl::Minutes(2));
  table.Fill(20);
  table.Wait(absl::Minutes(2));
  CHECK_FALSE(has_tombstone());
}

TEST_CASE("a topic is compacted even if no client has used it since the broker started", "[housekeeping]") {
  Table table;
  table.settings().compact = true;
  table.settings().delete_old = false;
  table.settings().min_cleanable_dirty_ratio = 1.1;
  table.broker.CreateTopic(kTopicName);
  table.Fill(60);
  table.Wait(absl::Minutes(1));
  const uint64_t before = table.Bytes();
  table.broker.Stop();
  table.settings().min_cleanable_dirty_ratio = 0.5;
  table.broker.Start();
  table.Wait(absl::Minutes(6));
  CHECK(table.Bytes() < before / 3);
}

// A fake leader with `end` committed records, all with the same key. It responds to each fetch at once, with one batch.
class LeaderOfOneKey final : public ReplicaChannel {
 public:
  explicit LeaderOfOneKey(int64_t end) : end_(end) {}

  void Fetch(NodeId /*leader*/, std::shared_ptr<const wire::FetchRequest> request, absl::Duration /*timeout*/,
             Done<wire::FetchResponse> done) override {
    auto response = std::make_shared<wire::FetchResponse>();
    for (const auto& topic : request->topics) {
      wire::FetchResponse::PartitionData data;
      fetched = topic.partitions.at(0).fetch_offset;
      if (fetched == end_) return std::move(done)(absl::UnavailableError("the test's log ends here"));
      Sent sent{.values = {std::string(10'000, 'x')}, .key = absl::string_view("key")};
      if (has_producers) sent.producer = fetched;
      std::string batch = sent.Build();
      wire::SetBaseOffset(fetched, batch.data());
      wire::SetLeaderEpoch(0, batch.data());
      data.high_watermark = end_;
      data.log_start_offset = 0;
      data.records = {journal::ToPiece(std::move(batch))};
      response->responses.push_back({"", topic.topic_id, {std::move(data)}});
    }
    std::move(done)(Received<wire::FetchResponse>{response, nullptr});
  }
  void ListOffsets(NodeId /*leader*/, std::shared_ptr<const wire::ListOffsetsRequest> /*request*/,
                   absl::Duration /*timeout*/, Done<wire::ListOffsetsResponse> done) override {
    std::move(done)(absl::UnavailableError("the test lists no offsets"));
  }

  int64_t fetched = 0;         // the follower's latest fetch offset
  bool has_producers = false;  // if set, each batch comes from a different idempotent producer

 private:
  const int64_t end_;
};

TEST_CASE("a follower with a full disk frees space by compaction and then catches up", "[housekeeping]") {
  constexpr uint64_t kReserve = 1u << 20;
  constexpr int64_t kRecords = 300;
  LeaderOfOneKey leader(kRecords);
  Table table;
  table.broker.Stop();
  table.broker.channel = &leader;
  table.broker.machine.options.reserve_bytes = kReserve;
  table.broker.Start();
  table.settings().compact = true;
  table.settings().delete_old = false;
  table.settings().segment_bytes = GENERATE(100'000, 1 << 30);
  table.settings().min_compaction_lag = absl::Hours(1);
  testing::SimFileSystem& files = table.broker.machine.files;
  files.SetQuotaBytes(files.TotalBytes() + 3 * kReserve);
  table.Wait(absl::Seconds(1));
  table.broker.CreateTopic(kTopicName, 1, {NodeId(2), NodeId(1)});
  table.broker.ReadNow(kTopicName, 0);  // a broker opens a partition only at its first use
  table.Wait(absl::Minutes(5));
  REQUIRE(leader.fetched > 0);
  REQUIRE(leader.fetched < kRecords);
  if (GENERATE(false, true)) {
    table.broker.Stop();
    table.broker.machine.options.create = false;
    table.broker.Start();
  }

  table.Change([](partition::Settings& now) { now.min_compaction_lag = absl::ZeroDuration(); });
  table.Wait(absl::Minutes(3));
  CHECK(leader.fetched == kRecords);
  CHECK(table.broker.machine.journal->CheckAppend() == absl::OkStatus());
}

TEST_CASE("after a crash, a sole replica drops its old records even if no client uses it", "[housekeeping]") {
  Table table;
  const bool compacts = table.settings().compact = GENERATE(false, true);
  table.settings().delete_old = !compacts;
  table.settings().retention = absl::Minutes(1);
  table.broker.CreateTopic(kTopicName);
  table.FillAndCrash();
  table.broker.Start();
  const journal::KnownPartition known = table.broker.machine.journal->Partitions().at(0);
  REQUIRE(known.high_watermark == Offset(0));
  REQUIRE(known.end == Offset(40));
  const bool is_looked_up = GENERATE(false, true);
  if (is_looked_up) REQUIRE(table.broker.SendNow(kTopicName, "no batch").error_code != 0);
  table.Wait(absl::Minutes(11));
  CHECK(table.Bytes() <= (compacts ? known.bytes / 4 : 0));
}

TEST_CASE("housekeeping raises an unused partition's high watermark without opening the partition", "[housekeeping]") {
  Table table;
  table.broker.CreateTopic(kTopicName);
  table.FillAndCrash();
  table.broker.machine.options.scrub_bytes_per_second = 0;
  table.broker.Start();
  table.Wait(absl::Minutes(1));
  const uint64_t reads = table.broker.machine.files.CountOf(testing::FileCall::kRead);
  table.Wait(absl::Minutes(5));
  CHECK(table.broker.machine.journal->Partitions().at(0).high_watermark == Offset(40));
  CHECK(table.broker.machine.files.CountOf(testing::FileCall::kRead) == reads);
}

TEST_CASE("old records stay after a crash if another in-sync replica may lack them", "[housekeeping]") {
  Table table;
  table.settings().retention = absl::Minutes(1);
  metadata::PartitionChangeRecord change;
  change.id = {table.broker.CreateTopic(kTopicName), 0};
  change.replicas = change.isr = ReplicaList{NodeId(1), NodeId(2)};
  table.FillAndCrash();
  table.broker.ApplyUnseen({change});
  table.broker.Start();
  table.Wait(absl::Minutes(11));
  CHECK(table.Bytes() > 40 * 400);
}

TEST_CASE("the state of a long-idle producer expires", "[housekeeping]") {
  Table table;
  table.broker.CreateTopic(kTopicName);
  const auto send = [&](int32_t sequence) {
    return table.broker.SendNow(kTopicName, Sent{.producer = 7, .sequence = sequence}.Build()).error_code;
  };
  REQUIRE(send(0) == 0);
  table.Wait(absl::Hours(1));
  REQUIRE(send(5) == wire::kOutOfOrderSequenceNumber);
  table.Change([](partition::Settings& now) { now.producer_id_expiration = absl::Minutes(10); });
  table.Wait(absl::Minutes(6));
  CHECK(send(5) == 0);
}

TEST_CASE("a new leader with a full producer table recognizes the retry of a batch with an old timestamp",
          "[housekeeping]") {
  LeaderOfOneKey leader(3);
  leader.has_producers = true;
  Table table;
  table.broker.Stop();
  table.broker.channel = &leader;
  table.broker.Start();
  table.settings().producers_max = 3;
  table.settings().producer_id_expiration = absl::Minutes(10);
  table.Wait(absl::Minutes(21));  // the leader's batches are now old, and the next periodic check is minutes away
  metadata::PartitionChangeRecord change;
  change.id = {table.broker.CreateTopic(kTopicName, 1, {NodeId(2), NodeId(1)}), 0};
  table.broker.ReadNow(kTopicName, 0);  // a broker opens a partition only at its first use
  table.Wait(absl::Seconds(10));
  REQUIRE(leader.fetched == 3);
  change.replicas = change.isr = ReplicaList{NodeId(1)};
  change.leader = NodeId(1);
  table.broker.Apply({change});
  table.Wait(absl::Seconds(2));
  CHECK(table.broker.SendNow(kTopicName, Sent{.producer = 2}.Build()).base_offset == 2);
}

TEST_CASE("nothing is deleted while the metadata may be stale", "[housekeeping]") {
  Table table;
  table.broker.CreateTopic(kTopicName);
  table.Fill(60);
  table.Wait(absl::Minutes(1));
  const uint64_t before = table.Bytes();
  const bool compacts = GENERATE(false, true);
  SECTION("the broker is cut off") { table.broker.has_quorum = false; }
  SECTION("the broker's metadata lags") { table.broker.unapplied_metadata = 1; }
  SECTION("the broker starts without a quorum") {
    table.broker.Stop();
    table.broker.has_quorum = false;
    table.broker.Start();
  }
  SECTION("a quorum recovery is unconfirmed") {
    table.broker.Apply({metadata::FeatureLevelRecord{std::string(kUnconfirmedRecoveryFeature), 1}});
  }
  SECTION("the broker is not registered") { table.broker.replicas->SetBrokerEpoch(kNoBrokerEpoch); }
  table.Wait(absl::Seconds(2));
  table.Change([&](partition::Settings& now) {
    now.compact = compacts;
    if (!compacts) now.retention = absl::Minutes(1);
  });
  table.Wait(absl::Minutes(20));
  CHECK(table.Bytes() == before);
  table.broker.has_quorum = true;
  table.broker.unapplied_metadata = 0;
  table.broker.Apply({metadata::FeatureLevelRecord{std::string(kUnconfirmedRecoveryFeature), 0}});
  table.broker.replicas->SetBrokerEpoch(table.broker.epoch);
  table.Wait(absl::Minutes(6));
  CHECK(table.Bytes() < before / 3);
}

TEST_CASE("a queued compaction is dropped when the cleanup policy changes", "[housekeeping]") {
  Table table;
  table.settings().compact = true;
  table.settings().min_cleanable_dirty_ratio = 1.1;
  table.broker.CreateTopic(kTopicName);
  table.Fill(60);
  table.Wait(absl::Minutes(1));
  const uint64_t before = table.Bytes();
  // A queued compaction doesn't start until the broker has written quorate-catalog, the file that lists all segments.
  // The hook changes the cleanup policy during that write.
  bool was_queued = false;
  table.broker.machine.files.SetHook([&](const testing::FileCallInfo& call) {
    if (absl::StrContains(call.path, "quorate-catalog")) {
      was_queued = true;
      table.settings().compact = false;
    }
    return absl::OkStatus();
  });
  table.Change([](partition::Settings& now) { now.min_cleanable_dirty_ratio = 0; });
  table.Wait(absl::Minutes(2));
  table.broker.machine.files.SetHook(nullptr);
  REQUIRE(was_queued);
  CHECK(table.Bytes() == before);
}

// Returns the size of all stray logs' segments. A log is stray if the metadata no longer assigns it to this broker.
uint64_t StrayBytes(Table& table) {
  uint64_t bytes = 0;
  auto& files = table.broker.machine.files;
  const std::vector<std::string> names = files.List(journal::kPath).value();
  for (const std::string& name : names) {
    if (!absl::EndsWith(name, "-stray")) continue;
    const std::string directory = absl::StrCat(journal::kPath, "/", name);
    const std::vector<std::string> inside = files.List(directory).value();
    for (const std::string& file : inside) {
      if (absl::EndsWith(file, ".log")) bytes += files.Contents(absl::StrCat(directory, "/", file)).size();
    }
  }
  return bytes;
}

TEST_CASE("a stray log is renamed with all its data, and deleted after the delay", "[housekeeping]") {
  ReplicasOptions options;
  options.stray_delete_delay = absl::Hours(1);
  Table table(options);
  const TopicId old = table.broker.CreateTopic(kTopicName);
  table.Fill(30);  // the last batches are only in the write-ahead log, not yet in a segment
  const uint64_t before = table.Bytes();
  table.broker.Crash();
  table.broker.ApplyUnseen({metadata::RemoveTopicRecord{old}});
  table.broker.has_quorum = false;
  table.broker.Start();
  table.broker.CreateTopic(kTopicName);
  CHECK(table.Put("key", "early") == wire::kNotLeaderOrFollower);  // the old log still occupies the directory
  table.Wait(absl::Hours(2));
  CHECK(table.Bytes() == before);
  table.broker.has_quorum = true;
  table.Wait(absl::Seconds(10));
  CHECK(table.Bytes() == 0);
  REQUIRE(table.Put("key", "new") == 0);
  table.Wait(absl::Minutes(50));
  CHECK(StrayBytes(table) == before);
  table.broker.Crash();
  table.broker.Start();
  table.Wait(absl::Minutes(50));
  CHECK(StrayBytes(table) == before);
  if (GENERATE(false, true)) {  // an unconfirmed quorum recovery holds the deletion up
    table.broker.Apply({metadata::FeatureLevelRecord{std::string(kUnconfirmedRecoveryFeature), 1}});
    table.Wait(absl::Hours(1));
    CHECK(StrayBytes(table) == before);
    table.broker.Apply({metadata::FeatureLevelRecord{std::string(kUnconfirmedRecoveryFeature), 0}});
  }
  table.Wait(absl::Minutes(20));
  CHECK(StrayBytes(table) == 0);
  CHECK(Values(table.broker.ReadNow(kTopicName, 0).records) == std::vector<std::string>{"new"});
}

TEST_CASE("a broker that regains a replica refuses writes until it has set the old log aside", "[housekeeping]") {
  Table table;
  const TopicId topic = table.broker.CreateTopic(kTopicName);
  table.Fill(3);
  const auto on_broker = [&](int broker) {
    metadata::PartitionChangeRecord change;
    change.id = {topic, 0};
    change.replicas = change.isr = ReplicaList{NodeId(broker)};
    change.leader = NodeId(broker);
    return change;
  };
  table.broker.Crash();
  table.broker.ApplyUnseen({on_broker(2)});
  table.broker.has_quorum = false;
  table.broker.Start();
  table.broker.has_quorum = true;
  // 1. The partition has moved to broker 2, so broker 1 begins to set its own log aside as a stray.
  // 2. As the first step, broker 1 copies the log's batches from the write-ahead log into a segment.
  // 3. During that copy, the hook moves the partition back to broker 1 and produces a record.
  Later<wire::ProduceResponse> early;
  table.broker.machine.files.SetHook([&](const testing::FileCallInfo& call) {
    if (early == nullptr && absl::EndsWith(call.path, ".log")) {
      table.broker.Apply({on_broker(1)});
      early = table.broker.Send(kTopicName, Sent{.timestamp = table.NowMs()}.Build());
    }
    return absl::OkStatus();
  });
  table.Wait(absl::Seconds(9));
  table.broker.machine.files.SetHook(nullptr);
  REQUIRE(early != nullptr);
  CHECK(StrayBytes(table) > 0);
  CHECK(early->value().responses.at(0).partition_responses.at(0).error_code == wire::kNotLeaderOrFollower);
  REQUIRE(table.Put("key", "new") == 0);
  CHECK(Values(table.broker.ReadNow(kTopicName, 0).records) == std::vector<std::string>{"new"});
}

TEST_CASE("a topic that is re-created under the same name has none of the old topic's data", "[housekeeping]") {
  Table table;
  table.settings().retention = absl::Minutes(10);
  const TopicId old = table.broker.CreateTopic(kTopicName);
  table.Fill(30);
  table.broker.Apply({metadata::RemoveTopicRecord{old}});
  table.settings() = {};
  const TopicId made = table.broker.CreateTopic(kTopicName);
  CHECK(table.Start() == 0);
  CHECK(table.broker.OffsetNow(kTopicName, -1).offset == 0);
  REQUIRE(table.Put("key", "new") == 0);
  table.Wait(absl::Hours(1));  // longer than the old topic's retention
  CHECK(Values(table.broker.ReadNow(kTopicName, 0).records) == std::vector<std::string>{"new"});
  const auto directories = [&] {
    std::vector<std::string> names = table.broker.machine.files.List(journal::kPath).value();
    std::erase_if(names, [](const std::string& name) { return name.rfind(kTopicName, 0) != 0; });
    return names;
  };
  CHECK(directories() == std::vector<std::string>{"orders-0"});
  const std::string metadata = table.broker.machine.files.Contents("/data/orders-0/partition.metadata");
  CHECK(metadata.find(made.value().ToString()) != std::string::npos);
}

// Gives the running broker a snapshot with one topic, whose only replica is on broker `owner`. `epoch` is the epoch of
// broker 1's registration.
void LoadSnapshot(Table& table, TopicId topic, int owner, BrokerEpoch epoch = BrokerEpoch(1)) {
  metadata::ImageBuilder builder(MetadataImage::Empty());
  const auto replay = [&](const metadata::Record& record) { REQUIRE(builder.Replay(record) == absl::OkStatus()); };
  replay(metadata::FeatureLevelRecord{std::string(kQuorateVersionFeature), kQuorateVersionMax});
  for (const int id : {1, 2}) {
    BrokerInfo broker;
    broker.id = NodeId(id);
    broker.epoch = id == 1 ? epoch : BrokerEpoch(2);
    broker.fenced = false;
    replay(metadata::RegisterBrokerRecord{broker});
  }
  PartitionInfo info;
  info.replicas = info.isr = ReplicaList{NodeId(owner)};
  info.leader = NodeId(owner);
  replay(metadata::TopicRecord{topic, kTopicName});
  replay(metadata::PartitionRecord{{topic, 0}, info});
  const MetadataImagePtr image = std::move(builder).Build({Offset(1000), Epoch(1)}).image;
  MetadataDelta delta;
  delta.everything = true;
  table.broker.replicas->OnMetadata(image, delta);
}

TEST_CASE("a snapshot removes the log of a partition that is unused since the restart", "[housekeeping]") {
  Table table;
  const TopicId old = table.broker.CreateTopic(kTopicName);
  const TopicId made(Uuid(8, 1));
  table.Fill(30);
  table.broker.machine.Settle();  // the old log occupies the partition's directory
  const uint64_t before = table.Bytes();
  table.broker.Crash();
  table.broker.Start();
  table.Wait(absl::Seconds(20));  // the search for strays ends
  SECTION("the topic is re-created under the same name") {
    LoadSnapshot(table, made, 1);
    REQUIRE(table.Put("key", "new") == 0);
    table.Wait(absl::Minutes(15));
    CHECK(table.Put("key", "newer") == 0);
    CHECK(table.broker.machine.journal->Partitions().size() == 1);
    CHECK(Values(table.broker.ReadNow(kTopicName, 0).records).at(0) == "new");
  }
  SECTION("the partition has moved to another broker") {
    LoadSnapshot(table, old, 2);
    table.Wait(absl::Seconds(5));
    CHECK(table.Bytes() == before);  // a removed replica's log is kept for a while
    table.Wait(absl::Minutes(1));
    CHECK(table.Bytes() == 0);
  }
  SECTION("the log stays if the partition does") {
    LoadSnapshot(table, old, 1);
    table.Wait(absl::Minutes(1));
    CHECK(table.Bytes() == before);
  }
  SECTION("the log stays if the snapshot may come from another metadata log") {
    table.broker.replicas->SetBrokerEpoch(BrokerEpoch(9));
    LoadSnapshot(table, made, 2, BrokerEpoch(9));
    table.Wait(absl::Minutes(1));
    CHECK(table.Bytes() == before);
  }
}

TEST_CASE("a log becomes a stray if a snapshot drops its topic before the broker has registered", "[housekeeping]") {
  Table table;
  table.broker.CreateTopic(kTopicName);
  table.Fill(30);
  const uint64_t before = table.Bytes();
  table.broker.Crash();
  table.broker.epoch = BrokerEpoch(9);
  table.broker.Start();
  LoadSnapshot(table, TopicId(Uuid(8, 1)), 1, BrokerEpoch(9));
  table.Wait(absl::Minutes(1));
  CHECK(StrayBytes(table) == before);
  CHECK(table.Put("key", "new") == 0);
}

}  // namespace
}  // namespace quorate::broker
