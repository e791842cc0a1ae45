// File: quorum/log/repair_link.h
//
// The two messages of a repair, and their way past the Raft core. Any member answers, whatever its role and even if it
// is damaged itself, so a repair needs no leader. The messages travel inside probes (docs/internals/formats/repair.md).
#ifndef QUORATE_QUORUM_LOG_REPAIR_LINK_H_
#define QUORATE_QUORUM_LOG_REPAIR_LINK_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "quorate/history.h"
#include "quorate/raft/core.h"
#include "quorate/transport.h"
#include "quorum/context/direct_sender.h"

namespace quorate::quorum {

inline constexpr size_t kRepairBytesMax = 1u << 20;  // of one answer, unless a single batch is larger
inline constexpr int kRepairsQueuedMax = 16;         // further messages are dropped

// Asks for the batches in [from, until), or for the piece of `snapshot` at `position`.
struct RepairRequest {
  Offset from = {};
  Offset until = {};
  std::optional<LogPosition> anchor = {};  // LogGap::anchor
  std::optional<LogPosition> snapshot = {};
  uint64_t position = 0;  // without `snapshot`: the number of the asker's poll, which every release echoes
  friend bool operator==(const RepairRequest&, const RepairRequest&) = default;
};

enum class Holds : uint8_t { kUnknown, kYes, kNo };

struct RepairResponse {
  RepairRequest request = {};
  HistoryId history = {};
  Epoch epoch = {};
  bool leads = false;
  Holds anchor = Holds::kUnknown;
  // nullopt if the sender is blank or has lost records. What it lacks then proves nothing.
  std::optional<LogPosition> log_end = {};
  raft::RecoveredState::VotersAt voters = {kNoOffset, {}, {}};  // the newest in the sender's log
  LogPosition snapshot = {};                                    // the sender's newest
  std::vector<Batch> batches = {};                              // consecutive, from request.from on
  raft::SnapshotChunk chunk = {};

  // Equal positions mean equal records only within one history, and not across a recovery of the quorum.
  [[nodiscard]] bool IsForeign(HistoryId own_history, Epoch own_epoch) const;
};

Bytes EncodeRepair(const RepairRequest& request);
Bytes EncodeRepair(const RepairResponse& response);
// nullopt for a message of another kind, and for invalid bytes.
std::optional<RepairRequest> RepairRequestIn(const Message& message);
std::optional<RepairResponse> RepairResponseIn(const Message& message);
// The id that RepairLink::Ask was called with, which differs from the sender's for a bootstrap server.
NodeId AskedPeer(const Message& response);
// The pause after the round with this number, counted from the last progress.
absl::Duration RepairPause(const QuorumTimeouts& timeouts, int round);

// Takes the messages of repairs out of what the transport delivers. Thread-safe after Start.
class RepairLink final : public PeerHandler {
 public:
  RepairLink(DirectSender& sender, PeerHandler* others, absl::AnyInvocable<void(Message) const> on_repair)
      : sender_(sender), others_(others), on_repair_(std::move(on_repair)) {}

  // Starts the transport, unless it runs already.
  absl::Status Start(const TransportIdentity& identity) { return sender_.Start(identity, this); }

  void Ask(NodeId peer, const RepairRequest& request);
  void Answer(const Message& asked, RepairResponse response);

 private:
  void OnMessage(Message message) override;
  void OnPeerMessagePart(const PeerMessagePart& part) override { others_->OnPeerMessagePart(part); }
  void OnPeerDisconnected(NodeId peer) override { others_->OnPeerDisconnected(peer); }
  void OnPeerConnected(NodeId peer) override { others_->OnPeerConnected(peer); }
  void OnPeerRefused(NodeId peer, const absl::Status& why) override { others_->OnPeerRefused(peer, why); }
  absl::Status OnIntroduction(const PeerIntroduction& who) override { return others_->OnIntroduction(who); }

  DirectSender& sender_;
  PeerHandler* const others_;
  const absl::AnyInvocable<void(Message) const> on_repair_;
};

// Asks any peer for the pieces that a SnapshotReceiver lacks. The core's own requests need a leader, and end in a reset
// of the log, whose later batches may be last copies. One thread at a time uses an object.
class PieceRequests {
 public:
  explicit PieceRequests(RepairLink& link) : link_(link) {}

  // The first request goes out in the next round, because another peer may still send the batches, which are cheaper.
  void Offer(NodeId peer, LogPosition id);
  // Repeats the request, and gives a silent peer up.
  void NextRound();
  // Whether `response` has the awaited piece. If so, the caller stores it, and then calls ContinueAt or Cancel.
  bool Takes(const RepairResponse& response);
  void ContinueAt(uint64_t position);
  void Cancel() { request_.reset(); }

 private:
  RepairLink& link_;
  NodeId peer_ = kNoNode;
  std::optional<RepairRequest> request_;
  int silent_rounds_ = 0;
  bool writing_ = false;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_LOG_REPAIR_LINK_H_
