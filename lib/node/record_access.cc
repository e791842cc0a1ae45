#include "node/record_access.h"

#include <algorithm>
#include <system_error>
#include <type_traits>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/threads.h"
#include "broker/batches/record_batch.h"
#include "broker/coordinator/coordinators.h"
#include "cluster/client/errors.h"
#include "quorate/node.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "wire/coordinator_key.h"
#include "wire/host_broker.h"

namespace quorate::node {
namespace {

// The API versions of the requests that go to this node's own broker.
constexpr int16_t kLocalProduceVersion = 12;  // the last version with topic names
constexpr int16_t kLocalFetchVersion = 13;    // uses topic ids, so a re-created topic is noticed
constexpr int16_t kLocalListOffsetsVersion = 9;
constexpr int16_t kLocalInitProducerIdVersion = 4;
constexpr char kLocalClientId[] = "in-process";
// A step of an orderly stop can't complete if too few brokers are left, and must leave time for the hand-over.
constexpr absl::Duration kStopStepMax = absl::Seconds(5);
constexpr int kStopStepsPerTimeout = 5;

// Wraps a client's callback, so that it can receive the response of this node's own broker.
template <typename Response>
auto FromThisBroker(client::LocalNode::Done<Response>* done) {
  return [done = std::move(*done)](Response response) mutable { std::move(done)(std::move(response)); };
}

// Wraps a client's callback, so that it can receive the response of another broker. The wrapper doesn't keep the buffer
// in which the response arrived. That is safe because the decoded records share ownership of their bytes.
template <typename Response>
auto FromOtherBroker(client::LocalNode::Done<Response>* done) {
  return [done = std::move(*done)](const absl::StatusOr<broker::Received<Response>>& received) mutable {
    received.ok() ? std::move(done)(*received->response) : std::move(done)(received.status());
  };
}

template <typename Request>
constexpr bool kIsForTransactionCoordinator =
    std::is_same_v<Request, wire::InitProducerIdRequest> || std::is_same_v<Request, wire::EndTxnRequest>;

absl::Status NoCoordinator(absl::string_view text) {
  return client::RecordError(wire::kCoordinatorNotAvailable, Outcome::kNotApplied, text);
}

}  // namespace

// ---- Lifecycle -----------------------------------------------------------------------------------------

void RecordAccess::Open(broker::Replicas* replicas, broker::ReplicaChannel* channel,
                        broker::ConsumerChannel* consumers) {
  const MutexLock lock(mutex_);
  running_ = {running_.worker, replicas, channel, consumers};
}

// The consumers stop first and commit last. Their commits then cover only records whose results the producers have
// sent.
void RecordAccess::StopClients(bool finishes_writes, absl::Duration timeout, Task done) {
  Clients clients;
  {
    const MutexLock lock(mutex_);
    for (const std::weak_ptr<Client>& weak : clients_) clients.push_back(weak.lock());
  }
  std::erase(clients, nullptr);
  if (clients.empty()) return std::move(done)();
  for (const std::shared_ptr<Client>& client : clients) client->StopPolling(client::NodeStopped());
  const absl::Duration step_max = std::min(timeout / kStopStepsPerTimeout, kStopStepMax);
  Task leave = [this, clients, step_max, done = std::move(done)]() mutable {
    RunStopStep(clients, &Client::LeaveGroup, step_max, std::move(done));
  };
  finishes_writes ? RunStopStep(clients, &Client::FinishWrites, step_max, std::move(leave)) : std::move(leave)();
}

void RecordAccess::RunStopStep(const Clients& clients, StopStep step, absl::Duration timeout, Task then) {
  RelockableLock lock(mutex_);
  if (!close_cause_.ok()) {
    lock.Unlock();
    return std::move(then)();
  }
  const uint64_t id = ++last_step_;
  after_steps_.emplace(id, std::move(then));
  lock.Unlock();
  const auto end = [weak = weak_from_this(), id] {
    if (const std::shared_ptr<RecordAccess> self = weak.lock()) self->EndStopStep(id);
  };
  PostAfter(timeout, end);
  // A client may release the token under its own lock, so the next step begins in a task of its own.
  const std::shared_ptr<void> token(nullptr, [weak = weak_from_this(), end](void*) {
    if (const std::shared_ptr<RecordAccess> self = weak.lock()) self->Post(end);
  });
  Post([clients, step, token] {
    for (const std::shared_ptr<Client>& client : clients) ((*client).*step)(token);
  });
}

void RecordAccess::EndStopStep(uint64_t id) {
  RelockableLock lock(mutex_);
  auto then = after_steps_.extract(id);
  lock.Unlock();
  if (!then.empty()) std::move(then.mapped())();
}

void RecordAccess::Close(const absl::Status& cause) {
  std::vector<std::weak_ptr<Client>> clients;
  std::map<uint64_t, Task> after_steps;
  {
    const MutexLock lock(mutex_);
    if (!close_cause_.ok()) return;
    close_cause_ = cause;
    clients.swap(clients_);
    after_steps.swap(after_steps_);
  }
  for (const std::weak_ptr<Client>& weak : clients) {
    if (const std::shared_ptr<Client> client = weak.lock()) client->Close(cause);
  }
  std::unique_ptr<Executor> worker;
  {
    const MutexLock lock(mutex_);
    closed_ = true;
    while (users_ > 0) unused_.Wait(mutex_);
    worker = std::move(worker_);
  }
  worker.reset();  // runs the worker's remaining tasks, which find that the node is closed
  remote_.Clear();
  for (auto& [id, then] : after_steps) std::move(then)();
}

absl::Status RecordAccess::Register(const std::shared_ptr<Client>& client) {
  const MutexLock lock(mutex_);
  if (!close_cause_.ok()) return close_cause_;
  // Start the worker thread only when the first client registers. A node without in-process clients doesn't need the
  // thread.
  if (worker_ == nullptr) {
    try {
      worker_ = parts_.executors->MakeSerial("quorate-records");
    } catch (const std::system_error& error) {
      return NoThreadError(error);
    }
    running_.worker = worker_.get();
  }
  std::erase_if(clients_, [](const std::weak_ptr<Client>& other) { return other.expired(); });
  clients_.push_back(client);
  return absl::OkStatus();
}

uint64_t RecordAccess::DrawSeed() {
  const MutexLock lock(mutex_);
  return close_cause_.ok() ? parts_.random->Next() : 0;
}

bool RecordAccess::WithNode(absl::FunctionRef<void(const Running&)> use) {
  Running running;
  {
    const MutexLock lock(mutex_);
    if (closed_ || worker_ == nullptr) return false;
    ++users_;
    running = running_;
  }
  use(running);
  const MutexLock lock(mutex_);
  if (--users_ == 0) unused_.NotifyAll();
  return true;
}

// ---- Time and threads ----------------------------------------------------------------------------------

std::optional<client::NodeView> RecordAccess::View() {
  std::optional<client::NodeView> view;
  WithNode([&](const Running& node) {
    view = client::NodeView{parts_.clock->Now(), parts_.clock->WallNow(), parts_.image(), node.replicas != nullptr};
  });
  return view;
}

std::optional<Instant> RecordAccess::Now() {
  std::optional<Instant> now;
  WithNode([&](const Running&) { now = parts_.clock->Now(); });
  return now;
}

void RecordAccess::Post(Task task) {
  WithNode([&](const Running& node) { node.worker->Post(std::move(task)); });
}

void RecordAccess::PostAt(Instant when, Task task) {
  WithNode([&](const Running& node) { node.worker->PostAt(when, std::move(task)); });
}

void RecordAccess::PostAfter(absl::Duration delay, Task task) {
  WithNode([&](const Running& node) { node.worker->PostAt(parts_.clock->Now() + delay, std::move(task)); });
}

void RecordAccess::CallApplication(Task call) {
  if (!WithNode([&](const Running&) { parts_.run_on_apply(std::move(call)); })) std::move(call)();
}

bool RecordAccess::IsInApplication() {
  bool inside = false;
  WithNode([&](const Running&) { inside = parts_.is_in_application(); });
  return inside;
}

bool RecordAccess::MayBlock() { return parts_.executors == ThreadExecutorFactory() && !IsInApplication(); }

void RecordAccess::ReportException(const absl::Status& status) {
  WithNode([&](const Running&) { parts_.on_exception(status); });
}

// ---- Requests ------------------------------------------------------------------------------------------

template <typename Response>
void RecordAccess::WithBroker(Done<Response>* done, absl::FunctionRef<void(const Running&)> use) {
  const bool runs = WithNode([&](const Running& node) {
    if (node.replicas != nullptr) return use(node);
    std::move (*done)(MakeError(Reason::kUnreachable, Outcome::kNotApplied, "this broker hasn't started yet"));
  });
  if (!runs) std::move (*done)(client::NodeStopped());
}

void RecordAccess::CreateTopic(std::string name, absl::AnyInvocable<void(absl::Status) &&> done) {
  const bool runs = WithNode([&](const Running&) { parts_.create_topic(std::move(name), std::move(done)); });
  if (!runs) std::move(done)(client::NodeStopped());
}

void RecordAccess::InitProducerId(wire::InitProducerIdRequest request, Done<wire::InitProducerIdResponse> done) {
  WithBroker(&done, [&](const Running& node) {
    node.replicas->InitProducerId({}, kLocalInitProducerIdVersion, std::move(request), FromThisBroker(&done));
  });
}

void RecordAccess::Produce(NodeId broker, wire::ProduceRequest request, std::shared_ptr<const void> records,
                           Instant deadline, Done<wire::ProduceResponse> done) {
  WithBroker(&done, [&](const Running& node) {
    if (broker == parts_.self) {
      CallContext context;
      context.deadline = deadline;
      context.listener = parts_.listener;
      return node.replicas->Produce(context, kLocalProduceVersion, std::move(request), std::move(records),
                                    FromThisBroker(&done));
    }
    if (request.acks == 0) request.acks = 1;  // with acks=0 no response would complete the call
    const absl::Duration timeout = absl::Milliseconds(request.timeout_ms) + client::kResponseGrace;
    const auto& topic = request.topic_data.front();
    const auto& batch = topic.partition_data.front();
    const bool is_idempotent = wire::ReadBatchHeader(batch.records->data()).producer_id >= 0;
    remote_.Watch({broker, {TopicId(topic.topic_id), batch.index}, is_idempotent}, &done);
    using RequestAndRecords = std::pair<wire::ProduceRequest, std::shared_ptr<const void>>;
    const auto sent = std::make_shared<const RequestAndRecords>(std::move(request), std::move(records));
    node.channel->Produce(broker, {sent, &sent->first}, timeout, FromOtherBroker(&done));
  });
}

void RecordAccess::Fetch(NodeId broker, wire::FetchRequest request, Done<wire::FetchResponse> done) {
  WithBroker(&done, [&](const Running& node) {
    if (broker == parts_.self) {
      return node.replicas->Fetch({}, kLocalFetchVersion, std::move(request), FromThisBroker(&done));
    }
    const absl::Duration timeout = absl::Milliseconds(request.max_wait_ms) + client::kResponseGrace;
    const auto& topic = request.topics.front();
    remote_.Watch({broker, {TopicId(topic.topic_id), topic.partitions.front().partition}, true}, &done);
    node.consumers->Read(broker, std::make_shared<const wire::FetchRequest>(std::move(request)), timeout,
                         FromOtherBroker(&done));
  });
}

void RecordAccess::ListOffsets(NodeId broker, wire::ListOffsetsRequest request, Done<wire::ListOffsetsResponse> done) {
  WithBroker(&done, [&](const Running& node) {
    if (broker == parts_.self) {
      return node.replicas->ListOffsets({}, kLocalListOffsetsVersion, std::move(request), FromThisBroker(&done));
    }
    const absl::Duration timeout = absl::Milliseconds(request.timeout_ms);
    const auto& topic = request.topics.front();
    const MetadataImagePtr image = parts_.image();
    if (const std::optional<TopicInfo> info = image->FindTopic(topic.name)) {
      remote_.Watch({broker, {info->id, topic.partitions.front().partition_index}, true}, &done);
    }
    node.channel->ListOffsets(broker, std::make_shared<const wire::ListOffsetsRequest>(std::move(request)), timeout,
                              FromOtherBroker(&done));
  });
}

// `key` is a group id or a transactional id. It maps to a partition of __consumer_offsets or __transaction_state, and
// that partition's leader is the coordinator (K-M7).
template <typename Request, typename Response>
void RecordAccess::RouteToCoordinator(const std::string& key, const Request& request, Done<Response>* done,
                                      absl::FunctionRef<void(broker::ConsumerChannel*, NodeId)> send) {
  const bool runs = WithNode([&](const Running& node) {
    const MetadataImagePtr image = parts_.image();
    if (node.replicas == nullptr || node.replicas->groups() == nullptr || image->broker_count() == 0) {
      return std::move(*done)(NoCoordinator("this broker hasn't joined its cluster yet"));
    }
    const absl::string_view name =
        kIsForTransactionCoordinator<Request> ? broker::kTransactionsTopic : broker::kGroupsTopic;
    const std::optional<TopicInfo> topic = image->FindTopic(name);
    if (!topic.has_value()) {
      // Create the internal topic, and then respond with a retriable error, even if the creation succeeds. The client's
      // retry then looks the topic up again.
      return parts_.create_internal_topic(name, [name, done = std::move(*done)]() mutable {
        std::move(done)(NoCoordinator(absl::StrCat(name, " doesn't exist yet")));
      });
    }
    const int32_t partition = wire::CoordinatorPartition(key, topic->partition_count);
    const std::optional<PartitionInfo> info = image->FindPartition(topic->id, partition);
    if (!info.has_value() || info->leader == kNoNode) {
      return std::move(*done)(NoCoordinator("there is no coordinator at the moment"));
    }
    if (info->leader != parts_.self) {
      remote_.Watch({info->leader, {topic->id, partition}}, done);
      return send(node.consumers, info->leader);
    }
    const int16_t version = wire::ApiOf(Request::kKey).max_version;
    auto respond = [done = std::move(*done)](auto response) mutable {
      std::move(done)(std::get<Response>(std::move(response)));
    };
    if constexpr (kIsForTransactionCoordinator<Request>) {
      node.replicas->transactions()->Handle({version}, request, std::move(respond));
    } else if constexpr (std::is_same_v<Request, wire::TxnOffsetCommitRequest>) {
      node.replicas->transactions()->CommitOffsets({version, kLocalClientId, "/in-process"}, request,
                                                   [respond = std::move(respond)](Response response) mutable {
                                                     respond(groups::Response(std::move(response)));
                                                   });
    } else {
      node.replicas->groups()->Handle(partition, {version, kLocalClientId, "/in-process"}, request, std::move(respond));
    }
  });
  if (!runs) std::move (*done)(client::NodeStopped());
}

void RecordAccess::ToCoordinator(std::shared_ptr<const wire::OffsetCommitRequest> request, absl::Duration timeout,
                                 Done<wire::OffsetCommitResponse> done) {
  RouteToCoordinator(request->group_id, *request, &done, [&](broker::ConsumerChannel* channel, NodeId coordinator) {
    channel->Commit(coordinator, request, timeout, FromOtherBroker(&done));
  });
}

void RecordAccess::ToCoordinator(std::shared_ptr<const wire::OffsetFetchRequest> request, absl::Duration timeout,
                                 Done<wire::OffsetFetchResponse> done) {
  const std::string& group = request->groups.front().group_id;
  RouteToCoordinator(group, *request, &done, [&](broker::ConsumerChannel* channel, NodeId coordinator) {
    channel->Committed(coordinator, request, timeout, FromOtherBroker(&done));
  });
}

void RecordAccess::ToCoordinator(std::shared_ptr<const wire::JoinGroupRequest> request, absl::Duration timeout,
                                 Done<wire::JoinGroupResponse> done) {
  const wire::HostBroker host{parts_.self, BrokerEpoch(broker_epoch_.load())};
  if (host.epoch == kNoBrokerEpoch) return std::move(done)(NoCoordinator("this broker hasn't registered yet"));
  const auto join = std::make_shared<wire::JoinGroupRequest>(*request);
  join->reason = host.ToString();
  RouteToCoordinator(join->group_id, *join, &done, [&](broker::ConsumerChannel* channel, NodeId coordinator) {
    channel->JoinGroup(coordinator, join, timeout, FromOtherBroker(&done));
  });
}

void RecordAccess::ToCoordinator(std::shared_ptr<const wire::SyncGroupRequest> request, absl::Duration timeout,
                                 Done<wire::SyncGroupResponse> done) {
  RouteToCoordinator(request->group_id, *request, &done, [&](broker::ConsumerChannel* channel, NodeId coordinator) {
    channel->SyncGroup(coordinator, request, timeout, FromOtherBroker(&done));
  });
}

void RecordAccess::ToCoordinator(std::shared_ptr<const wire::HeartbeatRequest> request, absl::Duration timeout,
                                 Done<wire::HeartbeatResponse> done) {
  RouteToCoordinator(request->group_id, *request, &done, [&](broker::ConsumerChannel* channel, NodeId coordinator) {
    channel->Heartbeat(coordinator, request, timeout, FromOtherBroker(&done));
  });
}

void RecordAccess::ToCoordinator(std::shared_ptr<const wire::LeaveGroupRequest> request, absl::Duration timeout,
                                 Done<wire::LeaveGroupResponse> done) {
  RouteToCoordinator(request->group_id, *request, &done, [&](broker::ConsumerChannel* channel, NodeId coordinator) {
    channel->LeaveGroup(coordinator, request, timeout, FromOtherBroker(&done));
  });
}

void RecordAccess::ToCoordinator(std::shared_ptr<const wire::InitProducerIdRequest> request, absl::Duration timeout,
                                 Done<wire::InitProducerIdResponse> done) {
  RouteToCoordinator(request->transactional_id.value_or(""), *request, &done,
                     [&](broker::ConsumerChannel* channel, NodeId coordinator) {
                       channel->InitProducerId(coordinator, request, timeout, FromOtherBroker(&done));
                     });
}

void RecordAccess::ToCoordinator(std::shared_ptr<const wire::EndTxnRequest> request, absl::Duration timeout,
                                 Done<wire::EndTxnResponse> done) {
  RouteToCoordinator(request->transactional_id, *request, &done,
                     [&](broker::ConsumerChannel* channel, NodeId coordinator) {
                       channel->EndTxn(coordinator, request, timeout, FromOtherBroker(&done));
                     });
}

void RecordAccess::ToCoordinator(std::shared_ptr<const wire::TxnOffsetCommitRequest> request, absl::Duration timeout,
                                 Done<wire::TxnOffsetCommitResponse> done) {
  RouteToCoordinator(request->group_id, *request, &done, [&](broker::ConsumerChannel* channel, NodeId coordinator) {
    channel->TxnOffsetCommit(coordinator, request, timeout, FromOtherBroker(&done));
  });
}

}  // namespace quorate::node

namespace quorate {

absl::StatusOr<std::unique_ptr<Producer>> Producer::Create(Node* node, ProducerOptions options) {
  if (node == nullptr) return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "a producer's node is null");
  return client::NewProducer(node->record_access(), options);
}

absl::StatusOr<std::unique_ptr<Consumer>> Consumer::Create(Node* node, ConsumerOptions options) {
  if (node == nullptr) return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "a consumer's node is null");
  return client::NewConsumer(node->record_access(), options);
}

}  // namespace quorate
