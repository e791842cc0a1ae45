// File: quorate/test_quorum.h
//
// Runs a real quorum inside a test. Its QuorumMembers run in this process, on free loopback ports and in temporary
// folders.
//
//   auto quorum = quorate::TestQuorum::Create(3, [](int /*id*/, quorate::QuorumMemberOptions& options) {
//     auto counter = std::make_shared<Counter>();   // a new one at each start, as in a new process
//     options.state_machine = counter.get();
//     return counter;
//   }).value();
//   quorum->member(1)->Write("+1");
//   const int leader = quorum->leader().value();
//   quorum->Kill(leader);
//   quorum->Start(leader);
//
// The files aren't synced, so data survives Kill, but not a crash of the machine. The destructor deletes them.
//
// Link quorate::member. All methods are thread-safe, but don't call them from a member's callbacks or `while_leading`.
#ifndef QUORATE_TEST_QUORUM_H_
#define QUORATE_TEST_QUORUM_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/quorum_member.h"
#include "quorate/types.h"

namespace quorate {

struct TestQuorumOptions {
  absl::Duration start_timeout = absl::Seconds(30);  // the time limit of each call that waits
};

class TestQuorum {
 public:
  // Runs before each start of member `id`. It makes a new state machine, points `options` to it, and returns its owner.
  // The quorum releases that object after the member has ended. A member replays its log at each start, so a start with
  // the object of an earlier one is refused.
  //
  // It may change all options but `id` and `members`. `storage.path` is a folder that survives Kill, and that WipeDisk
  // deletes. To keep a database there, change `storage.path` to a subfolder, and give the database another.
  using Configure = std::function<std::shared_ptr<void>(int id, QuorumMemberOptions& options)>;

  // Starts the members 1 to `members`, at most 15, as QuorumMember::OpenTcp does. Returns when all are in sync.
  static absl::StatusOr<std::unique_ptr<TestQuorum>> Create(int members, Configure configure,
                                                            TestQuorumOptions options = {});
  // The same with QuorumMember::Open, for the options `attach` and `use_grpc`. Link quorate::service.
  static absl::StatusOr<std::unique_ptr<TestQuorum>> CreateWithGrpc(int members, Configure configure,
                                                                    TestQuorumOptions options = {});
  virtual ~TestQuorum() = default;

  // Null while the member is down, and for an unknown id. Kill, Stop and WipeDisk invalidate the pointer.
  [[nodiscard]] virtual QuorumMember* member(int id) = 0;
  // Likewise, what Configure returned for this start, which must have been a std::shared_ptr<T>. Look at it inside of
  // the member's Read.
  template <typename T>
  [[nodiscard]] T* state_machine(int id) {
    return static_cast<T*>(ConfiguredObject(id));
  }
  // Waits until a member that isn't isolated leads and can serve a read, and returns its id.
  virtual absl::StatusOr<int> leader() = 0;
  // The members' addresses in the order of their ids, as for ProposalClientOptions::servers. The ports stay reserved
  // while a member is down.
  [[nodiscard]] virtual std::vector<Endpoint> servers() const = 0;

  // Simulates a crash of the member's process: its port closes, and it hands nothing over. Unlike in a real crash, its
  // pending calls complete with errors. No-op while the member is down.
  virtual void Kill(int id) = 0;
  // Shuts the member down gracefully: a leader hands over first. No-op while the member is down.
  virtual absl::Status Stop(int id) = 0;
  // Kills the member and deletes its data. After Start, it copies the state from the others. The call is refused unless
  // a majority of the members keep their disks. A sole member is an exception, and restarts empty.
  virtual absl::Status WipeDisk(int id) = 0;
  // Restarts the member with its old port and data. Returns when the running members are ready. If they aren't a
  // majority yet, it returns at once, so that you can restart a killed quorum one member at a time.
  virtual absl::Status Start(int id) = 0;

  // Drops all messages between a running member and the others, until Reconnect or the member's end. The connections
  // stay open, so the others notice only after their failure-detection timeout. Clients still reach the member.
  virtual absl::Status Isolate(int id) = 0;
  virtual absl::Status Reconnect(int id) = 0;

  // Waits until each member that runs and isn't isolated is ready, and has applied all writes that have completed.
  virtual absl::Status WaitUntilInSync() = 0;

 private:
  virtual void* ConfiguredObject(int id) = 0;
};

}  // namespace quorate

#endif  // QUORATE_TEST_QUORUM_H_
