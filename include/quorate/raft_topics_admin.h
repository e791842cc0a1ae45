// File: quorate/raft_topics_admin.h
//
// What `quorate partitions` does to a topic whose partitions are Raft groups (docs/manual/backup.md and
// docs/manual/recover.md).
//
//   quorate::BackUpTopic(*admin, "carts", "/backups/tuesday");    // a directory of the caller's machine
//   quorate::RestoreTopic(*admin, "carts", "/backups/tuesday");   // creates the topic
//
// `admin` must come from AdminClient::Create or CreateTcp, with instances' addresses as its servers. Its timeout
// applies to each request. With an authorizer, all but DescribeRaftPartitions need ALTER on the cluster, and
// RestoreTopic also needs CREATE. DescribeRaftPartitions needs DESCRIBE on the cluster and the topic, and
// DESCRIBE_CONFIGS on the topic. A caller whose server is an address in `members` needs ALTER on the cluster too.
//
// Link quorate::cluster. The functions block, and are thread-safe.
#ifndef QUORATE_RAFT_TOPICS_ADMIN_H_
#define QUORATE_RAFT_TOPICS_ADMIN_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/admin_client.h"
#include "quorate/file_system.h"
#include "quorate/replica_comparison.h"
#include "quorate/types.h"

namespace quorate {

struct RaftReplicaDescription {
  ReplicaKey key = {};
  LogPosition log_end = {};
  bool leads = false;
  std::vector<ReplicaKey> voters = {};  // by its own log; empty if it isn't open
  std::string problem = {};             // why it doesn't serve
  bool awaits_best_log = false;         // it hasn't campaigned since a recovery of the controllers
  int64_t calls_per_second = 0;         // the writes, queries and messages that it has been sent lately
  int64_t bytes = 0;                    // of its snapshots and its database, without the log
  int64_t queued_messages = 0;          // sent, and not yet known to be delivered
  int64_t dead_letters = 0;
};

struct RaftPartitionDescription {
  enum class State : uint8_t {
    kLed,
    kElecting,    // most voters run and have their logs
    kNoMajority,  // it waits for its voters, or for RecoverPartition
    kNoRecords,   // no running instance has any: it is new, or all its replicas are away
  };
  Uuid topic_id = {};
  int32_t partition = 0;
  State state = State::kNoRecords;
  std::vector<RaftReplicaDescription> replicas = {};  // the best log first
  NodeId survivor = kNoNode;                          // the instance on which a recovery would continue
  bool survivor_has_left = false;                     // the partition has moved off it, so its state can be of any age
};

// Asks every instance that isn't fenced for its replicas, assigned or not. Workers have none. Fails if an instance
// neither responds nor is fenced within the timeout.
absl::StatusOr<std::vector<RaftPartitionDescription>> DescribeRaftPartitions(AdminClient& admin,
                                                                             const std::string& topic);

// Makes the replica with the best log the only voter. The partition loses the writes that only absent voters have,
// and grows back by itself. The state must be kNoMajority. Refused if that replica has got records or a leader since,
// or if another instance is recovering the partition.
// `force` allows kElecting, gives up damaged records, and lets a partition in kNoRecords begin empty.
absl::Status RecoverPartition(AdminClient& admin, const RaftPartitionDescription& partition, bool force = false);

// Runs QuorumNode::CompareReplicas on the partition's leader. The state machines need DigestForComparison.
absl::StatusOr<ReplicaComparison> ComparePartition(AdminClient& admin, const RaftPartitionDescription& partition,
                                                   absl::Duration timeout = absl::Seconds(30));

// These act on the partition's leader, and return how many messages they have concerned (docs/manual/sending.md).
// A repeated message that is refused again becomes a new dead letter.
absl::StatusOr<int64_t> RepeatDeadLetters(AdminClient& admin, const RaftPartitionDescription& partition);
absl::StatusOr<int64_t> DropDeadLetters(AdminClient& admin, const RaftPartitionDescription& partition);
// Lets the messages go on whose receiver disagrees with the partition about those before, as after a restore of one of
// the two. That accepts that some are lost, or arrive twice.
absl::StatusOr<int64_t> ResumeMessages(AdminClient& admin, const RaftPartitionDescription& partition);

struct TopicBackupInfo {
  std::string topic = {};
  int32_t partitions = 0;
  int16_t replicas = 0;
  uint64_t bytes = 0;
  absl::Time created = {};           // when the backup began
  int32_t confirmed_partitions = 0;  // those with BackupInfo::is_confirmed
  // The other topics in the backup, because messages connect them to this one. The numbers above leave them out.
  std::vector<std::string> companions = {};
};

struct TopicBackupOptions {
  // Partitions that have lost all their replicas, or keep failing. The backup gets them from the earlier backup
  // `lost_from`. A partition that can be copied is refused.
  std::vector<int32_t> lost = {};
  std::string lost_from = {};
  FileSystem* files = nullptr;  // null: PosixFileSystem()
  bool alone = false;           // leaves the companions out, and pauses no messages
};

// Copies one partition after the other into `directory`, which must be missing or empty. Each copy is the partition's
// state at one moment, and has all writes that were acknowledged before the call. An interrupted backup is none.
// If only some partitions can be copied, the error names the others, and the directory has a partial backup.
//
// Topics with state machines that send to this one, or get its messages, are copied too, and so are theirs. Messages
// between them wait meanwhile, so that a restore delivers each exactly once. All their partitions then need a leader.
// If the caller dies, a partition lets its messages go on once it has had the same leader for a minute. With `lost`, as
// with `alone`, only the named topic is copied.
absl::StatusOr<TopicBackupInfo> BackUpTopic(AdminClient& admin, const std::string& topic, const std::string& directory,
                                            const TopicBackupOptions& options = {});

// Reads the whole backup. Fails with kCorruption if it is partial, interrupted or damaged.
absl::StatusOr<TopicBackupInfo> VerifyTopicBackup(const std::string& directory, FileSystem* files = nullptr);

struct TopicRestoreOptions {
  int16_t replicas = 0;                        // 0: as many as the backup's topic had
  absl::Duration timeout = absl::Minutes(10);  // after the upload, for each further partition to take writes
  FileSystem* files = nullptr;
  bool partial = false;  // allows a partial backup; the partitions that it lacks begin empty
  bool alone = false;    // leaves the backup's companions out
};

// Creates `topic` with the backup's state, in any cluster whose instances declare that name. A partition takes no write
// before it has its state. Repeat a call that was interrupted; any other existing topic is refused.
// The backup's companions are restored too, under their own names. A topic that sends keeps its own name too.
// So delete the companions first too. A copy under another name would deliver its queue a second time; to look into the
// backup of a topic that sends, restore it in another cluster.
absl::StatusOr<TopicBackupInfo> RestoreTopic(AdminClient& admin, const std::string& topic, const std::string& directory,
                                             const TopicRestoreOptions& options = {});

}  // namespace quorate

#endif  // QUORATE_RAFT_TOPICS_ADMIN_H_
