#include "partition/world.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "wire/errors.h"

namespace quorate::partition {
namespace {

constexpr absl::Duration kFetchWait = absl::Milliseconds(50);
constexpr absl::Duration kFetchTimeout = absl::Milliseconds(200);

}  // namespace

World::World(WorldOptions options)
    : options_(options), random_(options.seed), nodes_(static_cast<size_t>(options.replicas) + 1) {
  truth_.leader_epoch = 0;
  truth_.partition_epoch = 0;
  for (int id = 1; id <= options_.replicas; ++id) truth_.replicas.push_back(NodeId(id));
  truth_.isr = truth_.replicas;
  producers_.resize(static_cast<size_t>(options_.producers));
  for (int id = 1; id <= options_.replicas; ++id) Start(id);
}

// ---- Time and messages ----

void World::After(absl::Duration delay, Event event) {
  events_.emplace(std::make_pair(now_ + delay, ++last_event_), std::move(event));
}

void World::At(int id, absl::Duration delay, std::function<void(Node&)> event) {
  After(delay, [this, id, life = node(id).life, event = std::move(event)] {
    if (node(id).life == life && alive(id)) event(node(id));
  });
}

// Loses some, and delivers in any order.
bool World::Send(int from, int to, std::function<void(Node&)> event) {
  if (random_.Below(1000) < static_cast<uint64_t>(options_.drop_permille)) return false;
  After(Below(options_.delay_max), [this, from, to, event = std::move(event)] {
    if (alive(to) && !cut_.contains(std::minmax(from, to))) event(node(to));
  });
  return true;
}

absl::Duration World::Below(absl::Duration max) {
  return absl::Microseconds(1 + random_.Below(static_cast<uint64_t>(absl::ToInt64Microseconds(max))));
}

void World::RunFor(absl::Duration time) {
  const Instant end = now_ + time;
  while (!events_.empty() && events_.begin()->first.first <= end) {
    auto first = events_.extract(events_.begin());
    now_ = first.key().first;
    first.mapped()();
  }
  now_ = end;
}

bool World::RunUntil(const std::function<bool()>& done, absl::Duration time) {
  const Instant end = now_ + time;
  while (now_ < end) {
    if (done()) return true;
    RunFor(absl::Milliseconds(5));
  }
  return done();
}

// ---- A node's life ----

void World::Start(int id) {
  Node& self = node(id);
  ++self.life;
  self.memory = self.disk;
  self.replica =
      std::make_unique<Replica>(ReplicaOptions{NodeId(id), options_.lag_time_max, options_.min_insync_replicas});
  self.checked = self.memory.start;
  self.news = 0;
  self.proposing_until = now_;
  Do(id, [&](Replica& replica, Effects* out) { replica.OnOpened(now_, self.memory.Opened(), out); });
  // It begins with the metadata that it has, perhaps as the leader that it was; its registration ends that. While it
  // still reads them, it may believe for a moment in what was true long ago.
  if (!history_.empty()) {
    self.in_the_past = random_.Below(3) == 0;
    const PartitionInfo& then = self.in_the_past ? history_[random_.Below(history_.size())] : truth_;
    Do(id, [&](Replica& replica, Effects* out) { replica.OnAssignment(now_, then, brokers_, out); });
    At(id, Below(options_.metadata_delay_max), [this, id, truth = truth_, brokers = brokers_](Node& me) {
      me.in_the_past = false;
      Do(id, [&](Replica& replica, Effects* out) { replica.OnAssignment(now_, truth, brokers, out); });
    });
  }
  At(id, Below(options_.metadata_delay_max), [this, id](Node&) { Register(id); });
  At(id, options_.lag_time_max / 2, [this, id](Node&) { CheckLag(id); });
}

// What was on its way to the disk is there up to some point.
void World::Crash(int id) {
  Node& self = node(id);
  const uint64_t kept = random_.Below(self.calls.size() + 1);
  for (uint64_t i = 0; i < kept; ++i) self.calls[i].apply(self.disk);
  self.calls.clear();
  self.disk_busy = self.fetching = false;
  self.parked.clear();
  self.waiting.clear();
  self.replica = nullptr;
  ++self.life;
  // Its connections break: the controller knows soon, or it comes back before.
  After(Below(absl::Milliseconds(300)), [this, id] {
    if (!alive(id)) Fence(id);
  });
}

void World::Do(int id, const std::function<void(Replica&, Effects*)>& event) {
  Effects effects;
  event(*node(id).replica, &effects);
  Carry(id, effects);
  Check(id);
}

void World::Carry(int id, const Effects& effects) {
  Node& self = node(id);
  for (const LogChange& change : effects.log) Change(id, change);
  for (const Finished& finished : effects.finished) {
    auto waiting = self.waiting.extract(finished.token);
    if (waiting.empty()) {
      Complain(absl::StrCat("node ", id, " finished a write that doesn't wait"));
    } else {
      waiting.mapped()(finished.error, finished.offset);
    }
  }
  for (const uint64_t token : effects.wake) {
    const auto parked = self.parked.extract(token);
    if (!parked.empty()) AnswerFetch(id, parked.mapped());
  }
  if (effects.fetch) At(id, absl::ZeroDuration(), [this, id](Node&) { Fetch(id); });
  if (effects.isr) At(id, absl::ZeroDuration(), [this, id](Node&) { ProposeIsr(id); });
}

void World::CheckLag(int id) {
  ProposeIsr(id);
  At(id, options_.lag_time_max / 2, [this, id](Node&) { CheckLag(id); });
  Do(id, [&](Replica& replica, Effects* out) { replica.OnTime(now_, out); });
}

// One at a time: what isn't answered within that time won't be taken any more.
void World::ProposeIsr(int id) {
  if (now_ < node(id).proposing_until) return;
  std::optional<IsrProposal> proposal;
  Do(id, [&](Replica& replica, Effects* out) { proposal = replica.ProposeIsr(now_, out); });
  if (!proposal.has_value()) return;
  node(id).proposing_until = now_ + options_.metadata_delay_max * 2;
  After(Below(options_.metadata_delay_max), [=, this] { OnIsrProposal(id, *proposal); });
}

// ---- Followers fetch ----

void World::Fetch(int id) {
  Node& self = node(id);
  const std::optional<FetchPosition> asked = self.replica->NextFetch(now_);
  if (!asked.has_value()) {
    if (self.replica->paused_until() > now_) {
      At(id, self.replica->paused_until() - now_, [this, id](Node&) { Fetch(id); });
    }
    return;
  }
  if (self.fetching) return;
  self.fetching = true;
  const uint64_t token = ++last_token_;
  const int leader = asked->leader.value();
  if (asked->ask_offsets) {
    AskOffsets(id, *asked);
  } else {
    Parked request{id, {}, *asked, self.replica->high_watermark()};
    request.fetch = {NodeId(id), self.broker_epoch, asked->from, asked->start, asked->leader_epoch, asked->last_epoch};
    Send(id, leader, [=, this](Node&) { OnFetchRequest(leader, token, request); });
  }
  self.fetch_token = token;
  At(id, kFetchTimeout, [this, id, token](Node& me) {
    if (!me.fetching || me.fetch_token != token) return;
    me.fetching = false;
    Fetch(id);
  });
}

void World::OnFetchRequest(int id, uint64_t token, const Parked& request) {
  Node& self = node(id);
  Do(id, [&](Replica& replica, Effects* out) { replica.OnFollowerFetch(now_, request.fetch, out); });
  const ReadPlan plan = self.replica->PlanFollowerRead(request.fetch);
  const bool nothing = plan.error == 0 && !plan.diverging.has_value() && plan.limit <= request.fetch.from &&
                       plan.high_watermark <= request.told_high_watermark;
  if (!nothing) return AnswerFetch(id, request);
  self.replica->WaitForData(token, ReadLimit::kEnd, request.fetch.from);
  self.parked.emplace(token, request);
  At(id, kFetchWait, [this, id, token](Node& me) {
    const auto parked = me.parked.extract(token);
    if (parked.empty()) return;
    me.replica->StopWaiting(token);
    AnswerFetch(id, parked.mapped());
  });
}

void World::AnswerFetch(int id, const Parked& request) {
  Node& self = node(id);
  const ReadPlan plan = self.replica->PlanFollowerRead(request.fetch);
  Fetched answer{plan.error, plan.diverging, plan.high_watermark, plan.start, {}};
  std::vector<StoredBatch> batches;
  if (plan.error == 0 && !plan.diverging.has_value()) {
    for (const StoredBatch& batch : self.memory.batches) {
      if (batch.info.end() <= request.fetch.from || batch.info.base >= plan.limit) continue;
      batches.push_back(batch);
      if (random_.Below(4) == 0) break;
    }
  }
  Send(id, request.from, [=, this](Node&) { OnFetchResponse(request.from, request.asked, answer, batches); });
}

void World::OnFetchResponse(int id, const FetchPosition& asked, const Fetched& answer,
                            const std::vector<StoredBatch>& batches) {
  Node& self = node(id);
  self.fetching = false;
  std::vector<BatchInfo> infos;
  for (const StoredBatch& batch : batches) infos.push_back(batch.info);
  Fetched whole = answer;
  whole.batches = infos;
  if (answer.diverging.has_value()) ++totals_.truncations;
  Effects effects;
  const size_t taken = self.replica->OnFetched(now_, asked, whole, 0, &effects);
  // Changes of the log come before what is appended.
  Effects changes;
  changes.log.swap(effects.log);
  Carry(id, changes);
  Write(id, {batches.begin(), batches.begin() + static_cast<std::ptrdiff_t>(taken)});
  Carry(id, effects);
  Check(id);
  At(id, absl::ZeroDuration(), [this, id](Node&) { Fetch(id); });
}

void World::AskOffsets(int id, const FetchPosition& asked) {
  const int leader = asked.leader.value();
  Send(id, leader, [=, this](Node& there) {
    if (there.replica->CheckLeader(asked.leader_epoch) != 0) return;
    const Offset start = there.replica->start();
    const Offset end = there.replica->end();
    Send(leader, id, [=, this](Node& me) {
      me.fetching = false;
      Do(id, [&](Replica& replica, Effects* out) { replica.OnLeaderOffsets(now_, asked, start, end, out); });
      Fetch(id);
    });
  });
}

}  // namespace quorate::partition
