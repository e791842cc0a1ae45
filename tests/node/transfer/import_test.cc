// Tests the import of Kafka's log directories into whole nodes, on simulated disks.
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "broker/batches/batch_builder.h"
#include "broker/journal/file_names.h"
#include "broker/journal/routing_journal.h"
#include "broker/transactions/records.h"
#include "node/records_fixture.h"
#include "node/transfer/stopped_node.h"
#include "quorate/migration.h"
#include "quorate/partition_import.h"
#include "quorate/status.h"
#include "quorate/storage_adapters.h"

namespace quorate::node {
namespace {

// Builds a batch that has one record for each letter.
std::string Letters(int64_t base, int32_t epoch, absl::string_view letters, int64_t producer = -1) {
  wire::BatchBuilder builder({.base_offset = base,
                              .leader_epoch = epoch,
                              .producer_id = producer,
                              .producer_epoch = 0,
                              .base_sequence = 0,
                              .transactional = producer >= 0});
  const int64_t month_ago = absl::ToUnixMillis(absl::Now() - absl::Hours(30 * 24));
  for (size_t i = 0; i < letters.size(); ++i) builder.Add({.timestamp = month_ago, .value = letters.substr(i, 1)});
  return builder.Build();
}

auto Says(const std::string& text) { return matchers::Contains(text); }

// Each node's disk also holds /kafka, the log directory of the Kafka broker that the node replaces.
class MovingCluster : public RecordsCluster {
 public:
  explicit MovingCluster(int nodes, bool has_second_disk = false) : RecordsCluster(nodes), nodes_(nodes) {
    if (has_second_disk) {
      DirectoryIdentity identity = At(1).identity;
      identity.directory_id = identity.initial_voters->front().key.directory = DirectoryId(Uuid(9, 900));
      REQUIRE(FormatDirectory(&At(1).files, "/second", identity).ok());
      At(1).options.log_dirs.emplace_back("/second");
    }
    StartAll();
    REQUIRE(Await([&] { return Image(1)->quorate_version() == kQuorateVersionMax; }));
    for (int id = 1; id <= nodes; ++id) Put(id, "log-start-offset-checkpoint", "0\n0\n");
  }

  absl::Status TryCreate(NewTopic topic) {
    std::optional<absl::StatusOr<Results>> results;
    At(1).node->CreateTopics({std::move(topic)}, false, absl::Seconds(10), [&](auto all) { results = std::move(all); });
    REQUIRE(Await([&] { return results.has_value(); }));
    Idle(absl::Seconds(1));
    return results->ok() ? (*results)->front().status : results->status();
  }
  NewTopic Waiting(const std::string& name, int32_t partitions = 1, const std::string& epoch = "1000") const {
    return {name,
            partitions,
            static_cast<int16_t>(nodes_),
            {},
            {{std::string(kImportLeaderEpochKey), epoch},
             {"retention.ms", "-1"},
             {"unclean.leader.election.enable", "true"}}};
  }
  void Idle(absl::Duration time) {
    Await([] { return false; }, time);
  }

  void Put(int id, const std::string& name, const std::string& bytes) {
    FileSystem& files = At(id).files;
    const std::string path = "/kafka/" + name;
    const std::string parent = path.substr(0, path.rfind('/'));
    REQUIRE(files.CreateDirectories(parent).ok());
    const std::unique_ptr<File> file = files.Open(path, OpenMode::kOpenOrCreate).value();
    REQUIRE((file->Truncate(0).ok() && file->WriteAt(0, {bytes}).ok() && file->Sync().ok()));
    for (const char* directory : {"/", "/kafka", parent.c_str()}) REQUIRE(files.SyncDirectory(directory).ok());
  }
  void PutLog(int id, const std::string& partition, const std::string& bytes, int64_t base = 0) {
    Put(id, journal::JoinPath(partition, journal::OffsetFileName(Offset(base), ".log")), bytes);
  }

  NodeOptions StoppedOptions(int id) {
    if (At(id).node != nullptr) Crash(id);
    NodeOptions options = At(id).options;
    options.metadata_segment_bytes = 1u << 20;
    return options;
  }
  absl::StatusOr<ImportedLogDirs> ImportAll(int id) {
    return ImportLogDirs(StoppedOptions(id), {.directories = {"/kafka"}, .files = &At(id).files});
  }
  void ImportAndStart(int id) {
    const ImportedLogDirs result = ImportAll(id).value();
    for (const auto& [name, status] : result.failed) FAIL(status);
    REQUIRE(result.missing.empty());
    REQUIRE(Start(id).ok());
    REQUIRE(Await([&] { return AllBrokersRunning(); }));
  }
  // Imports /kafka/old-0 on node 1, and returns the error or the warnings.
  std::string ImportInto(const std::string& topic, bool force = false) {
    const auto result = ImportPartition(
        StoppedOptions(1), {.directory = "/kafka/old-0", .topic = topic, .files = &At(1).files, .force = force});
    return result.ok() ? absl::StrJoin(result->warnings, "\n") : absl::StrCat("refused: ", result.status().message());
  }

  // Opens the stopped node, and returns the partition's state and batches.
  std::pair<journal::PartitionState, std::string> OnDisk(int id, const std::string& topic, int32_t index = 0) {
    StoppedNode node(StoppedOptions(id), &At(id).files, nullptr);
    REQUIRE(node.OpenMetadata().ok());
    REQUIRE(node.OpenJournal().ok());
    const journal::PartitionKey key = node.FindReplica(topic, index).value().key;
    journal::PartitionState state;
    absl::Status status = AwaitJournal([&](auto done) {
      node.journal()->Open(key, [&, done = std::move(done)](auto opened) mutable {
        if (opened.ok()) state = *opened;
        std::move(done)(opened.status());
      });
    });
    status.Update(node.CloseJournal());
    REQUIRE(status == absl::OkStatus());
    std::string bytes;
    for (const std::string& disk : At(id).options.log_dirs) {
      const std::string directory = absl::StrCat(disk, "/", topic, "-", index);
      for (const std::string& name : At(id).files.List(directory).value_or(std::vector<std::string>())) {
        if (name.ends_with(".log")) bytes += At(id).files.Contents(journal::JoinPath(directory, name));
      }
    }
    return {state, bytes};
  }
  std::string Text(const std::string& topic, int32_t index = 0) {
    return absl::StrJoin(ReadAll(*MakeConsumer(1), {topic, index}), "");
  }

 private:
  const int nodes_;
};

TEST_CASE("Imported replicas wait for each other, and then agree on Kafka's last leader's log", "[import]") {
  MovingCluster cluster(3);
  REQUIRE(cluster.TryCreate(cluster.Waiting("orders", 3)).ok());
  const int best = GENERATE(1, 3);
  const int deposed = Other(best);
  const std::string common = Letters(0, 2, "ab") + Letters(2, 4, "c");
  const std::string complete = common + Letters(3, 5, "de") + Letters(5, 5, "f");
  for (int id = 1; id <= 3; ++id) {
    cluster.PutLog(id, "orders-0", id == best ? complete : common);
    cluster.Put(id, "replication-offset-checkpoint", "0\n1\norders 0 3\n");
    cluster.PutLog(id, "orders-1", "");
    // Retention has emptied the best replica of partition 2.
    cluster.PutLog(id, "orders-2", id == best ? "" : common, id == best ? 9 : 0);
  }
  cluster.Put(best, "orders-2/leader-epoch-checkpoint", "0\n1\n5 9\n");
  // The deposed leader's tail ends inside a batch of the best log, at a batch's end, or beyond that log.
  cluster.PutLog(deposed, "orders-0", common + Letters(3, 4, GENERATE(as<std::string>(), "X", "XX", "XXXXX")));
  cluster.ImportAndStart(1);
  cluster.ImportAndStart(2);
  cluster.Idle(absl::Seconds(best == 1 ? 5 : 70));
  for (int index = 0; index < 3; ++index) CHECK(AwaitsImport(*cluster.Partition(1, "orders", index)));
  cluster.ImportAndStart(3);
  for (int index = 0; index < 3; ++index)
    REQUIRE(cluster.Await([&] { return cluster.Partition(1, "orders", index)->isr.size() == 3; }));
  CHECK(cluster.Text("orders") == "abcdef");
  for (const auto& [index, next] : {std::pair(0, 6), std::pair(1, 0), std::pair(2, 9)}) {
    const auto sent = cluster.Send(*cluster.MakeProducer(1), {.topic = "orders", .partition = index, .value = "g"});
    CHECK(sent.value().offset == Offset(next));
  }
  const auto [state, bytes] = cluster.OnDisk(best, "orders");
  CHECK(bytes.starts_with(complete));
  CHECK(state.epochs ==
        std::vector<journal::EpochStart>{
            {Epoch(2), Offset(0)}, {Epoch(4), Offset(2)}, {Epoch(5), Offset(3)}, {Epoch(1001), Offset(6)}});
  for (const int id : {deposed, Other(deposed)}) CHECK(cluster.OnDisk(id, "orders").second == bytes);
}

TEST_CASE("An import keeps the epochs that compaction has hidden, and Kafka's high watermark", "[import]") {
  MovingCluster cluster(1);
  REQUIRE(cluster.TryCreate(cluster.Waiting("table")).ok());
  cluster.PutLog(1, "table-0", Letters(0, 0, "a") + Letters(1, 1, "bc") + Letters(20, 4, "d") + Letters(21, 6, "e"));
  // Epoch 6 can't begin inside the batch of another epoch, and epoch 7 has no records.
  cluster.Put(1, "table-0/leader-epoch-checkpoint", "0\n5\n1 2\n3 10\n4 15\n6 20\n7 22\n");
  cluster.Put(1, "log-start-offset-checkpoint", "0\n1\ntable 0 2\n");
  cluster.Put(1, "replication-offset-checkpoint", "0\n1\ntable 0 21\n");
  REQUIRE(cluster.ImportAll(1).value().imported.size() == 1);
  const journal::PartitionState state = cluster.OnDisk(1, "table").first;
  CHECK(state.epochs ==
        std::vector<journal::EpochStart>{
            {Epoch(1), Offset(2)}, {Epoch(3), Offset(10)}, {Epoch(4), Offset(15)}, {Epoch(6), Offset(21)}});
  CHECK(state.high_watermark == Offset(21));
  cluster.StartAll();
  CHECK(cluster.Text("table") == "cde");
}

TEST_CASE("Transactions that Kafka left open end as its coordinator had decided", "[import]") {
  using transactions::State;
  MovingCluster cluster(1);
  for (const char* topic : {"orders", "__transaction_state"}) REQUIRE(cluster.TryCreate(cluster.Waiting(topic)).ok());
  const auto client_version = GENERATE(as<int16_t>(), 0, 2);
  wire::BatchBuilder states({.leader_epoch = 3});
  std::string log;
  int64_t producer = 0;
  for (const auto& [id, state] :
       {std::pair("o", State::kOngoing), std::pair("c", State::kPrepareCommit), std::pair("a", State::kPrepareAbort)}) {
    const int64_t now = absl::ToUnixMillis(cluster.clock().WallNow());
    const auto epoch = static_cast<int16_t>(client_version == 2 && state != State::kOngoing);
    const std::string key = transactions::EncodeKey(id);
    const std::string value = transactions::EncodeValue({.producer_id = producer,
                                                         .producer_epoch = epoch,
                                                         .timeout_ms = 5000,
                                                         .state = state,
                                                         .partitions = {{"orders", {0}}, {"left-behind", {0}}},
                                                         .update_ms = now,
                                                         .start_ms = now,
                                                         .client_version = client_version});
    states.Add({.timestamp = now, .key = key, .value = value});
    log += Letters(producer, 3, id, producer);
    ++producer;
  }
  cluster.PutLog(1, "orders-0", log + Letters(3, 3, "z"));
  cluster.PutLog(1, "__transaction_state-0", states.Build());
  cluster.ImportAndStart(1);
  cluster.Idle(absl::Seconds(10));
  const auto consumer = cluster.MakeConsumer(1, {.read_committed = true});
  const FetchedRecords read = cluster.Read(*consumer, {"orders", 0}, ReadFrom::Beginning()).value();
  REQUIRE(read.records.size() == 2);
  CHECK(read.records[0].value == "c");
  CHECK(read.records[1].value == "z");
}

TEST_CASE("An import spreads the partitions over the disks by size", "[import]") {
  MovingCluster cluster(1, /*has_second_disk=*/true);
  REQUIRE(cluster.TryCreate(cluster.Waiting("orders", 3)).ok());
  for (int index = 0; index < 3; ++index)
    cluster.PutLog(1, absl::StrCat("orders-", index), Letters(0, 1, std::string(index == 2 ? 900 : 100, 'x')));
  REQUIRE(cluster.Create(1, "plain", 1, 1).ok());
  REQUIRE(cluster.ImportAll(1).value().imported.size() == 3);
  cluster.PutLog(1, "old-0", Letters(0, 0, "a"));
  cluster.ImportInto("plain");
  for (const char* path : {"/data/orders-2", "/second/orders-0", "/second/orders-1", "/second/plain-0"})
    CHECK(cluster.At(1).files.Exists(path).value());
  cluster.StartAll();
  CHECK(cluster.Text("orders", 1).size() == 100);
}

TEST_CASE("After a crash or a disk error at any moment, a repeated import completes the node", "[import]") {
  MovingCluster cluster(1, /*has_second_disk=*/true);
  REQUIRE(cluster.TryCreate(cluster.Waiting("orders", 2)).ok());
  const std::string logs[] = {Letters(0, 2, "a") + Letters(1, 5, "b"), Letters(0, 2, "c") + Letters(1, 5, "defg")};
  {
    // Both empty logs exist on the first disk, so the import moves one of them.
    StoppedNode node(cluster.StoppedOptions(1), &cluster.At(1).files, nullptr);
    REQUIRE((node.OpenMetadata().ok() && node.OpenJournal().ok()));
    auto& disks = dynamic_cast<journal::RoutingJournal&>(*node.journal());
    for (const int index : {0, 1}) {
      const journal::PartitionKey key = node.FindReplica("orders", index).value().key;
      REQUIRE(AwaitJournal([&](auto done) { disks.CreateIn("/data", key, "orders", std::move(done)); }).ok());
      cluster.PutLog(1, absl::StrCat("orders-", index), logs[index]);
    }
    REQUIRE(node.CloseJournal().ok());
  }
  testing::SimFileSystem& files = cluster.At(1).files;
  const testing::SimDisk before = files.SaveDisk();
  const uint64_t first = files.calls();
  REQUIRE(cluster.ImportAll(1).value().imported.size() == 2);
  const uint64_t calls = files.calls() - first;
  const bool crashes = GENERATE(true, false);
  std::set<uint64_t> survivors;
  for (uint64_t call = 1; call <= calls; call += crashes ? 1 : 5) {
    INFO("call " << call << " of " << calls << ", crashes " << crashes);
    files.LoadDisk(before);
    crashes ? files.CrashAtCall(call, testing::CrashMoment::kAfter) : files.FailCall(call);
    const absl::StatusOr<ImportedLogDirs> interrupted = cluster.ImportAll(1);
    files.DisarmCrash();
    files.FailCall(0);
    files.Crash();
    files.Restart(testing::Survival::kRandom);
    const ImportedLogDirs again = cluster.ImportAll(1).value();
    REQUIRE(again.imported_before + again.imported.size() == 2);
    if (interrupted.ok()) REQUIRE(again.imported_before >= interrupted->imported.size());
    survivors.insert(again.imported_before);
    for (const int index : {0, 1}) {
      const auto [state, bytes] = cluster.OnDisk(1, "orders", index);
      REQUIRE(bytes == logs[index]);
      REQUIRE(state.epochs == std::vector<journal::EpochStart>{{Epoch(2), Offset(0)}, {Epoch(5), Offset(1)}});
    }
  }
  CHECK(survivors == std::set<uint64_t>{0, 1, 2});
  cluster.StartAll();
  CHECK(cluster.Text("orders", 1) == "cdefg");
}

TEST_CASE("An import of log directories reports every partition that it leaves out", "[import]") {
  MovingCluster cluster(1);
  cluster.PutLog(1, "unknown-0", "");
  CHECK_THAT(cluster.ImportAll(1).status().ToString(), Says("quorate migrate"));
  cluster.StartAll();
  REQUIRE(cluster.TryCreate(cluster.Waiting("orders", 4)).ok());
  for (const char* name : {"orders-0", "__consumer_offsets-0", "__cluster_metadata-0", "orders-3.0123-delete"})
    cluster.PutLog(1, name, Letters(0, 1, "a"));
  cluster.PutLog(1, "orders-1", Letters(0, 1, "a") + "torn");
  cluster.PutLog(1, "orders-2", Letters(0, 1000, "a"));
  const ImportedLogDirs result = cluster.ImportAll(1).value();
  CHECK(result.imported.size() == 1);
  CHECK(ReasonOf(result.failed.at("orders-1")) == Reason::kCorruption);
  CHECK_THAT(result.failed.at("orders-2").ToString(), Says("has leader epoch 1000"));
  CHECK(result.missing == std::vector<std::string>{"orders-3"});
  CHECK(result.skipped == std::vector<std::string>{"unknown-0"});
  cluster.PutLog(1, "orders-0", Letters(1, 2, "b"), 1);
  CHECK_THAT(cluster.ImportAll(1).value().failed.at("orders-0").ToString(), Says("If Kafka has run since"));
  cluster.PutLog(1, "orders-4", "");
  CHECK_THAT(cluster.ImportAll(1).status().ToString(), Says("another broker's"));
  cluster.StartAll();
  CHECK(cluster.Text("orders") == "a");
  for (const int index : {1, 2, 3}) CHECK(AwaitsImport(*cluster.Partition(1, "orders", index)));
}

TEST_CASE("A topic for an import needs a valid epoch", "[import]") {
  MovingCluster cluster(1);
  for (const char* epoch : {"", "0", "x", "2147483647"})
    CHECK_THAT(cluster.TryCreate(cluster.Waiting("orders", 1, epoch)).ToString(), Says("from 1 to"));
  REQUIRE(cluster.TryCreate(cluster.Waiting("orders")).ok());
  CHECK_FALSE(cluster.Image(1)->TopicConfigs("orders").contains(kImportLeaderEpochKey));
}

TEST_CASE("An import into an ordinary topic refuses or warns where it would do harm", "[import]") {
  MovingCluster cluster(3);
  const auto create = [&](const char* name, std::map<std::string, std::string> configs) {
    REQUIRE(cluster.TryCreate({name, 1, 3, {}, configs}).ok());
  };
  for (const char* name : {"kept", "other", "tail", "__consumer_offsets", "__transaction_state"})
    create(name, {{"retention.ms", "-1"}});
  create("week", {});
  create("small", {{"retention.ms", "-1"}, {"retention.bytes", "10"}});
  cluster.PutLog(1, "old-0", Letters(0, 0, "ab"));
  cluster.PutLog(1, "old-0", Letters(2, 0, "c"), 2);
  CHECK(cluster.ImportInto("kept").empty());
  CHECK_THAT(cluster.ImportInto("week"), Says("retention will delete the offsets 0 to 3"));
  CHECK_THAT(cluster.ImportInto("small"), Says("retention will delete the offsets 0 to 2"));
  CHECK_THAT(cluster.ImportInto("__consumer_offsets"), Says("refused") && Says("loses groups"));
  CHECK_THAT(cluster.ImportInto("__transaction_state"), Says("refused") && Says("can't end its transactions"));
  cluster.PutLog(1, "old-0", Letters(2, 7, "c", /*producer=*/5), 2);
  cluster.Put(1, "cleaner-offset-checkpoint", "0\n1\nold 0 2\n");
  CHECK_THAT(cluster.ImportInto("other"),
             Says("Kafka compacted") && Says("leader epochs (up to 7)") && Says("open transaction"));
  cluster.Put(1, "replication-offset-checkpoint", "0\n1\nold 0 2\n");
  CHECK_THAT(cluster.ImportInto("tail"), Says("refused") && Says("high watermark 2"));
  CHECK_THAT(cluster.ImportInto("tail", /*force=*/true), !Says("refused") && Says("high watermark 2"));
}

TEST_CASE("An import refuses a copy whose newest records are only in the journal", "[import]") {
  MovingCluster cluster(1);
  for (const char* name : {"old", "restored"}) REQUIRE(cluster.TryCreate({name, 1, 1}).ok());
  REQUIRE(cluster.Send(*cluster.MakeProducer(1), {.topic = "old", .value = "acknowledged"}).ok());
  FileSystem& files = cluster.At(1).files;
  const std::string data = cluster.At(1).options.log_dirs.front() + "/";
  for (const std::string folder : {"", "old-0/"}) {
    for (const std::string& name : files.List(data + folder).value_or(std::vector<std::string>())) {
      const std::string path = folder + name;
      if (!files.IsDirectory(data + path).value()) cluster.Put(1, path, cluster.At(1).files.Contents(data + path));
    }
  }
  // The broker may not even have begun the partition's first segment.
  const TopicId id = cluster.Image(1)->FindTopic("old")->id;
  cluster.Put(1, "old-0/partition.metadata", absl::StrCat("version: 0\ntopic_id: ", id.ToString(), "\n"));
  if (!files.Exists("/kafka/old-0/" + journal::OffsetFileName(Offset(0), ".log")).value())
    cluster.PutLog(1, "old-0", "");

  CHECK_THAT(cluster.ImportInto("restored"), Says("refused") && Says("wasn't stopped gracefully"));
  CHECK_THAT(cluster.ImportInto("restored", /*force=*/true), !Says("refused") && Says("wasn't stopped gracefully"));
}

TEST_CASE("An import names old record formats, and skips them once they are deleted", "[import]") {
  MovingCluster cluster(1);
  REQUIRE(cluster.TryCreate(cluster.Waiting("orders")).ok());
  const auto magic = GENERATE(as<int8_t>(), 0, 1);
  wire::Writer old;
  for (const int64_t offset : {0, 1}) {
    const std::string value(offset == 0 ? 2'000'000 : 1, 'x');
    old.Int(offset);
    old.Int(static_cast<int32_t>(14 + 8 * magic + value.size()));
    old.Int(int32_t{0});  // the checksum
    old.Int(magic);
    old.Int(int8_t{0});  // the attributes
    if (magic == 1) old.Int(int64_t{1});
    old.Int(int32_t{-1});  // no key
    old.Int(static_cast<int32_t>(value.size()));
    old.Bytes(value);
  }
  std::string flipped = Letters(0, 1, "c");
  flipped[16] = static_cast<char>(magic);
  cluster.PutLog(1, "old-0", flipped);
  CHECK_THAT(cluster.ImportInto("orders"), Says("is damaged"));
  for (const std::string& rest : {std::string(), Letters(2, 1, "c")}) {
    cluster.PutLog(1, "old-0", absl::StrCat(old.own(), rest));
    CHECK_THAT(cluster.ImportInto("orders"),
               Says(absl::StrCat("format v", int{magic})) && Says("before offset 2") && !Says("damaged"));
  }
  cluster.Put(1, "log-start-offset-checkpoint", "0\n1\nold 0 2\n");
  CHECK(cluster.ImportInto("orders").empty());
  cluster.StartAll();
  CHECK(cluster.Text("orders") == "c");
}

}  // namespace
}  // namespace quorate::node
