#include "simulator/cluster/store_ledger.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "metadata/raft_groups.h"
#include "quorate/status.h"
#include "testing/simulator/simulated_database.h"

namespace quorate::cluster_simulator {

std::vector<ReplicaKey> VoterKeysIn(const QuorumDescription& view) {
  std::vector<ReplicaKey> keys(view.voters.size());
  std::ranges::transform(view.voters, keys.begin(), &ReplicaStatus::key);
  return keys;
}

class StoreLedger::Counter final : public StateMachine {
 public:
  Counter(StoreLedger* ledger, Group* group) : ledger_(ledger), group_(group) {}

  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    if (ledger_->on_apply) ledger_->on_apply(records.size());
    ledger_->OnState(*group_, count_);
    for (const CommittedRecord& record : records) {
      ledger_->OnApplied(*group_, ++count_, std::string(record.data), record.offset);
      if (record.result != nullptr) *record.result = Query("");
    }
    return absl::OkStatus();
  }
  [[nodiscard]] std::string Query(absl::string_view /*question*/) const {
    return absl::StrCat(group_->name, " ", count_);
  }
  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override {
    return std::make_unique<Source>(absl::StrCat(count_));
  }
  absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition /*position*/) override {
    ledger_->report_->Count("snapshots of groups loaded");
    const absl::StatusOr<std::optional<absl::string_view>> record = records.Next();
    if (!record.ok()) return record.status();
    if (!absl::SimpleAtoi(record->value_or(""), &count_)) return absl::DataLossError("no count");
    ledger_->OnState(*group_, count_);
    for (const auto& [number, write] : group_->in_doubt) {
      if (number > group_->writes.size() && number <= count_)
        ledger_->OnApplied(*group_, number, write.first, write.second);
    }
    return absl::OkStatus();
  }

 private:
  class Source final : public SnapshotSource {
   public:
    explicit Source(std::string record) : record_(std::move(record)) {}
    absl::StatusOr<std::optional<std::string>> Next() override { return std::exchange(record_, std::nullopt); }

   private:
    std::optional<std::string> record_;
  };

  StoreLedger* const ledger_;
  Group* const group_;
  size_t count_ = 0;
};

StoreLedger::Group& StoreLedger::At(const PartitionId& id) {
  const auto [entry, is_new] = groups_.try_emplace(id);
  Group& group = entry->second;
  if (!is_new) return group;
  group.name = absl::StrCat(id.topic.ToString(), "-", id.partition);
  group.listed_after = recoveries_;
  if (timer_clock_ == nullptr) return group;
  group.timers = std::make_unique<testing::simulator::TimerLedger>(testing::simulator::TimerLedger::Hooks{
      .now = [this] { return timer_clock_->Now(); },
      .fail = [this, &group](const std::string& what) { report_->Violate("ticks-fit", group.name + ": " + what); },
      .count = [this](const std::string& what) { report_->Count(what); }});
  return group;
}

ReplicaMachine StoreLedger::MakeMachine(const ReplicaInfo& replica, FileSystem* files) {
  Group& group = At(replica.id);
  auto own = std::make_unique<Counter>(this, &group);
  Counter* const counter = own.get();
  ReplicaMachine made = std::move(own);
  if (group.timers != nullptr) made.machine = group.timers->Wrap(counter, replica.node, std::move(made.machine));
  if (files == nullptr) return made;
  // The database's function keeps the state alive. A counter needs no offset.
  const std::shared_ptr<StateMachine> state = std::move(made.machine);
  made.machine = std::make_unique<testing::simulator::SimulatedDatabase>(state.get(), files, replica.directory,
                                                                         [state] { return Offset(0); });
  report_->Count("databases opened");
  return made;
}

void StoreLedger::OnRestoring(const PartitionId& id, Extent backup) {
  Group& group = At(id);
  if (std::exchange(group.is_restored, true)) return;
  if (!group.writes.empty()) report_->Violate("restores", group.name + " takes writes before it has its backup");
  group.backup = backup;
  group.is_filling_seats = true;
  group.answered = backup.least;
}

// The first state of a restored partition is the backup's.
void StoreLedger::OnState(Group& group, size_t writes) {
  if (!group.backup.has_value() || group.is_recovered) return;
  const Extent backup = *std::exchange(group.backup, std::nullopt);
  if (writes < backup.least || writes > backup.most) {
    report_->Violate("restores", absl::StrCat(group.name, " begins with ", writes, " writes instead of ", backup.least,
                                              " to ", backup.most));
  }
  report_->Count("writes restored", writes);
  group.writes.resize(writes);  // they stay empty
  group.offsets.resize(writes);
}

void StoreLedger::OnApplied(Group& group, size_t number, const std::string& record, Offset offset) {
  if (group.is_recovered) return;
  if (number == group.writes.size() + 1) {
    group.writes.push_back(record);
    group.offsets.push_back(offset);
    if (!applied_.insert(record).second) report_->Violate("exactly-once", record + " is applied twice");
    if (refused_.contains(record)) report_->Violate("exactly-once", record + " is applied after its refusal");
  } else if (number > group.writes.size() || group.writes[number - 1] != record) {
    report_->Violate("linearizable", absl::StrCat("the replicas of ", group.name, " differ in write ", number));
  }
}

ClusterMember::KeyedDone StoreLedger::Begin(const std::string& record) {
  std::map<PartitionId, size_t> floors;
  for (const auto& [id, group] : groups_) floors[id] = group.answered;
  return [this, record, floors = std::move(floors)](const absl::StatusOr<std::string>& answer) {
    report_->Trace(
        absl::StrCat(record.empty() ? "query" : record, ": ", answer.value_or(""), answer.status().message()));
    report_->Count(absl::StrCat(record.empty() ? "queries" : "writes", answer.ok() ? " answered" : " failed"));
    if (answer.ok()) return OnAnswer(record, *answer, floors);
    if (record.empty() || OutcomeOf(answer.status()) != Outcome::kNotApplied) return;
    refused_.insert(record);
    if (applied_.contains(record)) report_->Violate("exactly-once", record + " is refused, but was applied");
  };
}

void StoreLedger::OnAnswer(const std::string& record, const std::string& answer,
                           const std::map<PartitionId, size_t>& floors) {
  for (auto& [id, group] : groups_) {
    absl::string_view rest = answer;
    size_t number = 0;
    if (!absl::ConsumePrefix(&rest, group.name + " ") || !absl::SimpleAtoi(rest, &number)) continue;
    if (group.is_recovered) return;
    if (number > group.writes.size() || (!record.empty() && (number == 0 || group.writes[number - 1] != record))) break;
    if (floors.contains(id) && number < floors.at(id))
      report_->Violate("linearizable", absl::StrCat("the answer ", answer, " follows one with ", floors.at(id)));
    group.answered = std::max(group.answered, number);
    return;
  }
  report_->Violate("linearizable", absl::StrCat("the answer '", answer, "' doesn't belong to its call ", record));
}

// A topic that a recovery has forgotten isn't deleted.
void StoreLedger::OnImage(const MetadataImage& image) {
  for (auto& [id, group] : groups_) {
    if (image.FindPartition(id.topic, id.partition).has_value()) {
      group.listed_after = recoveries_;
      const metadata::RaftGroupRecord* const record = metadata::FindRaftGroup(image, id);
      if (record == nullptr || !record->founders.front().directory.is_zero()) continue;
      for (const ReplicaKey& voter : VoterKeysIn(group.last_led)) {
        if (!group.stored.contains(voter) && !group.deleted.contains(voter)) group.forgotten_founders.insert(voter);
      }
    } else if (group.listed_after == recoveries_) {
      group.is_topic_deleted = true;
    }
  }
}

void StoreLedger::OnReplica(const PartitionId& id, const QuorumDescription& view) {
  Group& group = At(id);
  group.stored.insert(view.self);
  group.deleted.erase(view.self);  // a crash can undo a deletion
  group.forgotten_founders.erase(view.self);
  group.epoch = std::max(group.epoch, view.epoch);
  if (group.is_recovered) return;
  if (view.role == ReplicaRole::kLeader && view.epoch >= group.last_led.epoch) {
    group.last_led = view;
    group.is_led = true;
    // A new disk gets its seat only after the old one's removal. So does a forgotten founder (guarantees.md).
    if (view.voters.size() >= *factors_.begin()) group.forgotten_founders.clear();  // OnImage finds those that remain
    std::set<ReplicaKey> seats = group.forgotten_founders;
    for (const ReplicaStatus& voter : view.voters) seats.insert(voter.key);
    size_t least = *factors_.begin();
    // A restore begins with one voter of three, and takes writes once it has two (M-94).
    group.is_filling_seats = group.is_filling_seats && view.voters.size() < least;
    if (group.is_filling_seats) least = group.writes.empty() || group.writes.back().empty() ? 1 : 2;
    if (lost_.empty() && !group.is_rolled_back && seats.size() < least)
      report_->Violate("keeps-voters", absl::StrCat(group.name, " has only ", view.voters.size(), " voters"));
  }
  // The operator may recover a group that was rolled back. A fork then shows in its writes.
  if (group.is_rolled_back || view.history.is_zero() || view.history == group.history) return;
  if (!group.history.is_zero())
    report_->Violate("founded-once", absl::StrCat(group.name, " has a second history on ", view.self.ToString()));
  report_->Count("groups founded");
  group.history = view.history;
}

void StoreLedger::CheckDeletions(absl::FunctionRef<bool(const PartitionId&, const ReplicaKey&)> is_gone) {
  for (auto& [id, group] : groups_) {
    for (const ReplicaKey& replica : std::set(group.stored)) {
      if (!is_gone(id, replica)) continue;
      report_->Count("replicas deleted");
      if (is_paused_) report_->Violate("keeps-replicas", group.name + " loses a replica before the confirmation");
      group.deleted.insert(group.stored.extract(replica));
    }
    if (group.is_topic_deleted || group.is_recovered) continue;
    if (group.stored.empty() && !group.writes.empty() && !group.has_lost_replica)
      report_->Violate("keeps-replicas", absl::StrCat("the last replica of ", group.name, " is deleted"));
    // Only the newest epoch's leader is sure to know every committed removal.
    if (!std::exchange(group.is_led, false) || group.last_led.epoch < group.epoch) continue;
    for (const ReplicaKey& voter : VoterKeysIn(group.last_led)) {
      if (group.deleted.contains(voter))
        report_->Violate("keeps-replicas", absl::StrCat("voter ", voter.ToString(), " of ", group.name, " is deleted"));
    }
  }
}

void StoreLedger::OnRollback(const std::map<PartitionId, Offset>& committed) {
  for (auto& [id, group] : groups_) {
    const Offset end = committed.contains(id) ? committed.at(id) : Offset(0);
    group.in_doubt.clear();
    for (; !group.offsets.empty() && group.offsets.back() >= end; group.offsets.pop_back(), group.writes.pop_back()) {
      group.in_doubt[group.writes.size()] = {group.writes.back(), group.offsets.back()};
      applied_.erase(group.writes.back());
    }
    report_->Count("writes that survivors have", group.writes.size());
    group.answered = group.writes.size();
    group.epoch = {};
    group.last_led = {};
    group.stored.clear();
    group.deleted.clear();
    group.is_rolled_back = group.has_lost_replica = true;
    group.is_recovered = group.is_topic_deleted;
  }
}

void StoreLedger::OnDiskLost(const ReplicaKey& disk) {
  lost_.insert(disk);
  for (auto& [id, group] : groups_) {
    for (const ReplicaKey& replica : std::set(group.stored)) {
      if (replica.id != disk.id) continue;
      lost_.insert(group.stored.extract(replica));
      group.has_lost_replica = true;
    }
  }
}

}  // namespace quorate::cluster_simulator
