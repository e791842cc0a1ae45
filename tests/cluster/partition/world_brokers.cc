#include "cluster/partition/world_brokers.h"

#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"

namespace quorate::partition {
namespace {

constexpr absl::Duration kFetchWait = absl::Milliseconds(50);
constexpr absl::Duration kFetchTimeout = absl::Milliseconds(200);

}  // namespace

void WorldBrokers::Start(int id) {
  WorldNode& self = stage_.node(id);
  ++self.life;
  self.memory = self.disk;
  self.replica = std::make_unique<Replica>(
      ReplicaOptions{NodeId(id), stage_.options.lag_time_max, stage_.options.min_insync_replicas});
  self.checked = self.memory.start;
  self.news = 0;
  self.proposing_until = stage_.now();
  Do(id, [&](Replica& replica, Effects* out) { replica.OnOpened(stage_.now(), self.memory.Opened(), out); });
  // A restarted broker receives metadata before it registers with the controller. That metadata may still name it as
  // the leader. In one restart out of three, the broker first sees a random older state, as if replaying the metadata
  // log.
  if (!controller_.history().empty()) {
    self.in_the_past = stage_.random.Below(3) == 0;
    const PartitionInfo& then = self.in_the_past
                                    ? controller_.history()[stage_.random.Below(controller_.history().size())]
                                    : controller_.truth();
    Do(id,
       [&](Replica& replica, Effects* out) { replica.OnAssignment(stage_.now(), then, controller_.brokers(), out); });
    stage_.OnNode(
        id, stage_.Below(stage_.options.metadata_delay_max),
        [this, id, truth = controller_.truth(), brokers = controller_.brokers()](WorldNode& me) {
          me.in_the_past = false;
          Do(id, [&](Replica& replica, Effects* out) { replica.OnAssignment(stage_.now(), truth, brokers, out); });
        });
  }
  stage_.OnNode(id, stage_.Below(stage_.options.metadata_delay_max), [this, id](WorldNode&) { Register(id); });
  stage_.OnNode(id, stage_.options.lag_time_max / 2, [this, id](WorldNode&) { CheckLag(id); });
}

// Crashes the broker. A random prefix of its queue of pending writes still reaches the disk.
void WorldBrokers::Crash(int id) {
  WorldNode& self = stage_.node(id);
  const uint64_t kept = stage_.random.Below(self.calls.size() + 1);
  for (uint64_t i = 0; i < kept; ++i) self.calls[i].apply(self.disk);
  self.calls.clear();
  self.disk_busy = self.fetching = false;
  self.parked.clear();
  self.waiting.clear();
  self.replica = nullptr;
  ++self.life;
  // The controller notices the crash within 300 ms, and fences the broker if it is still down.
  stage_.After(stage_.Below(absl::Milliseconds(300)), [this, id] {
    if (!stage_.alive(id)) Fence(id);
  });
}

void WorldBrokers::Do(int id, const std::function<void(Replica&, Effects*)>& event) {
  Effects effects;
  event(*stage_.node(id).replica, &effects);
  Carry(id, effects);
  referee_.Check(id);
}

void WorldBrokers::Carry(int id, const Effects& effects) {
  WorldNode& self = stage_.node(id);
  for (const LogChange& change : effects.log) Change(id, change);
  for (const Finished& finished : effects.finished) {
    auto waiting = self.waiting.extract(finished.token);
    if (waiting.empty()) {
      referee_.Complain(absl::StrCat("node ", id, " finished a write that wasn't pending"));
    } else {
      waiting.mapped()(finished.error, finished.offset);
    }
  }
  for (const uint64_t token : effects.wake) {
    const auto parked = self.parked.extract(token);
    if (!parked.empty()) AnswerFetch(id, parked.mapped());
  }
  if (effects.fetch) stage_.OnNode(id, absl::ZeroDuration(), [this, id](WorldNode&) { Fetch(id); });
  if (effects.isr) stage_.OnNode(id, absl::ZeroDuration(), [this, id](WorldNode&) { ProposeIsr(id); });
}

void WorldBrokers::CheckLag(int id) {
  ProposeIsr(id);
  stage_.OnNode(id, stage_.options.lag_time_max / 2, [this, id](WorldNode&) { CheckLag(id); });
  Do(id, [&](Replica& replica, Effects* out) { replica.OnTime(stage_.now(), out); });
}

// A broker has at most one ISR proposal in flight. If the response is lost, the broker waits until `proposing_until`
// before it proposes again. The wait is twice the longest message delay, so the earlier proposal has reached the
// controller by then.
void WorldBrokers::ProposeIsr(int id) {
  if (stage_.now() < stage_.node(id).proposing_until) return;
  std::optional<IsrProposal> proposal;
  Do(id, [&](Replica& replica, Effects* out) { proposal = replica.ProposeIsr(stage_.now(), out); });
  if (!proposal.has_value()) return;
  stage_.node(id).proposing_until = stage_.now() + stage_.options.metadata_delay_max * 2;
  stage_.After(stage_.Below(stage_.options.metadata_delay_max), [=, this] { OnIsrProposal(id, *proposal); });
}

// ---- Metadata updates ----

void WorldBrokers::Register(int id) {
  stage_.node(id).broker_epoch = controller_.Register(id);
  Publish();
}

void WorldBrokers::Fence(int id) {
  controller_.Fence(id);
  Publish();
  // If the broker is alive, its next heartbeat unfences it.
  stage_.After(stage_.Below(absl::Milliseconds(200)), [this, id] {
    if (!stage_.alive(id)) return;
    controller_.Unfence(id);
    Publish();
  });
}

void WorldBrokers::MoveLeadership() {
  controller_.MoveLeadership();
  Publish();
}

void WorldBrokers::BounceNextLeader() {
  MoveLeadership();
  const int id = controller_.truth().leader.value();
  if (controller_.truth().leader == kNoNode || !stage_.alive(id)) return;
  stage_.node(id).disk_busy = true;
  stage_.OnNode(id, stage_.Below(absl::Milliseconds(200)), [this, id](WorldNode&) {
    Crash(id);
    Start(id);
  });
}

void WorldBrokers::Publish() {
  ++last_news_;
  for (int id = 1; id <= stage_.options.replicas; ++id) {
    if (!stage_.alive(id)) continue;
    // Each update carries the full state. Updates may be reordered, but none is lost.
    stage_.OnNode(
        id, stage_.Below(stage_.options.metadata_delay_max),
        [this, id, news = last_news_, truth = controller_.truth(), brokers = controller_.brokers()](WorldNode& me) {
          if (news < me.news) return;
          me.news = news;
          me.in_the_past = false;
          Do(id, [&](Replica& replica, Effects* out) { replica.OnAssignment(stage_.now(), truth, brokers, out); });
        });
  }
}

void WorldBrokers::OnIsrProposal(int from, const IsrProposal& proposal) {
  const wire::ErrorCode error{controller_.AlterIsr(proposal)};
  if (error == 0) {
    for (const IsrMember& member : proposal.isr) referee_.CheckMember(member.id);
    Publish();
  }
  if (!stage_.alive(from)) return;
  // The response may get lost. The leader then repeats the proposal at its next lag check.
  if (stage_.random.Below(1000) < static_cast<uint64_t>(stage_.options.drop_permille)) return;
  stage_.OnNode(from, stage_.Below(stage_.options.metadata_delay_max), [=, this](WorldNode& me) {
    me.proposing_until = stage_.now();
    Do(from, [&](Replica& replica, Effects* out) { replica.OnIsrResponse(stage_.now(), proposal, error, out); });
  });
}

// ---- Disks: a write changes the in-memory log at once, and reaches the disk later, in order ----

void WorldBrokers::Call(int id, DiskCall call) {
  WorldNode& self = stage_.node(id);
  call.apply(self.memory);
  self.calls.push_back(std::move(call));
  RunDisk(id);
}

void WorldBrokers::RunDisk(int id) {
  WorldNode& self = stage_.node(id);
  if (self.disk_busy || self.calls.empty()) return;
  self.disk_busy = true;
  stage_.OnNode(id, stage_.Below(stage_.options.disk_max), [this, id](WorldNode& me) {
    me.disk_busy = false;
    DiskCall call = std::move(me.calls.front());
    me.calls.pop_front();
    call.apply(me.disk);
    RunDisk(id);
    call.done();
  });
}

void WorldBrokers::Write(int id, const std::vector<StoredBatch>& batches) {
  if (batches.empty()) return;
  const Offset high_watermark = stage_.node(id).replica->high_watermark();
  const Offset end = batches.back().info.end();
  Call(id, {[=](ModelLog& log) { log.Append(batches, high_watermark); },
            [=, this] { Do(id, [&](Replica& replica, Effects* out) { replica.OnDurable(stage_.now(), end, out); }); }});
}

void WorldBrokers::Change(int id, const LogChange& change) {
  if (change.kind == LogChange::Kind::kReset) stage_.node(id).checked = change.offset;
  Call(id, {[=](ModelLog& log) { log.Change(change); },
            [=, this] {
              Do(id, [&](Replica& replica, Effects* out) {
                if (change.kind == LogChange::Kind::kStartEpoch)
                  replica.OnEpochDurable(stage_.now(), change.epoch, out);
                if (change.kind == LogChange::Kind::kAdvanceLogStart)
                  replica.OnStartDurable(stage_.now(), change.offset, out);
                if (change.kind == LogChange::Kind::kReset) replica.OnDurable(stage_.now(), change.offset, out);
                if (change.kind == LogChange::Kind::kTruncate) {
                  stage_.node(id).checked = stage_.node(id).memory.start;
                  replica.OnOpened(stage_.now(), stage_.node(id).memory.Opened(), out);
                }
              });
            }});
}

// ---- Followers fetch ----

void WorldBrokers::Fetch(int id) {
  WorldNode& self = stage_.node(id);
  const std::optional<FetchPosition> asked = self.replica->NextFetch(stage_.now());
  if (!asked.has_value()) {
    if (self.replica->backoff_until() > stage_.now()) {
      stage_.OnNode(id, self.replica->backoff_until() - stage_.now(), [this, id](WorldNode&) { Fetch(id); });
    }
    return;
  }
  if (self.fetching) return;
  self.fetching = true;
  const uint64_t token = ++stage_.last_token;
  const int leader = asked->leader.value();
  if (asked->request_offsets) {
    AskOffsets(id, *asked);
  } else {
    ParkedFetch request{id, {}, *asked, self.replica->high_watermark()};
    request.fetch = {NodeId(id), self.broker_epoch, asked->from, asked->start, asked->leader_epoch, asked->last_epoch};
    stage_.Send(id, leader, [=, this](WorldNode&) { OnFetchRequest(leader, token, request); });
  }
  self.fetch_token = token;
  stage_.OnNode(id, kFetchTimeout, [this, id, token](WorldNode& me) {
    if (!me.fetching || me.fetch_token != token) return;
    me.fetching = false;
    Fetch(id);
  });
}

void WorldBrokers::OnFetchRequest(int id, uint64_t token, const ParkedFetch& request) {
  WorldNode& self = stage_.node(id);
  Do(id, [&](Replica& replica, Effects* out) { replica.OnFollowerFetch(stage_.now(), request.fetch, out); });
  const ReadPlan plan = self.replica->PlanFollowerRead(request.fetch);
  const bool nothing = plan.error == 0 && !plan.diverging.has_value() && plan.limit <= request.fetch.from &&
                       plan.high_watermark <= request.told_high_watermark;
  if (!nothing) return AnswerFetch(id, request);
  self.replica->WaitForData(token, ReadLimit::kEnd, request.fetch.from);
  self.parked.emplace(token, request);
  stage_.OnNode(id, kFetchWait, [this, id, token](WorldNode& me) {
    const auto parked = me.parked.extract(token);
    if (parked.empty()) return;
    me.replica->StopWaiting(token);
    AnswerFetch(id, parked.mapped());
  });
}

void WorldBrokers::AnswerFetch(int id, const ParkedFetch& request) {
  WorldNode& self = stage_.node(id);
  const ReadPlan plan = self.replica->PlanFollowerRead(request.fetch);
  Fetched answer{plan.error, plan.diverging, plan.high_watermark, plan.start, {}};
  std::vector<StoredBatch> batches;
  if (plan.error == 0 && !plan.diverging.has_value()) {
    for (const StoredBatch& batch : self.memory.batches) {
      if (batch.info.end() <= request.fetch.from || batch.info.base >= plan.limit) continue;
      batches.push_back(batch);
      if (stage_.random.Below(4) == 0) break;
    }
  }
  stage_.Send(id, request.from,
              [=, this](WorldNode&) { OnFetchResponse(request.from, request.asked, answer, batches); });
}

void WorldBrokers::OnFetchResponse(int id, const FetchPosition& asked, const Fetched& answer,
                                   const std::vector<StoredBatch>& batches) {
  WorldNode& self = stage_.node(id);
  self.fetching = false;
  std::vector<BatchInfo> infos;
  for (const StoredBatch& batch : batches) infos.push_back(batch.info);
  Fetched whole = answer;
  whole.batches = infos;
  if (answer.diverging.has_value()) ++stage_.totals.truncations;
  Effects effects;
  const size_t taken = self.replica->OnFetched(stage_.now(), asked, whole, 0, &effects);
  // Apply the log changes, such as truncations, before the appends.
  Effects changes;
  changes.log.swap(effects.log);
  Carry(id, changes);
  Write(id, {batches.begin(), batches.begin() + static_cast<std::ptrdiff_t>(taken)});
  Carry(id, effects);
  referee_.Check(id);
  stage_.OnNode(id, absl::ZeroDuration(), [this, id](WorldNode&) { Fetch(id); });
}

void WorldBrokers::AskOffsets(int id, const FetchPosition& asked) {
  const int leader = asked.leader.value();
  stage_.Send(id, leader, [=, this](WorldNode& there) {
    if (there.replica->CheckLeader(asked.leader_epoch) != 0) return;
    const Offset start = there.replica->start();
    const Offset end = there.replica->end();
    stage_.Send(leader, id, [=, this](WorldNode& me) {
      me.fetching = false;
      Do(id, [&](Replica& replica, Effects* out) { replica.OnLeaderOffsets(stage_.now(), asked, start, end, out); });
      Fetch(id);
    });
  });
}

}  // namespace quorate::partition
