// File: controller/requests.h
//
// What the controller is asked and what it answers, as plain values. Field for field they are Kafka's
// requests of the same names (BrokerRegistration, BrokerHeartbeat, UnregisterBroker, AlterPartition,
// CreateTopics, DeleteTopics, AllocateProducerIds); the node maps them from and to its messages. More of them are in
// controller/admin_requests.h.
#ifndef QUORATE_CONTROLLER_REQUESTS_H_
#define QUORATE_CONTROLLER_REQUESTS_H_

#include <compare>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "metadata/broker_requests.h"
#include "metadata/log_doubt.h"
#include "metadata/records.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"
#include "quorate/types.h"

namespace quorate::controller {

// The moment of a request.
struct RequestContext {
  Instant now;
  Offset next_offset;  // the offset that the first record of the decision will get
  absl::Time wall_now;
  size_t from = 0;  // with which element of the request's list to begin: Decision::next of the part before
};

// What the controller decided.
template <typename Response>
struct Decision {
  // For the log, in this order, at consecutive offsets from RequestContext::next_offset on. Empty when
  // nothing is to change.
  // In one batch or not at all.
  std::vector<metadata::Record> records;
  // For the caller, once all these records, and all earlier ones of this controller, are committed.
  Response response;
  // A long list was decided up to this element. Ask again from there, in another turn, and put the lists of the
  // responses together (Join).
  std::optional<size_t> next = {};
  uint64_t number = 0;  // for Controller::Replay
};

using metadata::AlterPartitionRequest;
using metadata::AlterPartitionResponse;
using metadata::BrokerHeartbeatRequest;
using metadata::BrokerHeartbeatResponse;
using metadata::BrokerRegistrationRequest;
using metadata::BrokerRegistrationResponse;
using metadata::IsrMember;

struct UnregisterBrokerRequest {
  NodeId broker = kNoNode;
};
struct UnregisterBrokerResponse {};

// One broker says that another one is dead: its connections broke, and its port refuses new ones. Kafka has nothing of
// the kind, and waits for the session to end.
struct BrokerGoneRequest {
  NodeId reporter = kNoNode;
  BrokerEpoch reporter_epoch = kNoBrokerEpoch;
  NodeId broker = kNoNode;
  BrokerEpoch epoch = kNoBrokerEpoch;         // that it was registered in when it went
  absl::Duration ago = absl::ZeroDuration();  // since its port refused
  bool silent = false;                        // it doesn't respond to probes, but may be alive
};
struct BrokerGoneResponse {
  // Out of service, now or before. False: it was heard since, or registered anew; who still can't reach it looks again.
  bool fenced = false;
};

// The end of one replica's log, for elections in which no replica can prove that it is complete.
struct ReplicaLog {
  int32_t last_epoch = -1;  // the leader epoch of its last record; -1 if it has none
  int64_t intact_end = 0;   // the offset of its first damaged record, or `end`
  int64_t end = 0;
  friend bool operator==(const ReplicaLog&, const ReplicaLog&) = default;
  // The better log is the greater one. Damage only breaks ties: a shorter leader would truncate the intact records
  // behind a hole, while a hole in the leader's log costs no follower a record.
  friend auto operator<=>(const ReplicaLog& a, const ReplicaLog& b) {
    return std::tie(a.last_epoch, a.end, a.intact_end) <=> std::tie(b.last_epoch, b.end, b.intact_end);
  }
};
// A broker describes its logs of partitions that have no leader, gives up the eligibility of damaged ones, and gives
// up every role of those in a failed directory.
struct ReportLogsRequest {
  struct Partition {
    PartitionId id;
    int32_t leader_epoch = -1;  // of the partition, when the log was read
    ReplicaLog log = {};
    bool offline = false;  // its directory has failed; `log` says nothing
    metadata::LogDoubt doubt = metadata::LogDoubt::kNone;
  };
  NodeId broker = kNoNode;
  BrokerEpoch epoch = kNoBrokerEpoch;
  std::vector<Partition> partitions = {};  // at most kReportedLogsMax
};
inline constexpr size_t kReportedLogsMax = 500;
struct ReportLogsResponse {
  std::vector<std::string> log_lines;  // for the controller's own log; they aren't sent
};

struct CreateTopicsRequest {
  struct Assignment {
    int32_t partition = -1;
    ReplicaList brokers;
  };
  struct Config {
    std::string key;
    std::optional<std::string> value = {};  // absent: refused, with Kafka's sentence
  };
  struct Topic {
    std::string name;
    int32_t partitions = -1;                   // -1: the controller's default
    int32_t replication_factor = -1;           // -1: the controller's default
    std::vector<Assignment> assignments = {};  // given: the two above must be -1
    std::vector<Config> configs = {};
  };
  std::vector<Topic> topics;
  bool validate_only = false;
};
struct CreateTopicsResponse {
  struct Topic {
    std::string name;
    absl::Status status;
    TopicId id;  // zero when only validated
    int32_t partitions = -1;
    int32_t replication_factor = -1;
  };
  std::vector<Topic> topics;  // one for each of the request, in its order
};

struct DeleteTopicsRequest {
  struct Topic {  // exactly one of both
    std::optional<std::string> name = {};
    std::optional<TopicId> id = {};
  };
  std::vector<Topic> topics;
};
struct DeleteTopicsResponse {
  struct Topic {
    std::string name;  // empty when asked by an id that is unknown
    TopicId id;        // zero when asked by a name that is unknown
    absl::Status status;
  };
  std::vector<Topic> topics;
};

// A block of ids for the producers of a broker (KIP-730). No id is given away twice.
struct AllocateProducerIdsRequest {
  NodeId broker = kNoNode;
  BrokerEpoch epoch = kNoBrokerEpoch;
};
struct AllocateProducerIdsResponse {
  int64_t first = -1;
  int32_t count = 0;
};

// An id for a worker that starts (controller/workers.h).
struct AssignWorkerIdRequest {
  ClusterId cluster;
};
struct AssignWorkerIdResponse {
  NodeId id = kNoNode;
};

// What is known of the quorum's members and of who follows its log, besides what brokers registered with.
struct RaiseVersionRequest {
  NodeId least = kNoNode;   // who knows the least
  int16_t least_known = 0;  // its newest level of quorate.version
};
struct RaiseVersionResponse {
  int16_t level = 0;      // of the cluster, from now on
  std::string waits_for;  // why it isn't higher; empty when there is nothing to wait for
};

struct TickResponse {
  std::vector<NodeId> fenced;  // whose sessions ended, in that order
};

// `response` becomes what answers a request of which `first` answers the first part.
template <typename Response>
void Join(Response first, Response* response) {
  [[maybe_unused]] const auto join = [](auto& before, auto& behind) {
    before.insert(before.end(), std::make_move_iterator(behind.begin()), std::make_move_iterator(behind.end()));
    behind = std::move(before);
  };
  if constexpr (requires { response->topics; }) join(first.topics, response->topics);
  if constexpr (requires { response->partitions; }) join(first.partitions, response->partitions);
}

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_REQUESTS_H_
