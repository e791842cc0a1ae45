#include "disk/member.h"

#include <malloc.h>
#include <sys/resource.h>

#include <atomic>
#include <cstdio>
#include <filesystem>
#include <mutex>
#include <optional>
#include <set>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "database.h"
#include "disk/rocks_database.h"
#include "quorate/blocking.h"
#include "quorate/quorum_member.h"

namespace quorate::bench {
namespace {

constexpr char kCreateRows[] = "CREATE TABLE IF NOT EXISTS data (id INTEGER PRIMARY KEY, value TEXT)";

std::string InsertRow() { return absl::StrCat("INSERT INTO data (value) VALUES ('", std::string(100, 'v'), "')"); }

class CountedDatabase : public DiskStateMachine {
 public:
  explicit CountedDatabase(DiskStateMachine* inner) : inner_(inner) {}

  absl::StatusOr<OpenedDatabase> Open() override {
    const absl::Time began = absl::Now();
    absl::StatusOr<OpenedDatabase> opened = inner_->Open();
    if (first_open_ms == 0) first_open_ms = absl::ToDoubleMilliseconds(absl::Now() - began);
    return opened;
  }
  absl::Status Apply(absl::Span<const CommittedRecord> batch) override {
    records += static_cast<int64_t>(batch.size());
    return inner_->Apply(batch);
  }
  absl::Status Commit(absl::string_view note) override {
    ++commits;
    return inner_->Commit(note);
  }
  [[nodiscard]] DatabaseProgram DescribeDatabaseProgram() const override { return inner_->DescribeDatabaseProgram(); }
  absl::Status ApplyLoggedMigration(const LoggedMigration& migration) override {
    return inner_->ApplyLoggedMigration(migration);
  }
  [[nodiscard]] bool has_trials() const override { return inner_->has_trials(); }
  absl::StatusOr<TrialResult> TryRecords(absl::Span<const CommittedRecord> batch, const TrialLimits& limits) override {
    records += static_cast<int64_t>(batch.size());
    return inner_->TryRecords(batch, limits);
  }
  absl::Status UndoTrial() override { return inner_->UndoTrial(); }
  uint64_t MeasureDatabaseRoom() override { return inner_->MeasureDatabaseRoom(); }
  absl::Status ApplyLoggedKey(Offset offset, absl::string_view key) override {
    return inner_->ApplyLoggedKey(offset, key);
  }
  uint64_t HashOfChanges(Offset begin, Offset end) override { return inner_->HashOfChanges(begin, end); }
  absl::Status Sync() override { return inner_->Sync(); }
  void Checkpoint(const std::string& directory, Done done) override {
    ++checkpoints;
    inner_->Checkpoint(directory, std::move(done));
  }
  absl::Status Install(const std::string& directory) override {
    for (const auto& file : std::filesystem::directory_iterator(directory)) {
      installed_bytes += static_cast<int64_t>(file.file_size());
    }
    return inner_->Install(directory);
  }

  std::atomic<double> first_open_ms = 0;
  std::atomic<int64_t> records = 0, commits = 0, checkpoints = 0, installed_bytes = 0;

 private:
  DiskStateMachine* const inner_;
};

class Callers {
 public:
  explicit Callers(bool sqlite)
      : sqlite_(sqlite), record_(sqlite ? InsertRow() : std::string(kRocksRecordBytes, 'v')) {}

  void Set(const WriteLoad& load) {
    const std::lock_guard lock(mutex_);
    load_ = load;
    began_ = absl::Now();
    began_at_ = next_;
  }

  // Starts the proposals that are due, if this member leads.
  void Tick(QuorumNode& node) {
    if (node.Describe().role != ReplicaRole::kLeader) return;
    if (sqlite_ && !prepared_) {
      const absl::StatusOr<SessionId> session = OpenSessionAndWait(node);
      if (!session.ok() || !ProposeAndWait(node, {.records = {kCreateRows}}).ok()) return;
      session_ = *session;
      prepared_ = true;
    }
    for (int i = 0; i < kCallers && ProposeOne(node);) ++i;
  }

  std::atomic<int64_t> acknowledged = 0, failed = 0;

 private:
  bool ProposeOne(QuorumNode& node) {
    std::unique_lock lock(mutex_);
    if (std::ssize(pending_) >= load_.callers) return false;
    if (load_.per_second > 0 &&
        static_cast<double>(next_ - began_at_) >= load_.per_second * absl::ToDoubleSeconds(absl::Now() - began_)) {
      return false;
    }
    const uint64_t sequence = *pending_.insert(next_++).first;
    Proposal proposal{.records = {record_}, .timeout = absl::Seconds(30)};
    if (load_.exactly_once) proposal.id = ProposalId{session_, sequence, *pending_.begin()};
    lock.unlock();
    node.Propose(std::move(proposal), [this, &node, sequence](const absl::StatusOr<Proposed>& proposed) {
      // A failing statement is only a result.
      const bool succeeded = proposed.ok() && (!sqlite_ || proposed->results[0] == "ok");
      ++(succeeded ? acknowledged : failed);
      {
        const std::lock_guard done(mutex_);
        pending_.erase(sequence);
      }
      if (succeeded) ProposeOne(node);
    });
    return true;
  }

  const bool sqlite_;
  const std::string record_;
  bool prepared_ = false;
  SessionId session_;  // set before the first proposal
  std::mutex mutex_;   // guards the rest
  WriteLoad load_;
  absl::Time began_;
  uint64_t began_at_ = 0;
  uint64_t next_ = 0;
  std::set<uint64_t> pending_;
};

class MemberLog : public LogSink {
  bool Enabled(LogLevel level) const override { return level >= LogLevel::kInfo; }
  void Write(LogLevel /*level*/, absl::string_view /*component*/, absl::string_view line) override {
    std::fputs(absl::StrCat(absl::FormatTime("%H:%M:%E3S ", absl::Now(), absl::UTCTimeZone()), line, "\n").c_str(),
               stderr);
  }
};

}  // namespace

absl::Status RunDiskMember(const ChildOptions& child) {
  sql::Database sqlite(child.directory);
  RocksDatabase rocks(child.directory);
  CountedDatabase database(child.sqlite ? static_cast<DiskStateMachine*>(&sqlite) : &rocks);
  Callers callers(child.sqlite);
  std::atomic<bool> ready = false;

  QuorumMemberOptions options;
  options.cluster_name = "disk-benchmark";
  options.members = child.voters;
  options.id = NodeId(child.id);
  options.storage.path = child.directory + "/quorum";
  options.disk_state_machine = &database;
  options.log_sink = std::make_shared<MemberLog>();
  options.quorum.snapshots.send_bytes_per_second = static_cast<uint64_t>(child.send_mib) << 20;
  if (child.observer_port != 0) {
    options.quorum.may_vote = false;
    options.listener.bind = {"CONTROLLER", "127.0.0.1", static_cast<uint16_t>(child.observer_port)};
  }
  options.attach_rpc = [&](QuorumNode* node, RpcServer* server) {
    server->Handle(kControlMethod, [&, node](const RpcRequest& call, RpcReply reply) {
      if (!call.payload.empty()) callers.Set(FromBytes<WriteLoad>(call.payload));
      const struct mallinfo2 heap = mallinfo2();
      rusage usage = {};
      getrusage(RUSAGE_SELF, &usage);
      std::move(reply)(ToBytes(MemberReport{ready, node->Describe().role == ReplicaRole::kLeader, callers.acknowledged,
                                            callers.failed, database.records, database.commits, database.checkpoints,
                                            database.installed_bytes, database.first_open_ms,
                                            static_cast<int64_t>(heap.uordblks + heap.hblkhd),
                                            static_cast<int64_t>(rocks.MemoryBytes()), usage.ru_maxrss * 1024}));
    });
    return absl::OkStatus();
  };
  const auto member = QuorumMember::OpenTcp(std::move(options));
  if (!member.ok()) return member.status();
  if (absl::Status waited = (*member)->WaitUntilReady(absl::Hours(1)); !waited.ok()) return waited;
  ready = true;
  QuorumNode& node = *(*member)->node();
  while (node.Describe().fault.ok()) {
    callers.Tick(node);
    absl::SleepFor(absl::Milliseconds(10));
  }
  return node.Describe().fault;
}

absl::Status RunUnreplicated(const std::string& directory, double batch, bool sync, double seconds) {
  std::filesystem::create_directories(directory);
  sql::Database database(directory);
  const std::string insert = InsertRow();
  const std::string note(60, 'n');
  std::string result;
  absl::Status status = database.Open().status();
  if (status.ok()) status = database.ApplyLoggedMigration({1, database.DescribeDatabaseProgram().migrations[0]});
  if (status.ok()) status = database.Commit(note);
  if (status.ok()) status = database.Apply({{Offset(0), Epoch(0), kCreateRows}});
  const absl::Time began = absl::Now();
  int64_t done = 0;
  for (double due = batch; status.ok() && absl::Now() - began < absl::Seconds(seconds); due += batch) {
    const std::vector<CommittedRecord> records(static_cast<int64_t>(due) - done,
                                               {Offset(0), Epoch(0), insert, &result});
    status = database.Apply(records);
    if (status.ok()) status = database.Commit(note);
    if (status.ok() && sync) status = database.Sync();
    done += std::ssize(records);
  }
  if (!status.ok() || result != "ok") return status.ok() ? absl::InternalError(result) : status;
  std::printf("%f", static_cast<double>(done) / absl::ToDoubleSeconds(absl::Now() - began));
  return absl::OkStatus();
}

}  // namespace quorate::bench
