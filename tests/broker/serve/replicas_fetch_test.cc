// Tests the fetches of consumers and followers: which records they return, when they complete, and how sessions work.
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/response_budget.h"
#include "broker/journal/sendable_files.h"
#include "broker/replicas_fixture.h"

namespace quorate::broker {
namespace {

using Strings = std::vector<std::string>;

TEST_CASE("a fetch that finds no records waits until the next record arrives, or until its timeout", "[replicas]") {
  OneBroker broker;
  broker.CreateTopic("orders");
  const auto waiting = broker.Fetch(OneBroker::From("orders", 0));
  broker.machine.RunFor(absl::Milliseconds(100));
  CHECK_FALSE(waiting->has_value());
  broker.Send("orders", Sent{.values = {"a"}}.Build());
  CHECK_FALSE(waiting->has_value());  // the record isn't on disk yet
  broker.machine.Run();
  CHECK(Values(waiting->value().responses.at(0).partitions.at(0).records) == Strings{"a"});

  const auto late = broker.Fetch(OneBroker::From("orders", 1));
  broker.machine.RunFor(absl::Milliseconds(499));
  CHECK_FALSE(late->has_value());
  broker.machine.RunFor(absl::Milliseconds(2));
  CHECK(late->value().responses.at(0).partitions.at(0).high_watermark == 1);
  CHECK(late->value().responses.at(0).partitions.at(0).records.empty());
}

TEST_CASE("a broker with a hung disk redirects consumers, unless it is the only ISR member", "[replicas]") {
  OneBroker broker;
  broker.CreateTopic("shared", 1, {NodeId(1), NodeId(2)});
  broker.CreateTopic("sole");
  wire::FetchRequest request = OneBroker::From("shared", 0);
  request.session_epoch = 0;
  const auto first = broker.Fetch(request);
  broker.machine.RunFor(absl::Milliseconds(600));
  REQUIRE(first->value().responses.at(0).partitions.at(0).error_code == wire::kNone);

  broker.contact->SetRedirectsClients(true);
  request.session_id = first->value().session_id;
  request.session_epoch = 1;
  request.topics.clear();
  CHECK(broker.FetchNow(request).responses.at(0).partitions.at(0).error_code == wire::kNotLeaderOrFollower);
  CHECK(broker.ReadNow("shared", 0).error_code == wire::kNotLeaderOrFollower);
  CHECK(broker.ReadNow("sole", 0).error_code == wire::kNone);
  broker.contact->SetRedirectsClients(false);
  CHECK(broker.ReadNow("shared", 0).error_code == wire::kNone);
}

TEST_CASE("a fetch waits for as many bytes as it asks for", "[replicas]") {
  OneBroker broker;
  broker.CreateTopic("orders", 2);
  wire::FetchRequest request = OneBroker::From("orders", 0);
  request.topics.at(0).partitions.push_back(request.topics.at(0).partitions.at(0));
  request.topics.at(0).partitions.at(1).partition = 1;
  request.min_bytes = 250;
  const auto waiting = broker.Fetch(request);
  const std::string hundred(100, 'x');
  broker.SendNow("orders", Sent{.values = {hundred}}.Build(), -1, 0);
  CHECK_FALSE(waiting->has_value());
  broker.SendNow("orders", Sent{.values = {hundred}}.Build(), -1, 1);
  const auto& partitions = waiting->value().responses.at(0).partitions;
  CHECK(Values(partitions.at(0).records) == Strings{hundred});
  CHECK(Values(partitions.at(1).records) == Strings{hundred});
}

TEST_CASE("a fetch that is below min bytes completes when more records arrive in the same partition", "[replicas]") {
  OneBroker broker;
  SECTION("from memory") {}
  SECTION("from the disk") {
    broker.Stop();
    broker.machine.options.create = false;
    broker.machine.options.tail_bytes = 0;
    broker.Start();
  }
  broker.CreateTopic("orders");
  const std::string hundred(100, 'x');
  wire::FetchRequest request = OneBroker::From("orders", 0);
  request.min_bytes = 450;
  request.session_epoch = 0;
  // Round 0 sends a full fetch request, which opens a session. Round 1 sends an incremental request.
  for (int round = 0; round < 2; ++round) {
    broker.SendNow("orders", Sent{.values = {hundred}}.Build());
    const auto waiting = broker.Fetch(request);
    broker.machine.Run();
    broker.SendNow("orders", Sent{.values = {hundred}}.Build());
    CHECK_FALSE(waiting->has_value());
    broker.SendNow("orders", Sent{.values = {hundred}}.Build());
    REQUIRE(waiting->has_value());
    CHECK(Values(waiting->value().responses.at(0).partitions.at(0).records) == Strings(3, hundred));
    request.session_id = waiting->value().session_id;
    request.session_epoch = 1;
    request.topics.at(0).partitions.at(0).fetch_offset = 3;
  }
}

TEST_CASE("records that don't fit into a response still count toward min bytes", "[replicas]") {
  OneBroker broker;
  broker.CreateTopic("orders", 2);
  for (int i = 0; i < 5; ++i) broker.SendNow("orders", Sent{.values = {std::string(300, 'x')}}.Build());
  wire::FetchRequest request = OneBroker::From("orders", 0);
  request.topics.at(0).partitions.push_back(OneBroker::From("orders", 0, 1).topics.at(0).partitions.at(0));
  request.min_bytes = 1000;
  int32_t& partition_max_bytes = request.topics.at(0).partitions.at(0).partition_max_bytes;
  SECTION("at the partition's limit") { partition_max_bytes = 1000; }
  SECTION("at the response's limit") { request.max_bytes = 900; }
  SECTION("when every requested partition is at its limit") {
    partition_max_bytes = 800;
    request.topics.at(0).partitions.pop_back();
  }
  CHECK(Values(broker.FetchNow(request).responses.at(0).partitions.at(0).records).size() == 2);
}

TEST_CASE("when the memory budget for responses is used up, responses shrink and partitions take turns", "[replicas]") {
  ReplicasOptions options;
  options.response_budget = std::make_shared<ResponseBudget>(4U << 20, 0);
  OneBroker broker(options);
  broker.CreateTopic("orders", 2);
  for (int i = 0; i < 8; ++i) broker.SendNow("orders", Sent{.values = {std::string(50'000, 'x')}}.Build(), -1, i % 2);
  broker.machine.RunFor(absl::Seconds(30));  // lets the batches move from the write-ahead log into segments
  wire::FetchRequest request = OneBroker::From("orders", 0);
  request.topics.at(0).partitions.push_back(OneBroker::From("orders", 0, 1).topics.at(0).partitions.at(0));
  request.min_bytes = 1 << 20;
  const auto parked = broker.Fetch(request);
  broker.machine.Run();
  CHECK(options.response_budget->used() > 400'000);
  broker.machine.RunFor(absl::Seconds(1));
  CHECK(Values(parked->value().responses.at(0).partitions.at(1).records).size() == 4);
  CHECK(options.response_budget->used() == 0);

  ResponseBudget::Charge stalled(options.response_budget);
  stalled.Set(4U << 20);
  request.session_epoch = 0;
  for (int32_t turn = 0; turn < 2; ++turn) {
    const wire::FetchResponse response = broker.FetchNow(request);
    for (const OneBroker::FetchPart& part : response.responses.at(0).partitions) {
      CHECK(Values(part.records).size() == (part.partition_index == turn ? 1U : 0U));
    }
    request.session_id = response.session_id;
    request.session_epoch = 1;
  }
}

TEST_CASE("a file counts against the response budget's file limit until its pin is released", "[replicas]") {
  const auto budget = std::make_shared<ResponseBudget>(1U << 20, 1);
  const auto file = std::make_shared<int>();
  std::shared_ptr<const void> pinned = budget->PinFile(file);
  CHECK(file.use_count() == 2);
  CHECK(budget->PinFile(file) == nullptr);
  pinned.reset();
  CHECK(budget->PinFile(file) != nullptr);
}

TEST_CASE("a leader sends a consumer to the in-sync follower in its rack", "[replicas]") {
  ReplicasOptions options;
  SECTION("with rack-aware reads") { options.rack_aware_reads = true; }
  SECTION("without rack-aware reads") {}
  OneBroker broker(options);
  BrokerInfo third;
  third.id = NodeId(3);
  third.epoch = BrokerEpoch(3);
  third.endpoints = {{{"PLAINTEXT", "three.example", 9092}, SecurityProtocol::kPlaintext}};
  third.fenced = false;
  third.rack = "east";
  broker.Apply({metadata::RegisterBrokerRecord{third}});
  broker.CreateTopic("orders", 1, {NodeId(1), NodeId(3)});
  const auto preferred = [&](const std::string& rack) {
    wire::FetchRequest request = OneBroker::From("orders", 0);
    request.rack_id = rack;
    const auto response = broker.Fetch(request);
    broker.machine.Run();
    // A redirect arrives at once. If the fetch is still waiting for records, the leader has not redirected it.
    return response->has_value() ? response->value().responses.at(0).partitions.at(0).preferred_read_replica : -1;
  };
  CHECK(preferred("east") == -1);  // the follower hasn't fetched yet, so its offsets are unknown
  wire::FetchRequest follow = OneBroker::From("orders", 0);
  follow.replica_id = 3;
  follow.topics.at(0).partitions.at(0).log_start_offset = 0;
  broker.Fetch(follow);
  broker.machine.Run();
  CHECK(preferred("east") == (options.rack_aware_reads ? 3 : -1));
  CHECK(preferred("west") == -1);
  CHECK(preferred("") == -1);
}

TEST_CASE("a fetch response holds whole batches, and only its first batch may exceed the size limits", "[replicas]") {
  OneBroker broker;
  broker.CreateTopic("orders", 2);
  const std::string value(300, 'x');
  for (int i = 0; i < 3; ++i) broker.SendNow("orders", Sent{.values = {value}}.Build(), -1, 0);
  for (int i = 0; i < 3; ++i) broker.SendNow("orders", Sent{.values = {value}}.Build(), -1, 1);
  wire::FetchRequest request = OneBroker::From("orders", 0);
  request.topics.at(0).partitions.push_back(request.topics.at(0).partitions.at(0));
  request.topics.at(0).partitions.at(1).partition = 1;
  const auto counts = [&](int32_t max_bytes, int32_t partition_max_bytes) {
    request.max_bytes = max_bytes;
    for (auto& partition : request.topics.at(0).partitions) partition.partition_max_bytes = partition_max_bytes;
    const wire::FetchResponse response = broker.FetchNow(request);
    return std::make_pair(Values(response.responses.at(0).partitions.at(0).records).size(),
                          Values(response.responses.at(0).partitions.at(1).records).size());
  };
  CHECK(counts(0, 0) == std::pair<size_t, size_t>{1, 0});
  CHECK(counts(1 << 20, 0) == std::pair<size_t, size_t>{1, 0});
  CHECK(counts(800, 1 << 20) == std::pair<size_t, size_t>{2, 0});
  CHECK(counts(1600, 1 << 20) == std::pair<size_t, size_t>{3, 1});
  CHECK(counts(1 << 20, 800) == std::pair<size_t, size_t>{2, 2});
}

TEST_CASE("a fetch returns errors at once, but keeps waiting if it lists both an unknown and a valid partition",
          "[replicas]") {
  OneBroker broker;
  broker.CreateTopic("orders");
  broker.CreateTopic("elsewhere", 1, {NodeId(2)});
  broker.SendNow("orders", Sent{}.Build());
  CHECK(broker.ReadNow("orders", 2).error_code == wire::kOffsetOutOfRange);
  CHECK(broker.ReadNow("orders", -1).error_code == wire::kOffsetOutOfRange);
  CHECK(broker.ReadNow("elsewhere", 0).error_code == wire::kNotLeaderOrFollower);
  CHECK(broker.ReadNow("nothing", 0).error_code == wire::kUnknownTopicOrPartition);
  wire::FetchRequest by_id = OneBroker::From("", 0);
  by_id.topics.at(0).topic_id = Uuid(1, 2);
  CHECK(broker.FetchNow(by_id, 13).responses.at(0).partitions.at(0).error_code == wire::kUnknownTopicId);
  wire::FetchRequest stale = OneBroker::From("orders", 0);
  stale.topics.at(0).partitions.at(0).current_leader_epoch = 3;
  CHECK(broker.FetchNow(stale).responses.at(0).partitions.at(0).error_code == wire::kUnknownLeaderEpoch);

  wire::FetchRequest both = OneBroker::From("nothing", 0);
  both.topics.push_back(OneBroker::From("orders", 1).topics.at(0));
  const auto waiting = broker.Fetch(both);
  broker.machine.RunFor(absl::Milliseconds(499));
  CHECK_FALSE(waiting->has_value());
  broker.machine.RunFor(absl::Milliseconds(2));
  CHECK(waiting->value().responses.at(0).partitions.at(0).error_code == wire::kUnknownTopicOrPartition);
}

TEST_CASE("a consumer whose log has diverged is told the diverging epoch", "[replicas]") {
  OneBroker broker;
  const TopicId id = broker.CreateTopic("orders");
  broker.SendNow("orders", Sent{.values = {"a", "b"}}.Build());
  metadata::PartitionChangeRecord again;
  again.id = {id, 0};
  again.leader = NodeId(1);
  broker.Apply({again});
  broker.machine.Run();
  broker.SendNow("orders", Sent{.values = {"c"}}.Build());
  wire::FetchRequest request = OneBroker::From("orders", 3);
  request.topics.at(0).partitions.at(0).last_fetched_epoch = 0;
  const OneBroker::FetchPart part = broker.FetchNow(request).responses.at(0).partitions.at(0);
  CHECK(part.error_code == 0);
  CHECK(part.records.empty());
  CHECK(part.diverging_epoch == wire::FetchResponse::EpochEndOffset{0, 2});
  CHECK(part.last_stable_offset == 3);
}

TEST_CASE("a waiting fetch completes when its topic is deleted", "[replicas]") {
  OneBroker broker;
  const TopicId id = broker.CreateTopic("orders");
  const auto waiting = broker.Fetch(OneBroker::From("orders", 0));
  broker.machine.Run();
  broker.Apply({metadata::RemoveTopicRecord{id}});
  broker.machine.Run();
  CHECK(waiting->value().responses.at(0).partitions.at(0).error_code == wire::kUnknownTopicOrPartition);
}

TEST_CASE("records that were evicted from memory are read from the disk", "[replicas]") {
  OneBroker broker;
  broker.CreateTopic("orders");
  Strings sent;
  for (int i = 0; i < 200; ++i) {
    sent.push_back(absl::StrCat(i, std::string(1000, 'x')));
    REQUIRE(broker.SendNow("orders", Sent{.values = {sent.back()}}.Build()).error_code == 0);
    if (i % 50 == 49) broker.machine.RunFor(absl::Seconds(30));  // the journal writes the batches into a segment
  }
  Strings read;
  while (read.size() < sent.size()) {
    const OneBroker::FetchPart part = broker.ReadNow("orders", static_cast<int64_t>(read.size()));
    REQUIRE(part.error_code == 0);
    const Strings values = Values(part.records);
    REQUIRE_FALSE(values.empty());
    read.insert(read.end(), values.begin(), values.end());
  }
  CHECK(read == sent);
}

void RestartWithoutCache(OneBroker& broker, FileSystem* files) {
  broker.Stop();
  broker.machine.options.create = false;
  broker.machine.options.tail_bytes = 0;
  broker.machine.options.files = files;
  broker.Start();
}

// Gives the journal's readers a separate executor, so that a disk read stays queued until the test runs `reads`.
struct QueuedReads final : ExecutorFactory {
  std::unique_ptr<Executor> MakeSerial(absl::string_view name) override {
    return name == "quorate-read" ? readers.MakeSerial(name) : others->MakeSerial(name);
  }

  testing::ManualClock clock;
  testing::ManualExecutor reads{&clock};
  testing::ManualExecutorFactory readers{&reads};
  ExecutorFactory* others = nullptr;
};

TEST_CASE("a queued disk read fails with OFFSET_OUT_OF_RANGE only if the broker still leads", "[replicas]") {
  QueuedReads queued;  // outlives the broker's executors
  OneBroker broker;
  const TopicId id = broker.CreateTopic("orders");
  for (int i = 0; i < 3; ++i) broker.SendNow("orders", Sent{}.Build());
  queued.others = &broker.machine.executors;
  broker.machine.options.executors = &queued;
  RestartWithoutCache(broker, &broker.machine.files);
  const auto run_all = [&] {
    broker.machine.Run();
    while (queued.reads.RunUntilIdle() > 0) broker.machine.Run();
  };
  broker.Fetch(OneBroker::From("orders", 1));  // opens the log
  run_all();
  const auto fetched = broker.Fetch(OneBroker::From("orders", 1));
  broker.machine.Run();
  REQUIRE_FALSE(fetched->has_value());
  const auto error = [&] {
    run_all();
    return fetched->value().responses.at(0).partitions.at(0).error_code;
  };

  SECTION("the records are deleted") {
    broker.Delete("orders", 2);
    CHECK(error() == wire::kOffsetOutOfRange);
  }
  SECTION("the topic is deleted") {
    broker.Apply({metadata::RemoveTopicRecord{id}});
    CHECK(error() == wire::kUnknownTopicOrPartition);
  }
  SECTION("the replica moves to another broker") {
    metadata::PartitionChangeRecord moved;
    moved.id = {id, 0};
    moved.replicas = moved.isr = ReplicaList{NodeId(2)};
    moved.leader = NodeId(2);
    broker.Apply({moved});
    broker.machine.journal->Remove({id.value(), 0}, [](const absl::Status& /*status*/) {});
    CHECK(error() == wire::kNotLeaderOrFollower);
  }
}

TEST_CASE("a fetch reads a range of a segment file once, however many batches the range has", "[replicas]") {
  const int files_max = GENERATE(0, 1);
  const bool is_committed = GENERATE(false, true);
  ReplicasOptions options;
  options.response_budget = std::make_shared<ResponseBudget>(64U << 20, files_max);
  std::optional<journal::SendableFiles> sendable;  // outlives the broker's files
  OneBroker broker(options);
  RestartWithoutCache(broker, &sendable.emplace(&broker.machine.files));
  broker.CreateTopic("orders");
  Strings sent;
  while (sent.size() < 100) broker.SendNow("orders", Sent{.values = {sent.emplace_back("value")}}.Build());
  broker.machine.RunFor(absl::Seconds(30));  // the journal writes the batches into a segment
  wire::FetchRequest request = OneBroker::From("orders", 0);
  request.isolation_level = is_committed ? 1 : 0;
  request.min_bytes = 100;
  broker.FetchNow(request);  // the broker uses sendfile for small batches only on a repeated read

  const uint64_t reads = broker.machine.files.CountOf(testing::FileCall::kRead);
  const wire::FetchResponse response = broker.FetchNow(request);
  CHECK(broker.machine.files.CountOf(testing::FileCall::kRead) - reads <= 3);
  const wire::Records& records = response.responses.at(0).partitions.at(0).records;
  REQUIRE(records.size() == 1);
  CHECK((records[0].file != nullptr) == (files_max > 0));
  CHECK(records[0].memory.empty() == (files_max > 0));
  CHECK(Values(records) == sent);
}

TEST_CASE("a response doesn't hold on to a read buffer that is much larger than the returned records", "[replicas]") {
  const size_t first_bytes = GENERATE(as<size_t>{}, 1000, 70'000);
  ReplicasOptions options;
  options.response_budget = std::make_shared<ResponseBudget>(64U << 20, 0);
  std::optional<journal::SendableFiles> sendable;  // outlives the broker's files
  OneBroker broker(options);
  RestartWithoutCache(broker, &sendable.emplace(&broker.machine.files));
  broker.CreateTopic("orders");
  for (const size_t bytes : {first_bytes, size_t{600'000}}) {
    REQUIRE(broker.SendNow("orders", Sent{.values = {std::string(bytes, 'x')}}.Build()).error_code == 0);
  }
  broker.machine.RunFor(absl::Seconds(30));  // the journal writes the batches into a segment
  wire::FetchRequest request = OneBroker::From("orders", 0);
  request.topics.at(0).partitions.at(0).partition_max_bytes = 500'000;
  const wire::FetchResponse response = broker.FetchNow(request);
  const wire::Records& records = response.responses.at(0).partitions.at(0).records;
  REQUIRE(Values(records).size() == 1);
  CHECK(static_cast<const std::string*>(records.at(0).owner.get())->capacity() < 2 * first_bytes);
}

// Restarts the broker without a cache, and stores one record of each size in a partition of its own. Returns a request
// for all of these partitions.
wire::FetchRequest FetchOfColdRecords(OneBroker& broker, const std::vector<size_t>& sizes) {
  RestartWithoutCache(broker, &broker.machine.files);
  broker.CreateTopic("orders", static_cast<int>(sizes.size()));
  wire::FetchRequest request = OneBroker::From("orders", 0);
  auto& partitions = request.topics.at(0).partitions;
  partitions.clear();
  for (const size_t size : sizes) {
    const auto partition = static_cast<int>(partitions.size());
    broker.SendNow("orders", Sent{.values = {std::string(size, 'x')}}.Build(), -1, partition);
    partitions.push_back(OneBroker::From("orders", 0, partition).topics.at(0).partitions.at(0));
  }
  return request;
}

std::vector<int> PartitionsWithRecords(const wire::FetchResponse& response) {
  std::vector<int> served;
  for (const auto& partition : response.responses.at(0).partitions) {
    if (!partition.records.empty()) served.push_back(partition.partition_index);
  }
  return served;
}

TEST_CASE("a fetch stops reading from the disk when batches don't fit, and later fetches get the rest", "[replicas]") {
  constexpr int kPartitions = 50;
  OneBroker broker;
  wire::FetchRequest request = FetchOfColdRecords(broker, std::vector<size_t>(kPartitions, 10'000));
  auto& partitions = request.topics.at(0).partitions;
  request.max_bytes = 15'000;
  SECTION("the response is nearly full") {}
  SECTION("the batches exceed the partitions' limit") {
    for (auto& partition : partitions) partition.partition_max_bytes = 1000;
  }
  const auto all = partitions;
  request.session_epoch = 0;
  for (int expected = 0; expected < kPartitions; ++expected) {
    const uint64_t reads = broker.machine.files.CountOf(testing::FileCall::kRead);
    const wire::FetchResponse response = broker.FetchNow(request);
    CHECK(broker.machine.files.CountOf(testing::FileCall::kRead) - reads <= 4);
    const std::vector<int> served = PartitionsWithRecords(response);
    REQUIRE(served == std::vector<int>{expected});
    request.session_id = response.session_id;
    ++request.session_epoch;
    partitions = {all.at(static_cast<size_t>(expected))};
    partitions.at(0).fetch_offset = 1;
  }
}

TEST_CASE("a batch larger than partition_max_bytes doesn't keep other partitions out of the response", "[replicas]") {
  OneBroker broker;
  wire::FetchRequest request = FetchOfColdRecords(broker, {100, 10'000, 100, 100});
  auto& partitions = request.topics.at(0).partitions;
  for (auto& partition : partitions) partition.partition_max_bytes = 1000;
  const wire::FetchResponse response = broker.FetchNow(request);
  const std::vector<int> served = PartitionsWithRecords(response);
  CHECK(served == std::vector<int>{0, 2, 3});
}

TEST_CASE("a batch larger than partition_max_bytes is read in vain only once, with or without a session",
          "[replicas]") {
  constexpr int kPartitions = 20;
  const bool has_session = GENERATE(false, true);
  OneBroker broker;
  wire::FetchRequest request = FetchOfColdRecords(broker, std::vector<size_t>(kPartitions, 10'000));
  auto& partitions = request.topics.at(0).partitions;
  for (auto& partition : partitions) partition.partition_max_bytes = 1000;
  if (has_session) request.session_epoch = 0;
  for (int expected = 0; expected < kPartitions; ++expected) {
    const uint64_t reads = broker.machine.files.CountOf(testing::FileCall::kRead);
    const wire::FetchResponse response = broker.FetchNow(request);
    // The broker learns a batch's size by reading the batch, and each fetch may read only a few batches in vain. So the
    // first three fetches need extra reads.
    const uint64_t reads_max = expected < 3 ? kPartitions : 2;
    CHECK(broker.machine.files.CountOf(testing::FileCall::kRead) - reads <= reads_max);
    const std::vector<int> served = PartitionsWithRecords(response);
    REQUIRE(served == std::vector<int>{expected});
    partitions.at(static_cast<size_t>(expected)).fetch_offset = 1;
    request.session_id = response.session_id;
    if (has_session) ++request.session_epoch;
  }
}

TEST_CASE("a waiting fetch keeps its oversized first batch when the partition grows", "[replicas]") {
  OneBroker broker;
  broker.CreateTopic("orders", 2);
  const std::string large(2000, 'x');
  broker.SendNow("orders", Sent{.values = {large}}.Build());
  wire::FetchRequest request = OneBroker::From("orders", 0);
  request.topics.at(0).partitions.at(0).partition_max_bytes = 1000;
  request.topics.at(0).partitions.push_back(OneBroker::From("orders", 0, 1).topics.at(0).partitions.at(0));
  request.min_bytes = 100'000;
  const auto waiting = broker.Fetch(request);
  broker.SendNow("orders", Sent{.values = {"other"}}.Build(), -1, 1);
  broker.SendNow("orders", Sent{.values = {"next"}}.Build());
  broker.machine.RunFor(absl::Seconds(1));
  const auto& partitions = waiting->value().responses.at(0).partitions;
  CHECK(Values(partitions.at(0).records) == Strings{large});
  CHECK(Values(partitions.at(1).records) == Strings{"other"});
}

// ---- Sessions ----

struct Session {
  explicit Session(OneBroker* at) : broker(at) {
    wire::FetchRequest request = OneBroker::From("a", 0);
    request.topics.push_back(OneBroker::From("b", 0).topics.at(0));
    request.max_wait_ms = 0;
    request.session_epoch = 0;
    const wire::FetchResponse response = broker->FetchNow(request);
    id = response.session_id;
    CHECK(id != 0);
    CHECK(response.responses.size() == 2);
  }
  wire::FetchRequest Next(std::vector<wire::FetchRequest::FetchTopic> topics = {}, int32_t wait_ms = 0) {
    wire::FetchRequest request;
    request.session_id = id;
    request.session_epoch = ++epoch;
    request.max_wait_ms = wait_ms;
    request.min_bytes = 1;
    request.topics = std::move(topics);
    return request;
  }
  OneBroker* broker;
  int32_t id = 0;
  int32_t epoch = 0;
};

TEST_CASE("in a fetch session, the client lists its partitions once, and responses hold only changes", "[replicas]") {
  OneBroker broker;
  broker.CreateTopic("a");
  broker.CreateTopic("b");
  Session session(&broker);
  CHECK(broker.FetchNow(session.Next()).responses.empty());
  broker.SendNow("b", Sent{.values = {"1"}}.Build());
  wire::FetchResponse response = broker.FetchNow(session.Next());
  REQUIRE(response.responses.size() == 1);
  CHECK(response.responses.at(0).topic == "b");
  CHECK(response.session_id == session.id);
  // The client hasn't advanced its fetch offset, so it gets the record again.
  CHECK(Values(broker.FetchNow(session.Next()).responses.at(0).partitions.at(0).records) == Strings{"1"});
  CHECK(broker.FetchNow(session.Next({OneBroker::From("b", 1).topics.at(0)})).responses.empty());

  const auto waiting = broker.Fetch(session.Next({}, 500));
  broker.machine.Run();
  CHECK_FALSE(waiting->has_value());
  broker.SendNow("a", Sent{.values = {"2"}}.Build());
  CHECK(waiting->value().responses.at(0).topic == "a");
}

TEST_CASE("an acknowledged record can be fetched at once, even in a session and without waiting", "[replicas]") {
  std::string batch = Sent{.values = {"1"}}.Build();
  OneBroker broker;
  broker.CreateTopic("a");
  broker.CreateTopic("b");
  Session session(&broker);
  CHECK(broker.FetchNow(session.Next()).responses.empty());
  wire::ProduceRequest request;
  request.acks = -1;
  request.timeout_ms = 1000;
  request.topic_data.push_back({"b", Uuid(), {{0, absl::string_view(batch)}}});
  std::optional<wire::FetchResponse> read;
  broker.replicas->Produce(broker.context, 12, std::move(request), nullptr, [&](const wire::ProduceResponse&) {
    broker.replicas->Fetch(broker.context, 12, session.Next(),
                           [&](wire::FetchResponse response) { read = std::move(response); });
  });
  broker.machine.Run();
  REQUIRE(read.has_value());
  REQUIRE(read->responses.size() == 1);
  CHECK(Values(read->responses.at(0).partitions.at(0).records) == Strings{"1"});
}

TEST_CASE("a session's next fetch replaces its waiting fetch", "[replicas]") {
  OneBroker broker;
  broker.CreateTopic("a");
  broker.CreateTopic("b");
  Session session(&broker);
  const auto waiting = broker.Fetch(session.Next({}, 500));
  broker.machine.Run();
  CHECK_FALSE(waiting->has_value());
  const auto next = broker.Fetch(session.Next({}, 500));
  CHECK(waiting->has_value());
  CHECK((*waiting)->responses.empty());
  broker.SendNow("a", Sent{.values = {"x"}}.Build());
  CHECK(Values(next->value().responses.at(0).partitions.at(0).records) == Strings{"x"});
}

TEST_CASE("a fetch session accepts only its next epoch, and ends when its last partition is removed", "[replicas]") {
  OneBroker broker;
  broker.CreateTopic("a");
  broker.CreateTopic("b");
  Session session(&broker);
  wire::FetchRequest wrong = session.Next();
  wrong.session_epoch = 7;
  CHECK(broker.FetchNow(wrong).error_code == wire::kInvalidFetchSessionEpoch);
  session.epoch = 0;
  wire::FetchRequest by_id = session.Next();
  CHECK(broker.FetchNow(by_id, 13).error_code == wire::kFetchSessionTopicIdError);
  session.epoch = 0;
  wire::FetchRequest forget = session.Next();
  forget.forgotten_topics_data.push_back({"a", Uuid(), {0}});
  CHECK(broker.FetchNow(forget).session_id == session.id);
  forget = session.Next();
  forget.forgotten_topics_data.push_back({"b", Uuid(), {0}});
  CHECK(broker.FetchNow(forget).session_id == 0);
  CHECK(broker.FetchNow(session.Next()).error_code == wire::kFetchSessionIdNotFound);
}

int32_t OpenSession(OneBroker& broker, int32_t replica_id) {
  wire::FetchRequest request = OneBroker::From("a", 0);
  request.max_wait_ms = 0;
  request.session_epoch = 0;
  request.replica_id = replica_id;
  return broker.FetchNow(request).session_id;
}

int16_t ContinueSession(OneBroker& broker, int32_t id) {
  wire::FetchRequest request;
  request.session_id = id;
  request.session_epoch = 1;
  return broker.FetchNow(request).error_code;
}

TEST_CASE("the fetch session cache is bounded, and a follower's session evicts a consumer's", "[replicas]") {
  ReplicasOptions options;
  options.fetch_sessions_max = 2;
  OneBroker broker(options);
  broker.CreateTopic("a", 1, {NodeId(1), NodeId(2), NodeId(3)});
  constexpr int32_t kConsumer = -1;
  const int32_t first = OpenSession(broker, kConsumer);
  CHECK(first != 0);
  CHECK(OpenSession(broker, 2) != 0);
  CHECK(OpenSession(broker, kConsumer) == 0);
  CHECK(OpenSession(broker, 3) != 0);
  CHECK(ContinueSession(broker, first) == wire::kFetchSessionIdNotFound);
  broker.machine.RunFor(absl::Minutes(2));
  CHECK(OpenSession(broker, kConsumer) != 0);
}

TEST_CASE("a follower's new session closes its previous session, so that delayed requests can't report stale offsets",
          "[replicas]") {
  OneBroker broker;
  broker.CreateTopic("a", 1, {NodeId(1), NodeId(2), NodeId(3)});
  const int32_t old = OpenSession(broker, 2);
  const int32_t of_another = OpenSession(broker, 3);
  const int32_t current = OpenSession(broker, 2);
  CHECK(ContinueSession(broker, old) == wire::kFetchSessionIdNotFound);
  CHECK(ContinueSession(broker, of_another) == wire::kNone);
  CHECK(ContinueSession(broker, current) == wire::kNone);
}

// ---- Followers ----

TEST_CASE("a follower fetches uncommitted records, and its next fetch commits them", "[replicas]") {
  OneBroker broker;
  broker.CreateTopic("orders", 1, {NodeId(1), NodeId(2)});
  const auto produced = broker.Send("orders", Sent{.values = {"a"}}.Build());
  broker.machine.Run();
  CHECK_FALSE(produced->has_value());
  const auto follow = [&](int64_t offset, int32_t session, int32_t epoch, int32_t wait_ms) {
    wire::FetchRequest request = OneBroker::From("orders", offset);
    request.replica_id = 2;
    request.max_wait_ms = wait_ms;
    request.session_id = session;
    request.session_epoch = epoch;
    return broker.Fetch(request);
  };
  const auto first = follow(0, 0, 0, 0);
  broker.machine.Run();
  const wire::FetchResponse response = **first;
  CHECK(Values(response.responses.at(0).partitions.at(0).records) == Strings{"a"});
  CHECK(broker.ReadNow("orders", 0).records.empty());

  const auto second = follow(1, response.session_id, 1, 500);
  CHECK(produced->value().responses.at(0).partition_responses.at(0).error_code == 0);
  // The follower learns the new high watermark immediately, because consumers may read from followers.
  CHECK(second->value().responses.at(0).partitions.at(0).high_watermark == 1);
  CHECK(Values(broker.ReadNow("orders", 0).records) == Strings{"a"});
}

// Broker 2 follows four partitions in one fetch session, which at first lists only partition 0.
struct FollowerSession {
  FollowerSession() {
    topic = one.CreateTopic("orders", 4, {NodeId(1), NodeId(2)});
    wire::FetchRequest first = Naming(0, 0);
    first.max_wait_ms = 0;
    id = one.FetchNow(std::move(first)).session_id;
    REQUIRE(id != 0);
  }
  wire::FetchRequest Naming(int partition, int64_t offset) {
    wire::FetchRequest request = OneBroker::From("orders", offset, partition);
    request.replica_id = 2;
    request.session_id = id;
    request.session_epoch = epoch++;
    return request;
  }
  // Writes a record with acks=0, so only broker 1 has it.
  void Write(int partition) {
    wire::BatchBuilder batch({});
    batch.Add({.timestamp = absl::ToUnixMillis(one.machine.clock.WallNow()), .value = "first"});
    REQUIRE(one.SendNow("orders", batch.Build(), /*acks=*/0, partition).error_code == 0);
  }
  int64_t HighWatermark(int partition) {
    wire::FetchRequest request = OneBroker::From("orders", 0, partition);
    request.max_wait_ms = 0;
    return one.FetchNow(std::move(request)).responses.at(0).partitions.at(0).high_watermark;
  }

  OneBroker one;
  TopicId topic;
  int32_t id = 0;
  int32_t epoch = 0;
};

TEST_CASE("A follower's queued fetch advances the high watermark, even if a newer fetch replaces it") {
  FollowerSession s;
  s.Write(2);
  (void)s.one.Fetch(s.Naming(1, 0));  // keeps the session busy until partition 1's log is open
  (void)s.one.Fetch(s.Naming(2, 1));
  (void)s.one.Fetch(s.Naming(3, 0));
  s.one.machine.Run();
  CHECK(s.HighWatermark(2) == 1);
}

TEST_CASE("A session ends when too many of its fetches wait for the disk") {
  FollowerSession s;
  const auto first = s.one.Fetch(s.Naming(1, 0));  // keeps the session busy until partition 1's log is open
  for (int i = 0; i < 100; ++i) (void)s.one.Fetch(s.Naming(2, 0));
  CHECK(first->has_value());
  const auto last = s.one.Fetch(s.Naming(2, 0));
  REQUIRE(last->has_value());
  CHECK(last->value().error_code == wire::kFetchSessionIdNotFound);
}

TEST_CASE("If a follower fetches with a newer leader epoch, the leader uses its offset after learning that epoch") {
  FollowerSession s;
  s.Write(0);
  wire::FetchRequest early = s.Naming(0, 1);
  early.topics[0].partitions[0].current_leader_epoch = 1;
  (void)s.one.Fetch(std::move(early));
  metadata::PartitionChangeRecord change;
  change.id = {s.topic, 0};
  change.leader = NodeId(1);
  s.one.Apply({change});
  s.one.machine.Run();
  (void)s.one.Fetch(s.Naming(1, 0));
  s.one.machine.Run();
  CHECK(s.HighWatermark(0) == 1);
}

}  // namespace
}  // namespace quorate::broker
