// File: cluster/sharded_state/admin/backup_pause.h
//
// Finds the topics that belong into one backup, and pauses the messages between them (M-252).
//
// A paused sender delivers only what it had queued before, and trims nothing. So whenever each partition is copied, a
// message that its receiver has is also one that its sender has sent, and one that it lacks is still queued.
//
// The calls block. One thread uses an object.
#ifndef QUORATE_CLUSTER_SHARDED_STATE_ADMIN_BACKUP_PAUSE_H_
#define QUORATE_CLUSTER_SHARDED_STATE_ADMIN_BACKUP_PAUSE_H_

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "cluster/sharded_state/admin/desk_calls.h"
#include "quorate/environment.h"

namespace quorate::raft_topics {

struct ConnectedTopics {
  std::vector<std::string> companions = {};    // without the topic itself
  std::vector<TopicDescription> senders = {};  // those of all that send to one of all
};

// The topic's DeclaredTopic::sends_to.
absl::StatusOr<std::vector<std::string>> TargetsOf(AdminClient& admin, const TopicDescription& topic);

absl::StatusOr<ConnectedTopics> FindConnectedTopics(AdminClient& admin, const std::string& topic);

class BackupPause {
 public:
  // `back_off` waits between two attempts to reach a leader.
  BackupPause(AdminClient& admin, std::vector<TopicDescription> senders, std::function<void()> back_off);
  ~BackupPause();  // ends the pause; where that fails, its lease does
  BackupPause(const BackupPause&) = delete;
  BackupPause& operator=(const BackupPause&) = delete;

  absl::Status Begin();
  // Both fail once any partition's pause has ended. Call the first often, and the second after the last copy.
  absl::Status RenewIfDue();
  absl::Status Renew();

 private:
  absl::Status TellAll(int8_t action);
  absl::StatusOr<int64_t> Tell(TopicDescription& topic, int32_t partition, int8_t action, int attempts);

  AdminClient& admin_;
  const std::function<void()> back_off_;
  std::vector<TopicDescription> senders_;
  const int64_t token_;
  Instant renewed_at_;
  absl::Status failure_;
};

}  // namespace quorate::raft_topics

#endif  // QUORATE_CLUSTER_SHARDED_STATE_ADMIN_BACKUP_PAUSE_H_
