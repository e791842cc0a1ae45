// The brokers that are measured: nodes of quorate or of Apache Kafka, each controller and broker, as processes on this
// machine with a data directory each.
//
// Not thread-safe. Whatever runs is killed and its files are removed with the object, or on Ctrl-C.
#ifndef QUORATE_BENCH_DATA_BROKER_H_
#define QUORATE_BENCH_DATA_BROKER_H_

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "data/client.h"
#include "support/process.h"

namespace quorate::bench {

struct BrokerOptions {
  std::string name;                  // "quorate" or "kafka"
  std::vector<std::string> storage;  // the command that formats: … format -t ID -c FILE
  std::vector<std::string> server;   // the command that serves: … FILE
  std::string folder;                // where data go
  std::string more;                  // further lines of the configuration
  int nodes = 1;
  bool tls = false;  // a further listener for clients, with a self-signed certificate
};

// The two systems. `libraries`: the folder with Kafka's jars.
BrokerOptions Quorate(const std::string& program, const std::string& folder, int nodes, bool durable);
BrokerOptions Kafka(const std::string& libraries, const std::string& folder, int nodes, bool durable);

class Brokers {
 public:
  // Formats; nothing runs yet.
  static absl::StatusOr<std::unique_ptr<Brokers>> Make(BrokerOptions options);
  ~Brokers();

  absl::Status Start(int id);
  void Kill(int id);  // SIGKILL
  // Until every node that runs answers and names all of them.
  absl::Status WaitUntilServing();

  [[nodiscard]] int nodes() const { return options_.nodes; }
  [[nodiscard]] int port(int id) const { return ports_[2 * (id - 1)]; }
  [[nodiscard]] int tls_port(int id) const { return ports_[2 * options_.nodes + id - 1]; }
  [[nodiscard]] pid_t pid(int id) const { return processes_[id - 1]->pid(); }  // of the process that runs now
  [[nodiscard]] double CpuSeconds(int id) const;                               // likewise
  [[nodiscard]] double PeakMemoryMib(int id) const;                            // likewise
  [[nodiscard]] std::string log(int id) const;
  [[nodiscard]] std::string data(int id) const;

  // Waits until each partition has a leader.
  absl::Status CreateTopic(const std::string& name, int partitions, int replicas,
                           const std::map<std::string, std::string>& configs = {});
  absl::Status DeleteTopic(const std::string& name);

 private:
  explicit Brokers(BrokerOptions options) : options_(std::move(options)) {}
  absl::Status MakeCertificate();
  [[nodiscard]] std::string Properties(int id) const;
  [[nodiscard]] std::string file(int id) const;

  const BrokerOptions options_;
  std::string folder_;
  std::vector<int> ports_;  // broker and controller of each node, then those for TLS
  std::vector<std::unique_ptr<testing::Process>> processes_;
};

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_DATA_BROKER_H_
