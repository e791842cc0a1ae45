#include "simulator/cluster/message_ledger.h"

#include <memory>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "quorate/persistent_map.h"
#include "quorate/record.h"
#include "testing/simulator/simulated_database.h"

namespace quorate::cluster_simulator {

// A write is "CALLER KEY NUMBER HOPS", and a message "SENDER KEY NUMBER HOPS". The state has these counters:
// "call CALLER KEY", "sent TOPIC KEY" and "got SENDER KEY". "name SENDER" says what the partition calls itself.
class MessageLedger::Relay final : public StateMachine {
 public:
  Relay(MessageLedger* ledger, ReplicaInfo replica) : ledger_(*ledger), replica_(std::move(replica)) {}

  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) {
      const std::vector<std::string> words = absl::StrSplit(record.data, ' ');
      const int64_t number = std::stoll(words[2]);
      const int hops = std::stoi(words[3]);
      const bool is_call = record.sender.empty();
      const int64_t last =
          std::exchange(counters_[absl::StrCat(is_call ? "call " : "got ", words[0], " ", words[1])], number);
      const bool may_skip = is_call || (last == 0 && replica_.topic == kIndexTopic && ledger_.has_lost_index_);
      if (may_skip ? number <= last : number != last + 1) {
        ledger_.report_->Violate(is_call ? "calls-in-order" : "messages-once",
                                 absl::StrCat(Name(), " applies '", record.data, "' after number ", last));
      }
      if (!is_call) ledger_.report_->Count("messages applied");
      if (hops == 0) continue;
      const std::string topic = (number + hops) % 3 == 0 ? kIndexTopic : kAccountsTopic;
      const std::string key = absl::StrCat((number * 3 + hops + std::stoi(words[1])) % 5);
      const int64_t sent = ++counters_[absl::StrCat("sent ", topic, " ", key)];
      record.Send(topic, key, absl::StrCat(Name(), " ", key, " ", sent, " ", hops - 1));
    }
    return absl::OkStatus();
  }

  [[nodiscard]] std::string Query(absl::string_view counter) const {
    std::string answer;
    for (const auto& [name, count] : counters_) {
      if (name == counter) return absl::StrCat(count);
      absl::StrAppend(&answer, name, "=", count, "\n");
    }
    return counter.empty() ? answer : "0";
  }

  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override {
    return SnapshotOf(counters_, [](const std::string& name, int64_t count) { return absl::StrCat(name, "=", count); });
  }

  absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition /*position*/) override {
    ledger_.report_->Count("snapshots of groups loaded");
    counters_.clear();
    while (true) {
      const auto record = records.Next();
      if (!record.ok() || !record->has_value()) return record.status();
      const std::pair<std::string, std::string> entry = absl::StrSplit(**record, '=');
      counters_[entry.first] = std::stoll(entry.second);
    }
  }

 private:
  // A restored partition keeps its name, and one of a new topic gets another.
  std::string Name() {
    const auto found = counters_.lower_bound("name ");
    if (found != counters_.end() && found->first.starts_with("name ")) return found->first.substr(5);
    std::string name = absl::StrCat(replica_.topic, "-", replica_.id.partition, "@", replica_.id.topic.ToString());
    counters_["name " + name] = 0;
    return name;
  }

  MessageLedger& ledger_;
  const ReplicaInfo replica_;
  PersistentMap<std::string, int64_t> counters_;
};

ReplicaMachine MessageLedger::MakeMachine(const ReplicaInfo& replica, FileSystem* files) {
  ReplicaMachine made = std::make_unique<Relay>(this, replica);
  if (files == nullptr) return made;
  // The database's function keeps the state alive.
  const std::shared_ptr<StateMachine> state = std::move(made.machine);
  made.machine = std::make_unique<testing::simulator::SimulatedDatabase>(state.get(), files, replica.directory,
                                                                         [state] { return Offset(0); });
  return made;
}

void MessageLedger::Write(ClusterMember& member, const std::string& caller, const std::string& key, int hops,
                          absl::Duration timeout) {
  const std::string name = absl::StrCat(era_, "/", caller, " ", key);
  const int64_t number = ++calls_[name].begun;
  ++open_calls_;
  member.Write(kAccountsTopic, key, absl::StrCat(name, " ", number, " ", hops), {.timeout = timeout},
               [this, name, number](const absl::StatusOr<std::string>& result) {
                 --open_calls_;
                 if (absl::StrContains(result.status().message(), "send_queue_bytes"))
                   report_->Count("writes refused by a full queue");
                 if (result.ok()) calls_[name].written.insert(number);
               });
}

void MessageLedger::Query(ClusterMember& member, const std::string& caller, const std::string& key) {
  const std::string name = absl::StrCat(era_, "/", caller, " ", key);
  ++open_calls_;
  member.Query(kAccountsTopic, key, "call " + name, absl::Seconds(5),
               [this, name, era = era_, before = calls_[name].begun](const absl::StatusOr<std::string>& answer) {
                 --open_calls_;
                 if (answer.ok() && era == era_) calls_[name].answers.push_back({before, std::stoll(*answer)});
               });
}

void MessageLedger::CheckQueries() {
  for (const auto& [name, calls] : calls_) {
    report_->Count("queries checked", calls.answers.size());
    for (const Answer& answer : calls.answers) {
      const auto missed = calls.written.upper_bound(answer.number);
      if (answer.number <= answer.begun_before && (missed == calls.written.end() || *missed > answer.begun_before))
        continue;
      report_->Violate("calls-in-order", absl::StrCat("a query of ", name, " follows write ", answer.begun_before,
                                                      ", and sees write ", answer.number));
    }
  }
}

std::string MessageLedger::FindMissing(const std::map<std::string, std::vector<std::string>>& states) const {
  using Counters = std::map<std::string, std::string>;
  const auto parse = [](const std::string& state) -> Counters {
    return absl::StrSplit(state, absl::ByAnyChar("=\n"), absl::SkipEmpty());
  };
  for (const auto& [topic, partitions] : states) {
    for (const std::string& state : partitions) {
      const Counters own = parse(state);
      for (auto sent = own.lower_bound("sent "); sent != own.end(); ++sent) {
        const std::vector<std::string> words = absl::StrSplit(sent->first, ' ');
        const std::string sender = own.lower_bound("name ")->first.substr(5);
        const std::vector<std::string>& targets = states.at(words[1]);
        const auto partition = static_cast<size_t>(PartitionOfKey(words[2], static_cast<int32_t>(targets.size())));
        const std::string got = parse(targets[partition])[absl::StrCat("got ", sender, " ", words[2])];
        if (got == sent->second || (got.empty() && words[1] == kIndexTopic && has_lost_index_)) continue;
        return absl::StrCat(sender, " has ", sent->first, " ", sent->second, " times, and the last to arrive is '", got,
                            "'");
      }
    }
  }
  return "";
}

}  // namespace quorate::cluster_simulator
