#include "multiraft/health/checkup.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "multiraft/budgets/host_budget.h"

namespace quorate::multiraft {

Vitals Checkup::Beat(int64_t upkeep_beats) {
  TimeWrites();
  TimeApplyThreads();
  parts_.ports->budget->window().NoteThreadWait(apply_wait_.beats() * beat_);
  const absl::Duration task_wait = std::max(upkeep_beats, apply_wait_.beats()) * beat_;
  const std::vector<Witness> peers = parts_.links->Witnesses();
  const bool is_overloaded = parts_.ports->budget->window().TakeOverload();
  sickness_.Beat({.write = write_wait_.beats() * beat_,
                  .task = task_wait,
                  .last_write = last_write_beats_ * beat_,
                  .is_overloaded = is_overloaded},
                 peers, [this] { return LeadsReplaceably(); });
  Vitals vitals = sickness_.vitals();
  vitals.is_overloaded = is_overloaded;
  vitals.lacks_disk = parts_.ports->budget->LacksDisk();
  parts_.ports->budget->NotePeers(peers);
  congestion_.Beat(vitals, peers);
  if (congestion_.wants_no_leaders()) vitals.condition = std::max(vitals.condition, Condition::kRecovering);
  oldest_work_ms_ = absl::ToInt64Milliseconds(vitals.oldest_work);
  disk_hangs_ = sickness_.disk_hangs();
  if (is_sick_.exchange(vitals.is_sick()) != vitals.is_sick()) {
    vitals.is_sick() ? parts_.problems->Raise(sickness_.Problem()) : parts_.problems->Clear(Sickness::kProblem);
  }
  ReportCongestion();
  ReportDuplicate();
  return vitals;
}

void Checkup::ReportCongestion() {
  const std::vector<NodeId> hosts = congestion_.Hosts();
  {
    const MutexLock lock(mutex_);
    if (std::exchange(congested_, hosts) == hosts) return;
  }
  hosts.empty() ? parts_.problems->Clear(Congestion::kProblem) : parts_.problems->Raise(congestion_.Problem());
}

std::vector<NodeId> Checkup::CongestedPeers() const {
  const MutexLock lock(mutex_);
  return congested_;
}

void Checkup::ReportDuplicate() {
  constexpr char kKind[] = "duplicate_host";
  const NodeId host = parts_.links->FindDuplicate();
  if (std::exchange(duplicate_, host) == host) return;
  if (host == kNoNode) return parts_.problems->Clear(kKind);
  parts_.problems->Raise(MakeProblem(kKind, absl::StrCat("two processes claim to be host ", host.value())));
}

void Checkup::TimeWrites() {
  const uint64_t running = parts_.log->running_write();
  const uint64_t newest = running != 0 ? running : parts_.log->last_write();
  const uint64_t begun = newest - std::exchange(timed_write_, newest);
  // A write has begun and ended between two heartbeats.
  if (begun > (running != 0 ? 1u : 0u)) last_write_beats_ = 0;
  write_wait_.Beat(running);
  last_write_beats_ = std::max(last_write_beats_, write_wait_.beats());
}

// An empty task queues with the state machines. Those that hang don't delay it.
void Checkup::TimeApplyThreads() {
  if (is_probing_) return apply_wait_.Beat(probes_);
  const uint64_t sent = parts_.links->messages_sent();
  const bool is_idle = std::exchange(messages_sent_, sent) == sent && parts_.ports->applying == 0;
  if (is_idle) return apply_wait_.Beat(0);  // an idle host wakes no thread
  apply_wait_.Beat(++probes_);
  is_probing_ = true;
  apply_.Post([this] { is_probing_ = false; });
}

bool Checkup::LeadsReplaceably() const {
  return std::ranges::any_of(parts_.ports->All(), [](const std::shared_ptr<GroupPort>& port) {
    return port->leads() && port->has_two_peers();
  });
}

}  // namespace quorate::multiraft
