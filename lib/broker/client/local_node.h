// File: broker/client/local_node.h
//
// The interface through which Producer and Consumer use the quorate node in their own process. A request to this node's
// own broker is a plain function call, so it is neither serialized nor sent over a socket. A request to another broker
// goes over the node's connection to that broker.
//
// A producer or consumer may outlive its node. When the node stops, it closes all its producers and consumers. From
// then on, View and Now return nullopt, tasks are dropped, and requests fail with kShuttingDown.
//
// Thread-safe. A request's `done` callback runs once, and must not block. It may run on any thread, even before the
// method that sent the request has returned.
#ifndef QUORATE_BROKER_CLIENT_LOCAL_NODE_H_
#define QUORATE_BROKER_CLIENT_LOCAL_NODE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "quorate/consumer.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"
#include "quorate/producer.h"
#include "wire/messages/fetch.h"
#include "wire/messages/group_offsets.h"
#include "wire/messages/groups.h"
#include "wire/messages/log_offsets.h"
#include "wire/messages/produce.h"
#include "wire/messages/transactions.h"

namespace quorate::client {

// Extra time that a client waits for a response, beyond the timeout that the request gives to the broker.
inline constexpr absl::Duration kResponseGrace = absl::Seconds(5);

// The node's time and metadata at one moment.
struct NodeView {
  Instant now;
  absl::Time wall_time;
  MetadataImagePtr image = {};
  bool serves_records = false;  // false until the node has opened its partitions
};

class LocalNode {
 public:
  template <typename Response>
  using Done = absl::AnyInvocable<void(absl::StatusOr<Response>) &&>;

  // A producer or a consumer.
  class Client {
   public:
    virtual ~Client() = default;
    // The three steps of an orderly stop, in their order. The client holds `token` until the step is complete.
    // A group's member returns no more records, and Poll fails with `cause`.
    virtual void StopPolling(const absl::Status& /*cause*/) {}
    // A producer completes the records that it has, and ends its transaction.
    virtual void FinishWrites(const std::shared_ptr<void>& /*token*/) {}
    // The member commits what the application had handled at StopPolling, and leaves.
    virtual void LeaveGroup(const std::shared_ptr<void>& /*token*/) {}
    // Fails all pending and later calls with `cause`.
    virtual void Close(const absl::Status& cause) = 0;
  };

  virtual ~LocalNode() = default;

  // Registers `client`, so that the node closes it at shutdown. Fails if the node has already stopped.
  virtual absl::Status Register(const std::shared_ptr<Client>& client) = 0;
  // A seed for a client's own random generator.
  virtual uint64_t DrawSeed() = 0;
  [[nodiscard]] virtual NodeId id() const = 0;
  [[nodiscard]] virtual bool auto_creates_topics() const = 0;
  // Whether something else creates this topic, so that its records wait for it (config/auto_creation.h).
  [[nodiscard]] virtual bool AwaitsTopic(absl::string_view name) const = 0;
  virtual std::optional<NodeView> View() = 0;
  virtual std::optional<Instant> Now() = 0;
  // clock() returns the node's clock, and image() returns the current metadata. Both are cheaper than View, so a client
  // can call them for every record. Unlike View, they must not be used after the node is destroyed, which may happen as
  // soon as Client::Close returns. Client::Close must therefore wait until no thread is using clock() or image().
  virtual Clock& clock() = 0;
  virtual MetadataImagePtr image() = 0;

  // These three methods run a task on the node's worker thread. Clients use them to keep work off the application's
  // thread, and off the thread that writes the journal (the write-ahead log).
  virtual void Post(Task task) = 0;
  virtual void PostAt(Instant when, Task task) = 0;
  virtual void PostAfter(absl::Duration delay, Task task) = 0;
  // Runs `call` on the thread where the node runs the application's callbacks. If the node has stopped, runs `call` on
  // the calling thread.
  virtual void CallApplication(Task call) = 0;
  [[nodiscard]] virtual bool IsInApplication() = 0;
  // Whether the calling thread can safely wait for the node. Returns true if the node has threads of its own, and the
  // caller isn't inside one of the node's callbacks.
  [[nodiscard]] virtual bool MayBlock() = 0;
  virtual void ReportException(const absl::Status& status) = 0;

  // Auto-creates a topic, just as when a Kafka client requests a topic that doesn't exist.
  virtual void CreateTopic(std::string name, absl::AnyInvocable<void(absl::Status) &&> done) = 0;
  virtual void InitProducerId(wire::InitProducerIdRequest request, Done<wire::InitProducerIdResponse> done) = 0;
  // Produce, Fetch and ListOffsets each name exactly one partition, and fail early if another broker takes it over.
  // `request` doesn't own its record bytes, so `records` keeps them alive. Unlike in Kafka's protocol, a request with
  // acks=0 also gets a response.
  virtual void Produce(NodeId broker, wire::ProduceRequest request, std::shared_ptr<const void> records,
                       Instant deadline, Done<wire::ProduceResponse> done) = 0;
  virtual void Fetch(NodeId broker, wire::FetchRequest request, Done<wire::FetchResponse> done) = 0;
  virtual void ListOffsets(NodeId broker, wire::ListOffsetsRequest request, Done<wire::ListOffsetsResponse> done) = 0;
  // These send a request to the group coordinator. The request must name exactly one group, and give each topic's
  // name and id. While the group has no coordinator, the calls fail with COORDINATOR_NOT_AVAILABLE and trigger the
  // creation of __consumer_offsets.
  virtual void ToCoordinator(std::shared_ptr<const wire::OffsetCommitRequest> request, absl::Duration timeout,
                             Done<wire::OffsetCommitResponse> done) = 0;
  virtual void ToCoordinator(std::shared_ptr<const wire::OffsetFetchRequest> request, absl::Duration timeout,
                             Done<wire::OffsetFetchResponse> done) = 0;
  virtual void ToCoordinator(std::shared_ptr<const wire::JoinGroupRequest> request, absl::Duration timeout,
                             Done<wire::JoinGroupResponse> done) = 0;
  virtual void ToCoordinator(std::shared_ptr<const wire::SyncGroupRequest> request, absl::Duration timeout,
                             Done<wire::SyncGroupResponse> done) = 0;
  virtual void ToCoordinator(std::shared_ptr<const wire::HeartbeatRequest> request, absl::Duration timeout,
                             Done<wire::HeartbeatResponse> done) = 0;
  virtual void ToCoordinator(std::shared_ptr<const wire::LeaveGroupRequest> request, absl::Duration timeout,
                             Done<wire::LeaveGroupResponse> done) = 0;
  // These send a transactional producer's requests, using the protocol of transaction.version 2. InitProducerId and
  // EndTxn go to the transaction coordinator, and TxnOffsetCommit goes to the group coordinator.
  virtual void ToCoordinator(std::shared_ptr<const wire::InitProducerIdRequest> request, absl::Duration timeout,
                             Done<wire::InitProducerIdResponse> done) = 0;
  virtual void ToCoordinator(std::shared_ptr<const wire::EndTxnRequest> request, absl::Duration timeout,
                             Done<wire::EndTxnResponse> done) = 0;
  virtual void ToCoordinator(std::shared_ptr<const wire::TxnOffsetCommitRequest> request, absl::Duration timeout,
                             Done<wire::TxnOffsetCommitResponse> done) = 0;
};

// The implementations of Producer::Create and Consumer::Create. `node` is null if this node isn't a broker.
absl::StatusOr<std::unique_ptr<Producer>> NewProducer(std::shared_ptr<LocalNode> node, const ProducerOptions& options);
absl::StatusOr<std::unique_ptr<Consumer>> NewConsumer(std::shared_ptr<LocalNode> node, const ConsumerOptions& options);

}  // namespace quorate::client

#endif  // QUORATE_BROKER_CLIENT_LOCAL_NODE_H_
