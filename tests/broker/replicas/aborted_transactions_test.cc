// Tests which records a read_committed consumer gets when the log has lost markers, is damaged, or holds very many
// aborted transactions.
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "broker/batches/records.h"
#include "broker/partitions_fixture.h"
#include "broker/replicas/batch_walk.h"
#include "broker/replicas_fixture.h"
#include "support/catch.h"

namespace quorate::broker {
namespace {

using Strings = std::vector<std::string>;

constexpr char kFirstSegment[] = "/data/orders-0/00000000000000000000.log";

// Builds a log that starts at offset 0, with one record in each batch.
struct TransactionLog {
  void Add(std::string batch) {
    wire::SetBaseOffset(static_cast<int64_t>(batches.size()), batch.data());
    wire::SetLeaderEpoch(0, batch.data());
    batches.push_back(std::move(batch));
  }
  void Write(int64_t producer, const std::string& value, int16_t epoch = 0) {
    Add(Sent{.values = {value}, .producer = producer, .producer_epoch = epoch, .transactional = producer >= 0}.Build());
  }
  void End(int64_t producer, bool commit, int16_t epoch = 0) {
    Add(wire::EndTransactionMarker(commit, producer, epoch, 0, Sent().timestamp));
  }
  void Store(journal::Machine* machine, journal::PartitionKey key) const {
    REQUIRE(machine->Create(key).ok());
    std::string part;
    for (size_t i = 0; i < batches.size(); ++i) {
      part += batches[i];
      if (part.size() < 20'000 && i + 1 < batches.size()) continue;
      REQUIRE(machine->Append(key, std::exchange(part, {}), static_cast<int64_t>(i) + 1).ok());
      machine->RunFor(absl::Milliseconds(100));
    }
    machine->RunFor(absl::Seconds(30));  // lets the batches move from the write-ahead log to a segment
  }
  // Flips a bit in the batch at `offset`. A second call restores it.
  void Flip(journal::Machine* machine, size_t offset) const {
    size_t end = 0;
    for (size_t i = 0; i <= offset; ++i) end += batches[i].size();
    machine->files.FlipBit(kFirstSegment, (end - 1) * 8);
  }

  Strings batches;
};

// Returns a log in which producer 5 aborts one transaction and commits the next, both in the same epoch:
//   offset 0: a record outside any transaction
//   offsets 1 and 2: a record and its abort marker
//   offsets 3 and 4: a record and its commit marker
TransactionLog AbortThenCommit() {
  TransactionLog log;
  log.Write(-1, "plain");
  log.Write(5, "aborted");
  log.End(5, false);
  log.Write(5, "committed");
  log.End(5, true);
  return log;
}

// Makes broker 1 the leader of a partition that holds `log` and has no producer snapshot. `damaged` is the offset of a
// batch to corrupt, and `on` lists the partition's replicas.
struct BrokerWithLog {
  explicit BrokerWithLog(const TransactionLog& log, std::optional<size_t> damaged = {},
                         const ReplicaList& on = {NodeId(1)}) {
    log.Store(&one.machine, key);
    if (damaged.has_value()) log.Flip(&one.machine, *damaged);
    PartitionInfo info;
    info.replicas = info.isr = on;
    info.leader = NodeId(1);
    info.leader_epoch = 1;
    const TopicId topic(key.topic);
    one.Apply({metadata::TopicRecord{topic, "orders"}, metadata::PartitionRecord{{topic, 0}, info}});
  }

  // Reads as Kafka's read_committed consumer does. If a fetch fails, the last element of the result is "error CODE".
  Strings ReadCommitted(int64_t position = 0, int32_t bytes = 1 << 20) {
    Strings values;
    for (int64_t before = -1; before < position;) {
      before = position;
      wire::FetchRequest request = OneBroker::From("orders", position);
      request.max_wait_ms = 0;
      request.isolation_level = 1;
      request.topics[0].partitions[0].partition_max_bytes = bytes;
      const OneBroker::FetchPart part = one.FetchNow(std::move(request)).responses.at(0).partitions.at(0);
      if (part.error_code != wire::kNone) values.push_back(absl::StrCat("error ", part.error_code));
      if (part.error_code == wire::kNone) position = std::max(position, Take(part, &values));
    }
    return values;
  }
  static int64_t Take(const OneBroker::FetchPart& part, Strings* values) {
    std::multimap<int64_t, int64_t> coming;
    for (const auto& aborted : part.aborted_transactions.value())
      coming.emplace(aborted.first_offset, aborted.producer_id);
    std::set<int64_t> hidden;
    int64_t end = 0;
    const std::string bytes = journal::Join(part.records);
    for (absl::string_view rest = bytes; const std::optional<wire::Batch> batch = wire::TakeBatch(&rest);) {
      const wire::BatchHeader& header = batch->header;
      for (; !coming.empty() && coming.begin()->first <= header.last_offset(); coming.erase(coming.begin()))
        hidden.insert(coming.begin()->second);
      if (header.is_control() && wire::CommitsTransaction(*batch) == false) hidden.erase(header.producer_id);
      if (header.records_count > 0 && !header.is_control() && !hidden.contains(header.producer_id))
        values->emplace_back(*wire::RecordReader(batch->records()).Next()->value);
      end = header.next_offset();
    }
    return end;
  }
  // Drops the copies of the batches in memory and in the journal, which would hide damage.
  void LeaveOnlySegments() {
    one.machine.Settle();
    Restart();
    one.machine.RunFor(absl::Seconds(30));
  }
  void Restart() {
    one.Stop();
    one.machine.options.create = false;
    one.Start();
  }

  const journal::PartitionKey key{Uuid(7, 1), 0};
  OneBroker one;
};

TEST_CASE("A sole replica doesn't merge two transactions when the marker between them is damaged", "[transactions]") {
  BrokerWithLog broker(AbortThenCommit(), 2);
  CHECK(broker.ReadCommitted() == Strings{"plain", "committed"});
  broker.Restart();
  CHECK(broker.ReadCommitted() == Strings{"plain", "committed"});
}

TEST_CASE("Readers stop at a transaction with a damaged marker if another replica may have an intact copy",
          "[transactions]") {
  BrokerWithLog broker(AbortThenCommit(), 2, {NodeId(1), NodeId(2)});
  CHECK(broker.ReadCommitted() == Strings{"plain", absl::StrCat("error ", wire::kKafkaStorageError)});
  CHECK(broker.ReadCommitted(3) == Strings{"committed"});
}

TEST_CASE("Transaction outcomes are recomputed when a damaged batch is readable again", "[transactions]") {
  const TransactionLog log = AbortThenCommit();
  const size_t damaged = GENERATE(size_t{1}, size_t{4});
  BrokerWithLog broker(log, damaged);
  CHECK(broker.ReadCommitted() == (damaged == 1 ? Strings{"plain", "committed"} : Strings{"plain"}));
  if (GENERATE(false, true)) broker.Restart();  // the restart saves a producer snapshot
  log.Flip(&broker.one.machine, damaged);
  broker.one.machine.RunFor(absl::Minutes(1));  // the background CRC check rereads the segment meanwhile
  REQUIRE(broker.one.machine.journal->DamagedRanges(broker.key).empty());
  CHECK(broker.ReadCommitted() == Strings{"plain", "committed"});
}

TEST_CASE("A leader sends its follower an abort marker in place of a damaged marker", "[transactions]") {
  BrokerWithLog broker(AbortThenCommit(), 2, {NodeId(1), NodeId(2)});
  wire::FetchRequest request = OneBroker::From("orders", 2);
  request.max_wait_ms = 0;
  request.replica_id = 2;
  request.topics[0].partitions[0].log_start_offset = 0;
  const std::string bytes = journal::Join(broker.one.FetchNow(request).responses.at(0).partitions.at(0).records);
  absl::string_view rest = bytes;
  const wire::Batch first = wire::TakeBatch(&rest).value();
  CHECK(first.header.base_offset == 2);
  CHECK(first.header.producer_id == 5);
  CHECK((first.header.is_control() && wire::CommitsTransaction(first) == false));
}

// Adds a second replica, and returns the log that it fetches. Lost offsets become empty batches.
TransactionLog CopyOf(BrokerWithLog* broker, size_t size) {
  metadata::PartitionChangeRecord change;
  change.id = {TopicId(broker->key.topic), 0};
  change.replicas = ReplicaList{NodeId(1), NodeId(2)};
  change.leader = NodeId(1);
  broker->one.Apply({change});
  broker->one.machine.Run();
  TransactionLog copy;
  while (copy.batches.size() < size) {
    wire::FetchRequest request = OneBroker::From("orders", static_cast<int64_t>(copy.batches.size()));
    request.max_wait_ms = 0;
    request.replica_id = 2;
    request.topics[0].partitions[0].log_start_offset = 0;
    const std::string bytes = journal::Join(broker->one.FetchNow(request).responses.at(0).partitions.at(0).records);
    REQUIRE_FALSE(bytes.empty());
    for (absl::string_view rest = bytes; const auto batch = wire::TakeBatch(&rest);) {
      while (std::ssize(copy.batches) < batch->header.base_offset) copy.Add(wire::EmptyBatch(0, 0));
      copy.Add(std::string(batch->bytes));
    }
  }
  REQUIRE_FALSE(broker->one.machine.journal->DamagedRanges(broker->key).empty());
  return copy;
}

TEST_CASE("A new replica learns each transaction's outcome, whichever batches its leader has lost", "[transactions]") {
  TransactionLog log;
  std::map<size_t, std::string> committed;
  const auto write = [&](int64_t producer, bool commits, int16_t epoch = 0) {
    const std::string value = absl::StrCat(log.batches.size());
    if (commits) committed[log.batches.size()] = value;
    log.Write(producer, value, epoch);
  };
  for (const int producer : {4, 5, 6}) write(producer, true);
  log.End(6, true, 1);
  log.End(5, true);
  write(5, false);
  write(6, true, 1);
  log.End(5, false);
  write(5, true);
  log.End(6, true, 2);
  log.End(5, true);
  log.End(4, true);
  write(-1, true);
  const auto first = static_cast<size_t>(GENERATE(0, 3, 4, 5, 7, 9, 10, 11));
  const std::set<size_t> lost = {first, static_cast<size_t>(GENERATE(3, 4, 10))};
  CAPTURE(lost);
  BrokerWithLog broker(log);
  broker.ReadCommitted();
  broker.LeaveOnlySegments();
  for (const size_t offset : lost) {
    log.Flip(&broker.one.machine, offset);
    committed.erase(offset);
  }
  Strings expected;
  for (const auto& [offset, value] : committed) expected.push_back(value);
  CHECK(BrokerWithLog(CopyOf(&broker, log.batches.size())).ReadCommitted() == expected);
}

TEST_CASE("A marker whose outcome nobody knows doesn't stall the readers of a new replica", "[transactions]") {
  TransactionLog log;
  log.Write(4, "committed");
  log.Write(5, "unknown");
  log.End(5, true);
  log.End(4, true);
  log.Write(-1, "plain");
  BrokerWithLog broker(log);
  broker.LeaveOnlySegments();
  log.Flip(&broker.one.machine, 2);
  CHECK(BrokerWithLog(CopyOf(&broker, log.batches.size())).ReadCommitted() == Strings{"committed", "plain"});
}

// Corrupts a follower's batch at offset `damaged` in a compacted topic, and lets the follower repair it. `sent` is the
// leader's response to the repair fetch. Returns the follower's batches from `damaged` to the end.
std::string Repaired(const TransactionLog& log, int64_t damaged, const std::string& sent) {
  Partitions follower;
  log.Store(&follower.machine, journal::Key(0));
  follower.Assign(0, 2, 0);
  log.Flip(&follower.machine, static_cast<size_t>(damaged));
  REQUIRE_FALSE(follower.machine.ReadAll(journal::Key(0), 0).ok());
  Partition& partition = *follower.all.at(0);
  partition.SetCompacted(true);
  partition.Notify([&](partition::Replica&, partition::Effects*) {
    partition.Repair({}, {Offset(damaged), Offset(damaged + 1)}, {journal::ToPiece(sent)});
  });
  follower.machine.RunFor(absl::Seconds(30));
  return follower.machine.ReadAll(journal::Key(0), damaged).value();
}

TEST_CASE("A repair restores a follower's abort marker even if compaction has removed the leader's copy",
          "[transactions]") {
  const TransactionLog log = AbortThenCommit();
  // Compaction leaves an empty batch if the marker began a leader epoch.
  const int32_t epoch = wire::ReadBatchHeader(log.batches[2].data()).partition_leader_epoch;
  const std::string placeholder = GENERATE(false, true) ? wire::EmptyBatch(2, epoch) : "";
  const std::string bytes = Repaired(log, 2, placeholder + log.batches[3]);
  absl::string_view rest = bytes;
  const wire::Batch first = wire::TakeBatch(&rest).value();
  CHECK(first.header.base_offset == 2);
  CHECK((first.header.is_control() && wire::CommitsTransaction(first) == false));
  CHECK(rest == log.batches[3] + log.batches[4]);
}

TEST_CASE("In a compacted topic, a repair doesn't restore a batch of an aborted transaction", "[transactions]") {
  const TransactionLog log = AbortThenCommit();
  // Restoring the aborted record at offset 1 would be unsafe: compaction may have removed its abort marker.
  CHECK(Repaired(log, 1, log.batches[1]) == log.batches[2] + log.batches[3] + log.batches[4]);
  CHECK(Repaired(log, 3, log.batches[3]) == log.batches[3] + log.batches[4]);
}

TEST_CASE("A transaction without a marker isn't committed by a later producer epoch's marker", "[transactions]") {
  TransactionLog log;
  log.Write(5, "without a marker");
  log.Write(6, "without a marker");
  log.Write(5, "committed", 1);
  log.End(5, true, 2);
  log.End(6, true, 2);
  log.Write(-1, "plain");
  CHECK(BrokerWithLog(log).ReadCommitted() == Strings{"committed", "plain"});
}

TEST_CASE("Aborted transactions take bounded memory, and readers still skip them all", "[transactions]") {
  TransactionLog log;
  Strings expected;
  log.Write(1, "aborted after a long time");
  log.Write(2, expected.emplace_back("committed after a long time"));
  for (int i = 0; i < 10'000; ++i) {
    const bool commits = i % 100 == 0;
    log.Write(3, commits ? expected.emplace_back(absl::StrCat(i)) : "aborted");
    log.End(3, commits);
  }
  log.End(1, false);
  log.End(2, true);
  BrokerWithLog broker(log);
  CHECK(broker.ReadCommitted(0, 50'000) == expected);
  broker.Restart();
  CHECK(broker.one.machine.Open(broker.key).value().snapshot.size() < 200'000);
  CHECK(broker.ReadCommitted(0, 33'333) == expected);
}

TEST_CASE("A replay reads the log about once, although most aborted transactions are forgotten", "[transactions]") {
  const int producers = GENERATE(3, 1000);  // they take turns, so this is also the length of a transaction
  TransactionLog log;
  Strings expected;
  for (int i = 0; i < 9000 + producers; ++i) {
    if (i >= producers) log.End(i % producers, (i - producers) % 50 == 0);
    if (i < 9000) log.Write(i % producers, i % 50 == 0 ? expected.emplace_back(absl::StrCat(i)) : "aborted");
  }
  BrokerWithLog broker(log);
  broker.ReadCommitted(std::ssize(log.batches));
  const auto size = static_cast<double>(broker.one.machine.journal->Partitions().at(0).bytes);
  for (const int32_t fetch_bytes : {16'000, 100'000}) {
    double read = 0;
    broker.one.machine.files.SetHook([&](const testing::FileCallInfo& call) {
      if (call.call == testing::FileCall::kRead) read += static_cast<double>(call.length);
      return absl::OkStatus();
    });
    CAPTURE(producers, fetch_bytes);
    CHECK(broker.ReadCommitted(0, fetch_bytes) == expected);
    CHECK(read / size < 1.25);
    broker.one.machine.files.SetHook(nullptr);
  }
}

TEST_CASE("A fetch response frees the records that were read beyond the last stable offset", "[transactions]") {
  TransactionLog log;
  log.Write(-1, "plain");
  log.Write(5, std::string(15'000, 'x'));
  BrokerWithLog broker(log);
  broker.Restart();
  wire::FetchRequest request = OneBroker::From("orders", 0);
  request.isolation_level = 1;
  const wire::Records records = broker.one.FetchNow(request).responses.at(0).partitions.at(0).records;
  REQUIRE(Values(records) == Strings{"plain"});
  CHECK(static_cast<const std::string*>(records[0].owner.get())->capacity() < 1000);
}

TEST_CASE("A response ends before a batch whose header can't be read", "[transactions]") {
  const TransactionLog log = AbortThenCommit();
  journal::Machine machine;
  const std::unique_ptr<File> file = machine.files.Open("/data/segment", OpenMode::kOpenOrCreate).value();
  const std::string all = log.batches[0] + log.batches[1];
  REQUIRE(file->WriteAt(0, {absl::string_view(all).substr(0, log.batches[0].size() + 20)}).ok());
  std::vector<BufferSlice> slices = {BufferSlice{nullptr, {}, file.get(), 0, all.size()}};
  GENERATE(false, true) ? TruncateAt(Offset(1), &slices) : TruncateForConsumer(Offset(1), &slices);
  CHECK(SizeOf(slices) == log.batches[0].size());
}

}  // namespace
}  // namespace quorate::broker
