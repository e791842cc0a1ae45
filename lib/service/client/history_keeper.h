// File: service/client/history_keeper.h
//
// Keeps a ProposalClient with the quorum that served it first (base/cluster_identity.h). It asks that server for its
// identity, and later requests name the cluster and the history. The servers check those, so a connection that is
// opened anew unnoticed can't lead to another quorum. A server that refuses is asked too: it may have been restored.
//
// Thread-safe, except that Close must not overlap with OnSuccess and OnFailure.
#ifndef QUORATE_SERVICE_CLIENT_HISTORY_KEEPER_H_
#define QUORATE_SERVICE_CLIENT_HISTORY_KEEPER_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "base/cluster_identity.h"
#include "base/mutex.h"
#include "quorate/proposal_client.h"
#include "quorate/transport.h"

namespace quorate::service {

class HistoryKeeper {
 public:
  // `options` outlives the keeper.
  HistoryKeeper(const ProposalClientOptions& options, std::unique_ptr<RpcClient> rpc);

  // What the next request names.
  [[nodiscard]] std::string Method(absl::string_view name) const;
  [[nodiscard]] uint64_t history() const { return history_; }
  // Whether OnSuccess has nothing left to do.
  [[nodiscard]] bool is_settled() const { return is_settled_; }

  // `deliver` waits for the first question. A caller that has a result can thus rely on the client's choice.
  void OnSuccess(const Endpoint& server, Task deliver);
  void OnFailure(const Endpoint& server, const absl::Status& error);
  // Turns the error of a server that doesn't know the cluster's name into kWrongCluster.
  [[nodiscard]] absl::Status Explain(const absl::Status& error) const;
  // Ends the open question.
  void Close() { rpc_.reset(); }

 private:
  void Ask(const Endpoint& server, absl::Duration timeout);
  void OnResponse(const absl::StatusOr<std::string>& response);

  const ProposalClientOptions& options_;
  ClusterPin pin_;
  std::atomic<uint64_t> history_ = 0;  // zero until all members check it
  std::atomic<bool> is_settled_ = false;

  mutable Mutex mutex_;
  std::string group_ QUORATE_GUARDED_BY(mutex_);
  bool is_asking_ QUORATE_GUARDED_BY(mutex_) = false;
  int responses_ QUORATE_GUARDED_BY(mutex_) = 0;
  Instant ask_at_ QUORATE_GUARDED_BY(mutex_);
  std::vector<Task> held_ QUORATE_GUARDED_BY(mutex_);  // at most one for each open call
  std::unique_ptr<RpcClient> rpc_;                     // is last, because its destructor waits for OnResponse
};

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_CLIENT_HISTORY_KEEPER_H_
