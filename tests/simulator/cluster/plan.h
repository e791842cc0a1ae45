// A Plan holds everything that the seed decides before the simulation starts: the cluster's topology, its settings and
// the list of events. Each plan uses a random subset of the event kinds (swarm testing). Each event has its own random
// number generator, so removing one event doesn't change the others.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_PLAN_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_PLAN_H_

#include <array>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "quorate/environment.h"
#include "quorate/node_options.h"

namespace quorate::cluster_simulator {

inline constexpr char kOwnedTopic[] = "owned";
inline constexpr char kReplicatedTopic[] = "replicated";

// The topics and hosts of --workers. The host between the controllers and the workers has an id, but doesn't vote.
inline constexpr std::array<const char*, 2> kWorkerTopics = {"jobs", "mail"};
inline constexpr int kLastControllerHost = 3;
inline constexpr int kFirstWorkerHost = 5;
inline constexpr int kSoundHost = 9;  // the last one; it declares all topics, and gets no flaw of its own

inline constexpr int kStoreHosts = 5;  // of --raft, with the same controllers

inline ClusterId SimulatedClusterId() { return ClusterId(Uuid(11, 12)); }

enum class Shape : uint8_t {
  kSingle,     // one node with both roles
  kCombined,   // three nodes with both roles, and the metadata log on a disk of its own
  kDedicated,  // nodes 1 to 3 are brokers with one disk each, and node 4 is the controller
  kMembers,    // no Machines: the three controllers belong to the Fleet or the Store
};

// How the controllers learn the first voters, and so how a blank volume is formatted.
enum class VoterSetup : uint8_t {
  kInitialControllers,  // every format names the first voters, and reuses their directory ids
  kAutoJoin,            // the same at first; a volume with a new directory id names no voters, and joins
  kStatic,              // controller.quorum.voters
};

enum class EventKind : uint8_t {
  kCrash,
  kPowerLoss,
  kGracefulStop,
  kStart,
  kRestartAll,
  kPowerLossAll,
  kReplaceDisk,
  kReformatDisk,
  kStopAllReplaceDisk,
  kFullDisk,
  kSlowDisk,
  kHungDisk,
  kFailingDisk,
  kFlipBit,
  kRemoveFile,
  kRemoveDirectory,
  kIsolate,
  kCutLink,
  kOneWayLink,
  kRejectingLinks,
  kPause,
  kClockJump,
  kRecreateTopic,
  kDeleteTopic,
  kMinIsr,
  kRetention,
  kCompaction,
  kAllowUnclean,
  kElectUnclean,
  kElectPreferred,
  kDeleteRecords,
  kSnapshot,
  kStalePolicy,
  kExtremeSettings,
  kIdle,
  kHeal,
  // DrawPlan draws the kinds below with a separate random number generator, and inserts them between the other events.
  kReassign,
  kCancelReassignment,
  kThrottle,
  // The kinds below have a generator of their own, too.
  kStallRequests,
  kSwapAddresses,
  kClockLeap,
  kAddDirectory,
  kReplaceDirectory,
  kRecycle,
  kForgetWrites,
  // Only AddDirectoryMoves inserts these two.
  kMoveReplicas,
  kInterruptMove,
  // Only AddShards inserts these.
  kShortenShardLogs,
  kLoseShardLogs,
  kBlankShardVolumes,
  kMoveToLostLog,
  // The kinds below hit the metadata log, and come from a fourth generator.
  kBlankVolume,
  kBlankAndRestart,
  kFlipMetadata,
  kFlipSnapshot,
  kRemoveSnapshot,
  kLoseMajority,
  kRecoverFromBehind,
  kRestoreBackups,
  // Only DrawWorkersPlan draws these.
  kThrow,
  kHang,
  kResign,
  kCrashLoop,
  kReplaceWorkers,
  kGrowTopic,
  kRaiseLease,
  kChangeController,
  kUpgrade,
  // Only DrawRaftPlan draws these.
  kStaleMetadata,
  kLoseInstance,
  // Only AddStoredState inserts these.
  kBackUpTopic,
  kRestoreTopic,
};
inline constexpr size_t kEventKinds = static_cast<size_t>(EventKind::kHeal) + 1;  // excludes the kinds after kHeal
absl::string_view NameOf(EventKind kind);

struct Event {
  EventKind kind = EventKind::kIdle;
  int node = 1;
  uint64_t choice = 0;        // seeds the event's own decisions
  absl::Duration after = {};  // the time until the next event
};

enum class Slowness : uint8_t { kNone, kDataDisk, kMetadataDisk, kStateMachine };

// The world of a seed of --far (far_cluster.h).
struct Distance {
  absl::Duration round_trip;
  int64_t bytes_per_second = 0;
  int handshakes = 0;  // the round trips that open a connection for Kafka's requests
  Slowness slowness = Slowness::kNone;
  int wide_node = 0;  // the links to this node have ten times the bandwidth
};

struct Plan {
  uint64_t seed = 0;
  Shape shape = Shape::kCombined;
  NodeOptions options;  // the options that all nodes share
  absl::Duration latency;
  int data_directories = 1;  // of each broker, at first
  std::vector<Event> events;
  Event lasting_fault;  // One broker keeps this fault while the simulator checks that the cluster still makes progress.
  // If true, the cluster idles before lasting_fault begins, so that the adaptive failure-detection timeouts reach their
  // minimum.
  bool calms_down = false;
  bool transactions = false;
  bool shards = false;            // the brokers host an application's topics too, and their clocks drift
  bool shares = false;            // a share group reads the ordinary topics
  bool moves = false;             // replicas move between their brokers' directories
  bool workers = false;           // a Fleet carries out the events
  bool raft = false;              // RunStore does
  bool has_operator = false;      // RunOperator does instead
  bool has_messages = false;      // RunMessages runs the plan
  bool has_databases = false;     // the Raft groups' state machines are DiskStateMachines
  bool has_timers = false;        // they schedule records
  bool damages_replicas = false;  // and so the groups scrub often
  bool has_kafka_clients = true;
  bool ends_after_recovery = false;
  bool hits_metadata = false;  // the plan may have events that hit the metadata log
  bool supervised = false;     // a halted node restarts within a second, even while its fault lasts
  VoterSetup voter_setup = VoterSetup::kInitialControllers;
  bool founding_needs_all = false;  // quorate.quorum.founding=all
  bool hosted = false;              // each broker's process has a Consumer
  // The topics' replication factor and min.insync.replicas, the founding and quorate.data.flush are left unset.
  bool has_defaults = false;
  std::optional<Distance> distance;

  [[nodiscard]] int brokers() const { return shape == Shape::kSingle ? 1 : 3; }
  [[nodiscard]] int nodes() const {
    if (shape == Shape::kMembers) return 0;
    return shape == Shape::kDedicated ? 4 : brokers();
  }
  [[nodiscard]] int voters() const { return shape == Shape::kCombined ? 3 : 1; }
  [[nodiscard]] bool syncs() const { return options.broker.flush == DataFlush::kJournal; }
};

Plan DrawPlan(uint64_t seed);
// The same without the events after kHeal.
Plan DrawBasicPlan(uint64_t seed);
// Three combined nodes with default settings and a `distance`, and no events.
Plan DrawFarPlan(uint64_t seed);
// Sets `workers`. Odd seeds have Kafka's brokers and clients too.
Plan DrawWorkersPlan(uint64_t seed);
// Sets `raft`.
Plan DrawRaftPlan(uint64_t seed);
// Gives a third of the plans of --raft databases, backups or damaged files.
void AddStoredState(Plan* plan);
// A plan of --raft that loses no disk, and may back up and restore. Sets `has_messages`.
Plan DrawMessagesPlan(uint64_t seed);
// Also sets `has_operator`. Each event is one of the operator's tasks, or an outage.
Plan DrawOperatorPlan(uint64_t seed);
// Sets `has_defaults`, and drops the settings that contradict it.
void UseDefaults(Plan* plan);
// Sets `shards`, and inserts the events.
void AddShards(Plan* plan);
// Sets `shares`, and draws the settings of share groups.
void AddShareGroup(Plan* plan);
// Sets `moves`, gives each broker several directories, and inserts the events.
void AddDirectoryMoves(Plan* plan);
// Changes the settings so that the plan's events can have an effect within one run.
void FitSettingsToEvents(Plan* plan);
std::string Describe(const Event& event);
std::string Describe(const Plan& plan);

template <typename T>
T Pick(Random& random, std::initializer_list<T> values) {
  return values.begin()[random.Below(values.size())];
}

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_PLAN_H_
