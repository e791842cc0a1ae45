#include "store.h"

#include <future>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "quorate/status.h"

namespace kv {
namespace {

namespace q = quorate;

constexpr absl::Duration kCommitTimeout = absl::Seconds(5);
// The leader answers a fetch only when it has records, so an idle follower repeats it this often.
constexpr absl::Duration kFetchTimeout = absl::Seconds(1);
constexpr absl::string_view kDiverging = "diverging";

std::string RecordsFrom(const ShardLog& log, size_t from) {
  std::string lines;
  for (; from < log.records().size() && lines.size() < q::kShardMessageBytesMax / 2; ++from)
    lines += log.records()[from].ToLine();
  return lines;
}

std::filesystem::path AsidePath(std::filesystem::path path) {
  return path += absl::StrCat(".stray-", absl::ToUnixNanos(absl::Now()));
}

}  // namespace

// ---- The leader ----

void Store::OnAcquired(const q::ShardPtr& shard) {
  const std::lock_guard lock(mutex_);
  Led& led = led_[shard->id()] = {shard};
  for (const Record& record : LogOf(shard->id()).records()) led.values[record.key] = record.value;
}

void Store::OnLost(const q::ShardPtr& shard) {
  const std::lock_guard lock(mutex_);
  led_.erase(shard->id());
}

// A read appends an empty record. Its commit proves that no other node has led meanwhile, whatever the clocks do.
absl::StatusOr<std::string> Store::Execute(const q::PartitionId& id, const std::string& key,
                                           const std::optional<std::string>& value) {
  std::unique_lock lock(mutex_);
  const auto found = led_.find(id);
  if (found == led_.end())
    return q::MakeError(q::Reason::kNotLeader, q::Outcome::kNotApplied, "this node isn't leader");
  Led& led = found->second;
  if (absl::Status writable = led.shard->CheckWritable(); !writable.ok()) return writable;

  ShardLog& log = LogOf(id);
  log.Append({led.shard->token(), value.has_value() ? key : "", value.value_or("")});
  if (value.has_value()) led.values[key] = *value;
  const std::string result = led.values.contains(key) ? led.values[key] : "";
  for (auto& [follower, fetch] : std::exchange(led.fetches, {})) {
    if (fetch.from.has_value()) std::move(fetch.reply)(RecordsFrom(log, *fetch.from));
  }
  log.Sync();

  std::promise<absl::Status> committed;
  std::future<absl::Status> outcome = committed.get_future();
  absl::Status status = led.shard->ReportDurable(log.end().end);
  if (status.ok()) {
    status = led.shard->AwaitCommitted(
        log.end().end, kCommitTimeout,
        [committed = std::move(committed)](const absl::Status& done) mutable { committed.set_value(done); });
  }
  lock.unlock();
  if (status.ok()) status = outcome.get();
  if (status.ok()) return result;
  // The record is in the log, so a later leader may still commit it.
  return q::MakeError(q::ReasonOf(status), q::Outcome::kUnknown, status.message());
}

void Store::OnMessage(const q::ShardPtr& shard, q::NodeId from, const std::string& message, q::Shard::Reply reply) {
  const std::lock_guard lock(mutex_);
  const absl::StatusOr<q::FollowerProgress> progress = shard->Report(message);
  WaitingFetch fetch{std::nullopt, std::move(reply)};
  if (progress.ok() && progress->diverging.has_value()) {
    const auto [epoch, end] = *progress->diverging;
    return std::move(fetch.reply)(absl::StrCat(kDiverging, " ", epoch.value(), " ", end.value()));
  }
  if (progress.ok()) {
    const ShardLog& log = LogOf(shard->id());
    fetch.from = static_cast<size_t>(progress->end.end.value());
    if (*fetch.from < log.records().size()) return std::move(fetch.reply)(RecordsFrom(log, *fetch.from));
  }
  if (shard->leads()) led_.at(shard->id()).fetches[from] = std::move(fetch);
}

// ---- A follower ----

void Store::OnFollow(const q::ShardPtr& shard) {
  const std::lock_guard lock(mutex_);
  Fetch(shard);
}

// The loop ends with the shard, whose calls then fail.
void Store::Fetch(const q::ShardPtr& shard) {
  // An acknowledgement speaks for the disk, not for the records in memory.
  if (!std::filesystem::exists(PathOf(shard->id())) && logs_.erase(shard->id()) > 0)
    shard->ReportLostRecords().IgnoreError();
  absl::StatusOr<std::string> acknowledgement = shard->Acknowledge(LogOf(shard->id()).end());
  if (!acknowledgement.ok()) return;
  const auto done = [this, shard](const absl::StatusOr<std::string>& reply) { OnFetched(shard, reply); };
  shard->Send(shard->leader(), *std::move(acknowledgement), kFetchTimeout, done).IgnoreError();
}

void Store::OnFetched(const q::ShardPtr& shard, const absl::StatusOr<std::string>& reply) {
  if (!shard->is_current() || q::ReasonOf(reply.status()) == q::Reason::kEpochMismatch) return;
  const std::lock_guard lock(mutex_);
  if (!reply.ok()) return Fetch(shard);
  ShardLog& log = LogOf(shard->id());
  const std::vector<absl::string_view> words = absl::StrSplit(*reply, absl::MaxSplits(' ', 2));
  int32_t epoch = 0;
  int64_t end = 0;
  if (words.size() == 3 && words[0] == kDiverging && absl::SimpleAtoi(words[1], &epoch) &&
      absl::SimpleAtoi(words[2], &end)) {
    if (q::TruncationMayLoseRecords(log.Outline(), shard->info()) && std::filesystem::exists(PathOf(shard->id())))
      std::filesystem::copy_file(PathOf(shard->id()), AsidePath(PathOf(shard->id())));
    log.Truncate(static_cast<size_t>(q::TruncationPoint(log.Outline(), {q::Epoch(epoch), q::Offset(end)}).value()));
    return Fetch(shard);
  }
  for (const absl::string_view line : absl::StrSplit(*reply, '\n')) {
    std::optional<Record> record = Record::FromLine(line);
    if (!record.has_value()) break;
    log.Append(*std::move(record));
  }
  log.Sync();
  Fetch(shard);
}

// ---- The files ----

std::filesystem::path Store::PathOf(const q::PartitionId& id) const {
  return directory_ / absl::StrCat(id.topic.ToString(), ".", id.partition);
}

ShardLog& Store::LogOf(const q::PartitionId& id) { return logs_.try_emplace(id, PathOf(id)).first->second; }

std::optional<q::EpochEnds> Store::DescribeLog(const q::PartitionId& id) {
  const std::lock_guard lock(mutex_);
  if (std::filesystem::exists(PathOf(id))) return LogOf(id).Outline();
  logs_.erase(id);  // what is left of it in memory isn't durable
  return std::nullopt;
}

void Store::OnRemoved(const q::PartitionId& id) {
  const std::lock_guard lock(mutex_);
  logs_.erase(id);
  std::filesystem::remove(PathOf(id));
}

std::vector<q::PartitionId> Store::ListLogs() {
  std::vector<q::PartitionId> ids;
  for (const auto& file : std::filesystem::directory_iterator(directory_)) {
    const std::vector<std::string> parts = absl::StrSplit(file.path().filename().string(), '.');
    const auto topic = q::Uuid::Parse(parts[0]);
    int32_t partition = 0;
    if (parts.size() == 2 && topic.ok() && absl::SimpleAtoi(parts[1], &partition))
      ids.push_back({q::TopicId(*topic), partition});
  }
  return ids;
}

void Store::OnStray(const q::PartitionId& id) {
  const std::lock_guard lock(mutex_);
  logs_.erase(id);
  std::filesystem::rename(PathOf(id), AsidePath(PathOf(id)));
}

}  // namespace kv
