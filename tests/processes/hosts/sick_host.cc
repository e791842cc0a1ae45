// One host of sick_hosts.py: it writes to the groups that it leads, and falls ill on command.
//
//   sick_host ID MEMBERS DIRECTORY GROUPS create VOTERS SINK_MS
//
// A command is a word and three numbers:
//
//   load CALLERS BYTES 0     keeps so many writes under way
//   record BYTES 0 0         writes one record
//   disk|sink|apply MS 0 0   delays each sync, log line or Apply
//   busy GROUPS 0 0          the load spares the groups that this host leads now, except so many
//   put 0 0 0                calls Write on every group, whoever leads it, and prints "put FAILURES"
//   report 0 0 0             prints "reported LEADERS COMMITS MESSAGES ELECTIONS HOSTS_DOWN ASLEEP BLOCKS"
//   written 0 0 0            prints "written GROUP..." for the commits since the last such line
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <deque>
#include <iostream>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "quorate/quorum_host.h"

namespace {

std::atomic<int> disk_ms, sink_ms, apply_ms, callers, record_bytes, under_way;
std::atomic<int64_t> commits, elections, hosts_down;

// It ends early if the delay is lowered.
void Delay(const std::atomic<int>& ms) {
  const auto began = std::chrono::steady_clock::now();
  while (std::chrono::steady_clock::now() - began < std::chrono::milliseconds(ms)) usleep(ms < 100 ? 1000 : 50'000);
}

[[noreturn]] void Fail(const absl::Status& status) {
  std::fprintf(stderr, "%s\n", status.ToString().c_str());
  std::_Exit(1);
}

struct Sink final : quorate::LogSink {
  [[nodiscard]] bool Enabled(quorate::LogLevel level) const override { return level >= quorate::LogLevel::kInfo; }
  void Write(quorate::LogLevel level, absl::string_view /*component*/, absl::string_view line) override {
    if (absl::StartsWith(line, "event=host_down")) ++hosts_down;
    Delay(sink_ms);
    if (level >= quorate::LogLevel::kWarning) std::fprintf(stderr, "%s\n", std::string(line).c_str());
  }
};

struct LoadedShard final : quorate::StateMachine {
  absl::Status Apply(absl::Span<const quorate::CommittedRecord> /*records*/) override {
    Delay(apply_ms);
    return absl::OkStatus();
  }
  absl::StatusOr<std::unique_ptr<quorate::SnapshotSource>> CaptureSnapshot() override { return nullptr; }
  absl::Status LoadSnapshot(quorate::SnapshotRecords& /*records*/, quorate::LogPosition /*position*/) override {
    return absl::OkStatus();
  }
  void OnLeadership(const quorate::Leadership& leadership) override {
    leads = leadership.is_self;
    if (leadership.is_self) ++elections;
  }
  void Write(int bytes) {
    ++under_way;
    node->Propose({.records = {std::string(static_cast<size_t>(bytes), 'x')}}, [this](const auto& proposed) {
      if (proposed.ok()) {
        is_written = true;
        ++commits;
      }
      --under_way;
    });
  }

  std::atomic<bool> leads{false};
  std::atomic<bool> is_spared{false};
  std::atomic<bool> is_written{false};
  std::unique_ptr<quorate::QuorumNode> node;
};

// Replaces the finished writes every 10 ms. The hosts share one machine, and mustn't use up its processors.
[[noreturn]] void RunLoad(std::deque<LoadedShard>& shards) {
  for (size_t next = 0;; usleep(10'000)) {
    int due = callers - under_way;
    for (size_t left = shards.size(); left > 0 && due > 0; --left) {
      LoadedShard& shard = shards[next++ % shards.size()];
      if (!shard.leads || shard.is_spared) continue;
      shard.Write(record_bytes);
      --due;
    }
  }
}

int CountFailedWrites(std::deque<LoadedShard>& shards) {
  std::atomic<int> failed{0};
  std::atomic<size_t> left{shards.size()};
  for (LoadedShard& shard : shards) {
    shard.node->Write({.records = {"x"}}, [&](const auto& written) {
      if (!written.ok()) ++failed;
      --left;
    });
  }
  while (left > 0) usleep(10'000);
  return failed;
}

void Obey(quorate::QuorumHost& host, std::deque<LoadedShard>& shards, const std::string& command, int first,
          int second) {
  if (command == "load") {
    record_bytes = second;
    callers = first;
  } else if (command == "record") {
    for (LoadedShard& shard : shards) {
      if (shard.leads) return shard.Write(first);
    }
  } else if (command == "busy") {
    int led = 0;
    for (LoadedShard& shard : shards) shard.is_spared = shard.leads && ++led > first;
  } else if (command == "put") {
    std::cout << absl::StrCat("put ", CountFailedWrites(shards)) << std::endl;
  } else if (command == "report") {
    const quorate::HostDescription own = host.Describe();
    std::cout << "reported " << own.leaders << " " << commits << " " << own.messages_sent << " " << elections << " "
              << hosts_down << " " << own.asleep << " "
              << (own.problems.empty() ? 0 : static_cast<int>(own.problems.front().blocks)) << std::endl;
  } else if (command == "written") {
    std::cout << "written";
    for (size_t i = 0; i < shards.size(); ++i) {
      if (shards[i].is_written.exchange(false)) std::cout << " " << i;
    }
    std::cout << std::endl;
  } else {
    (command == "disk" ? disk_ms : command == "sink" ? sink_ms : apply_ms) = first;
  }
}

}  // namespace

// The library's syncs come here instead of to the C library.
extern "C" int fdatasync(int fd) {
  Delay(disk_ms);
  return static_cast<int>(syscall(SYS_fdatasync, fd));
}

int main(int argc, char** argv) {
  if (argc != 8) Fail(absl::InvalidArgumentError("usage: sick_host ID MEMBERS DIRECTORY GROUPS create VOTERS SINK_MS"));
  sink_ms = std::stoi(argv[7]);
  const auto host = quorate::QuorumHost::Open({.cluster_name = "sick",
                                               .members = argv[2],
                                               .id = quorate::NodeId(std::stoi(argv[1])),
                                               .storage = {.path = argv[3]},
                                               .log_sink = std::make_shared<Sink>(),
                                               .memory_bytes = 32u << 20});
  if (!host.ok()) Fail(host.status());
  std::deque<LoadedShard> shards(std::stoul(argv[4]));
  std::vector<quorate::ClusterId> ids;
  for (size_t i = 0; i < shards.size(); ++i) ids.push_back(*quorate::ParseClusterId(absl::StrCat("group-", i)));
  if (const absl::Status made = (*host)->CreateGroups(ids, *quorate::ParseMembers(argv[6])); !made.ok()) Fail(made);
  for (size_t i = 0; i < shards.size(); ++i) {
    auto node = (*host)->OpenGroup({.cluster_id = ids[i]}, {.state_machine = &shards[i], .on_fault = Fail});
    if (!node.ok()) Fail(node.status());
    shards[i].node = *std::move(node);
  }
  std::thread([&shards] { RunLoad(shards); }).detach();
  std::string command;
  for (int first = 0, second = 0, third = 0; std::cin >> command >> first >> second >> third;) {
    Obey(**host, shards, command, first, second);
  }
  std::_Exit(0);  // the driver has gone
}
