#include "failover.h"

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <map>
#include <memory>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "member_trace.h"
#include "quorate/system.h"
#include "sim_world.h"

namespace quorate::bench {
namespace {

// A fault without a duration ends after so long.
constexpr absl::Duration kTrialLimit = absl::Seconds(45);

// What was said since a fault began.
struct Story {
  struct Role {
    int member;
    std::string role;
    int32_t epoch;
    int64_t nanos;
  };
  std::vector<Role> roles;
  std::map<int, std::map<int32_t, int64_t>> leader_known;  // member -> epoch -> when
  std::map<int, std::map<int32_t, int64_t>> applied;
  std::map<int32_t, std::pair<int, int64_t>> acked;  // epoch -> by whom, when; of a peer, its election
  int64_t began = 0;
  bool obeyed = false;  // `began` is the leader's own word
  int64_t call_ended = 0;
  int64_t replaced = 0;  // when we learned that the failover is complete; 0: not yet
  bool served = false;   // a call that began after that has succeeded
  absl::Duration longest_call;
  int64_t longest_call_ended = 0;
};

class Failovers {
 public:
  explicit Failovers(const FailoverOptions& options)
      : options_(options),
        members_(options.cluster.voters),
        is_peer_(options.cluster.system != System::kQuorate),
        has_caller_(options.cluster.caller != CallerKind::kNone),
        watched_(options.cluster, [this](const Line& line) { Listen(line); }) {}
  absl::StatusOr<FailoverResult> Run();

 private:
  // Until all agree on a leader, in whose process the caller isn't.
  absl::Status Settle();
  absl::Status Trial(int leader);
  absl::Status Inject(int leader);
  void SetFault(int leader, bool on);
  absl::Status LetFaultLast();
  void Listen(const Line& line);
  // The epoch in which everything that a trial waits for has happened; 0: not yet.
  [[nodiscard]] int32_t Finished() const;
  void Record(int32_t epoch);
  void Add(Samples& samples, int64_t nanos) const;
  absl::Status Recover(int leader);

  const FailoverOptions& options_;
  const int members_;
  const bool is_peer_;
  const bool has_caller_;
  WatchedCluster watched_;
  FailoverResult result_;
  bool in_trial_ = false;
  Story story_;
  std::set<int> in_reach_;  // of the trial: who is to know the new leader
  int32_t epoch_ = 0;       // when the fault began
  absl::Duration silence_;
  int caller_ = 0;  // the follower that calls; 0: none
};

absl::Status Failovers::Settle() {
  absl::Status status = watched_.cluster().CompareClocks();
  while (status.ok()) {
    if (options_.cluster.caller == CallerKind::kFollower && (caller_ == 0 || caller_ == watched_.leader())) {
      if (caller_ != 0) status = watched_.Rest(caller_, 1);
      caller_ = watched_.leader() % members_ + 1;
      watched_.cluster().Tell(caller_, "call");
    }
    if (status.ok()) status = watched_.Listen(options_.settle * (0.5 + Uniform(*SystemRandom())));
    if (status.ok()) status = watched_.AwaitLeader();
    if (caller_ != watched_.leader()) break;
  }
  return status;
}

void Failovers::SetFault(int leader, bool on) {
  Cluster& cluster = watched_.cluster();
  const MemberSettings& usual = options_.cluster.member;
  switch (options_.fault) {
    case Fault::kKill:
      if (on) cluster.Signal(leader, SIGKILL);
      break;
    case Fault::kHang:
    case Fault::kPauses:
      cluster.Signal(leader, on ? SIGSTOP : SIGCONT);
      break;
    case Fault::kCut:
    case Fault::kDeaf:
    case Fault::kMute:
    case Fault::kMtuHole:
      // Without real packets there is only the cut, which the member makes itself.
      story_.obeyed |= cluster.network().SetFault(leader, on ? KindOf(options_.fault).link : LinkFault::kNone);
      if (options_.cluster.link_kind != LinkKind::kPackets) cluster.Tell(leader, on ? "cut" : "heal");
      break;
    case Fault::kDiskStall:
      cluster.Tell(leader, on ? "stall" : "unstall");
      break;
    case Fault::kSlowDisk:
      cluster.Tell(leader, absl::StrCat("sync ", usual.sync_ms + (on ? options_.slow_ms : 0)));
      break;
    case Fault::kSlowApply:
      cluster.Tell(leader, absl::StrCat("apply ", usual.apply_ms + (on ? options_.slow_ms : 0)));
      break;
    case Fault::kStop:
    case Fault::kTransfer:
      if (on) cluster.Tell(leader, NameOf(options_.fault));
      break;
  }
}

absl::Status Failovers::Inject(int leader) {
  story_ = Story();
  in_trial_ = true;
  epoch_ = watched_.epoch();
  silence_ = watched_.silence();
  in_reach_.clear();
  for (int id = 1; id <= members_; ++id) {
    if (id != leader || options_.fault == Fault::kTransfer || members_ == 1) in_reach_.insert(id);
  }
  story_.began = SystemClock()->Now().nanos();  // a command says itself when it was obeyed
  if (options_.cluster.member.log)
    absl::FPrintF(stderr, "%d %s node %d\n", story_.began, NameOf(options_.fault), leader);
  SetFault(leader, true);
  return watched_.Await("the fault to begin", [this] { return story_.obeyed; });
}

absl::Status Failovers::LetFaultLast() {
  const auto lasted = [this] { return absl::Nanoseconds(NowNanos() - story_.began); };
  if (options_.duration.has_value()) return watched_.Listen(*options_.duration - lasted());
  // Nobody takes over: how long until it serves again?
  if (members_ == 1) return absl::OkStatus();
  const absl::Duration fetch = TimeoutsOf(options_.cluster.member).fetch;
  const bool is_pause = options_.fault == Fault::kPauses;
  absl::Status heard = watched_.Listen(std::max(kTrialLimit, 10 * fetch),
                                       [&] { return has_caller_ && !is_pause ? story_.served : story_.replaced != 0; });
  if (!heard.ok() || is_pause || is_peer_ || !IsSilent(options_.fault)) return heard;
  // A leader that returns within the fetch timeout was a false alarm. That timeout grows with the distance, but not
  // beyond twice a failover's time.
  return watched_.Listen(std::max(1.25 * fetch, 2 * absl::Nanoseconds(story_.replaced - story_.began)) - lasted());
}

void Failovers::Listen(const Line& line) {
  if (line.kind() == "failed") ++result_.failures[line.words[1]];
  if (!in_trial_) return;
  if (line.kind() == "role") {
    story_.roles.push_back({line.member, line.words[1], line.number(2), line.nanos});
    if (is_peer_ && line.words[1] == "leader") story_.acked.try_emplace(line.number(2), line.member, line.nanos);
  } else if (line.kind() == "leader") {
    story_.leader_known[line.member].try_emplace(line.number(1), line.nanos);
  } else if (line.kind() == "applied") {
    story_.applied[line.member].try_emplace(line.number(1), line.nanos);
  } else if (line.kind() == "acked") {
    story_.acked.try_emplace(line.number(1), line.member, line.nanos);
  } else if (line.kind() == "did" && !story_.obeyed) {
    story_.obeyed = true;
    story_.began = line.nanos;
  } else if (line.kind() == "ended") {
    story_.call_ended = line.nanos;
  } else if (line.kind() == "call" && !story_.served) {
    if (line.span(1) > story_.longest_call) story_.longest_call_ended = line.nanos;
    story_.longest_call = std::max(story_.longest_call, line.span(1));
    story_.served = story_.replaced != 0 && absl::Nanoseconds(line.nanos - story_.replaced) >= line.span(1);
  }
  if (story_.replaced != 0 || !story_.obeyed) return;
  if (const int32_t epoch = Finished(); epoch != 0) {
    story_.replaced = NowNanos();
    Record(epoch);
  }
}

int32_t Failovers::Finished() const {
  if (story_.acked.empty() || story_.acked.rbegin()->first <= epoch_) return 0;
  if (options_.fault == Fault::kTransfer && story_.call_ended == 0) return 0;
  const int32_t epoch = story_.acked.rbegin()->first;
  if (is_peer_) return epoch;
  for (int member : in_reach_) {
    for (const auto* told : {&story_.leader_known, &story_.applied}) {
      const auto of = told->find(member);
      if (of == told->end() || of->second.lower_bound(epoch) == of->second.end()) return 0;
    }
  }
  return epoch;
}

void Failovers::Add(Samples& samples, int64_t nanos) const {
  // Two machines' clocks can put an effect before its cause.
  samples.milliseconds.push_back(std::max(0.0, static_cast<double>(nanos - story_.began) / 1e6));
}

void Failovers::Record(int32_t epoch) {
  const auto& [winner, acked_at] = story_.acked.at(epoch);
  int64_t known = 0, published = 0;
  for (int member : in_reach_) {
    if (is_peer_) break;
    known = std::max(known, story_.leader_known.at(member).lower_bound(epoch)->second);
    published = std::max(published, story_.applied.at(member).lower_bound(epoch)->second);
  }
  // Roles that came and went within one turn of the event loop were not seen: then the next one counts.
  int64_t leads = is_peer_ ? acked_at : std::min(known, acked_at), candidate = INT64_MAX, noticed = INT64_MAX;
  for (const Story::Role& step : story_.roles) {
    const bool of_winner = step.member == winner && step.epoch == epoch;
    if (of_winner && step.role == "leader") leads = std::min(leads, step.nanos);
    if (of_winner && step.role == "candidate") candidate = std::min(candidate, step.nanos);
    const bool stands = step.role == "prospective" || step.role == "candidate";
    if (stands && in_reach_.count(step.member) > 0) noticed = std::min(noticed, step.nanos);
  }
  candidate = std::min(candidate, leads);
  noticed = std::min(noticed, candidate);
  Add(result_.noticed, noticed);
  Add(result_.pre_vote_won, candidate);
  Add(result_.vote_won, leads);
  if (is_peer_) return;
  Add(result_.known_to_all, known);
  Add(result_.first_write, acked_at);
  Add(result_.published, published);
  if (story_.call_ended != 0) Add(result_.call_returned, story_.call_ended);
  if (silence_ == absl::InfiniteDuration()) return;
  const double silence_ms = absl::ToDoubleMilliseconds(silence_);
  result_.silence.milliseconds.push_back(silence_ms);
  result_.silences_until_write.push_back(result_.first_write.milliseconds.back() / silence_ms);
}

absl::Status Failovers::Trial(int leader) {
  absl::Status status = Inject(leader);
  if (status.ok()) status = LetFaultLast();
  const int64_t fault_ended = NowNanos();
  if (status.ok()) status = Recover(leader);
  if (status.ok()) status = watched_.AwaitLeader();
  if (status.ok() && watched_.epoch() > epoch_) {
    status = watched_.Await("the new leader's first write", [this] { return story_.replaced != 0; });
  }
  if (status.ok() && has_caller_) status = watched_.AwaitCall();
  in_trial_ = false;
  if (!status.ok() || !has_caller_) return status;
  result_.caller_wait.milliseconds.push_back(absl::ToDoubleMilliseconds(story_.longest_call));
  if (story_.replaced != 0) Add(result_.caller_served, story_.longest_call_ended);
  if (story_.longest_call_ended > fault_ended && options_.fault != Fault::kPauses) ++result_.waits_cut_short;
  return status;
}

// Until the old leader has its place again, with everything that it missed.
absl::Status Failovers::Recover(int leader) {
  Cluster& cluster = watched_.cluster();
  SetFault(leader, false);
  // A member that has handed over for slowness waits longer the next time (quorum/flow/slow_leader.h), unless it
  // restarts.
  const bool was_slow =
      (options_.fault == Fault::kSlowDisk || options_.fault == Fault::kSlowApply) && story_.replaced != 0;
  if (was_slow) cluster.Signal(leader, SIGKILL);
  if (was_slow || options_.fault == Fault::kKill || options_.fault == Fault::kStop) {
    if (absl::Status gone = cluster.Reap(leader); !gone.ok()) return gone;
    cluster.Start(leader);  // a member that starts says "ready" by itself
  } else {
    cluster.Tell(leader, "ready");
  }
  return watched_.AwaitReady(leader);
}

absl::StatusOr<FailoverResult> Failovers::Run() {
  absl::Status status = watched_.Start();
  if (status.ok() && IsSilent(options_.fault)) status = watched_.Listen(kFollowersAdapt);
  for (int trial = 1; trial <= options_.trials && status.ok(); ++trial) {
    ShowProgress(absl::StrFormat("%s, %s: trial %d of %d", NameOf(options_.cluster.system), NameOf(options_.fault),
                                 trial, options_.trials));
    status = Settle();
    if (status.ok()) status = Trial(watched_.leader());
  }
  if (!status.ok()) return status;
  result_.unexpected = std::max(0, watched_.elections() - static_cast<int>(result_.vote_won.milliseconds.size()));
  result_.clock_error = watched_.cluster().clock_error();
  return std::move(result_);
}

}  // namespace

absl::StatusOr<FailoverResult> RunFailovers(const FailoverOptions& options) { return Failovers(options).Run(); }

}  // namespace quorate::bench
