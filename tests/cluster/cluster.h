// A cluster of real processes with real files, for a test: three nodes or more, each controller and broker.
#ifndef QUORATE_TESTS_CLUSTER_CLUSTER_H_
#define QUORATE_TESTS_CLUSTER_CLUSTER_H_

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "quorate/admin_client.h"
#include "support/process.h"
#include "support/temp_dir.h"

namespace quorate::testing {

// The quorate program that was built.
std::string Program();

class Cluster {
 public:
  // Formats the directories of nodes 1 to `nodes`: the first `voters` of them are the quorum, the others may join it
  // later. `more`: lines for every configuration. `program`: what formats and runs them. Nothing runs yet.
  explicit Cluster(int nodes = 3, int voters = 3, std::string more = "", std::string program = Program());
  // One node, for a test that writes config(1) by itself and then calls Format.
  struct Unformatted {
    std::string cluster_id;
    std::string program = Program();
  };
  explicit Cluster(const Unformatted& node);
  ~Cluster();  // kills what still runs, removes the files
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;

  void Format(int id, const std::vector<std::string>& mode);
  // `arguments` follow those of `quorate server`. `launcher` is a command that executes its further arguments.
  void Start(int id, const std::vector<std::string>& arguments = {}, std::vector<std::string> launcher = {});
  // The disk of a node that doesn't run is lost: its directory goes, and a new one is formatted, without voters.
  void ReplaceDisk(int id);
  void Kill(int id);                       // SIGKILL
  std::optional<ProcessEnd> Stop(int id);  // SIGTERM, and how it ended
  [[nodiscard]] bool running(int id) const;
  [[nodiscard]] Process* process(int id) const { return processes_.at(id).get(); }

  // Until each of `ids` is registered and unfenced, by the word of the active controller.
  bool WaitUntilInService(const std::vector<int>& ids, absl::Duration limit = absl::Seconds(60));
  // Until one of those that run says so and is believed; kNoNode after `limit`.
  NodeId WaitForLeader(absl::Duration limit = absl::Seconds(30));

  // A client of these nodes' brokers.
  std::unique_ptr<AdminClient> Admin(const std::vector<int>& ids, absl::Duration timeout = absl::Seconds(20));
  // Creates a topic through `ids`, and remembers it. On a busy machine a leader may change, or a broker be missed for a
  // moment, at any time: so it is asked for again until it is there, for a minute at most.
  absl::Status Create(const NewTopic& topic, const std::vector<int>& ids);
  absl::Status Create(const std::string& name, const std::vector<int>& ids, int16_t replication_factor = 1);
  // Once, and what a client hears within `timeout`.
  absl::Status TryToCreate(const NewTopic& topic, const std::vector<int>& ids, absl::Duration timeout);
  // Until each of `ids` knows the topic. Kafka's clients ask any of them, and some take a no for an answer.
  bool WaitUntilKnown(const std::string& topic, const std::vector<int>& ids);
  // The topics that were acknowledged and aren't there, however long one asks; empty when nothing is lost.
  std::vector<std::string> MissingTopics(const std::vector<int>& ids);

  [[nodiscard]] int broker_port(int id) const { return ports_[id - 1]; }
  [[nodiscard]] int controller_port(int id) const { return ports_[nodes_ + id - 1]; }
  [[nodiscard]] std::string directory_id(int id) const;  // of its meta.properties
  [[nodiscard]] std::string config(int id) const;
  [[nodiscard]] std::string data(int id) const;
  [[nodiscard]] std::string log(int id) const;
  [[nodiscard]] std::string path(const std::string& name) const { return directory_ / name; }
  [[nodiscard]] const std::string& cluster_id() const { return cluster_id_; }
  [[nodiscard]] const std::string& initial_controllers() const { return initial_controllers_; }
  // The server.properties of node `id`, with more lines.
  std::string WriteConfig(const std::string& name, int id, const std::string& data_directory,
                          const std::string& more = "");

 private:
  const int nodes_;
  const std::string more_;
  const TempDir directory_;
  std::vector<int> ports_;
  std::string cluster_id_;
  std::string initial_controllers_;
  std::map<int, std::string> programs_;
  std::map<int, std::unique_ptr<Process>> processes_;
  std::map<std::string, Uuid> acknowledged_;
};

}  // namespace quorate::testing

#endif  // QUORATE_TESTS_CLUSTER_CLUSTER_H_
