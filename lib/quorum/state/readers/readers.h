// File: quorum/state/readers/readers.h
//
// One node's work beside Apply: its jobs in a ReaderPool, and the revocation of its database's views.
//
// Thread-safe.
#ifndef QUORATE_QUORUM_STATE_READERS_READERS_H_
#define QUORATE_QUORUM_STATE_READERS_READERS_H_

#include <atomic>
#include <functional>
#include <memory>
#include <utility>

#include "absl/time/time.h"
#include "base/mutex.h"
#include "base/problem_list.h"
#include "quorate/disk_state_machine.h"
#include "quorate/quorum_node.h"
#include "quorum/context/leader_eligibility.h"
#include "quorum/state/readers/reader_pool.h"

namespace quorate::quorum {

class Readers {
 public:
  // `shared` is the pool of the node's host, or null. It must live for as long as this object is called.
  Readers(const QuorumDependencies& dependencies, ReaderPool* shared, const std::atomic<bool>* abandoned,
          ApplicationCaller call, std::function<ProblemList&()> problems,
          std::function<void(Ineligibility, bool)> set_ineligible);

  // QuorumNode::RunBesideApply.
  void RunQuery(DeferredAnswer work, absl::Duration timeout, DeferredDone done);
  // A digest has no deadline, because only the member that compares knows it.
  void RunDigest(DeferredAnswer work, DeferredDone done);
  // Does nothing after Close, when the application may already have destroyed its state machine.
  void RevokeViews(const absl::Status& cause);

  // As in ReaderPool. The first call of any of them also revokes the views, so that the running jobs end soon.
  void Close();
  void WhenIdle(Task task);
  void Join();

 private:
  void Revoke(const absl::Status& cause);
  void ReportTrouble();
  void NoteSupply(bool has_reader);

  Clock* const clock_;
  DiskStateMachine* const database_;  // may be null
  const std::atomic<bool>* const abandoned_;
  const ApplicationCaller call_;
  const std::function<ProblemList&()> problems_;
  const std::function<void(Ineligibility, bool)> set_ineligible_;
  std::atomic<bool> is_closed_{false};
  std::atomic<bool> lacked_reader_{false};  // at the last query
  Mutex reporting_;                         // so that the newest count is the one that stays
  bool all_hang_ QUORATE_GUARDED_BY(reporting_) = false;
  ReaderPool::Tenant tenant_{call_, [this] { ReportTrouble(); }, [this](bool has_reader) { NoteSupply(has_reader); }};
  const std::unique_ptr<ReaderPool> own_;
  ReaderPool& pool_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_READERS_READERS_H_
