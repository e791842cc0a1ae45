// The group members in the simulation of world.h. Like Kafka's consumers, each has one request in flight at a time.
#ifndef QUORATE_TESTS_BROKER_GROUPS_WORLD_MEMBERS_H_
#define QUORATE_TESTS_BROKER_GROUPS_WORLD_MEMBERS_H_

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "broker/groups/stage.h"
#include "broker/groups/world_host.h"

namespace quorate::groups {

class WorldMembers {
 public:
  WorldMembers(Stage& stage, WorldHost& host) : stage_(stage), host_(host) {
    for (int i = 0; i < stage.options.members; ++i) {
      Member& member = members_.emplace_back();
      if (i < stage.options.static_members) member.instance = absl::StrCat("i", i);
    }
  }

  void StartMember(int number);
  void CrashMember(int number);
  void StopMember(int number);     // sends LeaveGroup
  void SuspendMember(int number);  // pauses the member for 5 to 25 s, which may outlast its session
  void AskForStrayId();            // requests a member id, and never joins with that id
  void DeleteOffset();
  [[nodiscard]] bool Settled() const;
  [[nodiscard]] std::string Describe() const;
  [[nodiscard]] bool alive(int member) const { return members_[static_cast<size_t>(member)].alive; }

 private:
  struct Member {
    bool alive = false;
    int life = 0;
    std::optional<std::string> instance;
    std::string id;
    int32_t generation = -1;
    bool working = false;
    OffsetByPartition positions;  // the member's position in each assigned partition
    absl::Duration suspended_for;
  };

  Member& member(int number) { return members_[static_cast<size_t>(number)]; }
  void Join(int number);
  void JoinLater(int number, int16_t error);
  void OnJoined(int number, const wire::JoinGroupResponse& answer);
  void OnSynced(int number, const wire::SyncGroupResponse& answer);
  void OnFetched(int number, const wire::OffsetFetchResponse& answer);
  void Work(int number);
  void Commit(int number, const std::function<void(int16_t)>& done);
  // Sends a request. `done` is skipped if the member has crashed or abandoned the request in the meantime.
  void Ask(int number, Request request, int16_t version, std::function<void(const Response&)> done);

  Stage& stage_;
  WorldHost& host_;

  std::vector<Member> members_;
};

}  // namespace quorate::groups

#endif  // QUORATE_TESTS_BROKER_GROUPS_WORLD_MEMBERS_H_
