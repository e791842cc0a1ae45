// Sends an operator's admin requests. Each call runs the simulated cluster until the response arrives or times out.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_ADMIN_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_ADMIN_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "simulator/cluster/ledger.h"

namespace quorate::cluster_simulator {

inline constexpr char kMoveThrottle[] = "replica.alter.log.dirs.io.max.bytes.per.second";
inline constexpr int16_t kUnnamedFactor = -1;  // Admin::CreateTopic then leaves min.insync.replicas unset too

class Admin {
 public:
  using Setting = std::pair<const std::string, std::string>;

  Admin(Cluster* cluster, Ledger* ledger) : cluster_(cluster), ledger_(ledger) {}

  void CreateTopic(const std::string& name, int32_t partitions, int16_t replicas, Random& random,
                   const std::map<std::string, std::string>& fixed = {});
  // Draws no settings.
  void CreateTopicWith(const std::string& name, int32_t partitions, int16_t replicas,
                       const std::map<std::string, std::string>& settings);
  void Grow(const std::string& name, int32_t partitions);
  void DeleteTopic(const std::string& name);
  void Configure(const std::string& topic, const std::map<std::string, std::string>& settings);
  void ConfigureGroup(const std::string& group, const std::string& key, const std::string& value);
  void Elect(PartitionHistory* partition, bool unclean);
  // Moves the partition to `replicas`. If `replicas` is nullopt, cancels the partition's reassignment.
  void Reassign(const PartitionHistory& partition, std::optional<std::vector<int32_t>> replicas);
  // Sets the cluster-wide default of a broker setting. If `value` is nullopt, deletes the default.
  void ConfigureBrokers(const std::string& key, std::optional<std::string> value);
  // A cordoned broker gets no new replicas.
  void Cordon(int broker, bool is_cordoned);
  void ConfirmRecovery();
  void ConfirmLossyElections();
  // Deletes the records before the offset `below`, and returns Kafka's error code.
  int16_t DeleteRecords(PartitionHistory* partition, int64_t below);

 private:
  template <typename Response, typename Request>
  std::optional<Response> Call(int broker, const Request& request, int16_t version);

  Cluster* const cluster_;
  Ledger* const ledger_;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_ADMIN_H_
