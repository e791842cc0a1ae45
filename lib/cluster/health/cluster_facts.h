// File: cluster/health/cluster_facts.h
//
// Defines the facts that describe a cluster's health, and the rules that turn those facts into a list of problems. A
// node gathers the facts from its own state. The public function CheckHealth (quorate/health.h) gathers them through an
// AdminClient. Both apply the same rules, so they report a fault in the same way.
//
// The rules only add to the problems that the nodes have found in themselves. base/problem_kinds.h has the kinds.
//
// The types only hold data and the functions keep no state, so any thread may use them.
#ifndef QUORATE_CLUSTER_HEALTH_CLUSTER_FACTS_H_
#define QUORATE_CLUSTER_HEALTH_CLUSTER_FACTS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "quorate/health.h"
#include "quorate/metadata.h"
#include "quorate/quorum_node.h"

namespace quorate::http {

// The `min_isr` of a Raft topic, whose partitions need a majority instead.
inline constexpr int32_t kMajorityOfVoters = -1;

enum class PartitionHealth : uint8_t { kOk, kUnderReplicated, kUnderMinIsr, kOffline };
PartitionHealth HealthOf(const PartitionInfo& partition, int32_t min_isr);
// Returns the topic's min.insync.replicas, or else the cluster-wide value, or else `fallback`. The caller takes
// `fallback` from this node's configuration file. It and the result are settings (metadata/min_isr.h).
int32_t MinIsrOf(const MetadataImage& image, const TopicId& topic, int32_t fallback);

struct PartitionFacts {
  struct Tally {
    int64_t count = 0;
    std::vector<std::string> examples = {};  // a few of the partitions, such as "orders-3"
    std::set<NodeId> missing = {};           // the brokers whose replicas are offline or outside the ISR
    std::string first = {};                  // as a command's arguments: "--topic orders --partition 3"
  };

  // An under-replicated partition in which the leader is the only ISR member. No other replica can take over from it.
  struct LoneLeader {
    std::string topic = {};
    int32_t index = 0;
    NodeId leader = kNoNode;
    bool is_sole = false;  // the partition has no other replica
  };

  // The same as adding every partition of `image`. While all are in sync, it scans none but those of internal topics.
  static PartitionFacts Of(const MetadataImage& image, int32_t fallback_min_isr);
  void Add(absl::string_view topic, int32_t index, const PartitionInfo& partition, int32_t min_isr);
  // `node` is the last one that gave the partition up.
  void AddFailing(absl::string_view topic, int32_t index, NodeId node);
  void AddWaiting(absl::string_view topic, int32_t index);

  Tally offline = {};
  Tally under_min_isr = {};
  Tally under_replicated = {};                           // includes the partitions of `under_min_isr`
  std::map<std::string, size_t> internal_replicas = {};  // each internal topic's lowest replica count
  std::vector<LoneLeader> lone_leaders = {};             // at most 1,000
  // For each broker with an offline or out-of-sync replica, the most replicas that one of those partitions has.
  std::map<NodeId, size_t> widest = {};
  Tally awaiting_import = {};  // not included in `offline`
  Tally failing = {};          // applications' partitions that their leaders keep giving up
  Tally waiting = {};          // applications' partitions that wait for the lease or the session of a lost owner
  std::map<std::string, Tally> without_majority = {};  // by Raft topic; not included in `offline`
  bool has_raft_topics = false;
};

struct BrokerFacts {
  NodeId id = kNoNode;
  bool fenced = false;
  bool shutting_down = false;
  absl::Status reached = {};  // OK unless the broker was contacted and didn't respond
  bool hosts_records = true;
  bool is_controller = false;  // false if unknown
};

struct DiskFacts {
  enum class Space : uint8_t { kEnough, kLow, kFull };
  [[nodiscard]] Space space() const;
  // A broker that has reached its reserve refuses records until the free space exceeds 9/8 of it. Only that broker
  // knows whether it does so, and reports it as records_refused.
  [[nodiscard]] bool MayRefuse() const { return free_bytes >= 0 && free_bytes - reserve_bytes <= reserve_bytes / 8; }

  NodeId node = kNoNode;
  std::string path = {};
  absl::Status status = {};  // not OK if the directory is offline
  int64_t free_bytes = -1;   // -1 if unknown
  int64_t total_bytes = -1;
  int64_t reserve_bytes = 0;  // records are refused when `free_bytes` falls to this value
};

// The validity period of a TLS listener's certificate chain or trust store. The dates come from a single certificate:
// * For a chain, they come from the first certificate to expire, because one expired certificate breaks the chain.
// * For a trust store, they come from the first authority in use to expire (net::TlsContext::Expiries).
struct CertificateFacts {
  NodeId node = kNoNode;
  std::string listener = {};
  bool is_trust_store = false;
  absl::Time not_before = {};
  absl::Time not_after = {};

  // A trust store may hold an authority ahead of its time. The margin allows for the issuer's clock.
  [[nodiscard]] bool IsEarly(absl::Time now) const { return !is_trust_store && not_before > now + absl::Minutes(5); }
};

// A problem that one node has found in itself. Its message doesn't name the node.
struct NodeProblem {
  NodeId node = kNoNode;
  HealthProblem problem = {};
};

// The message of the problem that stands in for the list of a dedicated controller.
inline constexpr char kControllerDoesNotAnswer[] = "the controller doesn't answer, so its problems are unknown";

// A transaction that stays open longer than this counts as a problem.
inline constexpr absl::Duration kLongTransaction = absl::Minutes(5);

struct ClusterFacts {
  absl::Status reached = {};                     // not OK if no node responded
  absl::Status leader = {};                      // not OK if the quorum has no leader
  std::optional<QuorumDescription> quorum = {};  // the quorum's state, as reported by its leader
  std::vector<BrokerFacts> brokers = {};
  bool lists_all_brokers = false;  // `brokers` is current and complete; Apache Kafka's controllers list none
  std::vector<DiskFacts> disks = {};
  // Of all replicas on the brokers that responded; null without a survey. Each snapshot shares it with the survey.
  std::shared_ptr<const absl::flat_hash_map<std::string, int64_t>> topic_bytes = {};
  PartitionFacts partitions = {};
  // Partitions whose leader has corrupt records in its log and is the only in-sync replica.
  std::vector<PartitionFacts::LoneLeader> damaged_leaders = {};
  // Partitions whose leader is running, but responds with NOT_LEADER_OR_FOLLOWER.
  std::vector<PartitionFacts::LoneLeader> refusing_leaders = {};
  std::vector<std::string> long_transactions = {};  // transactional ids; see kLongTransaction
  std::vector<CertificateFacts> certificates = {};
  absl::Time now = {};  // the time against which certificates are checked
  // Partitions, such as "orders-3", in which a long transaction holds back consumers. Each broker checks the partitions
  // that it leads, and reports at most one of them.
  std::vector<std::string> held_partitions = {};
  bool unconfirmed_recovery = false;  // see kUnconfirmedRecoveryFeature
  std::vector<NodeProblem> node_problems = {};
};

// Estimates the current time on the quorum leader's clock, as the latest fetch time that the leader has recorded.
absl::Time LeadersNow(const QuorumDescription& leaders_view);

// Returns true if `replica` hasn't fetched from the quorum's leader for a few seconds. IsSilent compares only
// timestamps from the leader's clock, so clock skew doesn't matter.
bool IsSilent(const QuorumDescription& leaders_view, const ReplicaStatus& replica);

// The problem of the lossy elections that nobody has confirmed, if there are any. Each node lists it among its own.
std::vector<HealthProblem> ProblemsOfElections(const MetadataImage& image);

// The listeners of broker `id` whose advertised address a running broker has too. Each node lists them among its own.
std::vector<HealthProblem> ProblemsOfAddresses(const MetadataImage& image, NodeId id);

// Returns the problems that are at least as severe as `least`, by severity and then in the order of KindsOfNodes.
std::vector<HealthProblem> FindProblems(const ClusterFacts& facts, HealthSeverity least = HealthSeverity::kWarning);

}  // namespace quorate::http

#endif  // QUORATE_CLUSTER_HEALTH_CLUSTER_FACTS_H_
