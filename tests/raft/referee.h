// The invariant checker for the tests of the Raft core. It sees every event on every node, so it can check invariants
// that no single node could. docs/internals/rules.md defines these invariants:
//
//   I-01 An epoch has at most one leader.
//   I-02 A replica votes at most once in an epoch.
//   I-03 Epochs never fall.
//   I-04 A leader never truncates its log.
//   I-05 Batches with the same offset and epoch have the same bytes.
//   I-06 A new leader has every committed record.
//   I-07 A committed offset has the same record on every node.
//   I-08 A committed record is on the disks of a majority.
//   I-09 A leader commits older records only by committing a record of its own epoch.
//   I-10 A high watermark never falls, and never passes the log's end.
//   I-11 The snapshot ends between the log's start and the high watermark.
//   I-12 Only durable data is acknowledged.
//   I-13 No record below the high watermark is truncated.
//   I-14 A voter set changes by one voter at a time.
//   I-15 Any two majorities that could decide concurrently share a voter.
//   I-20 A read sees every record that was committed before the read began.
//   I-24 Each request gets exactly one response.
//   M-01 A vote is on disk before any message reveals it.
//
// The simulator has a separate checker (lib/testing/simulator). That checker sees whole nodes and their files, and
// keeps hashes instead of whole logs.
//
// Single-threaded.
#ifndef QUORATE_TESTS_RAFT_REFEREE_H_
#define QUORATE_TESTS_RAFT_REFEREE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "raft/driven_core.h"
#include "raft/voter_set.h"

namespace quorate::raft {

class Referee {
 public:
  struct Record {
    Epoch epoch;
    uint32_t crc = 0;
    friend bool operator==(const Record&, const Record&) = default;
  };

  // Register every core before the first one starts.
  void Watch(const DrivenCore* node) { nodes_.push_back(node); }
  // `stamp` returns a prefix for each violation's message, such as the current time.
  void SetStamp(std::function<std::string()> stamp) { stamp_ = std::move(stamp); }

  // ---- Events. --------------------------------------------------------------------------------------------
  void OnGivenLog(const DrivenCore& node);  // the test has set the node's log
  void OnStart(const DrivenCore& node);
  void OnStore(const DrivenCore& node, const ElectionState& state);
  void OnLogOperation(const DrivenCore& node, const LogOperation& operation);  // call before the disk changes
  void OnAppended(const DrivenCore& node, const Batch& batch);                 // call after the disk changes
  void OnInstall(const DrivenCore& node, const SnapshotInfo& info);
  void OnSend(const DrivenCore& node, const Message& message);
  // Call this after the effects of an event are carried out.
  void OnStep(const DrivenCore& node);
  void OnReadAsked(uint64_t id) { reads_[id] = committed_end_; }
  void OnReadAnswered(uint64_t id, const absl::StatusOr<Offset>& offset);
  // Records a violation that the caller has found.
  void Blame(const std::string& invariant, absl::string_view what);

  // ---- Queries. -------------------------------------------------------------------------------------------
  [[nodiscard]] Offset committed_end() const { return committed_end_; }
  [[nodiscard]] const std::map<Offset, Record>& committed() const { return committed_; }  // keyed by base offset
  // Returns the voter sets in the node's newest snapshot and in its log. Each set comes with its record's offset.
  [[nodiscard]] static std::vector<std::pair<Offset, VoterSet>> SetsOf(const DrivenCore& node);

  [[nodiscard]] const std::vector<std::string>& violations() const { return violations_; }
  // Returns the violations found since the last call.
  std::vector<std::string> TakeViolations() { return std::exchange(violations_, {}); }
  // From now on, violations of this invariant are recorded but don't fail the test. This is for tests that break one of
  // Raft's assumptions on purpose.
  void Tolerate(const std::string& invariant) { tolerated_.insert(invariant); }
  std::vector<std::string> TakeTolerated() { return std::exchange(told_, {}); }

 private:
  void OnVote(const DrivenCore& node, NodeId candidate, Epoch epoch);
  void CheckAppend(const DrivenCore& node, const Batch& batch);
  void CheckLeader(const DrivenCore& node);
  void CheckHighWatermark(const DrivenCore& node);
  void CheckBacking(const DrivenCore& node, Offset high);
  void CheckVoters(const DrivenCore& node);
  void CheckDecidingMajorities();
  void CheckDisk(const DrivenCore& node);
  // Whether the log of `candidate` is recent enough to win the votes of a majority of `voters`.
  [[nodiscard]] bool MayWin(const DrivenCore& candidate, const VoterSet& voters) const;
  [[nodiscard]] const DrivenCore* NodeOf(const ReplicaKey& key) const;

  std::vector<const DrivenCore*> nodes_;
  std::function<std::string()> stamp_;
  std::vector<std::string> violations_;
  std::vector<std::string> told_;
  std::set<std::string> tolerated_;
  std::map<Epoch, ReplicaKey> leaders_;
  std::map<std::pair<ReplicaKey, Epoch>, NodeId> votes_;
  std::map<std::pair<Offset, Epoch>, uint32_t> bytes_;
  std::map<Offset, Record> committed_;
  Offset committed_end_;
  std::map<ReplicaKey, Offset> high_watermarks_;
  std::map<uint64_t, Offset> reads_;  // read id -> committed_end_ when the read was requested
  std::set<uint64_t> answered_;
};

}  // namespace quorate::raft

#endif  // QUORATE_TESTS_RAFT_REFEREE_H_
