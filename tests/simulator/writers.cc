#include "simulator/writers.h"

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "quorate/status.h"
#include "service/member/queries.h"
#include "simulator/remote_callers.h"
#include "simulator/service_callers.h"
#include "simulator/supervised_quorum.h"
#include "simulator/timer_ledger.h"
#include "testing/simulator/hooks.h"
#include "testing/simulator/simulated_database.h"

namespace quorate::testing::simulator {
namespace {

constexpr int kFaultsPerWritersRun = 4;
constexpr int kRemoteClients = 3;  // one of each RemoteCallers::Kind
constexpr absl::Duration kWritersRecoveryMax = absl::Seconds(90);

Deployment DrawWritersDeployment(Random& random) {
  Deployment deployment{.voters = random.Below(4) == 0 ? 5 : 3, .founding = Founding::kAll};
  if (random.Below(2) == 0) deployment.snapshot_log_bytes = 1024u << random.Below(4);
  deployment.network.delay = absl::Microseconds(100 << random.Below(8));
  deployment.network.reorder = random.Below(2) == 0;
  if (random.Below(2) == 0) deployment.network.loss_permille = 20;
  if (random.Below(2) == 0) deployment.network.duplicate_permille = 40;
  deployment.latencies.disk = absl::Microseconds(100 << random.Below(7));
  return deployment;
}

// Counts the records. A write's result is thus its place in the one order, and the history needs no search.
class PlaceCounter final : public StateMachine {
 public:
  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) {
      on_record(++count, record);
      if (record.result != nullptr) *record.result = absl::StrCat(count);
    }
    return absl::OkStatus();
  }
  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override {
    return std::make_unique<OneRecord>(absl::StrCat(count));
  }
  absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition /*position*/) override {
    const auto record = records.Next();
    if (!record.ok()) return record.status();
    return absl::SimpleAtoi(record->value_or(""), &count) ? records.Next().status() : absl::DataLossError("no count");
  }
  absl::StatusOr<DeferredAnswer> CaptureDigestForComparison() override {
    return [view = count] { return absl::StrCat(view); };
  }

  size_t count = 0;
  std::function<void(size_t place, const CommittedRecord&)> on_record;
};

class WritersRun {
 public:
  WritersRun(uint64_t seed, const RunOptions& options, bool coordinates)
      : coordinates_(coordinates),
        has_databases_(coordinates && seed % 2 == 0),
        defers_(coordinates && seed % 3 == 0),
        hooks_(seed, /*buggify=*/false, options.mutant),
        scheduler_(seed * 41),
        random_(seed * 41 + 1),
        deployment_(DrawWritersDeployment(random_)),
        quorum_(&scheduler_, seed, deployment_, options) {}

  // The databases end after their members, and before the disks on which they have files.
  ~WritersRun() {
    clients_.clear();
    for (int i = 0; i < all_; ++i) quorum_.Kill(i, absl::ZeroDuration());
    databases_.clear();
  }

  RunResult Go() {
    const Instant began = scheduler_.now();
    const bool sessions_expire = Below(4) == 0;
    // ServiceCallers use a session only some time after its opening, and two places wouldn't keep it so long.
    const uint32_t sessions_max = !sessions_expire ? QuorumOptions().sessions_max : coordinates_ ? 6 : 2;
    if (coordinates_) BeginService(sessions_expire);
    quorum_.At(1 + Below(all_ - 1)).machine.JumpWall((Below(3) - 1) * absl::Hours(24 * 1'000));
    for (int i = 0; i < all_; ++i) Prepare(i, sessions_max);
    remote_.query = [this](int index) { return absl::StrCat(counters_[index].count); };
    for (int i = 0; i < kRemoteClients; ++i) RenewClient(i);
    Call();
    CallRemotely();
    ExpectAllToServe();
    for (int n = 0; n < kFaultsPerWritersRun && Fine(); ++n) Disturb();
    quorum_.network().Heal();
    ExpectAllToServe();
    clients_served_.clear();
    Expect("every client writes", [&] { return std::ssize(clients_served_) == kRemoteClients; });
    if (coordinates_) ExpectService();
    ExpectEqualDigests();
    EndCalls();
    if (coordinates_) ExpectTimersToOutlastLeader();
    result_.violation = quorum_.violation();
    result_.trace_hash = scheduler_.trace().value();
    result_.events = scheduler_.events();
    result_.simulated = scheduler_.now() - began;
    result_.network = quorum_.network().counters();
    result_.marks.insert(hooks_.marks().begin(), hooks_.marks().end());
    result_.mutant_was_reached = hooks_.mutant_was_reached();
    return result_;
  }

 private:
  [[nodiscard]] bool Fine() const { return !quorum_.violation().has_value(); }
  int Below(int bound) { return static_cast<int>(random_.Below(static_cast<uint64_t>(bound))); }
  absl::Duration UpTo(int milliseconds) { return absl::Microseconds(1 + Below(milliseconds * 1'000)); }
  void Count(FaultKind kind) { ++result_.faults[static_cast<size_t>(kind)]; }
  QuorumNode* Running(int index) { return quorum_.At(index).machine.paused() ? nullptr : quorum_.At(index).node.get(); }
  template <typename... Parts>
  void Require(bool holds, const Parts&... parts) {
    if (!holds) quorum_.Fail("I-110", absl::StrCat(parts...));
  }

  void Prepare(int index, uint32_t sessions_max) {
    PlaceCounter& counter = counters_[index];
    counter.on_record = [this](size_t place, const CommittedRecord& record) { CheckRecord(place, record); };
    quorum_.At(index).adjust = [this, index, &counter, sessions_max](QuorumOptions& options,
                                                                     QuorumDependencies& dependencies) {
      counter.count = 0;
      dependencies.state_machine = &counter;
      if (coordinates_) AddTimers(index, dependencies);
      options.sessions_max = sessions_max;
      // With the small credit, the longest links carry no more than the callers write, so nobody could catch up.
      if (deployment_.network.delay > absl::Milliseconds(10)) options.fetch_credit_bytes *= 4;
      // Leaders of different versions may disagree about a record, so one attempt can pass and the next fail.
      options.validate = [this](absl::string_view record) {
        return record == "bad" || Below(12) == 0 ? absl::InvalidArgumentError("bad") : absl::OkStatus();
      };
      if (!defers_) options.digest = [&counter] { return absl::StrCat(counter.count); };
    };
    quorum_.Start(index);
  }

  void RunFor(absl::Duration span) {
    const Instant end = scheduler_.now() + span;
    while (Fine() && scheduler_.RunNext(end)) {
    }
  }

  void Expect(absl::string_view what, absl::FunctionRef<bool()> condition, const std::string& invariant = "I-110") {
    const Instant end = scheduler_.now() + kWritersRecoveryMax;
    for (; Fine() && scheduler_.now() < end; RunFor(absl::Milliseconds(50))) {
      if (condition()) return;
    }
    quorum_.Fail(invariant, absl::StrCat("the run waits in vain until ", what));
  }

  // ---- Clients ----

  void Call() {
    scheduler_.After(UpTo(120), EventKind::kClient, Scheduler::kNobody, [this] { Call(); });
    const int index = Below(all_);
    for (int left = 1 + Below(5); left > 0 && is_calling_ && Running(index) != nullptr; --left) {
      ++open_calls_;
      ++result_.calls;
      Below(3) == 0 ? Read(index) : Write(index);
    }
  }

  void RenewClient(int index) { clients_[index] = remote_.MakeClient(static_cast<RemoteCallers::Kind>(index)); }

  void CallRemotely() {
    scheduler_.After(UpTo(160), EventKind::kClient, Scheduler::kNobody, [this] { CallRemotely(); });
    const int index = Below(kRemoteClients);
    if (Below(40) == 0) RenewClient(index);
    ProposalClient& client = *clients_[index];
    const bool is_by_key = static_cast<RemoteCallers::Kind>(index) == RemoteCallers::Kind::kByKey;
    for (int left = 1 + Below(8); left > 0 && is_calling_; --left) {
      ++open_calls_;
      ++result_.calls;
      const absl::Duration timeout = DrawTimeout();
      if (Below(5) == 0) {
        const auto done = [this, floor = seen_](const absl::StatusOr<ReadAnswer>& read) {
          EndRead(floor, read.ok() ? std::optional<size_t>(std::stoul(read->answer)) : std::nullopt);
        };
        is_by_key ? client.ReadByKey("key", "count", timeout, done) : client.Read("count", timeout, done);
        continue;
      }
      const std::string record = DrawRecord();
      const auto done = [this, index, record, floor = seen_,
                         due = scheduler_.now() + timeout](const absl::StatusOr<std::string>& written) {
        Require(scheduler_.now() - due < absl::Milliseconds(100), "write ", record, " outlasts its deadline");
        EndWrite(record, floor, written);
        if (written.ok()) clients_served_.insert(index);
      };
      is_by_key ? client.WriteByKey("key", record, {timeout}, done) : client.Write(record, {timeout}, done);
    }
  }

  std::string DrawRecord() { return Below(20) == 0 ? "bad" : absl::StrCat(result_.calls); }
  absl::Duration DrawTimeout() { return UpTo(Below(4) == 0 ? 100 : 5'000); }

  void Write(int index) {
    const std::string record = DrawRecord();
    const Proposal proposal{.records = {record}, .timeout = DrawTimeout()};
    Running(index)->Write(proposal, [this, index, record, floor = seen_](const absl::StatusOr<Proposed>& written) {
      if (!written.ok()) return EndWrite(record, floor, written.status());
      EndWrite(record, floor, absl::StrJoin(written->results, ","));
      Require(counters_[index].count >= PlaceOf(record), "write ", record, " returns before node ", index,
              " has applied it");
      have_written_.insert(index);
    });
  }

  void Read(int index) {
    if (defers_) return ReadBesideApply(index);
    Running(index)->ReadBarrier(UpTo(3'000), [this, index, floor = seen_](const absl::StatusOr<Offset>& barrier) {
      EndRead(floor, barrier.ok() ? std::optional(counters_[index].count) : std::nullopt);
    });
  }

  void ReadBesideApply(int index) {
    const absl::Duration timeout = DrawTimeout();
    Clock* const clock = quorum_.At(index).machine.clock();
    const auto ask = [this, index]() -> DeferredAnswer {
      return [view = counters_[index].count] { return absl::StrCat(view); };
    };
    const auto done = [this, floor = seen_](Offset, const absl::StatusOr<std::string>& answer) {
      if (answer.ok()) ++result_.marks["deferred answer"];
      EndRead(floor, answer.ok() ? std::optional<size_t>(std::stoul(*answer)) : std::nullopt);
    };
    const auto use_node = [this, index](absl::FunctionRef<void(QuorumNode&)> use) {
      QuorumNode* const node = quorum_.At(index).node.get();
      if (node != nullptr) use(*node);
      return node != nullptr;
    };
    service::RunQuery(*Running(index), {timeout, nullptr, ask, done, {clock, clock->Now() + timeout, use_node}});
  }

  void EndCalls() {
    is_calling_ = false;
    Expect("every call has ended", [&] { return open_calls_ == 0 && (!coordinates_ || service_->open_calls() == 0); });
  }

  // ---- The history. `floor` is the highest place that a call had seen when this one began. ----

  size_t PlaceOf(const std::string& record) { return places_.contains(record) ? places_[record] : 0; }

  void EndWrite(const std::string& record, size_t floor, const absl::StatusOr<std::string>& written) {
    --open_calls_;
    const size_t place = PlaceOf(record);
    if (!written.ok()) {
      if (OutcomeOf(written.status()) == Outcome::kUnknown) return;
      refused_.insert(record);
      return Require(place == 0, "write ", record, " is applied, and its caller hears: ", written.status().message());
    }
    ++result_.succeeded;
    Require(place > floor && *written == absl::StrCat(place), "write ", record, " began after place ", floor,
            ", has place ", place, ", and returns ", *written);
    seen_ = std::max(seen_, place);
  }

  void EndRead(size_t floor, std::optional<size_t> count) {
    --open_calls_;
    if (!count.has_value()) return;
    ++result_.succeeded;
    Require(*count >= floor, "a read began after place ", floor, ", and sees ", *count);
    seen_ = std::max(seen_, *count);
  }

  void CheckRecord(size_t place, const CommittedRecord& record) {
    const std::string data(record.data);
    const auto [known, is_new] = places_.try_emplace(data, place);
    Require(known->second == place, "write ", data, " is applied at places ", known->second, " and ", place);
    Require(!is_new || place == places_.size(), "two writes have place ", place);
    Require(!refused_.contains(data), "write ", data, " was refused, and is applied");
    if (!Fine()) return;
    if (is_new) times_.push_back(record.time);
    const absl::Time true_time = quorum_.At(0).machine.clock()->WallNow();
    if (record.time != times_[place] || record.time < times_[place - 1] || record.time > true_time + absl::Seconds(1)) {
      quorum_.Fail("I-111",
                   absl::StrCat("write ", data, " has the time ", absl::ToUnixMillis(record.time), " after ",
                                absl::ToUnixMillis(times_[place - 1]), ", at ", absl::ToUnixMillis(true_time)));
    }
  }

  // ---- Faults ----

  int Victim() {
    for (int i = Below(2) * all_; i < all_; ++i) {
      if (Running(i) != nullptr && Running(i)->Describe().role == ReplicaRole::kLeader) return i;
    }
    return Below(all_);
  }

  void Kill(int index) {
    quorum_.Kill(index, UpTo(700));
    Count(FaultKind::kPowerLoss);
  }

  void Freeze(int index) {
    quorum_.At(index).machine.Pause();
    RunFor(UpTo(1'500));
    quorum_.At(index).machine.Resume();
    quorum_.network().Resumed(index);
    Count(FaultKind::kPause);
  }

  void CutOff(int index) {
    const int ways = 1 + Below(3);
    for (const bool cut : {true, false}) {
      for (int other = 0; other < all_; ++other) {
        quorum_.network().Cut(index, other, cut && (ways & 1) != 0);
        quorum_.network().Cut(other, index, cut && (ways & 2) != 0);
      }
      remote_.cut_off = cut && Below(2) == 0 ? index : -1;
      if (cut) RunFor(UpTo(1'500));
    }
    Count(FaultKind::kIsolate);
  }

  void Wipe(int index) {
    Kill(index);
    quorum_.ReplaceDisk(index, SimDisk());
    Count(FaultKind::kReplaceDisk);
  }

  void RestartWithout(int down) {
    ExpectAllToServe();
    quorum_.At(down).stays_down = true;
    for (int i = 0; i < all_; ++i) Kill(i);
    have_written_.clear();
    Expect("all members but one write", [&] { return std::ssize(have_written_) == all_ - 1; });
    quorum_.At(down).stays_down = false;
    quorum_.Start(down);
  }

  // Another member than the caller dies meanwhile.
  void SetVoters(const std::vector<Voter>& voters) {
    const int caller = Below(all_);
    Expect("the caller runs", [&] { return Running(caller) != nullptr; });
    if (!Fine()) return;
    const auto result = std::make_shared<std::optional<absl::Status>>();
    Running(caller)->SetVoters(voters, {.timeout = absl::Seconds(60)},
                               [result](const absl::Status& set) { *result = set; });
    RunFor(UpTo(100));
    if (const int victim = Victim(); victim != caller) Kill(victim);
    Expect("SetVoters returns", [&] { return result->has_value(); });
    if (Fine()) Require((*result)->ok(), "SetVoters fails: ", (*result)->message());
  }

  void RetireAndRecall(int retired) {
    ExpectAllToServe();
    if (!Fine()) return;
    std::vector<Voter> voters;
    for (const ReplicaStatus& voter : Running(0)->Describe().voters)
      voters.push_back({{voter.key.id}, voter.endpoints});
    std::vector<Voter> fewer = voters;
    fewer.erase(fewer.begin() + retired);
    SetVoters(fewer);
    Count(FaultKind::kRemoveVoter);
    if (Below(2) == 0) Wipe(retired);
    RunFor(UpTo(2'000));
    have_written_.clear();
    Expect("the retired member writes as an observer",
           [&] { return have_written_.contains(retired) && !Running(retired)->Describe().is_voter; });
    SetVoters(voters);
    Count(FaultKind::kAddVoter);
  }

  // The next fault may meet its digests between their views and their readers.
  void BeginComparison() {
    QuorumNode* const node = Running(Below(all_));
    if (node == nullptr) return;
    node->CompareReplicas(absl::Seconds(2), [this](const absl::StatusOr<ReplicaComparison>& compared) {
      if (compared.ok()) Require(compared->Differing().empty(), compared->ToString());
    });
  }

  void Disturb() {
    if (defers_) BeginComparison();
    RunFor(UpTo(500));
    switch (Below(8)) {
      case 0:
        return Freeze(Victim());
      case 1:
      case 2:
        return CutOff(Victim());
      case 3:
        ExpectAllToServe();
        return Wipe(Victim());
      case 4:
        return RestartWithout(Below(all_));
      case 5:
        return RetireAndRecall(Victim());
      default:
        return Kill(Victim());
    }
  }

  // ---- Liveness ----

  void ExpectAllToServe() {
    have_written_.clear();
    Expect("every member votes and writes", [&] {
      if (std::ssize(have_written_) < all_) return false;
      for (int i = 0; i < all_; ++i) {
        const QuorumDescription member = Running(i)->Describe();
        if (!member.not_ready.empty() || std::ssize(member.voters) != all_ || member.level != kQuorumLevelMax)
          return false;
      }
      return true;
    });
  }

  void ExpectEqualDigests() {
    const auto agree = std::make_shared<bool>(false);
    Expect("all members have one digest", [&] {
      if (*agree || agree.use_count() > 1) return *agree;
      Running(Below(all_))
          ->CompareReplicas(absl::Seconds(5), [this, agree](const absl::StatusOr<ReplicaComparison>& compared) {
            if (!compared.ok()) return;
            Require(compared->Differing().empty(), compared->ToString());
            *agree = compared->AllAgree();
          });
      return false;
    });
  }

  // ---- Coordination ----

  void AddTimers(int index, QuorumDependencies& dependencies) {
    databases_.erase(index);
    timed_[index] = timers_.Wrap(&counters_[index], NodeId(index));
    dependencies.state_machine = has_databases_ ? nullptr : timed_[index].get();
    if (!has_databases_) return;
    dependencies.files = &quorum_.At(index).files;
    const auto no_offset = [] { return Offset(); };
    auto& database =
        databases_.try_emplace(index, timed_[index].get(), dependencies.files, "/database", no_offset).first->second;
    database.database_digest = [this, index] { return timed_[index]->CaptureDigestForComparison(); };
    dependencies.disk_state_machine = &database;
    dependencies.checkpoint_directory = "/checkpoints";
  }

  void BeginService(bool sessions_expire) {
    service_.emplace(&timers_, random_.Next(), sessions_expire,
                     ServiceCallers::Hooks{std::bind_front(&SupervisedQuorum::Fail, &quorum_),
                                           [this](const std::string& what) { ++result_.marks[what]; }});
    CallService();
  }

  void CallService() {
    scheduler_.After(UpTo(50), EventKind::kClient, Scheduler::kNobody, [this] { CallService(); });
    const int index = Below(all_);
    if (is_calling_ && Running(index) != nullptr) service_->Call(NodeId(index), *Running(index));
  }

  void ExpectService() {
    service_->ForgetSuccesses();
    Expect("a fenced and a numbered write succeed", [&] { return service_->HaveSucceeded(); });
  }

  // Any write would make the leader ask for its timers again, so only a quiet quorum shows one that is lost.
  void ExpectTimersToOutlastLeader() {
    RunFor(absl::Seconds(1));
    if (!Fine()) return;
    const int leader = timers_.LastLeader().value();
    const int way = Below(5);
    if (way == 0) Kill(leader);
    if (way == 1) Freeze(leader);
    if (way == 2) Running(leader)->TransferLeadership(std::nullopt, absl::Seconds(5), nullptr);
    for (int i = 0; i < all_ && way == 3; ++i) Kill(i);
    Expect(
        "the timers fire", [&] { return timers_.HasFiredAll(); }, "I-114");
    RunFor(absl::Seconds(2));  // ticks that go on show here
  }

  const bool coordinates_;
  const bool has_databases_;
  const bool defers_;  // reads and digests run beside Apply
  RunHooks hooks_;
  Scheduler scheduler_;
  Xoshiro random_;
  const Deployment deployment_;
  const int all_ = deployment_.voters;
  RunResult result_;
  std::map<int, PlaceCounter> counters_;
  TimerLedger timers_{{.now = [this] { return scheduler_.now(); },
                       .fail = [this](const std::string& what) { quorum_.Fail("I-114", what); },
                       .count = [this](const std::string& what) { ++result_.marks[what]; }}};
  std::map<int, std::unique_ptr<StateMachine>> timed_;
  std::map<int, SimulatedDatabase> databases_;
  std::optional<ServiceCallers> service_;
  std::map<std::string, size_t> places_;
  std::vector<absl::Time> times_ = {absl::InfinitePast()};  // by place
  std::set<std::string> refused_ = {"bad"};
  size_t seen_ = 0;  // the highest place that a completed call has seen
  std::set<int> have_written_;
  int open_calls_ = 0;
  bool is_calling_ = true;
  std::set<int> clients_served_;
  RemoteCallers remote_{&scheduler_, &quorum_, deployment_, Xoshiro(random_.Next())};
  // These two are last, because they complete their calls when they end.
  SupervisedQuorum quorum_;
  std::map<int, std::unique_ptr<ProposalClient>> clients_;
};

}  // namespace

RunResult RunWriters(uint64_t seed, const RunOptions& options) {
  return WritersRun(seed, options, /*coordinates=*/false).Go();
}

RunResult RunCoordination(uint64_t seed, const RunOptions& options) {
  return WritersRun(seed, options, /*coordinates=*/true).Go();
}

}  // namespace quorate::testing::simulator
