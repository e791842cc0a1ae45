// Tests how BrokerWatch reports a dead broker to the controller, and when it tries again.
#include "cluster/reports/broker_watch.h"

#include <memory>
#include <utility>
#include <vector>

#include "metadata/image_builder.h"
#include "quorate/status.h"
#include "quorate/testing/manual_executor.h"
#include "support/catch.h"

namespace quorate::node {
namespace {

constexpr absl::Duration kSession = absl::Seconds(9);

// The real Watch() checks after a delay whether a broker is alive. This fake only appends the delay to `looks`.
class WatchingClient : public kafka::ReplicaClient {
 public:
  void Watch(NodeId, absl::Duration after) override { looks.push_back(after); }
  void CheckAlive(NodeId) override {}
  void Stop() override {}
  void Fetch(NodeId, std::shared_ptr<const wire::FetchRequest>, absl::Duration, Done<wire::FetchResponse>) override {}
  void ListOffsets(NodeId, std::shared_ptr<const wire::ListOffsetsRequest>, absl::Duration,
                   Done<wire::ListOffsetsResponse>) override {}
  void Read(NodeId, std::shared_ptr<const wire::FetchRequest>, absl::Duration, Done<wire::FetchResponse>) override {}
  void JoinGroup(NodeId, std::shared_ptr<const wire::JoinGroupRequest>, absl::Duration,
                 Done<wire::JoinGroupResponse>) override {}
  void SyncGroup(NodeId, std::shared_ptr<const wire::SyncGroupRequest>, absl::Duration,
                 Done<wire::SyncGroupResponse>) override {}
  void Heartbeat(NodeId, std::shared_ptr<const wire::HeartbeatRequest>, absl::Duration,
                 Done<wire::HeartbeatResponse>) override {}
  void LeaveGroup(NodeId, std::shared_ptr<const wire::LeaveGroupRequest>, absl::Duration,
                  Done<wire::LeaveGroupResponse>) override {}
  void Commit(NodeId, std::shared_ptr<const wire::OffsetCommitRequest>, absl::Duration,
              Done<wire::OffsetCommitResponse>) override {}
  void Committed(NodeId, std::shared_ptr<const wire::OffsetFetchRequest>, absl::Duration,
                 Done<wire::OffsetFetchResponse>) override {}
  void InitProducerId(NodeId, std::shared_ptr<const wire::InitProducerIdRequest>, absl::Duration,
                      Done<wire::InitProducerIdResponse>) override {}
  void EndTxn(NodeId, std::shared_ptr<const wire::EndTxnRequest>, absl::Duration, Done<wire::EndTxnResponse>) override {
  }
  void TxnOffsetCommit(NodeId, std::shared_ptr<const wire::TxnOffsetCommitRequest>, absl::Duration,
                       Done<wire::TxnOffsetCommitResponse>) override {}
  std::vector<absl::Duration> looks;
};

// Stands in for the controller. Fails the next `breaks` requests, and answers all others with `fenced`.
class OneAnswer : public requests::Requests {
 public:
  [[nodiscard]] MetadataImagePtr Image() const override { return image; }
  void FreshImage(const CallContext&, requests::Done<requests::FreshImage> done) override {
    std::move(done)(requests::FreshImage{image, false});
  }
  [[nodiscard]] Leadership leadership() const override { return {}; }

  MetadataImagePtr image;
  absl::StatusOr<bool> fenced = true;
  int asked = 0;
  int breaks = 0;

 protected:
  void Send(const void*, std::shared_ptr<const void>, const CallContext&,
            requests::Done<std::shared_ptr<void>> done) override {
    ++asked;
    if (breaks > 0) {
      --breaks;
      return std::move(done)(MakeError(Reason::kUnreachable, Outcome::kUnknown, "the connection broke"));
    }
    if (!fenced.ok()) return std::move(done)(fenced.status());
    std::move(done)(std::make_shared<controller::BrokerGoneResponse>(controller::BrokerGoneResponse{*fenced}));
  }
};

TEST_CASE("BrokerWatch retries an unanswered report of a dead broker quickly, and a rejected report after a delay") {
  testing::ManualClock clock;
  OneAnswer requests;
  metadata::RegisterBrokerRecord record;
  record.broker.id = NodeId(2);
  record.broker.epoch = BrokerEpoch(5);
  record.broker.fenced = false;
  metadata::ImageBuilder builder(MetadataImage::Empty());
  REQUIRE(builder.Replay(record).ok());
  requests.image = std::move(builder).Build({Offset(6), Epoch(1)}).image;
  WatchingClient client;
  const auto watch = BrokerWatch::Make(NodeId(1), kSession, &clock, &requests);
  watch->SetClient(&client);

  watch->OnGone(NodeId(2));
  CHECK(requests.asked == 1);
  CHECK(client.looks.empty());  // the controller has fenced broker 2, so no further check is needed
  // The next report fails, as if the dead broker had been the controller. BrokerWatch resends the report at once.
  requests.breaks = 1;
  watch->OnGone(NodeId(2));
  CHECK(requests.asked == 3);
  CHECK(client.looks.empty());
  // The controller rejects the report: it doesn't fence broker 2.
  requests.fenced = false;
  watch->OnGone(NodeId(2));
  CHECK(client.looks == std::vector<absl::Duration>{kSession / 3});
  // No controller responds.
  client.looks.clear();
  requests.fenced = MakeError(Reason::kUnreachable, Outcome::kUnknown, "the connection broke");
  watch->OnGone(NodeId(2));
  REQUIRE(client.looks.size() == 1);
  CHECK(client.looks[0] <= absl::Milliseconds(100));
  watch->SetClient(nullptr);
}

}  // namespace
}  // namespace quorate::node
