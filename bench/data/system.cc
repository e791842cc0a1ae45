#include "data/system.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "data/rows.h"
#include "support/wait.h"

namespace quorate::bench {
namespace {

constexpr absl::Duration kWaitMax = absl::Seconds(60);

// A node is considered idle if its CPU time and written bytes during one kIdleWindow stay below these limits.
constexpr absl::Duration kIdleWindow = absl::Milliseconds(400);
constexpr double kIdleCpuSeconds = 0.02;
constexpr double kIdleWrittenBytes = 1e6;

// Finds `label` in a kernel statistics file, and returns a number that follows it. The first `skipped` numbers after
// the label are ignored. Returns 0 on failure.
double KernelNumber(const std::string& path, const std::string& label, int skipped = 0) {
  std::string text = testing::ReadText(path);
  const size_t found = text.find(label);
  if (found == std::string::npos) return 0;
  char* at = text.data() + found + label.size();
  for (int i = 0; i < skipped; ++i) (void)::strtod(at, &at);
  return ::strtod(at, nullptr);
}

double CompilerCpuSeconds(pid_t pid) {
  double ticks = 0;
  std::error_code error;
  for (std::filesystem::directory_iterator task(absl::StrCat("/proc/", pid, "/task"), error), end;
       !error && task != end; task.increment(error)) {
    const std::string stat = testing::ReadText(task->path() / "stat");
    double user = 0, system = 0;
    const size_t name = stat.find(" CompilerThre) ");
    if (name == std::string::npos) continue;
    if (sscanf(stat.c_str() + name, "%*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %lf %lf", &user, &system) == 2)
      ticks += user + system;
  }
  return ticks / static_cast<double>(::sysconf(_SC_CLK_TCK));
}

double DeviceBytes(const std::string& folder) {
  struct stat status {};
  if (::stat(folder.c_str(), &status) != 0) return 0;
  const double sectors =
      KernelNumber(absl::StrCat("/sys/dev/block/", major(status.st_dev), ":", minor(status.st_dev), "/stat"), "", 6);
  if (sectors == 0) return 0;
  return sectors * 512 +
         (KernelNumber("/proc/meminfo", "\nDirty:") + KernelNumber("/proc/meminfo", "\nWriteback:")) * 1024;
}

}  // namespace

Resources Resources::operator-(const Resources& before) const {
  return {cpu_seconds - before.cpu_seconds, compiler_seconds - before.compiler_seconds,
          written_bytes - before.written_bytes, read_bytes - before.read_bytes, device_bytes - before.device_bytes};
}

double ProcessCpuSeconds(pid_t pid) {
  clockid_t clock = 0;
  timespec used{};
  if (::clock_getcpuclockid(pid, &clock) != 0 || ::clock_gettime(clock, &used) != 0) return 0;
  return absl::ToDoubleSeconds(absl::DurationFromTimespec(used));
}

absl::StatusOr<std::unique_ptr<Brokers>> StartBrokers(BrokerOptions options) {
  absl::StatusOr<std::unique_ptr<Brokers>> brokers = Brokers::Make(std::move(options));
  if (!brokers.ok()) return brokers;
  for (int id = 1; id <= (*brokers)->nodes(); ++id) {
    if (absl::Status started = (*brokers)->Start(id); !started.ok()) return started;
  }
  if (absl::Status serving = (*brokers)->WaitUntilServing(); !serving.ok()) return serving;
  return brokers;
}

absl::Status CreateOpenTopic(Brokers& brokers, const std::string& name, int partitions,
                             const std::map<std::string, std::string>& configs) {
  absl::Status status = brokers.CreateTopic(name, partitions, brokers.nodes(), configs);
  if (!status.ok()) return status;
  // Kafka's metadata can name a partition's leader before that broker has learned of its leadership. The first writes
  // may therefore fail, and are retried.
  const absl::Time deadline = absl::Now() + kWaitMax;
  while (!(status = WriteToEachPartition(brokers, 1, name)).ok() && absl::Now() < deadline) {
    absl::SleepFor(absl::Milliseconds(50));
  }
  return status;
}

absl::StatusOr<System> System::Start(BrokerOptions options) {
  System system;
  system.folder_ = options.folder;
  options.more += "log.retention.check.interval.ms=500\n";
  // By default, Kafka first applies retention after 30 s, and keeps deleted files for a minute. Shorten both delays, so
  // that the disk doesn't fill up.
  if (options.name == "kafka") options.more += "log.initial.task.delay.ms=0\nlog.segment.delete.delay.ms=200\n";
  absl::StatusOr<std::unique_ptr<Brokers>> brokers = StartBrokers(std::move(options));
  if (!brokers.ok()) return brokers.status();
  system.brokers_ = *std::move(brokers);
  for (int id = 1; id <= system.brokers_->nodes(); ++id) {
    system.pids_.push_back(system.brokers_->pid(id));
    system.ports_.push_back(system.brokers_->port(id));
  }
  return system;
}

absl::StatusOr<System> System::StartFloor(const std::string& folder, int nodes) {
  System system;
  system.folder_ = folder;
  system.ports_ = testing::FreePorts(nodes);
  if (system.ports_.size() != static_cast<size_t>(nodes)) return absl::UnavailableError("no free ports");
  for (const int port : system.ports_) {
    const std::string ports = port == system.ports_[0] ? absl::StrJoin(system.ports_, ",") : absl::StrCat(port);
    const std::shared_ptr<testing::Process> process =
        testing::Process::Start({"/proc/self/exe", "--directory", folder, "--serve-floor", ports}, "/dev/null");
    const auto is_decided = [&] { return !process->running() || KafkaClient::Connect(port).ok(); };
    if (process == nullptr || !testing::WaitUntil(is_decided, kWaitMax) || !process->running()) {
      return absl::UnavailableError(
          absl::StrCat("the floor server didn't start; to see why, run with --serve-floor ", ports));
    }
    system.floors_.push_back(process);
    system.pids_.push_back(process->pid());
  }
  return system;
}

System System::WithTopicConfig(const std::string& key, const std::string& value) const {
  System copy = *this;
  copy.topic_configs_[key] = value;
  copy.topics_.clear();
  return copy;
}

absl::StatusOr<Destination> System::CreateTopic(int partitions, bool tls, uint64_t disk_bytes) {
  static int count = 0;
  Destination topic{absl::StrCat("bench-topic-", ++count), partitions, ports_, tls, !is_floor(), folder_};
  if (is_floor()) return topic;
  for (int id = 1; tls && id <= nodes(); ++id) topic.ports[id - 1] = brokers_->tls_port(id);
  std::map<std::string, std::string> configs = topic_configs_;
  if (nodes() > 1) configs["min.insync.replicas"] = "2";
  if (disk_bytes > 0) {
    // Each replica gets an equal share of `disk_bytes`. Retention keeps half of that share, and the active segment
    // takes a quarter. The last quarter is for segments that await deletion.
    const uint64_t share = disk_bytes / partitions / nodes();
    configs["retention.bytes"] = absl::StrCat(share / 2);
    configs["segment.bytes"] = absl::StrCat(std::min<uint64_t>(share / 4, 1 << 30));
  }
  topics_.push_back(topic.topic);
  if (absl::Status made = CreateOpenTopic(*brokers_, topic.topic, partitions, configs); !made.ok()) return made;
  return topic;
}

absl::Status System::DeleteTopics(bool wait) {
  if (topics_.empty()) return absl::OkStatus();
  const std::vector<std::string> topics = std::exchange(topics_, {});
  absl::Status status;
  for (const std::string& topic : topics) status.Update(brokers_->DeleteTopic(topic));
  if (!status.ok() || !wait) return status;
  const absl::Time deadline = absl::Now() + kWaitMax;
  const auto is_left = [&](const std::string& path) {
    return std::ranges::any_of(topics, [&](const std::string& topic) { return absl::StrContains(path, topic + "-"); });
  };
  while (std::ranges::any_of(Files(), is_left)) {
    if (absl::Now() > deadline)
      return absl::DeadlineExceededError("timed out waiting for a deleted topic's files to be removed");
    absl::SleepFor(absl::Milliseconds(100));
  }
  // Sync, so that the file system frees the deleted files' blocks now and not during the next measurement.
  const int folder = ::open(folder_.c_str(), O_RDONLY | O_CLOEXEC);
  ::syncfs(folder);
  ::close(folder);
  (void)UsedOnceIdle();
  return absl::OkStatus();
}

Resources System::Used() const {
  Resources used{.device_bytes = DeviceBytes(folder_)};
  for (const pid_t pid : pids_) {
    const std::string io = absl::StrCat("/proc/", pid, "/io");
    const double compiling = CompilerCpuSeconds(pid);
    used.compiler_seconds += compiling;
    used.cpu_seconds += ProcessCpuSeconds(pid) - compiling;
    used.written_bytes += KernelNumber(io, "\nwrite_bytes:");
    used.read_bytes += KernelNumber(io, "\nread_bytes:");
  }
  return used;
}

Resources System::UsedOnceIdle() const {
  Resources before = Used();
  for (const absl::Time deadline = absl::Now() + kWaitMax / 3; absl::Now() < deadline;) {
    absl::SleepFor(kIdleWindow);
    const Resources now = Used();
    const Resources window = now - std::exchange(before, now);
    if (window.cpu_seconds < kIdleCpuSeconds * nodes() && window.written_bytes < kIdleWrittenBytes * nodes())
      return now;
  }
  absl::FPrintF(stderr, "warning: the brokers don't become idle\n");
  return before;
}

double System::ResidentMib() const {
  double kib = 0;
  for (const pid_t pid : pids_) kib = std::max(kib, KernelNumber(absl::StrCat("/proc/", pid, "/status"), "\nVmRSS:"));
  return kib / 1024;
}

std::vector<std::string> System::Files() const {
  std::vector<std::string> files;
  for (int id = 1; id <= nodes(); ++id) {
    std::error_code error;
    for (std::filesystem::recursive_directory_iterator file(brokers_->data(id), error), end; !error && file != end;
         file.increment(error)) {
      files.push_back(file->path());
    }
    // Start over if a directory vanished during the walk.
    if (error && std::filesystem::exists(brokers_->data(id), error)) return Files();
  }
  return files;
}

void System::SyncFiles(bool evict) const {
  std::vector<char> buffer(1 << 20);
  for (const std::string& path : Files()) {
    const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    if (file < 0) continue;
    ::fdatasync(file);
    if (evict) ::posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED);
    while (!evict && ::read(file, buffer.data(), buffer.size()) > 0) {
    }
    ::close(file);
  }
}

}  // namespace quorate::bench
