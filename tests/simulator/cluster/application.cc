#include "simulator/cluster/application.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "base/little_endian.h"
#include "simulator/cluster/plan.h"

namespace quorate::cluster_simulator {

namespace {

constexpr absl::Duration kFetchWait = absl::Seconds(1);
constexpr absl::Duration kCallTimeout = absl::Seconds(2);
constexpr size_t kRecordsPerFetch = 20;
constexpr uint8_t kRecordsReply = 0;
constexpr uint8_t kDivergingReply = 1;

Offset EndOf(size_t records) { return Offset(static_cast<int64_t>(records)); }

EpochEnds OutlineOf(const ShardLog& log) {
  EpochEnds outline;
  for (size_t at = 0; at < log.records.size(); ++at) {
    const Epoch epoch(log.records[at].epoch);
    if (outline.empty() || outline.back().epoch != epoch) outline.push_back({epoch, {}});
    outline.back().end = EndOf(at + 1);
  }
  return outline;
}

std::string RecordsReply(const ShardLog& log, size_t from) {
  std::string reply;
  AppendLittleEndian(kRecordsReply, &reply);
  for (size_t at = from; at < std::min(log.records.size(), from + kRecordsPerFetch); ++at) {
    AppendLittleEndian(log.records[at].epoch, &reply);
    AppendLittleEndian(log.records[at].id, &reply);
  }
  return reply;
}

}  // namespace

Application::Application(const Parts& parts)
    : parts_(parts),
      process_(parts.ledger->NewId()),
      thread_(parts.scheduler, parts.process),
      disk_(parts.scheduler, parts.disk) {}

Application::Hosted* Application::Find(const ShardPtr& shard) {
  const auto found = hosted_.find(shard->id());
  return found != hosted_.end() && found->second.shard == shard ? &found->second : nullptr;
}

bool Application::HasLostSince(const ShardPtr& shard, int losses) {
  return Find(shard) != nullptr && Find(shard)->losses != losses;
}

// Timers end with the process, whereas a Lane's destructor runs posted tasks.
void Application::After(absl::Duration delay, const ShardPtr& shard, Task task) {
  thread_.PostAt(parts_.scheduler->Now() + delay, [this, shard, task = std::move(task)]() mutable {
    if (Find(shard) != nullptr) std::move(task)();
  });
}

void Application::Sync(const ShardPtr& shard, Task done) {
  const size_t end = parts_.logs->at(shard->id()).records.size();
  disk_.PostAt(Instant(), [this, shard, end, losses = Find(shard)->losses, done = std::move(done)]() mutable {
    if (Find(shard) == nullptr || HasLostSince(shard, losses)) return;
    ShardLog& log = parts_.logs->at(shard->id());
    log.durable = std::max(log.durable, end);
    std::move(done)();
  });
}

// ---- A shard's life ----

void Application::Begin(const ShardPtr& shard, bool is_replicated) {
  if (!hosted_.try_emplace(shard->id(), Hosted{shard, is_replicated}).second)
    parts_.report->Violate("shard-calls", absl::StrCat(shard->topic(), " gets a second shard before OnLost"));
  if (is_replicated) parts_.logs->try_emplace(shard->id());
}

void Application::OnAcquired(const ShardPtr& shard) {
  const bool is_replicated = shard->topic() != kOwnedTopic;
  Begin(shard, is_replicated);
  parts_.ledger->OnAcquired(shard, process_, is_replicated ? parts_.logs->at(shard->id()).records : ShardLog().records);
}

void Application::OnHandOver(const ShardPtr& shard, Task release) {
  // The longest drain outlasts every lease.
  const absl::Duration drain = absl::Milliseconds(Pick(parts_.scheduler->random(), {0, 0, 0, 30, 300, 10'000}));
  After(drain, shard, [this, shard, release = std::move(release)]() mutable {
    parts_.ledger->OnReleased(*shard);
    std::move(release)();
  });
}

void Application::OnLost(const ShardPtr& shard) {
  if (Find(shard) == nullptr || shard->HoldsLease() || shard->is_current())
    parts_.report->Violate("shard-calls", absl::StrCat(shard->topic(), " loses an unknown shard, or a valid one"));
  hosted_.erase(shard->id());
}

std::optional<EpochEnds> Application::DescribeLog(const PartitionId& id) {
  if (hosted_.contains(id)) parts_.report->Violate("shard-calls", "a log is described while it has a shard");
  const auto found = parts_.logs->find(id);
  if (found == parts_.logs->end()) return std::nullopt;
  found->second.durable = found->second.records.size();
  return OutlineOf(found->second);
}

void Application::OnRemoved(const PartitionId& id) {
  if (hosted_.contains(id)) return parts_.report->Violate("shard-calls", "a log is removed while it has a shard");
  parts_.report->Count("shard logs removed", parts_.logs->erase(id));
}

std::vector<PartitionId> Application::ListLogs() {
  std::vector<PartitionId> ids;
  for (const auto& [id, log] : *parts_.logs) ids.push_back(id);
  return ids;
}

void Application::CutLog(Hosted& hosted, Random& random) {
  const PartitionId& id = hosted.shard->id();
  const auto log = parts_.logs->find(id);
  const size_t kept = random.Below(2) == 0 ? 0 : random.Below(log->second.durable + 1);
  parts_.report->Trace(absl::StrCat("a log of partition ", id.partition, " is cut to ", kept, " records"));
  parts_.report->Count("shard logs lost while running");
  log->second.records.resize(log->second.durable = kept);
  if (kept == 0 && random.Below(4) != 0) parts_.logs->erase(log);
  ++hosted.losses;
  hosted.waiting.clear();
}

bool Application::LoseFollowedLog(const PartitionId& id, Random& random) {
  const auto hosted = hosted_.find(id);
  if (hosted == hosted_.end() || hosted->second.shard->leads() || !parts_.logs->contains(id)) return false;
  CutLog(hosted->second, random);
  FetchAfter(absl::Seconds(3), hosted->second.shard);
  return true;
}

void Application::LoseLogs(Random& random) {
  for (auto& [id, hosted] : hosted_) {
    if (!parts_.logs->contains(id) || (hosted.shard->leads() && random.Below(2) == 0)) continue;
    CutLog(hosted, random);
    if (hosted.shard->leads() || random.Below(4) == 0) hosted.shard->ReportLostRecords().IgnoreError();
    if (!hosted.shard->leads()) FetchAfter(absl::Seconds(Pick(random, {0, 3, 3})), hosted.shard);
  }
}

// ---- Leading ----

void Application::Work() {
  if (parts_.process->IsClosed()) return;
  Random& random = parts_.scheduler->random();
  for (auto& [id, hosted] : hosted_) {
    if (!hosted.shard->leads()) continue;
    // Bisection finds the longest promise that the lease gives.
    if (hosted.shard->HoldsLease()) {
      absl::Duration promised;
      for (absl::Duration step = absl::Seconds(4); step > absl::Milliseconds(1); step /= 2) {
        if (hosted.shard->HoldsLease(promised + step)) promised += step;
      }
      parts_.ledger->OnPromise(*hosted.shard, parts_.clock_rate.ToTrue(promised));
    }
    if (hosted.is_replicated && random.Below(5) == 0 && hosted.shard->CheckWritable().ok()) Write(hosted);
  }
}

void Application::ResignOne(Random& random) {
  if (hosted_.empty() || parts_.process->IsClosed()) return;
  const auto chosen = std::next(hosted_.begin(), static_cast<ptrdiff_t>(random.Below(hosted_.size())));
  if (chosen->second.shard->Resign().ok()) parts_.report->Count("shards resigned");
}

void Application::Write(Hosted& hosted) {
  const ShardPtr shard = hosted.shard;
  std::vector<ShardRecord>& records = parts_.logs->at(shard->id()).records;
  const ShardRecord record = records.emplace_back(ShardRecord{shard->token(), parts_.ledger->NewId()});
  const size_t end = records.size();
  AnswerFollowers(hosted);
  Sync(shard, [shard, end] { shard->ReportDurable(EndOf(end)).IgnoreError(); });
  shard
      ->AwaitCommitted(EndOf(end), kCallTimeout,
                       [this, shard, end, record](const absl::Status& committed) {
                         if (committed.ok()) parts_.ledger->OnAcknowledged(*shard, end - 1, record);
                       })
      .IgnoreError();
}

void Application::AnswerFollowers(Hosted& hosted) {
  for (auto& [follower, fetch] : std::exchange(hosted.waiting, {}))
    std::move(fetch.second)(RecordsReply(parts_.logs->at(hosted.shard->id()), fetch.first));
}

void Application::OnMessage(const ShardPtr& shard, NodeId from, const std::string& message, Shard::Reply reply) {
  Hosted* const hosted = Find(shard);
  if (hosted == nullptr) return parts_.report->Violate("shard-calls", "a message arrives for an unknown shard");
  const absl::StatusOr<FollowerProgress> progress = shard->Report(message);
  if (!progress.ok()) return std::move(reply)(progress.status());
  if (progress->diverging.has_value()) {
    std::string bytes;
    AppendLittleEndian(kDivergingReply, &bytes);
    AppendLittleEndian(progress->diverging->epoch.value(), &bytes);
    AppendLittleEndian(progress->diverging->end.value(), &bytes);
    return std::move(reply)(std::move(bytes));
  }
  const ShardLog& log = parts_.logs->at(shard->id());
  const auto end = static_cast<size_t>(progress->end.end.value());
  if (end < log.records.size()) return std::move(reply)(RecordsReply(log, end));
  hosted->waiting[from] = {end, std::move(reply)};
  if (std::exchange(hosted->has_timer, true)) return;
  After(kFetchWait, shard, [this, shard] {
    Find(shard)->has_timer = false;
    AnswerFollowers(*Find(shard));
  });
}

// ---- Following ----

void Application::OnFollow(const ShardPtr& shard) {
  Begin(shard, /*is_replicated=*/true);
  Sync(shard, [this, shard] { Fetch(shard); });
}

void Application::FetchAfter(absl::Duration delay, const ShardPtr& shard) {
  if (Find(shard) == nullptr) return;
  After(delay, shard, [this, shard, losses = Find(shard)->losses] {
    if (!HasLostSince(shard, losses)) Fetch(shard);
  });
}

void Application::Fetch(const ShardPtr& shard) {
  if (parts_.scheduler->Now() < fetches_from_) return FetchAfter(kFetchWait, shard);
  const ShardLog& log = (*parts_.logs)[shard->id()];
  const Epoch last(log.records.empty() ? -1 : log.records.back().epoch);
  absl::StatusOr<std::string> acknowledgement = shard->Acknowledge({last, EndOf(log.records.size())});
  if (!acknowledgement.ok()) return;
  shard
      ->Send(shard->leader(), *std::move(acknowledgement), kCallTimeout,
             [this, shard, losses = Find(shard)->losses](const absl::StatusOr<std::string>& reply) {
               if (HasLostSince(shard, losses)) return;
               if (!reply.ok()) return FetchAfter(absl::Milliseconds(100), shard);
               OnFetched(shard, *reply);
             })
      .IgnoreError();
}

void Application::OnFetched(const ShardPtr& shard, const std::string& reply) {
  if (Find(shard) == nullptr) return parts_.report->Violate("shard-calls", "a reply arrives after OnLost");
  ShardLog& log = parts_.logs->at(shard->id());
  ByteReader in(reply);
  if (in.Take<uint8_t>() == kDivergingReply) {
    parts_.report->Count("shard logs truncated");
    const Epoch epoch(in.Take<int32_t>());
    log.durable = static_cast<size_t>(TruncationPoint(OutlineOf(log), {epoch, Offset(in.Take<int64_t>())}).value());
    log.records.resize(log.durable);
  } else {
    for (size_t left = reply.size() / sizeof(ShardRecord); left > 0; --left)
      log.records.push_back({in.Take<int32_t>(), in.Take<uint32_t>()});
  }
  Sync(shard, [this, shard] { Fetch(shard); });
}

}  // namespace quorate::cluster_simulator
