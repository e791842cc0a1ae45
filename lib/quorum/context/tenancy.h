// File: quorum/context/tenancy.h
//
// What an engine shares with the other groups of its QuorumHost, beyond its stores and its transport: budgets of
// memory, disk and work, and the links' capacity. lib/multiraft implements the interface for a group. Every other
// engine has LoneTenancy, which admits everything, so no caller asks whether there is a host.
//
// The engine calls the methods on its strand, unless they say otherwise. They must not block.
#ifndef QUORATE_QUORUM_CONTEXT_TENANCY_H_
#define QUORATE_QUORUM_CONTEXT_TENANCY_H_

#include <cstddef>
#include <cstdint>
#include <memory>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "base/problem_kinds.h"
#include "base/roll.h"
#include "quorate/environment.h"
#include "quorate/types.h"
#include "quorum/context/host_resources.h"
#include "quorum/context/quorum_metrics.h"

namespace quorate::quorum {

class Engine;
class ReaderPool;
class SharedWindow;

// What a host's owner knows of a replica, and its stores can't show. EngineConfig explains the fields.
struct Assurances {
  bool has_one_life = false;
  Offset leads_until = {};
};

// For the rules that need more than an answer from the tenancy. A lone member shares nothing.
struct Sharing {
  bool memory = false;     // the engine reports its bytes after each event, and keeps as few as it can
  bool disk = false;       // the log lies in one that the host measures, watches and bounds
  bool threads = false;    // the strand borrows them, so the application's code must not run on it
  bool links = false;      // the engine has no connections of its own
  bool turns = false;      // each kind of Work waits for a turn, which other groups lack for as long as it is held
  bool placement = false;  // the host's owner decides who votes, and not the engine's own list of members
};

class Tenancy {
 public:
  struct Report {
    bool leads = false;
    bool asleep = false;
    bool removed = false;    // the group has committed this replica's removal
    bool displaced = false;  // it is removed, and another disk of this host votes instead
    size_t bytes = 0;        // of the log's tail, the queued proposals and the records being applied
    int16_t level = 0;
    bool seeks_leader = false;
    bool commits = false;     // it leads, and has uncommitted records
    bool applies = false;     // committed records wait for its state machine
    bool catches_up = false;  // they do, and it isn't ready yet
  };
  // The right to read data for a peer. It ends with its last copy.
  using Turn = std::shared_ptr<void>;

  explicit Tenancy(Sharing sharing) : sharing_(sharing) {}
  virtual ~Tenancy() = default;

  // The engine's constructor calls it. The host may call `engine` until the engine has stopped its transport.
  virtual void Attach(Engine* engine) = 0;
  // Tells the core what the host knows. The tenancy outlives the core.
  virtual void Configure(raft::EngineConfig* config) = 0;
  virtual void Update(const Report& report) = 0;
  // With Sharing::links. It precedes the effects of the same events (EngineCore::TakeSessionNews).
  virtual void Publish(const raft::SessionNews& news) = 0;
  // The state machine has just worked for so long. The apply thread calls it.
  virtual void NoteWork(Instant now, absl::Duration work) = 0;
  // `pending` is the size of the group's other uncommitted proposals. Fails with kOverloaded.
  virtual absl::Status AdmitProposal(size_t bytes, size_t pending) = 0;
  [[nodiscard]] virtual bool is_short_of_memory() const = 0;
  // Postpones a deadline of the core by the time that will probably be lost until then.
  [[nodiscard]] virtual Instant Stretch(Instant now, Instant deadline) const = 0;
  // Whether many of the host's groups are committing at once.
  [[nodiscard]] virtual bool is_crowded() const = 0;
  // Whether any group of the host is still applying what it has missed.
  [[nodiscard]] virtual bool is_catching_up() const = 0;
  // The open groups of this host, and the hosts that it knows, itself included. They write to the same disks.
  [[nodiscard]] virtual uint64_t CountGroups() const = 0;
  [[nodiscard]] virtual uint64_t CountHosts() const = 0;
  // The highest level that all hosts know. The group may move to any of them.
  [[nodiscard]] virtual int16_t LevelOfHosts() const = 0;
  // `go` runs on any thread, but not after the engine has stopped its transport.
  virtual void AwaitTurn(NodeId peer, absl::AnyInvocable<void(Turn) &&> go) = 0;
  // Whether the peer's process can be reached. `is_connected` is what the engine has seen. A host knows better, because
  // its groups' sleeping followers and observers keep no connections.
  [[nodiscard]] virtual bool IsUp(NodeId peer, bool is_connected) const = 0;
  // As AwaitTurn, for a part of one of the host's budgets.
  virtual void AwaitShare(Work work, ShareTaker take) = 0;

  // ---- For any thread ----
  [[nodiscard]] const Sharing& sharing() const { return sharing_; }
  [[nodiscard]] virtual QuorumOwner owner() const = 0;
  // How often an idle engine repeats a check for which a lone member has the period `alone`.
  [[nodiscard]] virtual absl::Duration IdlePeriod(absl::Duration alone) const = 0;
  // Runs `note` on the metrics that the host keeps for all groups.
  virtual void Measure(absl::FunctionRef<void(QuorumMetrics&)> note) = 0;
  [[nodiscard]] virtual HostResources& resources() = 0;
  // Each is null if the engine has only its own.
  [[nodiscard]] virtual SharedWindow* shared_window() = 0;
  [[nodiscard]] virtual ReaderPool* shared_readers() = 0;
  // It has the peers' clocks. The host wakes the engine at the first reading of each.
  [[nodiscard]] virtual const Roll* shared_roll() const = 0;

 private:
  const Sharing sharing_;
};

// It has no state, so all lone members use the same one.
Tenancy& LoneTenancy();

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_CONTEXT_TENANCY_H_
