// File: quorate/replica_comparison.h
//
// The result of QuorumNode::CompareReplicas: what QuorumOptions::digest has returned on each member, at one offset.
//
// By default, a digest is a hash of the state's snapshot, which a reader thread computes. If equal states can give
// different snapshots, or the state machine takes none, override StateMachine::DigestForComparison or set the option
// `digest`, on every member. Apply pauses while such a digest is computed. So for a large state, override
// CaptureDigestForComparison beside DigestForComparison, and leave the option unset, because it takes the place of both
// methods. A release that computes its digest differently needs a higher `host_version`.
//
// The automatic comparisons of databases need quorum level 7, and hold up no write. Where the adapter's digests differ,
// the application's own digest decides, if it has one. With a database, a line of ToString may end in "refusals=…", a
// checksum of which records the member has refused, and "changes=…", one of the rows that it has changed. Those must
// be equal too.
//
// A comparison covers an observer only if the observer makes the call. A member that differs reports replica_differs,
// and replica_unsound if a majority of the voters agrees on another digest.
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
