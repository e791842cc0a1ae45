// Verbs about time and messages.
#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "scenarios/verbs.h"

namespace quorate::scenarios {
namespace {

absl::Status Unending() {
  return absl::InternalError("messages go back and forth without an end: the nodes talk each other into a loop");
}

// Nodes that stand in vain do so again and again: a sequence of up to four lines that repeats itself is told twice.
std::vector<std::string> WithoutRepetitions(const std::vector<std::string>& lines) {
  std::vector<std::string> out;
  for (size_t i = 0; i < lines.size();) {
    size_t length = 1;
    size_t times = 1;
    for (; length <= 4; ++length) {
      for (times = 1; i + (times + 1) * length <= lines.size(); ++times) {
        const auto begin = lines.begin() + static_cast<std::ptrdiff_t>(i);
        const auto size = static_cast<std::ptrdiff_t>(length);
        if (!std::equal(begin, begin + size, begin + static_cast<std::ptrdiff_t>(times * length))) break;
      }
      if (times > 2) break;
    }
    const size_t told = times > 2 ? 2 * length : 1;
    out.insert(out.end(), lines.begin() + static_cast<std::ptrdiff_t>(i),
               lines.begin() + static_cast<std::ptrdiff_t>(i + told));
    if (times > 2) out.emplace_back("  (and so on)");
    i += times > 2 ? times * length : 1;
  }
  return out;
}

absl::Status Tick(World& world, Arguments words) {
  const auto duration = ParseDuration(words[0]);
  if (!duration.ok()) return duration.status();
  const auto nodes = NodesOf(world, words.subspan(1));
  if (!nodes.ok()) return nodes.status();
  world.Tick(*nodes, *duration);
  return absl::OkStatus();
}

absl::Status Campaign(World& world, Arguments words) {
  const auto node = RunningNode(world, words[0]);
  if (!node.ok()) return node.status();
  if (!world.Campaign(**node)) {
    return absl::FailedPreconditionError(absl::StrCat("node ", words[0], " doesn't stand, however long it waits"));
  }
  return absl::OkStatus();
}

absl::Status Elect(World& world, Arguments words) {
  const auto node = RunningNode(world, words[0]);
  if (!node.ok()) return node.status();
  world.transcript().SetQuiet(true);
  const absl::Status stood = Campaign(world, words);
  const bool quiet = stood.ok() && world.Stabilize();
  world.transcript().SetQuiet(false);
  if (!stood.ok()) return stood;
  if (!quiet) return Unending();
  if ((*node)->core->role() != ReplicaRole::kLeader) {
    return absl::FailedPreconditionError(
        absl::StrCat("node ", words[0], " wasn't elected:\n", absl::StrJoin(world.transcript().TakeLines(), "\n")));
  }
  // The way there is told by scripts of its own; here only where it led.
  for (const std::string& line : world.transcript().TakeLines()) {
    if (line.find(" cuts ") != std::string::npos || line.find(" halts") != std::string::npos)
      world.transcript().Say(line);
  }
  const raft::EngineCore& core = *(*node)->core;
  world.transcript().Say(absl::StrCat("  ", words[0], " leads e", core.epoch().value(), ", all is committed up to ",
                                      core.high_watermark().value()));
  return absl::OkStatus();
}

absl::Status RunFor(World& world, Arguments words) {
  const auto duration = ParseDuration(words[0]);
  if (!duration.ok()) return duration.status();
  world.transcript().SetQuiet(true);
  const bool quiet = world.Run(*duration);
  world.transcript().SetQuiet(false);
  for (std::string& line : WithoutRepetitions(world.transcript().TakeLines())) world.transcript().Say(std::move(line));
  return quiet ? absl::OkStatus() : Unending();
}

absl::Status Deliver(World& world, Arguments words) {
  const auto selection = Selection::Parse(words);
  if (!selection.ok()) return selection.status();
  // What is on its way now; the answers wait for another command.
  const auto packets = world.network().Select(*selection, /*held=*/false);
  if (packets.empty()) return absl::FailedPreconditionError("no such message is on its way");
  for (const auto& packet : packets) world.Deliver(packet);
  return absl::OkStatus();
}

absl::Status Drop(World& world, Arguments words) {
  const auto selection = Selection::Parse(words);
  if (!selection.ok()) return selection.status();
  auto packets = world.network().Select(*selection, /*held=*/false);
  if (packets.empty() && !words.empty()) packets = world.network().Select(*selection, /*held=*/true);
  // To drop whatever there is, be it nothing, is fine; to name what isn't there is a mistake.
  if (packets.empty() && !words.empty()) return absl::FailedPreconditionError("no such message is on its way");
  for (const auto& packet : packets) world.network().Take(packet);
  return absl::OkStatus();
}

absl::Status Duplicate(World& world, Arguments words) {
  const auto selection = Selection::Parse(words);
  if (!selection.ok()) return selection.status();
  auto packets = world.network().Select(*selection, /*held=*/false);
  if (packets.empty()) packets = world.network().Select(*selection, /*held=*/true);
  if (packets.empty()) return absl::FailedPreconditionError("no such message is on its way");
  for (const auto& packet : packets) world.network().Duplicate(packet);
  return absl::OkStatus();
}

absl::Status Reorder(World& world, Arguments words) {
  const auto equals = std::find(words.begin(), words.end(), "=");
  const auto which = static_cast<size_t>(equals - words.begin());
  const auto selection = Selection::Parse(words.subspan(0, which));
  if (!selection.ok()) return selection.status();
  const auto packets = world.network().Select(*selection, /*held=*/false);
  if (packets.size() < 2) return absl::FailedPreconditionError("fewer than two such messages are on their way");
  auto order = packets;
  std::reverse(order.begin(), order.end());
  if (which < words.size()) {
    order.clear();
    for (const std::string& word : words.subspan(which + 1)) {
      const auto n = ParseNumber(word);
      if (!n.ok()) return n.status();
      if (*n < 1 || static_cast<size_t>(*n) > packets.size()) {
        return absl::InvalidArgumentError(absl::StrCat("there are ", packets.size(), " such messages"));
      }
      order.push_back(packets[static_cast<size_t>(*n) - 1]);
    }
    const auto is_in = [&](const auto& packet) { return std::find(order.begin(), order.end(), packet) != order.end(); };
    if (order.size() != packets.size() || !std::all_of(packets.begin(), packets.end(), is_in)) {
      return absl::InvalidArgumentError("the new order must name each of the messages once");
    }
  }
  world.network().Arrange(packets, order);
  return absl::OkStatus();
}

// As if a later version of quorate led: what it wrote isn't known here.
absl::Status NewerRecord(World& world, Arguments words) {
  const auto selection = Selection::Parse(words);
  if (!selection.ok()) return selection.status();
  for (const auto& packet : world.network().Select(*selection, /*held=*/false)) {
    auto* push = std::get_if<FetchResponse>(&packet->message.body);
    if (push == nullptr || push->batches.empty()) continue;
    const Batch& first = push->batches.front();
    // Version 0, type 9: no build knows it yet.
    const absl::string_view record("\0\0\x09\0", 4);
    absl::StatusOr<Batch> newer =
        Batch::Make({first.base_offset(), first.epoch(), BatchKind::kControl, first.header().cluster_hash, 0},
                    absl::MakeConstSpan(&record, 1));
    if (!newer.ok()) return newer.status();
    push->batches = {*std::move(newer)};
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError("no such push with records is on its way");
}

absl::Status Hold(World& world, Arguments words) {
  const auto selection = Selection::Parse(words);
  if (!selection.ok()) return selection.status();
  world.network().Hold(*selection);
  return absl::OkStatus();
}

absl::Status Release(World& world, Arguments words) {
  const auto selection = Selection::Parse(words);
  if (!selection.ok()) return selection.status();
  world.network().Release(*selection);
  return absl::OkStatus();
}

absl::Status Stabilize(World& world, Arguments words) {
  const bool verbose = !words.empty();
  if (verbose && words[0] != "verbose") return absl::InvalidArgumentError("write: stabilize [verbose]");
  world.transcript().SetQuiet(!verbose);
  const bool quiet = world.Stabilize();
  world.transcript().SetQuiet(false);
  return quiet ? absl::OkStatus() : Unending();
}

absl::Status ShowNetwork(World& world, Arguments) {
  for (const auto& packet : world.network().All())
    world.transcript().SayMessage(packet->message, packet->held ? ", held" : "");
  return absl::OkStatus();
}

absl::Status Connect(World& world, Arguments words) {
  std::optional<int> from;
  std::optional<int> to;
  if (const absl::Status link = ParseLink(words[0], &from, &to); !link.ok()) return link;
  const auto node = NodeOf(world, absl::StrCat(from.value_or(0)));
  const auto peer = NodeOf(world, absl::StrCat(to.value_or(0)));
  if (!node.ok()) return node.status();
  if (!peer.ok()) return peer.status();
  world.Connect(**node, **peer);
  return absl::OkStatus();
}

absl::Status Disconnect(World& world, Arguments words) {
  std::optional<int> from;
  std::optional<int> to;
  if (const absl::Status link = ParseLink(words[0], &from, &to); !link.ok()) return link;
  const auto peer = NodeOf(world, absl::StrCat(to.value_or(0)));
  if (!peer.ok()) return peer.status();
  for (const auto& node : world.nodes()) {
    if (node->id == from.value_or(node->id) && node->id != (*peer)->id) world.Disconnect(*node, **peer);
  }
  return absl::OkStatus();
}

absl::Status Cut(World& world, Arguments words) {
  std::optional<int> from;
  std::optional<int> to;
  if (const absl::Status link = ParseLink(words[0], &from, &to); !link.ok()) return link;
  for (const auto& a : world.nodes()) {
    for (const auto& b : world.nodes()) {
      if (a != b && a->id == from.value_or(a->id) && b->id == to.value_or(b->id)) world.network().Cut(a->id, b->id);
    }
  }
  return absl::OkStatus();
}

absl::Status Isolate(World& world, Arguments words) {
  const auto node = NodeOf(world, words[0]);
  if (!node.ok()) return node.status();
  for (const auto& peer : world.nodes()) {
    if (peer.get() == *node) continue;
    world.network().Cut((*node)->id, peer->id);
    world.network().Cut(peer->id, (*node)->id);
  }
  return absl::OkStatus();
}

absl::Status Heal(World& world, Arguments words) {
  if (words.empty()) {
    world.network().HealAll();
    return absl::OkStatus();
  }
  std::optional<int> from;
  std::optional<int> to;
  if (const absl::Status link = ParseLink(words[0], &from, &to); !link.ok()) return link;
  for (const auto& a : world.nodes()) {
    for (const auto& b : world.nodes()) {
      if (a->id == from.value_or(a->id) && b->id == to.value_or(b->id)) world.network().Heal(a->id, b->id);
    }
  }
  return absl::OkStatus();
}

}  // namespace

std::vector<Verb> MessageVerbs() {
  return {
      {"tick TIME [NODE...]", 1, kMany, Tick},
      {"campaign NODE", 1, 1, Campaign},
      {"elect NODE", 1, 1, Elect},
      {"run TIME", 1, 1, RunFor},
      {"deliver [MESSAGES]", 0, 3, Deliver},
      {"drop [MESSAGES]", 0, 3, Drop},
      {"duplicate [MESSAGES]", 0, 3, Duplicate},
      {"reorder [LINK] [TYPE] [= N...]", 0, kMany, Reorder},
      {"newer-record LINK", 1, 1, NewerRecord},
      {"hold [LINK] [TYPE]", 0, 2, Hold},
      {"release [LINK] [TYPE]", 0, 2, Release},
      {"stabilize [verbose]", 0, 1, Stabilize},
      {"network", 0, 0, ShowNetwork},
      {"connect NODE->NODE", 1, 1, Connect},
      {"disconnect NODE->NODE", 1, 1, Disconnect},
      {"cut LINK", 1, 1, Cut},
      {"isolate NODE", 1, 1, Isolate},
      {"heal [LINK]", 0, 1, Heal},
  };
}

}  // namespace quorate::scenarios
