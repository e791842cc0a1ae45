#include "testing/simulator/record_rot.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorate/log_repair.h"
#include "quorate/testing/manual_executor.h"
#include "storage/layout.h"
#include "storage/segment_format.h"
#include "storage/snapshot_format.h"
#include "testing/simulator/hooks.h"

namespace quorate::testing::simulator {
namespace {

struct RotTarget {
  enum class Harm : uint8_t { kBit, kZeros, kRemoval };
  Harm harm;
  std::string path;
  uint64_t position;
  uint64_t bytes;
  Offset begin;  // the records that it costs
  Offset end;
  bool is_snapshot = false;
};

// Opens what a power cut would leave, without repairing it.
absl::Status OpenWhole(Cluster* cluster, int index) {
  const HooksPause pause;
  Xoshiro random(1);
  SimDisk disk = cluster->At(index).files.SaveDisk();
  disk.Crash(Survival::kNone, &random);
  SimFileSystem files;
  files.LoadDisk(std::move(disk));
  ManualClock clock;
  ManualExecutor executor(&clock);
  ManualExecutorFactory executors(&executor);
  SimulatedStorage place = cluster->StorageOf(index);
  place.files = &files;
  place.executors = &executors;
  place.clock = &clock;
  const absl::StatusOr<Stores> stores = cluster->subject().storage.open(place);
  if (!stores.ok()) return stores.status();
  const absl::StatusOr<SnapshotStore::Contents> contents = stores->snapshots->Open();
  if (!contents.ok()) return contents.status();
  const LogPosition newest = contents->snapshots.empty() ? LogPosition() : contents->snapshots.back();
  stores->log->repair()->OpenOnlyIfWhole(newest.end);
  const absl::StatusOr<LogBounds> bounds = stores->log->Open([](const Batch&) { return absl::OkStatus(); });
  if (!bounds.ok()) return bounds.status();
  for (const LogPosition id : contents->snapshots) {
    if (id != newest && id != bounds->start) continue;  // a leftover
    const auto reader = stores->snapshots->OpenReader(id);
    if (!reader.ok()) return reader.status();
    const auto verified = storage::VerifySnapshot(reader->get(), id, place.identity.cluster_id.value().low(),
                                                  stores->snapshots->NameOf(id));
    if (!verified.ok()) return verified.status();
  }
  return absl::OkStatus();
}

void AddFrames(const std::string& path, const std::string& bytes, Offset durable, Offset committed,
               std::vector<RotTarget>* out) {
  constexpr uint64_t kSectorBytes = 512;
  int64_t unused = 0;
  std::vector<Frame> frames = FramesOf(bytes, &unused);
  std::erase_if(frames, [&](const Frame& frame) { return frame.end_offset > durable.value(); });
  // Several frames must show that a batch was durable, because their headers may rot too.
  const int64_t mark = frames.size() < 4 ? 0 : frames[frames.size() - 4].synced_through;
  for (size_t i = 0; i < frames.size(); ++i) {
    const Frame& frame = frames[i];
    const Offset begin(frame.base_offset);
    // In the last write, only a wrong bit in a sector that was certainly written differs from a torn write.
    const bool in_one_sector = frame.position % kSectorBytes + frame.bytes <= kSectorBytes;
    if (in_one_sector || frame.end_offset <= mark) {
      out->push_back({RotTarget::Harm::kBit, path, frame.position, frame.bytes, begin, Offset(frame.end_offset)});
    }
    if (i % 4 != 0 || i + 3 >= frames.size()) continue;
    const Frame& after = frames[i + 3];
    if (after.end_offset > std::min(committed.value(), mark)) continue;
    out->push_back({RotTarget::Harm::kZeros, path, frame.position, after.position - frame.position, begin,
                    Offset(after.end_offset)});
  }
}

// The places of one kind, so that the many frames don't crowd out the few snapshots.
std::vector<RotTarget> RotTargets(Cluster* cluster, int index, Random* random, Offset* snapshot_end) {
  const Replica& replica = cluster->referee().At(index);
  SimFileSystem files;  // a call of the member's own would count towards its planned crash
  files.LoadDisk(cluster->At(index).files.SaveDisk());
  const std::string directory = cluster->StorageOf(index).path;
  const uint64_t kind = random->Below(8);
  std::vector<RotTarget> targets;
  for (const std::string& name : files.List(directory).value_or(std::vector<std::string>())) {
    const std::string path = storage::JoinPath(directory, name);
    if (const auto id = storage::ParseSnapshotName(name)) {
      *snapshot_end = id->end;
      // A state machine can't take back the half of a snapshot that it has loaded.
      const bool may_load = replica.alive && (replica.core == nullptr ||
                                              id->end > std::min(replica.applied, replica.core->snapshot().end));
      if (kind > 2 || may_load) continue;
      const auto harm = kind == 0 ? RotTarget::Harm::kRemoval : RotTarget::Harm::kBit;
      targets.push_back({harm, path, 0, files.Contents(path).size(), Offset(0), id->end, /*is_snapshot=*/true});
    } else if (const auto base = storage::ParseSegmentName(name)) {
      if (kind == 3) targets.push_back({RotTarget::Harm::kBit, path, 0, storage::SegmentHeader::kBytes, *base, *base});
      if (kind <= 3) continue;
      // The file may still have frames that the member is about to truncate.
      const Offset committed = std::min(replica.high_watermark, replica.durable);
      AddFrames(path, files.Contents(path), replica.durable, committed, &targets);
    }
  }
  return targets;
}

// The number of other voters that have the member's log up to `end`.
int OtherCopies(Cluster* cluster, int index, const raft::VoterSet& voters, Offset end) {
  Referee& referee = cluster->referee();
  const auto chain =
      end > referee.At(index).log.start() ? referee.At(index).log.ChainAt(end) : referee.history().ChainAt(end);
  int copies = 0;
  for (int i = 0; i < cluster->size(); ++i) {
    if (i == index || !referee.Has(i) || !voters.Contains(cluster->At(i).key)) continue;
    const Replica& other = referee.At(i);
    copies += other.durable >= end && (other.log.start() >= end || other.log.ChainAt(end) == chain) ? 1 : 0;
  }
  return copies;
}

bool LeavesACopy(Cluster* cluster, int index, const RotTarget& target, Offset snapshot_end) {
  Referee& referee = cluster->referee();
  const auto* voters = referee.history().VotersAsOf(referee.history().committed_end());
  if (voters == nullptr) return false;
  bool all_vote = true;
  for (int i = 0; i < cluster->size(); ++i) {
    if (cluster->At(i).gone || cluster->At(i).lost) return false;
    all_vote = all_vote && cluster->At(i).disks == 0;
    if (voters->second.Contains(cluster->At(i).key)) {  // a blank voter can't deny that it has had a batch
      const bool has_stored = referee.Has(i) && referee.At(i).persisted.has_value();
      all_vote = all_vote && has_stored && !referee.At(i).persisted->standing.blank;
    }
    if (!referee.Has(i)) continue;
    for (const auto& [begin, end] : referee.At(i).damage) {
      if (begin == target.begin && end == target.end) return false;  // a second wrong byte looks like a torn write
      if (begin < target.end && target.begin < end && (i != index || voters->second.size() == 1)) return false;
    }
  }
  if (target.begin == target.end || OtherCopies(cluster, index, voters->second, target.end) > 0) return true;
  if (target.begin > Offset(0) && target.end <= snapshot_end) return referee.At(index).damage.empty();
  // A batch that only this member has is given up once all others have denied it.
  return all_vote && voters->second.size() >= 3 && target.begin >= referee.history().committed_end();
}

// A database's note makes up for one snapshot, if the member has taken that itself.
void NoteRottenSnapshot(Cluster* cluster, int index, Offset end) {
  const bool is_from_peer = cluster->referee().At(index).reset_to == end;
  if (++cluster->At(index).rotten_snapshots > 1 || is_from_peer)
    cluster->answers().results_lost_at = cluster->scheduler().now();
}

}  // namespace

absl::Status CheckRepaired(Cluster* cluster, int index) {
  if (!cluster->referee().Has(index) || cluster->referee().At(index).damage.empty()) return absl::OkStatus();
  const absl::Status whole = OpenWhole(cluster, index);
  if (whole.ok()) cluster->referee().At(index).damage.clear();
  return whole;
}

bool RotRecords(Cluster* cluster, int index, Random* random) {
  Cluster::Node& node = cluster->At(index);
  if (!node.heals || node.dying || node.lost_files.has_value() || cluster->referee().At(index).key != node.key)
    return false;
  for (int i = 0; i < cluster->size(); ++i) (void)CheckRepaired(cluster, i);
  Offset snapshot_end;
  const std::vector<RotTarget> targets = RotTargets(cluster, index, random, &snapshot_end);
  if (targets.empty()) return false;
  // The newest records are the interesting ones.
  const size_t choice = random->Below(3) == 0 ? std::min<size_t>(targets.size(), 2) : targets.size();
  const RotTarget& target = targets[targets.size() - 1 - random->Below(choice)];
  if (target.bytes == 0 || !LeavesACopy(cluster, index, target, snapshot_end)) return false;
  Replica& replica = cluster->referee().At(index);
  replica.damage.emplace_back(target.begin, target.end);
  replica.damaged_since_open = true;
  if (target.is_snapshot && cluster->has_databases()) NoteRottenSnapshot(cluster, index, target.end);
  if (node.up && OtherCopies(cluster, index, replica.voters(), target.end) == 0 &&
      target.end > replica.high_watermark) {
    node.excuse = "it has lost the only copy of an uncommitted batch";
  }
  cluster->Trace(index,
                 absl::StrCat("rots: ", target.path, " byte ", target.position, " offsets ", target.begin.value(), "..",
                              target.end.value(), " harm ", static_cast<int>(target.harm)));
  if (target.harm == RotTarget::Harm::kBit) {
    node.files.FlipBit(target.path, target.position * 8 + random->Below(target.bytes * 8));
  } else if (target.harm == RotTarget::Harm::kRemoval) {
    if (node.files.Remove(target.path).ok()) (void)node.files.SyncDirectory(cluster->StorageOf(index).path);
  } else {
    std::string bytes = node.files.Contents(target.path);
    node.files.SetContents(target.path, bytes.replace(target.position, target.bytes, target.bytes, '\0'));
  }
  return true;
}

}  // namespace quorate::testing::simulator
