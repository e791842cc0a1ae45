// File: quorate/replica_comparison.h
//
// The result of QuorumNode::CompareReplicas: what QuorumOptions::digest has returned on each member, at one offset.
//
// A plain value.
#ifndef QUORATE_REPLICA_COMPARISON_H_
#define QUORATE_REPLICA_COMPARISON_H_

#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "quorate/types.h"

namespace quorate {

struct ReplicaComparison {
  Offset offset = kNoOffset;  // each digest covers exactly the records below it
  // For every voter and the calling member. An error says why that member wasn't compared.
  std::map<NodeId, absl::StatusOr<std::string>> digests = {};

  // The members whose digest isn't shared by more than half of those that have one.
  [[nodiscard]] std::vector<NodeId> Differing() const;
  // Whether every member has a digest, and all are equal.
  [[nodiscard]] bool AllAgree() const;
  // A line for each member, and one with the verdict.
  [[nodiscard]] std::string ToString() const;
};

}  // namespace quorate

#endif  // QUORATE_REPLICA_COMPARISON_H_
