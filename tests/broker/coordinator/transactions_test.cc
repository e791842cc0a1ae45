// Tests transactions on one broker, from the coordinator to the partitions and the groups. The cluster simulator covers
// transactions across several brokers and under faults.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "broker/coordinator/coordinators.h"
#include "broker/replicas_fixture.h"
#include "cluster/replication/replica_channel.h"
#include "support/catch.h"
#include "support/hanging_executors.h"

namespace quorate::broker {
namespace {

constexpr int16_t kOldProduce = 11;
constexpr int16_t kNewProduce = 12;

// A broker with the topic "out", and one transactional producer.
struct TransactionalBroker {
  explicit TransactionalBroker(ReplicasOptions options = {}, partition::Settings settings = {})
      : one(options, [this] { return groups::Coordinator::Make({}, &random); }) {
    one.settings["out"] = settings;
    one.CreateTopic(std::string(kTransactionsTopic));
    one.CreateTopic(std::string(kGroupsTopic));
    one.CreateTopic("out", 2);
    Init();
  }

  template <typename Response, typename Call>
  Response Now(Call call) {
    const Later<Response> later = one.Ask<Response>(call);
    one.machine.Run();
    return later->value();
  }
  transactions::Response Coordinate(transactions::Request request, int16_t version) {
    return Now<transactions::Response>(
        [&](auto done) { one.replicas->transactions()->Handle({version}, std::move(request), std::move(done)); });
  }
  void Init() {
    const auto response = std::get<wire::InitProducerIdResponse>(Coordinate(wire::InitProducerIdRequest{"t", 5000}, 4));
    REQUIRE(response.error_code == wire::kNone);
    producer = response.producer_id;
    epoch = response.producer_epoch;
  }
  void Add(int32_t partition = 0) {
    const transactions::AddRequest add{"t", producer, epoch, false, {{"out", {partition}}}};
    REQUIRE(transactions::ErrorOf(Coordinate(add, 3)) == wire::kNone);
  }
  void End(bool commit, int16_t version = 5) {
    const auto response =
        std::get<wire::EndTxnResponse>(Coordinate(wire::EndTxnRequest{"t", producer, epoch, commit}, version));
    REQUIRE(response.error_code == wire::kNone);
    epoch = response.producer_epoch;
  }
  Later<wire::ProduceResponse> Send(const std::string& value, int32_t sequence, int16_t version,
                                    int32_t partition = 0) {
    const std::string& batch = *batches.emplace_back(std::make_unique<std::string>(Sent{.values = {value},
                                                                                        .producer = producer,
                                                                                        .producer_epoch = epoch,
                                                                                        .sequence = sequence,
                                                                                        .key = value,
                                                                                        .transactional = true}
                                                                                       .Build()));
    wire::ProduceRequest request;
    request.transactional_id = "t";
    request.acks = -1;
    request.topic_data.push_back({"out", Uuid(), {{partition, absl::string_view(batch)}}});
    return one.Produce(std::move(request), version);
  }
  wire::ErrorCode Write(const std::string& value, int32_t sequence = 0, int16_t version = kNewProduce,
                        int32_t partition = 0) {
    const auto response = Send(value, sequence, version, partition);
    one.machine.Run();
    return response->value().responses.at(0).partition_responses.at(0).error_code;
  }
  wire::ErrorCode Mark(wire::WriteTxnMarkersRequest::WritableTxnMarker marker, const std::string& topic = "out") {
    marker.topics = {{topic, {0}}};
    return Now<wire::WriteTxnMarkersResponse>(
               [&](auto done) { one.replicas->transactions()->WriteMarkers({{marker}}, std::move(done)); })
        .markers.at(0)
        .topics.at(0)
        .partitions.at(0)
        .error_code;
  }
  OneBroker::FetchPart ReadCommitted(int64_t offset = 0, int partition = 0) {
    wire::FetchRequest request = OneBroker::From("out", offset, partition);
    request.max_wait_ms = 0;
    request.isolation_level = 1;
    return one.FetchNow(std::move(request)).responses.at(0).partitions.at(0);
  }
  // Fetches from `offset`, and returns the first offset of each aborted transaction that the response lists.
  std::vector<int64_t> Aborted(int64_t offset = 0) {
    std::vector<int64_t> firsts;
    const OneBroker::FetchPart part = ReadCommitted(offset);
    for (const auto& aborted : part.aborted_transactions.value()) firsts.push_back(aborted.first_offset);
    return firsts;
  }

  wire::ErrorCode CommitOffset(int64_t offset, int32_t generation = -1, int16_t version = 5) {
    const wire::TxnOffsetCommitRequest request{"t",        "group", producer, epoch,
                                               generation, "",      {},       {{"out", Uuid(), {{0, offset, -1, ""}}}}};
    return Now<wire::TxnOffsetCommitResponse>([&](auto done) {
             one.replicas->transactions()->CommitOffsets({version, "", ""}, request, std::move(done));
           })
        .topics.at(0)
        .partitions.at(0)
        .error_code;
  }
  groups::Response AskGroup(groups::Request request) {
    return Now<groups::Response>([&](auto done) {
      one.replicas->groups()->Handle(0, {7, "", ""}, std::move(request), std::move(done));
    });
  }
  // Returns the committed offset, or the negated error code.
  int64_t CommittedOffset(bool require_stable) {
    wire::OffsetFetchRequest request;
    request.group_id = "group";
    request.topics = std::vector<wire::OffsetFetchRequest::Topic>{{"out", {0}}};
    request.require_stable = require_stable;
    const auto found = std::get<wire::OffsetFetchResponse>(AskGroup(request)).topics.at(0).partitions.at(0);
    return found.error_code == wire::kNone ? found.committed_offset : -found.error_code;
  }
  void Restart(bool gracefully = false) {
    gracefully ? one.Stop() : one.Crash();
    one.machine.options.create = false;
    one.Start();
  }

  Xoshiro random{1};
  std::vector<std::unique_ptr<std::string>> batches;
  OneBroker one;
  int64_t producer = -1;
  int16_t epoch = -1;
};

TEST_CASE("A read_committed fetch hides open transactions and lists aborted transactions", "[transactions]") {
  TransactionalBroker broker;
  REQUIRE(broker.Write("committed") == wire::kNone);
  REQUIRE(broker.Write("committed", 0, kNewProduce, 1) == wire::kNone);
  CHECK(Values(broker.ReadCommitted().records).empty());
  broker.End(true);
  for (const int partition : {0, 1}) CHECK(broker.ReadCommitted(0, partition).last_stable_offset == 2);
  CHECK(broker.Write("not from sequence 0", 1) == wire::kOutOfOrderSequenceNumber);
  REQUIRE(broker.Write("aborted") == wire::kNone);
  broker.End(false);
  REQUIRE(broker.Write("open") == wire::kNone);

  broker.Restart(GENERATE(false, true));
  CHECK(broker.ReadCommitted().last_stable_offset == 4);
  CHECK(broker.Aborted() == std::vector<int64_t>{2});
  CHECK(broker.Aborted(4).empty());
  broker.one.machine.RunFor(absl::Seconds(5));  // the transaction times out
  CHECK(broker.ReadCommitted().last_stable_offset == 6);
  CHECK(broker.Aborted() == std::vector<int64_t>{2, 4});
  CHECK(broker.Write("late", 1) == wire::kInvalidProducerEpoch);
}

TEST_CASE("Under the old transaction protocol, a batch is refused unless its partition was added to the transaction",
          "[transactions]") {
  TransactionalBroker broker;
  CHECK(broker.Write("early", 0, kOldProduce) == wire::kTransactionAbortable);
  CHECK(broker.Write("early", 0, 10) == wire::kInvalidTxnState);
  broker.Add();
  REQUIRE(broker.Write("first", 0, kOldProduce) == wire::kNone);
  broker.End(false, 4);
  CHECK(broker.Write("first", 0, kOldProduce) == wire::kNone);  // a duplicate
  CHECK(broker.Write("late", 1, kOldProduce) == wire::kTransactionAbortable);
  const OneBroker::FetchPart part = broker.ReadCommitted();
  CHECK(part.last_stable_offset == 2);
  CHECK(part.high_watermark == 2);
}

TEST_CASE("Batches keep their order while the coordinator verifies the first batch's transaction", "[transactions]") {
  TransactionalBroker broker;
  for (int32_t sequence = 0; sequence < 5; ++sequence) broker.Send(absl::StrCat(sequence), sequence, kNewProduce);
  broker.one.machine.Run();
  CHECK(Values(broker.one.ReadNow("out", 0).records) == std::vector<std::string>{"0", "1", "2", "3", "4"});
}

TEST_CASE("A partition refuses a marker that has an old producer epoch or an old coordinator epoch", "[transactions]") {
  TransactionalBroker broker;
  const std::string topic = GENERATE("out", "__consumer_offsets");
  REQUIRE(broker.Write("first") == wire::kNone);
  REQUIRE(broker.CommitOffset(1) == wire::kNone);
  broker.End(true);
  REQUIRE(broker.Write("second") == wire::kNone);
  REQUIRE(broker.CommitOffset(2) == wire::kNone);
  broker.Restart(GENERATE(false, true));
  const int64_t id = broker.producer;
  CHECK(broker.Mark({id, 0, true, {}, 0, 0}, topic) == wire::kInvalidProducerEpoch);
  // Committing "first" bumped the producer epoch to 1. So this marker, with epoch 1, repeats that commit's marker.
  CHECK(broker.Mark({id, 1, true, {}, 0, 2}, topic) == wire::kInvalidProducerEpoch);
  CHECK(broker.Mark({id, 2, true, {}, -1, 2}, topic) == wire::kTransactionCoordinatorFenced);
  CHECK(broker.ReadCommitted().last_stable_offset == 2);
  CHECK(broker.CommittedOffset(false) == 1);
  CHECK(broker.Mark({id, 2, true, {}, 0, 2}, "none") == wire::kUnknownTopicOrPartition);
}

TEST_CASE("Under the old protocol, a late marker doesn't end the producer's next transaction", "[transactions]") {
  ReplicasOptions options;
  options.producer_id_expiration = absl::Minutes(1);
  TransactionalBroker broker(options);
  const std::string topic = GENERATE("out", "__consumer_offsets");
  const auto begin = [&](int32_t number) {
    const transactions::AddRequest add{
        "t", broker.producer, broker.epoch, false, {{"out", {0}}, {"__consumer_offsets", {0}}}};
    REQUIRE(transactions::ErrorOf(broker.Coordinate(add, 3)) == wire::kNone);
    REQUIRE(broker.Write("record", number, kOldProduce) == wire::kNone);
    REQUIRE(broker.CommitOffset(number, -1, 4) == wire::kNone);
  };
  const auto commit_at = [&](const std::vector<wire::MarkerPosition>& positions) {
    const wire::WriteTxnMarkersRequest request{
        {{broker.producer, broker.epoch, true, {{topic, {0}, positions}}, 0, 0}}};
    return broker
        .Now<wire::WriteTxnMarkersResponse>(
            [&](auto done) { broker.one.replicas->transactions()->WriteMarkers(request, std::move(done)); })
        .markers.at(0)
        .topics.at(0);
  };
  begin(0);
  const auto late = commit_at({wire::MarkerPosition()}).positions;
  broker.End(true, 4);
  SECTION("the leader knows the retry's marker") {}
  SECTION("the leader has restarted") { broker.Restart(GENERATE(false, true)); }
  SECTION("the producer has expired") { broker.one.machine.RunFor(absl::Minutes(21)); }
  begin(1);

  const auto refusal = commit_at(late);
  CHECK(refusal.partitions.at(0).error_code == wire::kConcurrentTransactions);
  const wire::MarkerPosition now = refusal.positions.at(0);
  for (const wire::MarkerPosition& other : {wire::MarkerPosition{Uuid(9, 9), now.leader_epoch, now.log_end},
                                            {now.topic_id, now.leader_epoch - 1, now.log_end},
                                            {now.topic_id, now.leader_epoch, now.log_end + 1}}) {
    CHECK(commit_at({other}).partitions.at(0).error_code == wire::kConcurrentTransactions);
  }
  CHECK(commit_at({now, now}).partitions.at(0).error_code == wire::kInvalidRequest);
  broker.End(false, 4);
  CHECK(broker.Aborted() == std::vector<int64_t>{2});
  CHECK(broker.CommittedOffset(true) == 0);
}

TEST_CASE("One Produce request adds all its partitions to the transaction with one record", "[transactions]") {
  TransactionalBroker broker;
  wire::ProduceRequest request;
  request.transactional_id = "t";
  request.acks = -1;
  const std::vector<std::string> batches(
      30,
      Sent{.producer = broker.producer, .producer_epoch = broker.epoch, .sequence = 0, .transactional = true}.Build());
  for (const std::string& batch : batches) {
    const std::string name = absl::StrCat("wide-", request.topic_data.size());
    broker.one.CreateTopic(name);
    request.topic_data.push_back({name, Uuid(), {{0, absl::string_view(batch)}}});
  }
  const auto records = [&] { return broker.one.ReadNow(std::string(kTransactionsTopic), 0).high_watermark; };
  const int64_t before = records();
  const auto response = broker.one.Produce(std::move(request), kNewProduce);
  broker.one.machine.Run();
  for (const auto& topic : response->value().responses)
    CHECK(topic.partition_responses.at(0).error_code == wire::kNone);
  CHECK(records() == before + 1);
}

TEST_CASE("A transaction ends although one of its topics was deleted", "[transactions]") {
  TransactionalBroker broker;
  const TopicId doomed = broker.one.CreateTopic("doomed");
  const transactions::AddRequest add{"t", broker.producer, broker.epoch, false, {{"doomed", {0}}}};
  broker.one.machine.Run();
  REQUIRE(transactions::ErrorOf(broker.Coordinate(add, 4)) == wire::kNone);
  broker.one.Apply({metadata::RemoveTopicRecord{doomed}});
  broker.End(true);
  CHECK(broker.Write("next") == wire::kNone);
}

TEST_CASE("The last stable offset and the list of aborted transactions stay correct after DeleteRecords",
          "[transactions]") {
  TransactionalBroker broker;
  for (int32_t sequence = 0; sequence < 3; ++sequence) REQUIRE(broker.Write("aborted", sequence) == wire::kNone);
  broker.one.Delete("out", 2);
  broker.one.machine.Run();
  CHECK(broker.ReadCommitted(2).last_stable_offset == 2);
  broker.End(false);
  broker.Restart(GENERATE(false, true));
  CHECK(broker.ReadCommitted(2).last_stable_offset == 4);
  CHECK(broker.Aborted(2).size() == 1);
}

TEST_CASE("A fetch doesn't list an aborted transaction after compaction removes its records and marker",
          "[transactions]") {
  partition::Settings settings;
  settings.compact = true;
  settings.delete_old = false;
  settings.segment_age = absl::Milliseconds(1);
  settings.min_cleanable_dirty_ratio = 0;
  settings.delete_retention = absl::ZeroDuration();
  TransactionalBroker broker({}, settings);
  REQUIRE(broker.Write("aborted") == wire::kNone);
  broker.End(false);
  for (int round = 0; round < 5; ++round) {
    REQUIRE(broker.Write(absl::StrCat("committed ", round)) == wire::kNone);
    broker.End(true);
    broker.one.machine.RunFor(absl::Seconds(31));
  }
  broker.Restart(/*gracefully=*/true);
  const OneBroker::FetchPart part = broker.ReadCommitted();
  REQUIRE(Values(part.records).front() == "committed 0");
  CHECK(part.aborted_transactions.value().empty());
}

// 1. A graceful stop writes a producer snapshot, in which the transaction at offset 0 is open.
// 2. The transaction commits, with its marker at offset 1. The broker crashes before it writes another snapshot.
// 3. Retention deletes offsets 0 and 1.
// 4. The next request makes the broker load the partition. The transaction must not count as open.
TEST_CASE("A stale producer snapshot doesn't reopen a committed transaction whose marker was deleted",
          "[transactions]") {
  partition::Settings settings;
  settings.retention = absl::Minutes(1);
  TransactionalBroker broker({}, settings);
  REQUIRE(broker.Write("open in the snapshot") == wire::kNone);
  broker.Restart(/*gracefully=*/true);
  CHECK(broker.ReadCommitted().last_stable_offset == 0);
  broker.End(true);
  broker.Restart();
  broker.one.machine.RunFor(absl::Minutes(6));  // step 3
  REQUIRE(broker.one.SendNow("out", Sent{.values = {"later"}}.Build()).error_code == wire::kNone);
  CHECK(broker.ReadCommitted(2).last_stable_offset == 3);
}

TEST_CASE("Offsets in a transaction are pending until it ends, also across a restart", "[transactions]") {
  TransactionalBroker broker;
  CHECK(broker.CommitOffset(7, /*generation=*/3) == wire::kIllegalGeneration);
  REQUIRE(broker.CommitOffset(7) == wire::kNone);
  const bool overtaken = GENERATE(false, true);
  if (overtaken) {
    wire::OffsetCommitRequest plain;
    plain.group_id = "group";
    plain.topics = {{"out", Uuid(), {{0, 9, -1, ""}}}};
    broker.AskGroup(plain);
  }
  if (GENERATE(false, true)) broker.Restart();
  CHECK(broker.CommittedOffset(false) == (overtaken ? 9 : -1));
  CHECK(broker.CommittedOffset(true) == (overtaken ? 9 : -wire::kUnstableOffsetCommit));
  const bool commit = GENERATE(false, true);
  broker.End(commit);
  const int64_t expected = overtaken ? 9 : commit ? 7 : -1;
  CHECK(broker.CommittedOffset(true) == expected);
  --broker.epoch;
  CHECK(broker.CommitOffset(8) == wire::kInvalidProducerEpoch);
  broker.Restart();
  CHECK(broker.CommittedOffset(true) == expected);
}

TEST_CASE("Deleting a group discards its pending offsets", "[transactions]") {
  TransactionalBroker broker;
  REQUIRE(broker.CommitOffset(7) == wire::kNone);
  broker.AskGroup(wire::DeleteGroupsRequest{{"group"}});
  if (GENERATE(false, true)) broker.Restart();
  broker.End(true);
  CHECK(broker.CommittedOffset(true) == -1);
}

// A transaction coordinator on another broker, which confirms a transaction only when the test says so.
class SlowTransactionCoordinator final : public ReplicaChannel {
 public:
  void Fetch(NodeId /*leader*/, std::shared_ptr<const wire::FetchRequest> /*request*/, absl::Duration /*timeout*/,
             Done<wire::FetchResponse> done) override {
    std::move(done)(absl::UnavailableError("unused"));
  }
  void ListOffsets(NodeId /*leader*/, std::shared_ptr<const wire::ListOffsetsRequest> /*request*/,
                   absl::Duration /*timeout*/, Done<wire::ListOffsetsResponse> done) override {
    std::move(done)(absl::UnavailableError("unused"));
  }
  void AddPartitionsToTxn(NodeId /*coordinator*/, std::shared_ptr<const wire::AddPartitionsToTxnRequest> /*request*/,
                          absl::Duration /*timeout*/, Done<wire::AddPartitionsToTxnResponse> done) override {
    waiting_ = std::move(done);
  }

  void Confirm() {
    const bool was_asked = waiting_ != nullptr;
    REQUIRE(was_asked);
    auto response = std::make_shared<wire::AddPartitionsToTxnResponse>();
    response->results_by_transaction.push_back({"t", {{"out", {{0, wire::kNone}}}}});
    std::exchange(waiting_, nullptr)(Received<wire::AddPartitionsToTxnResponse>{response, nullptr});
  }

 private:
  Done<wire::AddPartitionsToTxnResponse> waiting_;
};

TEST_CASE("A batch that found the write queue full stays refused after its transaction is verified", "[transactions]") {
  std::optional<testing::HangingExecutors> disk;
  SlowTransactionCoordinator coordinator;
  Xoshiro random{1};
  const std::string first = Sent{.producer = 3, .sequence = 0, .transactional = true}.Build();
  const std::string second = Sent{.producer = 3, .sequence = 1, .transactional = true}.Build();
  OneBroker broker({}, [&random] { return groups::Coordinator::Make({}, &random); });
  broker.Stop();
  broker.channel = &coordinator;
  broker.machine.options.executors = &disk.emplace(&broker.machine.executor, "quorate-journal");
  broker.machine.options.queue_bytes = 4096;
  broker.machine.options.create = false;
  broker.Start();
  broker.CreateTopic(std::string(kTransactionsTopic), 1, {NodeId(2)});
  for (const char* topic : {"out", "filler"}) {
    broker.CreateTopic(topic);
    REQUIRE(broker.SendNow(topic, Sent{}.Build(), 1).error_code == wire::kNone);
  }
  const auto send = [&](const std::string& batch) {
    wire::ProduceRequest request;
    request.transactional_id = "t";
    request.acks = 1;
    request.timeout_ms = 30'000;
    request.topic_data.push_back({"out", Uuid(), {{0, absl::string_view(batch)}}});
    return broker.Produce(std::move(request), kNewProduce);
  };

  const auto verified = send(first);
  broker.machine.Run();
  disk->hangs = true;
  broker.Send("filler", Sent{.values = {std::string(5000, 'x')}}.Build(), 1);
  broker.machine.Run();
  const auto overdue = send(second);
  broker.machine.RunFor(journal::kHungAfter + absl::Seconds(1));
  disk->Resume();
  broker.machine.RunFor(absl::Seconds(1));
  coordinator.Confirm();
  broker.machine.Run();
  CHECK(verified->value().responses.at(0).partition_responses.at(0).error_code == wire::kNone);
  CHECK(overdue->value().responses.at(0).partition_responses.at(0).error_code == wire::kKafkaStorageError);
}

}  // namespace
}  // namespace quorate::broker
