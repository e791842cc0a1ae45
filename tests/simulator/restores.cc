#include "simulator/restores.h"

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <numeric>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorate/backup.h"
#include "quorate/quorum_recovery.h"
#include "quorate/status.h"
#include "quorum/state/snapshots/checkpoint_stream.h"
#include "simulator/supervised_quorum.h"
#include "storage/layout.h"
#include "support/write_set.h"
#include "testing/simulator/hooks.h"
#include "testing/simulator/simulated_database.h"

namespace quorate::testing::simulator {
namespace {

class Restores {
 public:
  Restores(uint64_t seed, const RunOptions& options)
      : hooks_(seed, /*buggify=*/false, options.mutant),
        scheduler_(seed * 37),
        random_(seed * 37 + 1),
        deployment_(Draw()),
        all_(static_cast<size_t>(deployment_.voters)),
        quorum_(&scheduler_, seed, deployment_, options) {
    std::iota(all_.begin(), all_.end(), 0);
    for (const int i : all_) {
      quorum_.At(i).adjust = [this, i](QuorumOptions& own, QuorumDependencies& parts) { Equip(i, own, parts); };
    }
  }

  RunResult Go() {
    const Instant began = scheduler_.now();
    quorum_.Trace(absl::StrCat("voters=", all_.size(), " database=", has_database_));
    for (Client& client : clients_) Call(client);
    OneIn(2) ? Import() : StartAll();
    ExpectService();
    constexpr std::array kEpisodes = {
        &Restores::BackUpAndRestore, &Restores::BackUpAndRestore, &Restores::LoseState,   &Restores::RevertAll,
        &Restores::RevertMajority,   &Restores::KeepOneDatabase,  &Restores::LoseMajority};
    for (int n = 0; n < 3 && Fine(); ++n) {
      const size_t episode = random_.Below(kEpisodes.size());
      quorum_.Trace(absl::StrCat("episode ", episode));
      (this->*kEpisodes[episode])();
      ExpectService();
    }
    result_.violation = quorum_.violation();
    result_.trace_hash = scheduler_.trace().value();
    result_.events = scheduler_.events();
    result_.simulated = scheduler_.now() - began;
    result_.network = quorum_.network().counters();
    result_.marks = hooks_.marks();
    result_.mutant_was_reached = hooks_.mutant_was_reached();
    return result_;
  }

 private:
  using Writes = std::vector<size_t>;
  static constexpr size_t kImported = 0;  // stands for the data that precede the log

  struct Client {
    std::optional<SessionId> session;
    uint64_t sequence = 0;
    size_t write = 0;  // it is repeated until its outcome is known
    bool waits = false;
  };
  struct Application {
    WriteSet state;
    std::unique_ptr<SimulatedDatabase> database;
  };

  Deployment Draw() {
    constexpr int kVoters[] = {1, 2, 3, 3, 3, 3, 5};
    Deployment deployment{.voters = kVoters[random_.Below(std::size(kVoters))], .founding = Founding::kAll};
    if (OneIn(2)) deployment.snapshot_log_bytes = 1024u << random_.Below(3);
    deployment.network.delay = absl::Microseconds(100 << random_.Below(7));
    deployment.network.reorder = OneIn(2);
    if (OneIn(3)) deployment.network.loss_permille = deployment.network.duplicate_permille = 10;
    deployment.latencies.disk = absl::Microseconds(100 << random_.Below(6));
    return deployment;
  }

  [[nodiscard]] bool Fine() const { return !quorum_.violation().has_value(); }
  bool OneIn(uint64_t n) { return random_.Below(n) == 0; }
  absl::Duration UpTo(uint64_t milliseconds) { return absl::Microseconds(random_.Below(milliseconds * 1'000)); }
  int Anyone() { return all_[random_.Below(all_.size())]; }
  void Count(FaultKind kind) { ++result_.faults[static_cast<size_t>(kind)]; }
  QuorumNode* NodeOf(int index) { return quorum_.At(index).node.get(); }
  SimFileSystem& FilesOf(int index) { return quorum_.At(index).files; }

  void RunFor(absl::Duration span) {
    const Instant end = scheduler_.now() + span;
    while (Fine() && scheduler_.RunNext(end)) {
    }
  }

  void Expect(absl::string_view what, absl::FunctionRef<bool()> condition) {
    for (const Instant end = scheduler_.now() + absl::Seconds(90); Fine() && scheduler_.now() < end;) {
      if (condition()) return;
      RunFor(absl::Milliseconds(20));
    }
    std::string text = absl::StrCat("waited in vain until ", what);
    for (const int i : all_)
      absl::StrAppend(&text, "; ", i, ": ", NodeOf(i) == nullptr ? "down" : NodeOf(i)->Describe().not_ready);
    quorum_.Fail("I-26", text);
  }

  void Must(const absl::Status& step) {
    if (!step.ok()) quorum_.Fail("I-26", absl::StrCat("an operator's step fails: ", step.message()));
  }

  void Equip(int index, QuorumOptions& options, QuorumDependencies& dependencies) {
    Application& own = applications_[index] = {};
    options.existing_state = founder_ == index;
    options.scrub_interval = absl::ZeroDuration();
    if (options.existing_state && is_importing_) own.state.Add(kImported);
    dependencies.files = &FilesOf(index);
    dependencies.state_machine = has_database_ ? nullptr : &own.state;
    if (!has_database_) return;
    own.database =
        std::make_unique<SimulatedDatabase>(&own.state, dependencies.files, "/database", [] { return Offset(); });
    dependencies.disk_state_machine = own.database.get();
    dependencies.checkpoint_directory = "/checkpoints";
  }

  // ---- Clients ----

  void Call(Client& client) {
    scheduler_.After(UpTo(120), EventKind::kClient, Scheduler::kNobody, [this, &client] { Call(client); });
    const int at = Anyone();
    if (NodeOf(at) == nullptr || client.waits || !are_clients_on_) return;
    if (OneIn(8)) return Read(at);
    client.waits = true;
    if (!client.session.has_value()) {
      return NodeOf(at)->OpenSession(absl::Seconds(1), [&client](const absl::StatusOr<SessionId>& opened) {
        client = {};
        if (opened.ok()) client.session = *opened;
      });
    }
    if (client.write == 0) client.write = ++result_.calls;
    NodeOf(at)->Propose({.records = {absl::StrCat(client.write)},
                         .timeout = absl::Seconds(1),
                         .id = ProposalId{*client.session, client.sequence, 0}},
                        [this, &client](const absl::StatusOr<Proposed>& proposed) { Answered(client, proposed); });
  }

  void Answered(Client& client, const absl::StatusOr<Proposed>& proposed) {
    client.waits = false;
    if (ReasonOf(proposed.status()) == Reason::kSessionExpired) client = {};
    // A client repeats only the same bytes, so another one must have used its number.
    if (ReasonOf(proposed.status()) == Reason::kInvalidArgument)
      quorum_.Fail("I-91", absl::StrCat("write ", client.write, " is refused: ", proposed.status().message()));
    if (!proposed.ok()) return;
    if (proposed->results.at(0) != absl::StrCat(client.write)) {
      quorum_.Fail("I-91", absl::StrCat("write ", client.write, " got the result of write ", proposed->results[0]));
    }
    if (proposed->epoch <= epoch_floor_) quorum_.Fail("I-91", "the epoch hasn't risen with the restore");
    newest_epoch_ = proposed->epoch;
    const auto holders = std::ranges::count_if(all_, [&](int i) { return !SnapshotsOf(i).empty(); });
    if (is_restoring_ && all_.size() > 1 && 2 * holders <= std::ssize(all_)) {
      quorum_.Fail("I-90", "a write is acknowledged before a majority has the restored state");
    }
    ++result_.succeeded;
    ++client.sequence;
    promised_.push_back(std::exchange(client.write, 0));
  }

  void Read(int at) {
    NodeOf(at)->ReadBarrier(absl::Seconds(1), [this, at, promised = promised_](const absl::StatusOr<Offset>& read) {
      if (!read.ok()) return;
      checked_[at] = promised.size();
      for (const size_t write : promised) {
        if (!applications_[at].state.Has(write))
          quorum_.Fail("I-90", absl::StrCat("node ", at, " serves a read without write ", write));
      }
    });
  }

  bool IsReady(int index) { return NodeOf(index) != nullptr && NodeOf(index)->Describe().not_ready.empty(); }

  void ExpectWrites(uint64_t count) {
    Expect("writes succeed", [&, goal = result_.succeeded + count] { return result_.succeeded >= goal; });
  }

  void ExpectService() {
    are_clients_on_ = true;
    Expect("all are ready", [&] { return std::ranges::all_of(all_, [&](int i) { return IsReady(i); }); });
    is_restoring_ = false;
    ExpectWrites(4);
    for (const int i : all_) ExpectRead(i);
  }

  void ExpectRead(int at) {
    checked_.erase(at);
    Expect("a read succeeds", [&, count = promised_.size()] {
      if (checked_.contains(at) && checked_[at] >= count) return true;
      if (NodeOf(at) != nullptr) Read(at);
      return false;
    });
  }

  // Afterwards every disk has the promised writes, and knows that they are committed.
  void Settle() {
    are_clients_on_ = false;
    RunFor(absl::Milliseconds(1'100));
    for (const int i : all_) ExpectRead(i);
    RunFor(absl::Seconds(4));
  }

  // ---- Machines ----

  void Stop(int index) {
    quorum_.At(index).stays_down = true;
    quorum_.Kill(index, absl::ZeroDuration());
    applications_.erase(index);
  }
  void StopAll() {
    for (const int i : all_) Stop(i);
    // A message that is still on its way would show a living quorum, and so refuse a restore. The network repeats
    // messages up to two minutes late.
    RunFor(absl::Seconds(125));
  }
  void Start(int index) {
    quorum_.At(index).stays_down = false;
    quorum_.Kill(index, UpTo(OneIn(4) ? 600 : 5));
  }
  void StartAll() {
    for (const int i : all_) Start(i);
  }
  void Wipe(int index) {
    quorum_.ReplaceDisk(index, SimDisk());
    Count(FaultKind::kReplaceDisk);
  }
  void Remove(int index, const std::string& folder) {
    Must(quorum::RemoveTree(&FilesOf(index), folder));
    Must(FilesOf(index).SyncDirectory("/"));
  }
  void CutPowerAtTimes() {
    for (uint64_t left = random_.Below(5); left > 0; --left) {
      RunFor(UpTo(OneIn(2) ? 30 : 500));
      quorum_.Kill(Anyone(), UpTo(300));
      Count(FaultKind::kPowerLoss);
    }
  }

  std::vector<std::string> SnapshotsOf(int index) {
    std::vector<std::string> names = FilesOf(index).List("/data").value_or(std::vector<std::string>());
    std::erase_if(names, [](const std::string& name) { return !storage::ParseSnapshotName(name).has_value(); });
    return names;
  }

  void TakeSnapshots() {
    const auto open = std::make_shared<int>(0);
    for (const int i : all_) {
      if (NodeOf(i) == nullptr) continue;
      ++*open;
      NodeOf(i)->TakeSnapshot([open](const absl::StatusOr<LogPosition>&) { --*open; });
    }
    Expect("the snapshots end", [&] { return *open == 0; });
  }

  std::map<int, SimDisk> StopAndCopyDisks() {
    StopAll();
    std::map<int, SimDisk> disks;
    for (const int i : all_) disks[i] = FilesOf(i).SaveDisk();
    Count(FaultKind::kRollBack);
    return disks;
  }

  // ---- Episodes ----

  void Import() {
    StopAll();
    promised_ = {kImported};
    is_importing_ = true;
    FoundWithExistingState();
    is_importing_ = false;
  }

  // "Start from existing data" in the manual.
  void FoundWithExistingState() {
    founder_ = 0;
    quorum_.At(0).listed = 1;
    Start(0);
    CutPowerAtTimes();
    Expect("the founder is ready", [&] { return IsReady(0); });
    founder_.reset();
    quorum_.At(0).listed.reset();
    StartAll();
  }

  void LoseState() {
    if (all_.size() < 3) return;
    const int victim = OneIn(2) ? 0 : Anyone();
    Stop(victim);
    if (has_database_) Remove(victim, "/database");
    for (const std::string& name : has_database_ ? std::vector<std::string>() : SnapshotsOf(victim)) {
      FilesOf(victim).FlipBit("/data/" + name, random_.Below(8 * FilesOf(victim).Contents("/data/" + name).size()));
    }
    Count(FaultKind::kBitFlip);
    Start(victim);
    CutPowerAtTimes();
  }

  void BackUpAndRestore() {
    const Writes before = promised_;
    const std::map<std::string, std::string> backup = BackUp();
    RunFor(UpTo(500));
    StopAll();
    promised_ = before;
    epoch_floor_ = newest_epoch_;
    const int chosen = Anyone();
    for (const int i : all_) {
      Wipe(i);
      if (i == chosen || OneIn(3)) Prepare(i, backup);
    }
    is_restoring_ = true;
    StartAll();
    if (OneIn(2)) {
      const auto leads = [&](int i) {
        return NodeOf(i) != nullptr && NodeOf(i)->Describe().role == ReplicaRole::kLeader;
      };
      Expect("a member leads", [&] { return std::ranges::any_of(all_, leads); });
      for (const int i : all_) {
        if (!leads(i)) quorum_.Kill(i, UpTo(3'000));
      }
    }
    CutPowerAtTimes();
  }

  std::map<std::string, std::string> BackUp() {
    std::map<std::string, std::string> backup;
    Expect("a backup succeeds", [&] {
      const int at = Anyone();
      if (NodeOf(at) == nullptr) return false;
      Remove(at, "/backup");
      const auto result = std::make_shared<std::optional<absl::Status>>();
      NodeOf(at)->Backup("/backup", absl::Seconds(5), [result](const auto& taken) { *result = taken.status(); });
      if (OneIn(2)) {
        RunFor(UpTo(10));
        quorum_.Kill(at, UpTo(100));
      }
      Expect("the backup ends", [&] { return result->has_value(); });
      // An interrupted backup that passes the check must be as good as any.
      const absl::Status verified = VerifyBackup("/backup", &FilesOf(at)).status();
      if (*result == absl::OkStatus()) Must(verified);
      if (!verified.ok()) return false;
      for (const char* name : {"manifest", "state"})
        backup[name] = FilesOf(at).Contents(storage::JoinPath("/backup", name));
      return true;
    });
    return backup;
  }

  void Prepare(int index, const std::map<std::string, std::string>& backup) {
    SimFileSystem& files = FilesOf(index);
    Must(files.CreateDirectories("/backup"));
    for (const auto& [name, bytes] : backup) Must(storage::ReplaceFile(&files, "/backup", name, bytes));
    Must(files.SyncDirectory("/"));
    const RestoreOptions options{.path = "/data", .files = &files};
    files.CrashAtCall(1 + random_.Below(100), CrashMoment::kAfter);
    const bool is_done = Restore("/backup", options).ok();
    files.DisarmCrash();
    files.Crash();
    files.Restart(Survival::kRandom);
    if (!is_done) Must(Restore("/backup", options).status());
  }

  // A raw copy of all directories. Each run from it gives the same position to its first session.
  void RevertAll() {
    const std::map<int, SimDisk> disks = StopAndCopyDisks();
    const Writes before = promised_;
    for (Client& newcomer : clients_) {
      StopAll();
      for (const int i : all_) quorum_.ReplaceDisk(i, disks.at(i));
      promised_ = before;
      for (Client& client : clients_) client.waits = true;
      newcomer = {};
      StartAll();
      ExpectWrites(&newcomer == &clients_.front() ? 1 : 3);
    }
    clients_.front().waits = false;
  }

  // The member that wasn't reverted must keep its newer writes, so that a recovery can bring them back.
  void RevertMajority() {
    if (all_.size() < 3) return;
    Settle();
    const std::map<int, SimDisk> disks = StopAndCopyDisks();
    Writes other_side = promised_;
    StartAll();
    ExpectService();
    Settle();
    StopAll();
    promised_.swap(other_side);
    const int newer = Anyone();
    for (const int i : all_) {
      quorum_.At(i).may_halt = true;
      if (i == newer) continue;
      quorum_.ReplaceDisk(i, disks.at(i));
      Start(i);
    }
    are_clients_on_ = true;
    ExpectWrites(other_side.size() - promised_.size() + 3);
    // A later epoch leaves no trace of the conflict in the trimmed log.
    for (const int i : all_) quorum_.Kill(i, UpTo(5));
    for (int round = 0; round < 2; ++round) {
      ExpectWrites(1);
      TakeSnapshots();
    }
    CutPowerAtTimes();
    are_clients_on_ = false;
    RunFor(absl::Milliseconds(1'100));
    Start(newer);
    RunFor(absl::Seconds(2));
    StopAll();
    promised_ = other_side;
    for (const int i : all_) quorum_.At(i).may_halt = false;
    Recover({newer});
  }

  // The operator first starts all members as usual, and reads the manual when nothing happens.
  void KeepOneDatabase() {
    if (!has_database_) return;
    Settle();
    TakeSnapshots();
    StopAll();
    for (const int i : all_) i == 0 ? Remove(i, "/data") : Wipe(i);
    are_clients_on_ = true;
    StartAll();
    RunFor(absl::Seconds(2));
    StopAll();
    FoundWithExistingState();
  }

  void LoseMajority() {
    Settle();
    if (OneIn(2)) TakeSnapshots();
    StopAll();
    std::vector<int> survivors = {0};
    if (all_.size() > 1) survivors.push_back(1);
    Recover(survivors);
  }

  void Recover(const std::vector<int>& survivors) {
    std::pair<LogPosition, int> best;
    for (const int i : survivors) {
      best = std::max(best, {InspectQuorumDirectory(quorum_.StorageOf(i)).value_or(StoredQuorum()).log_end, i});
    }
    const absl::StatusOr<Epoch> epoch = FormNewQuorum(quorum_.StorageOf(best.second), random_);
    if (!epoch.ok()) return Must(epoch.status());
    for (const int i : all_) {
      if (i == best.second) continue;
      std::ranges::count(survivors, i) == 0 ? Wipe(i) : Must(RejoinQuorum(quorum_.StorageOf(i), *epoch).status());
    }
    StartAll();
    CutPowerAtTimes();
  }

  RunHooks hooks_;
  Scheduler scheduler_;
  Xoshiro random_;
  const Deployment deployment_;
  const bool has_database_ = !OneIn(3);
  std::vector<int> all_;
  RunResult result_;
  std::array<Client, 2> clients_;
  bool are_clients_on_ = true;
  std::map<int, Application> applications_;
  Writes promised_;                // every read must show them
  std::map<int, size_t> checked_;  // how many of them each member's last read has shown
  std::optional<int> founder_;     // it has existing_state
  bool is_importing_ = false;
  bool is_restoring_ = false;
  Epoch newest_epoch_;
  Epoch epoch_floor_;
  SupervisedQuorum quorum_;  // last: its processes complete their calls when they end
};

}  // namespace

RunResult RunRestores(uint64_t seed, const RunOptions& options) { return Restores(seed, options).Go(); }

}  // namespace quorate::testing::simulator
