// File: quorum/admin/comparison/digest_taker.h
//
// Fills a comparison's order at its mark (digest_orders.h). The application computes the digest there, or takes a view
// from which a reader thread computes it. Either way it belongs to the mark's offset.
//
// Call it on the apply thread.
#ifndef QUORATE_QUORUM_ADMIN_COMPARISON_DIGEST_TAKER_H_
#define QUORATE_QUORUM_ADMIN_COMPARISON_DIGEST_TAKER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "quorate/disk_state_machine.h"
#include "quorum/state/application_code.h"
#include "quorum/state/digest_orders.h"
#include "quorum/state/readers/readers.h"

namespace quorate::quorum {

class DigestTaker {
 public:
  // The pointers outlive this object.
  struct Parts {
    StateMachine* machine = nullptr;
    std::function<absl::StatusOr<std::string>()> option = {};  // QuorumOptions::digest
    HostCode* host = nullptr;
    const std::atomic<bool>* abandoned = nullptr;
    Readers* readers = nullptr;
    DiskStateMachine* database = nullptr;  // null for a plain StateMachine
  };
  struct Mark {
    uint64_t token = 0;
    Offset end = {};
    uint64_t refusals_hash = 0;  // as of `end`
    uint64_t changes_hash = 0;   // likewise
  };

  explicit DigestTaker(Parts parts) : parts_(std::move(parts)) {}

  // Call it once the database is open, on any thread.
  [[nodiscard]] bool HasDatabaseDigest() const;
  // `orders` outlives the readers' jobs.
  void Take(DigestOrders& orders, const Mark& mark);

 private:
  // Sets `deferred` instead of returning the digest if the state machine gives a function.
  absl::StatusOr<std::string> AskApplication(DeferredAnswer* deferred) const;
  absl::StatusOr<std::string> AskDatabase(const DigestOrders& orders, DeferredAnswer* deferred) const;
  [[nodiscard]] absl::StatusOr<std::string> Checked(absl::StatusOr<std::string> digest, const Mark& mark) const;

  const Parts parts_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_ADMIN_COMPARISON_DIGEST_TAKER_H_
