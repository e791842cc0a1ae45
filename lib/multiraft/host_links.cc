#include "multiraft/host_links.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/send_scope.h"
#include "base/voter_check.h"
#include "quorate/limits.h"

namespace quorate::multiraft {
namespace {

// A message this soon after the last bundle is part of a burst. Another thread sends it, together with the next ones.
constexpr absl::Duration kBurstGap = absl::Microseconds(30);
constexpr int64_t kBeatsPerTimeoutMin = 10;
constexpr absl::Duration kBeatPeriodMax = absl::Milliseconds(100);

}  // namespace

HostLinks::HostLinks(Parts parts)
    : parts_(std::move(parts)),
      beats_per_timeout_(static_cast<int>(std::max(kBeatsPerTimeoutMin, parts_.timeout / kBeatPeriodMax))) {
  for (const Voter& member : parts_.members) {
    if (member.key.id == parts_.identity.self.id) {
      own_address_ = member.endpoints.front();
    } else {
      links_[member.key.id] = {.address = member.endpoints.front(), .holds = 1};
    }
  }
}

// The transport holds no lock while it calls its handler, so SetPeer and ForgetPeer may be called with mutex_ held.
absl::Status HostLinks::Start() {
  if (absl::Status started = parts_.transport->Start(parts_.identity, this); !started.ok()) return started;
  const MutexLock lock(mutex_);
  is_running_ = true;
  for (const auto& [host, link] : links_) parts_.transport->SetPeer(host, link.address);
  return absl::OkStatus();
}

void HostLinks::Stop() {
  {
    const MutexLock lock(mutex_);
    is_running_ = false;
    for (auto& [host, link] : links_) Judge(host, link);
  }
  parts_.transport->Stop();
}

// ---- Who is there ----

void HostLinks::Hold(NodeId host, const Endpoint& address) {
  const MutexLock lock(mutex_);
  if (host == parts_.identity.self.id) return;
  Link& link = links_[host];
  ++link.holds;
  if (!link.address.host.empty()) return;
  link.address = address;
  if (is_running_) parts_.transport->SetPeer(host, address);
}

void HostLinks::Release(NodeId host) {
  const MutexLock lock(mutex_);
  if (const auto link = links_.find(host); link != links_.end()) --link->second.holds;
}

void HostLinks::NoteAddress(NodeId host, const Endpoint& address) {
  const MutexLock lock(mutex_);
  const auto found = links_.find(host);
  if (found == links_.end() || !is_running_) return;
  Link& link = found->second;
  if (link.address.host.empty()) {
    link.address = address;
    parts_.transport->SetPeer(host, address);
  } else if (!SameAddress(link.address, address)) {
    link.other_address = address;
  }
}

NodeId HostLinks::HostAt(const Endpoint& address) const {
  const MutexLock lock(mutex_);
  for (const auto& [host, link] : links_) {
    if (SameAddress(link.address, address) || SameAddress(link.other_address.value_or(link.address), address))
      return host;
  }
  return kNoNode;
}

std::optional<Endpoint> HostLinks::AddressOf(NodeId host) const {
  if (host == parts_.identity.self.id) return own_address_;
  const MutexLock lock(mutex_);
  const auto link = links_.find(host);
  if (link == links_.end() || link->second.address.host.empty()) return std::nullopt;
  return link->second.address;
}

std::vector<PeerHostStatus> HostLinks::Describe() const {
  std::vector<PeerHostStatus> peers;
  const MutexLock lock(mutex_);
  for (const auto& [host, link] : links_) {
    peers.push_back({host, link.address, link.session != kDown, link.heard.draining, link.heard.leaders, link.level});
  }
  return peers;
}

// Both hosts dial, so a host that this one doesn't know yet introduces itself again before its link is up.
absl::Status HostLinks::OnPeerIntroduced(const ReplicaKey& peer, int16_t quorate_version) {
  const MutexLock lock(mutex_);
  const auto link = links_.find(peer.id);
  if (link != links_.end()) link->second.level = std::max(quorate_version, kQuorumLevelMin);  // release 0.4 says 0
  return absl::OkStatus();
}

int16_t HostLinks::LevelOfAll() const {
  int16_t level = kQuorumLevelMax;
  const MutexLock lock(mutex_);
  for (const auto& [host, link] : links_) level = std::min(level, link.level);
  return level;
}

// ---- Sessions ----

uint64_t HostLinks::SessionWith(NodeId host) const {
  const MutexLock lock(mutex_);
  const auto link = links_.find(host);
  return link == links_.end() ? kDown : link->second.session;
}

bool HostLinks::BeginSession(Link& link) {
  if (std::exchange(link.has_lost, false)) ++link.losses;
  link.session = ++version_;
  link.owes_bundle = true;
  return true;
}

bool HostLinks::Judge(NodeId host, Link& link) {
  const bool hears = link.silent_beats < beats_per_timeout_;
  const bool is_heard = link.heard.hears == parts_.identity.incarnation;
  const bool is_up = is_running_ && link.connected && hears && is_heard;
  if (is_up == (link.session != kDown)) return false;
  if (is_running_) {
    const char* const cause = !link.connected ? "no connection" : hears ? "it doesn't hear this host" : "it is silent";
    parts_.log_sink->Write(is_up ? LogLevel::kInfo : LogLevel::kWarning, "multiraft",
                           is_up ? absl::StrCat("event=host_up host=", host.value())
                                 : absl::StrCat("event=host_down host=", host.value(), " cause=\"", cause, "\""));
  }
  if (is_up) {
    // The peer may not have noticed that the link was down.
    link.has_lost |= std::exchange(link.was_up, true);
    return BeginSession(link);
  }
  link.session = kDown;
  link.queue = {};
  ++version_;
  return true;
}

void HostLinks::SetConnected(NodeId host, bool connected) {
  RelockableLock lock(mutex_);
  const auto found = links_.find(host);
  if (found == links_.end()) return;
  Link& link = found->second;
  link.connected = link.owes_bundle = connected;
  link.unconnected_beats = 0;
  const bool changed = Judge(host, link);
  if (connected) link.queue.Add(PackAddress(own_address_));
  lock.Unlock();
  Flush(host);
  if (changed) parts_.receiver->OnSessionChanged();
}

void HostLinks::Beat(uint32_t leaders, bool draining) {
  std::vector<NodeId> hosts;
  bool changed = false;
  {
    const MutexLock lock(mutex_);
    if (!is_running_) return;
    leaders_ = leaders;
    draining_ = draining;
    const bool is_listening = deliveries_ended_ >= std::exchange(begun_at_beat_, deliveries_begun_.load());
    for (auto at = links_.begin(); at != links_.end();) {
      auto& [host, link] = *at;
      if (is_listening) link.silent_beats = std::min(link.silent_beats + 1, kBeatsUntilForgotten);
      changed |= Judge(host, link);
      // Losses are announced once per heartbeat, because each makes all groups repeat themselves.
      if (link.has_lost && link.session != kDown) changed |= BeginSession(link);
      if (link.holds == 0 && link.silent_beats == kBeatsUntilForgotten && !link.is_flushing) {
        parts_.transport->ForgetPeer(host);
        at = links_.erase(at);
        continue;
      }
      if (!link.connected && link.other_address.has_value() && ++link.unconnected_beats % kBeatsPerTimeoutMin == 0) {
        std::swap(link.address, *link.other_address);
        parts_.transport->SetPeer(host, link.address);
      }
      if (link.connected && link.session == kDown) {
        link.queue = {};
        link.queue.Add(PackAddress(own_address_));
      }
      ++link.timed_beats;
      if (link.session == kDown || link.heard.received >= link.timed) {
        link.last_timed_beats = link.session == kDown ? 0 : link.timed_beats;
        link.timed_beats = 0;
        link.timed = link.sent + 1;
      }
      link.owes_bundle = link.connected;
      hosts.push_back(host);
      ++at;
    }
  }
  for (const NodeId host : hosts) Flush(host);
  if (changed) parts_.receiver->OnSessionChanged();
  parts_.receiver->OnSendRoom();
}

// ---- Receiving ----

void HostLinks::OnMessage(Message message) {
  const std::optional<Bundle> bundle = BundleIn(message);
  if (!bundle.has_value()) return;
  ++deliveries_begun_;
  {
    const SendScope sends;
    if (Accept(*bundle)) Deliver(bundle->from, ByteReader(bundle->envelopes), SessionWith(bundle->from) != kDown);
    SendScope::Defer([this, host = bundle->from] { Flush(host); });
  }
  ++deliveries_ended_;
}

// M-60. Only a whole bundle brings a link up.
void HostLinks::OnPeerMessagePart(const PeerMessagePart& part) {
  const MutexLock lock(mutex_);
  const auto found = links_.find(part.from);
  if (found == links_.end()) return;
  Link& link = found->second;
  if (link.session == kDown || link.life != part.from_incarnation) return;
  if (link.arriving.Grew(parts_.clock->Now(), part.bytes)) link.silent_beats = 0;
}

bool HostLinks::Accept(const Bundle& bundle) {
  RelockableLock lock(mutex_);
  const NodeId host = bundle.from;
  const BundleHeader& header = bundle.header;
  if (!is_running_ || (links_.size() >= limits::kObserversMax && !links_.contains(host))) return false;
  Link& link = links_[host];
  // The process at the host's address keeps its place for as long as it responds.
  if (link.session != kDown && link.life != bundle.process) {
    NoteRival(host, link, bundle.process);
    return false;
  }
  bool changed = false;
  if (std::exchange(link.life, bundle.process) != bundle.process) {
    link.heard = {.sequence = header.sequence - 1, .losses = header.losses};
    changed = Judge(host, link);
    link.owes_bundle = true;
  }
  if (header.sequence <= link.heard.sequence) return false;
  const BundleHeader before = std::exchange(link.heard, header);
  link.has_lost |= header.sequence != before.sequence + 1;
  link.owes_bundle |= std::exchange(link.silent_beats, 0) >= beats_per_timeout_;
  link.arriving.Ended();
  link.unacknowledged_bytes += BundleHeader::kBytes + bundle.envelopes.size();
  link.owes_bundle |= link.unacknowledged_bytes >= SendQueue::kWindowBytes / 4;
  // A peer with a shorter timeout beats faster, and needs faster responses.
  link.owes_bundle |= bundle.envelopes.empty() && ++link.unacknowledged_beats >= kBeatsPerTimeoutMin / 3;
  if (Judge(host, link)) {
    changed = true;
  } else if (link.session != kDown && header.losses != before.losses) {
    changed = BeginSession(link);
  }
  const size_t waiting = link.queue.waiting_bytes();
  if (header.hears == parts_.identity.incarnation) link.queue.Acknowledge(header.received);
  const bool has_room = link.queue.waiting_bytes() < waiting;
  lock.Unlock();
  if (changed) parts_.receiver->OnSessionChanged();
  if (has_room) parts_.receiver->OnSendRoom();
  return true;
}

// A restarted host is a rival too, until its former process has fallen silent.
void HostLinks::NoteRival(NodeId host, Link& link, IncarnationId rival) {
  if (std::exchange(link.rival, rival) != rival) link.rival_bundles = 0;
  if (++link.rival_bundles != 2 * int64_t{beats_per_timeout_}) return;
  parts_.log_sink->Write(LogLevel::kError, "multiraft",
                         absl::StrCat("event=duplicate_host host=", host.value(), " kept=", link.address.Address(),
                                      " next=\"stop the other process that has this id\""));
}

void HostLinks::Deliver(NodeId from, ByteReader envelopes, bool is_up) {
  bool has_lost = false;
  while (envelopes.ok() && !envelopes.AtEnd()) {
    absl::string_view contents;
    const std::optional<Envelope> envelope = TakeEnvelope(&envelopes, from, &contents);
    if (!envelope.has_value() || envelope->kind != EnvelopeKind::kAddress) {
      has_lost |= !envelope.has_value() || !is_up || !parts_.receiver->OnEnvelope(*envelope, contents);
    } else if (const std::optional<Endpoint> address = UnpackAddress(contents)) {
      NoteAddress(from, *address);
    }
  }
  if (!has_lost) return;
  const MutexLock lock(mutex_);
  if (const auto link = links_.find(from); link != links_.end()) link->second.has_lost = true;
}

// ---- Sending ----

void HostLinks::Send(NodeId host, Parcel parcel) {
  RelockableLock lock(mutex_);
  const auto found = links_.find(host);
  if (found == links_.end() || found->second.session == kDown) return;
  Link& link = found->second;
  ++messages_sent_;
  if (link.queue.waiting_bytes() > parts_.waiting_bytes_max) {
    link.has_lost = true;
    return;
  }
  link.queue.Add(std::move(parcel));
  if (link.is_flushing || !link.queue.has_bundle() || std::exchange(link.is_flush_due, true)) return;
  const bool is_burst = !SendScope::IsOpen() && parts_.clock->Now() - link.sent_at < kBurstGap;
  lock.Unlock();
  const auto flush = [this, host] { Flush(host); };
  is_burst ? parts_.sender->Post(flush) : SendScope::Defer(flush);
}

// One thread at a time sends on a link, so that the bundles leave in the order of their numbers.
void HostLinks::Flush(NodeId host) {
  RelockableLock lock(mutex_);
  const auto found = links_.find(host);
  if (found == links_.end()) return;
  Link& link = found->second;
  link.is_flush_due = false;
  if (std::exchange(link.is_flushing, true)) return;
  while (is_running_ && link.connected && (std::exchange(link.owes_bundle, false) || link.queue.has_bundle())) {
    std::string bundle = link.queue.Take(++link.sent);
    const IncarnationId hears = link.silent_beats < beats_per_timeout_ ? link.life : IncarnationId();
    WriteBundleHeader({link.sent, hears, link.heard.sequence, link.losses, leaders_, draining_}, bundle.data());
    link.unacknowledged_bytes = 0;
    link.unacknowledged_beats = 0;
    lock.Unlock();
    parts_.transport->Send(WrapBundle(parts_.identity, host, std::move(bundle)));
    lock.Lock();
    link.sent_at = parts_.clock->Now();
  }
  link.is_flushing = false;
}

size_t HostLinks::waiting_bytes() const {
  size_t bytes = 0;
  const MutexLock lock(mutex_);
  for (const auto& [host, link] : links_) bytes += link.queue.waiting_bytes();
  return bytes;
}

int64_t HostLinks::lag() const {
  int64_t lag = 0;
  const MutexLock lock(mutex_);
  for (const auto& [host, link] : links_) lag = std::max({lag, link.timed_beats, link.last_timed_beats});
  return lag;
}

uint64_t HostLinks::messages_sent() const {
  const MutexLock lock(mutex_);
  return messages_sent_;
}

}  // namespace quorate::multiraft
