// File: node/kafka_plane.h
//
// The plane of Kafka's records. It consists of the replicas with their coordinators, and of the journal, a write-ahead
// log that all partitions of a data directory share. RecordPlane documents the methods.
#ifndef QUORATE_NODE_KAFKA_PLANE_H_
#define QUORATE_NODE_KAFKA_PLANE_H_

#include <atomic>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "broker/replicas/broker_metrics.h"
#include "broker/replicas/expiry_clock.h"
#include "broker/replicas/log_doubts.h"
#include "broker/replicas/replicas.h"
#include "broker/reports/disk_report.h"
#include "node/broker_layer.h"
#include "node/log_dirs.h"
#include "node/lost_metadata.h"
#include "node/lost_replicas.h"
#include "node/partial_copies.h"
#include "node/protocol_server.h"
#include "node/record_access.h"

namespace quorate::node {

class KafkaPlane final : public RecordPlane {
 public:
  // `server` owns the plane, and `clients` outlives it.
  KafkaPlane(ProtocolServer* server, RecordAccess* clients, std::shared_ptr<broker::BrokerMetrics> metrics)
      : server_(server),
        given_(server->dependencies()),
        properties_(server->properties()),
        clients_(clients),
        metrics_(std::move(metrics)) {}

  absl::Status Open() override;
  void Start() override;
  [[nodiscard]] kafka::ApiTable MakeTable(kafka::Backend backend, kafka::GuardParts guard) const override;
  void AddToRegistration(broker::LifecycleOptions* registration) const override;
  std::shared_ptr<LogReporter> MakeLogReporter(Executor* executor) override;

  void AwaitRegistration() override { replicas_->AwaitRegistration(); }
  void OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta) override;
  void OnRegistered(BrokerEpoch epoch) override {
    doubts_->OnRegistered(epoch);
    partial_->OnRegistered(epoch);
    clients_->OnRegistered(epoch);
  }
  bool OnCaughtUp() override;
  void SetLeadingEpoch(BrokerEpoch epoch) override { replicas_->SetBrokerEpoch(epoch); }
  void OnControllerChanged() override { replicas_->OnControllerChanged(); }

  void StopClients(bool finishes_writes, absl::Duration timeout, Task done) override {
    clients_->StopClients(finishes_writes, timeout, std::move(done));
  }
  void StopServing(absl::Duration limit) override;
  void Flush(absl::Duration limit) override;
  void Detach() override { replicas_.reset(); }

  [[nodiscard]] std::vector<http::DiskFacts> DescribeDisks() const override { return disk_report().DescribeDisks(); }
  [[nodiscard]] DiskUse MeasureUse() const override { return disk_report().MeasureUse(); }
  [[nodiscard]] std::vector<HealthProblem> Problems() const override;
  void CollectMetrics(MetricsBuilder* out) const override;
  [[nodiscard]] absl::Duration WriteAge() const override { return journal_->WriteAge(); }
  [[nodiscard]] bool is_ahead_of_metadata() const override { return is_ahead_of_metadata_; }

 private:
  void Fail(absl::Status why) { server_->Fail(std::move(why)); }
  void OnDirectoryFailed(absl::Status why);
  void ReportFailedDirectories();
  void CheckStoredLogs();
  [[nodiscard]] DiskReport disk_report() const;

  ProtocolServer* const server_;
  const ServerDependencies& given_;
  const config::Values& properties_;
  RecordAccess* const clients_;
  std::vector<LogDirs::Directory> directories_;       // the data directories, including offline ones
  std::vector<journal::UnlistedPartition> unlisted_;  // partitions found on disk that the journal doesn't list
  // True if a partition in `unlisted_` belongs to an existing topic. The broker would treat that partition as empty and
  // overwrite its records. To prevent that, OnMetadata fails the plane and ignores further metadata.
  std::atomic<bool> refuses_directories_{false};
  std::shared_ptr<broker::LogDoubts> doubts_;
  std::shared_ptr<LostReplicas> lost_;
  std::shared_ptr<PartialCopies> partial_;
  std::unique_ptr<LostMetadata> lost_metadata_;
  std::vector<std::unique_ptr<File>> locks_;  // the lock files of log.dirs
  std::shared_ptr<broker::DamageRelay> damage_;
  const std::shared_ptr<broker::ExpiryClock> expiry_clock_ = std::make_shared<broker::ExpiryClock>();
  const std::shared_ptr<broker::BrokerMetrics> metrics_;
  std::weak_ptr<LogReporter> log_reporter_;  // set before the first call to OnMetadata
  std::atomic<bool> caught_up_{false};       // whether this broker has replayed its own registration
  std::once_flag stored_logs_checked_;
  std::atomic<bool> is_ahead_of_metadata_{false};
  std::atomic<size_t> failed_directories_{0};
  std::unique_ptr<journal::Journal> journal_;
  std::unique_ptr<broker::Replicas> replicas_;
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_KAFKA_PLANE_H_
