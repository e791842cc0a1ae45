// Messages between partitions, and to Kafka topics, on real instances in this process.
#include <algorithm>
#include <atomic>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "quorate/consumer.h"
#include "quorate/persistent_map.h"
#include "quorate/raft_topics_admin.h"
#include "quorate/test_cluster.h"
#include "support/catch.h"
#include "support/temp_dir.h"
#include "support/wait.h"
#ifdef QUORATE_TEST_HAS_SQLITE
#include "quorate/sqlite_state_machine.h"
#endif

namespace quorate::messages_test {
namespace {

using matchers::Contains;
constexpr absl::Duration kMessagesPatience = absl::Seconds(30);

// "TOPIC KEY TEXT" sends "KEY TEXT" there, and that appends the text to the key's value. A text with "!" is refused
// after it was sent, and one with "?" on arrival, until a write "open".
class Relay : public StateMachine {
 public:
  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) {
      const std::vector<std::string> words = absl::StrSplit(record.data, ' ');
      if (!record.sender.empty() && words[1] == "?" && !values_.contains("open")) {
        *record.refusal = absl::FailedPreconditionError("closed");
      } else if (!record.sender.empty()) {
        values_[words[0]] += words[1];
        values_["sender"] = std::string(record.sender);
      } else if (words.size() == 1) {
        values_[words[0]] = "";
      } else {
        record.Send(words[0], words[1], absl::StrCat(words[1], " ", words[2]));
        if (words[2] == "!") *record.refusal = absl::FailedPreconditionError("refused");
      }
    }
    return absl::OkStatus();
  }
  [[nodiscard]] absl::StatusOr<std::string> Query(absl::string_view key) const {
    const auto found = values_.find(std::string(key));
    return found == values_.end() ? "" : found->second;
  }
  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override {
    return SnapshotOf(values_, [](const auto& key, const auto& value) { return key + " " + value; });
  }
  absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition /*position*/) override {
    values_.clear();
    while (true) {
      const auto record = records.Next();
      if (!record.ok() || !record->has_value()) return record.status();
      const std::pair<std::string, std::string> entry = absl::StrSplit(**record, ' ');
      values_[entry.first] = entry.second;
    }
  }

 private:
  PersistentMap<std::string, std::string> values_;
};

DeclaredTopic RelayTopic(const std::string& name, std::vector<std::string> targets = {}) {
  DeclaredTopic topic{.name = name, .partitions = 2, .sends_to = std::move(targets)};
  topic.state_machines = [](const ReplicaInfo&) { return std::make_unique<Relay>(); };
  topic.configure_group = [](QuorumOptions& group) {
    group.snapshots.log_bytes = 2000;
    group.validate = [](absl::string_view record) {
      return record == "k #" ? absl::InvalidArgumentError("no hashes") : absl::OkStatus();
    };
  };
  return topic;
}

// The topic "orders" sends to "stock".
struct Shop {
  explicit Shop(std::vector<DeclaredTopic> topics = {RelayTopic("orders", {"stock"}), RelayTopic("stock")}) {
    auto created = TestCluster::Create({.topics = std::move(topics)});
    REQUIRE(created.status() == absl::OkStatus());
    cluster = *std::move(created);
    admin = AdminClient::Create({.servers = {member().address()}}).value();
  }

  [[nodiscard]] ClusterMember& member() const { return *cluster->member(1); }
  [[nodiscard]] absl::Status Write(const std::string& topic, const std::string& record,
                                   absl::Duration timeout = kMessagesPatience) const {
    return member().Write(topic, "k", record, {.timeout = timeout}).status();
  }
  void Send(const std::string& text, const std::string& to = "stock") const {
    REQUIRE(Write("orders", absl::StrCat(to, " k ", text)) == absl::OkStatus());
  }
  [[nodiscard]] std::string Stock(const std::string& question = "k") const {
    return member().Query("stock", "k", question, kMessagesPatience).value_or("no answer");
  }
  void AwaitStock(const std::string& expected) const {
    testing::WaitUntil([&] { return Stock() == expected; }, kMessagesPatience);
    REQUIRE(Stock() == expected);
  }
  // The partition of the key "k", once it is led.
  [[nodiscard]] RaftPartitionDescription Partition(const std::string& topic) const {
    RaftPartitionDescription partition;
    const auto is_led = [&] {
      const auto all = DescribeRaftPartitions(*admin, topic);
      if (all.ok()) partition = (*all)[static_cast<size_t>(PartitionOfKey("k", static_cast<int32_t>(all->size())))];
      return partition.state == RaftPartitionDescription::State::kLed;
    };
    REQUIRE(testing::WaitUntil(is_led, kMessagesPatience));
    return partition;
  }
  void AwaitCount(const std::string& topic, int64_t RaftReplicaDescription::*count, int64_t expected) const {
    testing::WaitUntil([&] { return Partition(topic).replicas.front().*count == expected; }, kMessagesPatience);
    REQUIRE(Partition(topic).replicas.front().*count == expected);
  }
  // Returns the problem's message.
  std::string AwaitProblem(const std::string& kind, bool is_wanted = true) const {
    std::string message;
    const auto is_so = [&] {
      const std::vector<HealthProblem> problems = member().Problems();
      const auto found = std::ranges::find(problems, kind, &HealthProblem::kind);
      if (found != problems.end()) message = found->message;
      return (found != problems.end()) == is_wanted;
    };
    REQUIRE(testing::WaitUntil(is_so, kMessagesPatience));
    return message;
  }
  void Delete(const std::string& topic) const { REQUIRE(admin->DeleteTopics({topic}).value().front().status.ok()); }
  void Create(const NewTopic& topic) const {
    REQUIRE(testing::WaitUntil([&] { return cluster->CreateTopic(topic).ok(); }, kMessagesPatience));
  }
  void Restore(const std::string& topic, bool alone = false) const {
    absl::Status status;
    testing::WaitUntil(
        [&] { return (status = RestoreTopic(*admin, topic, backup / "1", {.alone = alone}).status()).ok(); },
        kMessagesPatience);
    REQUIRE(status == absl::OkStatus());
  }
  // The values of a Kafka topic's only partition, or those of a header, once the last record has the value `last`.
  [[nodiscard]] std::vector<std::string> ReadFeed(const std::string& last, absl::string_view header = {}) const {
    const auto consumer = Consumer::Create(member().node(), {}).value();
    REQUIRE(consumer->Assign({{"feed", 0}}, ReadFrom::Beginning()).ok());
    std::vector<std::string> values;
    std::vector<std::string> headers;
    const auto has_last = [&] {
      for (const auto& [partition, fetched] : consumer->Poll(absl::Milliseconds(50)).value_or(Consumer::Polled())) {
        for (const ConsumerRecord& record : fetched.records) {
          values.emplace_back(*record.value);
          CHECK(record.headers.back().key == "quorate.number");
          for (const auto& each : record.headers) {
            if (each.key == header) headers.emplace_back(*each.value);
          }
        }
      }
      return !values.empty() && values.back() == last;
    };
    REQUIRE(testing::WaitUntil(has_last, kMessagesPatience));
    return header.empty() ? values : headers;
  }

  testing::TempDir backup;
  std::unique_ptr<TestCluster> cluster;
  std::unique_ptr<AdminClient> admin;
};

TEST_CASE_METHOD(Shop, "A message reaches its key's partition, unless its record is refused", "[messages]") {
  Send("a");
  CHECK(absl::IsFailedPrecondition(Write("orders", "stock k !")));
  Send("b");
  AwaitStock("ab");
  CHECK(Stock("sender") == "orders");
  AwaitCount("orders", &RaftReplicaDescription::queued_messages, 0);
}

TEST_CASE_METHOD(Shop, "A message to an undeclared topic halts its partition", "[messages]") {
  CHECK(!Write("stock", "orders k a", absl::Milliseconds(500)).ok());
  CHECK_THAT(AwaitProblem("raft_replica_failed"), Contains("DeclaredTopic::sends_to"));
}

TEST_CASE("Messages wait for a missing topic, through snapshots and a restart, until their queue is full",
          "[messages]") {
  DeclaredTopic orders = RelayTopic("orders", {"stock"});
  orders.send_queue_bytes = 4096;
  Shop shop({orders, RelayTopic("stock")});
  shop.Send("old");
  shop.AwaitStock("old");
  shop.AwaitCount("orders", &RaftReplicaDescription::queued_messages, 0);
  shop.Delete("stock");
  // Each counts 68 bytes.
  const std::string expected(61, 'x');
  for (size_t i = 0; i < expected.size(); ++i) shop.Send("x");
  const absl::Status full = shop.Write("orders", "stock k y", absl::Milliseconds(200));
  CHECK_THAT(std::string(full.message()), Contains("send_queue_bytes"));
  CHECK(OutcomeOf(full) == Outcome::kNotApplied);
  CHECK(testing::WaitUntil([&] { return shop.Partition("orders").replicas.front().bytes > 0; }, kMessagesPatience));
  shop.cluster->Kill(1);
  REQUIRE(shop.cluster->Start(1).ok());
  shop.Create({.name = "stock", .partitions = 3, .replication_factor = 1});
  shop.AwaitStock(expected);
  shop.Send("z");
  shop.AwaitStock(expected + "z");
}

TEST_CASE_METHOD(Shop, "A sender that is created again is another one", "[messages]") {
  Send("a");
  AwaitStock("a");
  Delete("orders");
  Create({.name = "orders", .partitions = 2, .replication_factor = 1});
  Send("b");
  AwaitStock("ab");
}

TEST_CASE_METHOD(Shop, "A refused or invalid message is a dead letter, until an operator repeats or drops it",
                 "[messages]") {
  for (const char* text : {"a", "?", "b", "#", "c"}) Send(text);
  AwaitStock("abc");
  CHECK_THAT(AwaitProblem("dead_letters"), Contains("The oldest came from orders: closed"));
  AwaitCount("stock", &RaftReplicaDescription::dead_letters, 2);
  REQUIRE(Write("stock", "open").ok());
  CHECK(RepeatDeadLetters(*admin, Partition("stock")).value() == 2);
  CHECK(Stock() == "abc?");
  AwaitCount("stock", &RaftReplicaDescription::dead_letters, 1);
  CHECK(DropDeadLetters(*admin, Partition("stock")).value() == 1);
  AwaitProblem("dead_letters", /*is_wanted=*/false);

  Send(std::string(1'000'000, 'x'));
  Send("d");
  AwaitStock("abc?d");
  CHECK_THAT(AwaitProblem("dead_letters"), Contains("The oldest was for stock: it has 1000003 bytes"));
}

TEST_CASE_METHOD(Shop, "A backup under load restores each message once, in all topics that it connects", "[messages]") {
  std::atomic<bool> is_done = false;
  std::thread load([&] {
    for (int i = 0; !is_done; ++i) Write("orders", absl::StrCat("stock k ", i, ",")).IgnoreError();
  });
  testing::WaitUntil([&] { return Stock().size() > 50; }, kMessagesPatience);
  const absl::StatusOr<TopicBackupInfo> info = BackUpTopic(*admin, "stock", backup / "1");
  is_done = true;
  load.join();
  REQUIRE(info.status() == absl::OkStatus());
  CHECK(VerifyTopicBackup(backup / "1").value().companions == std::vector<std::string>{"orders"});
  AwaitCount("orders", &RaftReplicaDescription::queued_messages, 0);
  Delete("stock");
  CHECK_THAT(std::string(RestoreTopic(*admin, "stock", backup / "1").status().message()), Contains("orders exists"));
  Delete("orders");
  Restore("stock");
  Send("end");
  REQUIRE(testing::WaitUntil([&] { return Stock().ends_with("end"); }, kMessagesPatience));
  const std::vector<std::string> numbers = absl::StrSplit(Stock(), ',');
  for (size_t i = 0; i + 1 < numbers.size(); ++i) REQUIRE(numbers[i] == absl::StrCat(i));
}

TEST_CASE_METHOD(Shop, "A second restore doesn't take a topic of the first for done", "[messages]") {
  Send("a");
  AwaitStock("a");
  REQUIRE(BackUpTopic(*admin, "orders", backup / "1").ok());
  Delete("orders");
  Delete("stock");
  Restore("orders");
  Send("b");
  AwaitStock("ab");
  Delete("orders");
  CHECK_THAT(std::string(RestoreTopic(*admin, "orders", backup / "1").status().message()), Contains("stock exists"));
  Delete("stock");
  Restore("orders");
  Send("c");
  AwaitStock("ac");
}

TEST_CASE("A joint restore takes no topic for done that somebody has created meanwhile", "[messages]") {
  const Shop shop({RelayTopic("orders", {"stock"}), RelayTopic("stock", {"index"}), RelayTopic("index")});
  shop.Send("a", "stock");
  REQUIRE(shop.Write("stock", "index k b") == absl::OkStatus());
  REQUIRE(BackUpTopic(*shop.admin, "orders", shop.backup / "1").ok());
  for (const std::string topic : {"orders", "stock", "index"}) shop.Delete(topic);
  absl::Status restored;
  std::thread restore([&] { restored = RestoreTopic(*shop.admin, "orders", shop.backup / "1").status(); });
  CHECK(testing::WaitUntil([&] { return DescribeRaftPartitions(*shop.admin, "stock").ok(); }, kMessagesPatience));
  const bool is_created = shop.cluster->CreateTopic({.name = "index", .partitions = 2, .replication_factor = 1}).ok();
  restore.join();
  CHECK(restored.ok() != is_created);
}

TEST_CASE_METHOD(Shop, "A restored sender doesn't repeat first messages that had waited for their topic",
                 "[messages]") {
  Delete("stock");
  Send("a");
  REQUIRE(BackUpTopic(*admin, "orders", backup / "1").ok());
  Create({.name = "stock", .partitions = 2, .replication_factor = 1});
  AwaitStock("a");
  Delete("orders");
  Restore("orders");
  AwaitCount("orders", &RaftReplicaDescription::queued_messages, 0);
  CHECK(Stock() == "a");
}

TEST_CASE("A feed's records tell a sender from its deleted namesake", "[messages]") {
  Shop shop({RelayTopic("orders", {"feed"}), {.name = "feed", .partitions = 1, .kind = TopicKind::kRecords}});
  shop.Send("a", "feed");
  shop.AwaitCount("orders", &RaftReplicaDescription::queued_messages, 0);
  shop.Delete("orders");
  shop.Create({.name = "orders", .partitions = 2, .replication_factor = 1});
  shop.Send("b", "feed");
  const std::vector<std::string> origins = shop.ReadFeed("k b", "quorate.origin");
  REQUIRE(origins.size() == 2);
  CHECK(origins[0] != origins[1]);
}

TEST_CASE("A sender's backup isn't restored under another name", "[messages]") {
  const Shop shop({RelayTopic("orders", {"stock"}), RelayTopic("stock"), RelayTopic("copy", {"stock"})});
  shop.Delete("copy");
  REQUIRE(BackUpTopic(*shop.admin, "orders", shop.backup / "1", {.alone = true}).ok());
  CHECK_THAT(std::string(RestoreTopic(*shop.admin, "copy", shop.backup / "1").status().message()),
             Contains("a second time"));
}

TEST_CASE_METHOD(Shop, "A backup is consistent although a receiver was created again while its sender was idle",
                 "[messages]") {
  Send("a");
  AwaitStock("a");
  AwaitCount("orders", &RaftReplicaDescription::queued_messages, 0);
  Delete("stock");
  Create({.name = "stock", .partitions = 2, .replication_factor = 1});
  AwaitStock("");
  REQUIRE(BackUpTopic(*admin, "orders", backup / "1").ok());
  Delete("orders");
  Delete("stock");
  Restore("orders");
  Send("b");
  AwaitStock("b");
}

TEST_CASE("A burst that overfills a queue leaves room for its own messages", "[messages]") {
  DeclaredTopic stock = RelayTopic("stock", {"stock"});
  stock.send_queue_bytes = 4096;
  const Shop shop({stock});
  const std::vector<std::string> burst(1000, "stock k x");
  REQUIRE(shop.member().WriteAll("stock", "k", burst, {.timeout = kMessagesPatience}).ok());
  shop.AwaitStock(std::string(burst.size(), 'x'));
}

TEST_CASE("A Kafka topic that is created again under load gets each message once", "[messages]") {
  Shop shop({RelayTopic("orders", {"feed"}), {.name = "feed", .partitions = 1, .kind = TopicKind::kRecords}});
  std::atomic<bool> is_done = false;
  std::thread load([&] {
    for (int i = 0; !is_done; ++i) shop.Write("orders", absl::StrCat("feed k ", i)).IgnoreError();
  });
  for (int round = 0; round < 10; ++round) {
    CHECK(shop.admin->DeleteTopics({"feed"}).ok());
    CHECK(shop.cluster->CreateTopic({.name = "feed", .partitions = 1, .replication_factor = 1}).ok());
  }
  is_done = true;
  load.join();
  shop.Send("end", "feed");
  const std::vector<std::string> values = shop.ReadFeed("k end");
  CHECK(std::set(values.begin(), values.end()).size() == values.size());
}

TEST_CASE_METHOD(Shop, "After a restore of one topic alone, messages wait for the operator", "[messages]") {
  const std::string restored = GENERATE("orders", "stock");
  Send("a");
  AwaitStock("a");
  AwaitCount("orders", &RaftReplicaDescription::queued_messages, 0);
  REQUIRE(BackUpTopic(*admin, restored, backup / "1", {.alone = true}).value().companions.empty());
  Send("b");
  AwaitStock("ab");
  AwaitCount("orders", &RaftReplicaDescription::queued_messages, 0);
  Delete(restored);
  Restore(restored);
  // The restored sender gives this message the number that "b" had.
  Send("c");
  CHECK_THAT(AwaitProblem("messages_stuck"), Contains("disagree about the messages"));
  CHECK(ResumeMessages(*admin, Partition("orders")).value() == 1);
  AwaitStock(restored == "orders" ? "abc" : "ac");
  AwaitProblem("messages_stuck", /*is_wanted=*/false);
}

TEST_CASE("A feed passes over a record that Kafka refuses, and skips nothing after a restore", "[messages]") {
  Shop shop(
      {RelayTopic("orders", {"feed"}),
       {.name = "feed", .partitions = 1, .kind = TopicKind::kRecords, .configs = {{"max.message.bytes", "1000"}}}});
  shop.Send("a", "feed");
  shop.Send(std::string(2000, 'x'), "feed");
  shop.Send("b", "feed");
  CHECK((shop.ReadFeed("k b") == std::vector<std::string>{"k a", "k b"}));
  CHECK_THAT(shop.AwaitProblem("dead_letters"), Contains("was for feed"));
  shop.AwaitCount("orders", &RaftReplicaDescription::queued_messages, 0);
  REQUIRE(BackUpTopic(*shop.admin, "orders", shop.backup / "1").ok());
  shop.Send("c", "feed");
  shop.AwaitCount("orders", &RaftReplicaDescription::queued_messages, 0);
  shop.Delete("orders");
  shop.Restore("orders");
  shop.Send("d", "feed");
  CHECK((shop.ReadFeed("k d") == std::vector<std::string>{"k a", "k b", "k c", "k d"}));
}

TEST_CASE("A topic that sends takes no writes below level 7", "[messages]") {
  DeclaredTopic orders = RelayTopic("orders", {"orders"});
  orders.configure_group = [](QuorumOptions& group) { group.level_max = 6; };
  const Shop shop({orders});
  CHECK_THAT(shop.AwaitProblem("messages_stuck"), Contains("need quorum level 7"));
  const absl::Status refused = shop.Write("orders", "orders k a", absl::Milliseconds(300));
  CHECK(OutcomeOf(refused) == Outcome::kNotApplied);
}

TEST_CASE("A call can name a partition, and describe shows which one is busy", "[messages]") {
  DeclaredTopic orders = RelayTopic("orders");
  std::atomic<int32_t> partitions = 0;
  orders.state_machines = [&partitions](const ReplicaInfo& replica) {
    partitions = replica.partitions;
    return std::make_unique<Relay>();
  };
  const Shop shop({orders});
  const auto shows_load = [&] {
    shop.member().Write("orders", KeyOfPartition(1, 2), "busy").IgnoreError();
    const auto all = DescribeRaftPartitions(*shop.admin, "orders").value();
    return !all[1].replicas.empty() && all[1].replicas.front().calls_per_second > 0 &&
           all[0].replicas.front().calls_per_second == 0;
  };
  CHECK(testing::WaitUntil(shows_load, kMessagesPatience));
  CHECK(partitions == 2);
  CHECK(KeyOfPartition(2, 2).empty());
}

TEST_CASE("A declaration with an impossible target or queue is refused", "[messages]") {
  DeclaredTopic orders = RelayTopic("orders", {"no such name"});
  orders.send_queue_bytes = 1;
  const std::string message(TestCluster::Create({.topics = {orders}}).status().message());
  CHECK_THAT(message, Contains("sends_to: ") && Contains("send_queue_bytes is 1,"));
}

#ifdef QUORATE_TEST_HAS_SQLITE
// As Relay. A text may come only once.
struct SqlRelay : SqliteStateMachine {
  explicit SqlRelay(const std::string& directory)
      : SqliteStateMachine(
            {.directory = directory, .migrations = {"CREATE TABLE texts (text UNIQUE ON CONFLICT ROLLBACK)"}}) {}
  absl::Status ApplyRecord(const CommittedRecord& record) override {
    const std::vector<std::string> words = absl::StrSplit(record.data, ' ');
    if (record.sender.empty()) record.Send(words[0], words[1], absl::StrCat(words[1], " ", words[2]));
    if (!record.sender.empty() && words[1] == "?") return absl::InternalError("a bug");
    return RunSql("INSERT INTO texts VALUES (?)", {words.back()}).status();
  }
  absl::StatusOr<std::string> Query(absl::string_view /*key*/) {
    const auto rows = RunSql("SELECT ifnull(group_concat(text, ''), '') FROM (SELECT text FROM texts ORDER BY rowid)");
    if (!rows.ok()) return rows.status();
    return rows->front().front().text();
  }
};

TEST_CASE("SQLite sends once for a record that it runs again, and a message that fails its trial halts nothing",
          "[messages]") {
  std::vector<DeclaredTopic> topics = {RelayTopic("orders", {"stock"}), RelayTopic("stock")};
  for (DeclaredTopic& topic : topics)
    topic.state_machines = [](const ReplicaInfo& replica) { return std::make_unique<SqlRelay>(replica.directory); };
  const Shop shop(topics);
  // The second "a" rolls the shared transaction back, so the records before it run again.
  const auto results = shop.member().WriteAll("orders", "k", {"stock k a", "stock k ?", "stock k a", "stock k b"},
                                              {.timeout = kMessagesPatience});
  REQUIRE(results.status() == absl::OkStatus());
  CHECK(!(*results)[2].ok());
  shop.AwaitStock("ab");
  shop.AwaitCount("stock", &RaftReplicaDescription::dead_letters, 1);
  shop.cluster->Kill(1);
  REQUIRE(shop.cluster->Start(1).ok());
  shop.Send("c");
  shop.AwaitStock("abc");
  shop.AwaitCount("stock", &RaftReplicaDescription::dead_letters, 1);
}
#endif

}  // namespace
}  // namespace quorate::messages_test
