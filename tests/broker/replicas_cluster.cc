#include "broker/replicas_cluster.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "absl/status/statusor.h"
#include "broker/replicas/replicas.h"
#include "broker/slow_executors.h"
#include "support/catch.h"

namespace quorate::broker {
namespace {

constexpr char kPath[] = "/data";

}  // namespace

ReplicasCluster::ReplicasCluster(const ClusterOptions& options) : stage_(options) {
  stage_.nodes.push_back(nullptr);
  for (int id = 1; id <= stage_.options.brokers; ++id) {
    stage_.nodes.push_back(std::make_unique<ClusterNode>(stage_.options.seed * 100 + static_cast<uint64_t>(id)));
    ClusterNode& self = stage_.node(id);
    self.clock.shared = &stage_.clock;
    self.settings.min_insync_replicas = options.min_insync_replicas;
    links_.try_emplace(id, stage_, controller_, calls_, id);
    REQUIRE(self.files.CreateDirectories(kPath).ok());
    REQUIRE(self.files.SyncDirectory("/").ok());
    Start(id);
  }
  controller_.Tick();
  REQUIRE(RunUntil(
      [&] {
        for (int id = 1; id <= stage_.options.brokers; ++id) {
          const BrokerInfo* broker = controller_.quorum().image()->FindBroker(NodeId(id));
          if (broker == nullptr || broker->fenced) return false;
        }
        return true;
      },
      absl::Seconds(5)));
  controller_.CreateTopic();
}

ReplicasCluster::~ReplicasCluster() {
  for (int id = 1; id <= stage_.options.brokers; ++id) {
    if (stage_.alive(id)) Crash(id, testing::Survival::kAll);
  }
  stage_.executor.RunFor(absl::Seconds(1));
}

bool ReplicasCluster::RunUntil(const std::function<bool()>& done, absl::Duration time) {
  const Instant end = stage_.clock.Now() + time;
  while (stage_.clock.Now() < end) {
    if (done()) return true;
    RunFor(absl::Milliseconds(10));
  }
  return done();
}

// ---- Starting and stopping brokers ----

void ReplicasCluster::Start(int id) {
  ClusterNode& self = stage_.node(id);
  const int life = ++self.life;
  self.disk_threads = std::make_unique<SlowExecutors>(stage_);
  self.threads = std::make_unique<testing::ManualExecutorFactory>(&stage_.executor);
  journal::JournalOptions journal;
  journal.path = kPath;
  journal.directory_id = DirectoryId(Uuid(500, static_cast<uint64_t>(id) + 200));
  journal.create = life == 1;
  journal.segment_bytes = 64u << 10;
  journal.journal_bytes = 1u << 20;
  journal.tail_bytes = 64u << 10;
  journal.reserve_bytes = stage_.options.reserve_bytes;
  journal.files = &self.files;
  journal.executors = self.disk_threads.get();
  journal.clock = &self.clock;
  const auto expiry_clock = std::make_shared<ExpiryClock>();
  journal.stamp = std::bind_front(&ExpiryClock::Stamp, expiry_clock);
  journal.settle_age = stage_.options.housekeeping_interval.value_or(journal.settle_age);
  const auto damage = std::make_shared<DamageRelay>();
  journal.on_damage = [damage](journal::PartitionKey key) { damage->Report(key); };
  absl::StatusOr<std::unique_ptr<journal::Journal>> opened = journal::Journal::Open(std::move(journal));
  INFO(opened.status());
  REQUIRE(opened.ok());
  self.journal = *std::move(opened);

  ReplicasOptions options;
  options.self = NodeId(id);
  options.request_timeout = absl::Milliseconds(300);
  options.replica_lag_time_max = stage_.options.lag_time_max;
  options.fetch_wait_max = stage_.options.fetch_wait_max;
  options.silence = stage_.options.silence;
  options.fetch_backoff = absl::Milliseconds(200);
  if (const auto interval = stage_.options.housekeeping_interval)
    options.retention_check_interval = options.compaction_check_interval = *interval;
  ReplicasDependencies needs;
  needs.clock = &self.clock;
  needs.expiry_clock = expiry_clock;
  needs.random = &stage_.random;
  needs.executors = self.threads.get();
  needs.journal = self.journal.get();
  needs.controller = &links_.at(id);
  needs.producer_ids = &links_.at(id);
  needs.channel = &links_.at(id);
  needs.damage = damage;
  needs.log_sink = self.log;
  needs.settings = [&self](const MetadataImage&, const TopicInfo&) { return self.settings; };
  self.replicas = Replicas::Make(options, std::move(needs));

  LifecycleOptions broker;
  broker.id = NodeId(id);
  broker.cluster_id = controller::kCluster;
  const controller::BrokerRegistrationRequest usual = controller::Registration(id, 1);
  broker.endpoints = usual.endpoints;
  broker.features = usual.features;
  broker.log_dirs = usual.log_dirs;
  broker.previous_epoch = BrokerEpoch(INT64_MAX);
  broker.heartbeat_interval = kHeartbeat;
  broker.session_timeout = kSession;
  LifecycleListener listener;
  listener.on_change = [this, id, life](const LifecycleStatus& now) {
    ClusterNode& me = stage_.node(id);
    if (me.life == life && me.replicas != nullptr) me.replicas->SetBrokerEpoch(now.epoch);
  };
  self.lifecycle = Lifecycle::Make(std::move(broker), &stage_.clock, &stage_.random, &stage_.executor, &links_.at(id),
                                   nullptr, std::move(listener));
  // The broker starts with the controller's latest metadata. After a crash, that metadata may still list the broker as
  // a leader.
  self.heard = controller_.published();
  MetadataDelta everything;
  everything.base = MetadataImage::Empty();
  everything.everything = true;
  self.replicas->OnMetadata(controller_.newest().image, everything);
  self.lifecycle->Start();
  self.lifecycle->SetReady();
}

void ReplicasCluster::Crash(int id, testing::Survival survival) {
  ClusterNode& self = stage_.node(id);
  self.files.Crash();
  ++self.life;
  self.lifecycle->Stop();
  self.replicas = nullptr;
  self.journal = nullptr;
  self.disk_threads = nullptr;
  self.threads = nullptr;
  self.files.Restart(survival);
  // The crash breaks the broker's connections, so the requests that are in flight to it fail.
  for (const auto& [number, call] : calls_.open) {
    if (call->to == id)
      stage_.Later(stage_.Below(stage_.options.delay_max), [call = call] { call->Fail("the connection broke"); });
  }
}

// ---- Results ----

bool ReplicasCluster::Settled() {
  if (!clients_.all_acknowledged()) return false;
  for (int index = 0; index < stage_.options.partitions; ++index) {
    if (controller_.Partition(index).isr.size() != static_cast<size_t>(stage_.options.brokers)) return false;
  }
  return true;
}

}  // namespace quorate::broker
