// File: quorate/sharded_state.h
//
// What an application gives to a topic whose partitions are Raft groups (docs/manual/sharded-state.md).
//
//   class Carts : public quorate::StateMachine {   // or a DiskStateMachine
//    public:
//     absl::Status Apply(absl::Span<const quorate::CommittedRecord> records) override;
//     absl::StatusOr<std::string> Query(absl::string_view question);   // optional
//   };
//   options.topics = {{.name = "carts", .partitions = 64, .replicas = 3,
//                      .state_machines = [](const quorate::ReplicaInfo&) { return std::make_unique<Carts>(); }}};
//
// Each state machine gets one call at a time. Those of different partitions run at the same time.
#ifndef QUORATE_SHARDED_STATE_H_
#define QUORATE_SHARDED_STATE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "quorate/metadata.h"
#include "quorate/query_answer.h"
#include "quorate/state_machine.h"

namespace quorate {

struct ReplicaInfo {
  std::string topic = {};
  PartitionId id = {};
  NodeId node = kNoNode;  // this instance
  // For the state machine's files. It exists, survives restarts, and is deleted with the replica.
  std::string directory = {};
  int32_t partitions = 0;  // of the topic
};

// Returns a key that PartitionOfKey maps to `partition`, so that a call or a message can name a partition. The result
// is empty unless `partition` is from 0 to `partitions` - 1. It takes about `partitions` hashes.
[[nodiscard]] std::string KeyOfPartition(int32_t partition, int32_t partitions);

// What a factory returns. A std::unique_ptr to the application's own class converts to it, and that class's public
// method Query then answers the queries. A pointer to a base class without the method gives a replica without queries.
// Query returns a StatusOr<std::string>, or a StatusOr<QueryAnswer> if some answers are computed beside Apply.
struct ReplicaMachine {
  ReplicaMachine() = default;
  template <typename Machine>
  ReplicaMachine(std::unique_ptr<Machine> made) {  // NOLINT(google-explicit-constructor)
    // The first test makes a Query with the wrong parameters a compile error. The second finds an overloaded one.
    constexpr bool kNamesQuery = requires { &Machine::Query; };
    constexpr bool kTakesQuestion = requires { made->Query(absl::string_view()); };
    if constexpr (kNamesQuery || kTakesQuestion) {
      auto ask = [target = made.get()](absl::string_view question) { return target->Query(question); };
      if constexpr (std::is_assignable_v<decltype(query)&, decltype(ask)>) {
        query = ask;
      } else {
        deferrable_query = ask;
      }
    }
    machine = std::move(made);
  }

  std::unique_ptr<StateMachine> machine;
  // Runs between two calls of Apply, and must not change the state. An error or an exception fails only that query.
  std::function<absl::StatusOr<std::string>(absl::string_view question)> query;
  // Likewise, and may return a function (quorate/query_answer.h). Set at most one of the two.
  std::function<absl::StatusOr<QueryAnswer>(absl::string_view question)> deferrable_query;
};

// Called whenever this instance opens a replica, perhaps before ClusterMember::Open returns. It must be thread-safe.
// After an error, an exception or a null pointer, the instance reports a problem and tries again.
// The instance destroys a state machine when its replica moves away or fails, so keep no pointer to it.
using ReplicaFactory = std::function<absl::StatusOr<ReplicaMachine>(const ReplicaInfo& replica)>;

}  // namespace quorate

#endif  // QUORATE_SHARDED_STATE_H_
