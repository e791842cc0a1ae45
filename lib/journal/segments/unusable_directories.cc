#include "journal/segments/unusable_directories.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "journal/names.h"
#include "quorate/status.h"

namespace quorate::journal {
namespace {

constexpr absl::Duration kDirectoryBackoffMin = absl::Seconds(1);
constexpr int kDirectoryDoublingsMax = 3;

}  // namespace

void UnusableDirectories::OnFailure(const PartitionKey& key, const absl::Status& cause) {
  Failure& failure = failures_[key];
  any_ = true;
  const bool leaves_queue = failure.count > 0;
  const std::optional<std::string> name = catalog_->With([&](Catalog& catalog) -> std::optional<std::string> {
    PartitionLog* log = catalog.Find(key);
    if (log == nullptr) return std::nullopt;
    log->unusable = true;
    // `queued` stays set, so that no change puts it back.
    if (leaves_queue) std::erase_if(catalog.unsettled, [&](const Catalog::Unsettled& one) { return one.key == key; });
    return PartitionDirectoryName(log->topic, key.partition);
  });
  if (leaves_queue) failure.retry_at = options_.clock->Now() + kDirectoryBackoffMin * (1 << (failure.count - 1));
  failure.count = std::min(failure.count, kDirectoryDoublingsMax) + 1;
  if (!leaves_queue || !name.has_value()) return;
  const absl::Status refusal = MakeError(Reason::kStorage, Outcome::kNotApplied,
                                         absl::StrCat("the directory of ", *name, " can't be used: ", cause.message()));
  std::unique_lock<std::mutex> lock(mutex_);
  if (!refusals_.insert_or_assign(key, refusal).second) return;
  lock.unlock();
  options_.log_sink->Write(
      LogLevel::kError, "journal",
      absl::StrCat("event=partition_directory_unusable partition=", *name, " error=\"", cause.message(), "\""));
}

bool UnusableDirectories::ForgetSettled() {
  bool was_refused = false;
  for (auto next = failures_.begin(); next != failures_.end();) {
    const PartitionKey key = (next++)->first;
    std::string name;
    const bool is_unusable = catalog_->With([&](const Catalog& catalog) {
      const PartitionLog* log = catalog.Find(key);
      if (log != nullptr && !log->unusable) name = PartitionDirectoryName(log->topic, key.partition);
      return log != nullptr && log->unusable;
    });
    if (is_unusable) continue;
    failures_.erase(key);
    std::unique_lock<std::mutex> lock(mutex_);
    if (refusals_.erase(key) == 0) continue;
    lock.unlock();
    was_refused = true;
    if (name.empty()) continue;
    options_.log_sink->Write(LogLevel::kInfo, "journal",
                             absl::StrCat("event=partition_directory_usable partition=", name));
  }
  any_ = !failures_.empty();
  return was_refused;
}

void UnusableDirectories::RetryDue(Instant until) {
  for (auto& entry : failures_) {
    Instant& retry_at = entry.second.retry_at;
    if (retry_at == Instant::Infinite() || retry_at > until) continue;
    retry_at = Instant::Infinite();
    catalog_->With([&](Catalog& catalog) {
      PartitionLog* log = catalog.Find(entry.first);
      if (log == nullptr || !log->unusable) return;
      log->queued = false;
      catalog.Queue(entry.first, log, log->OldestPosition());
    });
  }
}

absl::Status UnusableDirectories::Check(const PartitionKey& key) const {
  if (empty()) return absl::OkStatus();
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto found = refusals_.find(key);
  return found == refusals_.end() ? absl::OkStatus() : found->second;
}

absl::Status UnusableDirectories::CheckAll() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return refusals_.empty() ? absl::OkStatus() : refusals_.begin()->second;
}

}  // namespace quorate::journal
