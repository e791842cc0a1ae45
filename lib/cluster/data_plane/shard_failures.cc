#include "cluster/data_plane/shard_failures.h"

#include <atomic>
#include <optional>

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "base/retry.h"
#include "base/utf8.h"

namespace quorate::shards {
namespace {

constexpr char kShardFailed[] = "shard_failed";
constexpr absl::Duration kShardRetryMin = absl::Milliseconds(200);
constexpr absl::Duration kShardRetryMax = absl::Seconds(10);
constexpr absl::Duration kFailureMemory = absl::Seconds(30);  // from the end of the backoff
constexpr size_t kFailureCauseMax = 1024;

std::string FailureSubject(const PartitionId& id) { return absl::StrCat(id.topic.ToString(), "-", id.partition); }

}  // namespace

// Proposes what Shard::Resign does, for an owner that has no shard.
class ShardFailures::Resignation final : public broker::IsrSource {
 public:
  Resignation(const PartitionId& id, const PartitionInfo& info)
      : id_(id), proposal_{{}, info.leader_epoch, info.partition_epoch} {}

  [[nodiscard]] int32_t partition_epoch() const { return proposal_.partition_epoch; }
  void Cancel() { stands_ = false; }

  [[nodiscard]] const PartitionId& id() const override { return id_; }
  void Poll(Polled done) override { stands_ ? std::move(done)(proposal_, true) : std::move(done)(std::nullopt, false); }
  void OnResponse(Instant /*now*/, const partition::IsrProposal& /*proposal*/, wire::ErrorCode /*error*/) override {}

 private:
  const PartitionId id_;
  const partition::IsrProposal proposal_;
  std::atomic<bool> stands_{true};
};

void ShardFailures::OnFailed(const PartitionId& id, const std::string& topic, int32_t term, absl::string_view cause) {
  Failure& failure = failures_[id];
  failure.term = term;
  cause = cause.substr(0, kFailureCauseMax);
  problems_->Raise(MakeProblem(kShardFailed, absl::StrCat(topic, "-", id.partition, " has failed on node ",
                                                          context_->options.self.value(), ": ", ReadableText(cause))),
                   FailureSubject(id));
  const Instant now = context_->clock->Now();
  if (now < failure.retry_at) return;  // no shard has begun since, so this is the same failure
  failure.retry_at = now + ExponentialBackoff(kShardRetryMin, kShardRetryMax, failure.count++);
  for (const Instant when : {failure.retry_at, failure.retry_at + kFailureMemory})
    context_->table_thread.PostAt(when, [touch = context_->touch, id] { touch(id); });
  context_->log_sink->Write(
      LogLevel::kWarning, "shards",
      absl::StrCat("event=shard_failed topic=", topic, " partition=", id.partition, " cause=", QuotedText(cause)));
}

// That a replica can follow doesn't show that it can lead.
void ShardFailures::OnBegun(const Shard& shard) {
  const auto found = failures_.find(shard.id());
  if (found == failures_.end() || !MayBegin(shard.id())) return;
  if (shard.leads() || found->second.term == kNoTerm) EndProblem(shard.id(), found->second);
}

void ShardFailures::Update(const PartitionId& id, const PartitionInfo* info, bool is_replicated) {
  const auto found = failures_.find(id);
  if (found == failures_.end()) return;
  Failure& failure = found->second;
  if (context_->clock->Now() >= failure.retry_at + kFailureMemory) {
    EndProblem(id, failure);
    failures_.erase(found);
    return;
  }
  // The count stays, because the partition may come back at once.
  if (info == nullptr) return EndProblem(id, failure);
  if (failure.resignation != nullptr && failure.resignation->partition_epoch() != info->partition_epoch)
    std::exchange(failure.resignation, nullptr)->Cancel();
  if (is_replicated || failure.term != info->leader_epoch || failure.resignation != nullptr) return;
  failure.resignation = std::make_shared<Resignation>(id, *info);
  if (const auto proposals = context_->proposals.lock()) proposals->OnSourceChange(failure.resignation);
}

bool ShardFailures::MayBegin(const PartitionId& id) const {
  const auto found = failures_.find(id);
  return found == failures_.end() || found->second.retry_at <= context_->clock->Now();
}

void ShardFailures::EndProblem(const PartitionId& id, Failure& failure) {
  failure.term = kNoTerm;
  if (failure.resignation != nullptr) std::exchange(failure.resignation, nullptr)->Cancel();
  problems_->Clear(kShardFailed, FailureSubject(id));
}

}  // namespace quorate::shards
