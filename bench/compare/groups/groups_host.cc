// One host of the benchmark of many groups, and of tests/processes/hosts/host_rounds.py. hosts.py has the commands.
//
//   groups_host ID MEMBERS DIRECTORY GROUPS create|open [inline]
#include <atomic>
#include <deque>
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "host_setup.h"
#include "quorate/quorum_host.h"
#include "workload.h"

namespace {

using quorate::bench::Fail;
using quorate::bench::kRecordBytes;
using quorate::bench::Load;
using quorate::bench::NumberIn;
using quorate::bench::Print;

class Shard final : public quorate::bench::Tally {
 public:
  Shard(int number, bool applies_inline) : number(number), applies_inline_(applies_inline) {}

  void OnLeadership(const quorate::Leadership& leadership) override {
    leads = leadership.is_self;
    WriteIfWanted();
  }
  [[nodiscard]] bool never_blocks() const override { return applies_inline_; }

  void OnOpen() {
    is_open = true;
    WriteIfWanted();
  }

  // Writes once per round, as soon as this replica leads.
  void WriteIfWanted() {
    const int round = wanted_round;
    if (!leads || !is_open || written_round_.exchange(round) == round) return;
    node->Propose({.records = {std::string(kRecordBytes, 'x')}}, [this, round](const auto& proposed) {
      if (proposed.ok()) return Print(absl::StrCat("wrote ", round, " ", number));
      written_round_ = 0;
      if (proposed.status().code() == absl::StatusCode::kDeadlineExceeded) WriteIfWanted();
    });
  }

  static inline std::atomic<int> wanted_round{0};
  const int number;
  std::atomic<bool> leads{false};
  std::atomic<bool> is_open{false};
  std::unique_ptr<quorate::QuorumNode> node;

 private:
  const bool applies_inline_;
  std::atomic<int> written_round_{0};
};

// Writes to the groups that this host leads.
std::string RunLoad(std::deque<Shard>& shards, double seconds, int callers) {
  std::vector<Shard*> led;
  for (Shard& shard : shards) {
    if (shard.leads && shard.is_open) led.push_back(&shard);
  }
  const auto write = [&led](size_t index, Load::Ended ended) {
    Shard& shard = *led[index];
    shard.node->Propose({.records = {std::string(kRecordBytes, 'x')}}, [ended, &shard](const auto& proposed) {
      if (proposed.ok() && Shard::reports)
        Print(absl::StrCat("acknowledged ", shard.number, " ", proposed->results.front()));
      ended(proposed.ok());
    });
  };
  return Load(led.size(), write, seconds).Run(callers);
}

void PrintStates(std::deque<Shard>& shards, int round) {
  for (Shard& shard : shards) {
    if (!shard.is_open) continue;
    shard.node->ReadBarrier(absl::Seconds(5), [&shard, round](const auto& read) {
      const quorate::QuorumDescription group = shard.node->Describe();
      if (!read.ok() || !group.not_ready.empty() || group.voters.size() != 3) return;
      Print(absl::StrCat("state ", round, " ", shard.number, " ", shard.State()));
    });
  }
}

void Serve(quorate::QuorumHost& host, std::deque<Shard>& shards) {
  for (std::string command; std::cin >> command;) {
    double first = 0;
    int second = 0;
    int third = 0;
    std::cin >> first >> second >> third;
    if (command == "write") {
      Shard::wanted_round = static_cast<int>(first);
      for (Shard& shard : shards) shard.WriteIfWanted();
    } else if (command == "load") {
      Shard::reports = third != 0;
      Print(RunLoad(shards, first, second));
    } else if (command == "states") {
      PrintStates(shards, static_cast<int>(first));
    } else if (command == "snapshots") {
      for (size_t i = static_cast<size_t>(first); i < shards.size(); i += static_cast<size_t>(second)) {
        if (shards[i].is_open) shards[i].node->TakeSnapshot(nullptr);
      }
    } else {
      const quorate::HostDescription own = host.Describe();
      int64_t epochs = 0;
      for (Shard& shard : shards) epochs += shard.is_open ? shard.node->Describe().epoch.value() : 0;
      Print(absl::StrCat("described ", own.leaders, " ", epochs, " ", own.asleep, " ", own.log_bytes, " ",
                         own.log_syncs, " ", own.messages_sent));
    }
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 6) {
    Fail(absl::InvalidArgumentError("usage: groups_host ID MEMBERS DIRECTORY GROUPS create|open [inline]"));
  }
  std::deque<Shard> shards;
  for (int number = 0; number < NumberIn(argv[4]); ++number) shards.emplace_back(number, argc > 6);
  const auto host = quorate::bench::StartHost(argv, {.cluster_name = "groups"}, shards);
  Serve(*host, shards);
  std::_Exit(0);  // the driver has gone
}
