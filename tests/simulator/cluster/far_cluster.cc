#include "simulator/cluster/far_cluster.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "broker/batches/batch_builder.h"
#include "wire/errors.h"
#include "wire/messages/produce.h"
#include "wire/messages/topics.h"

namespace quorate::cluster_simulator {
namespace {

constexpr int32_t kFarPartitions = 6;
constexpr int32_t kFarTimeoutMs = 30'000;
constexpr absl::Duration kFarTimeout = absl::Milliseconds(kFarTimeoutMs);

class FarCluster {
 public:
  explicit FarCluster(Cluster& cluster)
      : cluster_(cluster), distance_(*cluster.plan().distance), random_(cluster.plan().seed) {}
  ~FarCluster() { cluster_.Stop(); }

  void Run() {
    for (const auto& machine : cluster_.machines()) machine->Start().IgnoreError();
    const auto is_active = [this](const auto& machine) { return cluster_.IsActive(*machine); };
    if (!cluster_.Await([&] { return std::ranges::all_of(cluster_.machines(), is_active); }, kFarTimeout)) {
      return cluster_.report().Violate("rejoins", "the brokers don't start");
    }
    epoch_ = cluster_.image().provenance().epoch;
    CreateTopic(1, kFarPartitions);
    AwaitResponses();
    const std::optional<TopicInfo> topic = cluster_.image().FindTopic("t0");
    if (!topic.has_value()) return cluster_.report().Violate("keeps-leaders", "the topic wasn't created");
    topic_ = topic->id;
    cluster_.RunFor(2 * distance_.round_trip + absl::Milliseconds(100));  // the leaders learn of the topic
    WriteEverywhere();
    AwaitResponses();
    CheckNothingChanged();
    if (distance_.slowness == Slowness::kNone) return CheckLargeWrites();
    CheckPace();
  }

 private:
  void CheckLargeWrites() {
    cluster_.report().Trace("PHASE large writes");
    const NodeId busy(cluster_.AnyBroker());
    // The small writes leave the followers with different requests in flight, so their queues differ.
    for (int step = 0; step < 12; ++step) {
      Write(static_cast<int32_t>(random_.Below(kFarPartitions)), 10);
      for (int32_t index = 0; step == 4 && index < kFarPartitions; ++index) {
        if (cluster_.Find({topic_, index})->leader == busy)
          Write(index, Pick(random_, {300'000u, 1'000'000u, 1'000'000u}));
      }
      cluster_.RunFor(distance_.round_trip * static_cast<int64_t>(random_.Below(100)) / 150);
    }
    if (random_.Below(8) == 0) CreateTopic(cluster_.AnyBroker(), 5000);
    AwaitResponses();
    WriteEverywhere();
    AwaitResponses();
    cluster_.RunFor(3 * distance_.round_trip);  // a proposed ISR reaches the metadata
    CheckNothingChanged();
  }

  void CheckNothingChanged() {
    Report& report = cluster_.report();
    if (cluster_.image().provenance().epoch != epoch_) report.Violate("keeps-leaders", "the controller was deposed");
    for (int32_t index = 0; index < kFarPartitions; ++index) {
      if (cluster_.Find({topic_, index})->partition_epoch == 0) continue;
      report.Violate("keeps-leaders", absl::StrCat("partition ", index, " has changed its leader or its ISR"));
    }
    if (error_ != wire::kNone) report.Violate("keeps-leaders", absl::StrCat("a request failed with error ", error_));
  }

  void CheckPace() {
    constexpr absl::Duration kSettling = absl::Seconds(20);  // well below replica.lag.time.max.ms
    constexpr int kQuickRounds = 3;
    int slow = cluster_.AnyBroker();
    for (const auto& machine : cluster_.machines()) {
      if (machine->leads() && random_.Below(2) == 0) slow = machine->id();
    }
    const absl::Duration quick = 6 * distance_.round_trip + absl::Milliseconds(100);
    // A replica may delay writes by its partition's timeout, so a data disk must be slower than that.
    const absl::Duration lag = distance_.slowness == Slowness::kDataDisk ? quick + absl::Seconds(3) : quick * 2;
    cluster_.report().Trace(absl::StrCat("PHASE node ", slow, " is slow"));
    cluster_.At(slow).SlowDown(distance_.slowness, lag);
    const int healthy = slow % 3 + 1;
    if (distance_.slowness == Slowness::kStateMachine) CreateTopic(healthy, 1100);  // enough for the image's thread
    const Instant limit = cluster_.scheduler().Now() + kSettling;
    for (int rounds = 0; rounds < kQuickRounds && !cluster_.report().failed();) {
      const Instant began = cluster_.scheduler().Now();
      error_ = wire::kNone;
      WriteEverywhere();
      CreateTopic(healthy, 1);
      AwaitResponses();
      const absl::Duration took = cluster_.scheduler().Now() - began;
      rounds = took <= quick && error_ == wire::kNone ? rounds + 1 : 0;
      if (rounds > 0 || began + took < limit) continue;
      cluster_.report().Violate(
          "keeps-pace", absl::StrCat("requests still take ", absl::FormatDuration(took), ", with error ", error_));
    }
  }

  void CreateTopic(int broker, int32_t partitions) {
    wire::CreateTopicsRequest request;
    request.timeout_ms = kFarTimeoutMs;
    request.topics = {{absl::StrCat("t", topics_++), partitions, 3, {}, {}}};
    ++open_;
    cluster_.Send<wire::CreateTopicsResponse>(broker, request, 4, kFarTimeout, [this](const auto* response) {
      OnResponse(response == nullptr ? wire::kNetworkException : response->topics.at(0).error_code);
    });
  }

  void Write(int32_t index, size_t bytes) {
    const NodeId leader = cluster_.Find({topic_, index})->leader;
    const std::string value(bytes, 'v');
    wire::BatchBuilder builder({.producer_id = -1});
    builder.Add({.timestamp = absl::ToUnixMillis(cluster_.scheduler().WallNow()), .value = value});
    const std::string batch = builder.Build();
    wire::ProduceRequest request;
    request.acks = -1;
    request.timeout_ms = kFarTimeoutMs;
    request.topic_data = {{"", topic_.value(), {{index, batch}}}};
    ++open_;
    if (leader == kNoNode) return OnResponse(wire::kLeaderNotAvailable);
    cluster_.Send<wire::ProduceResponse>(leader.value(), request, 13, kFarTimeout, [this](const auto* response) {
      OnResponse(response == nullptr ? wire::kNetworkException
                                     : response->responses.at(0).partition_responses.at(0).error_code);
    });
  }

  void WriteEverywhere() {
    for (int32_t index = 0; index < kFarPartitions; ++index) Write(index, 10);
  }
  void OnResponse(wire::ErrorCode error) {
    cluster_.report().Trace(absl::StrCat("response error=", error, " open=", --open_));
    if (error != wire::kNone) error_ = error;
  }
  void AwaitResponses() {
    cluster_.Await([this] { return open_ == 0; }, 2 * kFarTimeout);
  }

  Cluster& cluster_;
  const Distance distance_;
  Xoshiro random_;
  Epoch epoch_;
  TopicId topic_;
  int topics_ = 0;
  int open_ = 0;
  wire::ErrorCode error_ = wire::kNone;
};

}  // namespace

void RunFarCluster(Cluster& cluster) { FarCluster(cluster).Run(); }

}  // namespace quorate::cluster_simulator
