// large_map: does a large state in memory hold up writes?
//
//   large_map                    10 million keys
//   large_map --keys 1000000
//
// The note under the table says what the figures mean.

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <functional>
#include <map>
#include <stdexcept>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "host/cleanup.h"
#include "large_map/member.h"
#include "quorate/blocking.h"
#include "quorate/transport_adapters.h"
#include "support/flags.h"
#include "support/machine.h"
#include "support/process.h"
#include "support/results.h"

namespace quorate::bench::large_map {
namespace {

constexpr absl::Duration kPollInterval = absl::Milliseconds(50);
constexpr absl::Duration kAnswerTimeout = absl::Seconds(60);

struct Flags {
  MemberSettings member = {.directory = BenchFolder(), .members = ""};
  int rounds = 3;
  double seconds = 5;
  std::string out;
};

// A failure ends the benchmark, by way of Main.
void Require(bool holds, absl::string_view failure) {
  if (!holds) throw std::runtime_error(std::string(failure));
}

struct Writes {
  int64_t count = 0;
  double longest_ms = 0;
};

// Three members in a new folder, each a process. Once they are in sync, any other epoch is a failure.
class Trio {
 public:
  explicit Trio(const MemberSettings& settings)
      : keys_(settings.keys), folder_(settings.directory + "/quorate-large-map-XXXXXX") {
    auto rpc = NewTcpRpcClient();
    Require(rpc.ok(), rpc.status().message());
    rpc_ = *std::move(rpc);
    Require(mkdtemp(folder_.data()) != nullptr, "can't make a folder in " + settings.directory);
    CleanUpFolder(folder_);
  }
  ~Trio() {
    while (!processes_.empty()) Kill(processes_.begin()->first);
    std::error_code ignored;
    std::filesystem::remove_all(folder_, ignored);
    ForgetFolder(folder_);
  }

  void Found() {
    for (const int id : kAll) Start(id);
    Run(Job::kAwaitInSync, kAll);
    for (const int id : kAll) leader_ = report(id).leads ? id : leader_;
    Require(leader_ != 0, "no member leads");
    epoch_ = report(leader_).epoch;
  }

  void ReplaceDisk(int id) {
    Run(Job::kStopWriting, {id});
    Kill(id);
    std::filesystem::remove_all(PathOf(id));
    Start(id);
  }

  // Gives the members the job at once, and waits until they have done it.
  void Run(Job job, const std::vector<int>& ids) {
    for (const int id : ids) Ask(id, job);
    while (std::ranges::any_of(ids, [this](int id) { return report(id).is_busy; })) Watch(kPollInterval);
  }
  void Watch(absl::Duration time) {
    absl::SleepFor(time);
    for (const int id : kAll) Ask(id, Job::kNone);
  }

  [[nodiscard]] int leader() const { return leader_; }
  [[nodiscard]] const Report& report(int id) const { return reports_.at(id); }
  Writes TakeWrites() { return std::exchange(writes_, {}); }

  [[nodiscard]] std::string EndsOfLogs() const {
    std::string text;
    for (const int id : kAll) {
      const std::string log = testing::ReadText(PathOf(id) + ".log");
      absl::StrAppend(&text, "\nThe log of member ", id, " ends with:\n",
                      log.substr(log.size() - std::min<size_t>(log.size(), 3000)));
    }
    return text;
  }

  static inline const std::vector<int> kAll = {1, 2, 3};

 private:
  [[nodiscard]] std::string PathOf(int id) const { return absl::StrCat(folder_, "/", id); }

  void Start(int id) {
    const std::string members =
        absl::StrFormat("1@127.0.0.1:%d,2@127.0.0.1:%d,3@127.0.0.1:%d", ports_[0], ports_[1], ports_[2]);
    std::unique_ptr<testing::Process> process =
        testing::Process::Start({std::filesystem::read_symlink("/proc/self/exe").string(), "--directory", PathOf(id),
                                 "--member", absl::StrCat(id), "--members", members, "--keys", absl::StrCat(keys_)},
                                PathOf(id) + ".log");
    Require(process != nullptr, "can't start a process");
    CleanUpProcess(process->pid());
    processes_[id] = std::move(process);
  }
  void Kill(int id) {
    ForgetProcess(processes_.at(id)->pid());
    processes_.erase(id);
  }

  void Ask(int id, Job job) {
    const Endpoint endpoint = {"CONTROLLER", "127.0.0.1", static_cast<uint16_t>(ports_.at(id - 1))};
    Report& report = reports_[id];
    for (const absl::Time began = absl::Now();; absl::SleepFor(kPollInterval)) {
      const auto answer = Await<absl::StatusOr<std::string>>([&](auto done) {
        rpc_->Call(endpoint, kControlMethod, std::string(1, static_cast<char>(job)), kAnswerTimeout, std::move(done));
      });
      if (answer.ok() && answer->size() == sizeof report) {
        std::memcpy(&report, answer->data(), sizeof report);
        break;
      }
      Require(processes_.at(id)->running() && absl::Now() - began < kAnswerTimeout,
              absl::StrCat("member ", id, " doesn't answer: ", answer.status().message()));
    }
    writes_.count += report.writes;
    writes_.longest_ms = std::max(writes_.longest_ms, report.longest_write_ms);
    Require(leader_ == 0 || (report.epoch <= epoch_ && report.leads == (id == leader_)),
            absl::StrCat("there was an election: member ", leader_, " led epoch ", epoch_, ", and member ", id,
                         report.leads ? " leads" : " doesn't lead", " in epoch ", report.epoch));
  }

  const int keys_;
  const std::vector<int> ports_ = testing::FreePorts(3);
  std::string folder_;
  std::unique_ptr<RpcClient> rpc_;
  std::map<int, std::unique_ptr<testing::Process>> processes_;
  std::map<int, Report> reports_;  // the latest
  int leader_ = 0;
  int64_t epoch_ = 0;
  Writes writes_;
};

// Takes a snapshot on all members at the same moment, as their equal logs bring about anyway.
void TakeSnapshots(Trio& trio) {
  std::map<int, int64_t> before;
  for (const int id : Trio::kAll) before[id] = trio.report(id).captures;
  // A call may join a snapshot that is already under way.
  while (std::ranges::any_of(Trio::kAll, [&](int id) { return trio.report(id).captures == before[id]; })) {
    trio.Run(Job::kSnapshot, Trio::kAll);
  }
}

void Scan(Trio& trio, int keys) {
  trio.Run(Job::kScan, Trio::kAll);
  for (const int id : Trio::kAll) {
    const int64_t scanned = trio.report(id).scanned_keys;
    Require(scanned == keys, absl::StrCat("member ", id, " has ", scanned, " keys"));
  }
}

void LoseDisk(Trio& trio) {
  const int follower = trio.leader() % 3 + 1;
  trio.ReplaceDisk(follower);
  trio.Run(Job::kAwaitInSync, {follower});
  Require(trio.report(follower).loads > 0, "the member with the new disk needed no snapshot; raise --keys");
  trio.Run(Job::kStartWriting, {follower});
}

void Measure(const Flags& flags, Trio& trio, Results* results) {
  const int keys = flags.member.keys;
  Table table{"writes",
              absl::StrFormat("Writes on three members with %d keys in memory, without an election", keys),
              {"during", "seconds", "writes", "longest, ms", "peak RSS so far, MiB"},
              {}};
  double longest_ms = 0;
  const auto phase = [&](const std::string& name, const char* label, int rounds, const std::function<void()>& run) {
    const absl::Time began = absl::Now();
    for (int round = 0; round < rounds; ++round) run();
    const double seconds = absl::ToDoubleSeconds(absl::Now() - began);
    // A write that the phase has held up ends only after it.
    trio.Run(Job::kStopWriting, Trio::kAll);
    const Writes writes = trio.TakeWrites();
    int64_t rss_mib = 0;
    for (const int id : Trio::kAll) rss_mib = std::max(rss_mib, trio.report(id).peak_rss_bytes >> 20);
    longest_ms = std::max(longest_ms, writes.longest_ms);
    results->figures[name + ".longest_write_ms"] = writes.longest_ms;
    results->figures["peak_rss_mib"] = static_cast<double>(rss_mib);
    table.rows.push_back({label, seconds, writes.count, writes.longest_ms, rss_mib});
    absl::FPrintF(stderr, "%s: %.1f s, the longest write took %.0f ms\n", label, seconds, writes.longest_ms);
    trio.Run(Job::kStartWriting, Trio::kAll);
  };

  trio.Found();
  trio.Run(Job::kStartWriting, Trio::kAll);
  phase("fill", "the filling", 1, [&] { trio.Run(Job::kFill, {trio.leader()}); });
  phase("snapshots", "snapshots", flags.rounds, [&] { TakeSnapshots(trio); });
  phase("scans", "scans", flags.rounds, [&] { Scan(trio, keys); });
  phase("lost_disk", "a follower's lost disk", 1, [&] { LoseDisk(trio); });
  phase("steady", "nothing else", 1, [&] { trio.Watch(absl::Seconds(flags.seconds)); });
  trio.Run(Job::kStopWriting, Trio::kAll);
  Scan(trio, keys);
  for (const int id : Trio::kAll) Require(trio.report(id).checksum == trio.report(1).checksum, "the states differ");

  results->figures["longest_write_ms"] = longest_ms;
  results->tables.push_back(std::move(table));
  results->notes.push_back(absl::StrFormat("The longest write took %.0f ms.", longest_ms));
  results->notes.push_back(absl::StrFormat(
      "The state is a PersistentMap with keys of %d bytes and values of %d, and the options are the defaults. Each "
      "member calls Write for %d random keys, a millisecond after its last call has returned. All three take their "
      "snapshots, and scan all keys, at the same moment, %d times each. The member with the lost disk writes again "
      "once WaitUntilInSync has returned.",
      kKeyBytes, kValueBytes, kKeysPerWrite, flags.rounds));
}

void RunBenchmark(const Flags& flags, const std::string& command) {
  CleanUpOnSignals();
  Results results;
  results.benchmark = "large_map";
  results.title = "A large state in memory";
  results.command = command;
  Trio trio(flags.member);
  try {
    Measure(flags, trio, &results);
  } catch (const std::runtime_error& failure) {
    throw std::runtime_error(failure.what() + trio.EndsOfLogs());
  }
  const absl::Status published = Publish(results, flags.out);
  Require(published.ok(), published.message());
}

}  // namespace

int Main(int argc, char** argv) {
  Flags flags;
  testing::FlagParser parser("Measures the longest write beside snapshots, scans and a lost disk of a state in memory");
  parser.Add("--keys", &flags.member.keys, "10 million need 5 GB of memory, and 4 GB of disk")
      .Range(1000, 1'000'000'000);
  parser.Add("--rounds", &flags.rounds, "of snapshots, and of scans").Range(2, 1000);
  parser.Add("--seconds", &flags.seconds, "of the writes with nothing beside them").Range(0.1, 3600.0);
  parser.Add("--directory", &flags.member.directory, "where data goes; a folder is made in it and removed again");
  parser.Add("--out", &flags.out, "folder for JSON").Check(PrepareOutFolder);
  parser.Add("--member", &flags.member.id, "for a child process: be this member");
  parser.Add("--members", &flags.member.members, "for a child process");
  if (const std::optional<int> exit_code = parser.Parse(argc, argv)) return *exit_code;

  try {
    if (flags.member.id == 0) {
      RunBenchmark(flags, CommandLine(argc, argv));
    } else {
      const absl::Status ran = RunMember(flags.member);
      Require(ran.ok(), ran.message());
    }
  } catch (const std::exception& failure) {
    absl::FPrintF(stderr, "large_map: %s\n", failure.what());
    return 1;
  }
  return 0;
}

}  // namespace quorate::bench::large_map

int main(int argc, char** argv) { return quorate::bench::large_map::Main(argc, argv); }
