#include "simulator/timed_apply.h"

#include <cstdint>
#include <utility>

namespace quorate::testing::simulator {

class TimedApply::Lane final : public Executor {
 public:
  Lane(TimedApply* owner, std::unique_ptr<Executor> lane) : owner_(owner), lane_(lane.get()), owned_(std::move(lane)) {}
  ~Lane() override { owned_.reset(); }  // its last tasks may still post

  void Post(Task task) override { lane_->Post(Wrap(std::move(task))); }
  TimerId PostAt(Instant when, Task task) override { return lane_->PostAt(when, Wrap(std::move(task))); }
  bool Cancel(TimerId id) override { return lane_->Cancel(id); }

 private:
  Task Wrap(Task task) {
    return [owner = owner_, task = std::move(task)]() mutable { owner->Run(std::move(task)); };
  }

  TimedApply* const owner_;
  Executor* const lane_;
  std::unique_ptr<Executor> owned_;
};

std::unique_ptr<Executor> TimedApply::MakeSerial(absl::string_view name) {
  if (name != "quorate-apply") return machine_->MakeSerial(name);
  return std::make_unique<Lane>(this, machine_->MakeSerial(name));
}

void TimedApply::SlowDown(absl::Duration per_record) {
  per_record_ = per_record;
  std::unique_lock<std::mutex> lock(mutex_);
  worker_has_turn_ = true;
  worker_ = std::thread([this] { Work(); });
  turn_changed_.wait(lock, [this] { return !worker_has_turn_; });
}

void TimedApply::Recover() {
  if (!worker_.joinable()) return;
  per_record_ = absl::ZeroDuration();
  scheduler_->Cancel(wake_);
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    worker_has_turn_ = true;
  }
  turn_changed_.notify_one();
  worker_.join();
}

void TimedApply::Spend(size_t records) {
  if (per_record_ == absl::ZeroDuration()) return;
  wake_ = scheduler_->After(per_record_ * static_cast<int64_t>(records), EventKind::kTask, node_,
                            [this] { PassTurn(/*to_worker=*/true); });
  PassTurn(/*to_worker=*/false);
}

void TimedApply::Run(Task task) {
  if (!worker_.joinable()) return std::move(task)();
  tasks_.push_back(std::move(task));
  if (tasks_.size() == 1) PassTurn(/*to_worker=*/true);
}

void TimedApply::Work() {
  while (per_record_ != absl::ZeroDuration()) {
    PassTurn(/*to_worker=*/false);
    for (; !tasks_.empty(); tasks_.pop_front()) std::move(tasks_.front())();
  }
}

void TimedApply::PassTurn(bool to_worker) {
  std::unique_lock<std::mutex> lock(mutex_);
  worker_has_turn_ = to_worker;
  turn_changed_.notify_one();
  turn_changed_.wait(lock, [&] { return worker_has_turn_ != to_worker; });
}

}  // namespace quorate::testing::simulator
