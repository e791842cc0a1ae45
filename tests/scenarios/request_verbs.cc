// Scenarios are scripts that drive Raft nodes step by step. This file has the script commands ("verbs") that send the
// requests of clients, operators and applications.
#include <cstdint>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "scenarios/verbs.h"

namespace quorate::scenarios {
namespace {

// A request gets this timeout unless the script says "within TIME".
constexpr absl::Duration kPatience = absl::Seconds(30);

// Takes "within TIME" off the end of `words`.
absl::StatusOr<absl::Duration> TakeWithin(absl::Span<const std::string>* words) {
  if (words->size() < 2 || (*words)[words->size() - 2] != "within") return kPatience;
  const auto duration = ParseDuration(words->back());
  *words = words->subspan(0, words->size() - 2);
  return duration;
}

absl::Status Propose(World& world, Arguments words) {
  const auto node = RunningNode(world, words[0]);
  if (!node.ok()) return node.status();
  absl::Status refused;
  world.Do(**node, [&](raft::EngineCore& core, Instant now) {
    const absl::string_view view = words[1];
    refused = core.Propose(now, absl::MakeConstSpan(&view, 1), 0).status();
  });
  if (!refused.ok()) world.transcript().Say(absl::StrCat("  ", words[0], " refuses: ", Words::Of(refused)));
  return absl::OkStatus();
}

absl::Status Read(World& world, Arguments words) {
  const auto node = RunningNode(world, words[0]);
  if (!node.ok()) return node.status();
  world.Read(**node);
  return absl::OkStatus();
}

absl::Status ChangeVoter(World& world, VoterChange change, Node& leader, Arguments options) {
  const auto within = TakeWithin(&options);
  if (!within.ok()) return within.status();
  bool dry_run = false;
  for (const std::string& word : options) {
    if (word == "dry-run") {
      dry_run = true;
    } else if (word == "automatic") {
      change.automatic = true;
    } else {
      return absl::InvalidArgumentError(absl::StrCat("unknown option \"", word, "\""));
    }
  }
  const uint64_t id = world.NextChangeId();
  world.Do(leader, [&](raft::EngineCore& core, Instant now) {
    core.RequestVoterChange(now, id, change, now + *within, dry_run);
  });
  return absl::OkStatus();
}

absl::Status AddVoter(World& world, Arguments words) {
  const auto node = NodeOf(world, words[0]);
  const auto leader = RunningNode(world, words[1]);
  if (!node.ok()) return node.status();
  if (!leader.ok()) return leader.status();
  const raft::EngineConfig& config = (*node)->config;
  return ChangeVoter(world,
                     VoterChange{VoterChange::Kind::kAdd, Voter{config.self, config.advertised_endpoints, 0, 1}, false},
                     **leader, words.subspan(2));
}

absl::Status RemoveVoter(World& world, Arguments words) {
  const auto node = NodeOf(world, words[0]);
  const auto leader = RunningNode(world, words[1]);
  if (!node.ok()) return node.status();
  if (!leader.ok()) return leader.status();
  // Take the key (node id and directory id) from the leader's voter set. If the node's disk was wiped, the node's own
  // key has a new directory id that the leader doesn't know.
  ReplicaKey key = (*node)->config.self;
  for (const Voter& voter : (*leader)->core->voters()) {
    if (voter.key.id == key.id) key = voter.key;
  }
  return ChangeVoter(world, VoterChange{VoterChange::Kind::kRemove, Voter{key, {}, 0, 1}, false}, **leader,
                     words.subspan(2));
}

absl::Status UpdateVoter(World& world, Arguments words) {
  const auto node = NodeOf(world, words[0]);
  const auto leader = RunningNode(world, words[1]);
  if (!node.ok()) return node.status();
  if (!leader.ok()) return leader.status();
  (*node)->config.advertised_endpoints = {Endpoint{"CONTROLLER", words[2], 9093}};
  const raft::EngineConfig& config = (*node)->config;
  return ChangeVoter(
      world, VoterChange{VoterChange::Kind::kUpdate, Voter{config.self, config.advertised_endpoints, 0, 1}, false},
      **leader, {});
}

absl::Status Transfer(World& world, Arguments words) {
  const auto leader = RunningNode(world, words[0]);
  if (!leader.ok()) return leader.status();
  Arguments rest = words.subspan(1);
  const auto within = TakeWithin(&rest);
  if (!within.ok()) return within.status();
  std::optional<NodeId> to;
  if (!rest.empty()) {
    const auto node = NodeOf(world, rest[0]);
    if (!node.ok()) return node.status();
    to = NodeId((*node)->id);
  }
  const uint64_t id = world.NextTransferId();
  world.Do(**leader, [&](raft::EngineCore& core, Instant now) { core.TransferLeadership(now, id, to, now + *within); });
  return absl::OkStatus();
}

absl::Status Resign(World& world, Arguments words) {
  const auto node = RunningNode(world, words[0]);
  if (!node.ok()) return node.status();
  world.Do(**node, [](raft::EngineCore& core, Instant now) { core.Resign(now, /*shutting_down=*/false); });
  return absl::OkStatus();
}

absl::Status Stop(World& world, Arguments words) {
  const auto node = RunningNode(world, words[0]);
  if (!node.ok()) return node.status();
  world.Do(**node, [](raft::EngineCore& core, Instant now) { core.Resign(now, /*shutting_down=*/true); });
  return absl::OkStatus();
}

absl::Status Suspect(World& world, Arguments words) {
  const auto node = RunningNode(world, words[0]);
  const auto leader = NodeOf(world, words[1]);
  if (!node.ok()) return node.status();
  if (!leader.ok()) return leader.status();
  world.Do(**node, [&](raft::EngineCore& core, Instant now) { core.SuspectLeader(now, NodeId((*leader)->id)); });
  return absl::OkStatus();
}

absl::Status SetStateMachine(World& world, Arguments words) {
  const auto node = RunningNode(world, words[0]);
  if (!node.ok()) return node.status();
  if (words[1] != "stuck" && words[1] != "works")
    return absl::InvalidArgumentError("write: state-machine NODE stuck|works");
  const bool stuck = words[1] == "stuck";
  world.Do(**node, [&](raft::EngineCore& core, Instant now) { core.ApplyStalled(now, stuck); });
  return absl::OkStatus();
}

absl::Status Snapshot(World& world, Arguments words) {
  const auto node = RunningNode(world, words[0]);
  if (!node.ok()) return node.status();
  const auto end = ParseNumber(words[1]);
  if (!end.ok()) return end.status();
  Offset trim_to(*end);
  if (words.size() > 2) {
    if (words.size() != 4 || words[2] != "trim")
      return absl::InvalidArgumentError("write: snapshot NODE END [trim OFFSET]");
    const auto offset = ParseNumber(words[3]);
    if (!offset.ok()) return offset.status();
    trim_to = Offset(*offset);
  }
  return world.TakeSnapshot(**node, Offset(*end), trim_to);
}

}  // namespace

std::vector<Verb> RequestVerbs() {
  return {
      {"propose NODE TEXT", 2, 2, Propose},
      {"read NODE", 1, 1, Read},
      {"add-voter NODE LEADER [automatic] [dry-run] [within TIME]", 2, 6, AddVoter},
      {"remove-voter NODE LEADER [dry-run] [within TIME]", 2, 5, RemoveVoter},
      {"update-voter NODE LEADER HOST", 3, 3, UpdateVoter},
      {"transfer LEADER [NODE] [within TIME]", 1, 4, Transfer},
      {"resign NODE", 1, 1, Resign},
      {"stop NODE", 1, 1, Stop},
      {"suspect NODE LEADER", 2, 2, Suspect},
      {"state-machine NODE stuck|works", 2, 2, SetStateMachine},
      {"snapshot NODE END [trim OFFSET]", 2, 4, Snapshot},
  };
}

}  // namespace quorate::scenarios
