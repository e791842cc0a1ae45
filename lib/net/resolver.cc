#include "net/resolver.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <map>
#include <mutex>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/threads.h"
#include "quorate/status.h"

namespace quorate::net {
namespace {

// Once the cache holds this many names, it evicts names that have no lookup in flight.
constexpr size_t kNamesMax = 1024;

absl::Status Unresolved(const std::string& host, absl::string_view why) {
  return MakeError(Reason::kUnreachable, Outcome::kNotApplied, absl::StrCat("can't resolve '", host, "': ", why));
}

absl::StatusOr<Names::Addresses> ResolveWithSystem(const std::string& host) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* list = nullptr;
  if (const int error = ::getaddrinfo(host.c_str(), nullptr, &hints, &list); error != 0) {
    return Unresolved(host, ::gai_strerror(error));
  }
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owner(list, ::freeaddrinfo);
  Names::Addresses addresses;
  for (const addrinfo* it = list; it != nullptr; it = it->ai_next) {
    // Use getnameinfo, because inet_ntop would drop the interface suffix of a link-local address, such as "%eth0".
    char text[NI_MAXHOST];
    if (::getnameinfo(it->ai_addr, it->ai_addrlen, text, sizeof(text), nullptr, 0, NI_NUMERICHOST) != 0) continue;
    if (std::find(addresses.begin(), addresses.end(), text) == addresses.end()) addresses.emplace_back(text);
  }
  if (addresses.empty()) return Unresolved(host, "it has no address");
  return addresses;
}

}  // namespace

struct Names::State {
  struct Waiting {
    const void* caller = nullptr;
    Done done;
  };
  struct Entry {
    Addresses addresses;    // the result of the last successful lookup
    std::string preferred;  // the address that last accepted a connection
    bool in_flight = false;
    std::vector<Waiting> waiting;

    [[nodiscard]] Addresses Ordered() const {
      Addresses ordered = addresses;
      const auto first = std::find(ordered.begin(), ordered.end(), preferred);
      if (first != ordered.end()) std::rotate(ordered.begin(), first, first + 1);
      return ordered;
    }
  };

  void Complete(const std::string& host, absl::StatusOr<Addresses> found) {
    const std::lock_guard<std::mutex> lock(mutex);
    --running;
    Entry& entry = entries[host];
    entry.in_flight = false;
    if (found.ok()) {
      entry.addresses = *std::move(found);
      found = entry.Ordered();
    }
    for (Waiting& each : std::exchange(entry.waiting, {})) std::move(each.done)(found);
  }
  // The caller holds `mutex`.
  void MakeRoom() {
    for (auto it = entries.begin(); entries.size() >= kNamesMax && it != entries.end();) {
      it = it->second.in_flight ? std::next(it) : entries.erase(it);
    }
  }

  LookUp look_up;
  mutable std::mutex mutex;  // guards the fields below
  size_t running = 0;
  std::map<std::string, Entry> entries;
};

Names::Names(LookUp look_up) : state_(std::make_shared<State>()) { state_->look_up = std::move(look_up); }

Names* Names::System() {
  static auto* const names = new Names(ResolveWithSystem);
  return names;
}

Names::Addresses Names::Resolve(const void* caller, const std::string& host, Done done) {
  const std::lock_guard<std::mutex> lock(state_->mutex);
  if (!state_->entries.contains(host)) state_->MakeRoom();
  State::Entry& entry = state_->entries[host];
  if (!entry.in_flight) {
    if (state_->running >= kLookupsMax) {
      std::move(done)(Unresolved(host, "too many other names are being looked up"));
      return entry.Ordered();
    }
    absl::StatusOr<Thread> thread =
        TryStartThread("quorate-names", [state = state_, host] { state->Complete(host, state->look_up(host)); });
    if (!thread.ok()) {
      std::move(done)(Unresolved(host, thread.status().message()));
      return entry.Ordered();
    }
    thread->detach();
    ++state_->running;
    entry.in_flight = true;
  }
  entry.waiting.push_back({caller, std::move(done)});
  return entry.Ordered();
}

void Names::Forget(const void* caller) {
  const std::lock_guard<std::mutex> lock(state_->mutex);
  for (auto& [host, entry] : state_->entries) {
    std::erase_if(entry.waiting, [caller](const State::Waiting& each) { return each.caller == caller; });
  }
}

void Names::Prefer(const std::string& host, const std::string& address) {
  const std::lock_guard<std::mutex> lock(state_->mutex);
  if (!state_->entries.contains(host)) state_->MakeRoom();
  state_->entries[host].preferred = address;
}

void Names::Doubt(const std::string& host, const std::string& address) {
  const std::lock_guard<std::mutex> lock(state_->mutex);
  const auto found = state_->entries.find(host);
  if (found != state_->entries.end() && found->second.preferred == address) found->second.preferred.clear();
}

std::string Names::Preferred(const std::string& host) const {
  const std::lock_guard<std::mutex> lock(state_->mutex);
  const auto found = state_->entries.find(host);
  return found == state_->entries.end() ? std::string() : found->second.preferred;
}

bool Names::IsAddress(const std::string& host) {
  in_addr v4{};
  in6_addr v6{};
  // Strip the network interface suffix, so that "fe80::1%eth0" counts as an address, too.
  return ::inet_pton(AF_INET, host.c_str(), &v4) == 1 ||
         ::inet_pton(AF_INET6, host.substr(0, host.find('%')).c_str(), &v6) == 1;
}

}  // namespace quorate::net
