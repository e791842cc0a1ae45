#include "broker/replicas/broker_metrics.h"

#include <algorithm>
#include <string>

#include "base/metrics_builder.h"
#include "quorate/status.h"

namespace quorate::broker {

uint64_t BrokerMetrics::CountRefusal(wire::ErrorCode error, Instant now) {
  constexpr absl::Duration kRefusalLogInterval = absl::Seconds(10);
  Refusals& refusals = refusals_[static_cast<uint8_t>(error)];
  refusals.count.Add();
  int64_t due = refusals.log_again_at.load(std::memory_order_relaxed);
  if (now.nanos() < due || !refusals.log_again_at.compare_exchange_strong(due, (now + kRefusalLogInterval).nanos())) {
    return 0;
  }
  const uint64_t count = refusals.count.value();
  return count - refusals.logged.exchange(count);
}

void BrokerMetrics::OnOldestTransaction(const PartitionId& id, std::optional<int64_t> before_ms,
                                        std::optional<int64_t> now_ms) {
  const MutexLock lock(mutex_);
  if (before_ms.has_value()) transactions_since_ms_.extract({*before_ms, id});
  if (now_ms.has_value()) transactions_since_ms_.emplace(*now_ms, id);
}

std::vector<PartitionId> BrokerMetrics::OpenSince(int64_t wall_ms) const {
  const MutexLock lock(mutex_);
  std::vector<PartitionId> ids;
  for (const auto& [since_ms, id] : transactions_since_ms_) {
    if (since_ms >= wall_ms) break;
    ids.push_back(id);
  }
  return ids;
}

std::shared_ptr<TopicTraffic> BrokerMetrics::TrafficOf(const std::string& topic) {
  const MutexLock lock(mutex_);
  if (topics_.size() > prune_at_) {
    std::erase_if(topics_, [](const auto& entry) { return entry.second.expired(); });
    prune_at_ = 2 * topics_.size();
  }
  std::weak_ptr<TopicTraffic>& known = topics_[topic];
  std::shared_ptr<TopicTraffic> traffic = known.lock();
  if (traffic == nullptr) known = traffic = std::make_shared<TopicTraffic>();
  return traffic;
}

void BrokerMetrics::CollectTopics(const std::map<std::string, uint64_t>& sizes, MetricsBuilder* out) const {
  constexpr size_t kExportedTopicsMax = 1000;
  struct Figures {
    uint64_t size = 0;
    uint64_t records = 0;
    uint64_t produced = 0;
    uint64_t fetched = 0;
  };
  std::map<std::string, Figures> topics;
  for (const auto& [name, size] : sizes) topics[name].size = size;
  {
    const MutexLock lock(mutex_);
    for (const auto& [name, weak] : topics_) {
      const std::shared_ptr<TopicTraffic> traffic = weak.lock();
      if (traffic == nullptr) continue;
      Figures& figures = topics[name];
      figures.records = traffic->produced_records.value();
      figures.produced = traffic->produced_bytes.value();
      figures.fetched = traffic->fetched_bytes.value();
    }
  }
  // The totals change slowly, so successive scrapes get nearly the same topics.
  std::multimap<uint64_t, const std::pair<const std::string, Figures>*> ranked;
  for (const auto& topic : topics) {
    ranked.emplace(topic.second.size + topic.second.produced + topic.second.fetched, &topic);
    if (ranked.size() > kExportedTopicsMax) ranked.erase(ranked.begin());
  }
  for (const auto& entry : ranked) {
    const auto& [name, figures] = *entry.second;
    out->Gauge("quorate_topic_log_bytes", figures.size, name);
    out->Counter("quorate_topic_produced_records_total", figures.records, name);
    out->Counter("quorate_topic_produced_bytes_total", figures.produced, name);
    out->Counter("quorate_topic_fetched_bytes_total", figures.fetched, name);
  }
  out->Gauge("quorate_series_omitted", topics.size() - ranked.size(), "topic");
}

void BrokerMetrics::Collect(int64_t wall_ms, MetricsBuilder* out) const {
  out->Counter("quorate_produced_records_total", produced_records);
  out->Counter("quorate_produced_bytes_total", produced_bytes);
  for (size_t i = 0; i < refusals_.size(); ++i) {
    if (refusals_[i].count.value() == 0) continue;
    const int16_t code = i == UINT8_MAX ? int16_t{-1} : static_cast<int16_t>(i);
    out->Counter("quorate_produce_errors_total", refusals_[i].count, KafkaErrorName(code));
  }
  out->Counter("quorate_log_truncations_total", truncations);
  out->Counter("quorate_group_rebalances_total", rebalances);
  out->Counter("quorate_share_records_total", shares.delivered, "delivered");
  out->Counter("quorate_share_records_total", shares.accepted, "accepted");
  out->Counter("quorate_share_records_total", shares.rejected, "rejected");
  out->Counter("quorate_share_records_total", shares.released, "released");
  out->Counter("quorate_share_records_total", shares.expired, "expired");
  out->Counter("quorate_share_records_total", shares.exhausted, "exhausted");
  out->Gauge("quorate_share_sessions", shares.sessions.load(std::memory_order_relaxed));
  out->Histogram("quorate_journal_flush_duration_seconds", journal_flush);
  const MutexLock lock(mutex_);
  const int64_t age_ms =
      transactions_since_ms_.empty() ? 0 : std::max<int64_t>(wall_ms - transactions_since_ms_.begin()->first, 0);
  out->Gauge("quorate_oldest_open_transaction_seconds", static_cast<double>(age_ms) / 1000);
}

}  // namespace quorate::broker
