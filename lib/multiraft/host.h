// File: multiraft/host.h
//
// A QuorumHost without its threads and its port: it wires the shared log, the links and the groups together, and routes
// what arrives. The simulator runs this class. docs/internals/many-groups.md explains the design.
//
// No call waits for another thread, except Open, OpenGroup and Stop. Thread-safe. Call Stop before the last reference
// goes; each open group holds one.
#ifndef QUORATE_MULTIRAFT_HOST_H_
#define QUORATE_MULTIRAFT_HOST_H_

#include <atomic>
#include <memory>
#include <mutex>
#include <vector>

#include "multiraft/group_catalog.h"
#include "multiraft/group_moves.h"
#include "multiraft/group_port.h"
#include "multiraft/host_links.h"
#include "multiraft/host_shares.h"
#include "multiraft/lane.h"
#include "multiraft/leader_balancer.h"
#include "multiraft/log_cleaner.h"
#include "multiraft/shared_log.h"
#include "quorate/quorum_host.h"

namespace quorate::multiraft {

class Host final : public std::enable_shared_from_this<Host>, private HostLinks::Receiver {
 public:
  struct Parts {
    std::shared_ptr<void> keep = {};  // whatever must outlive the host
    // Checked, and with nothing null in `storage` and `log_sink`. The options for the port aren't used.
    QuorumHostOptions options = {};
    ClusterId cluster = {};
    std::vector<Voter> members = {};
    std::unique_ptr<Transport> transport = {};
    Random* random = nullptr;
  };

  // Formats an empty directory, recovers the log, and starts the links.
  static absl::StatusOr<std::shared_ptr<Host>> Open(Parts parts);
  Host(Parts parts, std::unique_ptr<DataDirectory> directory);
  ~Host() override { Stop(); }

  // These are the calls of QuorumHost. The catalog has the others.
  void CreateGroups(absl::Span<const ClusterId> groups, std::vector<Voter> voters, uint32_t generation, Done done);
  // Moves from `dependencies` unless it fails with kChangePending (GroupCatalog::TakeStores).
  absl::StatusOr<std::unique_ptr<QuorumNode>> OpenGroup(QuorumOptions options, GroupDependencies& dependencies);
  void MoveGroup(GroupMoves::Move move);
  void SetDraining(bool draining);
  [[nodiscard]] HostDescription Describe();
  [[nodiscard]] GroupCatalog& catalog() { return catalog_; }
  [[nodiscard]] int64_t leaders() const { return ports_.leaders; }
  [[nodiscard]] bool has_successor() const;  // a host that is up and isn't draining

  // Ends all groups and the links. Their last entries still go to the log.
  void StopGroups(Done flushed);
  // The same, and closes the log. It waits for the application's callbacks, so they must not call it.
  void Stop();

 private:
  // HostLinks::Receiver.
  bool OnEnvelope(const Envelope& envelope, absl::string_view contents) override;
  void OnSessionChanged() override;
  void OnSendRoom() override { turns_.Offer(); }

  void AnswerForAbsent(const Envelope& envelope, const Message& message);
  void Join(const Envelope& envelope, Definition::Origin origin);
  void Beat(uint64_t number);
  void YieldIfDraining();
  void ShortenLogs();
  void OfferLevel();
  void OnDiskFailed(const absl::Status& cause);
  absl::Status CompleteOptions(const Definition& definition, QuorumOptions* options) const;
  // Visits the open groups on `work_`, in slices that share their bundles and their sync.
  void ForEachGroup(absl::AnyInvocable<void(GroupPort&)> visit);

  Parts parts_;
  const QuorumHostOptions& options_ = parts_.options;
  Clock* const clock_ = options_.storage.clock;
  const std::unique_ptr<DataDirectory> directory_;
  const IncarnationId incarnation_;

  Lane beat_{options_.storage.executors, "quorate-beat"};
  Lane work_{options_.storage.executors, "quorate-host"};
  Lane sender_{options_.storage.executors, "quorate-send"};
  Lane disk_{options_.storage.executors, "quorate-clean"};
  Lane watcher_{options_.storage.executors, "quorate-watch"};
  Lane completions_{options_.storage.executors, "quorate-watch"};

  SharedLog log_;
  LogCleaner cleaner_;
  GroupCatalog catalog_;
  HostLinks links_;
  MemoryShares memory_{options_.memory_bytes};
  ReadTurns turns_{&links_, options_.memory_bytes / 16, &sender_};
  Pace pace_{links_.beat_period()};
  Ports ports_;
  LeaderBalancer balancer_{&ports_};
  GroupMoves moves_{&ports_, &work_, clock_};

  std::atomic<bool> is_round_due_{false};
  std::atomic<int64_t> upkeep_waits_{0};                             // for so many heartbeats; 0: none is posted
  const std::shared_ptr<int> shortening_ = std::make_shared<int>();  // each group that is at it has a copy
  ClusterId next_to_shorten_;                                        // `work_` has it
  int16_t offered_level_ = 0;                                        // likewise
  std::once_flag groups_stopped_;
  std::once_flag stopped_;
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_HOST_H_
