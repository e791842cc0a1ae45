// Holds the simulated machines and their network. Clients send their Kafka requests through this class to the nodes'
// real handlers.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_CLUSTER_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_CLUSTER_H_

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cluster/server/rpc_replica_channel.h"
#include "simulator/cluster/machine.h"
#include "wire/frame.h"

namespace quorate::cluster_simulator {

class Cluster {
 public:
  Cluster(const Plan& plan, const RunOptions& options);
  ~Cluster() { Stop(); }
  // Ends all processes and calls. Clients' callbacks may run during Stop, but never after it.
  void Stop();

  // Runs until `condition` holds, a checked property is violated, or `limit` has passed. Returns whether the condition
  // holds.
  bool Await(absl::FunctionRef<bool()> condition, absl::Duration limit);
  void RunFor(absl::Duration span);
  // `observer` runs whenever image() has changed.
  void OnImage(absl::AnyInvocable<void()> observer) { observer_ = std::move(observer); }

  // Removes all extreme settings (such as a session timeout of 1 ms), and restarts the machines that had them. Returns
  // whether any machine was restarted.
  bool EndExtremeSettings();

  // Returns the newest metadata that any node has had so far. Clients look up leaders here, so a client never goes back
  // to a former leader.
  const MetadataImage& image();
  // After a recovery, image() stands still until a node has metadata of `epoch`, and then follows the new history.
  void BeginHistory(Epoch epoch);
  [[nodiscard]] bool awaits_history() const { return awaited_epoch_.has_value(); }
  std::optional<PartitionInfo> Find(const PartitionId& id) { return image().FindPartition(id.topic, id.partition); }
  // Whether the machine's present process is an unfenced broker.
  bool IsActive(const Machine& machine);
  // Whether any machine has unrepaired damage in the partition, or anywhere.
  [[nodiscard]] bool IsDamaged(const std::string& partition) const;
  [[nodiscard]] bool has_damage() const;
  // Returns the id of a random running broker. If all brokers are down, returns the id of a stopped broker.
  int AnyBroker();

  // Sends `request`, and passes `done` a pointer to the response, or null on failure. The records in the response are
  // valid only until `done` returns.
  template <typename Response, typename Request, typename Done>
  void Send(int broker, const Request& request, int16_t version, absl::Duration timeout, Done done) {
    if (client_ == nullptr) return;
    const wire::Api& api = wire::ApiOf(Request::kKey);
    std::string frame = wire::Join(wire::EncodeRequestFrame({&api, version, 1, "simulator"}, request));
    frame.erase(0, wire::kFrameLengthBytes);
    client_->Call(BrokerEndpointOf(broker), kafka::kKafkaCall, std::move(frame), timeout,
                  [this, &api, version, done = std::move(done)](absl::StatusOr<std::string> bytes) mutable {
                    if (client_ == nullptr) return;
                    if (!bytes.ok()) return done(static_cast<const Response*>(nullptr));
                    const absl::StatusOr<wire::ResponseFrame> body = wire::DecodeResponseFrame(*bytes, api, version);
                    const absl::StatusOr<Response> response =
                        body.ok() ? wire::Decode<Response>(body->body, version) : body.status();
                    if (!response.ok()) return report_.Violate("well-formed", response.status().ToString());
                    done(&*response);
                  });
  }

  Machine& At(int id) { return *machines_[static_cast<size_t>(id) - 1]; }
  [[nodiscard]] const std::vector<std::unique_ptr<Machine>>& machines() const { return machines_; }
  [[nodiscard]] const Plan& plan() const { return plan_; }
  Scheduler& scheduler() { return scheduler_; }
  Network& network() { return network_; }
  Report& report() { return report_; }
  MetadataLedger& metadata_ledger() { return metadata_; }
  ShardLedger& shards() { return shards_; }

 private:
  void RestartHaltedNodes();

  const Plan& plan_;
  Scheduler scheduler_;
  Report report_;
  Network network_;
  MetadataLedger metadata_{&report_};
  ShardLedger shards_{&scheduler_, &report_};
  std::optional<Epoch> awaited_epoch_;
  Instant supervised_at_;
  Gate client_gate_;
  std::vector<std::unique_ptr<Machine>> machines_;
  std::unique_ptr<RpcClient> client_;
  MetadataImagePtr image_ = MetadataImage::Empty();
  absl::AnyInvocable<void()> observer_;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_CLUSTER_H_
