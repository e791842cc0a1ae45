// The brokers of the simulated partition (world.h). Each broker performs the I/O that its Replica asks for. It writes
// to the disk, fetches from the leader, and sends requests to the controller.
#ifndef QUORATE_TESTS_CLUSTER_PARTITION_WORLD_BROKERS_H_
#define QUORATE_TESTS_CLUSTER_PARTITION_WORLD_BROKERS_H_

#include <cstdint>
#include <functional>
#include <vector>

#include "cluster/partition/model_controller.h"
#include "cluster/partition/stage.h"
#include "cluster/partition/world_checker.h"

namespace quorate::partition {

class WorldBrokers {
 public:
  WorldBrokers(Stage& stage, ModelController& controller, WorldReferee& referee)
      : stage_(stage), controller_(controller), referee_(referee) {}

  void Start(int id);
  void Crash(int id);
  void Do(int id, const std::function<void(Replica&, Effects*)>& event);
  void Carry(int id, const Effects& effects);
  void Fence(int id);
  // Makes the controller elect a random unfenced member of the ISR, and sends the new metadata to the brokers.
  void MoveLeadership();
  // Elects a new leader and stalls that leader's disk. The leader then crashes and restarts before the controller
  // notices.
  void BounceNextLeader();
  void Write(int id, const std::vector<StoredBatch>& batches);

 private:
  void CheckLag(int id);
  void ProposeIsr(int id);
  void Register(int id);
  void Publish();
  void OnIsrProposal(int from, const IsrProposal& proposal);
  void Call(int id, DiskCall call);
  void RunDisk(int id);
  void Change(int id, const LogChange& change);
  void Fetch(int id);
  void OnFetchRequest(int id, uint64_t token, const ParkedFetch& request);
  void AnswerFetch(int id, const ParkedFetch& request);
  void OnFetchResponse(int id, const FetchPosition& asked, const Fetched& answer,
                       const std::vector<StoredBatch>& batches);
  void AskOffsets(int id, const FetchPosition& asked);

  Stage& stage_;
  ModelController& controller_;
  WorldReferee& referee_;

  int64_t last_news_ = 0;
};

}  // namespace quorate::partition

#endif  // QUORATE_TESTS_CLUSTER_PARTITION_WORLD_BROKERS_H_
