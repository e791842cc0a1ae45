// One instance of a service whose work is split into the partitions of the topic `jobs`. Each partition has one worker
// in the whole cluster. The instances need no other service to agree on that (docs/manual/data-plane.md).
//
//   partitioned_workers server.properties
//
// A worker's "work" is the line "PARTITION TOKEN NODE" on standard output. Whoever reads these lines stands for a
// database that checks the tokens.
#include <unistd.h>

#include <chrono>
#include <condition_variable>
#include <csignal>
#include <cstdio>
#include <fstream>
#include <future>
#include <map>
#include <mutex>
#include <sstream>
#include <thread>

#include "absl/strings/str_cat.h"
#include "quorate/data_plane.h"
#include "quorate/kafka_errors.h"
#include "quorate/node.h"
#include "quorate/status.h"

namespace {

// The process may be paused between HoldsLease and this write. So the write carries the token.
void DoJob(const quorate::Shard& shard) {
  const std::string line = absl::StrCat(shard.id().partition, " ", shard.token(), " ", shard.leader().value(), "\n");
  if (write(STDOUT_FILENO, line.data(), line.size()) < 0) std::perror("writing a job's result");
}

void Work(const std::stop_token& stop, const quorate::ShardPtr& shard) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any pause;
  while (!stop.stop_requested()) {
    if (shard->HoldsLease()) DoJob(*shard);
    pause.wait_for(lock, stop, std::chrono::milliseconds(50), [] { return false; });
  }
}

class Workers : public quorate::DataPlane {
 public:
  void OnAcquired(const quorate::ShardPtr& shard) override { workers_[shard->id()] = std::jthread(Work, shard); }
  void OnHandOver(const quorate::ShardPtr& shard, quorate::Task release) override {
    workers_.erase(shard->id());  // waits for the running job
    std::move(release)();
  }
  void OnLost(const quorate::ShardPtr& shard) override { workers_.erase(shard->id()); }

 private:
  std::map<quorate::PartitionId, std::jthread> workers_;  // needs no lock, because all calls come on one thread
};

class StderrLog : public quorate::LogSink {
 public:
  [[nodiscard]] bool Enabled(quorate::LogLevel level) const override { return level >= quorate::LogLevel::kInfo; }
  void Write(quorate::LogLevel /*level*/, absl::string_view component, absl::string_view line) override {
    std::fputs(absl::StrCat("[", component, "] ", line, "\n").c_str(), stderr);
  }
};

absl::Status EnsureTopic(quorate::Node& node) {
  const quorate::NewTopic topic{.name = "jobs",
                                .partitions = 12,
                                .replication_factor = 1,
                                .configs = {{"quorate.data.plane", "ownership"}, {"quorate.lease.ms", "1000"}}};
  std::promise<absl::Status> answer;
  node.CreateTopics({topic}, /*validate_only=*/false, absl::Seconds(10),
                    [&](absl::StatusOr<std::vector<quorate::TopicResult>> results) {
                      answer.set_value(results.ok() ? results->front().status : results.status());
                    });
  absl::Status status = answer.get_future().get();
  return quorate::KafkaErrorOf(status) == quorate::kafka_errors::kTopicAlreadyExists ? absl::OkStatus() : status;
}

absl::Status Serve(const std::string& path) {
  // The node's threads inherit this mask.
  sigset_t signals;
  sigemptyset(&signals);
  for (const int signal : {SIGINT, SIGTERM}) sigaddset(&signals, signal);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);

  std::stringstream text;
  if (!(text << std::ifstream(path).rdbuf())) return absl::NotFoundError(path + " is missing or empty");
  std::vector<std::string> warnings;
  absl::StatusOr<quorate::NodeOptions> options = quorate::ParseServerProperties(text.str(), path, {}, &warnings);
  if (!options.ok()) return options.status();
  for (const std::string& warning : warnings) std::fprintf(stderr, "warning: %s\n", warning.c_str());
  options->format_if_empty = {.cluster_id = "partitioned-workers"};
  options->hosts_kafka_topics = false;

  Workers workers;  // outlives the node
  auto node = quorate::Node::Create(*options, {.log_sink = std::make_shared<StderrLog>(),
                                               .on_fault = [](const absl::Status&) { kill(getpid(), SIGTERM); },
                                               .data_plane = &workers});
  if (!node.ok()) return node.status();
  if (absl::Status started = (*node)->Start(); !started.ok()) return started;
  if (absl::Status running = (*node)->WaitUntilBrokerRunning(absl::Seconds(60)); !running.ok()) return running;
  if (!(*node)->image()->FindTopic("jobs").has_value()) {
    if (absl::Status topic = EnsureTopic(**node); !topic.ok()) return topic;
  }
  int signal = 0;
  sigwait(&signals, &signal);
  if (absl::Status fault = (*node)->status().fault; !fault.ok()) return fault;
  return (*node)->Shutdown(absl::Seconds(10));
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2 || argv[1][0] == '-') {
    std::puts("usage: partitioned_workers server.properties");
    return argc == 2 && std::string(argv[1]) == "--help" ? 0 : 2;
  }
  const absl::Status status = Serve(argv[1]);
  if (!status.ok()) std::fprintf(stderr, "error: %s\n", std::string(status.message()).c_str());
  return status.ok() ? 0 : 1;
}
