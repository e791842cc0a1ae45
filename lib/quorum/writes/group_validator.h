// File: quorum/writes/group_validator.h
//
// Runs QuorumOptions::validate for a host's group, off the strand and in the proposals' order.
//
// A member whose strand hangs falls silent, and its peers elect another leader. But a group's strand borrows threads
// that all groups share, and its followers trust their leader while its host lives. So here a slow validation counts as
// lag (M-161), and the proposals that wait for it keep their deadlines.
//
// Use it only on the engine's strand, except for Stop.
#ifndef QUORATE_QUORUM_WRITES_GROUP_VALIDATOR_H_
#define QUORATE_QUORUM_WRITES_GROUP_VALIDATOR_H_

#include <cstddef>
#include <list>
#include <memory>

#include "absl/functional/any_invocable.h"
#include "quorum/context/engine_context.h"

namespace quorate::quorum {

class GroupValidator {
 public:
  // Gets the valid proposal with the rest of its timeout, or the error that ends it.
  using Done = absl::AnyInvocable<void(absl::StatusOr<Proposal>) &&>;

  explicit GroupValidator(EngineContext& context) : context_(context) {}

  void Add(Proposal proposal, Done done);
  void FailAll(const absl::Status& why);
  // Waits for the application's call. The engine has stopped.
  void Stop() { thread_.reset(); }

 private:
  struct Job {
    Proposal proposal;
    size_t bytes;
    Instant added_at;
    Done done;  // null once it has run
  };

  void End(const absl::Status& valid);
  void LookLater();

  EngineContext& context_;
  std::list<Job> jobs_;  // each stays until the thread has read it
  size_t bytes_ = 0;
  Instant ended_at_;  // of the last call
  bool is_watching_ = false;
  std::unique_ptr<Executor> thread_;
};

// Returns the first error of QuorumOptions::validate.
absl::Status ValidateRecords(const QuorumOptions& options, const Proposal& proposal);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WRITES_GROUP_VALIDATOR_H_
