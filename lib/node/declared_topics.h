// File: node/declared_topics.h
//
// Creates a ClusterMember's missing topics, and compares the existing ones with their declarations.
//
// A topic that this instance has seen is never created again. An operator could otherwise not delete it, nor create it
// anew with other settings, while any instance runs. Neither is one with a tombstone, which outlives restarts.
//
// Thread-safe.
#ifndef QUORATE_NODE_DECLARED_TOPICS_H_
#define QUORATE_NODE_DECLARED_TOPICS_H_

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "base/mutex.h"
#include "cluster/health/monitor/member_parts.h"
#include "quorate/cluster_member.h"

namespace quorate::node {

// Adds a sentence for each declaration that can't be right.
void CheckDeclaredTopics(const ClusterMemberOptions& options, std::vector<std::string>* problems);

// The number of `members`, up to three: the replicas of a topic with data for which nobody names a factor.
size_t ListedMembersOf(const NodeOptions& node);

// Fills in the replicas that don't depend on the cluster, and keeps `node` from auto-creating the Kafka topics.
void CompleteDeclaredTopics(std::vector<DeclaredTopic>* topics, NodeOptions* node);

// Adds the declarations to the registration, and makes the plane of the topics with state machines.
void DeclareTopics(const std::vector<DeclaredTopic>& topics, std::function<void(QuorumHostOptions&)> configure_host,
                   MemberParts* member);

class DeclaredTopics : public std::enable_shared_from_this<DeclaredTopics> {
 public:
  DeclaredTopics(NodeId self, const std::vector<DeclaredTopic>& topics, size_t listed_members);

  // Asks for the topics that haven't been seen yet, unless a request is under way or has just been made. Returns false
  // once nothing is left to do. A topic that only `plane` remembers comes back under its id. `plane` may be null.
  bool CreateMissing(Node& node, const raft_topics::Plane* plane, Instant now);
  [[nodiscard]] std::vector<HealthProblem> Problems(const MetadataImage& image);
  // Why not all of the topics have existed yet; empty once they have.
  [[nodiscard]] std::string DescribeAbsent(const MetadataImage& image);

 private:
  [[nodiscard]] std::string WhyAbsent(const NewTopic& wanted, const MetadataImage& image) QUORATE_REQUIRES(mutex_);
  void NoteSeen(const MetadataImage& image) QUORATE_REQUIRES(mutex_);
  void OnAnswer(const absl::StatusOr<std::vector<TopicResult>>& results);

  const NodeId self_;
  const int16_t listed_members_;
  std::vector<NewTopic> wanted_;  // constant
  Mutex mutex_;
  std::map<std::string, absl::Status> unseen_ QUORATE_GUARDED_BY(mutex_);  // each with the last attempt's result
  // These have had to wait for other instances. A rolling update brings those only once this one is ready.
  std::set<std::string> needing_others_ QUORATE_GUARDED_BY(mutex_);
  BrokerEpoch registration_ QUORATE_GUARDED_BY(mutex_) = kNoBrokerEpoch;
  bool is_asking_ QUORATE_GUARDED_BY(mutex_) = false;
  Instant ask_again_at_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_DECLARED_TOPICS_H_
