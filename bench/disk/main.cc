// disk: what does it cost to replicate a database?
//
//   disk                      RocksDB with 0.5 GB of state, then SQLite
//   disk --rocksdb --gb 5
//
// The notes under the tables say what the figures mean.

#include <sched.h>
#include <sys/mount.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <set>
#include <stdexcept>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "disk/member.h"
#include "host/cleanup.h"
#include "quorate/blocking.h"
#include "quorate/system.h"
#include "quorate/transport_adapters.h"
#include "support/flags.h"
#include "support/machine.h"
#include "support/process.h"
#include "support/results.h"

namespace quorate::bench {
namespace {

namespace fs = std::filesystem;

constexpr double kMib = 1 << 20;
constexpr int kNewcomer = 4;

struct Flags {
  bool rocksdb = false;
  bool sqlite = false;
  double gb = 0.5;
  double seconds = 10;
  int rate = 1000;
  int restarts = 5;
  int send_mib = 0;
  int full = 0;
  std::string directory = BenchFolder();
  std::string out;
};

// A failure ends the benchmark, by way of Main.
void Require(const absl::Status& status) {
  if (!status.ok()) throw std::runtime_error(std::string(status.message()));
}
template <typename Value>
Value Require(absl::StatusOr<Value> value) {
  Require(value.status());
  return *std::move(value);
}

double SecondsSince(absl::Time began) { return absl::ToDoubleSeconds(absl::Now() - began); }

// A new folder, and the child processes that work in it. Each has a number.
class Children {
 public:
  explicit Children(const Flags& flags) : folder_(flags.directory + "/quorate-disk-XXXXXX") {
    if (mkdtemp(folder_.data()) == nullptr) throw std::runtime_error("can't make a folder in " + flags.directory);
    CleanUpFolder(folder_);
  }
  ~Children() {
    while (!processes_.empty()) Kill(processes_.begin()->first);
    for (const std::string& path : mounts_) umount2(path.c_str(), MNT_DETACH);
    std::error_code ignored;
    fs::remove_all(folder_, ignored);
    ForgetFolder(folder_);
  }

  [[nodiscard]] std::string PathOf(int id) const { return absl::StrCat(folder_, "/", id); }
  [[nodiscard]] std::string OutputOf(int id) const { return testing::ReadText(PathOf(id) + ".log"); }
  testing::Process& operator[](int id) { return *processes_.at(id); }

  void Start(int id, std::vector<std::string> arguments) {
    arguments.insert(arguments.begin(), {fs::read_symlink("/proc/self/exe").string(), "--directory", PathOf(id)});
    std::unique_ptr<testing::Process> process = testing::Process::Start(arguments, PathOf(id) + ".log");
    if (process == nullptr) throw std::runtime_error("can't start a process");
    CleanUpProcess(process->pid());
    processes_[id] = std::move(process);
  }
  // Gives a child a file system of its own, in memory, or resizes it.
  void SetDiskSize(int id, uint64_t bytes) {
    fs::create_directory(PathOf(id));
    const int how = mounts_.insert(PathOf(id)).second ? 0 : MS_REMOUNT;
    if (mount("tmpfs", PathOf(id).c_str(), "tmpfs", how, absl::StrCat("size=", bytes).c_str()) != 0) {
      throw std::runtime_error("can't mount " + PathOf(id));
    }
  }
  void Kill(int id) {
    ForgetProcess(processes_.at(id)->pid());
    processes_.erase(id);
  }

 private:
  std::string folder_;
  std::set<std::string> mounts_;
  std::map<int, std::unique_ptr<testing::Process>> processes_;
};

// Three voters that are ready, and a port for a newcomer.
class DiskQuorum {
 public:
  DiskQuorum(const Flags& flags, bool sqlite) : children(flags), send_mib_(flags.send_mib), sqlite_(sqlite) {
    for (int id = 1; id <= 3 && flags.full > 0; ++id) children.SetDiskSize(id, uint64_t{1} << 40);
    for (int id = 1; id <= 3; ++id) Start(id);
    for (int id = 1; id <= 3; ++id) AwaitReady(id);
  }

  void Start(int id) {
    std::vector<std::string> arguments = {
        "--member",   absl::StrCat(id),
        "--send-mib", absl::StrCat(send_mib_),
        "--voters",   absl::StrFormat("1@127.0.0.1:%d,2@127.0.0.1:%d,3@127.0.0.1:%d", Port(1), Port(2), Port(3))};
    if (sqlite_) arguments.emplace_back("--sqlite");
    if (id == kNewcomer) arguments.insert(arguments.end(), {"--observer-port", absl::StrCat(Port(id))});
    children.Start(id, std::move(arguments));
  }

  // Waits until the member answers.
  MemberReport Ask(int id, const std::string& request = "") {
    for (const absl::Time began = absl::Now();; absl::SleepFor(absl::Milliseconds(2))) {
      const auto answer = Await<absl::StatusOr<std::string>>([&](auto done) {
        rpc_->Call({"CONTROLLER", "127.0.0.1", Port(id)}, kControlMethod, request, absl::Seconds(60), std::move(done));
      });
      if (answer.ok()) return FromBytes<MemberReport>(*answer);
      if (children[id].running() && SecondsSince(began) < 300) continue;
      const std::string log = children.OutputOf(id);
      throw std::runtime_error(absl::StrCat("member ", id, " doesn't answer. Its log ends with:\n",
                                            log.substr(log.size() - std::min<size_t>(log.size(), 3000))));
    }
  }

  // Asks less often as time passes, so that asking takes little from the members.
  MemberReport AwaitReady(int id) {
    for (const absl::Time began = absl::Now();; absl::SleepFor(absl::Milliseconds(2) + (absl::Now() - began) / 200)) {
      if (const MemberReport report = Ask(id); report.ready) return report;
    }
  }

  void SetLoad(const WriteLoad& load) {
    for (int id = 1; id <= 3; ++id) Ask(id, ToBytes(load));
  }
  int64_t Sum(int64_t MemberReport::*count) { return Ask(1).*count + Ask(2).*count + Ask(3).*count; }
  int Find(bool leads) {
    for (int id = 1;; id = id % 3 + 1) {
      if (Ask(id).leads == leads) return id;
    }
  }

  Children children;

 private:
  [[nodiscard]] uint16_t Port(int id) const { return static_cast<uint16_t>(ports_.at(id - 1)); }

  const int send_mib_;
  const bool sqlite_;
  const std::vector<int> ports_ = testing::FreePorts(kNewcomer);
  const std::unique_ptr<RpcClient> rpc_ = Require(NewTcpRpcClient());
};

// Copies the table files of a running RocksDB, and syncs each. Returns MiB per second.
double PlainCopy(const std::string& database, const std::string& to) {
  FileSystem& files = *PosixFileSystem();
  fs::create_directory(to);
  const absl::Time began = absl::Now();
  uint64_t total = 0;
  std::string buffer;
  for (const std::string& name : Require(files.List(database))) {
    const auto source = files.Open(database + "/" + name, OpenMode::kRead);
    if (!name.ends_with(".sst") || !source.ok()) continue;  // a compaction may have removed it
    const std::unique_ptr<File> copy = Require(files.Open(to + "/" + name, OpenMode::kCreate));
    for (uint64_t offset = 0;; offset += buffer.size(), total += buffer.size()) {
      Require((*source)->ReadAt(offset, 1 << 20, &buffer));
      if (buffer.empty()) break;
      Require(copy->WriteAt(offset, {absl::string_view(buffer)}));
    }
    Require(copy->Sync());
  }
  Require(files.SyncDirectory(to));
  const double rate = static_cast<double>(total) / kMib / SecondsSince(began);
  fs::remove_all(to);
  return rate;
}

double MedianOf(std::vector<double> values) {
  std::sort(values.begin(), values.end());
  return values[values.size() / 2];
}

void MeasureRocksDb(const Flags& flags, Results* results) {
  Table table{"rocksdb", absl::StrFormat("Three members on RocksDB with %g GB of state", flags.gb), {"", "value"}, {}};
  const auto add = [&](const char* figure, const char* label, auto value) {
    results->figures[absl::StrCat("rocksdb.", figure)] = static_cast<double>(value);
    table.rows.push_back({label, value});
    absl::FPrintF(stderr, "%s: %g\n", label, static_cast<double>(value));
  };
  const WriteLoad steady{.callers = kCallers, .per_second = flags.rate};
  DiskQuorum quorum(flags, /*sqlite=*/false);

  absl::Time began = absl::Now();
  quorum.SetLoad({.callers = kCallers});
  double filled = 0;
  for (absl::Time progress = began; filled < flags.gb * 1e9; absl::SleepFor(absl::Milliseconds(50))) {
    const auto now = static_cast<double>(quorum.Sum(&MemberReport::acknowledged) * kRocksRecordBytes);
    if (std::exchange(filled, now) < now) progress = absl::Now();
    if (SecondsSince(progress) > 120) throw std::runtime_error("no write has succeeded for two minutes");
  }
  add("fill_mib_per_s", "filling at full speed, MiB/s", filled / kMib / SecondsSince(began));

  quorum.SetLoad(steady);
  std::vector<double> library;
  for (began = absl::Now(); library.empty() || SecondsSince(began) < flags.seconds;) {
    absl::SleepFor(absl::Milliseconds(200));
    const MemberReport leader = quorum.Ask(quorum.Find(/*leads=*/true));
    library.push_back(static_cast<double>(leader.heap_bytes - leader.database_memory_bytes) / kMib);
  }
  add("checkpoints", "checkpoints while all members run", quorum.Sum(&MemberReport::checkpoints));
  add("library_mib", "the leader's heap without RocksDB's, median, MiB", MedianOf(library));

  std::vector<double> restart, open, replayed;
  for (int i = 0; i < flags.restarts; ++i) {
    const int id = quorum.Find(/*leads=*/false);
    quorum.children.Kill(id);
    began = absl::Now();
    quorum.Start(id);
    const MemberReport report = quorum.AwaitReady(id);
    restart.push_back(1000 * SecondsSince(began));
    open.push_back(report.first_open_ms);
    replayed.push_back(static_cast<double>(report.records));
    quorum.SetLoad(steady);
    absl::SleepFor(absl::Seconds(flags.seconds / 5));
  }
  add("restart_ms", "a follower's restart after SIGKILL, median, ms", MedianOf(restart));
  add("restart_open_ms", "of which RocksDB's own Open, median, ms", MedianOf(open));
  add("restart_records", "records that it applies until ready, median", MedianOf(replayed));

  const int leader = quorum.Find(/*leads=*/true);
  const auto copy = [&] { return PlainCopy(quorum.children.PathOf(leader) + "/db", quorum.children.PathOf(0)); };
  const double copy_before = copy();
  if (flags.full > 0) {
    const fs::space_info disk = fs::space(quorum.children.PathOf(leader));
    quorum.children.SetDiskSize(leader, (disk.capacity - disk.free) * 100 / flags.full);
    add("leader_free_mib", "free on the leader's disk, MiB",
        static_cast<double>(fs::space(quorum.children.PathOf(leader)).free) / kMib);
  }
  const int64_t written = quorum.Sum(&MemberReport::acknowledged);
  const int64_t failed = quorum.Sum(&MemberReport::failed);
  began = absl::Now();
  quorum.Start(kNewcomer);
  const MemberReport newcomer = quorum.AwaitReady(kNewcomer);
  const double took = SecondsSince(began);
  if (newcomer.installed_bytes == 0) throw std::runtime_error("the new member needed no checkpoint; raise --gb");
  if (flags.full > 0 && quorum.Ask(leader).checkpoints == 0)
    throw std::runtime_error("another member has sent the checkpoint");
  const double rate = static_cast<double>(newcomer.installed_bytes) / kMib / took;
  add("catch_up_s", "a new member's catch-up, s", took);
  add("catch_up_writes_per_s", "writes meanwhile, per second",
      static_cast<double>(quorum.Sum(&MemberReport::acknowledged) - written) / took);
  add("catch_up_failed", "writes that fail meanwhile", quorum.Sum(&MemberReport::failed) - failed);
  add("checkpoint_mib", "its checkpoint, MiB", static_cast<double>(newcomer.installed_bytes) / kMib);
  add("catch_up_mib_per_s", "catch-up, MiB/s", rate);
  quorum.children.Kill(kNewcomer);
  const double copy_after = copy();
  add("copy_before_mib_per_s", "a plain copy with sync before it, MiB/s", copy_before);
  add("copy_after_mib_per_s", "a plain copy with sync after it, MiB/s", copy_after);
  add("catch_up_percent", "catch-up, % of the copies' mean", 200 * rate / (copy_before + copy_after));
  add("leader_peak_rss_mib", "the leader's peak RSS, MiB",
      static_cast<double>(quorum.Ask(leader).peak_rss_bytes) / kMib);
  add("newcomer_peak_rss_mib", "the new member's peak RSS, MiB", static_cast<double>(newcomer.peak_rss_bytes) / kMib);
  results->tables.push_back(std::move(table));
  results->notes.push_back(absl::StrFormat(
      "RocksDB: after the filling, the leader writes %d records of %d bytes a second, also during restarts and copies. "
      "Times run from the start of the process until WaitUntilReady returns. The new member is an observer. Its "
      "checkpoint is sent %s. The heap is malloc's count, less what RocksDB reports for itself.",
      flags.rate, kRocksRecordBytes,
      flags.send_mib == 0 ? "without the default throttle" : absl::StrCat("at up to ", flags.send_mib, " MiB/s")));
}

// Returns the mean rate of three databases that run at once.
double UnreplicatedRate(const Flags& flags, const std::vector<double>& batches, bool sync) {
  Children children(flags);
  for (int i = 0; i < 3; ++i) {
    std::vector<std::string> arguments = {"--alone", absl::StrCat(batches[i]), "--seconds",
                                          absl::StrCat(flags.seconds)};
    if (sync) arguments.emplace_back("--sync");
    children.Start(i, std::move(arguments));
  }
  double sum = 0;
  for (int i = 0; i < 3; ++i) {
    double rate = 0;
    children[i].WaitForEnd(absl::Seconds(flags.seconds + 120));
    if (!absl::SimpleAtod(children.OutputOf(i), &rate)) throw std::runtime_error("SQLite: " + children.OutputOf(i));
    sum += rate;
  }
  return sum / 3;
}

struct ReplicatedRate {
  double per_second = 0;
  int64_t failed = 0;
  std::vector<double> batches;  // each member's records per commit
};

ReplicatedRate MeasureReplicated(const Flags& flags, bool exactly_once) {
  DiskQuorum quorum(flags, /*sqlite=*/true);
  quorum.SetLoad({.callers = kCallers, .exactly_once = exactly_once});
  absl::SleepFor(absl::Seconds(1));
  const absl::Time began = absl::Now();
  const MemberReport before[] = {quorum.Ask(1), quorum.Ask(2), quorum.Ask(3)};
  absl::SleepFor(absl::Seconds(flags.seconds));
  const MemberReport after[] = {quorum.Ask(1), quorum.Ask(2), quorum.Ask(3)};
  const double took = SecondsSince(began);
  ReplicatedRate rate{.per_second = static_cast<double>(after[0].records - before[0].records) / took, .batches = {}};
  for (int i = 0; i < 3; ++i) {
    const auto records = static_cast<double>(after[i].records - before[i].records);
    if (records == 0) throw std::runtime_error(absl::StrCat("member ", i + 1, " has applied nothing"));
    rate.per_second = std::min(rate.per_second, records / took);
    rate.failed += after[i].failed;
    rate.batches.push_back(
        std::max(1.0, records / std::max(1.0, static_cast<double>(after[i].commits - before[i].commits))));
  }
  return rate;
}

void MeasureSqlite(const Flags& flags, Results* results) {
  Table table{"sqlite",
              absl::StrFormat("Inserts per second into SQLite, with %d callers", kCallers),
              {"", "replicated", "failed", "batch", "alone, synced", "%", "alone, never synced", "%"},
              {}};
  for (const bool exactly_once : {false, true}) {
    const ReplicatedRate replicated = MeasureReplicated(flags, exactly_once);
    const double synced = UnreplicatedRate(flags, replicated.batches, /*sync=*/true);
    const double unsynced = UnreplicatedRate(flags, replicated.batches, /*sync=*/false);
    const std::string name = exactly_once ? "exactly_once" : "plain";
    results->figures["sqlite." + name + ".per_s"] = replicated.per_second;
    results->figures["sqlite." + name + ".percent"] = 100 * replicated.per_second / synced;
    table.rows.push_back({name, replicated.per_second, replicated.failed, MedianOf(replicated.batches), synced,
                          100 * replicated.per_second / synced, unsynced, 100 * replicated.per_second / unsynced});
  }
  results->tables.push_back(std::move(table));
  results->notes.emplace_back(
      "SQLite: the state machine of examples/replicated_sqlite, with rows of 100 bytes. The callers are in the "
      "leader's "
      "process, and the slowest member's rate counts. Alone: the mean of three processes at once, each with one "
      "member's mean batch per commit. Synced, their commits are durable, as replicated writes are.");
}

}  // namespace

int Main(int argc, char** argv) {
  Flags flags;
  ChildOptions child;
  double alone = 0;
  bool sync = false;
  testing::FlagParser parser("Measures a database as the state machine: restarts, memory, catch-up and throughput");
  parser.Add("--rocksdb", &flags.rocksdb, "only the part with RocksDB");
  parser.Add("--sqlite", &flags.sqlite, "only the part with SQLite");
  parser.Add("--gb", &flags.gb, "RocksDB's state; needs five times as much free disk").Range(0.05, 1000.0);
  parser.Add("--seconds", &flags.seconds, "of each steady measurement").Range(0.1, 3600.0);
  parser.Add("--rate", &flags.rate, "writes per second during restarts and catch-up").Range(1, 1'000'000);
  parser.Add("--restarts", &flags.restarts, "of a follower").Range(1, 1000);
  parser.Add("--send-mib", &flags.send_mib, "throttles checkpoints to so many MiB/s; 0: not at all").Range(0, 100'000);
  parser
      .Add("--full", &flags.full,
           "the leader's disk is so many percent full when a member joins; puts the voters in tmpfs")
      .Range(0, 99);
  parser.Add("--directory", &flags.directory, "where data goes; a folder is made in it and removed again");
  parser.Add("--out", &flags.out, "folder for JSON").Check(PrepareOutFolder);
  parser.Add("--member", &child.id, "for a child process: be this member");
  parser.Add("--voters", &child.voters, "for a child process");
  parser.Add("--observer-port", &child.observer_port, "for a child process");
  parser.Add("--alone", &alone, "for a child process: run SQLite alone, with batches of this size");
  parser.Add("--sync", &sync, "for a child process: sync each batch");
  if (const std::optional<int> exit_code = parser.Parse(argc, argv)) return *exit_code;

  try {
    if (child.id != 0) {
      child.directory = flags.directory;
      child.sqlite = flags.sqlite;
      child.send_mib = flags.send_mib;
      Require(RunDiskMember(child));
    } else if (alone > 0) {
      Require(RunUnreplicated(flags.directory, alone, sync, flags.seconds));
    } else {
      if (flags.full > 0 &&
          (unshare(CLONE_NEWNS) != 0 || mount("none", "/", nullptr, MS_REC | MS_PRIVATE, nullptr) != 0)) {
        throw std::runtime_error("--full needs a mount namespace: run as root, or under unshare --map-root-user");
      }
      CleanUpOnSignals();
      Results results;
      results.benchmark = "disk";
      results.title = "A database as the state machine";
      results.command = CommandLine(argc, argv);
      if (flags.rocksdb || !flags.sqlite) MeasureRocksDb(flags, &results);
      if (flags.sqlite || !flags.rocksdb) MeasureSqlite(flags, &results);
      Require(Publish(results, flags.out));
    }
  } catch (const std::exception& failure) {
    absl::FPrintF(stderr, "disk: %s\n", failure.what());
    return 1;
  }
  return 0;
}

}  // namespace quorate::bench

int main(int argc, char** argv) { return quorate::bench::Main(argc, argv); }
