#include "quorum/context/peer_links.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/message_kinds.h"
#include "base/problem_kinds.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorum/context/inline_executor.h"
#include "quorum/context/level_floor.h"

namespace quorate::quorum {

absl::Status PeerVersions::Introduce(const PeerIntroduction& who) {
  const NodeId peer = who.peer.id;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    // If known_ is full, a new peer isn't recorded. Of() then returns version 0 for that peer.
    if (known_.size() < limits::kVotersMax + limits::kObserversMax || known_.contains(peer)) {
      known_[peer] = {who.quorate_version, who.host_version, who.incarnation};
    }
    int16_t least = INT16_MAX;
    for (const auto& [node, known] : known_) least = std::min(least, known.quorate);
    least_announced_.store(least, std::memory_order_relaxed);
  }
  if (refuses_connections_.load(std::memory_order_relaxed)) {
    if (absl::Status knows = CheckQuorumLevel(peer, who.incarnation); !knows.ok()) return knows;
  }
  if (who.quorate_version < floor_) {
    return MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied,
                     absl::StrCat("node ", peer.value(), " knows quorate.version up to ", who.quorate_version,
                                  ", but this release needs ", floor_,
                                  ": stop all processes and start them with this release, or upgrade to 1.1 first"));
  }
  const int16_t required = required_.load(std::memory_order_relaxed);
  if (who.quorate_version >= required) return absl::OkStatus();
  return MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied,
                   absl::StrCat("node ", peer.value(), " knows quorate.version up to ", who.quorate_version,
                                ", and this cluster is at level ", required, ": start it with a newer release"));
}

int16_t PeerVersions::Of(NodeId peer) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto it = known_.find(peer);
  return it == known_.end() ? int16_t{0} : it->second.quorate;
}

absl::Status PeerVersions::CheckQuorumLevel(NodeId peer, const IncarnationId& process) const {
  const int16_t level = quorum_level_.load(std::memory_order_relaxed);
  if (least_announced() >= level) return absl::OkStatus();
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto it = known_.find(peer);
  // Only a node's latest process is remembered.
  if (it == known_.end() || it->second.process != process) return absl::OkStatus();
  const int16_t announced = it->second.quorate;
  if (announced >= level) return absl::OkStatus();
  if (announced < kQuorumLevelMin) return CheckLevelFloor(peer, announced);
  return MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied,
                   absl::StrCat("node ", peer.value(), " knows levels up to ", announced,
                                ", and this quorum is at level ", level, ": start it with a newer release"));
}

std::optional<int32_t> PeerVersions::HostVersionOf(NodeId peer) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto it = known_.find(peer);
  if (it == known_.end()) return std::nullopt;
  return it->second.host;
}

// A connection may be older than the quorum's level. A peer of any release may show that it has another history.
bool PeerLinks::Admits(const Message& message) {
  absl::Status refusal = versions_.CheckQuorumLevel(message.from.id, message.from_incarnation);
  if (refusal.ok() && !message.standing.has_value() && !IsOpaque(message.body)) {
    refusal = MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied,
                        absl::StrCat("node ", message.from.id.value(),
                                     " sends no standing. If it runs release 1.1 on its own vote store or transport, "
                                     "stop all members and start them with this release. Otherwise its transport "
                                     "loses Message::standing"));
  }
  if (refusal.ok() || std::holds_alternative<HistoryCheck>(message.body)) return true;
  ReportRefusal(message.from.id, refusal);
  return false;
}

absl::Status PeerLinks::OnIntroduction(const PeerIntroduction& who) {
  absl::Status refusal = versions_.Introduce(who);
  if (!refusal.ok()) context_.RunUnlessStopped([this, peer = who.peer.id, refusal] { ReportRefusal(peer, refusal); });
  return refusal;
}

void PeerLinks::ReportRefusal(NodeId peer, const absl::Status& why) {
  refused_peers_.Holds(context_.Now(), [&](absl::string_view lasts) {
    context_.Log(LogLevel::kWarning, "quorum",
                 absl::StrCat("event=replica_refused cause=\"", why.message(), "\"", lasts));
  });
  refusals_.Note(context_.Now(), MakeProblem("peer_too_old", std::string(why.message())), /*subject=*/{},
                 [this, peer, refused = versions_.Of(peer)] { return versions_.Of(peer) <= refused; });
}

void PeerLinks::OnMessage(Message message) {
  const InlineScope scope(context_.applies_inline);
  // Messages are the most frequent event, so use Strand::Enter. It allocates no memory if the strand (the serial
  // executor) is idle.
  context_.strand.Enter([this, message = std::move(message)] {
    if (!context_.runs() || !Admits(message)) return;
    if (IsSideMessage(message.body)) {
      if (context_.fault.ok()) side_.Deliver(message);
    } else if (intake_.Admits(message)) {
      context_.core->Receive(context_.Now(), message);
    }
  });
}

void PeerLinks::OnPeerMessagePart(const PeerMessagePart& part) {
  const InlineScope scope(context_.applies_inline);
  context_.strand.Enter([this, part] {
    // Only a part on the connection that carries the fetches, or their responses, holds those up.
    if (context_.runs() && part.is_response != (context_.core->role() == ReplicaRole::kLeader))
      context_.core->ReceiveResponsePart(context_.Now(), part.from, part.from_incarnation, part.bytes);
  });
}

void PeerLinks::OnPeerConnected(NodeId peer) {
  context_.RunUnlessStopped([this, peer] {
    connected_.insert(peer);
    refusing_peers_.erase(peer);
    const auto log = [&](absl::string_view lasts) { LogPeer("peer_connected", peer, lasts); };
    const auto lost = lost_peers_.find(peer);
    lost == lost_peers_.end() ? log("") : lost->second.Ends(context_.Now(), log);
    if (context_.fault.ok()) side_.OnConnected(peer);
    context_.core->PeerConnected(context_.Now(), peer);
  });
}

void PeerLinks::OnPeerDisconnected(NodeId peer) {
  context_.RunUnlessStopped([this, peer] {
    // Log only the loss of an established connection, and not each failed attempt to reconnect.
    if (connected_.erase(peer) > 0) {
      lost_peers_[peer].Holds(context_.Now(),
                              [&](absl::string_view lasts) { LogPeer("peer_disconnected", peer, lasts); });
    }
    context_.core->PeerDisconnected(context_.Now(), peer);
  });
}

void PeerLinks::OnPeerRefused(NodeId peer, const absl::Status& why) {
  context_.RunUnlessStopped([this, peer, why] {
    if (peer == context_.options.self.id) {
      // Nothing says that the other process has stopped. While it runs, it connects again every few seconds.
      const Instant until = context_.Now() + absl::Seconds(6);
      refusals_.Note(context_.Now(), MakeProblem("id_shared", std::string(why.message())), /*subject=*/{},
                     [this, until] { return context_.Now() < until; });
    } else if (why.ok()) {
      refusing_peers_.erase(peer);
    } else {
      refusing_peers_[peer] = why;
    }
  });
}

std::optional<HealthProblem> PeerLinks::RefusalBy(NodeId peer) const {
  const auto found = refusing_peers_.find(peer);
  if (found == refusing_peers_.end() || IsConnected(peer)) return std::nullopt;
  return RefusedPeerProblem(context_.owner, peer < kNoNode ? "a bootstrap server" : absl::StrCat("node ", peer.value()),
                            found->second);
}

std::optional<HealthProblem> PeerLinks::RefusalByAnyVoter() const {
  if (refusing_peers_.empty()) return std::nullopt;
  if (context_.core->voters().empty()) return RefusalBy(refusing_peers_.begin()->first);
  for (const Voter& voter : context_.core->voters()) {
    if (std::optional<HealthProblem> refusal = RefusalBy(voter.key.id)) return refusal;
  }
  return std::nullopt;
}

void PeerLinks::LogPeer(absl::string_view event, NodeId peer, absl::string_view lasts) const {
  // A negative id stands for an address, which the transport logs.
  if (peer.value() < 0 || !context_.dependencies.log_sink->Enabled(LogLevel::kInfo)) return;
  context_.Log(LogLevel::kInfo, "quorum", absl::StrCat("event=", event, " peer=", peer.value(), lasts));
}

void PeerLinks::Send(raft::Effects& effects) {
  intake_.QueueDownload(effects);
  for (const raft::PeerAddress& peer : effects.peers) {
    if (peer.endpoint.has_value()) {
      context_.dependencies.transport->SetPeer(peer.id, *peer.endpoint);
    } else {
      connected_.erase(peer.id);
      lost_peers_.erase(peer.id);
      refusing_peers_.erase(peer.id);
      context_.dependencies.transport->ForgetPeer(peer.id);
    }
  }
  for (Message& message : effects.send) context_.dependencies.transport->Send(std::move(message));
}

HostVersion PeerLinks::FindLowestHostVersion() const {
  if (context_.core == nullptr || context_.core->voters().empty()) return {};
  HostVersion lowest{context_.options.host_version, context_.options.self.id, HostVersion::Source::kItself};
  const auto consider = [&](const std::vector<Voter>& voters) {
    for (const Voter& voter : voters) {
      const NodeId id = voter.key.id;
      if (id == context_.options.self.id) continue;
      std::optional<int32_t> said = versions_.HostVersionOf(id);
      if (!said.has_value() && context_.core->agreed_host_version() > 0) said = context_.core->agreed_host_version();
      if (said.value_or(0) >= lowest.version) continue;
      lowest = {said.value_or(0), id, HostVersion::Source::kNotHeard};
      if (said.has_value()) {
        lowest.source = connected_.contains(id) ? HostVersion::Source::kConnected : HostVersion::Source::kRemembered;
      }
    }
  };
  consider(context_.core->voters());
  // Also check the last committed voter set. An uncommitted change may be rolled back, which brings those voters back.
  if (const std::vector<Voter>* committed = context_.core->committed_voters()) consider(*committed);
  return lowest;
}

void PeerLinks::AgreeOnHostVersion() {
  if (context_.core->role() == ReplicaRole::kLeader) context_.core->AgreeOnHostVersion(FindLowestHostVersion().version);
}

absl::Status PeerLinks::CheckReaders(int32_t host_version) const {
  const HostVersion lowest = FindLowestHostVersion();
  if (lowest.version >= host_version) return absl::OkStatus();
  return MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied,
                   absl::StrCat("the proposal needs all voters to read records of version ", host_version, ", but ",
                                lowest.ToString()));
}

LeastVersion PeerLinks::FindLeastVersion() const {
  LeastVersion least{context_.options.self.id, versions_.own()};
  const auto consider = [&](NodeId node) {
    if (node == context_.options.self.id) return;
    if (const int16_t version = versions_.Of(node); version < least.version) least = {node, version};
  };
  for (const Voter& voter : context_.core->voters()) consider(voter.key.id);
  for (const raft::ReplicaProgress& progress : context_.core->Progress()) consider(progress.key.id);
  return least;
}

}  // namespace quorate::quorum
