#include "simulator/cluster/key_ledger.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace quorate::cluster_simulator {

std::string Describe(const Shard& shard) {
  return absl::StrCat(shard.topic(), "-", shard.id().partition, " of ", shard.partition_count(), " on node ",
                      shard.leader().value(), " with token ", shard.token());
}

bool KeyLedger::Holder::IsSameTerm(const Holder& other) const {
  return process == other.process && shard->id() == other.shard->id() && shard->token() == other.shard->token();
}

void KeyLedger::OnAcquired(const ShardPtr& shard, int process) {
  report_->Trace("acquired " + Describe(*shard));
  report_->Count("shards acquired");
  ++acquisitions_[{shard->topic(), shard->id().partition}];
  Holder& holder = holders_[shard.get()] = {shard, process};
  for (int key = 0; key < kOwnedKeys; ++key) {
    if (shard->Owns(absl::StrCat(key))) holder.keys.push_back(key);
  }
  // A callback may run so late that its lease is over already.
  if (shard->HoldsLease()) OnLease(shard, absl::ZeroDuration());
}

void KeyLedger::OnLease(const ShardPtr& shard, absl::Duration span) {
  Holder& holder = holders_.at(shard.get());
  if (!std::exchange(holder.has_begun, true)) Begin(holder);
  holder.promised_until = std::max(holder.promised_until, scheduler_->Now() + span);
  if (holder.successor == nullptr) return;
  report_->Violate("one-owner", Describe(*shard) + " holds a lease after " + Describe(*holder.successor->shard));
}

void KeyLedger::Begin(Holder& holder) {
  for (const int key : holder.keys) {
    std::vector<Holder*>& term = last_term_[{holder.shard->topic(), key}];
    std::erase_if(term, [&](Holder* earlier) {
      if (earlier->IsSameTerm(holder)) return false;
      const auto move = [&] {
        return absl::StrCat("key ", key, " goes from ", Describe(*earlier->shard), " to ", Describe(*holder.shard));
      };
      if (earlier->shard->HoldsLease()) report_->Violate("one-owner", move() + " within the lease");
      if (earlier->promised_until > scheduler_->Now()) report_->Violate("one-owner", move() + " within a promise");
      if (earlier->shard->token() >= holder.shard->token()) report_->Violate("tokens-rise", move());
      if (earlier->shard->id() != holder.shard->id()) report_->Count("keys that changed their partition");
      earlier->successor = &holder;
      return true;
    });
    term.push_back(&holder);
  }
}

void KeyLedger::OnReleased(const ShardPtr& shard) {
  report_->Trace("released " + Describe(*shard));
  report_->Count("shards released");
  const Holder& released = holders_.at(shard.get());
  for (auto& [address, holder] : holders_) {
    if (holder.IsSameTerm(released)) holder.promised_until = {};
  }
}

}  // namespace quorate::cluster_simulator
