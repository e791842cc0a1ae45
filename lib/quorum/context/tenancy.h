// File: quorum/context/tenancy.h
//
// What an engine shares with the other groups of its QuorumHost, beyond its stores and its transport: a memory budget
// and the links' capacity. lib/multiraft implements the interface.
//
// The engine calls all methods but Attach on its strand. They must not block.
#ifndef QUORATE_QUORUM_CONTEXT_TENANCY_H_
#define QUORATE_QUORUM_CONTEXT_TENANCY_H_

#include <cstddef>
#include <cstdint>
#include <memory>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "base/problem_kinds.h"
#include "quorate/environment.h"
#include "quorate/types.h"
#include "quorum/context/host_resources.h"

namespace quorate::quorum {

class Engine;
struct QuorumMetrics;

// What a host's owner knows of a replica, and its stores can't show. EngineConfig explains the fields.
struct Assurances {
  bool has_one_life = false;
  Offset leads_until = {};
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
    bool commits = false;  // it leads, and has uncommitted records
    bool applies = false;  // committed records wait for its state machine
  };
  // The right to read data for a peer. It ends with its last copy.
  using Turn = std::shared_ptr<void>;

  virtual ~Tenancy() = default;
  // The host may call `engine` until the engine has stopped its transport.
  virtual void Attach(Engine* engine) = 0;
  [[nodiscard]] virtual QuorumOwner owner() const = 0;  // any thread may call it
  [[nodiscard]] virtual Assurances assurances() const = 0;
  virtual void Update(const Report& report) = 0;
  // The state machine has just worked for so long. The apply thread calls it.
  virtual void NoteWork(Instant now, absl::Duration work) = 0;
  // `pending` is the size of the group's other uncommitted proposals. Fails with kOverloaded.
  virtual absl::Status AdmitProposal(size_t bytes, size_t pending) = 0;
  [[nodiscard]] virtual bool is_short_of_memory() const = 0;
  [[nodiscard]] virtual absl::Duration time_lost() const = 0;  // for EngineConfig
  // Postpones a deadline of the core by the time that will probably be lost until then.
  [[nodiscard]] virtual Instant Stretch(Instant now, Instant deadline) const = 0;
  // Whether many of the host's groups are committing at once.
  [[nodiscard]] virtual bool is_crowded() const = 0;
  virtual QuorumMetrics& metrics_of_host() = 0;
  // The highest level that all hosts know. The group may move to any of them.
  [[nodiscard]] virtual int16_t LevelOfHosts() const = 0;
  // `go` runs on any thread, but not after the engine has stopped its transport.
  virtual void AwaitTurn(NodeId peer, absl::AnyInvocable<void(Turn) &&> go) = 0;
  // For EngineConfig.
  virtual size_t PushRoom(NodeId peer) = 0;
  [[nodiscard]] virtual bool IsHostDown(NodeId peer) const = 0;
  // As AwaitTurn, for a part of one of the host's budgets.
  virtual void AwaitShare(Work work, ShareTaker take) = 0;
  [[nodiscard]] virtual HostResources& resources() = 0;  // any thread may call it
};

// Tells a group's core what its host knows. `tenancy` outlives the core.
void ConfigureForHost(Tenancy* tenancy, raft::EngineConfig* config);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_CONTEXT_TENANCY_H_
