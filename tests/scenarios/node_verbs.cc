// Scenarios are scripts that drive Raft nodes step by step. This file has the script commands ("verbs") that act on
// nodes and their disks.
#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"
#include "scenarios/verbs.h"

namespace quorate::scenarios {
namespace {

absl::Status GiveLog(World& world, Arguments words) {
  const auto node = NodeOf(world, words[0]);
  if (!node.ok()) return node.status();
  if ((*node)->core != nullptr || !(*node)->disk.log.empty()) {
    return absl::InvalidArgumentError("a node can be given a log only once, before it starts");
  }
  std::vector<Epoch> epochs;
  for (const std::string& word : words.subspan(1)) {
    const auto epoch = ParseNumber(word);
    if (!epoch.ok()) return epoch.status();
    epochs.emplace_back(static_cast<int32_t>(*epoch));
    if (epochs.size() > 1 && epochs.back() < epochs[epochs.size() - 2]) {
      return absl::InvalidArgumentError("the epochs of a log must not decrease");
    }
  }
  world.GiveLog(**node, epochs);
  return absl::OkStatus();
}

absl::Status Start(World& world, Arguments words) {
  const auto nodes = NodesOf(world, words);
  if (!nodes.ok()) return nodes.status();
  for (Node* node : *nodes) {
    if (node->core != nullptr)
      return absl::InvalidArgumentError(absl::StrCat("node ", node->id, " is already running"));
  }
  for (Node* node : *nodes) world.Start(*node);
  for (Node* node : *nodes) {
    for (const auto& peer : world.nodes()) {
      if (peer.get() != node && peer->running()) world.Connect(*node, *peer);
    }
  }
  // Drop the messages that the nodes send at startup to find a leader. Those messages would only clutter the
  // transcript.
  for (const auto& packet : world.network().All()) world.network().Take(packet);
  std::vector<std::string> lines = world.transcript().TakeLines();
  for (std::string& line : lines) {
    if (line.find("->") == std::string::npos) world.transcript().Say(std::move(line));
  }
  return absl::OkStatus();
}

absl::Status Restart(World& world, Arguments words) {
  const auto node = NodeOf(world, words[0]);
  if (!node.ok()) return node.status();
  if ((*node)->core != nullptr && !(*node)->halt.has_value()) {
    return absl::InvalidArgumentError(absl::StrCat("node ", words[0], " is still running; crash it first"));
  }
  (*node)->jobs.clear();
  world.Start(**node);
  for (const auto& peer : world.nodes()) {
    if (peer.get() == *node || !peer->running()) continue;
    world.Connect(**node, *peer);
    world.Connect(*peer, **node);
  }
  return absl::OkStatus();
}

absl::Status Crash(World& world, Arguments words) {
  const auto node = NodeOf(world, words[0]);
  if (!node.ok()) return node.status();
  if ((*node)->core == nullptr) return absl::InvalidArgumentError(absl::StrCat("node ", words[0], " is already down"));
  size_t kept = 0;
  if (words.size() > 1) {
    if (words[1] != "keep") return absl::InvalidArgumentError("write: crash NODE [keep [N]]");
    const auto n = words.size() > 2 ? ParseNumber(words[2]) : absl::StatusOr<int64_t>(INT32_MAX);
    if (!n.ok()) return n.status();
    kept = static_cast<size_t>(*n);
  }
  world.Crash(**node, kept);
  return absl::OkStatus();
}

absl::Status Wipe(World& world, Arguments words) {
  const auto node = NodeOf(world, words[0]);
  if (!node.ok()) return node.status();
  if ((*node)->core != nullptr) return absl::InvalidArgumentError("the node must be down before you change its disk");
  world.Wipe(**node);
  return absl::OkStatus();
}

absl::Status Backup(World& world, Arguments words) {
  const auto node = NodeOf(world, words[0]);
  if (!node.ok()) return node.status();
  (*node)->backup = (*node)->disk;
  return absl::OkStatus();
}

absl::Status Rollback(World& world, Arguments words) {
  const auto node = NodeOf(world, words[0]);
  if (!node.ok()) return node.status();
  if ((*node)->core != nullptr) return absl::InvalidArgumentError("the node must be down before you change its disk");
  if (!(*node)->backup.has_value()) return absl::InvalidArgumentError("there is no backup of that disk");
  (*node)->disk = *(*node)->backup;
  return absl::OkStatus();
}

absl::Status Pause(World& world, Arguments words) {
  const auto node = RunningNode(world, words[0]);
  if (!node.ok()) return node.status();
  world.Pause(**node);
  return absl::OkStatus();
}

absl::Status Resume(World& world, Arguments words) {
  const auto node = NodeOf(world, words[0]);
  if (!node.ok()) return node.status();
  const auto slept = ParseDuration(words[1]);
  if (!slept.ok()) return slept.status();
  if (!(*node)->paused) return absl::InvalidArgumentError(absl::StrCat("node ", words[0], " isn't paused"));
  world.Resume(**node, *slept);
  return absl::OkStatus();
}

absl::Status HoldDisk(World& world, Arguments words) {
  const auto node = NodeOf(world, words[0]);
  if (!node.ok()) return node.status();
  for (const std::string& word : words.subspan(1)) {
    if (word == "store") {
      (*node)->held.insert(DiskJob::kStore);
    } else if (word == "log") {
      (*node)->held.insert(DiskJob::kLog);
    } else if (word == "read") {
      (*node)->held.insert(DiskJob::kRead);
    } else if (word == "snapshot") {
      (*node)->held.insert(DiskJob::kSnapshot);
    } else {
      return absl::InvalidArgumentError(absl::StrCat("unknown kind of disk job \"", word, "\""));
    }
  }
  if (words.size() == 1) (*node)->held = {DiskJob::kStore, DiskJob::kLog, DiskJob::kRead, DiskJob::kSnapshot};
  return absl::OkStatus();
}

absl::Status FreeDisk(World& world, Arguments words) {
  const auto node = NodeOf(world, words[0]);
  if (!node.ok()) return node.status();
  world.Unhold(**node);
  return absl::OkStatus();
}

absl::Status FinishJob(World& world, Arguments words, DiskJob kind) {
  const auto node = NodeOf(world, words[0]);
  if (!node.ok()) return node.status();
  std::optional<size_t> n;
  if (words.size() > 1) {
    const auto number = ParseNumber(words[1]);
    if (!number.ok()) return number.status();
    n = static_cast<size_t>(*number);
  }
  if (!world.Finish(**node, kind, n)) {
    return absl::InvalidArgumentError("the disk has no such pending job; use hold-disk to keep jobs pending");
  }
  return absl::OkStatus();
}

absl::Status Sync(World& world, Arguments words) { return FinishJob(world, words, DiskJob::kLog); }

absl::Status Store(World& world, Arguments words) { return FinishJob(world, words, DiskJob::kStore); }

absl::Status FinishRead(World& world, Arguments words) { return FinishJob(world, words, DiskJob::kRead); }

absl::Status FinishSnapshot(World& world, Arguments words) { return FinishJob(world, words, DiskJob::kSnapshot); }

absl::Status Show(World& world, Arguments words) {
  const auto nodes = NodesOf(world, words);
  if (!nodes.ok()) return nodes.status();
  for (const Node* node : *nodes) world.transcript().Say(StateText(*node));
  return absl::OkStatus();
}

absl::Status Expect(World& world, Arguments words) {
  const bool negated = words[0] == "not";
  if (negated) words = words.subspan(1);
  const auto instead = CheckPredicate(world, words);
  if (!instead.ok()) return instead.status();
  if (instead->has_value() != negated) {
    return absl::FailedPreconditionError(
        absl::StrCat("the expectation doesn't hold: ", negated ? "it is so" : **instead));
  }
  return absl::OkStatus();
}

absl::Status Tolerate(World& world, Arguments words) {
  for (const std::string& word : words) world.referee().Tolerate(word);
  return absl::OkStatus();
}

}  // namespace

std::vector<Verb> NodeVerbs() {
  return {
      {"log NODE EPOCH...", 2, kMany, GiveLog},
      {"start [NODE...]", 0, kMany, Start},
      {"restart NODE", 1, 1, Restart},
      {"crash NODE [keep [N]]", 1, 3, Crash},
      {"wipe NODE", 1, 1, Wipe},
      {"backup NODE", 1, 1, Backup},
      {"rollback NODE", 1, 1, Rollback},
      {"pause NODE", 1, 1, Pause},
      {"resume NODE TIME", 2, 2, Resume},
      {"hold-disk NODE [store|log|read|snapshot]...", 1, 5, HoldDisk},
      {"free-disk NODE", 1, 1, FreeDisk},
      {"sync NODE [N]", 1, 2, Sync},
      {"store NODE [N]", 1, 2, Store},
      {"finish-read NODE [N]", 1, 2, FinishRead},
      {"finish-snapshot NODE [N]", 1, 2, FinishSnapshot},
      {"show [NODE...]", 0, kMany, Show},
      {"expect [not] PREDICATE", 1, kMany, Expect},
      {"tolerate INVARIANT...", 1, kMany, Tolerate},
  };
}

}  // namespace quorate::scenarios
