// The dialer keeps an outbound connection to each peer, and reports connects and disconnects to the PeerHandler.
//
// A "link" holds the dialer's state for one peer's configured endpoint. Each connection attempt of a link creates a new
// "stream". The endpoint's host name may resolve to several addresses. In one "round", the link tries each address
// once.
//
// Two links can lead to the same peer, for example if the peer is also a bootstrap server. If the peer's own link
// fails, it can borrow the other link's stream. This is called a "detour".

#include "transport/peer_dialer.h"

#include <pthread.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "base/threads.h"
#include "base/utf8.h"
#include "base/voter_check.h"
#include "net/monotonic.h"
#include "quorate/status.h"
#include "transport/detours.h"
#include "transport/peer_stream.h"

namespace quorate::transport {
namespace {

// The backoff after a peer refuses this node. A quick retry wouldn't help, because an operator has to act.
constexpr absl::Duration kRefusalBackoff = absl::Seconds(2);
// The backoff after this node has dialled its own address. A bootstrap list usually includes the node's own address,
// and a retry would only reach this node again.
constexpr absl::Duration kOurselvesBackoff = absl::Seconds(30);
// If a DNS lookup takes longer than this, the dialer uses the name's cached addresses, if there are any.
constexpr absl::Duration kNameTimeout = absl::Milliseconds(250);
// A stream counts as healthy once it has lasted this long. The dialer redials at once when a healthy stream breaks.
constexpr absl::Duration kProvenAfter = absl::Milliseconds(100);

// Returns a jitter factor between 0.8 and 1.2 for the backoff, so that nodes don't all retry at the same time. The
// factor is a hash of the arguments, so the function needs no random source.
double Spread(NodeId a, NodeId b, uint32_t attempt) {
  uint32_t mix =
      static_cast<uint32_t>(a.value()) * 2654435761u ^ static_cast<uint32_t>(b.value()) * 40503u ^ attempt * 97u;
  mix ^= mix >> 15;
  return 0.8 + 0.4 * static_cast<double>(mix % 1024) / 1024.0;
}

bool IsRefusal(const absl::Status& status) {
  const Reason reason = ReasonOf(status);
  return reason == Reason::kWrongCluster || reason == Reason::kWrongReplica || reason == Reason::kInvalidArgument ||
         reason == Reason::kUnsupportedVersion || reason == Reason::kRefused;
}

// The core gives a negative id to an address whose node it doesn't know.
std::string ShownPeer(NodeId peer) { return peer.value() < 0 ? "unknown" : absl::StrCat(peer.value()); }

}  // namespace

absl::Status PeerDialer::Start() {
  const std::lock_guard<std::mutex> lock(mutex_);
  const Instant now = net::MonotonicNow();
  for (auto& [id, link] : links_) link.next_attempt = now;
  absl::StatusOr<std::unique_ptr<Executor>> executor =
      TryStartLoop(context_.options.executors, "quorate-dial", [this] { Dial(); });
  if (!executor.ok()) return executor.status();
  executor_ = *std::move(executor);
  dirty_ = true;
  return absl::OkStatus();
}

void PeerDialer::SetPeer(NodeId peer, const Endpoint& endpoint) {
  std::shared_ptr<OutboundStream> old;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    auto [it, inserted] = links_.try_emplace(peer);
    Link& link = it->second;
    if (!inserted && SameAddress(link.endpoint, endpoint)) return;
    link.endpoint = endpoint;
    link.addresses.Reset();
    link.was_unanswered = false;
    link.lookup = Link::Lookup::kNone;
    link.cached.clear();
    link.backoff = context_.options.reconnect_backoff_min;
    link.next_attempt = net::MonotonicNow();
    link.unreachable = false;
    link.loss_reported = false;
    // End any detour. The link borrowed another link's stream only because the old address didn't work.
    if (std::exchange(link.detour, false)) ReportLost(peer, &link);
    old = link.stream;  // cancelling this stream makes the link redial
    Wake();
  }
  if (old != nullptr) old->Cancel();
}

void PeerDialer::ForgetPeer(NodeId peer) {
  std::shared_ptr<OutboundStream> old;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    auto it = links_.find(peer);
    if (it == links_.end()) return;
    old = std::move(it->second.stream);
    links_.erase(it);
    Wake();  // for UpdateDetours
  }
  if (old != nullptr) old->Cancel();
}

void PeerDialer::OnPeerAlive(NodeId peer) {
  const std::lock_guard<std::mutex> lock(mutex_);
  auto it = links_.find(peer);
  if (it != links_.end() && it->second.stream == nullptr) {
    it->second.next_attempt = net::MonotonicNow();
    it->second.backoff = context_.options.reconnect_backoff_min;
    Wake();
  }
}

std::shared_ptr<OutboundStream> PeerDialer::StreamTo(NodeId peer) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto it = links_.find(peer);
  if (it == links_.end() || (!it->second.up && !it->second.detour)) return nullptr;
  const Link* const way = it->second.up ? &it->second : FindDetour(peer);
  return way != nullptr ? way->stream : nullptr;
}

void PeerDialer::BeginStop() {
  std::unique_ptr<Executor> executor;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    stopping_ = true;
    executor = std::move(executor_);
  }
  // End the dialer's thread first, so that it can't open new streams.
  executor.reset();
  names_->Forget(this);
  std::vector<std::shared_ptr<OutboundStream>> outbound;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    for (const auto& [raw, stream] : outbound_) outbound.push_back(stream);
  }
  for (const auto& stream : outbound) stream->Cancel();
}

void PeerDialer::AwaitStop() {
  std::vector<std::shared_ptr<OutboundStream>> ended_streams;  // destroyed outside the lock
  std::unique_lock<std::mutex> lock(mutex_);
  all_gone_.wait(lock, [this] { return outbound_.empty(); });
  links_.clear();
  ended_streams.swap(ended_streams_);
}

// ---- Dialling ----

void PeerDialer::Wake() {
  if (executor_ != nullptr && !std::exchange(dirty_, true)) executor_->Post([this] { Dial(); });
}

void PeerDialer::Dial() {
  Work work;
  std::vector<std::shared_ptr<OutboundStream>> dead;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (stopping_) return;
    dirty_ = false;
    const Instant wake = CollectWork(net::MonotonicNow(), &work);
    dead.swap(ended_streams_);
    if (timer_ != Executor::kNoTimer) executor_->Cancel(timer_);
    timer_ = wake.is_infinite() ? Executor::kNoTimer : executor_->PostAt(wake, [this] { Dial(); });
  }
  dead.clear();
  Do(work);
}

void PeerDialer::Do(const Work& work) {
  for (const auto& stream : work.dial) stream->Start(context_.options.connect_timeout);
  for (const auto& stream : work.give_up) stream->GiveUp();
  for (const Work::Lookup& lookup : work.lookups) {
    const NodeId peer = lookup.peer;
    net::Names::Addresses cached = names_->Resolve(
        this, lookup.host, [this, peer, host = lookup.host](const absl::StatusOr<net::Names::Addresses>& resolved) {
          OnNameResolved(peer, host, resolved);
        });
    const std::lock_guard<std::mutex> lock(mutex_);
    const auto it = links_.find(peer);
    if (it != links_.end() && it->second.endpoint.host == lookup.host) it->second.cached = std::move(cached);
  }
  DeliverReports();
  for (const Work::Failure& failure : work.failures) {
    LogFailure(failure.peer, failure.endpoint, failure.why, /*was_up=*/false, /*is_refusal=*/false);
  }
}

Instant PeerDialer::CollectWork(Instant now, Work* work) {
  Instant wake = Instant::Infinite();
  for (auto& [id, link] : links_) {
    if (link.stream == nullptr) {
      wake = std::min(wake, AdvanceWaiting(id, &link, now, work));
      continue;
    }
    if (link.up) continue;
    if (link.attempt_deadline <= now) {
      work->give_up.push_back(link.stream);
      link.attempt_deadline = Instant::Infinite();
    }
    wake = std::min(wake, link.attempt_deadline);
  }
  UpdateDetours();
  return wake;
}

Instant PeerDialer::AdvanceWaiting(NodeId peer, Link* link, Instant now, Work* work) {
  if (link->next_attempt > now) return link->next_attempt;
  if (!link->addresses.HasNext()) {
    const Instant later = BeginRound(peer, link, now, work);
    if (!link->addresses.HasNext()) return later;
  }
  const AddressRounds::Try next = link->addresses.Next(context_.options.connect_timeout);
  link->stream = make_stream_({peer, link->endpoint, next.address});
  link->attempt_deadline = now + next.patience;
  ++link->attempts;
  outbound_[link->stream.get()] = link->stream;
  work->dial.push_back(link->stream);
  return link->attempt_deadline;
}

// Starts a new round. The round normally uses a fresh DNS lookup, because the peer may have moved. If the lookup is
// slow or fails, the round uses the cached addresses.
Instant PeerDialer::BeginRound(NodeId peer, Link* link, Instant now, Work* work) {
  using Lookup = Link::Lookup;
  link->refusal_backoff = absl::InfiniteDuration();
  link->round_refusal = absl::OkStatus();
  if (net::Names::IsAddress(link->endpoint.host)) {
    link->addresses.Begin({link->endpoint.host});
    return now;
  }
  if (link->lookup == Lookup::kNone) {
    link->lookup = Lookup::kInFlight;
    link->lookup_began = now;
    work->lookups.push_back({peer, link->endpoint.host});
  }
  if (link->lookup == Lookup::kInFlight) {
    const Instant late = link->lookup_began + kNameTimeout;
    if (now < late) return late;
    if (link->cached.empty()) {
      const Instant lost = link->lookup_began + context_.options.connect_timeout;
      if (now < lost) return lost;
      NoAddress(peer, link, absl::DeadlineExceededError("its name isn't resolved yet"), work);
      return Instant::Infinite();
    }
    link->resolved = link->cached;
  }
  link->lookup = Lookup::kNone;
  if (!link->resolved.ok() && !link->cached.empty()) link->resolved = link->cached;
  if (!link->resolved.ok()) {
    NoAddress(peer, link, link->resolved.status(), work);
    link->refusal_backoff = absl::ZeroDuration();
    link->next_attempt = now + NextDelay(link, /*was_up=*/false, now);
    return link->next_attempt;
  }
  link->addresses.Begin(*link->resolved);
  return now;
}

void PeerDialer::NoAddress(NodeId peer, Link* link, const absl::Status& why, Work* work) {
  link->unreachable = true;
  if (ReportLost(peer, link)) work->failures.push_back({peer, link->endpoint, why});
}

// Runs with the lock of names_ held, usually on a DNS lookup thread.
void PeerDialer::OnNameResolved(NodeId peer, const std::string& host,
                                const absl::StatusOr<net::Names::Addresses>& resolved) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto it = links_.find(peer);
  if (it == links_.end() || it->second.endpoint.host != host) return;
  Link& link = it->second;
  if (link.lookup != Link::Lookup::kInFlight) return;
  link.lookup = Link::Lookup::kDone;
  link.resolved = resolved;
  Wake();
}

absl::Duration PeerDialer::NextDelay(Link* link, bool was_up, Instant now) {
  if (was_up && now - link->up_since >= kProvenAfter) {
    link->backoff = context_.options.reconnect_backoff_min;
    return absl::ZeroDuration();
  }
  const absl::Duration delay = std::max(link->backoff, link->refusal_backoff);
  link->backoff = std::min(link->backoff * 2, context_.options.reconnect_backoff_max);
  return delay;
}

PeerDialer::Link* PeerDialer::FindLink(const OutboundStream* stream) {
  auto it = links_.find(stream->peer());
  return it != links_.end() && it->second.stream.get() == stream ? &it->second : nullptr;
}

// ---- Reports to the handler ------------------------------------------------------------------------

PeerDialer::Link* PeerDialer::FindDetour(NodeId peer) {
  for (auto& [id, link] : links_) {
    if (id != peer && link.up && link.leads_to == peer) return &link;
  }
  return nullptr;
}

// Starts and ends detours. When a link's stream breaks, the link first tries to reconnect. It borrows another link's
// stream only if that attempt fails. Borrowing at once would be premature: if the peer has died, all streams to it are
// about to break.
void PeerDialer::UpdateDetours() {
  std::vector<Detours::Detour> detours;
  for (auto& [id, link] : links_) {
    const Link* const way = id > kNoNode && !link.up && link.unreachable ? FindDetour(id) : nullptr;
    const bool wanted = way != nullptr;
    if (wanted) detours.push_back({link.endpoint, way->endpoint});
    if (wanted == link.detour) continue;
    link.detour = wanted;
    if (wanted) {
      link.loss_reported = false;
      QueueReport(id, true);
    } else if (!link.up) {
      ReportLost(id, &link);
    }
  }
  if (context_.options.detours != nullptr) context_.options.detours->Replace(std::move(detours));
}

bool PeerDialer::ReportLost(NodeId peer, Link* link) {
  if (link->detour || std::exchange(link->loss_reported, true)) return false;
  context_.disconnects.fetch_add(1, std::memory_order_relaxed);
  QueueReport(peer, false);
  return true;
}

// A name's other addresses, at which nothing listens, must not hide the one that has refused.
void PeerDialer::NoteFailedAttempt(NodeId peer, Link* link, const absl::Status& refusal) {
  link->round_refusal.Update(refusal);
  if (link->addresses.HasNext() || link->refusal == link->round_refusal) return;
  link->refusal = link->round_refusal;
  reports_.push_back({peer, /*connected=*/false, link->refusal});
}

void PeerDialer::DeliverReports() {
  std::unique_lock<std::mutex> lock(mutex_);
  if (reporting_) return;  // another call is already in the loop below, and will deliver the new reports too
  reporting_ = true;
  while (!reports_.empty()) {
    const Report report = reports_.front();
    reports_.pop_front();
    lock.unlock();
    if (report.refusal.has_value()) {
      context_.handler->OnPeerRefused(report.peer, *report.refusal);
    } else if (report.connected) {
      context_.handler->OnPeerConnected(report.peer);
    } else {
      context_.handler->OnPeerDisconnected(report.peer);
    }
    lock.lock();
  }
  reporting_ = false;
}

void PeerDialer::LogFailure(NodeId peer, const Endpoint& endpoint, const absl::Status& why, bool was_up,
                            bool is_refusal) {
  // Warn if the link was up, or if the peer refused this node. Otherwise log as info: the peer may still be starting.
  context_.LogThrottled(
      was_up || is_refusal ? LogLevel::kWarning : LogLevel::kInfo,
      absl::StrCat("out ", peer.value(), " ", was_up, is_refusal),
      absl::StrCat("event=", was_up ? "peer_disconnected" : "peer_unreachable", " peer=", ShownPeer(peer),
                   " address=", endpoint.Address(), " reason=", QuotedText(why.message())));
}

// ---- Stream callbacks ------------------------------------------------------------------------------

void PeerDialer::OnOutboundUp(OutboundStream* stream, const ReplicaKey& remote) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    Link* link = FindLink(stream);
    if (link == nullptr || stopping_) return;
    link->up = true;
    link->refusal = link->round_refusal = absl::OkStatus();
    link->leads_to = remote.id;
    link->up_since = net::MonotonicNow();
    link->addresses.Reset();
    link->unreachable = false;
    link->loss_reported = false;
    if (!std::exchange(link->detour, false)) QueueReport(stream->peer(), true);
    UpdateDetours();
    context_.connects.fetch_add(1, std::memory_order_relaxed);
  }
  DeliverReports();
  if (context_.options.log_sink->Enabled(LogLevel::kInfo)) {
    context_.options.log_sink->Write(LogLevel::kInfo, "transport",
                                     absl::StrCat("event=peer_connected peer=", ShownPeer(remote.id), " address=",
                                                  stream->endpoint().Address(), " replica=", remote.ToString()));
  }
  if (stream->endpoint().host != stream->address()) names_->Prefer(stream->endpoint().host, stream->address());
}

void PeerDialer::OnOutboundDone(OutboundStream* stream, const absl::Status& why) {
  const NodeId peer = stream->peer();
  const bool met_ourselves = peer < kNoNode && stream->met_ourselves();
  bool reported = false;
  bool was_up = false;
  bool is_refusal = IsRefusal(why);
  const bool is_answer = !met_ourselves && (is_refusal || !RemedyForHandshake(why.message()).empty());
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    Link* link = FindLink(stream);
    if (link != nullptr && !stopping_) {
      was_up = std::exchange(link->up, false);
      // A process that is ending leaves one attempt unanswered. A port that speaks the other protocol leaves them all.
      if (std::exchange(link->was_unanswered, stream->unanswered()) && stream->unanswered()) is_refusal = true;
      link->attempt_deadline = Instant::Infinite();
      // The peer counts as unreachable only after all its addresses have failed.
      if (!was_up && !link->addresses.HasNext()) link->unreachable = true;
      if (was_up || link->unreachable) reported = ReportLost(peer, link);
      if (!was_up) NoteFailedAttempt(peer, link, is_answer ? why : absl::OkStatus());
      UpdateDetours();
    }
  }
  DeliverReports();
  if (!met_ourselves && (reported || is_refusal)) LogFailure(peer, stream->endpoint(), why, was_up, is_refusal);
  if (stream->gave_up()) names_->Doubt(stream->endpoint().host, stream->address());

  const std::lock_guard<std::mutex> lock(mutex_);
  if (Link* link = FindLink(stream); link != nullptr) {
    const Instant now = net::MonotonicNow();
    const bool moved = !SameAddress(link->endpoint, stream->endpoint());
    link->refusal_backoff = std::min(link->refusal_backoff, met_ourselves    ? kOurselvesBackoff
                                                            : IsRefusal(why) ? kRefusalBackoff
                                                                             : absl::ZeroDuration());
    const bool at_once = moved || link->addresses.HasNext();
    const absl::Duration delay = at_once ? absl::ZeroDuration() : NextDelay(link, was_up, now);
    link->next_attempt = now + delay * Spread(context_.identity.self.id, peer, link->attempts);
    link->stream = nullptr;
  }
  RetireStream(stream);
}

void PeerDialer::RetireStream(const OutboundStream* stream) {
  auto it = outbound_.find(stream);
  ended_streams_.push_back(std::move(it->second));
  outbound_.erase(it);
  if (outbound_.empty()) all_gone_.notify_all();
  Wake();
}

}  // namespace quorate::transport
