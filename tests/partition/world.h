// Several replicas of one partition in virtual time: their disks, the network between them, a controller that elects
// leaders and keeps the ISR, producers that send again until they are answered, and a referee who looks at each step.
//
// What the referee demands at every moment:
//   - what one replica shows below its high watermark, all show, for ever: an offset never gets another record
//   - it is on the disk of every member of the ISR
//   - an acknowledged record is where its acknowledgement said
//   - an idempotent producer's records are there once, in order
// and at the end, when nothing fails any more: all replicas are equal and in sync, and nobody waits for an answer.
#ifndef QUORATE_TESTS_PARTITION_WORLD_H_
#define QUORATE_TESTS_PARTITION_WORLD_H_

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/xoshiro.h"
#include "partition/replica.h"

namespace quorate::partition {

struct WorldOptions {
  uint64_t seed = 1;
  int replicas = 3;
  int producers = 3;
  int min_insync_replicas = 1;
  int drop_permille = 0;
  absl::Duration delay_max = absl::Milliseconds(5);
  absl::Duration disk_max = absl::Milliseconds(3);
  absl::Duration metadata_delay_max = absl::Milliseconds(20);
  absl::Duration lag_time_max = absl::Milliseconds(400);
  bool deletes_records = false;
};

struct StoredBatch {
  BatchInfo info;
  int64_t record = 0;  // stands for what is in it
};

class World {
 public:
  explicit World(WorldOptions options);

  void RunFor(absl::Duration time);
  // False when it didn't come true in that time.
  bool RunUntil(const std::function<bool()>& done, absl::Duration time);

  // ---- Faults ----
  void Crash(int node);
  void Start(int node);
  void CutLink(int a, int b) { cut_.insert(std::minmax(a, b)); }
  void HealLinks() { cut_.clear(); }
  void StopDropping() { options_.drop_permille = 0; }
  [[nodiscard]] bool alive(int node) const { return nodes_[static_cast<size_t>(node)].replica != nullptr; }
  // The controller gives the leadership to another member of the ISR, or takes a silent broker out.
  void MoveLeadership();
  void Fence(int node);
  void DeleteRecords();

  // ---- Work ----
  void Produce(int producer);

  // Everybody is in sync and has the same, and every producer was answered.
  [[nodiscard]] bool Settled() const;
  // What is wrong; empty: nothing.
  [[nodiscard]] const std::vector<std::string>& violations() const { return violations_; }
  void CheckTheEnd();
  [[nodiscard]] std::string Describe() const;

  // What a run went through.
  struct Totals {
    int64_t acknowledged = 0;
    int elections = 0;
    int truncations = 0;
    int isr_changes = 0;
    int duplicates = 0;
  };
  [[nodiscard]] const Totals& totals() const { return totals_; }

 private:
  using Event = std::function<void()>;

  struct Log {
    Offset start, high_watermark, end;
    std::vector<EpochStart> epochs;
    std::vector<StoredBatch> batches;  // also below the start, for what is known of producers

    void Append(const std::vector<StoredBatch>& appended, Offset high_watermark_then);
    void Change(const LogChange& change);
    [[nodiscard]] StoredLog Opened() const;
    [[nodiscard]] const StoredBatch* At(Offset offset) const;
  };
  struct DiskCall {
    std::function<void(Log&)> apply;
    Event done;
  };
  struct Parked {  // a follower's fetch that waits for something
    int from = 0;
    FollowerFetch fetch;
    FetchPosition asked;
    Offset told_high_watermark;
  };
  struct Node {
    std::unique_ptr<Replica> replica;  // null: it is down
    int life = 0;
    Log memory;
    Log disk;
    std::deque<DiskCall> calls;
    bool disk_busy = false;
    bool fetching = false;
    uint64_t fetch_token = 0;  // of the last one
    std::map<uint64_t, Parked> parked;
    std::map<uint64_t, std::function<void(int16_t, Offset)>> waiting;
    BrokerEpoch broker_epoch = kNoBrokerEpoch;
    Instant proposing_until;
    int64_t news = 0;          // of the controller, the newest that arrived
    bool in_the_past = false;  // it still reads its metadata: no client is served
    Offset checked;            // the referee knows it up to there
  };
  struct Batch {
    int64_t record = 0;
    size_t number = 0;  // of this producer
    BatchInfo info;
    bool on_its_way = false;
  };
  struct Producer {
    std::deque<Batch> open;  // not acknowledged yet, in order
    int32_t next_sequence = 0;
    size_t batches = 0;
  };

  void After(absl::Duration delay, Event event);
  // Runs only if that node still lives the same life.
  void At(int node, absl::Duration delay, std::function<void(Node&)> event);
  bool Send(int from, int to, std::function<void(Node&)> event);
  absl::Duration Below(absl::Duration max);
  Node& node(int id) { return nodes_[static_cast<size_t>(id)]; }

  // ---- A node (world.cc) ----
  void Do(int id, const std::function<void(Replica&, Effects*)>& event);
  void Carry(int id, const Effects& effects);
  void Fetch(int id);
  void OnFetchRequest(int id, uint64_t token, const Parked& request);
  void AnswerFetch(int id, const Parked& request);
  void OnFetchResponse(int id, const FetchPosition& asked, const Fetched& answer,
                       const std::vector<StoredBatch>& batches);
  void AskOffsets(int id, const FetchPosition& asked);
  void ProposeIsr(int id);
  void CheckLag(int id);

  // ---- The disks (world_disk.cc) ----
  void Call(int id, DiskCall call);
  void RunDisk(int id);
  void Write(int id, const std::vector<StoredBatch>& batches);
  void Change(int id, const LogChange& change);

  // ---- The controller (world_controller.cc) ----
  void Register(int id);
  void Elect();
  void Publish();
  void OnIsrProposal(int from, const IsrProposal& proposal);
  [[nodiscard]] bool IsActive(NodeId id) const;

  // ---- Producers (world_producers.cc) ----
  void SendOpen(int producer);
  void OnProduceRequest(int id, int producer, const Batch& batch);
  void OnProduceAnswer(int producer, int64_t record, int16_t error, Offset offset);

  // ---- The referee (world_referee.cc) ----
  void Check(int id);
  void CheckMember(NodeId member);
  void Complain(std::string what);

  WorldOptions options_;
  Xoshiro random_;
  Instant now_;
  uint64_t last_event_ = 0;
  std::map<std::pair<Instant, uint64_t>, Event> events_;
  uint64_t last_token_ = 0;

  std::vector<Node> nodes_;  // from 1
  std::set<std::pair<int, int>> cut_;

  PartitionInfo truth_;
  std::vector<PartitionInfo> history_;  // all that was ever true, oldest first
  std::vector<Peer> brokers_;
  int64_t last_broker_epoch_ = 0;
  int64_t last_news_ = 0;

  std::vector<Producer> producers_;
  int64_t last_record_ = 0;
  std::map<int64_t, Offset> acknowledged_;  // by record
  std::map<int64_t, int64_t> shown_;        // offset -> record, of all that was ever below a high watermark
  std::map<int64_t, std::pair<int, int64_t>> sequence_of_;  // record -> producer, its number there
  Offset deleted_below_;
  std::vector<std::string> violations_;
  Totals totals_;
};

}  // namespace quorate::partition

#endif  // QUORATE_TESTS_PARTITION_WORLD_H_
