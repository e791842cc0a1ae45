// File: quorate/quorum_recovery.h
//
// Recovers a quorum after a majority of its voters have lost their disks. Recovery can lose committed records, so it is
// never automatic. Stop all surviving members first (docs/manual/recover.md, "A lost majority").
//
//   auto stored = InspectQuorumDirectory({.path = "/var/lib/counter"});   // on each survivor; compare log_end
//   auto epoch = FormNewQuorum({.path = "/var/lib/counter"});             // on the one with the highest log_end
//   auto kept = RejoinQuorum({.path = "/var/lib/counter"}, *epoch);       // on each of the others
//
// The new quorum has one voter, and grows through AddVoter or auto_join. A member that still has the old log halts when
// the new quorum contacts it, but keeps its files. Call RejoinQuorum on its directory to let it join.
//
// On a ClusterMember's directory, the last two also mark the Raft partitions. Each then waits for all instances, and
// continues from its best log.
//
// If the recovered node is lost before the others have caught up, a survivor that has rejoined can take its old log
// back. Replace the *.log files in its directory by all files of before-recovery/, remove the file lost-tail, and begin
// the recovery again. If a Kafka cluster has no metadata left at all, format a new cluster in other directories, and
// import the partitions (docs/manual/migrate.md).
//
// After two recoveries from the same backup, a node of the one can't rejoin the other. Repeat the recovery with all
// nodes instead.
//
// Link quorate::quorum. The functions block, and do all work on the calling thread. Each function fails with kInUse
// while a node is running on the directory. Each function also repairs a torn write at the end of the log, as a
// starting node does.
#ifndef QUORATE_QUORUM_RECOVERY_H_
#define QUORATE_QUORUM_RECOVERY_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/environment.h"
#include "quorate/history.h"
#include "quorate/storage_adapters.h"
#include "quorate/types.h"

namespace quorate {

struct StoredQuorum {
  ClusterId cluster_id = {};
  ReplicaKey replica = {};
  Epoch epoch = {};          // the newest epoch that this replica knows
  LogPosition log_end = {};  // form the new quorum on the replica with the highest log_end
  // The timestamp of the newest record that has one; InfinitePast if no record does.
  absl::Time last_append = absl::InfinitePast();
  std::vector<Voter> voters = {};  // the newest voter set in the log; empty if the log has none
  // The directory has the file accept-loss: damaged records are set aside, and the replica needs a recovery to start.
  bool loss_accepted = false;
  HistoryId history = {};  // zero if the log has no id
  // It has halted at a leader that lacks its committed records. Its log_end can't be compared with that leader's side.
  bool contradicted = false;
};

absl::StatusOr<StoredQuorum> InspectQuorumDirectory(FileStorageOptions storage);

// Whether the logs come from different foundings of one cluster id. Their log_end then can't be compared. The result
// is false for the log of a recovered quorum, which doesn't name its founding.
bool AreFoundedApart(const StoredQuorum& a, const StoredQuorum& b);

// Makes this replica the only voter, and commits its whole log, including records that the old quorum never committed.
// Returns the new quorum's first epoch. After a crash, the directory holds either the old quorum or the new one. Call
// FormNewQuorum on one directory only.
//
// On a Node's directory, the controller completes the recovery at its next start. See also
// kUnconfirmedRecoveryFeature.
absl::StatusOr<Epoch> FormNewQuorum(FileStorageOptions storage);
// The same with the caller's source of randomness, for repeatable tests.
absl::StatusOr<Epoch> FormNewQuorum(FileStorageOptions storage, Random& random);

// Empties this replica's log, so that the replica can copy the new quorum's log. `epoch` is the result of
// FormNewQuorum. The old log and snapshots are saved in a subdirectory, and the function returns that subdirectory.
// Afterwards, start the member with bootstrap_servers, and it joins as an observer. If the process crashes during the
// call, repeat the call.
//
// Leave the member's database in place. Before a checkpoint replaces it, the member keeps a backup of it in its
// checkpoint directory, and logs event=database_set_aside. That takes room for two more copies of the database. The
// old log and that backup stay until you remove them.
absl::StatusOr<std::string> RejoinQuorum(FileStorageOptions storage, Epoch epoch);

// The functions above refuse a directory whose log is in the application's own store. These take that store's factory,
// such as QuorumMemberOptions::make_log_store. `is_new` is false, and the store must complete each call within a minute
// without the calling thread. RejoinQuorum saves the old log in quorate's format.
using OwnLogFactory = std::function<absl::StatusOr<std::unique_ptr<LogStore>>(const StoreOwner& owner, bool is_new)>;
absl::StatusOr<StoredQuorum> InspectQuorumDirectory(FileStorageOptions storage, const OwnLogFactory& make_log_store);
absl::StatusOr<Epoch> FormNewQuorum(FileStorageOptions storage, const OwnLogFactory& make_log_store);
absl::StatusOr<std::string> RejoinQuorum(FileStorageOptions storage, Epoch epoch, const OwnLogFactory& make_log_store);

}  // namespace quorate

#endif  // QUORATE_QUORUM_RECOVERY_H_
