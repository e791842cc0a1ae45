#include "quorate/replica_comparison.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"

namespace quorate {

std::vector<NodeId> ReplicaComparison::Differing() const {
  std::vector<std::string> known;
  for (const auto& [node, digest] : digests) {
    if (digest.ok()) known.push_back(*digest);
  }
  std::vector<NodeId> differing;
  for (const auto& [node, digest] : digests) {
    if (digest.ok() && 2 * std::ranges::count(known, *digest) <= std::ssize(known)) differing.push_back(node);
  }
  return differing;
}

bool ReplicaComparison::AllAgree() const {
  return Differing().empty() && std::ranges::all_of(digests, [](const auto& entry) { return entry.second.ok(); });
}

std::string ReplicaComparison::ToString() const {
  const std::vector<NodeId> differing = Differing();
  std::string text;
  for (const auto& [node, digest] : digests) {
    absl::StrAppend(&text, "node ", node.value(), std::ranges::count(differing, node) > 0 ? " differs: " : ": ",
                    digest.ok() ? absl::CHexEscape(*digest) : absl::StrCat("not compared: ", digest.status().message()),
                    "\n");
  }
  if (differing.empty() && !AllAgree()) return text + "not all members were compared\n";
  return absl::StrCat(text, differing.empty() ? "all members agree" : "the members disagree", " at offset ",
                      offset.value(), "\n");
}

}  // namespace quorate
