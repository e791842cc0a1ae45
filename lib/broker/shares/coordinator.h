// File: broker/shares/coordinator.h
//
// Stores the state of the share groups of one partition of __share_group_state. A group's name selects that partition,
// so one coordinator has all of a group's state. Like the group coordinator (broker/groups/coordinator.h), it does no
// I/O, and its caller must hold back each response until all earlier records are committed.
//
// The leader of a topic's partition works on a copy of the group's state (broker/shares/window.h). Loading the state
// makes it the *owner*, and only the owner's writes are taken. An operator's reset or deletion ends the ownership too.
//
// Calls must come from one thread at a time.
#ifndef QUORATE_BROKER_SHARES_COORDINATOR_H_
#define QUORATE_BROKER_SHARES_COORDINATOR_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "broker/shares/records.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"
#include "wire/messages/share_state.h"

namespace quorate::shares {

// A request appends one batch at most. The caller repeats a kWrite with the partitions that the response lacks, and a
// kDelete until the response has no partitions.
enum class Operation : int8_t {
  kWrite,     // carries out each partition's Action
  kDescribe,  // returns the summary of all partitions
  kDelete,    // of the request's topics, or of all if it has none
};
enum class Action : int8_t {
  kLoad,   // returns the state, with a new owner
  kStore,  // fails with FENCED_STATE_EPOCH, unless it comes from the owner and is its newest write
  kReset,  // sets the start offset, and forgets the rest
};

// A request's states should take at most this much, unless there is only one.
inline constexpr size_t kWriteBytesMax = 400u << 10;
size_t StateBytes(const wire::ShareState& state);

// Owners and sequences wrap around, so that they never run out.
constexpr int32_t NextNumber(int32_t number) { return static_cast<int32_t>(static_cast<uint32_t>(number) + 1); }

struct Now {
  Instant time;
  int64_t wall_ms = 0;
  int64_t expiry_ms_max = INT64_MAX;
};

struct Record {
  std::string key;
  std::optional<std::string> value;  // nullopt for a tombstone
};

struct Reply {
  uint64_t token = 0;
  wire::ShareGroupStateResponse response;
  // The caller must confirm that this broker still leads the partition, because no record's commit proves it.
  bool needs_leader_check = false;
};

struct Effects {
  std::vector<Record> append;  // one batch
  std::vector<Reply> responses;
  bool bytes_limit_reached = false;
};

struct Caller {
  int16_t version = 0;
};

class Coordinator {
 public:
  // ---- Before Start: call Replay for each record of the log, in order. It fails if it can't decode the record. ----
  absl::Status Replay(absl::string_view key, std::optional<absl::string_view> value);
  // `image` must be at least as new as the election of this broker, because the state of other topics is deleted.
  void Start(Now now, MetadataImagePtr image, Effects* out) { OnMetadata(now, std::move(image), out); }

  // ---- After Start ----
  void Handle(Now now, const Caller& caller, uint64_t token, const wire::ShareGroupStateRequest& request, Effects* out);
  void OnMetadata(Now now, MetadataImagePtr image, Effects* out);
  void OnTime(Now now, Effects* out);
  [[nodiscard]] Instant next_deadline() const { return next_sweep_; }
  // Beyond this state_bytes(), a group gets no state for further partitions.
  void SetStateBytesMax(uint64_t bytes) { state_bytes_max_ = bytes; }
  [[nodiscard]] uint64_t state_bytes() const { return state_bytes_; }

 private:
  using States = std::map<PartitionId, wire::ShareState>;
  using Groups = std::map<std::string, States, std::less<>>;

  [[nodiscard]] const wire::ShareState* Find(const StateKey& key) const;
  [[nodiscard]] int32_t FirstPartitionCount(const StateKey& key) const;
  void Put(const StateKey& key, wire::ShareState state);
  void Erase(const StateKey& key);
  // Returns the partition's part of the response.
  wire::ShareState Write(Now now, const std::string& group, const wire::ShareState& requested, Effects* out);
  void Delete(const wire::ShareGroupStateRequest& request, wire::ShareGroupStateResponse* response, Effects* out);

  MetadataImagePtr image_ = MetadataImage::Empty();
  Groups groups_;
  uint64_t state_bytes_ = 0;
  uint64_t state_bytes_max_ = UINT64_MAX;
  // The sweep deletes the state of deleted topics.
  Instant next_sweep_ = Instant::Infinite();
  std::string sweep_from_;
};

}  // namespace quorate::shares

#endif  // QUORATE_BROKER_SHARES_COORDINATOR_H_
