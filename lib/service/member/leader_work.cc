#include "service/member/leader_work.h"

#include <pthread.h>

#include <csignal>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/host_handle.h"
#include "base/mutex.h"
#include "base/problem_kinds.h"
#include "base/retry.h"
#include "base/threads.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "quorum/writes/known_leader.h"
#include "service/client/call_errors.h"
#include "service/gate.h"
#include "service/member/member_calls.h"
#include "service/member/queries.h"

namespace quorate::service {
namespace {

constexpr char kWorkFailed[] = "leader_work_failed";
constexpr char kWorkHangs[] = "leader_work_hangs";

// The state of the LeaderWork whose run or callback this thread is in.
thread_local const void* inside_leader_work = nullptr;

// Gives the application's code the application's signal mask, which a child process inherits. Between two runs the
// thread blocks signals, as the library's other threads do.
class ApplicationSignals {
 public:
  explicit ApplicationSignals(const sigset_t& mask) {
    thread_blocks_signals = false;
    pthread_sigmask(SIG_SETMASK, &mask, &before_);
  }
  ~ApplicationSignals() {
    pthread_sigmask(SIG_SETMASK, &before_, nullptr);
    thread_blocks_signals = true;
  }
  ApplicationSignals(const ApplicationSignals&) = delete;
  ApplicationSignals& operator=(const ApplicationSignals&) = delete;

 private:
  sigset_t before_{};
};

}  // namespace

// The threads, the node's listener and pending calls share it, so it outlives a member that the run destroys.
struct LeaderWork::State : std::enable_shared_from_this<State> {
  [[nodiscard]] bool Leads(Epoch epoch) const QUORATE_REQUIRES(mutex) { return leads_in == epoch; }

  // Returns whether `holds` has become true in time.
  template <typename Condition>
  bool Await(absl::Duration timeout, Condition holds) QUORATE_REQUIRES(mutex) {
    const Instant began = SystemClock()->Now();
    while (!holds()) {
      const absl::Duration left = timeout - (SystemClock()->Now() - began);
      if (left <= absl::ZeroDuration()) return false;
      changed.WaitFor(mutex, left);
    }
    return true;
  }

  // Does nothing once the member is being destroyed. The node may call SetLeadership from inside `use`.
  template <typename Use>
  void WithNode(Use use) QUORATE_EXCLUDES(mutex) {
    if (!gate.Enter()) return;
    use(*node);
    gate.Leave();
  }

  void SetLeadership(Epoch epoch) QUORATE_REQUIRES(mutex);
  // Whether this member leads, and no run will do this epoch's work.
  [[nodiscard]] bool LeadsIdly() const QUORATE_REQUIRES(mutex) {
    return leads_in != Epoch() && (Leads(runs_in) ? has_thrown : is_overdue);
  }
  void HandOverLater() QUORATE_REQUIRES(mutex);
  void HandOver() QUORATE_EXCLUDES(mutex);
  void RunEndCallbacks() QUORATE_EXCLUDES(mutex);
  void ReportIfRunning(Epoch epoch) QUORATE_EXCLUDES(mutex);
  void ReportException(const absl::Status& thrown) QUORATE_EXCLUDES(mutex);
  void Loop() QUORATE_EXCLUDES(mutex);
  void Run(Epoch epoch) QUORATE_EXCLUDES(mutex);

  QuorumNode* node = nullptr;
  Gate gate;
  Work work;  // only the run's thread uses it
  sigset_t signals{};
  // Only a member that leads posts to these two, so nobody does once `is_ended` is set.
  Executor* callbacks = nullptr;
  Executor* watch = nullptr;

  Mutex mutex;
  CondVar changed;
  bool has_begun QUORATE_GUARDED_BY(mutex) = false;
  bool is_ended QUORATE_GUARDED_BY(mutex) = false;
  Epoch leads_in QUORATE_GUARDED_BY(mutex);           // zero while this member doesn't lead
  Epoch runs_in QUORATE_GUARDED_BY(mutex);            // zero between two runs
  bool has_thrown QUORATE_GUARDED_BY(mutex) = false;  // the present run
  bool is_overdue QUORATE_GUARDED_BY(mutex) = false;  // likewise
  bool is_hand_over_due QUORATE_GUARDED_BY(mutex) = false;
  // The function may fail on every member, and each hand-over is an election.
  Backoff hand_over_backoff QUORATE_GUARDED_BY(mutex){absl::Seconds(1), absl::Minutes(10)};
  std::map<uint64_t, Task> end_callbacks QUORATE_GUARDED_BY(mutex);
  uint64_t last_callback QUORATE_GUARDED_BY(mutex) = 0;
  uint64_t running_callback QUORATE_GUARDED_BY(mutex) = 0;
  std::thread::id callbacks_thread QUORATE_GUARDED_BY(mutex);
  // Orders the report of a run that hangs, and its withdrawal. It is taken before `mutex`.
  Mutex reporting;
};

class LeaderWork::Context final : public LeaderContext {
 public:
  Context(State& state, Epoch epoch) : state_(state), epoch_(epoch) {}

  [[nodiscard]] Epoch epoch() const override { return epoch_; }

  [[nodiscard]] bool IsLeading() const override {
    const MutexLock lock(state_.mutex);
    return state_.Leads(epoch_);
  }

  bool Sleep(absl::Duration duration) override {
    const MutexLock lock(state_.mutex);
    return !state_.Await(duration, [this] { return HasEnded(); });
  }

  std::unique_ptr<EndCallback> OnEnd(absl::AnyInvocable<void() &&> callback) override {
    RelockableLock lock(state_.mutex);
    const uint64_t id = ++state_.last_callback;
    if (callback != nullptr && state_.Leads(epoch_)) state_.end_callbacks.emplace(id, std::exchange(callback, nullptr));
    lock.Unlock();
    const auto call = [&] { std::move(callback)(); };
    if (callback != nullptr) state_.ReportException(RunCaught("a callback of OnEnd", call));
    return std::make_unique<Registration>(state_.shared_from_this(), id);
  }

  absl::StatusOr<std::string> Write(std::string record, WriteOptions options) override {
    return AwaitWrite<std::string>(
        options, [&](QuorumNode& node, WriteDone done) { node.Write(std::move(record), options, std::move(done)); });
  }

  absl::StatusOr<WriteResults> WriteAll(std::vector<std::string> records, WriteOptions options) override {
    return AwaitWrite<WriteResults>(options, [&](QuorumNode& node, WriteAllDone done) {
      node.WriteAll(std::move(records), options, std::move(done));
    });
  }

 private:
  // The state's mutex guards it.
  template <typename Result>
  struct Call {
    std::optional<Result> result;
    bool is_claimed = false;  // a read has begun, or its caller has left
  };

  // Binds `options` to this epoch before `write` uses them.
  template <typename Result, typename Function>
  absl::StatusOr<Result> AwaitWrite(WriteOptions& options, Function write) {
    if (options.expected_epoch.value_or(epoch_) != epoch_) {
      return MakeError(Reason::kEpochMismatch, Outcome::kNotApplied,
                       absl::StrCat("the write expects epoch ", options.expected_epoch->value(),
                                    ", but this is the leadership in epoch ", epoch_.value()));
    }
    options.expected_epoch = epoch_;
    const auto call = std::make_shared<Call<absl::StatusOr<Result>>>();
    const absl::Status begun = Begin([&](QuorumNode& node) { write(node, CallbackOf(call)); });
    if (!begun.ok()) return begun;
    const MutexLock lock(state_.mutex);
    state_.Await(PatienceFor(options.timeout), [&] { return call->result.has_value() || HasEnded(); });
    if (call->result.has_value()) return *std::move(call->result);
    return HasEnded() ? Ended(Outcome::kUnknown) : WriteIsLate();
  }

  class Registration final : public EndCallback {
   public:
    Registration(std::shared_ptr<State> state, uint64_t id) : state_(std::move(state)), id_(id) {}
    ~Registration() override {
      std::map<uint64_t, Task>::node_type withdrawn;  // the application's destructors run without the lock
      const MutexLock lock(state_->mutex);
      // The context's end wakes the function too, which may get here before the callback has begun.
      while (state_->callbacks_thread != std::this_thread::get_id() && IsDue()) state_->changed.Wait(state_->mutex);
      withdrawn = state_->end_callbacks.extract(id_);
    }
    Registration(const Registration&) = delete;
    Registration& operator=(const Registration&) = delete;

   private:
    [[nodiscard]] bool IsDue() const QUORATE_REQUIRES(state_->mutex) {
      return state_->running_callback == id_ ||
             (state_->end_callbacks.contains(id_) && !state_->Leads(state_->runs_in));
    }

    const std::shared_ptr<State> state_;
    const uint64_t id_;
  };

  // A read that has begun uses the caller's stack, so the caller stays until it has ended.
  absl::Status RunReadAndWait(absl::AnyInvocable<void()> read, absl::Duration timeout) override {
    const auto call = std::make_shared<Call<absl::Status>>();
    auto claim = [state = state_.shared_from_this(), call] {
      const MutexLock lock(state->mutex);
      return !std::exchange(call->is_claimed, true);
    };
    absl::Status begun =
        Begin([&](QuorumNode& node) { BeginRead(node, std::move(read), timeout, std::move(claim), CallbackOf(call)); });
    if (!begun.ok()) return begun;
    const MutexLock lock(state_.mutex);
    state_.Await(PatienceFor(timeout), [&] { return call->result.has_value() || HasEnded(); });
    if (!call->result.has_value() && !std::exchange(call->is_claimed, true))
      return HasEnded() ? Ended(Outcome::kNotApplied) : QueryIsLate();
    state_.Await(absl::InfiniteDuration(), [&] { return call->result.has_value(); });
    return *std::move(call->result);
  }

  template <typename Start>
  absl::Status Begin(Start start) {
    std::optional<absl::Status> refusal;
    const auto begin = [&](QuorumNode& node) {
      refusal = CheckMayBlock(node);
      if (refusal->ok()) start(node);
    };
    if (IsLeading()) state_.WithNode(begin);
    return refusal.has_value() ? *refusal : Ended(Outcome::kNotApplied);
  }

  template <typename Result>
  absl::AnyInvocable<void(Result) &&> CallbackOf(std::shared_ptr<Call<Result>> call) {
    return [state = state_.shared_from_this(), call = std::move(call)](Result result) {
      const MutexLock lock(state->mutex);
      call->result = std::move(result);
      state->changed.NotifyAll();
    };
  }

  // The caller holds the state's mutex.
  [[nodiscard]] bool HasEnded() const {
    state_.mutex.AssertHeld();
    return !state_.Leads(epoch_);
  }

  [[nodiscard]] absl::Status Ended(Outcome outcome) const {
    return MakeError(Reason::kEpochMismatch, outcome,
                     absl::StrCat("the leadership in epoch ", epoch_.value(), " has ended"));
  }

  State& state_;
  const Epoch epoch_;
};

void LeaderWork::State::SetLeadership(Epoch epoch) {
  if (is_ended || epoch == leads_in) return;
  const Epoch ended = std::exchange(leads_in, epoch);
  changed.NotifyAll();
  HandOverLater();
  if (ended == Epoch() || ended != runs_in) return;
  callbacks->Post([this] { RunEndCallbacks(); });
  watch->PostAt(SystemClock()->Now() + kLeaderWorkPatience, [this, ended] { ReportIfRunning(ended); });
}

void LeaderWork::State::HandOverLater() {
  if (!LeadsIdly() || std::exchange(is_hand_over_due, true)) return;
  watch->PostAt(SystemClock()->Now() + hand_over_backoff.Next(), [this] { HandOver(); });
}

void LeaderWork::State::HandOver() {
  {
    const MutexLock lock(mutex);
    is_hand_over_due = false;
    if (!LeadsIdly()) return;
    HandOverLater();  // in case no voter takes over
  }
  WithNode([](QuorumNode& own) { own.TransferLeadership(std::nullopt, absl::Seconds(5), nullptr); });
}

// The callbacks that are registered belong to the present run, and this call may be late for the one before it.
void LeaderWork::State::RunEndCallbacks() {
  RelockableLock lock(mutex);
  while (!end_callbacks.empty() && !Leads(runs_in)) {
    running_callback = end_callbacks.begin()->first;
    callbacks_thread = std::this_thread::get_id();
    Task callback = std::move(end_callbacks.extract(end_callbacks.begin()).mapped());
    lock.Unlock();
    inside_leader_work = this;
    const auto call = [&] { std::exchange(callback, nullptr)(); };
    ReportException(RunCaught("a callback of OnEnd", call));
    inside_leader_work = nullptr;
    lock.Lock();
    running_callback = 0;
    callbacks_thread = std::thread::id();
    changed.NotifyAll();
  }
}

void LeaderWork::State::ReportIfRunning(Epoch epoch) {
  const MutexLock ordered(reporting);
  {
    const MutexLock lock(mutex);
    if (runs_in != epoch) return;
    is_overdue = true;
    HandOverLater();
  }
  WithNode([epoch](QuorumNode& own) {
    own.RaiseHealthProblem(MakeProblem(
        kWorkHangs,
        absl::StrCat("while_leading still runs ", absl::FormatDuration(kLeaderWorkPatience),
                     " after the leadership in epoch ", epoch.value(), " has ended, and no other run begins")));
  });
}

void LeaderWork::State::ReportException(const absl::Status& thrown) {
  if (thrown.ok()) return;
  WithNode([&](QuorumNode& own) {
    own.RaiseHealthProblem(
        MakeProblem(kWorkFailed, std::string(thrown.message().substr(0, limits::kPeerTextBytesMax))));
  });
}

void LeaderWork::State::Loop() {
  inside_leader_work = this;
  RelockableLock lock(mutex);
  while (true) {
    while (!is_ended && (!has_begun || leads_in == Epoch())) changed.Wait(mutex);
    if (is_ended) return;
    const Epoch epoch = runs_in = leads_in;
    lock.Unlock();
    Run(epoch);
    lock.Lock();
  }
}

// It lasts until the context has ended, because a callback of OnEnd may outlive the function. So does the problem of an
// exception, after which the epoch's work stays undone.
void LeaderWork::State::Run(Epoch epoch) {
  Context context(*this, epoch);
  const auto call = [&] {
    const ApplicationSignals unblocked(signals);
    work(context);
  };
  const absl::Status ran = RunCaught("while_leading", call);
  ReportException(ran);
  {
    const MutexLock lock(mutex);
    has_thrown = !ran.ok();
    HandOverLater();
    while (Leads(epoch) || !end_callbacks.empty() || running_callback != 0) changed.Wait(mutex);
  }
  const MutexLock ordered(reporting);
  WithNode([](QuorumNode& own) {
    own.ClearHealthProblem(kWorkFailed);
    own.ClearHealthProblem(kWorkHangs);
  });
  const MutexLock lock(mutex);
  if (!has_thrown && !is_overdue) hand_over_backoff.Reset();
  has_thrown = is_overdue = false;
  runs_in = Epoch();
  changed.NotifyAll();
}

absl::StatusOr<std::unique_ptr<LeaderWork>> LeaderWork::Create(QuorumNode* node, Work work,
                                                               ExecutorFactory* executors) {
  std::unique_ptr<LeaderWork> made(new LeaderWork());
  const std::shared_ptr<State> state = made->state_ = std::make_shared<State>();
  state->node = node;
  state->work = std::move(work);
  pthread_sigmask(SIG_SETMASK, nullptr, &state->signals);
  try {
    made->callbacks_ = executors->MakeSerial("quorate-deposed");
    made->watch_ = executors->MakeSerial("quorate-overrun");
    state->callbacks = made->callbacks_.get();
    state->watch = made->watch_.get();
    made->runner_ = ThreadExecutorFactory()->MakeSerial("quorate-leader");  // the signal mask needs a real thread
    made->runner_->Post([state] { state->Loop(); });
  } catch (const std::system_error& error) {
    return NoThreadError(error);
  }
  quorum::HeedLeadership(*node, [state](const Leadership& leadership) {
    const MutexLock lock(state->mutex);
    state->SetLeadership(leadership.is_self ? leadership.epoch : Epoch());
  });
  return made;
}

LeaderWork::~LeaderWork() {
  End();
  state_->gate.CloseAndWait();
  const bool has_returned = !RunsHere() && AwaitRun(absl::ZeroDuration());
  Task join = [state = state_, runner = std::move(runner_), callbacks = std::move(callbacks_),
               watch = std::move(watch_)]() mutable {
    runner.reset();
    callbacks.reset();
    watch.reset();
    state->work = nullptr;  // the node's listener keeps the state for longer
  };
  has_returned ? std::move(join)() : DestroyElsewhere(std::move(join));
}

void LeaderWork::Begin() {
  const MutexLock lock(state_->mutex);
  state_->has_begun = true;
  state_->changed.NotifyAll();
}

void LeaderWork::End() {
  const MutexLock lock(state_->mutex);
  state_->SetLeadership(Epoch());
  state_->is_ended = true;
  state_->changed.NotifyAll();
}

bool LeaderWork::AwaitRun(absl::Duration timeout) {
  const MutexLock lock(state_->mutex);
  return state_->Await(timeout, [this] {
    state_->mutex.AssertHeld();
    return state_->runs_in == Epoch();
  });
}

bool LeaderWork::RunsHere() const { return inside_leader_work == state_.get(); }

}  // namespace quorate::service
