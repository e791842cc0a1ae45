#include "controller/suspicions.h"

#include <algorithm>

namespace quorate::controller {
namespace {

// A report that a broker is unreachable expires after this time. The reporting broker (the witness) repeats its report
// at least four times in this period.
constexpr absl::Duration kReportLifetime = absl::Seconds(1);
constexpr int kPenaltyIntervalsMax = 64;

}  // namespace

Suspicions::Entry& Suspicions::Of(const BrokerInfo& broker) {
  Entry& entry = brokers_[broker.id];
  if (entry.epoch != broker.epoch) entry = Entry();
  entry.epoch = broker.epoch;
  return entry;
}

const Suspicions::Entry* Suspicions::Find(const BrokerInfo& broker) const {
  const auto found = brokers_.find(broker.id);
  return found == brokers_.end() || found->second.epoch != broker.epoch ? nullptr : &found->second;
}

void Suspicions::Report(const BrokerInfo& broker, NodeId witness, Instant now, std::optional<Instant> refused_at) {
  Witness& report = Of(broker).witnesses[witness];
  report.reported_at = now;
  if (refused_at.has_value()) report.refused_at = refused_at;
}

bool Suspicions::IsWitness(const BrokerInfo& broker, NodeId witness, Instant now) const {
  const Entry* entry = Find(broker);
  if (entry == nullptr) return false;
  const auto found = entry->witnesses.find(witness);
  return found != entry->witnesses.end() && now - found->second.reported_at <= kReportLifetime;
}

std::optional<Instant> Suspicions::RefusedAt(const BrokerInfo& broker, NodeId witness) const {
  const Entry* entry = Find(broker);
  if (entry == nullptr) return std::nullopt;
  const auto found = entry->witnesses.find(witness);
  return found == entry->witnesses.end() ? std::nullopt : found->second.refused_at;
}

bool Suspicions::IsSuspect(const BrokerInfo& broker, Instant now) const {
  const Entry* entry = Find(broker);
  return entry != nullptr && std::count_if(entry->witnesses.begin(), entry->witnesses.end(), [now](const auto& report) {
                               return now - report.second.reported_at <= kReportLifetime;
                             }) >= 2;
}

bool Suspicions::MayScan(const BrokerInfo& broker, Instant now) const {
  const Entry* entry = Find(broker);
  return entry == nullptr || now >= entry->next_scan;
}

void Suspicions::Penalize(const BrokerInfo& broker, Instant now) {
  const bool is_same_fault = IsPenalized(broker, now);
  Entry& entry = Of(broker);
  const absl::Duration longest = balance_interval_ * kPenaltyIntervalsMax;
  if (now - entry.penalized_at > 2 * longest) entry.penalty = absl::ZeroDuration();
  if (!is_same_fault) entry.penalty = std::min(2 * std::max(entry.penalty, balance_interval_), longest);
  entry.penalized_at = now;
}

bool Suspicions::IsPenalized(const BrokerInfo& broker, Instant now) const {
  const Entry* entry = Find(broker);
  return entry != nullptr && now - entry->penalized_at < entry->penalty;
}

}  // namespace quorate::controller
