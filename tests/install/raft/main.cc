// A third-party program that links only quorate::raft, and runs the I/O-free Raft core in its own event loop. Three
// replicas elect a leader, commit a record, and then restart one by one and recover from their logs.
#include <algorithm>
#include <array>
#include <cstdio>
#include <deque>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "quorate/raft/core.h"
#include "quorate/raft/recovery.h"

namespace {

using quorate::Batch;
using quorate::Instant;
using quorate::NodeId;
using quorate::Offset;
namespace raft = quorate::raft;

// A splitmix64 generator. The core uses random numbers only for its election timeouts.
class Dice final : public quorate::Random {
 public:
  uint64_t Next() override {
    uint64_t z = (state_ += 0x9e3779b97f4a7c15);
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9;
    z = (z ^ (z >> 27)) * 0x94d049bb133111eb;
    return z ^ (z >> 31);
  }

 private:
  uint64_t state_ = 1;
};

// The state that survives a replica's restart. A real replica would write this state to disk, and notify the core when
// the write is durable.
struct Disk {
  std::vector<Batch> log;
  std::optional<quorate::ElectionState> election;
};

class Trio {
 public:
  Trio() {
    for (size_t i = 0; i < cores_.size(); ++i) {
      const quorate::ReplicaKey key{NodeId(static_cast<int>(i) + 1), quorate::DirectoryId(quorate::Uuid(7, i + 1))};
      voters_.push_back({key, {{"PEERS", "replica", static_cast<uint16_t>(9001 + i)}}, 0, 1});
    }
    for (size_t i = 0; i < cores_.size(); ++i) Begin(i);
  }

  // Restarts the replicas one at a time, so that two of them are always running.
  void RestartEach() {
    for (size_t i = 0; i < cores_.size(); ++i) {
      Begin(i);
      AwaitCommitted();
    }
  }

  bool Commit(absl::string_view record) {
    if (!AwaitCommitted() || Leader()->holds_proposals()) return false;
    const absl::string_view records[] = {record};
    const absl::StatusOr<Offset> base = Leader()->Propose(now_, records, 0);
    return base.ok() && AwaitCommitted() && Leader()->high_watermark() > *base;
  }

  [[nodiscard]] size_t CountOf(absl::string_view record) const {
    size_t count = 0;
    for (const Disk& disk : disks_) {
      for (const Batch& batch : disk.log) {
        for (const absl::string_view each : batch.Records()) count += each == record ? 1 : 0;
      }
    }
    return count;
  }

 private:
  void Begin(size_t i) {
    raft::Recovery recovery;
    quorate::LogBounds bounds;
    for (const Batch& batch : disks_[i].log) {
      if (!recovery.Visit(batch).ok()) std::fprintf(stderr, "the log of replica %zu is invalid\n", i + 1);
      bounds.end = {batch.epoch(), batch.end_offset()};
    }
    raft::CoreConfig config;
    config.cluster_id = quorate::ClusterId(quorate::Uuid(1, 2));
    config.self = voters_[i].key;
    config.incarnation = quorate::IncarnationId(quorate::Uuid(3, ++lives_));
    config.initial_voters = voters_;
    cores_[i] = raft::Core::Make(std::move(config), recovery.Finish(bounds, disks_[i].election), &dice_);
    cores_[i]->Start(now_);
    for (const quorate::Voter& peer : voters_) {
      if (peer.key != voters_[i].key) cores_[i]->PeerConnected(now_, peer.key.id);
    }
    Do(i);
  }

  // Carries out the effects of core `i`: writing the log, storing the election state and sending messages. Messages are
  // queued for later delivery, so no peer receives a message before the sender's state is stored.
  void Do(size_t i) {
    for (bool more = true; more;) {
      raft::Effects effects = cores_[i]->TakeEffects();
      std::vector<Batch>& log = disks_[i].log;
      for (raft::LogOperation& operation : effects.log) {
        if (auto* append = std::get_if<raft::AppendLog>(&operation)) log.push_back(std::move(append->batch));
        if (auto* cut = std::get_if<raft::TruncateLog>(&operation)) {
          while (!log.empty() && log.back().end_offset() > cut->new_end) log.pop_back();
        }
      }
      for (quorate::Message& message : effects.send) on_the_way_.push_back(std::move(message));
      if (effects.store.has_value()) {
        disks_[i].election = effects.store->state;
        cores_[i]->ElectionStateStored(now_, effects.store->sequence);
      }
      if (!effects.log.empty()) cores_[i]->LogDurable(now_, cores_[i]->log_end().end, effects.log_generation);
      more = effects.store.has_value() || !effects.log.empty();
    }
  }

  raft::Core* Leader() {
    for (const auto& core : cores_) {
      if (core->role() == quorate::ReplicaRole::kLeader) return core.get();
    }
    return nullptr;
  }

  // Runs until the leader's whole log is committed and all replicas know that. Time advances only while no message is
  // in flight.
  bool AwaitCommitted() {
    for (const Instant limit = now_ + absl::Minutes(1); now_ < limit;) {
      while (!on_the_way_.empty()) {
        const quorate::Message message = std::move(on_the_way_.front());
        on_the_way_.pop_front();
        const auto to = static_cast<size_t>(message.to.id.value() - 1);
        cores_[to]->Receive(now_, message);
        Do(to);
      }
      raft::Core* const leader = Leader();
      if (leader != nullptr && std::all_of(cores_.begin(), cores_.end(), [&](const auto& core) {
            return core->epoch() == leader->epoch() && core->high_watermark() == leader->log_end().end;
          })) {
        return true;
      }
      Instant next = Instant::Infinite();
      for (const auto& core : cores_) next = std::min(next, core->NextDeadline());
      now_ = std::max(now_, next);
      for (size_t i = 0; i < cores_.size(); ++i) {
        cores_[i]->Tick(now_);
        Do(i);
      }
    }
    return false;
  }

  Dice dice_;
  Instant now_ = Instant::FromNanos(1'000'000'000);
  uint64_t lives_ = 0;
  std::vector<quorate::Voter> voters_;
  std::array<Disk, 3> disks_;
  std::array<std::unique_ptr<raft::Core>, 3> cores_;
  std::deque<quorate::Message> on_the_way_;
};

}  // namespace

int main() {
  Trio trio;
  if (!trio.Commit("before")) return std::fprintf(stderr, "three replicas committed nothing within a minute\n"), 1;
  trio.RestartEach();
  if (!trio.Commit("after")) return std::fprintf(stderr, "three restarted replicas committed nothing\n"), 1;
  const size_t before = trio.CountOf("before");
  const size_t after = trio.CountOf("after");
  std::printf("%zu and %zu copies\n", before, after);
  return before == 3 && after == 3 ? 0 : 1;
}
