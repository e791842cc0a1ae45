// Tests the transaction coordinator. Its log is in memory, and a failover loads a new coordinator from that log.
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "broker/groups/topics.h"
#include "broker/transactions/coordinator.h"
#include "support/catch.h"

namespace quorate::transactions {
namespace {

// Versions of EndTxn. The old protocol uses EndTxn v4 and AddPartitionsToTxn v3. The new protocol (transaction.version
// 2) uses v5 and v4, and bumps the producer epoch at the end of each transaction.
constexpr int16_t kOldEnd = 4;
constexpr int16_t kNewEnd = 5;
constexpr int32_t kTimeoutMs = 1000;

using Producer = std::pair<int64_t, int16_t>;
constexpr Producer kNoProducer{-1, -1};

class Shard {
 public:
  explicit Shard(Options options = {}) : options_(options) { FailOver(); }

  void FailOver() {
    markers.clear();
    coordinator_ = std::make_unique<Coordinator>(options_);
    for (const Record& record : log) REQUIRE(coordinator_->Replay(record.key, record.value).ok());
    coordinator_->Start(now_, groups::ImageOf({{"a", 2}}), &out_);
    CarryOut();
  }
  uint64_t Send(Request request, int16_t version) {
    coordinator_->Handle(now_, {version}, ++last_token_, std::move(request), &out_);
    CarryOut();
    return last_token_;
  }
  const Response& Call(Request request, int16_t version) { return responses.at(Send(std::move(request), version)); }
  void Pass(absl::Duration span) {
    now_ = {now_.time + span, now_.wall_ms + absl::ToInt64Milliseconds(span)};
    if (coordinator_->next_deadline() <= now_.time) coordinator_->OnTime(now_, &out_);
    CarryOut();
  }
  Markers WriteMarkers() {
    REQUIRE(markers.size() == 1);
    Markers written = std::exchange(markers, {}).front();
    coordinator_->OnMarkersWritten(now_, written.transactional_id, &out_);
    CarryOut();
    return written;
  }

  const Response& Init(Producer known = kNoProducer, const std::string& id = "t", int16_t version = 4) {
    return Call(wire::InitProducerIdRequest{id, kTimeoutMs, known.first, known.second}, version);
  }
  static AddRequest Adding(Producer producer, int32_t partition = 0, bool verify_only = false) {
    return {"t", producer.first, producer.second, verify_only, {{"a", {partition}}}};
  }
  wire::ErrorCode Add(Producer producer, int16_t version = 3) { return ErrorOf(Call(Adding(producer), version)); }
  wire::ErrorCode Verify(Producer producer, int32_t partition) {
    return ErrorOf(Call(Adding(producer, partition, true), 4));
  }
  const Response& End(Producer producer, bool commit, int16_t version) {
    return Call(wire::EndTxnRequest{"t", producer.first, producer.second, commit}, version);
  }
  std::string StateOf(const std::string& id = "t") {
    return std::get<DescribeResponse>(Call(DescribeRequest{id}, 0)).transaction_state;
  }
  void Load(const Transaction& transaction) {
    log.push_back({EncodeKey("t"), EncodeValue(transaction)});
    FailOver();
  }

  std::vector<Record> log;
  std::vector<Markers> markers;
  std::map<uint64_t, Response> responses;
  int64_t next_producer_id = 100;  // -1 makes the allocation of an id fail

 private:
  void CarryOut() {
    Effects effects = std::exchange(out_, {});
    log.insert(log.end(), effects.append.begin(), effects.append.end());
    markers.insert(markers.end(), effects.markers.begin(), effects.markers.end());
    for (const Reply& pending : effects.responses) REQUIRE(responses.emplace(pending.token, pending.response).second);
    for (size_t i = 0; i < effects.producer_ids_wanted; ++i) {
      coordinator_->OnProducerId(now_, next_producer_id < 0 ? -1 : next_producer_id++, &out_);
      CarryOut();
    }
  }

  const Options options_;
  Now now_{Instant::FromNanos(1), 1'000'000};
  std::unique_ptr<Coordinator> coordinator_;
  Effects out_;
  uint64_t last_token_ = 0;
};

Producer ProducerOf(const Response& response) {
  REQUIRE(ErrorOf(response) == wire::kNone);
  if (const auto* end = std::get_if<wire::EndTxnResponse>(&response)) return {end->producer_id, end->producer_epoch};
  const auto& init = std::get<wire::InitProducerIdResponse>(response);
  return {init.producer_id, init.producer_epoch};
}

TEST_CASE("Records of __transaction_state have Kafka's layout", "[transactions]") {
  CHECK(absl::BytesToHexString(EncodeKey("t")) == "0000000174");
  Transaction transaction{.producer_id = 7,
                          .producer_epoch = 3,
                          .timeout_ms = 60'000,
                          .state = State::kOngoing,
                          .partitions = {{"a", {1}}},
                          .update_ms = 2,
                          .start_ms = 1,
                          .client_version = 2};
  const std::string head = "000000000000000700030000ea6001";
  const std::string times = "00000000000000020000000000000001";
  CHECK(absl::BytesToHexString(EncodeValue(transaction)) ==
        "0001" + head + "020261020000000100" + times + "0102020002");
  transaction.client_version = 0;
  const std::string version_0 = "0000" + head + "000000010001610000000100000001" + times;
  CHECK(DecodeValue(absl::HexStringToBytes(version_0)).value() == transaction);

  transaction.previous_producer_id = 5;
  transaction.next_producer_id = 9;
  transaction.last_producer_epoch = 2;
  const std::string bytes = EncodeValue(transaction);
  CHECK(DecodeValue(bytes).value() == transaction);
  for (size_t size = 0; size < bytes.size(); ++size) CHECK_FALSE(DecodeValue(bytes.substr(0, size)).ok());
  CHECK_FALSE(DecodeKey(absl::HexStringToBytes("0001000174")).ok());
}

TEST_CASE("InitProducerId bumps the epoch, is idempotent on a retry, and fences older producers", "[transactions]") {
  Shard shard;
  CHECK(ErrorOf(shard.Init(kNoProducer, "")) == wire::kInvalidRequest);
  for (const int32_t timeout_ms : {0, 900'001}) {
    CHECK(ErrorOf(shard.Call(wire::InitProducerIdRequest{"t", timeout_ms}, 4)) == wire::kInvalidTransactionTimeout);
  }
  shard.next_producer_id = -1;
  CHECK(ErrorOf(shard.Init()) == wire::kCoordinatorLoadInProgress);
  shard.next_producer_id = 100;
  CHECK(ProducerOf(shard.Init()) == Producer{100, 0});
  CHECK(ProducerOf(shard.Init({100, 0})) == Producer{100, 1});
  shard.FailOver();
  CHECK(ProducerOf(shard.Init({100, 0})) == Producer{100, 1});
  CHECK(ProducerOf(shard.Init()) == Producer{100, 2});
  CHECK(ErrorOf(shard.Init({100, 1})) == wire::kProducerFenced);
  CHECK(ErrorOf(shard.Init({100, 1}, "t", 3)) == wire::kInvalidProducerEpoch);

  REQUIRE(shard.Add({100, 2}) == wire::kNone);
  CHECK(ErrorOf(shard.Init({100, 1})) == wire::kProducerFenced);
  CHECK(shard.StateOf() == "Ongoing");
}

TEST_CASE("A new producer aborts its predecessor's transaction", "[transactions]") {
  const int16_t version = GENERATE(kOldEnd, kNewEnd);
  Shard shard;
  const Producer zombie = ProducerOf(shard.Init());
  REQUIRE(shard.Add(zombie, version == kNewEnd ? 4 : 3) == wire::kNone);
  CHECK(ErrorOf(shard.Init()) == wire::kConcurrentTransactions);
  const Markers markers = shard.WriteMarkers();
  CHECK_FALSE(markers.commit);
  CHECK(markers.producer_epoch == 1);
  for (const bool commit : {true, false}) CHECK(ErrorOf(shard.End(zombie, commit, version)) == wire::kProducerFenced);
  CHECK(ProducerOf(shard.Init()) == Producer{100, 2});
}

TEST_CASE("Under the old protocol a producer keeps the same epoch through a whole transaction", "[transactions]") {
  Shard shard;
  const Producer producer = ProducerOf(shard.Init());
  CHECK(ErrorOf(shard.End(producer, true, kOldEnd)) == wire::kInvalidTxnState);
  CHECK(shard.Add({101, 0}) == wire::kInvalidProducerIdMapping);
  CHECK(shard.Add({100, 1}) == wire::kProducerFenced);
  AddRequest unknown = Shard::Adding(producer);
  unknown.topics[0].partitions.push_back(2);
  const auto results = std::get<AddResponse>(shard.Call(unknown, 3)).topic_results.at(0).results_by_partition;
  CHECK(results.at(0).partition_error_code == wire::kOperationNotAttempted);
  CHECK(results.at(1).partition_error_code == wire::kUnknownTopicOrPartition);
  CHECK(shard.Verify(producer, 0) == wire::kTransactionAbortable);

  REQUIRE(shard.Add(producer) == wire::kNone);
  CHECK(shard.Verify(producer, 0) == wire::kNone);
  CHECK(shard.Verify(producer, 1) == wire::kTransactionAbortable);
  CHECK(ErrorOf(shard.End(producer, true, kOldEnd)) == wire::kNone);
  CHECK(ErrorOf(shard.End(producer, false, kOldEnd)) == wire::kInvalidTxnState);
  const Markers markers = shard.WriteMarkers();
  CHECK((markers.commit && !markers.bumps_epoch && markers.producer_epoch == 0));
  CHECK(markers.partitions == TopicPartitions{{"a", {0}}});
  CHECK(ErrorOf(shard.End(producer, true, kOldEnd)) == wire::kNone);
  CHECK(shard.Verify(producer, 0) == wire::kTransactionAbortable);
}

TEST_CASE("Under transaction.version 2 a late EndTxn doesn't end the next transaction", "[transactions]") {
  Shard shard;
  const Producer first = ProducerOf(shard.Init());
  REQUIRE(shard.Add(first, 4) == wire::kNone);
  const Producer second = ProducerOf(shard.End(first, true, kNewEnd));
  CHECK(second == Producer{100, 1});
  shard.FailOver();
  const Markers markers = shard.WriteMarkers();
  CHECK((markers.commit && markers.bumps_epoch && markers.producer_epoch == 1));
  CHECK(ProducerOf(shard.End(first, true, kNewEnd)) == second);
  CHECK(ErrorOf(shard.End(first, false, kNewEnd)) == wire::kInvalidTxnState);
  CHECK(shard.Add(first, 4) == wire::kProducerFenced);

  CHECK(ErrorOf(shard.End(second, true, kNewEnd)) == wire::kInvalidTxnState);
  const Producer third = ProducerOf(shard.End(second, false, kNewEnd));
  CHECK(shard.markers.empty());
  REQUIRE(shard.Add(third, 4) == wire::kNone);
  CHECK(ErrorOf(shard.End(second, false, kNewEnd)) == wire::kProducerFenced);
  CHECK(shard.StateOf() == "Ongoing");
}

TEST_CASE("The next transaction waits briefly for the markers", "[transactions]") {
  Shard shard;
  const Producer producer = ProducerOf(shard.Init());
  REQUIRE(shard.Add(producer) == wire::kNone);
  shard.End(producer, true, kOldEnd);
  const uint64_t waits = shard.Send(Shard::Adding(producer), 3);
  CHECK_FALSE(shard.responses.contains(waits));
  SECTION("the markers are written") {
    shard.WriteMarkers();
    CHECK(ErrorOf(shard.responses.at(waits)) == wire::kNone);
    CHECK(shard.StateOf() == "Ongoing");
  }
  SECTION("the markers take too long") {
    shard.Pass(Options().markers_wait);
    CHECK(ErrorOf(shard.responses.at(waits)) == wire::kConcurrentTransactions);
    CHECK(shard.Add(producer) == wire::kConcurrentTransactions);
  }
}

TEST_CASE("A transaction is aborted at its timeout, even after a coordinator failover", "[transactions]") {
  const int16_t version = GENERATE(kOldEnd, kNewEnd);
  Shard shard;
  const Producer producer = ProducerOf(shard.Init());
  REQUIRE(shard.Add(producer, version == kNewEnd ? 4 : 3) == wire::kNone);
  shard.Pass(absl::Milliseconds(kTimeoutMs - 1));
  if (GENERATE(false, true)) shard.FailOver();
  CHECK(shard.markers.empty());
  shard.Pass(absl::Milliseconds(1));
  CHECK_FALSE(shard.WriteMarkers().commit);
  if (version == kOldEnd) {
    CHECK(ErrorOf(shard.End(producer, true, version)) == wire::kProducerFenced);
  } else {
    CHECK(ErrorOf(shard.End(producer, true, version)) == wire::kInvalidTxnState);
    CHECK(ProducerOf(shard.End(producer, false, version)) == Producer{100, 1});
  }
}

TEST_CASE("A producer whose epoch is exhausted gets a new producer id", "[transactions]") {
  Shard shard;
  const Producer last{7, INT16_MAX - 1};
  const Producer next{100, 0};
  shard.Load({.producer_id = 7, .producer_epoch = last.second, .timeout_ms = kTimeoutMs, .update_ms = 1'000'000});
  SECTION("InitProducerId") {
    CHECK(ProducerOf(shard.Init(last)) == next);
    CHECK(ProducerOf(shard.Init(last)) == next);
  }
  SECTION("EndTxn") {
    REQUIRE(shard.Add(last, 4) == wire::kNone);
    CHECK(ProducerOf(shard.End(last, true, kNewEnd)) == next);
    shard.FailOver();
    const Markers markers = shard.WriteMarkers();
    CHECK(Producer{markers.producer_id, markers.producer_epoch} == Producer{7, INT16_MAX});
    CHECK(ProducerOf(shard.End(last, true, kNewEnd)) == next);
  }
  SECTION("the transaction times out") {
    REQUIRE(shard.Add(last, 4) == wire::kNone);
    shard.Pass(absl::Milliseconds(kTimeoutMs));
    CHECK(shard.WriteMarkers().producer_epoch == INT16_MAX);
    CHECK(shard.Add({7, INT16_MAX}, 4) == wire::kProducerFenced);
    CHECK(ProducerOf(shard.End(last, false, kNewEnd)) == next);
  }
  CHECK(shard.Add(last, 4) == wire::kInvalidProducerIdMapping);
  CHECK(shard.Add(next, 4) == wire::kNone);
}

TEST_CASE("An idle transactional id is removed after id_expiration, or earlier if a new id would exceed ids_max",
          "[transactions]") {
  Shard shard({.id_expiration = absl::Milliseconds(500), .ids_max = 2});
  REQUIRE(shard.Add(ProducerOf(shard.Init())) == wire::kNone);
  shard.Init(kNoProducer, "first");
  shard.Init(kNoProducer, "second");
  CHECK(shard.StateOf("first").empty());
  shard.Pass(absl::Milliseconds(499));
  CHECK(shard.StateOf("second") == "Empty");
  shard.Pass(absl::Milliseconds(1));
  shard.FailOver();
  CHECK(ErrorOf(shard.Call(DescribeRequest{"second"}, 0)) == wire::kTransactionalIdNotFound);
  CHECK(shard.StateOf() == "Ongoing");
}

TEST_CASE("Without free memory, a new transactional id is refused until another has expired", "[transactions]") {
  Shard shard({.id_expiration = absl::Milliseconds(500), .state_bytes_max = 500});
  shard.Init();
  shard.FailOver();
  CHECK(ErrorOf(shard.Init(kNoProducer, "other")) == wire::kCoordinatorNotAvailable);
  const Producer producer = ProducerOf(shard.Init());
  CHECK(shard.Add(producer) == wire::kNone);
  CHECK(ErrorOf(shard.End(producer, true, kOldEnd)) == wire::kNone);
  shard.WriteMarkers();
  shard.Pass(absl::Milliseconds(500));
  CHECK(ErrorOf(shard.Init(kNoProducer, "other")) == wire::kNone);
}

TEST_CASE("Under pressure, only finished ids that are idle for the eviction age make room", "[transactions]") {
  Shard shard({.state_bytes_max = 1500, .pressure_bytes = 1000, .eviction_age = absl::Milliseconds(500)});
  REQUIRE(shard.Add(ProducerOf(shard.Init())) == wire::kNone);
  const Producer evicted = ProducerOf(shard.Init(kNoProducer, "old"));
  shard.Pass(absl::Milliseconds(499));
  shard.Init(kNoProducer, "young");
  CHECK(ErrorOf(shard.Init(kNoProducer, "new")) == wire::kCoordinatorNotAvailable);
  shard.Pass(absl::Milliseconds(1));
  CHECK(ErrorOf(shard.Init(kNoProducer, "new")) == wire::kNone);
  shard.FailOver();
  CHECK(shard.StateOf() == "Ongoing");
  CHECK(shard.StateOf("young") == "Empty");
  CHECK(ErrorOf(shard.Call(wire::EndTxnRequest{"old", evicted.first, evicted.second, true}, kOldEnd)) ==
        wire::kInvalidProducerIdMapping);
  shard.Pass(absl::Minutes(10));  // without a new id, and only until the pressure has ended
  CHECK(shard.StateOf("young").empty());
  CHECK(shard.StateOf("new") == "Empty");
}

TEST_CASE("Without free memory, a transaction gets no further partition, but can end", "[transactions]") {
  Shard shard({.state_bytes_max = 500, .partition_bytes_min = 200});
  const Producer producer = ProducerOf(shard.Init());
  REQUIRE(shard.Add(producer) == wire::kNone);
  CHECK(ErrorOf(shard.Call(Shard::Adding(producer, 1), 3)) == wire::kCoordinatorNotAvailable);
  CHECK(shard.Add(producer) == wire::kNone);
  CHECK(ErrorOf(shard.End(producer, true, kOldEnd)) == wire::kNone);
  shard.WriteMarkers();
  CHECK(ErrorOf(shard.Call(Shard::Adding(producer, 1), 3)) == wire::kNone);
}

TEST_CASE("ListTransactions filters by state, producer, duration and pattern", "[transactions]") {
  Shard shard;
  REQUIRE(shard.Add(ProducerOf(shard.Init())) == wire::kNone);
  shard.Init(kNoProducer, "other");
  shard.Pass(absl::Milliseconds(100));
  const auto count = [&](const wire::ListTransactionsRequest& request) {
    return std::get<wire::ListTransactionsResponse>(shard.Call(request, 2)).transaction_states.size();
  };
  CHECK(count({}) == 2);
  CHECK(count({.state_filters = {"Ongoing"}}) == 1);
  CHECK(count({.state_filters = {"Nonsense"}}) == 0);
  CHECK(count({.producer_id_filters = {101}}) == 1);
  CHECK(count({.state_filters = {"Ongoing"}, .duration_filter = 99}) == 1);
  CHECK(count({.state_filters = {"Ongoing"}, .duration_filter = 100}) == 0);
  CHECK(count({.transactional_id_pattern = "o.*"}) == 1);
  CHECK(ErrorOf(shard.Call(wire::ListTransactionsRequest{.transactional_id_pattern = "("}, 2)) ==
        wire::kInvalidRegularExpression);
}

TEST_CASE("After a timeout, a producer on the old protocol gets a new epoch unless it was replaced", "[transactions]") {
  Shard shard;
  const Producer producer = ProducerOf(shard.Init());
  REQUIRE(shard.Add(producer) == wire::kNone);
  shard.Pass(absl::Milliseconds(kTimeoutMs));
  shard.WriteMarkers();
  if (GENERATE(false, true)) shard.FailOver();
  CHECK(shard.Add(producer) == wire::kProducerFenced);
  SECTION("it continues") {
    const Producer next = ProducerOf(shard.Init(producer));
    CHECK(ErrorOf(shard.End(next, true, kOldEnd)) == wire::kInvalidTxnState);
    CHECK(shard.Add(next) == wire::kNone);
  }
  SECTION("it was replaced") {
    shard.Init();
    CHECK(ErrorOf(shard.Init(producer)) == wire::kProducerFenced);
  }
}

}  // namespace
}  // namespace quorate::transactions
