// Tests offset lookups by time and by leader epoch, DeleteRecords, retention and compaction.
#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/replicas_fixture.h"
#include "support/little_memory.h"

namespace quorate::broker {
namespace {

using Offsets = wire::ListOffsetsResponse::ListOffsetsPartitionResponse;

constexpr int64_t kNow = 1'577'836'800'000;  // the start time of the virtual clock

TEST_CASE("offsets are found by timestamp in both compressed and uncompressed batches", "[replicas]") {
  OneBroker broker;
  broker.CreateTopic("orders");
  const auto codec = GENERATE(wire::Compression::kNone, wire::Compression::kLz4);
  for (const int64_t seconds : {10, 20, 20, 15}) {
    broker.SendNow("orders",
                   Sent{.values = {"a", "b"}, .timestamp = kNow + 1000 * seconds, .compression = codec}.Build());
  }
  const auto at = [&](int64_t time) {
    const Offsets found = broker.OffsetNow("orders", time);
    CHECK(found.error_code == 0);
    return std::make_pair(found.offset, found.timestamp);
  };
  CHECK(at(0) == std::pair<int64_t, int64_t>{0, kNow + 10'000});
  CHECK(at(kNow + 10'001) == std::pair<int64_t, int64_t>{2, kNow + 20'000});
  CHECK(at(kNow + 20'001) == std::pair<int64_t, int64_t>{-1, -1});
  CHECK(at(-1) == std::pair<int64_t, int64_t>{8, -1});
  CHECK(at(-2) == std::pair<int64_t, int64_t>{0, -1});
  CHECK(at(-3) == std::pair<int64_t, int64_t>{2, kNow + 20'000});
  CHECK(at(-4) == std::pair<int64_t, int64_t>{0, -1});
  CHECK(at(-5) == std::pair<int64_t, int64_t>{-1, -1});
  CHECK(at(-6) == std::pair<int64_t, int64_t>{-1, -1});
}

TEST_CASE("invalid ListOffsets requests are refused", "[replicas]") {
  OneBroker broker;
  broker.CreateTopic("orders");
  CHECK(broker.OffsetNow("orders", -7).error_code == wire::kUnsupportedVersion);
  CHECK(broker.OffsetNow("orders", -3, 6).error_code == wire::kUnsupportedVersion);
  CHECK(broker.OffsetNow("nothing", -1).error_code == wire::kUnknownTopicOrPartition);
  wire::ListOffsetsRequest twice;
  twice.topics.push_back({"orders", {{0, -1, -1}, {0, -1, -2}}});
  const auto answer = broker.Ask<wire::ListOffsetsResponse>(
      [&](auto done) { broker.replicas->ListOffsets(broker.context, 5, std::move(twice), std::move(done)); });
  broker.machine.Run();
  REQUIRE(answer->value().topics.at(0).partitions.size() == 1);
  CHECK(answer->value().topics.at(0).partitions.at(0).error_code == wire::kInvalidRequest);
}

TEST_CASE("ListOffsets returns the log end offset to followers, and the high watermark to consumers", "[replicas]") {
  OneBroker broker;
  broker.CreateTopic("orders", 1, {NodeId(1), NodeId(2)});
  broker.Send("orders", Sent{.values = {"a", "b"}}.Build());
  broker.machine.Run();
  CHECK(broker.OffsetNow("orders", -1).offset == 0);
  CHECK(broker.OffsetNow("orders", -1, 11, 2).offset == 2);
}

// Makes broker 2 fetch from `offset`, which commits the records below `offset`.
void CommitBelow(OneBroker& broker, int64_t offset) {
  wire::FetchRequest request = OneBroker::From("orders", offset);
  request.replica_id = 2;
  request.max_wait_ms = 0;
  REQUIRE(broker.FetchNow(request).responses.at(0).partitions.at(0).error_code == 0);
}

TEST_CASE("a new leader refuses the timestamp lookups that depend on records above its high watermark", "[replicas]") {
  OneBroker broker;
  const TopicId id = broker.CreateTopic("orders", 1, {NodeId(1), NodeId(2)});
  for (const int64_t time : {kNow, kNow + 100}) broker.SendNow("orders", Sent{.timestamp = time}.Build(), /*acks=*/0);
  CommitBelow(broker, 1);
  metadata::PartitionChangeRecord elected;
  elected.id = {id, 0};
  elected.leader = NodeId(1);
  broker.Apply({elected});
  broker.machine.Run();
  REQUIRE(broker.OffsetNow("orders", -1).error_code == wire::kOffsetNotAvailable);

  CHECK(broker.OffsetNow("orders", kNow + 100).error_code == wire::kOffsetNotAvailable);
  CHECK(broker.OffsetNow("orders", kNow + 100, 4).error_code == wire::kLeaderNotAvailable);
  CHECK(broker.OffsetNow("orders", -3).error_code == wire::kOffsetNotAvailable);
  CHECK(broker.OffsetNow("orders", kNow).error_code == 0);
  CHECK(broker.OffsetNow("orders", kNow).offset == 0);
  CHECK(broker.OffsetNow("orders", kNow + 100, 11, /*replica=*/2).error_code == 0);

  CommitBelow(broker, 2);
  CHECK(broker.OffsetNow("orders", kNow + 100).offset == 1);
  CHECK(broker.OffsetNow("orders", -3).offset == 1);
  CHECK(broker.OffsetNow("orders", kNow + 101).error_code == 0);
}

TEST_CASE("MAX_TIMESTAMP reads little of a log whose newest records are uncommitted", "[replicas]") {
  const int64_t segment_bytes = GENERATE(1 << 20, 1 << 30);
  CAPTURE(segment_bytes);
  OneBroker broker;
  broker.settings["orders"].segment_bytes = segment_bytes;
  broker.CreateTopic("orders", 1, {NodeId(1), NodeId(2)});
  for (int i = 0; i < 400; ++i) {
    const Sent sent{.values = {std::string(30'000, 'x')}, .timestamp = kNow + i};
    const auto answer = broker.Send("orders", sent.Build(), /*acks=*/0);
    REQUIRE(broker.machine.executor.RunUntilTrue([&] { return answer->has_value(); }, absl::Seconds(5)));
    broker.machine.Run();
    if (i < 399) CommitBelow(broker, i + 1);
  }
  broker.machine.Settle();
  const auto bytes = std::make_shared<uint64_t>(0);
  broker.machine.files.SetHook([bytes](const testing::FileCallInfo& info) {
    if (info.call == testing::FileCall::kRead) *bytes += info.length;
    return absl::OkStatus();
  });
  CHECK(broker.OffsetNow("orders", -3).offset == 398);
  CHECK(*bytes < 3'000'000);
}

TEST_CASE("MAX_TIMESTAMP finds the first of the newest records, wherever the log starts and ends", "[replicas]") {
  const std::vector<int64_t> times = {9, 1, 5, 2, 5, 3, 4, 5, 1, 7, 2, 7, 8};
  const int64_t start = GENERATE(0, 1, 3, 5);
  const int64_t segment_bytes = GENERATE(4096, 1 << 30);
  OneBroker broker;
  broker.settings["orders"].segment_bytes = segment_bytes;
  broker.CreateTopic("orders", 1, {NodeId(1), NodeId(2)});
  for (const int64_t time : times) {
    broker.SendNow("orders", Sent{.values = {std::string(1200, 'x')}, .timestamp = kNow + time}.Build(), /*acks=*/0);
  }
  broker.machine.Settle();
  CommitBelow(broker, start);
  broker.Delete("orders", start);
  for (int64_t limit = start; limit <= std::ssize(times); ++limit) {
    CAPTURE(segment_bytes, start, limit);
    CommitBelow(broker, limit);
    const int64_t newest = std::max_element(times.begin() + start, times.begin() + limit) - times.begin();
    const Offsets found = broker.OffsetNow("orders", -3);
    CHECK(found.error_code == 0);
    CHECK(found.offset == (limit == start ? -1 : newest));
  }
}

TEST_CASE("MAX_TIMESTAMP ignores the deleted records of a batch", "[replicas]") {
  OneBroker broker;
  broker.CreateTopic("orders");
  wire::BatchBuilder batch({.compression = GENERATE(wire::Compression::kNone, wire::Compression::kLz4)});
  for (const int64_t time : {300, 100, 200}) batch.Add({.timestamp = kNow + time, .value = "v"});
  REQUIRE(broker.SendNow("orders", batch.Build()).error_code == 0);
  broker.Delete("orders", 1);
  broker.machine.Run();
  const Offsets found = broker.OffsetNow("orders", -3);
  CHECK(found.offset == 2);
  CHECK(found.timestamp == kNow + 200);
}

TEST_CASE("MAX_TIMESTAMP ignores a batch that compaction has emptied", "[replicas]") {
  OneBroker broker;
  broker.settings["table"].compact = true;
  broker.settings["table"].delete_old = false;
  broker.settings["table"].segment_bytes = 4096;
  broker.CreateTopic("table");
  // Compaction keeps the header of a producer's last batch.
  REQUIRE(broker.SendNow("table", Sent{.timestamp = kNow + 300, .producer = 7, .key = "a"}.Build()).error_code == 0);
  broker.SendNow("table", Sent{.timestamp = kNow + 200, .key = "b"}.Build());
  for (int i = 0; i < 60; ++i) {
    broker.SendNow("table", Sent{.values = {std::string(300, 'x')}, .key = "a"}.Build());
    broker.machine.RunFor(absl::Seconds(3));
  }
  broker.machine.RunFor(absl::Minutes(2));
  CHECK(broker.OffsetNow("table", -3).offset == 1);
}

#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)  // sanitizers need terabytes of address space
Offsets OffsetWithLittleMemory(OneBroker& broker, int64_t time) {
  const testing::LittleMemory limit;
  return broker.OffsetNow("orders", time);
}

TEST_CASE("a timestamp lookup doesn't skip a batch that there is no memory to decompress", "[replicas]") {
  const int64_t time = GENERATE(int64_t{kNow}, int64_t{-3});
  const int64_t start = GENERATE(0, 1);
  CAPTURE(time, start);
  OneBroker broker;
  broker.CreateTopic("orders");
  const Sent newest{.values = {"a", "b"}, .timestamp = kNow + 200};
  REQUIRE(broker.SendNow("orders", testing::WithHugeZstdWindow(newest.Build())).error_code == 0);
  REQUIRE(broker.SendNow("orders", Sent{.timestamp = kNow + 100}.Build()).error_code == 0);
  broker.Delete("orders", start);
  broker.machine.Run();
  CHECK(OffsetWithLittleMemory(broker, time).error_code == wire::kKafkaStorageError);
  CHECK(broker.OffsetNow("orders", time).offset == start);
}
#endif

TEST_CASE("a leader epoch ends where the next one begins", "[replicas]") {
  OneBroker broker;
  const TopicId id = broker.CreateTopic("orders");
  broker.SendNow("orders", Sent{.values = {"a", "b"}}.Build());
  metadata::PartitionChangeRecord again;
  again.id = {id, 0};
  again.leader = NodeId(1);
  broker.Apply({again});
  broker.machine.Run();
  broker.SendNow("orders", Sent{}.Build());
  const auto end_of = [&](int32_t epoch, int32_t current = -1) {
    wire::OffsetForLeaderEpochRequest request;
    request.topics.push_back({"orders", {{0, current, epoch}}});
    const auto answer = broker.Ask<wire::OffsetForLeaderEpochResponse>([&](auto done) {
      broker.replicas->OffsetForLeaderEpoch(broker.context, 4, std::move(request), std::move(done));
    });
    broker.machine.Run();
    return answer->value().topics.at(0).partitions.at(0);
  };
  CHECK(end_of(0).end_offset == 2);
  CHECK(end_of(1).end_offset == 3);
  CHECK(end_of(2).end_offset == -1);
  CHECK(end_of(2).leader_epoch == -1);
  CHECK(end_of(0, 0).error_code == wire::kFencedLeaderEpoch);
  CHECK(end_of(0, 9).error_code == wire::kUnknownLeaderEpoch);
}

TEST_CASE("deleted records don't come back", "[replicas]") {
  OneBroker broker;
  broker.settings["compacted"].compact = true;
  broker.settings["compacted"].delete_old = false;
  broker.CreateTopic("orders");
  broker.CreateTopic("compacted");
  for (int i = 0; i < 4; ++i) broker.SendNow("orders", Sent{}.Build());
  const auto remove = [&](const std::string& topic, int64_t offset) {
    const auto answer = broker.Delete(topic, offset);
    broker.machine.Run();
    return answer->value().topics.at(0).partitions.at(0);
  };
  CHECK(remove("orders", 5).error_code == wire::kOffsetOutOfRange);
  CHECK(remove("orders", -2).error_code == wire::kOffsetOutOfRange);
  CHECK(remove("nothing", 0).error_code == wire::kUnknownTopicOrPartition);
  CHECK(remove("compacted", 0).error_code == wire::kPolicyViolation);
  CHECK(remove("orders", 2).low_watermark == 2);
  CHECK(remove("orders", 1).low_watermark == 2);
  broker.Crash();
  broker.Start();
  CHECK(broker.ReadNow("orders", 1).error_code == wire::kOffsetOutOfRange);
  CHECK(broker.OffsetNow("orders", -2).offset == 2);
  CHECK(remove("orders", -1).low_watermark == 4);
  CHECK(broker.OffsetNow("orders", 0).offset == -1);
  CHECK(broker.SendNow("orders", Sent{}.Build()).base_offset == 4);
}

TEST_CASE("records are deleted when they are older than their topic's retention time", "[replicas]") {
  OneBroker broker;
  broker.settings["orders"].retention = absl::Hours(1);
  broker.settings["orders"].segment_age = absl::Minutes(10);
  broker.CreateTopic("orders");
  broker.SendNow("orders", Sent{}.Build());
  broker.machine.RunFor(absl::Minutes(50));
  CHECK(broker.OffsetNow("orders", -2).offset == 0);
  broker.machine.RunFor(absl::Minutes(20));
  CHECK(broker.OffsetNow("orders", -2).offset == 1);
  CHECK(broker.SendNow("orders", Sent{}.Build()).base_offset == 1);
}

TEST_CASE("a compacted topic keeps the newest record of each key", "[replicas]") {
  OneBroker broker;
  broker.settings["table"].compact = true;
  broker.settings["table"].delete_old = false;
  broker.settings["table"].segment_bytes = 4096;
  broker.CreateTopic("table");
  for (int i = 0; i < 60; ++i) {
    const std::string key = absl::StrCat("key", i % 3);
    const std::string value = absl::StrCat(i, std::string(300, 'x'));
    REQUIRE(broker.SendNow("table", Sent{.values = {value}, .key = absl::string_view(key)}.Build()).error_code == 0);
    broker.machine.RunFor(absl::Seconds(3));
  }
  broker.machine.RunFor(absl::Minutes(2));
  broker.Crash();  // empties the cache, so that the reads below go to the files
  broker.Start();
  std::vector<std::string> left;
  for (int64_t next = 0; next < 60;) {
    const OneBroker::FetchPart part = broker.ReadNow("table", next);
    REQUIRE(part.error_code == 0);
    const std::string bytes = journal::Join(part.records);
    absl::string_view rest = bytes;
    while (const std::optional<wire::Batch> batch = wire::TakeBatch(&rest)) next = batch->header.next_offset();
    for (const std::string& value : Values(part.records)) left.push_back(value.substr(0, value.find('x')));
  }
  CHECK(left.size() < 40);
  CHECK(std::vector<std::string>(left.end() - 3, left.end()) == std::vector<std::string>{"57", "58", "59"});
}

TEST_CASE("changed topic settings take effect while the topic is in use", "[replicas]") {
  OneBroker broker;
  broker.CreateTopic("orders");
  const std::string batch = Sent{.values = {std::string(500, 'x')}}.Build();
  CHECK(broker.SendNow("orders", batch).error_code == 0);
  broker.settings["orders"].max_message_bytes = 300;
  broker.replicas->OnSettingsChanged();
  broker.machine.Run();
  CHECK(broker.SendNow("orders", batch).error_code == wire::kMessageTooLarge);
}

}  // namespace
}  // namespace quorate::broker
