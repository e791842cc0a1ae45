#include "broker/groups/world_host.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "wire/errors.h"

namespace quorate::groups {

void WorldHost::BeginCoordinator() {
  ++stage_.totals.coordinators;
  coordinator_ = Coordinator::Make({.initial_rebalance_delay = stage_.options.initial_rebalance_delay}, &stage_.random);
  referee_.ReplayInto(coordinator_.get(), log_);
  Do([&](Coordinator& c, Effects* out) { c.Start(stage_.Time(), stage_.topics.image(), out); });
}

void WorldHost::Do(const std::function<void(Coordinator&, Effects*)>& event) {
  Effects effects;
  event(*coordinator_, &effects);
  Carry(std::move(effects));
  ArmTimer();
}

void WorldHost::Carry(Effects effects) {
  if (!effects.append.empty()) {
    const uint64_t number = ++appended_;
    appending_.push_back({.number = number, .records = std::move(effects.append)});
    stage_.After(stage_.Below(stage_.options.append_max), [this, life = life_, number] {
      if (life == life_) OnAppended(number);
    });
  }
  for (auto& answer : effects.responses) {
    if (answer.after_log && committed_ < appended_) {
      held_.push_back({.batch = appended_, .token = answer.token, .response = std::move(answer.response)});
    } else {
      Send(answer.token, answer.response);
    }
  }
}

void WorldHost::ArmTimer() {
  const Instant next = std::max(stage_.now(), coordinator_->next_deadline());
  if (next.is_infinite() || next >= timer_at_) return;
  timer_at_ = next;
  stage_.After(next - stage_.now(), [this, life = life_, next] {
    if (life != life_ || timer_at_ != next) return;
    timer_at_ = Instant::Infinite();
    Do([&](Coordinator& c, Effects* out) { c.OnTime(stage_.Time(), out); });
  });
}

// Completes the append of batch `number`. Usually this commits the batch and all earlier batches, but the append may
// fail at random.
void WorldHost::OnAppended(uint64_t number) {
  if (stage_.random.Below(1000) < static_cast<uint64_t>(stage_.options.fail_permille)) return LoseCoordinator();
  while (!appending_.empty() && appending_.front().number <= number) {
    referee_.LookAtLog(appending_.front().records);
    log_.insert(log_.end(), appending_.front().records.begin(), appending_.front().records.end());
    committed_ = appending_.front().number;
    appending_.pop_front();
  }
  while (!held_.empty() && held_.front().batch <= committed_) {
    const Held held = std::move(held_.front());
    held_.pop_front();
    Send(held.token, held.response);
  }
}

// Discards the coordinator after a failed append. Some of the batches in flight may still have reached the log.
void WorldHost::LoseCoordinator() {
  for (uint64_t kept = stage_.random.Below(appending_.size() + 1); kept > 0; --kept) {
    referee_.LookAtLog(appending_.front().records);
    log_.insert(log_.end(), appending_.front().records.begin(), appending_.front().records.end());
    appending_.pop_front();
  }
  ++life_;
  appending_.clear();
  held_.clear();
  committed_ = appended_;
  coordinator_.reset();
  timer_at_ = Instant::Infinite();
  std::map<uint64_t, Open> open;
  open.swap(open_);
  for (const auto& [token, asked] : open) {
    asked.done(Refuse(asked.request, asked.version, wire::kNotCoordinator));
  }
  stage_.After(stage_.Below(absl::Milliseconds(500)), [this] { BeginCoordinator(); });
}

void WorldHost::Send(uint64_t token, const Response& response) {
  const auto found = open_.find(token);
  if (found == open_.end())
    return referee_.Complain(absl::StrCat("a response to an unknown or already answered request: ", token));
  const Open open = std::move(found->second);
  open_.erase(found);
  referee_.CheckAnswer(open.request, open.acknowledged, response);
  open.done(response);
}

void WorldHost::Receive(int number, const Request& request, int16_t version,
                        const std::function<void(const Response&)>& back) {
  if (coordinator_ == nullptr) return back(Refuse(request, version, wire::kCoordinatorLoadInProgress));
  const uint64_t token = ++last_token_;
  open_[token] = {.request = request,
                  .version = version,
                  .done = back,
                  .acknowledged = referee_.acknowledged(),
                  .since = stage_.now()};
  const Caller caller{.version = version, .client_id = absl::StrCat("c", number), .host = "/127.0.0.1"};
  Do([&](Coordinator& c, Effects* out) { c.Handle(stage_.Time(), caller, token, request, out); });
}

void WorldHost::CheckReplay() {
  if (coordinator_ != nullptr && appending_.empty()) referee_.CompareWithLog(coordinator_.get(), log_);
}

void WorldHost::CheckTheEnd() {
  CheckReplay();
  for (const auto& [token, open] : open_) {
    if (stage_.now() - open.since > absl::Seconds(30))
      referee_.Complain(absl::StrCat("request ", token, " was never answered"));
  }
}

std::string WorldHost::Describe() const {
  return absl::StrCat("open ", open_.size(), ", held ", held_.size(), ", appending ", appending_.size());
}

}  // namespace quorate::groups
