// SimulatePartitions passes right programs, and names the fault of each wrong one.
#include "quorate/partition_simulator.h"

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "quorate/persistent_map.h"
#include "support/catch.h"
#ifdef QUORATE_TEST_HAS_SQLITE
#include "quorate/sqlite_state_machine.h"
#endif

namespace quorate::partition_simulator_test {
namespace {

using matchers::Contains;

enum class Bug : uint8_t { kNone, kShared, kForgetful, kUndeclared, kRefusing, kEndless, kThrowing, kOrderAcrossKeys };

// A write "KEY" counts, and sends "KEY" and "KEY'" to the topic "copies" and to a feed. A timer sends once more.
class SendingCounter : public StateMachine {
 public:
  SendingCounter(Bug bug, int* shared) : bug_(bug), shared_(shared) {}

  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) record.sender.empty() ? Write(record) : Receive(record);
    return absl::OkStatus();
  }
  absl::StatusOr<std::optional<ScheduledRecord>> NextScheduledRecord() override {
    if (CountOf("all") < 3 || CountOf("timer") > 0) return std::nullopt;
    return ScheduledRecord{.time = absl::UnixEpoch(), .data = "timer"};
  }
  [[nodiscard]] absl::StatusOr<std::string> Query(absl::string_view key) const {
    return absl::StrCat(CountOf(std::string(key)));
  }
  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override {
    return SnapshotOf(counts_, [](const auto& key, int count) { return absl::StrCat(count, " ", key); });
  }
  absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition /*position*/) override {
    for (auto record = records.Next().value(); record.has_value(); record = records.Next().value())
      counts_[std::string(record->substr(record->find(' ') + 1))] = std::stoi(std::string(*record));
    return absl::OkStatus();
  }

 private:
  [[nodiscard]] int CountOf(const std::string& key) const {
    const auto found = counts_.find(key);
    return found == counts_.end() ? 0 : found->second;
  }

  void Write(const CommittedRecord& record) {
    const std::string key(record.data);
    ++counts_["all"];
    const int count = ++counts_[key];
    record.Send(bug_ == Bug::kUndeclared ? "other" : "copies", key, key);
    record.Send("copies", key + "'", key + "'");
    const int wrong = bug_ == Bug::kShared ? ++*shared_ : ++unsaved_;
    record.Send("feed", key, absl::StrCat(bug_ == Bug::kShared || bug_ == Bug::kForgetful ? wrong : count));
  }

  void Receive(const CommittedRecord& record) {
    const std::string key(record.data);
    if (bug_ == Bug::kThrowing) throw std::runtime_error("a surprise");
    if (bug_ == Bug::kEndless) record.Send("copies", key, key);
    const bool is_early = absl::EndsWith(key, "'") && CountOf(key) >= CountOf(key.substr(0, key.size() - 1));
    if (bug_ == Bug::kRefusing || (bug_ == Bug::kOrderAcrossKeys && is_early)) {
      *record.refusal = absl::NotFoundError("not now");
      return;
    }
    ++counts_[key];
  }

  const Bug bug_;
  int* const shared_;
  int unsaved_ = 0;
  PersistentMap<std::string, int> counts_;
};

struct Counting : PartitionWorkload {
  PartitionWrite Next(Random* random) override {
    const std::string key = absl::StrCat("k", random->Below(5));
    return {"counts", key, key};
  }
  void OnResult(const PartitionWrite& write, const absl::StatusOr<std::string>& result) override {
    written[write.key] += result.ok() ? 1 : 0;
  }
  absl::Status Check(SimulatedPartitions& partitions) override {
    for (const auto& [key, count] : written) {
      if (partitions.Query("copies", key, key).value() != absl::StrCat(count))
        return absl::InternalError("the copy of " + key + " is wrong");
    }
    std::map<std::string, int> fed;
    for (const SentMessage& record : partitions.KafkaRecords("feed")) {
      if (checks_feed && record.key != "timer" && record.data != absl::StrCat(++fed[record.key]))
        return absl::InternalError("the feed is out of order");
    }
    return on_check ? on_check(partitions) : absl::OkStatus();
  }
  std::map<std::string, int> written;
  bool checks_feed = true;
  std::function<absl::Status(SimulatedPartitions&)> on_check;
};

PartitionSimulationOptions OptionsWith(const ReplicaFactory& factory) {
  const std::vector<std::string> targets = {"copies", "feed"};
  return {.topics = {{.name = "counts", .partitions = 3, .state_machines = factory, .sends_to = targets},
                     {.name = "copies", .partitions = 1, .state_machines = factory, .sends_to = targets},
                     {.name = "feed", .partitions = 1, .kind = TopicKind::kRecords}},
          .seeds = 20};
}

PartitionSimulationOptions OptionsWith(Bug bug) {
  return OptionsWith([bug, shared = std::make_shared<int>()](const ReplicaInfo& /*replica*/) {
    return std::make_unique<SendingCounter>(bug, shared.get());
  });
}

std::string Simulate(const PartitionSimulationOptions& options, const Counting& workload = {}) {
  return std::string(SimulatePartitions(options, [&] { return std::make_unique<Counting>(workload); }).message());
}

TEST_CASE("Simulated partitions get each message once and in order, and a seed repeats", "[partition_simulator]") {
  PartitionSimulationOptions options = OptionsWith(Bug::kNone);
  std::string trace;
  options.trace = [&](absl::string_view line) { absl::StrAppend(&trace, line, "\n"); };
  CHECK(Simulate(options).empty());
  CHECK_THAT(trace, Contains("a message from counts") && Contains("its timer's record") && Contains("elects") &&
                        Contains("by a copy"));
  const std::string first = std::exchange(trace, {});
  CHECK(Simulate(options).empty());
  CHECK((trace == first));
}

TEST_CASE("The simulation of partitions names each fault of a state machine", "[partition_simulator]") {
  const auto [bug, cause] = GENERATE(table<Bug, std::string>({{Bug::kShared, "differ in the messages"},
                                                              {Bug::kForgetful, "a restart or a copy loses"},
                                                              {Bug::kUndeclared, "isn't in its sends_to"},
                                                              {Bug::kRefusing, "dead letter"},
                                                              {Bug::kEndless, "messages still follow"},
                                                              {Bug::kThrowing, "threw a surprise"},
                                                              {Bug::kOrderAcrossKeys, "not now"}}));
  Counting workload;
  workload.checks_feed = false;
  CHECK_THAT(Simulate(OptionsWith(bug), workload), Contains("seed 1 fails") && Contains(cause));
}

TEST_CASE("The simulation of partitions obeys validate, and reports the workload's check", "[partition_simulator]") {
  PartitionSimulationOptions options = OptionsWith(Bug::kNone);
  options.topics.front().configure_group = [](QuorumOptions& group) {
    group.validate = [](absl::string_view record) {
      return record == "k0" ? absl::NotFoundError("no") : absl::OkStatus();
    };
  };
  Counting workload;
  workload.on_check = [](SimulatedPartitions& partitions) {
    CHECK(partitions.QueryAllPartitions("counts", "k0").value() == std::vector<std::string>(3, "0"));
    CHECK(absl::IsNotFound(partitions.Query("feed", "k0", "").status()));
    return absl::InternalError("my own rule");
  };
  CHECK_THAT(Simulate(options, workload), Contains("my own rule"));
}

TEST_CASE("The simulation of partitions refuses topics that it can't run", "[partition_simulator]") {
  CHECK(Simulate({}) == "no topic has state_machines");
  PartitionSimulationOptions options = OptionsWith(Bug::kNone);
  CHECK_THAT(std::string(SimulatePartitions(options, nullptr).message()), Contains("no workload"));
  options.topics.pop_back();
  CHECK_THAT(Simulate(options), Contains("declare that too"));
  options.topics.front().partitions = 0;
  CHECK_THAT(Simulate(options), Contains("needs 1 to"));
}

#ifdef QUORATE_TEST_HAS_SQLITE
// It has no table for the key "k4", whose writes therefore fail their trial.
struct SqlCounter : SqliteStateMachine {
  SqlCounter(const std::string& directory, bool has_field)
      : SqliteStateMachine({.directory = directory, .migrations = {"CREATE TABLE counts (key TEXT PRIMARY KEY, n)"}}),
        has_field(has_field) {}

  absl::Status ApplyRecord(const CommittedRecord& record) override {
    if (record.data == "k4") return RunSql("SELECT * FROM missing").status();
    const auto rows =
        RunSql("INSERT INTO counts VALUES (?, 1) ON CONFLICT DO UPDATE SET n = n + 1 RETURNING n", {record.data});
    if (!rows.ok() || !record.sender.empty()) return rows.status();
    record.Send("copies", record.data, std::string(record.data));
    record.Send("feed", record.data, absl::StrCat(has_field ? ++field : rows->front().front().integer()));
    return absl::OkStatus();
  }
  absl::StatusOr<std::string> Query(absl::string_view key) {
    return absl::StrCat(RunSql("SELECT ifnull(sum(n), 0) FROM counts WHERE key = ?", {key})->front().front().integer());
  }

  bool has_field;
  int64_t field = 0;
};

TEST_CASE("Simulated partitions run on SQLite, and a state outside of it is found", "[partition_simulator]") {
  const bool has_field = GENERATE(false, true);
  PartitionSimulationOptions options = OptionsWith(
      [has_field](const ReplicaInfo& replica) { return std::make_unique<SqlCounter>(replica.directory, has_field); });
  options.seeds = 2;
  Counting workload;
  workload.checks_feed = !has_field;
  const std::string failure = Simulate(options, workload);
  CAPTURE(failure);
  CHECK((has_field ? absl::StrContains(failure, "a restart or a copy loses") : failure.empty()));
}
#endif

}  // namespace
}  // namespace quorate::partition_simulator_test
