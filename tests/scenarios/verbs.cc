#include "scenarios/verbs.h"

#include "absl/strings/str_cat.h"

namespace quorate::scenarios {

absl::StatusOr<Node*> NodeOf(World& world, absl::string_view word) {
  const auto id = ParseNumber(word);
  if (!id.ok()) return id.status();
  Node* node = world.Find(static_cast<int>(*id));
  if (node == nullptr) return absl::InvalidArgumentError(absl::StrCat("there is no node ", word));
  return node;
}

absl::StatusOr<Node*> RunningNode(World& world, absl::string_view word) {
  auto node = NodeOf(world, word);
  if (node.ok() && !(*node)->running())
    return absl::InvalidArgumentError(absl::StrCat("node ", word, " isn't running"));
  if (node.ok() && (*node)->paused) return absl::InvalidArgumentError(absl::StrCat("node ", word, " is paused"));
  return node;
}

absl::StatusOr<std::vector<Node*>> NodesOf(World& world, Arguments words) {
  std::vector<Node*> nodes;
  for (const std::string& word : words) {
    auto node = NodeOf(world, word);
    if (!node.ok()) return node.status();
    nodes.push_back(*node);
  }
  if (words.empty()) {
    for (const auto& node : world.nodes()) nodes.push_back(node.get());
  }
  return nodes;
}

}  // namespace quorate::scenarios
