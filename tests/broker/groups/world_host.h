// The simulated broker that runs the group coordinator in the simulation of world.h. The broker appends the
// coordinator's records to a log. If a response depends on uncommitted records, the broker delays the response until
// they are committed. After a failed append, a new coordinator loads the log.
#ifndef QUORATE_TESTS_BROKER_GROUPS_WORLD_HOST_H_
#define QUORATE_TESTS_BROKER_GROUPS_WORLD_HOST_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "broker/groups/stage.h"
#include "broker/groups/world_checker.h"

namespace quorate::groups {

class WorldHost {
 public:
  WorldHost(Stage& stage, WorldReferee& referee) : stage_(stage), referee_(referee) { BeginCoordinator(); }

  void Receive(int number, const Request& request, int16_t version, const std::function<void(const Response&)>& back);
  void CheckReplay();
  void CheckTheEnd();
  [[nodiscard]] std::string Describe() const;

 private:
  struct Open {
    Request request;
    int16_t version = 0;
    std::function<void(const Response&)> done;
    OffsetByPartition acknowledged;  // the offsets whose commits were acknowledged before this request arrived
    Instant since;
  };

  struct Batch {
    uint64_t number = 0;
    std::vector<Record> records;
  };

  struct Held {
    uint64_t batch = 0;
    uint64_t token = 0;
    Response response;
  };

  void BeginCoordinator();
  void Do(const std::function<void(Coordinator&, Effects*)>& event);
  void Carry(Effects effects);
  void ArmTimer();
  void OnAppended(uint64_t number);
  void LoseCoordinator();
  void Send(uint64_t token, const Response& response);

  Stage& stage_;
  WorldReferee& referee_;

  std::unique_ptr<Coordinator> coordinator_;
  int life_ = 0;
  uint64_t last_token_ = 0;
  std::map<uint64_t, Open> open_;
  std::vector<Record> log_;
  std::deque<Batch> appending_;
  uint64_t appended_ = 0;
  uint64_t committed_ = 0;
  std::deque<Held> held_;
  Instant timer_at_ = Instant::Infinite();
};

}  // namespace quorate::groups

#endif  // QUORATE_TESTS_BROKER_GROUPS_WORLD_HOST_H_
