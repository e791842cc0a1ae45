#include "net/connection_registry.h"

#include <sys/stat.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/recent_problems.h"
#include "net/monotonic.h"

namespace quorate::net {
namespace {

// Each new connection beyond the limits costs a sweep, so a large ulimit -n must not make that sweep long.
constexpr int kOverflowSlotsMax = 256;
constexpr int kToolSlots = 8;

template <typename Key>
int CountIn(const std::map<Key, int>& counts, const typename std::map<Key, int>::key_type& key) {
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
  const auto fits = [&] {
    const MutexLock lock(mutex_);
    return ReachedLimit(address, caps).empty();
  };
  if (fits()) return true;
  Sweep();
  return fits();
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
  Count(*entry, -1);
  entry->kind = kind;
  Count(*entry, 1);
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
    if (CountIn(per_kind_, std::nullopt) == 0) return;
    std::vector<Entries::iterator> waiting;
    const auto evict = [&](Entries::iterator it) QUORATE_REQUIRES(mutex_) {
      evicted.push_back(it->second);
      return Erase(it);
    };
    for (auto it = entries_.begin(); it != entries_.end();) {
      Entry& entry = it->second;
      if (!entry.kind.has_value() && now >= entry.deadline && !Settle(&entry, CallerKind::kClient)) {
        it = evict(it);
        continue;
      }
      if (!entry.kind.has_value()) waiting.push_back(it);
      ++it;
    }
    // Known clients go first, and then the oldest. If the newest went, silent connections could hold all the slots.
    const auto rank = [](Entries::iterator it) {
      return std::tuple(!it->second.was_refused, it->second.slot->awaits_hello_, it->second.deadline);
    };
    std::sort(waiting.begin(), waiting.end(), [&](auto a, auto b) { return rank(a) > rank(b); });
    const int slots = std::min(options_.descriptors.unidentified_connections(), kOverflowSlotsMax);
    for (; std::ssize(waiting) > slots; waiting.pop_back()) evict(waiting.back());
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
  for (auto it = entries_.begin(); it != entries_.end();) {
    struct stat info {};
    const bool lives =
        ::fstat(it->first, &info) == 0 && info.st_dev == it->second.device && info.st_ino == it->second.inode;
    it = lives ? std::next(it) : Erase(it);
  }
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
  struct stat info {};
  if (::fstat(fd, &info) != 0) return;
  entry.device = info.st_dev;
  entry.inode = info.st_ino;
  Count(entry, 1);
  entries_.emplace(fd, std::move(entry));
}

ConnectionRegistry::Entries::iterator ConnectionRegistry::Erase(Entries::iterator it) {
  Count(it->second, -1);
  return entries_.erase(it);
}

void ConnectionRegistry::Count(const Entry& entry, int change) {
  per_kind_[entry.kind] += change;
  if (entry.kind != CallerKind::kClient) return;
  if (entry.caps.relayed.has_value()) relayed_clients_ += change;
  if ((clients_per_address_[entry.address] += change) == 0) clients_per_address_.erase(entry.address);
}

}  // namespace quorate::net
