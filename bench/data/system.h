// A running system under test, together with its topics and its resource usage. The system is quorate, Kafka or the
// "floor". The floor is a minimal server that only writes and syncs what it receives.
//
// Not thread-safe. Copies of a System share its processes. Destroying the last copy kills the processes and removes
// their files.
#ifndef QUORATE_BENCH_DATA_SYSTEM_H_
#define QUORATE_BENCH_DATA_SYSTEM_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "data/broker.h"
#include "data/load.h"

namespace quorate::bench {

// The resources that a system's processes have used since they started.
struct Resources {
  double cpu_seconds = 0;       // excludes compiler_seconds
  double compiler_seconds = 0;  // CPU time of the compiler threads of a Java virtual machine
  double written_bytes = 0;     // write_bytes in /proc/PID/io
  double read_bytes = 0;        // read_bytes in /proc/PID/io: reads that missed the page cache
  // Bytes that any process has written to the data folder's block device, plus the bytes in the machine's dirty pages.
  // The value is 0 if the device is unknown.
  double device_bytes = 0;

  Resources operator-(const Resources& before) const;
};

// Returns the CPU time that the process has used, with nanosecond resolution.
double ProcessCpuSeconds(pid_t pid);

absl::StatusOr<std::unique_ptr<Brokers>> StartBrokers(BrokerOptions options);

// Creates a topic and writes a record to each partition, so that the brokers open the partitions.
absl::Status CreateOpenTopic(Brokers& brokers, const std::string& name, int partitions,
                             const std::map<std::string, std::string>& configs = {});

class System {
 public:
  static absl::StatusOr<System> Start(BrokerOptions options);
  static absl::StatusOr<System> StartFloor(const std::string& folder, int nodes);
  // Returns a copy that shares this system's processes. Topics created through the copy get the given setting.
  [[nodiscard]] System WithTopicConfig(const std::string& key, const std::string& value) const;

  [[nodiscard]] int nodes() const { return static_cast<int>(pids_.size()); }
  [[nodiscard]] bool is_floor() const { return brokers_ == nullptr; }

  // Creates a topic with a replica on each node. Retention keeps the total size of all replicas below `disk_bytes`. If
  // `disk_bytes` is 0, there is no limit.
  absl::StatusOr<Destination> CreateTopic(int partitions, bool tls = false, uint64_t disk_bytes = 0);
  // Deletes the topics that CreateTopic made. With `wait`, returns when their files are gone and the system is idle.
  absl::Status DeleteTopics(bool wait = true);

  [[nodiscard]] Resources Used() const;
  // Like Used, but first waits until the system's background work has ended.
  [[nodiscard]] Resources UsedOnceIdle() const;
  // Returns the resident memory of the node that uses the most.
  [[nodiscard]] double ResidentMib() const;
  // Syncs the system's files. With `evict` it drops them from the page cache; otherwise it reads them into the cache.
  void SyncFiles(bool evict) const;

 private:
  [[nodiscard]] std::vector<std::string> Files() const;

  std::string folder_;
  std::shared_ptr<Brokers> brokers_;
  std::vector<std::shared_ptr<testing::Process>> floors_;
  std::vector<pid_t> pids_;
  std::vector<int> ports_;
  std::map<std::string, std::string> topic_configs_;
  std::vector<std::string> topics_;
};

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_DATA_SYSTEM_H_
