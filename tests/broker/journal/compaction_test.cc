// Tests log compaction, which keeps the newest record of each key at its original offset.
#include <algorithm>
#include <map>
#include <set>

#include "base/xoshiro.h"
#include "broker/batches/records.h"
#include "broker/journal/compaction/compaction_pass.h"
#include "broker/journal/fixtures.h"
#include "broker/journal/held_far_lanes.h"
#include "support/little_memory.h"
#include "support/live_bytes.h"

namespace quorate::journal {
namespace {

constexpr int64_t kNow = 1'700'000'000'000;

struct Record {
  int64_t timestamp = 0;
  std::string key;
  std::optional<std::string> value;
  friend bool operator==(const Record&, const Record&) = default;
};

// Returns the records in `batches`, keyed by offset. Skips transaction markers.
std::map<int64_t, Record> RecordsIn(absl::string_view batches) {
  std::map<int64_t, Record> out;
  while (const std::optional<wire::Batch> batch = wire::TakeBatch(&batches)) {
    REQUIRE(wire::HasRightCrc(batch->bytes));
    if (batch->header.is_control()) continue;
    int count = 0;
    const bool readable = VisitRecords(*batch, [&](const wire::RecordView& record, int64_t offset) {
      ++count;
      Record& made = out[offset];
      made.timestamp = batch->header.base_timestamp + record.timestamp_delta;
      made.key = std::string(record.key.value_or("(none)"));
      if (record.value.has_value()) made.value = std::string(*record.value);
    });
    REQUIRE(readable);
    REQUIRE(count == batch->header.records_count);
  }
  return out;
}

// Returns the key-value table that results from applying `records` in offset order.
std::map<std::string, std::string> TableOf(const std::map<int64_t, Record>& records) {
  std::map<std::string, std::string> out;
  for (const auto& [offset, record] : records) {
    if (record.value.has_value()) out[record.key] = *record.value;
    if (!record.value.has_value()) out.erase(record.key);
  }
  return out;
}

// One partition with small segments.
class Compacted {
 public:
  Compacted() {
    machine.clock.JumpWall(absl::FromUnixMillis(kNow) - machine.clock.WallNow());
    REQUIRE(machine.Start() == absl::OkStatus());
    REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
    SegmentLimits files;
    files.segment_bytes = 5000;
    files.index_interval_bytes = 500;
    machine.journal->SetSegmentLimits(Key(0), files);
    limits.min_dirty_ratio = 0;
  }

  void Append(wire::BatchBuilder::Options options, const std::vector<Record>& records) {
    options.base_offset = end;
    options.leader_epoch = leader_epoch;
    wire::BatchBuilder builder(options);
    for (const Record& record : records) {
      builder.Add({.timestamp = record.timestamp, .key = record.key, .value = record.value});
    }
    Append(builder.Build());
  }
  void Append(std::string batch) {
    wire::SetBaseOffset(end, batch.data());
    end = wire::ReadBatchHeader(batch.data()).next_offset();
    REQUIRE(machine.Append(Key(0), batch, end) == absl::OkStatus());
  }
  // Rolls the active segment, because compaction skips it.
  void Roll() {
    Append({}, {{kNow, "(roll)", std::string(6000, 'r')}});
    Append({}, {{kNow, "(roll)", "r"}});
    machine.Settle();
  }
  void Compact() {
    limits.last_stable = Offset(end);
    std::optional<absl::Status> done;
    machine.journal->Compact(Key(0), limits, [&](absl::Status status) { done = std::move(status); });
    machine.RunFor(absl::Seconds(20));
    REQUIRE(done == absl::OkStatus());
  }
  std::string Bytes() { return machine.ReadAll(Key(0), 0).value(); }
  std::map<int64_t, Record> Records() { return RecordsIn(Bytes()); }

  Machine machine;
  CompactionLimits limits;
  int64_t end = 0;
  int32_t leader_epoch = 1;
};

TEST_CASE("The background scrubber reports no damage when compaction replaces segments during the check", "[journal]") {
  Compacted log;
  int reports = 0;
  log.machine.options.on_damage = [&](PartitionKey /*key*/) { ++reports; };
  log.machine.options.scrub_bytes_per_second = 40'000;  // the background check takes seconds per segment
  log.machine.Stop();
  REQUIRE(log.machine.Start() == absl::OkStatus());
  log.machine.journal->SetSegmentLimits(Key(0), {.segment_bytes = 20'000, .index_interval_bytes = 500});
  log.Append({}, {{kNow, "kept", std::string(200, 'k')}});
  for (int i = 0; i < 100; ++i) log.Append({}, {{kNow, absl::StrCat("key ", i % 7), std::string(1000 + i, 'v')}});
  log.Roll();
  // Remove an index. The scrubber, which checks segments in the background, rebuilds the index unless compaction
  // replaces the segment first.
  REQUIRE(log.machine.files.Remove("/data/orders-0/00000000000000000000.index").ok());
  int scrubbed = 0;
  log.machine.files.SetHook([&](const testing::FileCallInfo& call) {
    if (call.call == testing::FileCall::kOpen && call.path.ends_with(".log")) ++scrubbed;
    return absl::OkStatus();
  });
  const int segments = GENERATE(1, 2, 4);
  for (int i = 0; i < 600 && scrubbed < segments; ++i) log.machine.RunFor(absl::Milliseconds(100));
  REQUIRE(scrubbed >= segments);
  log.machine.files.SetHook(nullptr);
  const auto table = TableOf(log.Records());
  log.Compact();
  const std::string compacted = log.Bytes();
  CHECK(RecordsIn(compacted).size() < 40);
  log.machine.RunFor(absl::Minutes(5));
  CHECK(reports == 0);
  CHECK(log.Bytes() == compacted);
  CHECK(TableOf(log.Records()) == table);
  // The scrubber still checks the new segments.
  log.machine.files.FlipBit("/data/orders-0/00000000000000000000.log", 800);
  log.machine.RunFor(absl::Minutes(5));
  CHECK(reports == 1);
  log.machine.Stop();
}

TEST_CASE("Compaction loses no records when it merges segments that rolled because their index was full", "[journal]") {
  Compacted log;
  SegmentLimits files;
  files.index_interval_bytes = 0;  // the index then counts as full after 1.3 MB of batches
  log.machine.journal->SetSegmentLimits(Key(0), files);
  constexpr int kBatches = 45;
  for (int i = 0; i < kBatches; ++i) {
    log.Append({}, {{kNow, absl::StrCat("key ", i), std::string(100'000, 'v')}});
  }
  log.Append({}, {{kNow, "key 0", "new"}});
  log.machine.Settle();
  log.Compact();
  const std::map<int64_t, Record> left = log.Records();
  CHECK(left.size() == kBatches + 1);  // the newest record is in the active segment, which isn't compacted
  CHECK(TableOf(left).size() == kBatches);
}

#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)  // sanitizers need terabytes of address space
TEST_CASE("Compaction doesn't skip a batch that there is no memory to decompress", "[journal]") {
  const bool is_tombstone_huge = GENERATE(false, true);
  CAPTURE(is_tombstone_huge);
  Compacted log;
  const auto append = [&](std::optional<absl::string_view> value, bool is_huge) {
    wire::BatchBuilder::Options options;
    options.leader_epoch = log.leader_epoch;
    wire::BatchBuilder builder(options);
    builder.Add({.timestamp = kNow, .key = "key", .value = value});
    log.Append(is_huge ? testing::WithHugeZstdWindow(builder.Build()) : builder.Build());
    log.Roll();
  };
  append("old", !is_tombstone_huge);
  log.Compact();
  append(std::nullopt, is_tombstone_huge);
  std::optional<absl::Status> done;
  {
    const testing::LittleMemory limit;
    log.limits.last_stable = Offset(log.end);
    log.machine.journal->Compact(Key(0), log.limits, [&](absl::Status status) { done = std::move(status); });
    log.machine.RunFor(absl::Seconds(20));
  }
  CHECK(ReasonOf(done.value()) == Reason::kOverloaded);
  log.machine.RunFor(absl::Minutes(3));
  log.Compact();
  CHECK_FALSE(log.Records().contains(0));
}
#endif

// Lets a test change a log in the middle of a read. All reads go to the disk.
struct InterruptedReads {
  InterruptedReads() {
    log.machine.Stop();
    log.machine.options.executors = &lanes;
    log.machine.options.tail_bytes = 0;
    log.machine.options.scrub_bytes_per_second = 0;
    REQUIRE(log.machine.Start() == absl::OkStatus());
  }
  ~InterruptedReads() { log.machine.Stop(); }

  // Calls `change` while the read scans its first segment. Returns the offset of the first batch read, or -1 if the
  // read returns nothing.
  int64_t FirstOffsetFrom(int64_t from, absl::FunctionRef<void()> change) {
    bool is_changed = false;
    log.machine.files.SetHook([&](const testing::FileCallInfo& call) {
      const bool reads_segment = call.call == testing::FileCall::kRead && call.path.ends_with(".log");
      if (reads_segment && !std::exchange(is_changed, true)) change();
      return absl::OkStatus();
    });
    std::optional<absl::StatusOr<std::vector<BufferSlice>>> read;
    log.machine.journal->Read(Key(0), Offset(from), 1, [&](auto slices) { read = std::move(slices); });
    lanes.held.RunUntilIdle();
    log.machine.files.SetHook(nullptr);
    REQUIRE(is_changed);
    REQUIRE(read.value().status() == absl::OkStatus());
    const std::string bytes = Join(**read);
    return bytes.empty() ? -1 : wire::ReadBatchHeader(bytes.data()).base_offset;
  }

  Compacted log;
  HeldFarLanes lanes{&log.machine};
};

TEST_CASE("A read that starts at a compacted-away offset skips no record if segments are merged meanwhile",
          "[journal]") {
  InterruptedReads reads;
  Compacted& log = reads.log;
  log.machine.journal->SetSegmentLimits(Key(0), {.segment_bytes = 5000});
  for (const char* key : {"a", "replaced", "b", "replaced"}) log.Append({}, {{kNow, key, std::string(2000, 'v')}});
  log.Roll();
  log.Compact();
  log.Roll();
  const std::string second_segment = "/data/orders-0/00000000000000000002.log";
  REQUIRE(log.machine.files.Exists(second_segment).value());
  log.machine.journal->SetSegmentLimits(Key(0), {.segment_bytes = 100'000});
  CHECK(reads.FirstOffsetFrom(1, [&] { log.Compact(); }) == 2);
  CHECK_FALSE(log.machine.files.Exists(second_segment).value());
}

// A follower of a compacted partition appends batches with gaps between them.
TEST_CASE("A read from a gap after the last segment skips nothing if the log changes meanwhile", "[journal]") {
  InterruptedReads reads;
  Machine& machine = reads.log.machine;
  const auto append = [&](int64_t offset) { REQUIRE(machine.Append(Key(0), MakeBatch(offset, 1, 1, 100)).ok()); };
  append(0);
  machine.Settle();
  append(10);
  SECTION("the next batch moves into the segment") {
    const auto settle = [&] {
      machine.Settle();
      append(11);
    };
    CHECK(reads.FirstOffsetFrom(5, settle) == 10);
  }
  SECTION("the log is truncated inside the gap, and grows again") {
    const auto replace = [&] {
      REQUIRE(machine.Truncate(Key(0), 7).value() == Offset(7));
      append(7);
      append(10);
    };
    CHECK(reads.FirstOffsetFrom(5, replace) == 7);
  }
}

TEST_CASE("Replaying the log gives the same key-value table after any number of compactions", "[journal]") {
  Xoshiro random(5);
  Compacted log;
  std::map<int64_t, Record> written;
  for (int round = 0; round < 6; ++round) {
    for (int i = 0; i < 60; ++i) {
      std::vector<Record> records;
      for (uint64_t n = 1 + random.Below(6); n > 0; --n) {
        Record record;
        record.timestamp = kNow - static_cast<int64_t>(random.Below(1000));
        record.key = absl::StrCat("key ", random.Below(40));
        if (random.Below(5) != 0) {
          record.value = std::string(random.Below(200), 'v');
          absl::StrAppend(&*record.value, random.Below(1000));
        }
        written[log.end + std::ssize(records)] = record;
        records.push_back(std::move(record));
      }
      const wire::Compression codecs[] = {wire::Compression::kNone, wire::Compression::kLz4, wire::Compression::kZstd};
      log.Append({.compression = codecs[random.Below(3)]}, records);
    }
    const int64_t dirty_end = log.end;
    written[log.end] = {kNow, "(roll)", std::string(6000, 'r')};
    written[log.end + 1] = {kNow, "(roll)", "r"};
    log.Roll();
    log.Compact();
    const std::map<int64_t, Record> left = log.Records();
    CHECK(TableOf(left) == TableOf(written));
    std::map<std::string, int64_t> newest;
    for (const auto& [offset, record] : written) {
      if (offset < dirty_end) newest[record.key] = offset;
    }
    for (const auto& [offset, record] : left) {
      INFO("offset " << offset);
      REQUIRE(record == written.at(offset));
      if (offset < dirty_end) CHECK(newest.at(record.key) == offset);
    }
    if (round % 2 == 1) {
      log.machine.Stop();
      REQUIRE(log.machine.Start() == absl::OkStatus());
      CHECK(log.Records() == left);
      SegmentLimits files;
      files.segment_bytes = 5000;
      log.machine.journal->SetSegmentLimits(Key(0), files);
    }
  }
}

TEST_CASE("A tombstone stays until the delete retention time has passed", "[journal]") {
  Compacted log;
  log.limits.delete_retention = absl::Hours(1);
  log.Append({}, {{kNow, "a", "1"}, {kNow + 5, "b", "2"}});
  log.Append({}, {{kNow + 7, "a", std::nullopt}, {kNow + 8, "c", "3"}});
  log.Roll();
  log.Compact();
  std::map<int64_t, Record> left = log.Records();
  CHECK_FALSE(left.contains(0));
  CHECK(left.at(2) == Record{kNow + 7, "a", std::nullopt});
  CHECK(left.at(3) == Record{kNow + 8, "c", "3"});
  log.machine.RunFor(absl::Hours(1));
  log.Roll();
  log.Compact();
  left = log.Records();
  CHECK_FALSE(left.contains(2));
  CHECK(left.at(1) == Record{kNow + 5, "b", "2"});
  CHECK(left.at(3) == Record{kNow + 8, "c", "3"});
}

TEST_CASE("Compaction removes aborted records at once, but keeps a marker while its transaction has records",
          "[journal]") {
  Compacted log;
  log.limits.delete_retention = absl::Hours(1);
  log.limits.producer_expiration = absl::Minutes(1);
  const wire::BatchBuilder::Options aborted{
      .producer_id = 1, .producer_epoch = 0, .base_sequence = 0, .transactional = true};
  const wire::BatchBuilder::Options committed{
      .producer_id = 2, .producer_epoch = 0, .base_sequence = 0, .transactional = true};
  log.Append({}, {{kNow, "a", "old"}, {kNow, "b", "old"}});
  log.Append(aborted, {{kNow, "a", "aborted"}});
  log.Append(committed, {{kNow, "b", "committed"}});
  log.Append(wire::EndTransactionMarker(false, 1, 0, 0, kNow));
  log.Append(wire::EndTransactionMarker(true, 2, 0, 0, kNow));
  log.machine.RunFor(absl::Minutes(2));  // the producer ids expire
  log.Roll();
  log.Compact();
  const std::map<int64_t, Record> left = log.Records();
  CHECK(left.at(0).value == "old");
  CHECK_FALSE(left.contains(1));
  CHECK_FALSE(left.contains(2));
  CHECK(left.at(3).value == "committed");
  const auto markers = [&] {
    std::set<int64_t> producers;
    const std::string bytes = log.Bytes();
    for (absl::string_view rest = bytes; const auto batch = wire::TakeBatch(&rest);) {
      if (batch->header.is_control()) producers.insert(batch->header.producer_id);
    }
    return producers;
  };
  CHECK(markers() == std::set<int64_t>{1, 2});
  log.machine.RunFor(absl::Hours(2));
  SECTION("the next compaction removes the abort marker") {}
  SECTION("the abort marker stays until the other replicas have compacted as far as this one") {
    log.limits.compacted_elsewhere = Offset(GENERATE(4, 6));
    log.Roll();
    log.Compact();
    CHECK(markers() == std::set<int64_t>{1, 2});
    log.limits.compacted_elsewhere = Offset(log.end);
  }
  log.Roll();
  log.Compact();
  CHECK(markers() == std::set<int64_t>{2});
  log.machine.Stop();
  REQUIRE(log.machine.Start() == absl::OkStatus());
  CHECK(log.machine.journal->CompactionOf(Key(0)).purged_to == Offset(log.limits.compacted_elsewhere ? 5 : 0));
}

TEST_CASE("Compaction needs no memory for commits, and takes several passes over many aborts", "[journal]") {
  const bool commits = GENERATE(false, true);
  Compacted log;
  log.machine.Stop();
  log.machine.options.compaction_bytes = 100'000;  // room for 1,024 aborts and as many producers
  REQUIRE(log.machine.Start() == absl::OkStatus());
  log.machine.journal->SetSegmentLimits(Key(0), {.segment_bytes = 5000});
  log.Append({}, {{kNow, "key", "old"}});
  for (int producer = 0; producer < 1100; ++producer) {
    log.Append({.producer_id = producer, .producer_epoch = 0, .transactional = true}, {{kNow, "key", "new"}});
    log.Append(wire::EndTransactionMarker(commits, producer, 0, 0, kNow));
  }
  log.Roll();
  const auto values = [&] {
    return std::ranges::count_if(log.Records(), [](const auto& entry) { return entry.second.key == "key"; });
  };
  log.Compact();
  CHECK(values() == (commits ? 1 : 1 + 1100 - 1024));
  log.Compact();
  CHECK(values() == 1);
  CHECK(TableOf(log.Records()).at("key") == (commits ? "new" : "old"));
  std::set<int64_t> producers;
  const std::string bytes = log.Bytes();
  for (absl::string_view rest = bytes; const auto batch = wire::TakeBatch(&rest);) {
    if (batch->header.is_transactional() && !batch->header.is_control()) producers.insert(batch->header.producer_id);
  }
  CHECK(producers.size() == 1100);
}

TEST_CASE("Compaction's survey stays within its budget, however many markers the log has", "[journal]") {
  constexpr int64_t kBudget = 100'000;
  const bool commits = GENERATE(false, true);
  const int producers = GENERATE(1, 20'000);
  CAPTURE(commits, producers);
  const int64_t before = testing::LiveBytes();
  CompactionSurvey survey(/*since_ms=*/0, Offset(0), kBudget);
  int64_t offset = 0;
  for (int i = 0; i < 20'000; ++i) {
    wire::BatchBuilder data({.producer_id = i % producers, .producer_epoch = 0, .transactional = true});
    data.Add({.timestamp = kNow, .key = "key", .value = "value"});
    for (std::string batch : {data.Build(), wire::EndTransactionMarker(commits, i % producers, 0, 0, kNow)}) {
      wire::SetBaseOffset(offset++, batch.data());
      absl::string_view rest = batch;
      survey.Add(wire::TakeBatch(&rest).value());
    }
  }
  CHECK(testing::LiveBytes() - before < kBudget);
  CHECK((survey.FirstUnknown(Offset(offset)) == Offset(offset)) == commits);
}

TEST_CASE("Compaction treats a transaction without a marker as aborted, even if a later producer epoch commits",
          "[journal]") {
  Compacted log;
  log.Append({}, {{kNow, "a", "old"}});
  log.Append({.producer_id = 1, .producer_epoch = 0, .transactional = true}, {{kNow, "a", "without a marker"}});
  log.Append({.producer_id = 1, .producer_epoch = 1, .transactional = true}, {{kNow, "b", "committed"}});
  log.Append(wire::EndTransactionMarker(true, 1, 2, 0, kNow));
  log.Roll();
  log.Compact();
  const std::map<int64_t, Record> left = log.Records();
  CHECK(left.contains(0));
  CHECK_FALSE(left.contains(1));
  CHECK(left.contains(2));
}

TEST_CASE("Compaction keeps the last batch of an active producer as an empty batch", "[journal]") {
  Compacted log;
  log.Append({.producer_id = 9, .producer_epoch = 3, .base_sequence = 70}, {{kNow, "a", "1"}, {kNow, "b", "1"}});
  log.Append({}, {{kNow, "a", "2"}, {kNow, "b", "2"}});
  log.Roll();
  log.Compact();
  const std::string bytes = log.Bytes();
  const wire::BatchHeader first = wire::ReadBatchHeader(bytes.data());
  CHECK(first.producer_id == 9);
  CHECK(first.producer_epoch == 3);
  CHECK(first.last_sequence() == 71);
  CHECK(first.records_count == 0);
  CHECK(first.next_offset() == 2);
  log.machine.RunFor(absl::Hours(25));
  log.Roll();
  log.Compact();
  CHECK(wire::ReadBatchHeader(log.Bytes().data()).producer_id == -1);
}

TEST_CASE("A compacted log still shows where each leader epoch begins", "[journal]") {
  Compacted log;
  log.limits.delete_retention = absl::Minutes(1);
  log.limits.producer_expiration = absl::Minutes(1);
  const auto append_marker = [&](int64_t producer) {
    std::string marker = wire::EndTransactionMarker(false, producer, 0, 0, kNow);
    wire::SetLeaderEpoch(log.leader_epoch, marker.data());
    log.Append(std::move(marker));
  };
  for (int i = 0; i < 3; ++i) log.Append({}, {{kNow, "a", "replaced"}});
  log.leader_epoch = 2;
  log.Append({.producer_id = 1, .producer_epoch = 0, .transactional = true}, {{kNow, "a", "aborted"}});
  log.leader_epoch = 4;
  append_marker(1);
  log.leader_epoch = 5;
  log.Append({.compression = wire::Compression::kLz4}, {{kNow, "b", std::nullopt}});
  log.Append({}, {{kNow, "a", "newest"}});
  for (int pass = 0; pass < 3; ++pass) {
    log.machine.RunFor(absl::Minutes(2));
    log.Roll();
    log.Compact();
  }
  std::map<int32_t, int64_t> starts;
  const std::string bytes = log.Bytes();
  for (absl::string_view rest = bytes; const auto batch = wire::TakeBatch(&rest);) {
    const wire::BatchHeader& header = batch->header;
    const bool is_first = starts.emplace(header.partition_leader_epoch, header.base_offset).second;
    CHECK((header.records_count == 0) == is_first);
    CHECK(header.producer_id == -1);
    CHECK_FALSE((header.is_transactional() || header.is_control()));
  }
  CHECK(starts == std::map<int32_t, int64_t>{{1, 0}, {2, 3}, {4, 4}, {5, 5}});
  CHECK(log.Records().begin()->second.value == "newest");
}

TEST_CASE("Compaction counts a backfill's age from its append, and doesn't renew it", "[journal][age]") {
  Compacted log;
  for (int i = 0; i < 10; ++i) log.Append({}, {{1000, "a", std::string(2000, 'x')}});
  log.Append({}, {{1000, "b", std::string(6000, 'x')}});
  log.machine.Settle();
  const auto retain = [&](absl::Duration age) {
    return log.machine
        .Ask<Offset>([&](auto done) { log.machine.journal->Retain(Key(0), {.age = age}, std::move(done)); })
        .value();
  };
  log.limits.min_lag = absl::Hours(1);
  log.Compact();
  CHECK(log.Records().size() == 11);
  log.machine.clock.Advance(absl::Hours(2));
  log.Compact();
  CHECK(log.Records().size() == 2);
  CHECK(retain(absl::Hours(3)) == Offset(0));
  CHECK(retain(absl::Hours(1)) == Offset(11));
}

TEST_CASE("Compaction skips records from the last stable offset on, and records that are too young", "[journal]") {
  Compacted log;
  for (int i = 0; i < 10; ++i) log.Append({}, {{kNow, "a", std::string(2000, 'x')}});
  log.Roll();
  const std::string before = log.Bytes();
  log.limits.min_lag = absl::Hours(1);
  log.Compact();
  CHECK(log.Bytes() == before);
  log.machine.RunFor(absl::Hours(2));
  log.limits.last_stable = Offset(4);
  std::optional<absl::Status> done;
  log.machine.journal->Compact(Key(0), log.limits, [&](absl::Status status) { done = std::move(status); });
  log.machine.RunFor(absl::Seconds(20));
  REQUIRE(done == absl::OkStatus());
  const std::map<int64_t, Record> left = log.Records();
  CHECK_FALSE(left.contains(0));
  for (int64_t offset = 4; offset < 10; ++offset) CHECK(left.contains(offset));
}

TEST_CASE("Compaction changes nothing if the log starts with a transaction that is still open", "[journal]") {
  Compacted log;
  log.Append({}, {{kNow, "deleted", std::string(6000, 'x')}});
  log.Append({.producer_id = 1, .producer_epoch = 0, .base_sequence = 0, .transactional = true}, {{kNow, "a", "open"}});
  log.Roll();
  Machine& machine = log.machine;
  REQUIRE(machine.Call([&](auto done) { machine.journal->AdvanceLogStart(Key(0), Offset(1), std::move(done)); }).ok());
  const std::string before = machine.ReadAll(Key(0), 1).value();
  log.Compact();
  CHECK(machine.ReadAll(Key(0), 1).value() == before);
}

TEST_CASE("A partition is compacted even while it receives appends all the time", "[journal]") {
  Compacted log;
  uint64_t largest = 0;
  log.limits.min_dirty_ratio = 0.5;
  for (int i = 0; i < 1500; ++i) {
    log.Append({}, {{kNow, absl::StrCat("key ", i % 3), std::string(1900, 'x')}});
    log.machine.RunFor(absl::Milliseconds(100));
    largest = std::max(largest, log.machine.journal->Partitions().at(0).bytes);
    if (i % 10 != 0) continue;
    log.limits.last_stable = Offset(log.end);
    log.machine.journal->Compact(Key(0), log.limits, [](const absl::Status& status) { CHECK(status.ok()); });
  }
  log.machine.RunFor(absl::Seconds(5));  // lets the last compaction finish
  CHECK(largest < 1'000'000);            // 3 MB were written
}

TEST_CASE("Frequent compaction requests don't postpone the compaction of a busy partition", "[journal]") {
  Compacted log;
  // Direct writes close segments all the time, and not only while the settler visits the partition.
  log.machine.Stop();
  log.machine.options.direct_bytes = 100;
  REQUIRE(log.machine.Start() == absl::OkStatus());
  log.machine.journal->SetSegmentLimits(Key(0), {.segment_bytes = 5000});
  log.limits.min_dirty_ratio = 0.5;
  const int appends_per_request = GENERATE(1, 20);
  uint64_t largest = 0;
  for (int i = 0; i < 1500; ++i) {
    log.Append({}, {{kNow, absl::StrCat("key ", i % 3), std::string(1900, 'x')}});
    log.machine.RunFor(absl::Milliseconds(100));
    largest = std::max(largest, log.machine.journal->Partitions().at(0).bytes);
    if (i % appends_per_request != 0) continue;
    log.limits.last_stable = Offset(log.end);
    log.machine.journal->Compact(Key(0), log.limits, [](const absl::Status& status) { CHECK(status.ok()); });
  }
  log.machine.RunFor(absl::Seconds(20));  // lets the last compaction finish
  CHECK(largest < 200'000);               // ten seconds of appends
}

TEST_CASE("Compaction waits until the disk has space for the new segments beside the old ones", "[journal]") {
  Compacted log;
  for (int i = 0; i < 10; ++i) log.Append({}, {{kNow, "a", std::string(2000, 'x')}});
  log.Roll();
  const std::string before = log.Bytes();
  log.machine.files.SetQuotaBytes(log.machine.files.TotalBytes() + 1000);
  log.machine.RunFor(absl::Seconds(1));
  log.limits.last_stable = Offset(log.end);
  std::optional<absl::Status> done;
  log.machine.journal->Compact(Key(0), log.limits, [&](absl::Status status) { done = std::move(status); });
  log.machine.RunFor(absl::Seconds(20));
  CHECK(ReasonOf(done.value()) == Reason::kDiskFull);
  CHECK(log.Bytes() == before);
  log.machine.files.SetQuotaBytes(UINT64_MAX);
  log.machine.RunFor(absl::Seconds(1));
  log.Compact();
  CHECK(log.Bytes().size() < before.size());
}

TEST_CASE("On a full disk, the newest segment is compacted too, and records are accepted again", "[journal]") {
  constexpr uint64_t kReserve = 1u << 20;
  Compacted log;
  log.machine.Stop();
  log.machine.options.reserve_bytes = kReserve;
  REQUIRE(log.machine.Start() == absl::OkStatus());
  // If `unique` is 40, the first segment holds only unique keys, so compaction can't shrink it. The disk has no space
  // for a copy of that segment. Compaction must still clean the later records.
  const int unique = GENERATE(0, 40);
  log.machine.journal->SetSegmentLimits(Key(0), {.segment_bytes = 810'000});
  for (int i = 0; i < unique; ++i) log.Append({}, {{kNow, absl::StrCat("unique ", i), std::string(20'000, 'u')}});
  for (int i = 0; i < 39; ++i) log.Append({}, {{kNow, absl::StrCat("key ", i % 2), std::string(20'000 + i, 'v')}});
  log.Append({}, {{kNow, "key 0", std::nullopt}});
  log.machine.Settle();
  const auto table = TableOf(log.Records());
  log.machine.files.SetQuotaBytes(log.machine.files.TotalBytes() + kReserve * 9 / 10);
  log.machine.RunFor(absl::Seconds(1));
  REQUIRE(ReasonOf(log.machine.journal->CheckAppend()) == Reason::kDiskFull);

  log.limits.min_dirty_ratio = 0.5;
  log.Compact();
  CHECK(log.machine.journal->CheckAppend() == absl::OkStatus());
  CHECK(std::ssize(log.Records()) == unique + 2);
  CHECK(TableOf(log.Records()) == table);
  if (GENERATE(false, true)) {
    log.machine.Stop();
    REQUIRE(log.machine.Start() == absl::OkStatus());
  }
  log.Append({}, {{kNow, "key 1", "new"}});
  log.machine.Settle();
  CHECK(TableOf(log.Records()).at("key 1") == "new");
  CHECK(std::ssize(log.Records()) == unique + 3);
}

TEST_CASE("A compaction that runs out of disk space waits for more, and doesn't block appends", "[journal]") {
  constexpr uint64_t kReserve = 2u << 20;
  Compacted log;
  log.machine.Stop();
  log.machine.options.reserve_bytes = kReserve;
  REQUIRE(log.machine.Start() == absl::OkStatus());
  log.machine.journal->SetSegmentLimits(Key(0), {.segment_bytes = 3'000'000});
  for (int i = 0; i < 150; ++i)
    log.Append({}, {{kNow, absl::StrCat("key ", std::max(i, 1)), std::string(20'000, 'v')}});
  log.machine.Settle();
  REQUIRE(log.machine.Create(Key(1)) == absl::OkStatus());
  const bool is_full = GENERATE(false, true);
  if (is_full) log.machine.journal->AllowReserve(Key(1));
  log.machine.files.SetQuotaBytes(log.machine.files.TotalBytes() + (is_full ? kReserve * 9 / 10 : kReserve * 7 / 4));
  log.machine.RunFor(absl::Seconds(1));
  log.limits.last_stable = Offset(log.end);
  const auto compact = [&] {
    std::optional<absl::Status> done;
    log.machine.journal->Compact(Key(0), log.limits, [&](absl::Status status) { done = std::move(status); });
    log.machine.RunFor(absl::Seconds(10));
    return done.value();
  };
  const uint64_t before = log.machine.files.TotalBytes();
  uint64_t written = 0;
  log.machine.files.SetHook([&](const testing::FileCallInfo& call) {
    if (call.call == testing::FileCall::kWrite && call.path.find("orders-0") != std::string::npos)
      written += call.length;
    return absl::OkStatus();
  });
  CHECK(ReasonOf(compact()) == Reason::kDiskFull);
  CHECK(written > 0);
  CHECK(written <= (is_full ? kReserve * 9 / 10 - kReserve / 4 : kReserve * 3 / 4));
  written = 0;
  CHECK(ReasonOf(compact()) == Reason::kDiskFull);
  CHECK(written == 0);
  CHECK(log.machine.journal->CheckAppendTo(Key(1)) == absl::OkStatus());
  log.machine.files.SetHook(nullptr);
  log.machine.files.SetQuotaBytes(before + 4 * kReserve);
  log.machine.RunFor(absl::Seconds(1));
  CHECK(compact() == absl::OkStatus());
  CHECK(std::ssize(log.Records()) == 149);
}

TEST_CASE("No kind of append takes the space that compaction needs", "[journal]") {
  constexpr uint64_t kReserve = 16u << 20;
  Compacted log;
  log.machine.Stop();
  log.machine.options.reserve_bytes = kReserve;
  REQUIRE(log.machine.Start() == absl::OkStatus());
  log.machine.journal->SetSegmentLimits(Key(0), {.segment_bytes = 4'000'000});
  if (GENERATE(false, true)) log.machine.journal->AllowReserve(Key(0));
  log.machine.files.SetQuotaBytes(log.machine.files.TotalBytes() + kReserve * 3 / 2);
  log.machine.RunFor(absl::Seconds(1));
  // Append as a follower does: don't check for free space first (CheckAppend), and try again after each refusal.
  for (int refusals = 0; refusals < 3;) {
    wire::BatchBuilder builder({.base_offset = log.end, .leader_epoch = 1});
    builder.Add({.timestamp = kNow, .key = "key", .value = std::string(10'000, 'v')});
    if (log.machine.Append(Key(0), builder.Build(), log.end + 1).ok()) {
      ++log.end;
      refusals = 0;
    } else {
      ++refusals;
      log.machine.RunFor(absl::Minutes(1));
    }
  }
  log.Compact();
  CHECK(log.machine.journal->CheckAppend() == absl::OkStatus());
  CHECK(std::ssize(log.Records()) == 1);
}

}  // namespace
}  // namespace quorate::journal
