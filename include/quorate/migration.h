// File: quorate/migration.h
//
// Topics that wait for their records from Kafka (docs/manual/migrate.md). `quorate migrate` creates such topics, and
// ImportLogDirs (quorate/partition_import.h) fills them.
//
// A waiting partition has no leader, so no client can write to it. Once all its replicas are imported and their brokers
// run, the best log leads. The other replicas then use Kafka's leader epochs to find where they differ from that log.
// The controller logs event=partition_recovered for these elections.
//
// The import brings the records, including those of __transaction_state. `quorate migrate` copies the rest:
//
// * Settings. A topic keeps its effective values: cleanup.policy, retention.ms, retention.bytes and each default that
//   differs in quorate become its own settings. The command warns of a setting that quorate refuses.
// * Offsets keep their leader epochs and metadata. A repeated run deletes those that Kafka no longer has. If a topic
//   has gone from Kafka, the command asks you to delete it in quorate.
// * Share groups keep their start offsets, and their delivery counts begin anew. The command warns of a partition for
//   which Kafka has no start offset yet.
// * Groups' settings move from Kafka 4.1 on. A share group also gets each default that differs in quorate. The command
//   warns of a value outside quorate's bounds, such as group.share.max.record.lock.duration.ms: raise the bound, and
//   repeat it.
// * ACLs and quotas are added. A repeated run removes none, but fails while quorate grants a right that Kafka lacks. If
//   only Kafka has an authorizer, the command needs --skip-acls.
//
// The command refuses a topic whose partitions have different numbers of replicas, so reassign such a topic in Kafka
// first. A dry run fails on the topics, offsets, quotas and ACLs that the real run would refuse, but only warns of
// running consumers. It doesn't check the coordinators' limits, or the rights to write offsets, settings and ACLs.
//
// The header keeps no state, so any thread may use it.
#ifndef QUORATE_MIGRATION_H_
#define QUORATE_MIGRATION_H_

#include <cstdint>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "quorate/acl.h"
#include "quorate/types.h"

namespace quorate {

// A new topic waits for an import if NewTopic::configs has this key. The value becomes the partitions' leader epoch,
// and must exceed all leader epochs of the imported logs. The key isn't stored.
inline constexpr absl::string_view kImportLeaderEpochKey = "quorate.import.leader.epoch";
inline constexpr int32_t kImportLeaderEpochMax = 1 << 30;

// AlterConfigs stores the id of Kafka's topic under this key. An import then refuses the records of another topic of
// that name, to which the copied offsets don't belong. Descriptions omit the key.
inline constexpr absl::string_view kImportTopicIdKey = "quorate.import.topic.id";

// Returns the error that CreateAcls would give for this binding, because that request has no dry run.
absl::Status CheckImportedAcl(const AclBinding& acl);

// An import adds this number to each producer id. A cluster hands out only lower ids.
inline constexpr int64_t kImportedProducerIdShift = int64_t{1} << 48;

// Returns true for Kafka's internal topics whose records don't move. The groups' offsets are committed anew instead.
inline bool StaysInKafka(absl::string_view topic) {
  return topic == "__consumer_offsets" || topic == "__share_group_state" || topic == "__cluster_metadata" ||
         topic == "__remote_log_metadata";
}

// Takes a PartitionInfo, or a PartitionDescription from a quorate cluster. All other partitions begin with a leader.
template <typename Partition>
bool AwaitsImport(const Partition& partition) {
  return partition.leader == kNoNode && partition.partition_epoch == 0 && partition.leader_epoch > 0;
}

}  // namespace quorate

#endif  // QUORATE_MIGRATION_H_
