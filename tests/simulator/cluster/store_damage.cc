#include "simulator/cluster/store_damage.h"

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "multiraft/log/log_entries.h"
#include "multiraft/log/log_salvage.h"
#include "storage/layout.h"
#include "storage/segment_format.h"
#include "testing/simulator/disk_rot.h"

namespace quorate::cluster_simulator {
namespace {

class ReplicaDamage {
 public:
  ReplicaDamage(Cluster& cluster, Store& store, Xoshiro& random) : cluster_(cluster), store_(store), random_(random) {}

  void Run(EventKind kind) {
    store_.AwaitAssignments();
    // Under traffic a record may be on a bare majority, and may be uncommitted. At rest all voters have it.
    const bool is_at_rest = random_.Below(2) == 0;
    if (!report_.failed()) ChooseVictims(is_at_rest ? Pick(random_, {1u, 2u, 2u}) : 1);
    if (victims_.empty()) return;
    if (is_at_rest) ComeToRest();
    const uint64_t halts = report_.CountOf(kReplicasHalted);
    for (const int host : victims_) {
      StoreInstance& victim = store_.At(host);
      // A running member doesn't read the simulated database's file.
      if (kind == EventKind::kRemoveFile || random_.Below(2) == 0) Stop(victim);
      kind == EventKind::kFlipBit ? HitSharedLog(victim) : HitFiles(victim, kind);
    }
    store_.set_traffic(true);
    store_.Heal();
    if (random_.Below(3) == 0) {
      cluster_.RunFor(absl::Milliseconds(Pick(random_, {5, 50, 300, 2000})));
      Stop(store_.At(1 + static_cast<int>(random_.Below(kStoreHosts))));
    }
    store_.AwaitAssignments();
    cluster_.RunFor(3 * kStoreScrubInterval);
    for (const int host : victims_) RequireWholeFiles(store_.At(host));
    if (is_at_rest && report_.CountOf(kReplicasHalted) > halts)
      report_.Violate("keeps-running", "a replica halts at damage of which a voter has a copy");
  }

 private:
  struct Block {
    std::string path;
    testing::simulator::Frame frame;
    multiraft::EntryType first_entry;
  };

  void Stop(StoreInstance& instance) {
    store_.End(instance, Pick(random_, {HostState::kProcessGone, HostState::kPoweredOff}));
  }

  // Whether each replica on these hosts belongs to a working partition that also has a voter elsewhere.
  bool LeavesCopies(const std::set<int>& hosts) {
    const auto is_hit = [&](NodeId node) { return hosts.contains(node.value()); };
    for (const auto& [id, group] : store_.ledger().groups()) {
      if (std::ranges::none_of(group.stored, is_hit, &ReplicaKey::id)) continue;
      const std::optional<PartitionInfo> partition = store_.image().FindPartition(id.topic, id.partition);
      if (!partition.has_value() || group.is_topic_deleted || store_.HasLostMajority(id) ||
          std::ranges::all_of(partition->replicas, is_hit)) {
        return false;
      }
    }
    return true;
  }

  void ChooseVictims(size_t count) {
    for (int tries = 0; tries < kStoreHosts && victims_.size() < count; ++tries) {
      const int host = 1 + static_cast<int>(random_.Below(kStoreHosts));
      if (ReplicasOn(host).empty() || !victims_.insert(host).second) continue;
      if (!LeavesCopies(victims_)) victims_.erase(host);
    }
  }

  std::vector<PartitionId> ReplicasOn(int host) {
    std::vector<PartitionId> ids = store_.Partitions();
    std::erase_if(ids, [&](const PartitionId& id) { return !store_.Views(id).contains(NodeId(host)); });
    return ids;
  }

  void ComeToRest() {
    store_.set_traffic(false);
    store_.Require("reaches-assignment", [this] {
      if (store_.has_pending_calls()) return "a call doesn't end";
      for (const int host : victims_) {
        for (const PartitionId& id : ReplicasOn(host)) {
          const Offset end = store_.BestView(id) == nullptr ? Offset(0) : store_.BestView(id)->log_end;
          for (const auto& [node, view] : store_.Views(id)) {
            if (std::min(view.durable_end, view.high_watermark) < end) return "an idle replica doesn't catch up";
          }
        }
      }
      return "";
    });
    cluster_.RunFor(multiraft::Digest::kAfterTime);
  }

  void Note(const StoreInstance& victim, const std::string& what, const std::string& where) {
    report_.Count(what);
    report_.Trace(absl::StrCat("host ", victim.host(), ": ", what, ": ", where));
  }

  static absl::string_view FileNameOf(absl::string_view path) { return path.substr(path.rfind('/') + 1); }

  static std::vector<Block> BlocksOf(StoreInstance& victim) {
    std::vector<Block> blocks;
    for (const std::string& path : victim.disk().FilesBelow(victim.groups_path())) {
      if (!storage::ParseSegmentName(FileNameOf(path)).has_value()) continue;
      const std::string bytes = victim.disk().Contents(path);
      int64_t synced_through = 0;
      for (const testing::simulator::Frame& frame : testing::simulator::FramesOf(bytes, &synced_through)) {
        const char type = bytes[frame.position + storage::FrameHeader::kBytes + multiraft::kBlockInBatch];
        blocks.push_back({path, frame, static_cast<multiraft::EntryType>(type)});
      }
    }
    return blocks;
  }

  // One wrong bit in each of some blocks, or many in one block that a digest describes.
  void HitSharedLog(StoreInstance& victim) {
    std::vector<Block> blocks = BlocksOf(victim);
    const bool destroys = random_.Below(2) == 0;
    while (destroys && !blocks.empty() && blocks.back().first_entry != multiraft::EntryType::kDigest) blocks.pop_back();
    if (random_.Below(4) != 0)
      std::erase_if(blocks, [](const Block& block) { return block.first_entry != multiraft::EntryType::kBatch; });
    for (uint64_t left = destroys ? 1 : 1 + random_.Below(3); left > 0 && !blocks.empty(); --left) {
      // The older blocks are often dead.
      const uint64_t choices = std::min<uint64_t>(blocks.size(), Pick(random_, {4u, 1000u}));
      const auto block = blocks.end() - 1 - static_cast<ptrdiff_t>(random_.Below(choices));
      for (int bits = destroys ? 16 : 1; bits > 0; --bits)
        victim.disk().FlipBitAt(block->path, 8 * block->frame.position + random_.Below(8 * block->frame.bytes));
      Note(victim, destroys ? "blocks destroyed" : "blocks with a wrong bit",
           absl::StrCat(block->path, " at ", block->frame.position));
      blocks.erase(block);
    }
  }

  void HitFiles(StoreInstance& victim, EventKind kind) {
    const bool hits_databases = kind == EventKind::kRemoveFile;
    const bool removes = hits_databases ? random_.Below(2) == 0 : kind == EventKind::kRemoveSnapshot;
    for (const std::string& path : victim.disk().FilesBelow(victim.groups_path())) {
      const bool is_target = hits_databases ? absl::StrContains(path, "/state/")
                                            : storage::ParseSnapshotName(FileNameOf(path)).has_value();
      if (!is_target || random_.Below(4) == 0) continue;
      removes ? victim.disk().RemoveTree(path)
              : victim.disk().FlipBitAt(path, random_.Below(8 * victim.disk().Contents(path).size()));
      Note(victim, absl::StrCat(hits_databases ? "databases" : "snapshots", removes ? " removed" : " damaged"), path);
    }
  }

  // The repair is on the disk if the replicas open after a power loss, without any peer.
  void RequireWholeFiles(StoreInstance& victim) {
    store_.AwaitAssignments();
    const std::vector<PartitionId> ids = ReplicasOn(victim.host());
    const auto damage = [&]() -> std::string {
      for (const PartitionId& id : ids) {
        const auto view = store_.Views(id).find(NodeId(victim.host()));
        if (view == store_.Views(id).end() && !store_.image().FindTopic(id.topic).has_value()) continue;
        const std::string text = view == store_.Views(id).end() ? "it isn't open" : view->second.damage;
        if (!text.empty()) return absl::StrCat(store_.ledger().At(id).name, " on host ", victim.host(), ": ", text);
      }
      return "";
    };
    store_.Require("repairs", damage);
    store_.End(victim, HostState::kPoweredOff);
    for (int other = 1; other <= kStoreHosts; ++other) {
      if (other == victim.host()) continue;
      cluster_.network().SetLink(victim.host(), other, Link::kDropping);
      cluster_.network().SetLink(other, victim.host(), Link::kDropping);
    }
    store_.Require("repairs", damage);
    store_.Heal();
  }

  Cluster& cluster_;
  Store& store_;
  Xoshiro& random_;
  Report& report_ = cluster_.report();
  std::set<int> victims_;
};

}  // namespace

void DamageReplicas(Cluster& cluster, Store& store, Xoshiro& random, EventKind kind) {
  // A late request could move or delete the intact copies.
  cluster.Await([&] { return !cluster.network().stalls(); }, absl::Minutes(1));
  cluster.network().DropAbandonedRequests();
  ReplicaDamage(cluster, store, random).Run(kind);
}

}  // namespace quorate::cluster_simulator
