// File: metadata/records.h
//
// The records of the metadata log as plain values: what the controller decides and what an image is
// made of. Their meaning is that of KRaft's records of the same names (KIP-500, KIP-631); their bytes
// are our own (record_codec.h), because the log is read by nobody else.
//
// Values; copy freely, from any thread.
#ifndef QUORATE_METADATA_RECORDS_H_
#define QUORATE_METADATA_RECORDS_H_

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "absl/strings/string_view.h"
#include "quorate/metadata.h"
#include "quorate/scram.h"

namespace quorate::metadata {

// A broker in its new registration. The broker epoch is the offset of this record, plus
// RecoveryRecord::broker_epoch_base.
struct RegisterBrokerRecord {
  BrokerInfo broker;
  friend bool operator==(const RegisterBrokerRecord&, const RegisterBrokerRecord&) = default;
};

// `epoch` must be that of the registration in force, here and below.
struct UnregisterBrokerRecord {
  NodeId broker = kNoNode;
  BrokerEpoch epoch = kNoBrokerEpoch;
  friend bool operator==(const UnregisterBrokerRecord&, const UnregisterBrokerRecord&) = default;
};

// An absent field is unchanged.
struct BrokerRegistrationChangeRecord {
  NodeId broker = kNoNode;
  BrokerEpoch epoch = kNoBrokerEpoch;
  std::optional<bool> fenced;
  std::optional<bool> in_controlled_shutdown;
  friend bool operator==(const BrokerRegistrationChangeRecord&, const BrokerRegistrationChangeRecord&) = default;
};

// Who has chosen a topic's number of replicas (controller/growth.h). The log carries the numbers.
enum class FactorChoice : uint8_t {
  kUnknown,   // the topic is older than kQuorateVersionSafeDefaults, or has had enough replicas from the start
  kCluster,   // it grows with the cluster
  kOperator,  // it stays as it is
};

struct TopicRecord {
  TopicId id;
  std::string name;
  FactorChoice factor = FactorChoice::kUnknown;  // saves a FactorRecord; snapshots have that instead
  friend bool operator==(const TopicRecord&, const TopicRecord&) = default;
};

// Takes the partitions with it.
struct RemoveTopicRecord {
  TopicId id;
  friend bool operator==(const RemoveTopicRecord&, const RemoveTopicRecord&) = default;
};

// A new partition. Those of a topic come in the order of their indexes, after the TopicRecord.
struct PartitionRecord {
  PartitionId id;
  PartitionInfo info;
  friend bool operator==(const PartitionRecord&, const PartitionRecord&) = default;
};

// An absent field is unchanged. A present `leader` (kNoNode for "none") raises the leader epoch even if
// it is the same one; every such record raises the partition epoch.
struct PartitionChangeRecord {
  PartitionId id;
  std::optional<ReplicaList> isr;
  std::optional<NodeId> leader;
  std::optional<ReplicaList> replicas;
  std::optional<LeaderRecoveryState> recovery;
  std::optional<ReplicaList> elr = {};
  std::optional<ReplicaList> adding_replicas = {};
  std::optional<ReplicaList> removing_replicas = {};
  std::optional<int32_t> lossy_leader_epoch = {};

  // Whether it has a field that release 0.2 lacks.
  [[nodiscard]] bool is_extended() const { return elr || adding_replicas || removing_replicas || lossy_leader_epoch; }
  [[nodiscard]] bool changes_nothing() const { return !isr && !leader && !replicas && !recovery && !is_extended(); }
  friend bool operator==(const PartitionChangeRecord&, const PartitionChangeRecord&) = default;
};

// Whether the partition uses a field that release 0.2 lacks.
inline bool IsExtended(const PartitionInfo& info) {
  return !info.elr.empty() || !info.adding_replicas.empty() || !info.removing_replicas.empty() ||
         info.lossy_leader_epoch != -1;
}

// What `change` makes of a partition.
PartitionInfo Changed(PartitionInfo partition, const PartitionChangeRecord& change);

// Level 0 removes the feature.
struct FeatureLevelRecord {
  std::string name;
  int16_t level = 0;
  friend bool operator==(const FeatureLevelRecord&, const FeatureLevelRecord&) = default;
};

// What can be configured, with Kafka's numbers.
enum class ConfigResourceType : int8_t { kTopic = 2, kBroker = 4, kGroup = 32 };

// A topic or a group by its name, a broker by its id in decimal digits; a broker without a name stands for all.
struct ConfigResource {
  ConfigResourceType type = ConfigResourceType::kTopic;
  std::string name;
  friend auto operator<=>(const ConfigResource&, const ConfigResource&) = default;
};

// kNoNode for all brokers; nullopt if it is no broker, or its id isn't written as ResourceOf writes it.
std::optional<NodeId> BrokerOf(const ConfigResource& resource);
ConfigResource ResourceOf(NodeId broker);

// An absent value removes the setting. A topic's come after its TopicRecord.
struct ConfigRecord {
  ConfigResource resource;
  std::string key;
  std::optional<std::string> value;
  friend bool operator==(const ConfigRecord&, const ConfigRecord&) = default;
};

// Producer ids below `next_producer_id` are given away, the last block of them to this broker. A snapshot doesn't
// say to whom.
struct ProducerIdsRecord {
  NodeId broker = kNoNode;
  BrokerEpoch epoch = kNoBrokerEpoch;
  int64_t next_producer_id = 0;
  friend bool operator==(const ProducerIdsRecord&, const ProducerIdsRecord&) = default;
};

// Creates a binding that doesn't exist, or removes one that does.
struct AclRecord {
  AclBinding binding = {};
  bool removed = false;
  friend bool operator==(const AclRecord&, const AclRecord&) = default;
};

// An absent value removes the quota.
struct ClientQuotaRecord {
  ClientQuotaEntity entity = {};
  std::string key = {};
  std::optional<double> value = {};
  friend bool operator==(const ClientQuotaRecord&, const ClientQuotaRecord&) = default;
};

// An absent credential removes the present one.
struct ScramCredentialRecord {
  std::string name = {};
  ScramMechanism mechanism = ScramMechanism::kSha256;
  std::optional<ScramCredential> credential = {};
  friend bool operator==(const ScramCredentialRecord&, const ScramCredentialRecord&) = default;
};

// The first record after a quorum recovery (controller/recovery.h). It fences every broker, and leaves every partition
// without leader, ISR and ELR. Its numbers are above all that the lost part of the log can have handed out.
struct RecoveryRecord {
  int32_t leader_epoch = 0;       // becomes each partition's leader epoch, lossy leader epoch and partition epoch
  int64_t broker_epoch_base = 0;  // becomes each broker's epoch; a later registration adds its offset to it
  int64_t next_producer_id = 0;
  friend bool operator==(const RecoveryRecord&, const RecoveryRecord&) = default;
};

// Returns the image's newest RecoveryRecord. All its numbers are 0 if there was no recovery.
const RecoveryRecord& LastRecovery(const MetadataImage& image);

// The controller has assigned or skipped this many ids for workers (controller/workers.h).
struct WorkerIdsRecord {
  int32_t used = 0;
  friend bool operator==(const WorkerIdsRecord&, const WorkerIdsRecord&) = default;
};

// One leader epoch of an application's partition. The partition -1 stands for unknown terms of the whole topic.
struct TermId {
  PartitionId partition = {};
  int32_t epoch = 0;
  friend auto operator<=>(const TermId&, const TermId&) = default;
};

// A term that is over, but whose lease may still hold (terms_section.h).
struct TermRecord {
  TermId id = {};
  NodeId holder = kNoNode;  // may renew and release the term; with kNoNode, it can only expire
  BrokerEpoch holder_epoch = kNoBrokerEpoch;
  int32_t lease_ms = 0;
  int64_t renewals = 0;
  // Set after a growth or a deletion: the term's keys may now be in any partition of the topic with this name.
  std::string covered_name = {};
  // Stands for all terms up to this one, which ended before terms were listed. `holder` leads the next epoch.
  bool inherited = false;
  bool removed = false;
  friend bool operator==(const TermRecord&, const TermRecord&) = default;
};

// Gives every partition of an application's topic this leader epoch, which is above all of theirs. The leaders stay.
struct NewTermsRecord {
  TopicId topic = {};
  int32_t leader_epoch = 0;
  friend bool operator==(const NewTermsRecord&, const NewTermsRecord&) = default;
};

// Only in snapshots: a leader epoch above all those of an application's deleted topics.
struct TokenFloorRecord {
  int32_t leader_epoch = 0;
  friend bool operator==(const TokenFloorRecord&, const TokenFloorRecord&) = default;
};

// The next four are the placer's memory (placement_section.h). Each replaces the one with the same first field.

// An operator has assigned an ownership or Raft partition to these nodes.
struct PinRecord {
  PartitionId id;
  ReplicaList nodes = {};
  NodeId origin = kNoNode;  // its owner until then

  [[nodiscard]] bool removes() const { return nodes.empty(); }
  friend bool operator==(const PinRecord&, const PinRecord&) = default;
};

// Never has FactorChoice::kUnknown.
struct FactorRecord {
  TopicId topic;
  FactorChoice factor = FactorChoice::kOperator;
  friend bool operator==(const FactorRecord&, const FactorRecord&) = default;
};

struct Refuser {
  NodeId node = kNoNode;
  BrokerEpoch epoch = kNoBrokerEpoch;  // a restart ends the refusal
  friend bool operator==(const Refuser&, const Refuser&) = default;
};

// The leaders that have given up an application's partition.
struct RefusalsRecord {
  PartitionId id;
  std::vector<Refuser> nodes = {};  // the latest last
  int32_t count = 0;                // sets the pause before the next move
  int32_t leader_epoch = 0;         // of the latest
  bool is_recent = false;

  [[nodiscard]] bool removes() const { return nodes.empty(); }
  friend bool operator==(const RefusalsRecord&, const RefusalsRecord&) = default;
};

// How a node of an application has lately come or gone. The node needn't be registered any more.
struct NodeHistoryRecord {
  // The log carries the numbers.
  enum class State : uint8_t {
    kNone,
    kLeft,         // it has shut down in order
    kSucceeding,   // it is new, and came soon after another had left
    kCrashed,      // it was fenced without having asked to shut down
    kOnProbation,  // it runs after a crash, its own or its predecessor's
    kRecovered,
  };

  NodeId node = kNoNode;
  State state = State::kNone;
  uint64_t service = 0;  // controller::ServiceOf
  int32_t crashes = 0;
  int32_t allowance = 0;                      // on probation: the balance gives it no more partitions than these
  BrokerEpoch update_began = BrokerEpoch(0);  // a rolling update has yet to replace the nodes with lower epochs

  [[nodiscard]] bool removes() const { return state == State::kNone; }
  friend bool operator==(const NodeHistoryRecord&, const NodeHistoryRecord&) = default;
};

struct Founder {
  NodeId node = kNoNode;
  DirectoryId directory = {};
  friend bool operator==(const Founder&, const Founder&) = default;
};

// What is known of a partition's Raft group (raft_groups.h). It replaces the record with the same id, and always comes
// in one batch with a record that creates or changes the partition, so that deltas name it.
struct RaftGroupRecord {
  PartitionId id;
  std::vector<Founder> founders = {};  // read them through raft_founders.h
  // Of the newest report.
  Epoch epoch = Epoch(0);
  ReplicaList voters = {};     // ascending; empty until the first report
  int32_t recovery_epoch = 0;  // RecoveryRecord::leader_epoch at that time, or at the creation

  [[nodiscard]] bool removes() const { return founders.empty(); }
  friend bool operator==(const RaftGroupRecord&, const RaftGroupRecord&) = default;
};

// The tombstone of a topic that had an application's data. It replaces the one with the same name.
struct DeletedTopicRecord {
  std::string name;
  TopicId id = {};
  Offset deleted_at = {};    // the offset of the RemoveTopicRecord
  ReplicaList unaware = {};  // the nodes with replicas that haven't reported that offset yet; ascending
  bool is_declared = false;  // an instance declared the topic, and would create it again
  // The settings of a declared Kafka topic, which are its successor's defaults. 0 and empty for other topics.
  int32_t partitions = 0;
  ConfigMap configs = {};

  [[nodiscard]] bool removes() const { return unaware.empty() && !is_declared; }
  friend bool operator==(const DeletedTopicRecord&, const DeletedTopicRecord&) = default;
};

// The winner of the lossy election that began `leader_epoch` had a log that ended at `end`.
struct LogCut {
  int32_t leader_epoch = 0;
  int64_t end = 0;
  friend bool operator==(const LogCut&, const LogCut&) = default;
};

// A partition's lossy elections (losses_section.h). It replaces the record with the same id.
struct LossRecord {
  PartitionId id;
  std::vector<LogCut> cuts = {};  // epochs and ends both rise
  bool is_confirmed = false;
  Offset elected_at = {};  // of the last election's record in the metadata log
  // The first leader epoch after the last member of the ISR was given up with its log; 0 if that never happened.
  int32_t successor_epoch = 0;
  friend bool operator==(const LossRecord&, const LossRecord&) = default;
};

// Moves the log without changing anything (KIP-835).
struct NoOpRecord {
  friend bool operator==(const NoOpRecord&, const NoOpRecord&) = default;
};

using Record =
    std::variant<RegisterBrokerRecord, UnregisterBrokerRecord, BrokerRegistrationChangeRecord, TopicRecord,
                 RemoveTopicRecord, PartitionRecord, PartitionChangeRecord, FeatureLevelRecord, NoOpRecord,
                 ConfigRecord, ProducerIdsRecord, AclRecord, ClientQuotaRecord, ScramCredentialRecord, RecoveryRecord,
                 WorkerIdsRecord, TermRecord, NewTermsRecord, TokenFloorRecord, PinRecord, RefusalsRecord,
                 NodeHistoryRecord, RaftGroupRecord, FactorRecord, DeletedTopicRecord, LossRecord>;

// "PartitionChangeRecord", for messages.
absl::string_view RecordName(const Record& record);

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_RECORDS_H_
