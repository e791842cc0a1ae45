// One instance of a service whose work is split into the partitions of the topic `jobs`. Each partition has one owner
// in the whole cluster. The instances need no other service to agree on that (docs/manual/dividing-work.md).
//
// An owner's "work" is the line "PARTITION TOKEN NODE" on standard output. Whoever reads these lines stands for a
// database that checks the tokens.
#include <unistd.h>

#include <chrono>
#include <condition_variable>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <map>
#include <mutex>
#include <sstream>
#include <thread>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "quorate/cluster_member.h"
#include "quorate/log_sinks.h"

namespace {

constexpr char kUsage[] =
    "usage: partitioned_workers --members 1@HOST:PORT,… [--id ID --dir DIRECTORY] [--port PORT] [--http HOST:PORT]\n"
    "       partitioned_workers server.properties\n"
    "Without an id and a directory, the instance is a worker.";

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
  void OnAcquired(const quorate::ShardPtr& shard) override { ThreadOf(shard) = std::jthread(Work, shard); }
  void OnHandOver(const quorate::ShardPtr& shard, quorate::Task release) override {
    ThreadOf(shard) = {};  // waits for the running job
    std::move(release)();
  }
  void OnLost(const quorate::ShardPtr& shard) override { ThreadOf(shard) = {}; }

 private:
  // Calls for different partitions may run at the same time.
  std::jthread& ThreadOf(const quorate::ShardPtr& shard) {
    const std::lock_guard lock(mutex_);
    return threads_[shard->id()];
  }

  std::mutex mutex_;
  std::map<quorate::PartitionId, std::jthread> threads_;
};

absl::Status Serve(quorate::ClusterMemberOptions options) {
  Workers workers;  // outlives the member
  options.cluster_name = "partitioned-workers";
  options.topics = {{.name = "jobs", .partitions = 12, .data_plane = &workers, .lease = absl::Seconds(1)}};
  options.log_sink = quorate::StderrLogSink();
  auto member = quorate::ClusterMember::Open(std::move(options));
  if (!member.ok()) return member.status();
  absl::Status ended = (*member)->RunUntilSignalled();
  if (!absl::IsDeadlineExceeded(ended)) return ended;
  std::fprintf(stderr, "error: %s\n", std::string(ended.message()).c_str());
  std::_Exit(1);  // the member's destructor would wait for a call that hangs
}

bool ReadFlag(const std::string& flag, const std::string& value, quorate::ClusterMemberOptions* options) {
  int number = 0;
  const bool is_number = absl::SimpleAtoi(value, &number) && number >= 0;
  if (flag == "--members") {
    options->members = value;
  } else if (flag == "--id" && is_number) {
    options->id = quorate::NodeId(number);
  } else if (flag == "--dir") {
    options->storage.path = value;
  } else if (flag == "--port" && is_number && number <= UINT16_MAX) {
    options->address.port = static_cast<uint16_t>(number);
  } else if (flag == "--http") {
    options->http = quorate::StatusServer(value);
  } else {
    return false;
  }
  return true;
}

// For a service that keeps the properties file of its Node. A new service doesn't need this.
absl::Status ServeWithProperties(const std::string& path) {
  std::stringstream text;
  if (!(text << std::ifstream(path).rdbuf())) return absl::NotFoundError(path + " is missing or empty");
  std::vector<std::string> warnings;
  absl::StatusOr<quorate::NodeOptions> file = quorate::ParseServerProperties(text.str(), path, {}, &warnings);
  if (!file.ok()) return file.status();
  for (const std::string& warning : warnings) std::fprintf(stderr, "warning: %s\n", warning.c_str());
  return Serve({.members = "0@unused:1",  // the file names the controllers
                .id = file->id,
                .storage = {.path = file->metadata_dir()},
                .configure = [&file](quorate::NodeOptions& derived) {
                  file->format_if_empty = derived.format_if_empty;
                  derived = *file;
                }});
}

}  // namespace

int main(int argc, char** argv) {
  quorate::ClusterMemberOptions options;
  bool has_flags = argc > 1 && argc % 2 == 1;
  for (int i = 1; has_flags && i < argc; i += 2) has_flags = ReadFlag(argv[i], argv[i + 1], &options);
  if (!has_flags && (argc != 2 || argv[1][0] == '-')) {
    std::puts(kUsage);
    return argc == 2 && std::string(argv[1]) == "--help" ? 0 : 2;
  }
  const absl::Status status = has_flags ? Serve(std::move(options)) : ServeWithProperties(argv[1]);
  if (!status.ok()) std::fprintf(stderr, "error: %s\n", std::string(status.message()).c_str());
  return status.ok() ? 0 : 1;
}
