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
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "base/problem_list.h"
#include "base/stoppable_executor.h"
#include "multiraft/budgets/host_budget.h"
#include "multiraft/budgets/host_shares.h"
#include "multiraft/groups/group_catalog.h"
#include "multiraft/groups/group_moves.h"
#include "multiraft/groups/group_port.h"
#include "multiraft/groups/host_roll.h"
#include "multiraft/groups/leader_balancer.h"
#include "multiraft/groups/leader_search.h"
#include "multiraft/health/checkup.h"
#include "multiraft/health/host_health.h"
#include "multiraft/links/host_links.h"
#include "multiraft/log/shared_log.h"
#include "quorate/quorum_host.h"

namespace quorate::multiraft {

// What is wrong with the budgets, threads and timeouts.
std::vector<std::string> FindLimitFaults(const QuorumHostOptions& options);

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
    std::function<void(const absl::Status&)> on_disk_failed = {};  // must not block
    GroupsOwner owner = {};
  };

  // Formats an empty directory, recovers the log, and starts the links.
  static absl::StatusOr<std::shared_ptr<Host>> Open(Parts parts);
  Host(Parts parts, std::unique_ptr<DataDirectory> directory);
  ~Host() override { Stop(); }

  // These are the calls of QuorumHost. The catalog has the others.
  void CreateGroups(absl::Span<const ClusterId> groups, std::vector<Voter> voters, uint32_t generation, Done done);
  // Moves from `dependencies` unless it fails with kChangePending (GroupCatalog::TakeStores). `prepare` runs before the
  // node starts.
  absl::StatusOr<std::unique_ptr<QuorumNode>> OpenGroup(QuorumOptions options, GroupDependencies& dependencies,
                                                        quorum::Assurances assurances = {},
                                                        const std::function<void(QuorumNode&)>& prepare = {});
  void MoveGroup(GroupMoves::Move move);
  void SetDraining(bool draining);
  void SetCertificateExpired(bool expired) { has_expired_ = expired; }
  [[nodiscard]] HostDescription Describe();
  [[nodiscard]] GroupCatalog& catalog() { return catalog_; }
  [[nodiscard]] HostLinks& links() { return links_; }
  [[nodiscard]] std::shared_ptr<GroupPort> FindPort(const ClusterId& group) const { return ports_.Find(group); }
  [[nodiscard]] DirectoryId disk() const { return directory_->identity().directory_id; }
  [[nodiscard]] HostSurvey& survey() { return survey_; }
  [[nodiscard]] HostRoll& roll() { return roll_; }
  [[nodiscard]] ProblemList& problems() { return problems_; }
  [[nodiscard]] int64_t leaders() const { return ports_.leaders; }
  [[nodiscard]] bool has_successor() const;  // a host that is up, and neither draining nor sick

  // Ends all groups and the links. Their last entries still go to the log.
  void StopGroups(Done flushed);
  // The same, and closes the log. It waits for the application's callbacks, so they must not call it.
  void Stop();

 private:
  // HostLinks::Receiver.
  bool OnEnvelope(const Envelope& envelope, absl::string_view contents) override;
  void OnSessionChanged() override;
  void OnSendRoom() override {
    room_.Offer();
    turns_.Offer();
  }
  [[nodiscard]] bool IsFull() const override;

  bool OnSessionCheck(const Envelope& envelope, absl::string_view contents, GroupPort* port);
  void OnInvitation(const Envelope& envelope, const std::shared_ptr<GroupPort>& port);
  void OnReplicaNote(const Envelope& envelope, const ReplicaNote& note, GroupPort& port);
  void AnswerForAbsent(const Envelope& envelope, const Message& message);
  void Join(const Envelope& envelope, Definition::Origin origin);
  void Beat(uint64_t number);
  void YieldIfDraining();
  [[nodiscard]] bool IsUnfitToLead() const { return budget_.is_full() || has_expired_; }
  void OnCondition(Condition condition);
  void OnNewClock();
  void OfferLevel();
  void OnDiskFailed(const absl::Status& cause);
  void RevokeViews(const absl::Status& cause);
  absl::Status CompleteOptions(const Definition& definition, QuorumOptions* options) const;
  // Visits the open groups on `work_`, in slices that share their bundles and their sync.
  void ForEachGroup(absl::AnyInvocable<void(GroupPort&)> visit);

  Parts parts_;
  const QuorumHostOptions& options_ = parts_.options;
  Clock* const clock_ = options_.storage.clock;
  const std::unique_ptr<DataDirectory> directory_;
  const IncarnationId incarnation_;
  ProblemList problems_{clock_, options_.log_sink};

  StoppableExecutor beat_{options_.storage.executors, "quorate-beat"};
  StoppableExecutor work_{options_.storage.executors, "quorate-host"};
  StoppableExecutor sender_{options_.storage.executors, "quorate-send"};
  StoppableExecutor disk_{options_.storage.executors, "quorate-clean"};
  StoppableExecutor watcher_{options_.storage.executors, "quorate-watch"};
  StoppableExecutor completions_{options_.storage.executors, "quorate-watch"};

  SharedLog log_;
  GroupCatalog catalog_;
  ReceiveCrew crew_{options_.storage.executors, options_.receive_threads};
  HostLinks links_;
  PeerRoom room_{&links_, &sender_};
  MemoryShares memory_{options_.memory_bytes};
  Turns turns_{&sender_, RulesForReads(&links_, options_.memory_bytes / 16)};
  Pace pace_{links_.beat_period()};
  Ports ports_;
  HostBudget budget_{{&options_, &log_, &ports_, &memory_, &problems_, &disk_,
                      [this](const absl::Status& cause) { RevokeViews(cause); }}};
  Checkup checkup_{{&log_, &links_, &ports_, &problems_, options_.storage.executors, options_.host_timeout}};
  LeaderBalancer balancer_{&ports_};
  GroupMoves moves_{&ports_, &work_, clock_};
  LeaderSearch search_{&ports_};
  Refill refill_{{&ports_, &catalog_, &parts_.owner, clock_}};
  HostRoll roll_{{&ports_, &refill_, clock_, &work_, incarnation_,
                  [this] { return survey_.NewHealth(Describe()).problems; }, [this] { OnNewClock(); }}};
  HostSurvey survey_{{&options_, &ports_, &catalog_, &problems_, &parts_.owner, &refill_, &roll_.roll()}};

  std::atomic<bool> has_expired_{false};  // its certificate
  std::atomic<bool> is_round_due_{false};
  std::atomic<int64_t> upkeep_waits_{0};    // for so many heartbeats; 0: none is posted
  int16_t offered_level_ = 0;               // `work_` has it
  Condition condition_ = Condition::kWell;  // `beat_` has it
  bool was_overloaded_ = false;             // since the last round of balancing; `beat_` has it
  std::once_flag groups_stopped_;
  std::once_flag stopped_;
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_HOST_H_
