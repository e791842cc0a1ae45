// File: broker/coordinator/coordinator_kinds.h
//
// Defines OfGroups and OfTransactions, the two possible template arguments of CoordinatorShard. Each names a
// coordinator's types and its internal topic. Each also builds the error responses that clients get while the
// coordinator is unavailable.
//
// The functions keep no state and the types only hold data, so any thread may use them.
#ifndef QUORATE_BROKER_COORDINATOR_COORDINATOR_KINDS_H_
#define QUORATE_BROKER_COORDINATOR_COORDINATOR_KINDS_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>

#include "absl/functional/any_invocable.h"
#include "absl/strings/string_view.h"
#include "broker/coordinator/coordinators.h"
#include "groups/coordinator.h"
#include "transactions/coordinator.h"
#include "wire/errors.h"

namespace quorate::broker {

struct OfGroups {
  using Coordinator = groups::Coordinator;
  using Caller = groups::Caller;
  using Request = groups::Request;
  using Response = groups::Response;
  using Effects = groups::Effects;
  using Now = groups::Now;
  struct Services {};

  static constexpr absl::string_view kTopic = kGroupsTopic;
  static constexpr absl::string_view kLogComponent = "groups";
  static constexpr absl::string_view kLostEvent = "group_records_lost";
  static constexpr absl::string_view kLostEffect = "groups may resume from an earlier commit, or from none";
  // Whether to load the coordinator before any request arrives. This is needed if the coordinator has urgent timeouts.
  static constexpr bool kAlwaysLoaded = false;

  // Copies the parts of a request that Refuse needs. The copy omits subscriptions and assignments, which may be large.
  static Request OutlineOf(const Request& request);
  // Builds an error response, like groups::Refuse. As in Kafka, SyncGroup and Heartbeat never get
  // COORDINATOR_LOAD_IN_PROGRESS, because some clients don't expect that error for these requests.
  static Response Refuse(const Request& request, int16_t version, wire::ErrorCode error);
  // Whether the request's only purpose is to write to the log. Such a request fails at once while the ISR is too small.
  static bool OnlyWrites(const Request& request);
  // Whether the response has FENCED_INSTANCE_ID or UNRELEASED_INSTANCE_ID. Both mean that another member has the
  // caller's group.instance.id, and clients treat both as fatal.
  static bool FencesInstance(const Response& response);
};

struct OfTransactions {
  using Coordinator = transactions::Coordinator;
  using Caller = transactions::Caller;
  using Request = transactions::Request;
  using Response = transactions::Response;
  using Effects = transactions::Effects;
  using Now = transactions::Now;
  struct Services {
    // Writes a transaction's markers, and retries until they are committed (see MarkerWriter::Send).
    std::function<void(transactions::Markers, int32_t coordinator_epoch,
                       std::shared_ptr<const std::atomic<bool>> cancelled, Task done)>
        send_markers;
    // Allocates a producer id (see ProducerIdPool::Next).
    std::function<void(absl::AnyInvocable<void(wire::ErrorCode, int64_t id) &&>)> next_producer_id;
  };

  static constexpr absl::string_view kTopic = kTransactionsTopic;
  static constexpr absl::string_view kLogComponent = "transactions";
  static constexpr absl::string_view kLostEvent = "transaction_records_lost";
  static constexpr absl::string_view kLostEffect = "transactions may hang, or end on some of their partitions only";
  static constexpr bool kAlwaysLoaded = true;  // open transactions block consumers, so they must time out

  static Request OutlineOf(const Request& request) { return request; }
  static Response Refuse(const Request& request, int16_t version, wire::ErrorCode error) {
    return transactions::Refuse(request, version, error);
  }
  static bool OnlyWrites(const Request& request);
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_COORDINATOR_COORDINATOR_KINDS_H_
