// Tests which responses producers get, and how their batches are stored.
#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "broker/replicas_fixture.h"
#include "support/hanging_executors.h"

namespace quorate::broker {
namespace {

using Part = OneBroker::ProducePart;

TEST_CASE("records are acknowledged once they survive a power cut, and read back as they were sent", "[replicas]") {
  OneBroker broker;
  broker.CreateTopic("orders");
  const auto answer = broker.Send("orders", Sent{.values = {"a", "b"}}.Build());
  CHECK_FALSE(answer->has_value());
  broker.machine.Run();
  const Part part = answer->value().responses.at(0).partition_responses.at(0);
  CHECK(part.error_code == 0);
  CHECK(part.base_offset == 0);
  CHECK(part.log_start_offset == 0);
  CHECK(part.log_append_time_ms == -1);
  CHECK(broker.SendNow("orders", Sent{.values = {"c"}}.Build(), 1).base_offset == 2);

  const auto lost = broker.Send("orders", Sent{.values = {"d"}}.Build());
  broker.Crash();
  CHECK(lost->value().responses.at(0).partition_responses.at(0).error_code != 0);
  broker.Start();
  const OneBroker::FetchPart read = broker.ReadNow("orders", 0);
  CHECK(Values(read.records) == std::vector<std::string>{"a", "b", "c"});
  CHECK(read.high_watermark == 3);
  CHECK(broker.SendNow("orders", Sent{}.Build()).base_offset == 3);
}

// Covers the rules for refusing a batch in docs/internals/rules.md, such as K-P7. If a case breaks two rules, it
// expects the error of the check that the broker runs first.
TEST_CASE("a batch that can't be stored is refused with Kafka's error", "[replicas]") {
  OneBroker broker;
  broker.settings["small"].max_message_bytes = 200;
  broker.settings["compacted"].compact = true;
  for (const char* topic : {"orders", "small", "compacted", "__consumer_offsets"}) broker.CreateTopic(topic);
  broker.CreateTopic("elsewhere", 1, {NodeId(2)});
  const std::string good = Sent{}.Build();
  std::string rotten = good;
  rotten.back() ^= 1;
  std::string moved = good;
  wire::SetBaseOffset(5, moved.data());
  struct Case {
    const char* topic;
    std::string batch;
    int16_t error;
    int16_t acks = -1;
    int partition = 0;
  };
  const std::vector<Case> cases = {
      {"nothing", good, wire::kUnknownTopicOrPartition},
      {"nothing", good, wire::kUnknownTopicOrPartition, 7},
      {"orders", good, wire::kUnknownTopicOrPartition, -1, 1},
      {"orders", good, wire::kUnknownTopicOrPartition, -1, -1},
      {"orders", good, wire::kInvalidRequiredAcks, 7},
      {"orders", "", wire::kInvalidRecord},
      {"orders", good + good, wire::kInvalidRecord},
      {"orders", rotten, wire::kCorruptMessage},
      {"orders", moved, wire::kInvalidRecord},
      {"elsewhere", good, wire::kNotLeaderOrFollower},
      {"elsewhere", rotten, wire::kNotLeaderOrFollower},
      {"__consumer_offsets", good, wire::kInvalidTopicException},
      {"small", Sent{.values = {std::string(200, 'x')}}.Build(), wire::kMessageTooLarge},
      {"compacted", good, wire::kInvalidRecord},
      {"orders", Sent{.timestamp = 1'577'836'800'000 + 7'200'000}.Build(), wire::kInvalidTimestamp},
      {"orders", Sent{.producer = 5, .transactional = true}.Build(), wire::kTransactionalIdAuthorizationFailed},
  };
  for (const Case& one : cases) {
    CAPTURE(one.topic, one.error, one.acks, one.partition);
    const Part part = broker.SendNow(one.topic, one.batch, one.acks, one.partition);
    CHECK(part.error_code == one.error);
    CHECK(part.base_offset == -1);
  }
  const Part keyless = broker.SendNow("compacted", Sent{.values = {"a", "b"}}.Build());
  CHECK(keyless.record_errors.size() == 2);
  CHECK(keyless.log_start_offset == 0);
  CHECK(broker.SendNow("compacted", Sent{.key = "k"}.Build()).error_code == 0);
  CHECK(broker.ReadNow("orders", 0).high_watermark == 0);
}

TEST_CASE("an error in one partition doesn't prevent writes to the request's other partitions", "[replicas]") {
  OneBroker broker;
  broker.CreateTopic("orders", 2);
  std::string first = Sent{.values = {"a"}}.Build();
  std::string second = Sent{.values = {"b"}}.Build();
  second.back() ^= 1;
  wire::ProduceRequest request;
  request.acks = -1;
  request.timeout_ms = 1000;
  request.topic_data.push_back({"orders", Uuid(), {{1, absl::string_view(first)}, {0, absl::string_view(second)}}});
  request.topic_data.push_back({"none", Uuid(), {{0, std::nullopt}}});
  const auto answer = broker.Produce(std::move(request));
  broker.machine.Run();
  const wire::ProduceResponse& response = **answer;
  CHECK(response.responses.at(0).partition_responses.at(0).index == 1);
  CHECK(response.responses.at(0).partition_responses.at(0).error_code == 0);
  CHECK(response.responses.at(0).partition_responses.at(1).error_code == wire::kCorruptMessage);
  CHECK(response.responses.at(1).partition_responses.at(0).error_code == wire::kUnknownTopicOrPartition);
}

TEST_CASE("a Produce request to the wrong broker gets the current leader in its response", "[replicas]") {
  OneBroker broker;
  broker.CreateTopic("elsewhere", 1, {NodeId(2)});
  const auto answer = broker.Send("elsewhere", Sent{}.Build());
  broker.machine.Run();
  const wire::ProduceResponse& response = **answer;
  CHECK(response.responses.at(0).partition_responses.at(0).current_leader.leader_id == 2);
  REQUIRE(response.node_endpoints.size() == 1);
  CHECK(response.node_endpoints.front().host == "two.example");
}

TEST_CASE("an idempotent producer's batch is stored once, even if it is resent after a broker restart (K-L11)",
          "[replicas]") {
  OneBroker broker;
  broker.CreateTopic("orders");
  const auto batch = [](int32_t sequence) {
    return Sent{.values = {"x", "y"}, .producer = 9, .sequence = sequence}.Build();
  };
  for (int i = 0; i < 6; ++i) CHECK(broker.SendNow("orders", batch(2 * i)).base_offset == 2 * i);
  CHECK(broker.SendNow("orders", batch(4)).base_offset == 4);
  CHECK(broker.SendNow("orders", batch(0)).error_code == wire::kOutOfOrderSequenceNumber);
  broker.Crash();
  broker.Start();
  CHECK(broker.SendNow("orders", batch(10)).base_offset == 10);
  CHECK(broker.SendNow("orders", batch(14)).error_code == wire::kOutOfOrderSequenceNumber);
  CHECK(broker.SendNow("orders", batch(12)).base_offset == 12);
  CHECK(broker.ReadNow("orders", 0).high_watermark == 14);
}

// Right after a leader change, a gap in the sequence may be temporary: the producer is about to resend the missing
// batch. The broker returns a retriable error then, because clients treat OUT_OF_ORDER_SEQUENCE_NUMBER as fatal.
TEST_CASE("a sequence gap right after a leader change gets a retriable error", "[replicas]") {
  OneBroker broker;
  const PartitionId id{broker.CreateTopic("orders"), 0};
  const auto send = [&](int32_t sequence) {
    return broker.SendNow("orders", Sent{.producer = 9, .sequence = sequence}.Build()).error_code;
  };
  // Changes the leader, and returns once the partition has applied the change.
  const auto lead = [&](NodeId leader) {
    broker.Apply({metadata::PartitionChangeRecord{id, {}, leader, {}, {}}});
    broker.machine.Run();
  };
  CHECK(send(0) == 0);
  lead(kNoNode);
  CHECK(send(1) == wire::kNotLeaderOrFollower);
  lead(NodeId(1));
  CHECK(send(2) == wire::kNotLeaderOrFollower);
  CHECK(send(1) == 0);
  CHECK(send(2) == 0);
  // This broker never sees sequence 3, as if that batch were lost in the leader change. The error is retriable too.
  lead(kNoNode);
  lead(NodeId(1));
  CHECK(send(4) == wire::kNotLeaderOrFollower);
  // After a few seconds the broker stops waiting for sequence 3, and reports the gap as a sequence error.
  broker.machine.RunFor(absl::Seconds(6));
  CHECK(send(4) == wire::kOutOfOrderSequenceNumber);
}

TEST_CASE("after a leader change, a new producer's second batch is refused until the first is retried (K-I5)",
          "[replicas]") {
  OneBroker broker;
  const PartitionId id{broker.CreateTopic("orders"), 0};
  const auto send = [&](int64_t producer, int32_t sequence) {
    return broker.SendNow("orders", Sent{.producer = producer, .sequence = sequence}.Build()).error_code;
  };
  const auto lead = [&](NodeId leader) {
    broker.Apply({metadata::PartitionChangeRecord{id, {}, leader, {}, {}}});
    broker.machine.Run();
  };
  REQUIRE(send(9, 0) == 0);  // the partition has records
  lead(kNoNode);
  CHECK(send(10, 0) == wire::kNotLeaderOrFollower);
  lead(NodeId(1));
  CHECK(send(10, 1) == wire::kNotLeaderOrFollower);
  CHECK(send(10, 0) == 0);
  CHECK(send(10, 1) == 0);
  // 1. Producer 11, which the broker doesn't know, sends sequence 5.
  // 2. The broker refuses the batch, because the producer may be about to resend sequences 0 to 4.
  // 3. A few seconds later, the broker assumes instead that the producer's state has expired, and accepts the batch.
  CHECK(send(11, 5) == wire::kNotLeaderOrFollower);
  broker.machine.RunFor(absl::Seconds(6));
  CHECK(send(11, 5) == 0);
  CHECK(send(11, 6) == 0);
}

TEST_CASE("a topic may override the producer's timestamps and codec", "[replicas]") {
  OneBroker broker;
  broker.settings["orders"].log_append_time = true;
  broker.settings["orders"].compression = static_cast<int8_t>(wire::Compression::kNone);
  broker.CreateTopic("orders");
  const int64_t now = absl::ToUnixMillis(broker.machine.clock.WallNow());
  const Part part = broker.SendNow(
      "orders", Sent{.values = {"a", "b"}, .timestamp = 5, .compression = wire::Compression::kZstd}.Build());
  CHECK(part.error_code == 0);
  CHECK(part.log_append_time_ms == now);
  const wire::Records records = broker.ReadNow("orders", 0).records;
  CHECK(Values(records) == std::vector<std::string>{"a", "b"});
  const std::string bytes = journal::Join(records);
  const wire::BatchHeader header = wire::ReadBatchHeader(bytes.data());
  CHECK(header.codec() == 0);
  CHECK(header.is_log_append_time());
  CHECK(header.max_timestamp == now);
}

TEST_CASE("records with acks=0 are written, and their errors are still reported", "[replicas]") {
  OneBroker broker;
  broker.CreateTopic("orders");
  CHECK(broker.SendNow("orders", Sent{}.Build(), 0).error_code == 0);
  CHECK(broker.SendNow("nothing", Sent{}.Build(), 0).error_code == wire::kUnknownTopicOrPartition);
  CHECK(broker.ReadNow("orders", 0).high_watermark == 1);
}

TEST_CASE("while the journal's write queue is full, batches wait in order instead of failing", "[replicas]") {
  OneBroker broker;
  broker.machine.options.queue_bytes = 4096;
  broker.Stop();
  broker.machine.options.create = false;
  broker.Start();
  broker.CreateTopic("orders");
  std::vector<Later<wire::ProduceResponse>> answers;
  for (int i = 0; i < 40; ++i) {
    answers.push_back(
        broker.Send("orders", Sent{.values = {std::string(1000, 'x')}, .producer = 3, .sequence = i}.Build()));
  }
  broker.machine.Run();
  for (int i = 0; i < 40; ++i) {
    CAPTURE(i);
    CHECK(answers[static_cast<size_t>(i)]->value().responses.at(0).partition_responses.at(0).base_offset == i);
  }
}

TEST_CASE("when the disk hangs, the batches that wait for room in the write queue fail", "[replicas]") {
  std::optional<testing::HangingExecutors> disk;
  OneBroker broker;
  broker.Stop();
  broker.machine.options.executors = &disk.emplace(&broker.machine.executor, "quorate-journal");
  broker.machine.options.queue_bytes = 4096;
  broker.machine.options.create = false;
  broker.Start();
  const TopicId moved = broker.CreateTopic("moved", 1, {NodeId(1), NodeId(2)});
  broker.CreateTopic("stays");
  for (const char* topic : {"moved", "stays"}) REQUIRE(broker.SendNow(topic, Sent{}.Build(), 0).error_code == 0);
  const auto send = [&](const char* topic) {
    return broker.Send(topic, Sent{.values = {std::string(5000, 'x')}}.Build(), 1);
  };
  const auto error_of = [](const Later<wire::ProduceResponse>& response) {
    return response->has_value() ? std::optional((*response)->responses.at(0).partition_responses.at(0).error_code)
                                 : std::nullopt;
  };

  disk->hangs = true;
  const auto queued = send("stays");
  const auto held = send("stays");
  const auto misdirected = send("moved");
  metadata::PartitionChangeRecord change;
  change.id = {moved, 0};
  change.leader = NodeId(2);
  broker.Apply({change});
  broker.machine.RunFor(journal::kHungAfter - absl::Seconds(1));
  CHECK_FALSE(held->has_value());
  broker.machine.RunFor(absl::Seconds(2));
  CHECK(error_of(held) == wire::kKafkaStorageError);
  CHECK(error_of(misdirected) == wire::kNotLeaderOrFollower);
  CHECK(error_of(send("moved")) == wire::kNotLeaderOrFollower);
  CHECK(broker.machine.journal->Directories().front().status.message() == "a write hangs");

  disk->Resume();
  broker.machine.Run();
  CHECK(error_of(queued) == wire::kNone);
  CHECK(broker.SendNow("stays", Sent{}.Build()).base_offset == 2);
}

TEST_CASE("deleting a topic deletes its records, and its name can be reused", "[replicas]") {
  OneBroker broker;
  const TopicId old = broker.CreateTopic("orders");
  CHECK(broker.SendNow("orders", Sent{}.Build()).base_offset == 0);
  CHECK(broker.SendNow("orders", Sent{}.Build()).base_offset == 1);
  broker.Apply({metadata::RemoveTopicRecord{old}});
  CHECK(broker.SendNow("orders", Sent{}.Build()).error_code == wire::kUnknownTopicOrPartition);
  broker.CreateTopic("orders");
  CHECK(broker.SendNow("orders", Sent{}.Build()).base_offset == 0);
  broker.machine.Run();
  CHECK(broker.machine.journal->Partitions().size() == 1);
}

TEST_CASE("a broker that restarts deletes the topics that were deleted while it was down", "[replicas]") {
  OneBroker broker;
  const TopicId gone = broker.CreateTopic("gone");
  broker.CreateTopic("kept");
  broker.SendNow("gone", Sent{}.Build());
  broker.SendNow("kept", Sent{}.Build());
  broker.Apply({metadata::RemoveTopicRecord{gone}});
  broker.Crash();  // the broker hasn't handled the deletion yet
  broker.Start();
  broker.machine.RunFor(absl::Seconds(1));  // gives the journal time to remove the deleted topic's log
  CHECK(broker.machine.journal->Partitions().size() == 1);
  CHECK(broker.ReadNow("kept", 0).high_watermark == 1);
}

TEST_CASE("InitProducerId returns COORDINATOR_LOAD_IN_PROGRESS until the controller allocates a block of ids",
          "[replicas]") {
  OneBroker broker;
  broker.controller_answers = false;
  const auto ask = [&](std::optional<std::string> transactional_id = {}) {
    wire::InitProducerIdRequest request;
    request.transactional_id = std::move(transactional_id);
    const auto answer = broker.Ask<wire::InitProducerIdResponse>(
        [&](auto done) { broker.replicas->InitProducerId(broker.context, 5, std::move(request), std::move(done)); });
    broker.machine.Run();
    return answer->value();
  };
  CHECK(ask().error_code == wire::kCoordinatorLoadInProgress);
  broker.controller_answers = true;
  const int asked = broker.blocks_asked;
  const int64_t first = ask().producer_id;
  for (int i = 1; i < 2500; ++i) REQUIRE(ask().error_code == 0);
  CHECK(first == 1000 * (asked + 1));
  CHECK(broker.blocks_asked - asked == 3);
  CHECK(ask("").error_code == wire::kInvalidRequest);
  CHECK(ask("transaction").error_code == wire::kNotCoordinator);
}

TEST_CASE("a stopping broker completes its waiting requests, and accepts no new requests", "[replicas]") {
  OneBroker broker;
  broker.CreateTopic("orders");
  broker.CreateTopic("shared", 1, {NodeId(1), NodeId(2)});
  broker.SendNow("orders", Sent{}.Build());
  const auto waiting = broker.Send("shared", Sent{}.Build());
  const auto reading = broker.Fetch(OneBroker::From("orders", 1));
  broker.machine.Run();
  CHECK_FALSE(waiting->has_value());
  CHECK_FALSE(reading->has_value());
  bool stopped = false;
  broker.replicas->Stop([&] { stopped = true; });
  CHECK(waiting->value().responses.at(0).partition_responses.at(0).error_code == wire::kNotLeaderOrFollower);
  CHECK(reading->has_value());
  broker.machine.Run();
  CHECK(stopped);
  CHECK(broker.SendNow("orders", Sent{}.Build()).error_code == wire::kNotLeaderOrFollower);
  CHECK(broker.ReadNow("orders", 0).error_code == wire::kNotLeaderOrFollower);
}

TEST_CASE("a broker returns a non-retriable error only if it is certain that it still leads the partition",
          "[replicas]") {
  OneBroker broker;
  const PartitionId id{broker.CreateTopic("orders", 1, {NodeId(1), NodeId(2)}), 0};
  broker.CreateTopic("alone");
  const auto errors = [&](const std::string& topic) {
    const auto send = [&](int16_t epoch, int32_t sequence) {
      return broker.SendNow(topic, Sent{.producer = 9, .producer_epoch = epoch, .sequence = sequence}.Build(), 0);
    };
    REQUIRE(send(1, 0).error_code == 0);
    const auto deleted = broker.Delete(topic, 100);
    broker.machine.Run();
    return std::vector<int16_t>{send(1, 7).error_code, send(0, 1).error_code, broker.ReadNow(topic, 100).error_code,
                                deleted->value().topics.at(0).partitions.at(0).error_code};
  };
  const std::vector<int16_t> verdicts = {wire::kOutOfOrderSequenceNumber, wire::kInvalidProducerEpoch,
                                         wire::kOffsetOutOfRange, wire::kOffsetOutOfRange};
  const std::vector<int16_t> retries(verdicts.size(), wire::kNotLeaderOrFollower);
  CHECK(errors("orders") == verdicts);
  SECTION("the broker is cut off from the quorum") {
    broker.has_quorum = false;
    CHECK(errors("orders") == retries);
    CHECK(errors("alone") == verdicts);
  }
  SECTION("the broker resumes after a pause, and its metadata is stale") {
    broker.unapplied_metadata = 1;
    CHECK(errors("orders") == retries);
  }
  SECTION("the metadata names a new leader, but the replica hasn't applied the change yet") {
    broker.Apply({metadata::PartitionChangeRecord{id, {}, NodeId(2), {}, {}}});
    const Sent ahead{.producer = 9, .producer_epoch = 1, .sequence = 7};
    CHECK(broker.SendNow("orders", ahead.Build()).error_code == wire::kNotLeaderOrFollower);
  }
}

TEST_CASE("a broker doesn't keep many mostly refused requests in memory", "[replicas]") {
  OneBroker broker;
  broker.settings["small"].max_message_bytes = 200;
  for (const char* topic : {"orders", "small"}) broker.CreateTopic(topic, 16);
  broker.CreateTopic("followed", 1, {NodeId(2), NodeId(1)});
  // Sends the batches in one frame, to consecutive partitions, and returns the frame.
  const auto send = [&](const std::vector<std::pair<std::string, std::string>>& batches) {
    const auto frame = std::make_shared<std::vector<std::pair<std::string, std::string>>>(batches);
    wire::ProduceRequest request;
    request.acks = 1;
    request.timeout_ms = 1000;
    int32_t index = 0;
    for (const auto& [topic, batch] : *frame) {
      request.topic_data.push_back({topic, Uuid(), {{index++, absl::string_view(batch)}}});
    }
    const auto response = broker.Ask<wire::ProduceResponse>(
        [&](auto done) { broker.replicas->Produce(broker.context, 12, std::move(request), frame, std::move(done)); });
    REQUIRE(broker.machine.executor.RunUntilTrue([&] { return response->has_value(); }, absl::Seconds(5)));
    REQUIRE(response->value().responses.back().partition_responses.at(0).error_code == wire::kNone);
    return std::weak_ptr<const void>(frame);
  };
  const std::vector<std::pair<std::string, std::string>> accepted(16, {"orders", Sent{}.Build()});
  CHECK_FALSE(send(accepted).expired());  // the batches aren't copied

  // The topic "repeated" takes the large batch once, and finds that all others are duplicates.
  broker.CreateTopic("repeated", 1);
  const std::string refuser = GENERATE("unknown", "small", "followed", "repeated");
  const std::string large = Sent{.values = {std::string(1'000'000, 'x')}, .producer = 7}.Build();
  std::vector<std::weak_ptr<const void>> frames(40);
  for (auto& frame : frames) frame = send({{refuser, large}, {"orders", Sent{}.Build()}});
  CHECK(std::ranges::count_if(frames, [](const auto& frame) { return !frame.expired(); }) <= 10);

  // The copying ends when the requests are accepted again.
  const std::string medium = Sent{.values = {std::string(10'000, 'x')}}.Build();
  for (int i = 0; i < 4; ++i) send({16, {"orders", medium}});
  CHECK_FALSE(send(accepted).expired());
}

TEST_CASE("DeleteRecords is refused only if the cleanup policy is compact alone", "[replicas]") {
  OneBroker broker;
  const bool compacts = broker.settings["orders"].compact = GENERATE(false, true);
  const bool deletes = broker.settings["orders"].delete_old = GENERATE(false, true);
  broker.CreateTopic("orders");
  REQUIRE(broker.SendNow("orders", Sent{.key = absl::string_view("key")}.Build()).error_code == wire::kNone);
  const auto response = broker.Delete("orders", 1);
  broker.machine.Run();
  const wire::ErrorCode expected = compacts && !deletes ? wire::kPolicyViolation : wire::kNone;
  CHECK(response->value().topics.at(0).partitions.at(0).error_code == expected);
}

}  // namespace
}  // namespace quorate::broker
