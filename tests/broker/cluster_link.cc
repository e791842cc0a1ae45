#include "broker/cluster_link.h"

#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "quorate/status.h"
#include "wire/codec.h"
#include "wire/messages/fetch.h"
#include "wire/messages/log_offsets.h"

namespace quorate::broker {
namespace {

constexpr int16_t kFollowerFetchVersion = 18;
constexpr int16_t kListOffsetsVersion = 9;

// Encodes the response and decodes it again, as if it had crossed a socket.
template <typename Response>
Received<Response> Carry(const Response& response, int16_t version) {
  wire::Writer out;
  wire::Encode(response, version, &out);
  auto frame = std::make_shared<std::string>();
  for (const BufferSlice& piece : out.Finish()) {
    if (piece.file == nullptr) {
      absl::StrAppend(frame.get(), piece.memory);
      continue;
    }
    std::string bytes;
    REQUIRE(piece.file->ReadAt(piece.position, piece.length, &bytes).ok());
    frame->append(bytes);
  }
  absl::StatusOr<Response> decoded = wire::Decode<Response>(*frame, version, frame);
  REQUIRE(decoded.ok());
  return {std::make_shared<const Response>(*std::move(decoded)), frame};
}

}  // namespace

// ---- Between brokers ----

void OpenCall::Fail(const char* why) {
  if (End()) std::move(fail)(MakeError(Reason::kUnreachable, Outcome::kUnknown, why));
}

template <typename Response, typename Serve>
void ClusterLink::Ask(NodeId to, absl::Duration timeout, Done<Response> done, Serve serve) {
  auto call = std::make_shared<OpenCall>();
  call->from = self_;
  call->to = to.value();
  call->open = &calls_.open;
  auto shared = std::make_shared<Done<Response>>(std::move(done));
  call->fail = [shared](absl::Status why) { std::move (*shared)(std::move(why)); };
  call->number = ++calls_.last;
  calls_.open.emplace(call->number, call);
  stage_.Later(timeout, [call] { call->Fail("no answer"); });
  const auto breaks = [this] {
    return stage_.random.Below(1000) < static_cast<uint64_t>(stage_.options.break_permille);
  };
  stage_.Later(stage_.Below(stage_.options.delay_max), [this, call, shared, serve, breaks]() mutable {
    if (!stage_.alive(call->to)) {
      ReportGone(NodeId(call->to));
      return call->Fail("connection refused");
    }
    if (breaks()) return call->Fail("the connection broke on the way there");
    serve(*stage_.node(call->to).replicas,
          [this, call, shared, breaks, life = stage_.node(call->to).life](auto response) {
            if (stage_.node(call->to).life != life) return;  // a crashed broker sends no response
            const auto received = std::make_shared<Received<Response>>(std::move(response));
            stage_.Later(stage_.Below(stage_.options.delay_max), [call, shared, received, breaks] {
              if (breaks()) return call->Fail("the connection broke on the way back");
              if (call->End()) std::move (*shared)(std::move(*received));
            });
          });
  });
}

void ClusterLink::Fetch(NodeId leader, std::shared_ptr<const wire::FetchRequest> request, absl::Duration timeout,
                        Done<wire::FetchResponse> done) {
  ++stage_.totals.fetches;
  Ask<wire::FetchResponse>(leader, timeout, std::move(done), [request](Replicas& replicas, auto answer) {
    replicas.Fetch({}, kFollowerFetchVersion, *request, [answer](const wire::FetchResponse& response) mutable {
      answer(Carry(response, kFollowerFetchVersion));
    });
  });
}

void ClusterLink::ListOffsets(NodeId leader, std::shared_ptr<const wire::ListOffsetsRequest> request,
                              absl::Duration timeout, Done<wire::ListOffsetsResponse> done) {
  Ask<wire::ListOffsetsResponse>(leader, timeout, std::move(done), [request](Replicas& replicas, auto answer) {
    replicas.ListOffsets(
        {}, kListOffsetsVersion, *request,
        [answer](const wire::ListOffsetsResponse& response) mutable { answer(Carry(response, kListOffsetsVersion)); });
  });
}

// ---- To the controller ----

template <typename T, typename Decide>
void ClusterLink::AskController(ChannelDone<T> done, Decide decide) {
  stage_.Later(stage_.Below(stage_.options.delay_max), [this, done = std::move(done), decide]() mutable {
    const auto is_lost = [&] {
      return stage_.random.Below(1000) < static_cast<uint64_t>(stage_.options.break_permille);
    };
    absl::StatusOr<T> answer = MakeError(Reason::kUnreachable, Outcome::kUnknown, "the connection broke");
    if (!is_lost()) {
      absl::StatusOr<T> decided = decide(controller_.quorum().controller(), controller_.Now());
      controller_.Publish();
      if (!is_lost()) answer = std::move(decided);
    }
    stage_.Later(
        stage_.Below(stage_.options.delay_max),
        [done = std::move(done), answer = std::move(answer)]() mutable { std::move(done)(std::move(answer)); });
  });
}

void ClusterLink::Register(BrokerRegistrationRequest request, absl::Duration /*timeout*/,
                           ChannelDone<BrokerEpoch> done) {
  AskController<BrokerEpoch>(std::move(done),
                             [request, this](controller::Controller& controller,
                                             const controller::RequestContext& now) -> absl::StatusOr<BrokerEpoch> {
                               auto answer = controller_.quorum().Take(controller.RegisterBroker(request, now));
                               if (!answer.ok()) return answer.status();
                               return answer->epoch;
                             });
}

void ClusterLink::SendHeartbeat(BrokerHeartbeatRequest request, absl::Duration /*timeout*/,
                                ChannelDone<BrokerHeartbeatResponse> done) {
  AskController<BrokerHeartbeatResponse>(
      std::move(done),
      [request, this](controller::Controller& controller,
                      const controller::RequestContext& now) -> absl::StatusOr<BrokerHeartbeatResponse> {
        return controller_.quorum().Take(controller.Heartbeat(request, now));
      });
}

void ClusterLink::AlterPartition(AlterPartitionRequest request, absl::Duration /*timeout*/,
                                 ChannelDone<AlterPartitionResponse> done) {
  AskController<AlterPartitionResponse>(
      std::move(done),
      [request, this](controller::Controller& controller,
                      const controller::RequestContext& now) -> absl::StatusOr<AlterPartitionResponse> {
        auto answer = controller_.quorum().Take(controller.AlterPartition(request, now));
        if (!answer.ok()) return answer.status();
        for (const auto& partition : answer->partitions) {
          if (partition.status.ok()) ++stage_.totals.isr_changes;
        }
        return answer;
      });
}

// Tells the controller that `broker` is dead. A real node does this when it tries to reconnect to a broker and the
// connection is refused.
void ClusterLink::ReportGone(NodeId broker) {
  const MetadataImage& image = *controller_.newest().image;
  const BrokerInfo* gone = image.FindBroker(broker);
  if (!stage_.alive(self_) || gone == nullptr || gone->fenced) return;
  const controller::BrokerGoneRequest request{NodeId(self_), image.FindBroker(NodeId(self_))->epoch, broker,
                                              gone->epoch};
  AskController<bool>([](const absl::StatusOr<bool>&) {},
                      [request, this](controller::Controller& controller,
                                      const controller::RequestContext& now) -> absl::StatusOr<bool> {
                        auto answer = controller_.quorum().Take(controller.BrokerGone(request, now));
                        if (!answer.ok()) return answer.status();
                        return answer->fenced;
                      });
}

void ClusterLink::NextBlock(NodeId /*broker*/, BrokerEpoch /*epoch*/, absl::Duration /*timeout*/,
                            ChannelDone<ProducerIdBlock> done) {
  std::move(done)(ProducerIdBlock{1'000'000, 1000});
}

}  // namespace quorate::broker
