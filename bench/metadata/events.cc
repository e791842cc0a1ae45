#include "events.h"

#include <utility>

#include "absl/strings/str_cat.h"

namespace quorate::bench {
namespace {

using controller::Controller;
using controller::RequestContext;

constexpr int kReplication = 3;
constexpr size_t kIsrChangesPerRequest = 1000;

// Simulates brokers 1 to `count` by sending their requests to the controller.
class Brokers {
 public:
  Brokers(Model& model, int count) : model_(model), count_(count) {}

  // Registers a new incarnation of broker `id`. If `proves` is true, the broker claims to still have every record that
  // it acknowledged before the restart.
  absl::Status Register(int id, bool proves) {
    controller::BrokerRegistrationRequest request;
    request.broker = NodeId(id);
    request.cluster = ClusterId(Uuid(1, 2));
    request.incarnation = IncarnationId(Uuid(static_cast<uint64_t>(id), ++lives_));
    request.endpoints = {{{"PLAINTEXT", "broker", 9092}, SecurityProtocol::kPlaintext}};
    request.features = {{std::string(kMetadataVersionFeature), kMetadataVersionMin, kMetadataVersionMax},
                        {std::string(kQuorateVersionFeature), kQuorateVersionMin, kQuorateVersionMax}};
    request.log_dirs = {DirectoryId(Uuid(500, static_cast<uint64_t>(id)))};
    if (proves) request.previous_epoch = BrokerEpoch(INT64_MAX);
    for (int tries = 0; tries < 100'000; ++tries) {
      const auto registered = model_.Take([&](Controller& controller, const RequestContext& context) {
        return controller.RegisterBroker(request, context);
      });
      if (registered.ok()) return model_.Tick();
      model_.Pass(absl::Milliseconds(1));
      if (absl::Status ticked = model_.Tick(); !ticked.ok()) return ticked;
    }
    return absl::InternalError(absl::StrCat("broker ", id, " can't register"));
  }

  absl::StatusOr<controller::BrokerHeartbeatResponse> Beat(int id, bool shuts_down = false) {
    const controller::BrokerHeartbeatRequest request{NodeId(id), model_.image()->FindBroker(NodeId(id))->epoch,
                                                     model_.end() - 1, false, shuts_down};
    auto answer = model_.Take(
        [&](Controller& controller, const RequestContext& context) { return controller.Heartbeat(request, context); });
    if (absl::Status ticked = model_.Tick(); !ticked.ok()) return ticked;
    return answer;
  }

  absl::Status Unfence(int id) {
    for (int tries = 0; tries < 100'000; ++tries) {
      const auto answer = Beat(id);
      if (!answer.ok()) return answer.status();
      if (!answer->is_fenced) return absl::OkStatus();
    }
    return absl::InternalError(absl::StrCat("broker ", id, " stays fenced"));
  }

  // Simulates a crash of broker `dead`. The other brokers keep sending heartbeats while the session of `dead` expires.
  absl::Status Kill(int dead) {
    model_.WatchLeaderships(NodeId(dead));
    for (int second = 0; second < 10; ++second) {
      for (int id = 1; id <= count_; ++id) {
        if (id == dead) continue;
        if (const auto beat = Beat(id); !beat.ok()) return beat.status();
      }
      model_.Pass(absl::Seconds(1));
      if (absl::Status ticked = model_.Tick(); !ticked.ok()) return ticked;
    }
    return absl::OkStatus();
  }

  absl::Status ShutDown(int leaves) {
    for (int tries = 0; tries < 100'000; ++tries) {
      const auto answer = Beat(leaves, true);
      if (!answer.ok()) return answer.status();
      if (answer->should_shut_down) return absl::OkStatus();
      for (int id = 1; id <= count_; ++id) {
        if (id == leaves) continue;
        if (const auto beat = Beat(id); !beat.ok()) return beat.status();
      }
    }
    return absl::InternalError(absl::StrCat("broker ", leaves, " never got permission to shut down"));
  }

  // Each leader sends AlterPartition requests that add all missing replicas back to the ISRs.
  absl::Status RejoinIsrs() {
    for (int id = 1; id <= count_; ++id) {
      controller::AlterPartitionRequest request{NodeId(id), model_.image()->FindBroker(NodeId(id))->epoch, {}};
      const MetadataImagePtr image = model_.image();
      absl::Status sent;
      const auto send = [&] {
        const auto answer = model_.Take([&](Controller& controller, const RequestContext& context) {
          return controller.AlterPartition(request, context);
        });
        request.partitions.clear();
        sent = answer.status();
        return sent.ok();
      };
      image->ForEachLedBy(NodeId(id), [&](const PartitionId& partition, const PartitionInfo& info) {
        if (info.isr.size() == info.replicas.size()) return true;
        controller::AlterPartitionRequest::Partition asked{
            partition, info.leader_epoch, {}, info.recovery, info.partition_epoch};
        for (const NodeId replica : info.replicas) asked.new_isr.push_back({replica});
        request.partitions.push_back(std::move(asked));
        return request.partitions.size() < kIsrChangesPerRequest || send();
      });
      if (sent.ok() && !request.partitions.empty()) send();
      if (!sent.ok()) return sent;
    }
    return absl::OkStatus();
  }

 private:
  Model& model_;
  const int count_;
  uint64_t lives_ = 0;
};

absl::Status Create(Model& model, const std::string& prefix, int topics, int partitions, int per_request) {
  for (int next = 0; next < topics;) {
    controller::CreateTopicsRequest request;
    for (int i = 0; i < per_request && next < topics; ++i, ++next) {
      request.topics.push_back({absl::StrCat(prefix, next), partitions, kReplication});
    }
    const auto created = model.Take([&](Controller& controller, const RequestContext& context) {
      return controller.CreateTopics(request, context);
    });
    if (!created.ok()) return created.status();
    for (const auto& topic : created->topics) {
      if (!topic.status.ok()) return topic.status;
    }
    if (absl::Status ticked = model.Tick(); !ticked.ok()) return ticked;
  }
  return absl::OkStatus();
}

absl::Status Delete(Model& model, const std::string& prefix, int topics) {
  controller::DeleteTopicsRequest request;
  for (int i = 0; i < topics; ++i) request.topics.push_back({absl::StrCat(prefix, i)});
  const auto deleted = model.Take(
      [&](Controller& controller, const RequestContext& context) { return controller.DeleteTopics(request, context); });
  return deleted.status();
}

absl::Status PowerCut(Model& model, Brokers& brokers, int count) {
  model.Pass(absl::Seconds(20));
  if (absl::Status ticked = model.Tick(); !ticked.ok()) return ticked;
  for (int id = 1; id <= count; ++id) {
    if (absl::Status back = brokers.Register(id, true); !back.ok()) return back;
  }
  for (int id = 1; id <= count; ++id) {
    if (absl::Status back = brokers.Unfence(id); !back.ok()) return back;
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status RunEvents(const ClusterSize& size, absl::FunctionRef<void(const Event&)> note) {
  Model model;
  Brokers brokers(model, size.brokers);
  absl::Status status =
      model.Take([](Controller& controller, const RequestContext& context) { return controller.Bootstrap(context); })
          .status();
  const auto run = [&](const std::string& name, absl::FunctionRef<absl::Status()> event) {
    if (status.ok()) status = event();
    if (status.ok()) status = model.Follow();
    const Event done{name, model.TakeCost()};
    if (status.ok() && !name.empty()) note(done);
  };
  const auto returns = [&](int id, bool proves) {
    absl::Status back = brokers.Register(id, proves);
    return back.ok() ? brokers.Unfence(id) : back;
  };
  const int wide = std::min(10'000, size.partitions / 20) - 1;  // the partition count of each "wide-" topic
  const int wide_topics = size.partitions / 4 / wide;

  run("", [&] {
    absl::Status started;
    for (int id = 1; id <= size.brokers && started.ok(); ++id) started = returns(id, false);
    return started;
  });
  run("topics are created", [&] {
    const int topics = (size.partitions - wide_topics * wide) / size.partitions_per_topic;
    return Create(model, "topic-", topics, size.partitions_per_topic, 99);
  });
  run("wide topics are created", [&] { return Create(model, "wide-", wide_topics, wide, 1); });
  run("3,333 topics are created at once", [&] { return Create(model, "narrow-", 3333, 2, 3333); });
  run("a broker dies", [&] { return brokers.Kill(1); });
  run("and returns", [&] { return returns(1, true); });
  run("and is in sync again", [&] { return brokers.RejoinIsrs(); });
  run("a broker is shut down", [&] { return brokers.ShutDown(2); });
  run("and returns, and is in sync", [&] {
    absl::Status back = returns(2, true);
    return back.ok() ? brokers.RejoinIsrs() : back;
  });
  run("a broker dies, ", [&] { return brokers.Kill(3); });
  run("and returns with an empty disk", [&] { return returns(3, false); });
  run("all lose their power, and return", [&] { return PowerCut(model, brokers, size.brokers); });
  run("wide topics are deleted at once", [&] { return Delete(model, "wide-", wide_topics); });
  return status;
}

}  // namespace quorate::bench
