#include "multiraft/links/host_links.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/send_scope.h"
#include "base/voter_check.h"
#include "quorate/limits.h"
#include "quorum/context/level_floor.h"

namespace quorate::multiraft {
namespace {

// A message this soon after the last bundle is part of a burst. Another thread sends it, together with the next ones.
constexpr absl::Duration kBurstGap = absl::Microseconds(30);
constexpr int64_t kBeatsPerTimeoutMin = 10;
constexpr absl::Duration kBeatPeriodMax = absl::Milliseconds(100);
// The slowest link's wait counts up to this multiple of the usual link's. It always counts with this fraction, so that
// no follower times out behind one large record.
constexpr int64_t kLagSpread = 8;
constexpr absl::Duration kPromptWait = absl::Seconds(1);
constexpr size_t kLeastRoomBytes = 64u << 10;
constexpr int kReadsPerHost = 16;
constexpr int kReadsPerSickHost = 4;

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

bool HostLinks::IsHeld(NodeId host) const {
  const MutexLock lock(mutex_);
  const auto link = links_.find(host);
  return link != links_.end() && link->second.holds > 0;
}

void HostLinks::Introduce(NodeId host, const Endpoint& address) {
  {
    const MutexLock lock(mutex_);
    if (host <= kNoNode || host == parts_.identity.self.id || links_.size() >= limits::kObserversMax) return;
    Link& link = links_[host];
    if (link.holds > 0 || link.session != kDown) return;
    link.silent_beats = std::min(link.silent_beats, beats_per_timeout_);
  }
  NoteAddress(host, address);
}

void HostLinks::Redirect(NodeId host, const Endpoint& address) {
  const MutexLock lock(mutex_);
  const auto found = links_.find(host);
  if (found == links_.end() || !is_running_ || SameAddress(found->second.address, address)) return;
  Link& link = found->second;
  link.other_address = address;
  if (link.session != kDown) return;
  std::swap(link.address, *link.other_address);
  parts_.transport->SetPeer(host, address);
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
  NodeId found = kNoNode;
  for (const auto& [host, link] : links_) {
    // A dead host keeps its address here, although a new one may have taken it.
    if (link.session == kDown) continue;
    if (SameAddress(link.address, address)) return host;
    if (link.other_address.has_value() && SameAddress(*link.other_address, address)) found = host;
  }
  return found;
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
    if (link.silent_beats >= beats_per_timeout_) continue;
    peers.back().sick = link.pulse.vitals.is_sick();
    peers.back().recovering = link.pulse.vitals.condition == Condition::kRecovering;
    peers.back().oldest_work = link.pulse.vitals.oldest_work;
  }
  return peers;
}

// Both hosts dial, so a host that this one doesn't know yet introduces itself again before its link is up.
absl::Status HostLinks::OnIntroduction(const PeerIntroduction& who) {
  absl::Status refusal = quorum::CheckLevelFloor(who.peer.id, who.quorate_version);
  const int16_t level = std::max<int16_t>(who.quorate_version, 1);  // 0 would say that it hasn't connected
  const MutexLock lock(mutex_);
  const auto link = links_.find(who.peer.id);
  if (link != links_.end() && std::exchange(link->second.level, level) != level && !refusal.ok()) {
    parts_.log_sink->Write(
        LogLevel::kWarning, "multiraft",
        absl::StrCat("event=host_refused host=", who.peer.id.value(), " cause=\"", refusal.message(), "\""));
  }
  return refusal;
}

void HostLinks::OnPeerRefused(NodeId peer, const absl::Status& why) {
  const MutexLock lock(mutex_);
  if (const auto link = links_.find(peer); link != links_.end()) link->second.refusal = why;
}

absl::Status HostLinks::RefusalBy(NodeId host) const {
  const MutexLock lock(mutex_);
  const auto link = links_.find(host);
  return link == links_.end() ? absl::OkStatus() : link->second.refusal;
}

int16_t HostLinks::LevelOfAll() const {
  int16_t level = kQuorumLevelMax;
  const MutexLock lock(mutex_);
  for (const auto& [host, link] : links_) {
    // A host that no list and no group names any more, and that is down, has been retired.
    if (link.holds > 0 || link.session != kDown) level = std::min(level, link.level);
  }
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
  const bool withdraws = vitals_.condition == Condition::kWithdrawn;
  const bool is_withdrawn = link.pulse.vitals.condition == Condition::kWithdrawn;
  const bool is_up = is_running_ && link.connected && hears && is_heard && !withdraws && !is_withdrawn;
  if (is_up == (link.session != kDown)) return false;
  if (is_running_) {
    const char* cause = !link.connected ? "no connection" : hears ? "it doesn't hear this host" : "it is silent";
    if (withdraws || is_withdrawn) cause = withdraws ? "this host is sick" : "it is sick";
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
  if (connected) link.refusal = absl::OkStatus();
  const bool changed = Judge(host, link);
  if (connected) link.queue.Add(PackAddress(own_address_));
  lock.Unlock();
  Flush(host);
  if (changed) parts_.receiver->OnSessionChanged();
}

void HostLinks::Beat(uint32_t leaders, bool draining, const Vitals& vitals) {
  std::vector<NodeId> hosts;
  bool changed = false;
  {
    const MutexLock lock(mutex_);
    if (!is_running_) return;
    leaders_ = leaders;
    draining_ = draining;
    vitals_ = vitals;
    const bool is_listening = deliveries_ended_ >= std::exchange(begun_at_beat_, deliveries_begun_.load());
    for (auto at = links_.begin(); at != links_.end();) {
      auto& [host, link] = *at;
      if (is_listening) link.silent_beats = std::min(link.silent_beats + 1, kBeatsUntilForgotten);
      changed |= Judge(host, link);
      // Losses are announced once per heartbeat, because each makes all groups repeat themselves. That needs room.
      const bool has_room = link.queue.waiting_bytes() <= parts_.waiting_bytes_max / 4 * 3;
      if (link.has_lost && has_room && link.session != kDown) changed |= BeginSession(link);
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
      Measure(link);
      if (link.duplicate_beats > 0) --link.duplicate_beats;
      link.owes_bundle = link.connected;
      hosts.push_back(host);
      ++at;
    }
  }
  SendPulses();
  for (const NodeId host : hosts) Flush(host, /*once=*/true);
  if (changed) parts_.receiver->OnSessionChanged();
  parts_.receiver->OnSendRoom();
}

// ---- Pulses ----

void HostLinks::Measure(Link& link) const {
  const bool is_up = link.session != kDown;
  if (!is_up || std::max(link.heard.received, link.pulse.received) >= link.timed) link.timed = link.sent + 1;
  link.wait.Beat(is_up ? link.timed : 0);
  const absl::Duration period = beat_period();
  link.arrivals.Beat(period);
  link.oldest_write.Beat(period, link.pulse.vitals.oldest_write);
  link.oldest_work.Beat(period, link.pulse.vitals.oldest_work);
}

absl::Duration HostLinks::WaitOn(const Link& link) const {
  return (link.wait.beats() + link.held_beats) * beat_period();
}

void HostLinks::SendPulses() {
  const bool is_full = parts_.receiver->IsFull();
  std::vector<Message> pulses;
  {
    const MutexLock lock(mutex_);
    if (!is_running_) return;
    said_full_ = is_full;
    const auto rate_of = [](const Link& link) {
      return link.session == kDown ? 0 : std::max(link.arrivals.rate(), link.pulse.arrival_rate);
    };
    uint64_t highest = 0;
    uint64_t second = 0;
    for (const auto& [host, link] : links_) {
      second = std::max(second, std::min(highest, rate_of(link)));
      highest = std::max(highest, rate_of(link));
    }
    for (const auto& [host, link] : links_) {
      if (!link.connected || link.life.is_zero()) continue;
      pulses.push_back(WrapPulse(parts_.identity, host, link.life,
                                 {++pulses_, link.heard.sequence, is_full, vitals_, WaitOn(link), link.arrivals.rate(),
                                  rate_of(link) == highest ? second : highest}));
    }
  }
  for (Message& pulse : pulses) parts_.transport->Send(std::move(pulse));
}

void HostLinks::OnPulse(const Message& message, const Pulse& pulse) {
  RelockableLock lock(mutex_);
  const NodeId host = message.from.id;
  const auto found = links_.find(host);
  if (found == links_.end() || message.request_incarnation != parts_.identity.incarnation) return;
  Link& link = found->second;
  if (link.life != message.from_incarnation || pulse.number <= link.pulse.number) return;
  link.pulse = pulse;
  // Only a bundle shows that a silent link carries bundles again.
  if (link.silent_beats < beats_per_timeout_) link.silent_beats = 0;
  const bool changed = Judge(host, link);
  link.queue.Acknowledge(pulse.received);
  const bool has_bundle = link.queue.has_bundle();
  lock.Unlock();
  if (has_bundle) parts_.sender->Post([this, host] { Flush(host); });
  if (changed) parts_.receiver->OnSessionChanged();
  parts_.receiver->OnSendRoom();
}

std::vector<Witness> HostLinks::Witnesses() const {
  std::vector<Witness> witnesses;
  const MutexLock lock(mutex_);
  for (const auto& [host, link] : links_) {
    const Pulse& pulse = link.pulse;
    if (link.session == kDown || pulse.number == 0) continue;
    const absl::Duration out = WaitOn(link);
    witnesses.push_back({{pulse.vitals.condition, link.oldest_write.peak(), link.oldest_work.peak(),
                          pulse.vitals.is_overloaded, pulse.vitals.lacks_disk},
                         std::max(out, pulse.link_wait),
                         out >= pulse.link_wait ? pulse.arrival_rate : link.arrivals.rate(),
                         pulse.rate_elsewhere,
                         host});
  }
  return witnesses;
}

// ---- Room ----

// A link that is down has room, so that nothing waits for it.
HostLinks::Room HostLinks::RoomAt(NodeId host) const {
  const Room plenty{std::max(kLeastRoomBytes, parts_.waiting_bytes_max / 8 / kReadsPerHost), kReadsPerHost};
  const MutexLock lock(mutex_);
  const auto found = links_.find(host);
  if (found == links_.end() || found->second.session == kDown) return plenty;
  const Link& link = found->second;
  if (link.pulse.is_full || link.queue.waiting_bytes() > parts_.waiting_bytes_max / 2 / links_.size()) return {};
  if (!link.pulse.vitals.is_sick()) return plenty;
  // A sick host gets what it takes in half a second, so that votes still reach it.
  const size_t under_way = link.queue.waiting_bytes() + link.queue.unacknowledged_bytes();
  if (under_way > kLeastRoomBytes + link.pulse.arrival_rate / 2) return {};
  return {kLeastRoomBytes, kReadsPerSickHost};
}

void HostLinks::NoteHeld(NodeId host, int64_t beats) {
  const MutexLock lock(mutex_);
  if (const auto link = links_.find(host); link != links_.end()) link->second.held_beats = beats;
}

// ---- Receiving ----

void HostLinks::OnMessage(Message message) {
  if (const std::optional<Pulse> pulse = PulseIn(message)) return OnPulse(message, *pulse);
  const std::optional<Bundle> bundle = BundleIn(message);
  if (!bundle.has_value()) return;
  ++deliveries_begun_;
  {
    const SendScope sends;
    if (Accept(*bundle)) {
      const auto deliver = [&, is_up = SessionWith(bundle->from) != kDown](ReceiveCrew::Share share) {
        Deliver(bundle->from, ByteReader(bundle->envelopes), is_up, share);
      };
      parts_.crew == nullptr ? deliver({}) : parts_.crew->Run(bundle->envelopes.size(), deliver);
    }
    SendScope::Defer([this, host = bundle->from] { Flush(host); });
  }
  ++deliveries_ended_;
  if (parts_.receiver->IsFull() != said_full_) SendPulses();
}

// M-60. Only a whole bundle brings a link up.
void HostLinks::OnPeerMessagePart(const PeerMessagePart& part) {
  const MutexLock lock(mutex_);
  const auto found = links_.find(part.from);
  if (found == links_.end()) return;
  Link& link = found->second;
  if (link.session == kDown || link.life != part.from_incarnation) return;
  link.arrivals.AddPart(part.bytes);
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
    link.pulse = {};
    changed = Judge(host, link);
    link.owes_bundle = true;
  }
  if (header.sequence <= link.heard.sequence) return false;
  const BundleHeader before = std::exchange(link.heard, header);
  link.has_lost |= header.sequence != before.sequence + 1;
  link.owes_bundle |= std::exchange(link.silent_beats, 0) >= beats_per_timeout_;
  link.arriving.Ended();
  link.arrivals.AddWhole(BundleHeader::kBytes + bundle.envelopes.size());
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
  const bool has_room = link.queue.waiting_bytes() < waiting || link.pulse.vitals.is_sick();
  lock.Unlock();
  if (changed) parts_.receiver->OnSessionChanged();
  if (has_room) parts_.receiver->OnSendRoom();
  return true;
}

// A restarted host is a rival too, until its former process has fallen silent.
void HostLinks::NoteRival(NodeId host, Link& link, IncarnationId rival) {
  if (std::exchange(link.rival, rival) != rival) link.rival_bundles = 0;
  if (link.rival_bundles >= 2 * int64_t{beats_per_timeout_}) link.duplicate_beats = 3 * beats_per_timeout_;
  if (++link.rival_bundles != 2 * int64_t{beats_per_timeout_}) return;
  parts_.log_sink->Write(LogLevel::kError, "multiraft",
                         absl::StrCat("event=duplicate_host host=", host.value(), " kept=", link.address.Address(),
                                      " next=\"stop the other process that has this id\""));
}

NodeId HostLinks::FindDuplicate() const {
  const MutexLock lock(mutex_);
  const auto found = std::ranges::find_if(links_, [](const auto& each) { return each.second.duplicate_beats > 0; });
  return found == links_.end() ? kNoNode : found->first;
}

void HostLinks::Deliver(NodeId from, ByteReader envelopes, bool is_up, ReceiveCrew::Share share) {
  bool has_lost = false;
  while (envelopes.ok() && !envelopes.AtEnd()) {
    absl::string_view contents;
    const std::optional<Envelope> envelope = TakeEnvelope(&envelopes, from, &contents);
    if (envelope.has_value() && !share.Has(envelope->sender.cluster_id)) continue;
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
  if (!parcel.envelope.sender.cluster_id.is_zero()) ++messages_sent_;  // it counts those of groups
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
void HostLinks::Flush(NodeId host, bool once) {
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
    if (once && (link.owes_bundle || link.queue.has_bundle())) {
      parts_.sender->Post([this, host] { Flush(host); });
      break;
    }
  }
  link.is_flushing = false;
}

size_t HostLinks::waiting_bytes() const {
  size_t bytes = 0;
  const MutexLock lock(mutex_);
  for (const auto& [host, link] : links_) bytes += link.queue.waiting_bytes();
  return bytes;
}

size_t HostLinks::prompt_waiting_bytes() const {
  size_t bytes = 0;
  const MutexLock lock(mutex_);
  for (const auto& [host, link] : links_) {
    if (link.wait.beats() * beat_period() < kPromptWait) bytes += link.queue.waiting_bytes();
  }
  return bytes;
}

int64_t HostLinks::lag() const {
  std::vector<int64_t> waits;
  const MutexLock lock(mutex_);
  for (const auto& [host, link] : links_) {
    if (link.session == kDown || link.pulse.vitals.is_sick()) continue;
    waits.push_back(std::max(link.wait.beats(), link.pulse.link_wait / beat_period()));
  }
  std::ranges::sort(waits);
  if (waits.empty()) return 0;
  return 1 + std::clamp(kLagSpread * waits[(waits.size() - 1) / 2], waits.back() / kLagSpread, waits.back());
}

uint64_t HostLinks::messages_sent() const {
  const MutexLock lock(mutex_);
  return messages_sent_;
}

}  // namespace quorate::multiraft
