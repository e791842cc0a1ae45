// Tests that no replica deletes by its own judgement: neither by its own clock, nor by its own progress in compaction.
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "broker/coordinator/coordinators.h"
#include "broker/journal/compaction/compaction_pass.h"
#include "broker/replicas_cluster.h"
#include "broker/replicas_fixture.h"

namespace quorate::broker {
namespace {

constexpr absl::Duration kEightDays = absl::Hours(8 * 24);

// One partition on three brokers.
struct ThreeReplicas {
  explicit ThreeReplicas(bool compacts) {
    for (const int id : {1, 2, 3}) {
      Configure(id, [&](partition::Settings& settings) {
        settings.compact = compacts;
        settings.delete_old = !compacts;
        settings.segment_bytes = 1024;
        settings.min_cleanable_dirty_ratio = 0;
        settings.delete_retention = absl::Seconds(1);
      });
    }
    cluster.RunFor(absl::Seconds(1));
  }

  template <typename F>
  void Configure(int id, F change) {
    change(cluster.node(id).settings);
    cluster.node(id).replicas->OnSettingsChanged();
  }
  int Leader() { return cluster.controller().Partition(0).leader.value(); }
  int Follower() { return Leader() % 3 + 1; }
  void Put(absl::string_view key, std::optional<absl::string_view> value) {
    wire::BatchBuilder builder({});
    const absl::Time now = cluster.clock().WallNow() + std::min(cluster.node(Leader()).clock.ahead, absl::Duration());
    builder.Add({.timestamp = absl::ToUnixMillis(now), .key = key, .value = value});
    const auto batch = std::make_shared<std::string>(builder.Build());
    wire::ProduceRequest request;
    request.acks = -1;
    request.timeout_ms = 5000;
    request.topic_data.push_back({"orders", Uuid(), {{0, absl::string_view(*batch)}}});
    std::optional<wire::ErrorCode> error;
    cluster.node(Leader()).replicas->Produce({}, 12, std::move(request), batch,
                                             [&](const wire::ProduceResponse& response) {
                                               error = response.responses.at(0).partition_responses.at(0).error_code;
                                             });
    REQUIRE(cluster.RunUntil([&] { return error.has_value(); }, absl::Seconds(10)));
    REQUIRE(error == wire::kNone);
  }
  // Closes some segments, and leaves time to compact them.
  void Churn(int rounds) {
    for (int i = 0; i < rounds; ++i) {
      for (int j = 0; j < 2; ++j) Put("filler", std::string(600, 'x'));
      cluster.RunFor(absl::Seconds(6));
    }
  }
  // Returns the values of `key` in a broker's log, with "-" for a tombstone. Returns "?" if the log is damaged.
  std::string History(int id, absl::string_view key) {
    journal::Journal& journal = *cluster.node(id).journal;
    const journal::KnownPartition known = journal.Partitions().at(0);
    std::string history;
    for (Offset from = known.start; from < known.end;) {
      std::optional<absl::StatusOr<std::vector<BufferSlice>>> read;
      journal.Read(known.key, from, 1 << 20, [&](auto slices) { read = std::move(slices); });
      REQUIRE(cluster.RunUntil([&] { return read.has_value(); }, absl::Seconds(1)));
      if (!read->ok()) return "?";
      const std::string bytes = journal::Join(**read);
      REQUIRE_FALSE(bytes.empty());
      for (absl::string_view rest = bytes; const auto batch = wire::TakeBatch(&rest);) {
        journal::VisitRecords(*batch, [&](const wire::RecordView& record, int64_t /*offset*/) {
          if (record.key == key) absl::StrAppend(&history, record.value.value_or("-"));
        });
        from = Offset(batch->header.next_offset());
      }
    }
    return history;
  }
  void Stop(int id) {
    cluster.Crash(id, testing::Survival::kNone);
    cluster.RunFor(absl::Seconds(1));
  }
  void Start(int id) {
    cluster.Start(id);
    REQUIRE(cluster.RunUntil([&] { return cluster.controller().Partition(0).InIsr(NodeId(id)); }, absl::Seconds(20)));
  }
  int Logged(int id, absl::string_view text) { return cluster.node(id).log->Count(text); }

  ReplicasCluster cluster{{.partitions = 1, .producers = 0, .housekeeping_interval = absl::Seconds(1)}};
};

TEST_CASE("One clock that is days ahead deletes no records", "[deletion]") {
  ThreeReplicas three(/*compacts=*/false);
  three.Put("key", "1");
  three.Churn(1);
  for (const int id : {1, 2, 3}) {  // only what has reached its segment before the start ages by the wall clock
    bool is_settled = false;
    three.cluster.node(id).journal->Settle(absl::Minutes(1), [&](const absl::Status& done) { is_settled = done.ok(); });
    REQUIRE(three.cluster.RunUntil([&] { return is_settled; }, absl::Minutes(1)));
    three.Stop(id);
    three.Start(id);
  }
  const int wrong = GENERATE(false, true) ? three.Leader() : three.Follower();
  if (GENERATE(false, true)) three.Stop(three.Follower() % 3 + 1);
  three.cluster.node(wrong).clock.ahead = kEightDays;
  three.cluster.RunFor(absl::Seconds(3));
  CHECK(three.History(wrong, "key") == "1");
  CHECK(three.Logged(wrong, "event=clock_ahead") == 1);

  for (const int id : {1, 2, 3}) three.cluster.node(id).clock.ahead = kEightDays;
  three.cluster.RunFor(absl::Seconds(4));
  for (const int id : {three.Leader(), three.Follower()}) CHECK(three.History(id, "key").empty());
}

TEST_CASE("Old timestamps on a leader that is days behind outlast the correction", "[deletion]") {
  ThreeReplicas three(/*compacts=*/false);
  const int wrong = three.Leader();
  three.cluster.node(wrong).clock.ahead = -kEightDays;
  three.cluster.RunFor(absl::Seconds(3));
  three.Put("key", "1");
  three.Churn(2);

  three.cluster.node(wrong).clock.ahead = absl::ZeroDuration();
  three.cluster.RunFor(absl::Seconds(5));
  for (const int id : {1, 2, 3}) CHECK(three.History(id, "key") == "1");
}

TEST_CASE("A tombstone on a broker that is days behind outlasts the correction", "[deletion]") {
  ThreeReplicas three(/*compacts=*/true);
  for (const int id : {1, 2, 3})
    three.Configure(id, [](partition::Settings& settings) { settings.delete_retention = absl::Hours(24); });
  const int wrong = three.Leader();
  three.cluster.node(wrong).clock.ahead = -kEightDays;
  three.cluster.RunFor(absl::Seconds(3));
  three.Put("key", "1");
  three.Put("key", std::nullopt);
  three.Churn(4);
  REQUIRE(three.History(wrong, "key") == "-");

  three.cluster.node(wrong).clock.ahead = absl::ZeroDuration();
  three.Churn(4);
  CHECK(three.History(wrong, "key") == "-");
}

TEST_CASE("Only the leader applies retention by age, and one slow clock doesn't stop it", "[deletion]") {
  ThreeReplicas three(/*compacts=*/false);
  const auto shorten = [](partition::Settings& settings) { settings.retention = absl::Seconds(1); };
  three.Configure(three.Follower(), shorten);
  three.Put("key", "1");
  three.Churn(1);
  CHECK(three.History(three.Follower(), "key") == "1");
  three.cluster.node(three.Follower()).clock.ahead = -kEightDays;
  three.cluster.RunFor(absl::Seconds(2));
  three.Configure(three.Leader(), shorten);
  three.cluster.RunFor(absl::Seconds(3));
  for (const int id : {1, 2, 3}) CHECK(three.History(id, "key").empty());
}

TEST_CASE("One clock that is days ahead shortens neither a tombstone's life nor the compaction lag", "[deletion]") {
  ThreeReplicas three(/*compacts=*/true);
  const bool lags = GENERATE(false, true);
  three.Configure(1, [&](partition::Settings& settings) {
    (lags ? settings.min_compaction_lag : settings.delete_retention) = absl::Hours(24);
  });
  three.Put("key", "1");
  three.Put("key", std::nullopt);
  three.Churn(1);
  three.cluster.node(1).clock.ahead = kEightDays;
  three.Churn(1);
  CHECK(three.History(1, "key") == (lags ? "1-" : "-"));
}

TEST_CASE("A repair from an uncompacted leader doesn't bring a deleted key back", "[deletion]") {
  ThreeReplicas three(/*compacts=*/true);
  const int follower = three.Follower();
  three.Configure(three.Leader(), [](partition::Settings& settings) { settings.min_compaction_lag = absl::Hours(1); });
  three.Put("neighbour", "1");
  three.Put("key", "1");
  three.Put("border", "1");
  three.Put("key", std::nullopt);
  three.Churn(3);
  three.cluster.node(follower).files.FlipBit("/data/orders-0/00000000000000000000.log", size_t{70} * 8);
  REQUIRE(three.History(follower, "key") == "?");
  three.Churn(1);
  REQUIRE(three.History(follower, "neighbour") == "1");
  CHECK(three.History(follower, "key") == "-");

  three.Configure(three.Leader(),
                  [](partition::Settings& settings) { settings.min_compaction_lag = absl::ZeroDuration(); });
  three.Churn(3);
  for (const int id : {1, 2, 3}) CHECK(three.History(id, "key").empty());
  CHECK(three.Logged(follower, "event=replica_copied_again") == 0);
}

TEST_CASE("An absent replica copies the log again exactly if a tombstone went without it", "[deletion]") {
  ThreeReplicas three(/*compacts=*/true);
  const int absent = three.Follower();
  const bool deletes = GENERATE(false, true);
  three.Put("kept", "1");
  three.Put("key", "1");
  three.Stop(absent);
  if (deletes) three.Put("key", std::nullopt);
  three.Churn(3);
  // A restart must not forget that a tombstone is gone.
  for (const int id : {absent % 3 + 1, (absent + 1) % 3 + 1}) {
    three.Stop(id);
    three.Start(id);
  }
  three.Start(absent);
  for (const int id : {1, 2, 3}) CHECK(three.History(id, "key") == (deletes ? "" : "1"));
  CHECK(three.History(absent, "kept") == "1");
  CHECK(three.Logged(absent, "event=replica_copied_again") == (deletes ? 1 : 0));
}

// Connects a broker to a second one, which has its own clock and no replicas.
struct SecondBroker final : ReplicaChannel {
  void Fetch(NodeId /*leader*/, std::shared_ptr<const wire::FetchRequest> /*request*/, absl::Duration /*timeout*/,
             Done<wire::FetchResponse> done) override {
    std::move(done)(absl::UnavailableError("this broker leads nothing"));
  }
  void ListOffsets(NodeId /*leader*/, std::shared_ptr<const wire::ListOffsetsRequest> request,
                   absl::Duration /*timeout*/, Done<wire::ListOffsetsResponse> done) override {
    if (!is_reachable) return std::move(done)(absl::UnavailableError("no route"));
    broker.replicas->ListOffsets({}, 9, *request, [done = std::move(done)](wire::ListOffsetsResponse response) mutable {
      std::move(done)(Received<wire::ListOffsetsResponse>{
          std::make_shared<wire::ListOffsetsResponse>(std::move(response)), nullptr});
    });
  }

  OneBroker broker;
  bool is_reachable = true;
};

groups::Response AskGroup(OneBroker& one, groups::Request request) {
  const auto later = one.Ask<groups::Response>([&](auto done) {
    one.replicas->groups()->Handle(0, {7, "", ""}, std::move(request), std::move(done));
  });
  one.machine.Run();
  return later->value();
}

wire::ErrorCode AskTransactions(OneBroker& one, transactions::Request request) {
  const auto later = one.Ask<transactions::Response>(
      [&](auto done) { one.replicas->transactions()->Handle({4}, std::move(request), std::move(done)); });
  one.machine.Run();
  return transactions::ErrorOf(later->value());
}

// Commits offset 1 of orders-0.
void CommitOffset(OneBroker& one) {
  wire::OffsetCommitRequest commit;
  commit.group_id = "group";
  commit.topics.emplace_back().name = "orders";
  commit.topics[0].partitions.emplace_back().committed_offset = 1;
  AskGroup(one, commit);
}

int64_t CommittedOffset(OneBroker& one) {
  wire::OffsetFetchRequest fetch;
  fetch.group_id = "group";
  fetch.topics = std::vector<wire::OffsetFetchRequest::Topic>{{"orders", {0}}};
  return std::get<wire::OffsetFetchResponse>(AskGroup(one, fetch)).topics.at(0).partitions.at(0).committed_offset;
}

TEST_CASE("A broker that starts days ahead keeps records, producers, offsets and transactional ids", "[deletion]") {
  SecondBroker second;
  second.is_reachable = GENERATE(false, true);
  Xoshiro random(1);
  OneBroker one({}, [&] { return groups::Coordinator::Make({}, &random); });
  for (const std::string topic : {"__consumer_offsets", "__transaction_state", "orders"}) {
    one.settings[topic].delete_old = topic == "orders";
    one.CreateTopic(topic);
  }
  REQUIRE(one.SendNow("orders", Sent{.producer = 7}.Build()).error_code == wire::kNone);
  REQUIRE(AskTransactions(one, wire::InitProducerIdRequest{"t", 5000}) == wire::kNone);
  CommitOffset(one);
  const auto check_kept = [&](bool kept) {
    one.machine.RunFor(absl::Minutes(11));
    CHECK(CommittedOffset(one) == (kept ? 1 : -1));
    CHECK((AskTransactions(one, transactions::DescribeRequest{"t"}) == wire::kNone) == kept);
    CHECK(one.OffsetNow("orders", wire::kEarliestTimestamp).offset == (kept ? 0 : 1));
    CHECK(one.SendNow("orders", Sent{.producer = 7}.Build()).base_offset == (kept ? 0 : 1));
  };

  one.machine.Settle();  // a record that a start takes from the journal counts as appended at that start
  one.Stop();
  one.channel = &second;
  one.machine.clock.JumpWall(kEightDays);
  one.Start();
  one.ReadNow("orders", 0);
  check_kept(true);
  second.is_reachable = true;
  second.broker.machine.clock.JumpWall(kEightDays);
  check_kept(false);
}

TEST_CASE("Offsets and transactional ids of a broker that is days behind outlast the correction", "[deletion]") {
  SecondBroker second;
  second.broker.machine.clock.JumpWall(kEightDays);
  Xoshiro random(1);
  OneBroker one({}, [&] { return groups::Coordinator::Make({}, &random); });
  for (const std::string topic : {"__consumer_offsets", "__transaction_state", "orders"}) {
    one.settings[topic].delete_old = false;
    one.CreateTopic(topic);
  }
  one.Stop();
  one.channel = &second;
  one.Start();
  one.machine.RunFor(absl::Minutes(1));
  REQUIRE(AskTransactions(one, wire::InitProducerIdRequest{"t", 5000}) == wire::kNone);
  CommitOffset(one);

  one.machine.clock.JumpWall(kEightDays);
  one.machine.RunFor(absl::Minutes(11));
  CHECK(CommittedOffset(one) == 1);
  CHECK(AskTransactions(one, transactions::DescribeRequest{"t"}) == wire::kNone);
}

}  // namespace
}  // namespace quorate::broker
