#include "testing/simulator/machine_watch.h"

#include <algorithm>
#include <optional>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "quorum/state/apply/local_call.h"
#include "testing/simulator/message_digest.h"

namespace quorate::testing::simulator {
namespace {

// The state is looked at where an offset's hash says so: on all nodes at the same places.
constexpr uint64_t kStateEvery = 37;
// Of an answer, in a report.
constexpr size_t kAnswerShown = 60;

class StoredRecords final : public SnapshotRecords {
 public:
  explicit StoredRecords(const std::vector<std::string>* records) : records_(records) {}
  absl::StatusOr<std::optional<absl::string_view>> Next() override {
    if (at_ == records_->size()) return std::nullopt;
    return std::optional<absl::string_view>((*records_)[at_++]);
  }

 private:
  const std::vector<std::string>* const records_;
  size_t at_ = 0;
};

std::string Whose(const AnswerTable::Answer& answer) {
  const std::string node = absl::StrCat("node ", answer.node);
  if (answer.twin) return absl::StrCat("a copy made from a snapshot of ", node);
  return answer.loaded ? absl::StrCat(node, ", whose state began with a snapshot,") : node;
}

bool IsSampled(Offset end) {
  TraceHash hash;
  hash.Mix(static_cast<uint64_t>(end.value()));
  return hash.value() % kStateEvery == 0;
}

}  // namespace

absl::Status ApplyMigrationOrKey(DiskStateMachine* database, const LoggedMigration& migration) {
  return migration.number == 0 ? database->ApplyLoggedKey(migration.offset, migration.text)
                               : database->ApplyLoggedMigration(migration);
}

absl::StatusOr<std::vector<std::string>> RecordsOf(StateMachine* machine) {
  absl::StatusOr<std::unique_ptr<SnapshotSource>> source = machine->CaptureSnapshot();
  if (!source.ok()) return source.status();
  std::vector<std::string> records;
  if (*source == nullptr) return absl::UnimplementedError("this state machine takes no snapshots");
  while (true) {
    absl::StatusOr<std::optional<std::string>> next = (*source)->Next();
    if (!next.ok()) return next.status();
    if (!next->has_value()) return records;
    records.push_back(**std::move(next));
  }
}

absl::Status LoadRecords(StateMachine* machine, const std::vector<std::string>& records, LogPosition position) {
  StoredRecords stored(&records);
  return machine->LoadSnapshot(stored, position);
}

absl::Status MachineWatch::Apply(absl::Span<const CommittedRecord> records) {
  if (answers_->states != nullptr && records.size() > 1) {
    // One at a time: between two records of one call nobody could look at the state.
    for (size_t i = 0; i < records.size(); ++i) {
      if (absl::Status applied = Apply(records.subspan(i, 1)); !applied.ok()) return applied;
    }
    return absl::OkStatus();
  }
  if (!detached_) CheckRecords(records);
  // Where nobody waits for a result one is asked for now and then, and always where it can be compared.
  std::vector<std::string> results(records.size());
  std::vector<CommittedRecord> shown(records.begin(), records.end());
  for (size_t i = 0; i < shown.size(); ++i) {
    if (shown[i].result == nullptr && random_.Below(2) == 0) shown[i].result = &results[i];
  }
  const absl::Status applied = machine_->Apply(shown);
  if (!applied.ok() || detached_) return applied;
  NoteState(&records.back());
  for (size_t i = 0; i < shown.size(); ++i) {
    if (shown[i].result != nullptr) CheckResult(shown[i], /*twin=*/false);
  }
  end_ = records.back().offset + 1;
  FeedTwin(records);
  if (database_ == nullptr) SampleState();
  return applied;
}

void MachineWatch::AdoptTried(absl::Span<const CommittedRecord> records) {
  if (detached_ || records.empty()) return;
  CheckRecords(records);
  for (const CommittedRecord& record : records) CheckResult(record, /*twin=*/false);
}

void MachineWatch::SampleState() {
  if (IsSampled(end_) || (answers_->states != nullptr && answers_->states->looks())) CheckState();
}

absl::Status MachineWatch::Migrate(const LoggedMigration& migration) {
  absl::Status applied = ApplyMigrationOrKey(database_, migration);
  if (!applied.ok() || detached_) return applied;
  const Offset last = std::min(migration.offset + 1, referee_->history().committed_end());
  const bool is_ahead = end_ <= migration.offset;
  while (end_ < last && referee_->Decide(end_, History::Fate::kSkipped)) ++end_;
  if (!is_ahead || end_ != migration.offset + 1) {
    referee_->Fail("I-23", absl::StrCat("node ", node_, " applies the migration at offset ", migration.offset.value(),
                                        " out of order"));
  } else if (!migration.refusal->ok()) {
    referee_->Fail("I-30", absl::StrCat("migration ", migration.number, " fails on node ", node_, ": ",
                                        migration.refusal->message()));
  }
  answers_->migrations[migration.offset] = {migration.number, std::string(migration.text), migration.time};
  return applied;
}

// I-23: what is committed, in order, without a gap.
void MachineWatch::CheckRecords(absl::Span<const CommittedRecord> records) {
  const History& history = referee_->history();
  for (const CommittedRecord& record : records) {
    const bool is_ahead = record.offset >= end_ && record.offset < history.committed_end();
    Offset expected = end_;
    while (is_ahead && expected < record.offset && referee_->Decide(expected, History::Fate::kSkipped)) ++expected;
    if (!is_ahead || expected != record.offset || !referee_->Decide(expected, History::Fate::kApplied)) {
      return referee_->Fail(
          "I-23", absl::StrCat("node ", node_, " applies the record at offset ", record.offset.value(),
                               ", which isn't the next one for state machines from offset ", end_.value(), " on"));
    }
    const History::Committed& batch = history.committed()[history.IndexOf(record.offset)];
    const auto index = static_cast<size_t>(record.offset - batch.entry.base);
    if (batch.records[index] != record.data || batch.entry.epoch != record.epoch) {
      return referee_->Fail("I-23", absl::StrCat("node ", node_, " applies other bytes at offset ",
                                                 record.offset.value(), " than were committed"));
    }
    end_ = record.offset + 1;
    if (std::ssize(answers_->times) < end_.value()) answers_->times.resize(static_cast<size_t>(end_.value()));
    answers_->times[static_cast<size_t>(record.offset.value())] = record.time;
  }
}

void MachineWatch::CheckResult(const CommittedRecord& record, bool twin) {
  const bool is_refused = record.refusal != nullptr && !record.refusal->ok();
  const absl::string_view result = is_refused ? absl::string_view(kRefusedAnswer) : *record.result;
  const auto index = static_cast<size_t>(record.offset.value());
  if (answers_->results.size() <= index) answers_->results.resize(index + 1);
  AnswerTable::Answer& known = answers_->results[index];
  const uint64_t digest = BytesDigest(result);
  if (known.node >= 0 && known.digest == digest) return;
  const AnswerTable::Answer answer{digest, std::string(result.substr(0, kAnswerShown)), node_, loaded_, twin};
  if (known.node < 0) {
    known = answer;
    return;
  }
  referee_->Fail(twin || loaded_ ? "I-18" : "I-17",
                 absl::StrCat("the state machine's answer to the record at offset ", record.offset.value(), ", \"",
                              absl::CHexEscape(record.data.substr(0, kAnswerShown)),
                              "\", isn't a function of the records: ", Whose(answer), " answers \"", answer.beginning,
                              "\", ", Whose(known), " answered \"", known.beginning, "\""));
}

void MachineWatch::FeedTwin(absl::Span<const CommittedRecord> records) {
  if (twin_ == nullptr) return;
  std::vector<std::string> results(records.size());
  std::vector<CommittedRecord> shown(records.begin(), records.end());
  std::vector<absl::Status> refusals(records.size());
  for (size_t i = 0; i < shown.size(); ++i) {
    shown[i].result = &results[i];
    shown[i].refusal = &refusals[i];
  }
  const absl::Status applied = twin_->Apply(shown);
  if (!applied.ok()) {
    return referee_->Fail("I-18", absl::StrCat("a copy made from a snapshot refuses the record at offset ",
                                               records.front().offset.value(), ": ", applied.message()));
  }
  for (size_t i = 0; i < shown.size(); ++i) {
    CheckResult(shown[i], /*twin=*/true);
  }
}

void MachineWatch::NoteState(const CommittedRecord* last) {
  StateTable* const states = answers_->states;
  if (states == nullptr || !states->looks() || database_ != nullptr) return;
  absl::StatusOr<std::vector<std::string>> records = RecordsOf(machine_.get());
  if (!records.ok()) return;  // CheckState looks into that
  const std::string whose = absl::StrCat("node ", node_, loaded_ ? ", whose state began with a snapshot," : "");
  if (!states->Note(end_, last, whose, *std::move(records))) {
    referee_->Fail(loaded_ ? "I-18" : "I-17", states->difference());
  }
}

// The node marks its calls as local for the wrapper that it knows, so these three mark them for the watched one.
absl::StatusOr<std::optional<ScheduledRecord>> MachineWatch::NextScheduledRecord() {
  if (!answers_->schedules) return std::nullopt;
  const quorum::LocalCall local(machine_.get());
  absl::StatusOr<std::optional<ScheduledRecord>> next = machine_->NextScheduledRecord();
  if (next.ok() && next->has_value()) answers_->scheduled.insert((*next)->data);
  return next;
}

absl::StatusOr<std::string> MachineWatch::DigestForComparison() {
  const quorum::LocalCall local(machine_.get());
  return machine_->DigestForComparison();
}

absl::StatusOr<DeferredAnswer> MachineWatch::CaptureDigestForComparison() {
  const quorum::LocalCall local(machine_.get());
  return machine_->CaptureDigestForComparison();
}

void MachineWatch::CheckCapturedDigest(const std::string& digest) {
  absl::StatusOr<DeferredAnswer> captured = CaptureDigestForComparison();
  // A comparison may fail, for example once the views are revoked. It must not be wrong.
  if (!captured.ok() || *captured == nullptr || (*std::move(captured))().value_or(digest) == digest) return;
  referee_->Fail("I-17", absl::StrCat("at offset ", end_.value(), ", CaptureDigestForComparison of node ", node_,
                                      " gives other bytes than DigestForComparison"));
}

void MachineWatch::CheckDatabase() {
  const absl::StatusOr<std::string> digest = DigestForComparison();
  if (digest.ok()) {
    referee_->StateDigest(node_, end_, BytesDigest(*digest), loaded_ ? "loaded" : "applied");
    CheckCapturedDigest(*digest);
  } else if (!absl::IsUnimplemented(digest.status())) {
    referee_->Fail("I-30", absl::StrCat("the digest of node ", node_, " fails: ", digest.status().message()));
  }
}

void MachineWatch::CheckState() {
  if (!takes_snapshots_ || detached_) return;
  if (database_ != nullptr) return CheckDatabase();
  absl::StatusOr<std::vector<std::string>> records = RecordsOf(machine_.get());
  takes_snapshots_ = records.status().code() != absl::StatusCode::kUnimplemented;
  if (!takes_snapshots_) return;
  if (!records.ok()) {
    return referee_->Fail("I-18", absl::StrCat("the state machine can't be captured: ", records.status().message()));
  }
  uint64_t digest = records->size();
  for (const std::string& record : *records) digest = BytesDigest(record, digest);
  referee_->StateDigest(node_, end_, digest, loaded_ ? "loaded" : "applied");
  if (twin_ != nullptr) {
    absl::StatusOr<std::vector<std::string>> twins = RecordsOf(twin_.get());
    if (!twins.ok() || *twins != *records) {
      return referee_->Fail("I-18", absl::StrCat("at offset ", end_.value(), " the state of node ", node_,
                                                 " and that of a copy made from a snapshot of it differ"));
    }
  }
  twin_ = make_twin_();
  const absl::Status loaded = LoadRecords(twin_.get(), *records, LogPosition{leadership_.epoch, end_});
  if (!loaded.ok()) {
    referee_->Fail("I-18", absl::StrCat("the state machine can't load its own snapshot: ", loaded.message()));
  }
}

absl::Status MachineWatch::LoadSnapshot(SnapshotRecords& records, LogPosition position) {
  absl::Status loaded = machine_->LoadSnapshot(records, position);
  if (!loaded.ok() || detached_) return loaded;
  BeginAt(position.end);
  NoteState(nullptr);
  if (database_ == nullptr && IsSampled(end_)) CheckState();
  return loaded;
}

void MachineWatch::BeginAt(Offset end) {
  loaded_ = true;
  // Counted in records that state machines see: what the quorum wrote for itself after the last of them is no news.
  const History& history = referee_->history();
  end_ = std::min(end, history.committed_end());
  while (end_ > Offset(0) && history.FateOf(end_ - 1) != History::Fate::kApplied &&
         !answers_->migrations.contains(end_ - 1)) {
    end_ = end_ - 1;
  }
  twin_.reset();
}

// I-23: whoever is told that it leads has applied all that was committed in earlier epochs.
void MachineWatch::CheckCaughtUp() {
  const History& history = referee_->history();
  for (Offset offset = end_; offset < history.committed_end(); ++offset) {
    if (history.committed()[history.IndexOf(offset)].entry.epoch >= leadership_.epoch) return;
    if (referee_->Decide(offset, History::Fate::kSkipped)) continue;
    return referee_->Fail("I-23",
                          absl::StrCat("node ", node_, " is told that it leads epoch ", leadership_.epoch.value(),
                                       " before it has applied offset ", offset.value()));
  }
}

void MachineWatch::OnLeadership(const Leadership& leadership) {
  if (!detached_) {
    if (leadership.epoch < leadership_.epoch) {
      referee_->Fail("I-23", absl::StrCat("node ", node_, " tells of epoch ", leadership.epoch.value(), " after ",
                                          leadership_.epoch.value()));
    }
    leadership_ = leadership;
    if (leadership.is_self) CheckCaughtUp();
  }
  machine_->OnLeadership(leadership);
}

}  // namespace quorate::testing::simulator
