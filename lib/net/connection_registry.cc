#include "net/connection_registry.h"

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/recent_problems.h"
#include "net/monotonic.h"
#include "net/sockets.h"

namespace quorate::net {
namespace {

// Each new connection beyond the limits ranks those in the overflow slots, whatever ulimit -n is.
constexpr int kOverflowSlotsMax = 256;
// After a sweep of many connections, new ones cause no other for this many times its duration. An accept loop that
// falls behind keeps out the nodes too.
constexpr int kSweepRest = 20;
constexpr size_t kFewConnections = 16;
constexpr int kToolSlots = 8;

template <typename Key>
int CountIn(const std::map<Key, int>& counts, const Key& key) {
  const auto found = counts.find(key);
  return found == counts.end() ? 0 : found->second;
}

}  // namespace

bool OverflowSlot::Claim(CallerKind kind) {
  if (may_stay_.load()) return true;
  const std::shared_ptr<ConnectionRegistry> registry = registry_.lock();
  return registry != nullptr && registry->Claim(*this, kind);
}

bool ConnectionRegistry::HasRoom(const std::string& address, const ConnectionCaps& caps) {
  {
    const MutexLock lock(mutex_);
    if (ReachedLimit(address, caps).empty()) return true;
    if (entries_.size() > kFewConnections && MonotonicNow() < sweeps_again_) return false;
  }
  Sweep();
  const MutexLock lock(mutex_);
  return ReachedLimit(address, caps).empty();
}

void ConnectionRegistry::Add(int fd, const std::string& address) {
  const MutexLock lock(mutex_);
  Insert(fd, {.address = address});
}

std::shared_ptr<OverflowSlot> ConnectionRegistry::Admit(int fd, const std::string& address, const ConnectionCaps& caps,
                                                        Instant now) {
  const bool had_room = HasRoom(address, caps);
  const MutexLock lock(mutex_);
  if (had_room && ReachedLimit(address, caps).empty()) {
    Insert(fd, {.address = address, .caps = caps});
    return nullptr;
  }
  auto slot = std::make_shared<OverflowSlot>();
  slot->registry_ = weak_from_this();
  slot->fd_ = fd;
  Insert(fd, {.address = address, .caps = caps, .kind = {}, .slot = slot, .deadline = now + kOverflowTimeout});
  return slot;
}

bool ConnectionRegistry::Claim(const OverflowSlot& slot, CallerKind kind) {
  RelockableLock lock(mutex_);
  const auto found = entries_.find(slot.fd_);
  if (found == entries_.end() || found->second.slot.get() != &slot) return false;
  Entry& entry = found->second;
  if (entry.kind.has_value() || Settle(&entry, kind)) return true;
  if (std::exchange(entry.was_refused, true)) return false;
  const Entry refused = entry;
  lock.Unlock();
  Refuse(refused.address, refused.caps);
  return false;
}

// A client's slot comes first, so that the others stay free for the time in which nothing else is.
bool ConnectionRegistry::Settle(Entry* entry, CallerKind kind) {
  if (ReachedLimit(entry->address, entry->caps).empty()) {
    kind = CallerKind::kClient;
  } else if (!HasLastingSlot(kind)) {
    return false;
  }
  Count(entry->slot->fd_, *entry, -1);
  entry->kind = kind;
  Count(entry->slot->fd_, *entry, 1);
  entry->slot->may_stay_ = true;
  return true;
}

bool ConnectionRegistry::HasLastingSlot(CallerKind kind) const {
  if (kind == CallerKind::kClient) return false;
  return CountIn(per_kind_, kind) < (kind == CallerKind::kTool ? kToolSlots : options_.descriptors.node_connections());
}

void ConnectionRegistry::Evict(Instant now) {
  std::vector<Entry> evicted;
  {
    const MutexLock lock(mutex_);
    // Known clients go first, and peers last. Among the others, the oldest goes if it has had its grace, or else the
    // newest.
    const auto rank = [now](const Entry& entry) {
      const absl::Duration age = now - entry.deadline + kOverflowTimeout;
      const bool has_grace = age < kOverflowGrace;
      return std::tuple(!entry.was_refused, entry.slot->awaits_hello_, has_grace, has_grace ? age : -age);
    };
    const auto evict = [&](Entries::iterator it) QUORATE_REQUIRES(mutex_) {
      evicted.push_back(it->second);
      Erase(it);
    };
    std::vector<Entries::iterator> waiting;
    for (const int fd : in_overflow_) waiting.push_back(entries_.find(fd));
    for (const Entries::iterator it : std::exchange(waiting, {})) {
      if (now < it->second.deadline) {
        waiting.push_back(it);
      } else if (!Settle(&it->second, CallerKind::kClient)) {
        evict(it);
      }
    }
    while (std::ssize(waiting) > std::min(options_.descriptors.unidentified_connections(), kOverflowSlotsMax)) {
      const auto first = std::ranges::min_element(waiting, {}, [&](Entries::iterator it) { return rank(it->second); });
      evict(*first);
      waiting.erase(first);
    }
  }
  for (const Entry& entry : evicted) {
    if (!entry.was_refused) Refuse(entry.address, entry.caps);
    if (entry.slot->close_) std::exchange(entry.slot->close_, nullptr)();
  }
}

void ConnectionRegistry::Remove(int fd) {
  const MutexLock lock(mutex_);
  if (const auto it = entries_.find(fd); it != entries_.end()) Erase(it);
}

void ConnectionRegistry::Sweep() {
  const MutexLock lock(mutex_);
  const Instant began = MonotonicNow();
  for (auto it = entries_.begin(); it != entries_.end();) {
    it = IdentityOfSocket(it->first) == it->second.identity ? std::next(it) : Erase(it);
  }
  sweeps_again_ = began + kSweepRest * (MonotonicNow() - began);
}

void ConnectionRegistry::NoteRefusal(const std::string& address) { Refuse(address, {}); }

void ConnectionRegistry::Refuse(const std::string& address, const ConnectionCaps& caps) {
  ++refused_;
  const Instant now = MonotonicNow();
  {
    const MutexLock lock(mutex_);
    if (!ReachedLimit(address, caps).empty()) last_refusal_ = {address, caps, now};
  }
  if (!options_.log_sink->Enabled(LogLevel::kWarning) || !throttle_.Allow("", now)) return;
  options_.log_sink->Write(
      LogLevel::kWarning, "net",
      absl::StrCat("event=connection_refused port=", options_.port, " address=", address,
                   " reason=too_many_connections total=", size(), " from_address=", CountOf(address)));
}

std::optional<HealthProblem> ConnectionRegistry::Problem(Instant now) const {
  const MutexLock lock(mutex_);
  if (!last_refusal_.has_value() || now >= last_refusal_->at + RecentProblems::kLapse) return std::nullopt;
  const std::string limit = ReachedLimit(last_refusal_->address, last_refusal_->caps);
  if (limit.empty()) return std::nullopt;
  const bool takes_nodes = HasLastingSlot(CallerKind::kNode) && HasLastingSlot(CallerKind::kPeer);
  return LimitProblem(
      absl::StrCat("connections of clients ", takes_nodes ? "" : "and nodes ", "to port ", options_.port), limit,
      "Close connections, raise the connection limits, or restart with a higher ulimit -n");
}

std::string ConnectionRegistry::ReachedLimit(const std::string& address, const ConnectionCaps& caps) const {
  if (const int total = std::min(options_.total_max, caps.total); CountIn(per_kind_, CallerKind::kClient) >= total)
    return absl::StrCat("its limit of ", total, " connections");
  if (const int own = std::min(options_.per_address_max, caps.per_address);
      CountIn(clients_per_address_, address) >= own) {
    return absl::StrCat("its limit of ", own, " connections from one address, ", address, ",");
  }
  if (caps.relayed.has_value() && relayed_clients_ >= *caps.relayed)
    return absl::StrCat("its limit of ", *caps.relayed, " gRPC connections");
  return "";
}

int ConnectionRegistry::size() const {
  const MutexLock lock(mutex_);
  return static_cast<int>(entries_.size());
}

int ConnectionRegistry::CountOf(const std::string& address) const {
  const MutexLock lock(mutex_);
  return CountIn(clients_per_address_, address);
}

void ConnectionRegistry::Insert(int fd, Entry entry) {
  // The kernel may have reused the descriptor of a closed connection.
  if (const auto stale = entries_.find(fd); stale != entries_.end()) Erase(stale);
  entry.identity = IdentityOfSocket(fd);
  if (entry.identity.empty()) return;
  Count(fd, entry, 1);
  entries_.emplace(fd, std::move(entry));
}

ConnectionRegistry::Entries::iterator ConnectionRegistry::Erase(Entries::iterator it) {
  Count(it->first, it->second, -1);
  return entries_.erase(it);
}

void ConnectionRegistry::Count(int fd, const Entry& entry, int change) {
  if (!entry.kind.has_value()) {
    if (change > 0) in_overflow_.insert(fd);
    if (change < 0) in_overflow_.erase(fd);
    return;
  }
  per_kind_[*entry.kind] += change;
  if (entry.kind != CallerKind::kClient) return;
  if (entry.caps.relayed.has_value()) relayed_clients_ += change;
  if ((clients_per_address_[entry.address] += change) == 0) clients_per_address_.erase(entry.address);
}

}  // namespace quorate::net
