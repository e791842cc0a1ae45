// Runs the cluster under test, which is either quorate or Apache Kafka. Each node is a local process with both roles,
// controller and broker, and has its own data directory.
//
// Not thread-safe. The destructor, or Ctrl-C, kills the processes and removes their files.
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
  std::vector<std::string> storage;  // the storage tool's command; "format -t ID -c FILE" is appended to it
  std::vector<std::string> server;   // the server's command; the properties file's path is appended to it
  std::string folder;                // the parent of the nodes' data directories
  std::string more;                  // extra lines for each node's properties file
  int nodes = 1;
  bool tls = false;  // adds a TLS listener for clients, with a self-signed certificate
};

// These functions return the options for running quorate or Kafka. `libraries` is the folder with Kafka's jars.
BrokerOptions Quorate(const std::string& program, const std::string& folder, int nodes, bool durable);
BrokerOptions Kafka(const std::string& libraries, const std::string& folder, int nodes, bool durable);

class Brokers {
 public:
  // Formats the data directories, but starts no process.
  static absl::StatusOr<std::unique_ptr<Brokers>> Make(BrokerOptions options);
  ~Brokers();

  absl::Status Start(int id);
  void Kill(int id);  // SIGKILL
  // Waits until every node responds to a Metadata request with the full list of brokers.
  absl::Status WaitUntilServing();

  [[nodiscard]] int nodes() const { return options_.nodes; }
  [[nodiscard]] int port(int id) const { return ports_[2 * (id - 1)]; }
  [[nodiscard]] int tls_port(int id) const { return ports_[2 * options_.nodes + id - 1]; }
  [[nodiscard]] pid_t pid(int id) const { return processes_[id - 1]->pid(); }  // the node's current process
  [[nodiscard]] double CpuSeconds(int id) const;                               // since the node's last start
  [[nodiscard]] double PeakMemoryMib(int id) const;                            // since the node's last start
  [[nodiscard]] std::string log(int id) const;
  [[nodiscard]] std::string data(int id) const;

  // Creates the topic, and waits until each partition has a leader.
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
  std::vector<int> ports_;  // two ports for each node (broker, controller), followed by all TLS ports
  std::vector<std::unique_ptr<testing::Process>> processes_;
};

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_DATA_BROKER_H_
