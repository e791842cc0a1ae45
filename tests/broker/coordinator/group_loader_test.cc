// Tests how a coordinator loads a partition of __consumer_offsets. The partition may have been written by quorate or by
// Kafka.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "broker/coordinator/coordinator_loader.h"
#include "broker/journal/fixtures.h"

namespace quorate::broker {
namespace {

using journal::Key;
using journal::Machine;

// A fake coordinator that appends each replayed record to `notes`, as "key=value".
class Notes final : public groups::Coordinator {
 public:
  explicit Notes(std::vector<std::string>* notes) : notes_(notes) {}
  absl::Status Replay(absl::string_view key, std::optional<absl::string_view> value) override {
    if (key == "bad") return absl::InvalidArgumentError("nobody can read this");
    notes_->push_back(absl::StrCat(key, "=", value.value_or("(gone)")));
    return absl::OkStatus();
  }
  void Start(groups::Now, MetadataImagePtr, groups::Effects*) override {}
  absl::Status ReplayPending(int64_t producer_id, absl::string_view key, absl::string_view value) override {
    return Replay(absl::StrCat(key, " of ", producer_id), value);
  }
  void Handle(groups::Now, const groups::Caller&, uint64_t, groups::Request, groups::Effects*) override {}
  void OnTime(groups::Now, groups::Effects*) override {}
  [[nodiscard]] Instant next_deadline() const override { return Instant::Infinite(); }
  void OnMetadata(groups::Now, MetadataImagePtr, groups::Effects*) override {}

 private:
  std::vector<std::string>* const notes_;
};

struct Log {
  Log() {
    REQUIRE(machine.Start().ok());
    REQUIRE(machine.Create(Key(0), "__consumer_offsets").ok());
  }
  void Append(std::vector<std::pair<std::string, std::optional<std::string>>> records,
              wire::Compression compression = wire::Compression::kNone) {
    wire::BatchBuilder builder({.compression = compression, .base_offset = end, .leader_epoch = 0});
    for (const auto& [key, value] : records) {
      wire::NewRecord record{.timestamp = 1, .key = key};
      if (value.has_value()) record.value = *value;
      builder.Add(record);
    }
    Append(builder.Build(), static_cast<int64_t>(records.size()));
  }
  void InTransaction(int64_t producer, const std::string& key, std::optional<std::string> value, int16_t epoch = 0) {
    wire::BatchBuilder builder({.producer_id = producer, .producer_epoch = epoch, .transactional = true});
    wire::NewRecord record{.timestamp = 1, .key = key};
    if (value.has_value()) record.value = *value;
    builder.Add(record);
    Append(builder.Build(), 1);
  }
  void EndTransaction(int64_t producer, bool commit) {
    Append(wire::EndTransactionMarker(commit, producer, 0, 0, 1), 1);
  }
  void Append(std::string batch, int64_t records) {
    wire::SetBaseOffset(end, batch.data());
    wire::SetLeaderEpoch(0, batch.data());
    end += records;
    REQUIRE(machine.Append(Key(0), batch, end).ok());
  }
  absl::StatusOr<Loaded<groups::Coordinator>> Load(bool cancelled = false) {
    notes.clear();
    return machine.Ask<Loaded<groups::Coordinator>>([&](auto done) {
      LoadCoordinator<groups::Coordinator>(machine.journal.get(), Key(0), Offset(0), Offset(end),
                                           std::make_unique<Notes>(&notes),
                                           std::make_shared<const std::atomic<bool>>(cancelled), std::move(done));
    });
  }

  Machine machine;
  std::vector<std::string> notes;
  int64_t end = 0;
};

TEST_CASE("transactional offsets take effect at the commit marker, and aborted offsets never do", "[groups]") {
  Log log;
  log.InTransaction(5, "committed", "1");
  log.InTransaction(6, "aborted", "1");
  log.InTransaction(7, "open", "1");
  log.InTransaction(5, "committed", "2");
  log.InTransaction(5, "gone", std::nullopt);
  log.InTransaction(5, "overtaken", "1");
  log.Append({{"overtaken", "2"}, {"between", "1"}});
  log.EndTransaction(6, false);
  log.EndTransaction(5, true);
  log.InTransaction(6, "aborted", "2");  // producer 6 writes the same key again, and this time it commits
  log.EndTransaction(6, true);
  CHECK(log.Load().status().ok());
  CHECK(log.notes ==
        std::vector<std::string>{"overtaken=2", "between=1", "committed=2", "gone=(gone)", "aborted=2", "open of 7=1"});
}

TEST_CASE("if a transaction's marker is lost, a later producer epoch doesn't commit that transaction", "[groups]") {
  Log log;
  log.InTransaction(5, "lost", "1");
  log.InTransaction(5, "committed", "1", 1);
  log.Append(wire::EndTransactionMarker(true, 5, 2, 0, 1), 1);
  CHECK(log.Load().status().ok());
  CHECK(log.notes == std::vector<std::string>{"committed=1"});
}

TEST_CASE("records of any codec are replayed in order, and markers are skipped", "[groups]") {
  Log log;
  CHECK(log.Load()->records == 0);
  log.Append({{"a", "1"}, {"b", "2"}});
  log.Append({{"a", "3"}, {"b", std::nullopt}}, wire::Compression::kLz4);
  log.Append(wire::EndTransactionMarker(true, 5, 0, 0, 1), 1);
  log.Append({{"c", std::string(5000, 'x')}}, wire::Compression::kZstd);
  const absl::StatusOr<Loaded<groups::Coordinator>> loaded = log.Load();
  REQUIRE(loaded.ok());
  CHECK(loaded->coordinator != nullptr);
  CHECK(loaded->records == 5);
  CHECK(loaded->unreadable == 0);
  CHECK(log.notes ==
        std::vector<std::string>{"a=1", "b=2", "a=3", "b=(gone)", absl::StrCat("c=", std::string(5000, 'x'))});
}

TEST_CASE("an unreadable record is reported, and the other records are loaded", "[groups]") {
  Log log;
  log.Append({{"a", "1"}, {"bad", "?"}, {"bad", "??"}, {"b", "2"}});
  const absl::StatusOr<Loaded<groups::Coordinator>> loaded = log.Load();
  REQUIRE(loaded.ok());
  CHECK(loaded->unreadable == 2);
  CHECK(loaded->first_reason == "offset 1: nobody can read this");
  CHECK(log.notes == std::vector<std::string>{"a=1", "b=2"});
}

TEST_CASE("a cancelled load stops reading the log", "[groups]") {
  Log log;
  log.Append({{"a", "1"}});
  CHECK(absl::IsCancelled(log.Load(true).status()));
  CHECK(log.notes.empty());
}

}  // namespace
}  // namespace quorate::broker
