// File: base/problem_kinds.h
//
// The table of all kinds of problem: each one's severity, the probes that it fails, and its remedy
// (docs/internals/health.md). A component says only what it has found:
//
//   problems.Raise(MakeProblem("slow_disk", "the log's disk has been in one write for 3s"));
//
// A row's key is its kind. A kind that has several cases has further rows, with keys such as "disk_full/near".
//
// Pure functions.
#ifndef QUORATE_BASE_PROBLEM_KINDS_H_
#define QUORATE_BASE_PROBLEM_KINDS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "quorate/health.h"
#include "quorate/types.h"

namespace quorate {

// What runs a quorum's replica. Each has other commands, and so other remedies.
enum class QuorumOwner : uint8_t { kMember, kHost, kTopic, kController, kBroker };

struct ProblemKind {
  absl::string_view key;
  HealthSeverity severity;
  Blocks blocks;
  absl::string_view remedy = {};  // empty if it always depends on the cause

  [[nodiscard]] absl::string_view name() const { return key.substr(0, key.find('/')); }
};

// The rows of nodes and clusters, in the order in which `quorate health` prints those of equal severity.
absl::Span<const ProblemKind> KindsOfNodes();

// A `remedy` is for advice that names a path, a setting or a node.
HealthProblem MakeProblem(absl::string_view key, std::string message, absl::string_view remedy = {});
// Takes the owner's case of the kind, if it has one.
HealthProblem MakeProblem(QuorumOwner owner, absl::string_view kind, std::string message);
// A command in a remedy runs as it is printed. Words in capitals stand for what only the operator knows, and in the
// table also for what the reporter puts there with these functions.
HealthProblem WithArgument(HealthProblem problem, absl::string_view placeholder, absl::string_view value);
HealthProblem WithPartition(HealthProblem problem, absl::string_view topic, int32_t partition);
// As `quorate member set` takes them. A voter without an address gets the placeholders HOST:PORT.
std::string ListOfMembers(absl::Span<const Voter> voters);
// The remedy for one of `voters` controllers that the others miss, while they have a leader.
std::string RemedyForLostController(const ReplicaKey& voter, size_t voters);
// How to import the records of a partition such as "orders-0" from a directory that the operator has.
std::string RemedyByImport(absl::string_view partition);
// For a running peer with which no connection comes about (PeerHandler::OnPeerRefused). `peer` is such as "node 2".
HealthProblem RefusedPeerProblem(QuorumOwner owner, absl::string_view peer, const absl::Status& why);
// Empty unless a failed connection's message blames a certificate.
absl::string_view RemedyForHandshake(absl::string_view failure);

// ---- From a part's list into its whole's ----

// The whole serves without this part, so the problem holds up only the next stop.
HealthProblem OfSparePart(HealthProblem problem);
// For a node outside the controllers' voter set. The voters themselves say whether they miss its vote.
HealthProblem OfObserver(HealthProblem problem);
// The entry of a report on many groups, nodes or members. It says where, and then quotes one problem word for word.
HealthProblem QuoteProblem(absl::string_view where, const HealthProblem& problem);

// Alerts rely on the kinds that nodes have always had for the problems of these parts.
enum class NodePart : uint8_t { kControllers, kHost, kReplica };
HealthProblem OfNodePart(NodePart part, HealthProblem problem);

// Whether the problem fails /health/in-sync?scope=node, which ignores the other nodes.
bool FailsOwnSync(const HealthProblem& problem);
// Whether one cause gives many nodes this kind of problem, so that one example is enough.
bool IsSharedByNodes(absl::string_view kind);

// Puts first those that block most, and among those the most severe.
void SortProblems(std::vector<HealthProblem>* problems);

}  // namespace quorate

#endif  // QUORATE_BASE_PROBLEM_KINDS_H_
