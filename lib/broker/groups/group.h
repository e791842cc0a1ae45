// File: broker/groups/group.h
//
// The coordinator's interface to one group. A group manages its members, and decides who may commit, fetch or delete
// its offsets. There are classic groups (classic_group.h), KIP-848 groups (consumer_group.h) and share groups
// (share_group.h). The coordinator itself stores the committed offsets.
//
// Like the coordinator, a group is a pure state machine. Each call gets an Event, which supplies the time and the
// metadata, and collects the records and responses that the group produces. A token identifies each request that is
// passed to Handle. Each request gets exactly one response, either at once or during a later event.
//
// Calls must come from one thread at a time.
#ifndef QUORATE_BROKER_GROUPS_GROUP_H_
#define QUORATE_BROKER_GROUPS_GROUP_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "broker/groups/coordinator.h"
#include "broker/groups/requests.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"
#include "wire/errors.h"

namespace quorate::groups {

// An upper bound on the size of a record in a batch, given the sizes of its key and value.
constexpr size_t RecordBytes(size_t key, size_t value) { return key + value + 32; }

// Estimates of the memory that an item takes beyond its texts: its struct, its nodes in maps, and the heap's headers.
inline constexpr size_t kGroupOverheadBytes = 1024;
inline constexpr size_t kMemberOverheadBytes = 640;
inline constexpr size_t kOffsetOverheadBytes = 192;
inline constexpr size_t kNameOverheadBytes = 128;  // a subscribed topic, a protocol or a reserved member id
inline constexpr size_t kPartitionOverheadBytes = 64;

// The inputs and outputs of a group during one event.
struct Event {
  const Options& options;
  Random& random;
  const Now now;
  const MetadataImagePtr& image;  // never null
  Effects& out;
  size_t appended_bytes = 0;

  // All records of one event go into one batch of at most Options::batch_bytes_max. Append doesn't enforce that limit,
  // so code that appends several records must check `appended_bytes` or IsNearlyFull() itself.
  //
  // IsNearlyFull() becomes true once SliceBytes() have been appended. Until then, the batch still has space for a
  // record of the largest allowed size, RecordBytesMax().
  [[nodiscard]] size_t RecordBytesMax() const { return options.batch_bytes_max - SliceBytes(); }
  [[nodiscard]] bool IsNearlyFull() const { return appended_bytes >= SliceBytes(); }
  [[nodiscard]] size_t SliceBytes() const { return std::min<size_t>(options.batch_bytes_max / 10, 100'000); }

  [[nodiscard]] config::GroupSettings SettingsOf(const std::string& group) const {
    return config::ResolveGroup(options.defaults, image->GroupConfigs(group));
  }

  void Append(std::string key, std::optional<std::string> value) {
    appended_bytes += RecordBytes(key.size(), value.has_value() ? value->size() : 0);
    out.append.push_back({.key = std::move(key), .value = std::move(value)});
  }
  // If `after_log` is set, the response is sent only after all records appended so far are committed.
  void Respond(uint64_t token, Response response, bool after_log = false) {
    out.responses.push_back({.token = token, .response = std::move(response), .after_log = after_log});
  }
};

// Holds the time of a group's next OnTime call, which is the earliest time passed to WakeAt.
class Alarm {
 public:
  void WakeAt(Instant when) { due_ = std::min(due_, when); }
  // Clears the alarm. OnTime calls this first, and then calls WakeAt for each deadline that is still pending.
  void Forget() { due_ = Instant::Infinite(); }
  [[nodiscard]] Instant due() const { return due_; }

 private:
  Instant due_ = Instant::Infinite();
};

enum class GroupKind : uint8_t { kClassic, kConsumer, kShare };

class Group {
 public:
  explicit Group(std::string id) : id_(std::move(id)) {}
  virtual ~Group() = default;
  Group(const Group&) = delete;
  Group& operator=(const Group&) = delete;

  [[nodiscard]] const std::string& id() const { return id_; }
  [[nodiscard]] virtual GroupKind kind() const = 0;

  // ---- Loading: Replay gets the group's records in log order, but only the record types of this GroupKind. ----
  virtual absl::Status Replay(absl::string_view key, std::optional<absl::string_view> value) = 0;
  virtual void Start(Event* event) = 0;  // appends nothing

  // ---- Members ----
  // Handles every request except offset requests, ListGroups and DeleteGroups. A request that doesn't apply to this
  // GroupKind is refused as in Kafka.
  virtual void Handle(Event* event, const Caller& caller, uint64_t token, const Request& request) = 0;
  virtual void OnTime(Event* event) = 0;
  // Whether OnTime would drop a member, or a reserved member id, because its broker is gone (hosted_members.h).
  [[nodiscard]] virtual bool HasOrphans(const MetadataImage& /*image*/) const { return false; }
  void WakeForOrphans(const Event& event) {
    if (HasOrphans(*event.image)) alarm_.WakeAt(event.now.time);
  }
  // The time at which to call OnTime. An earlier call is harmless.
  [[nodiscard]] Instant due() const { return alarm_.due(); }

  // ---- Offsets ----
  // Checks whether the member may commit now. The returned error code applies to all partitions of the request. A
  // commit may also extend the member's session.
  virtual wire::ErrorCode CheckCommit(Event* event, const Caller& caller, const wire::OffsetCommitRequest& request) = 0;
  // Called for a commit with an old member epoch. Returns whether the member has owned the partition ever since that
  // epoch. If so, the commit is accepted. Otherwise it fails with STALE_MEMBER_EPOCH.
  [[nodiscard]] virtual bool HasOwnedSinceEpoch(const wire::OffsetCommitRequest& /*request*/,
                                                const PartitionId& /*id*/) const {
    return false;
  }
  // Called for a commit that may name a position from before the lossy election at this offset of the metadata log.
  // A member that has read the committed offsets earlier is fenced until it rejoins, and the result is true. Members of
  // the newer protocol check leader epochs themselves.
  virtual bool FenceIfOlderThan(const std::string& /*member_id*/, Offset /*election*/) { return false; }
  [[nodiscard]] virtual wire::ErrorCode CheckFetch(const wire::OffsetFetchRequest::Group& request) const = 0;
  // Returns NONE if an offset of `topic` may be deleted. Returns GROUP_SUBSCRIBED_TO_TOPIC if a member may be reading
  // the topic. Returns NON_EMPTY_GROUP if the group has members that aren't consumers.
  [[nodiscard]] virtual wire::ErrorCode CheckDelete(absl::string_view topic) const = 0;
  // Returns the wall-clock time at which an offset of `topic` became unused. The offset's retention period starts at
  // that time. `committed_ms` is the offset's commit time. Returns nullopt if the offset is still in use.
  [[nodiscard]] virtual std::optional<int64_t> UnusedSince(absl::string_view topic, int64_t committed_ms) const = 0;

  // ---- For tools ----
  [[nodiscard]] virtual wire::ListGroupsResponse::ListedGroup List() const = 0;
  // The coordinator doesn't delete a group that has members.
  [[nodiscard]] virtual bool has_members() const = 0;
  [[nodiscard]] virtual bool HasMember(const std::string& member_id) const = 0;
  // Whether a static member has this instance id.
  [[nodiscard]] virtual bool HasInstance(const std::optional<std::string>& instance_id) const = 0;
  // The number of members, plus the clients that have received a member id but haven't joined yet.
  [[nodiscard]] virtual size_t member_count() const = 0;
  // An estimate of the members' memory, with their subscriptions and assignments. The call takes constant time.
  [[nodiscard]] virtual size_t member_bytes() const = 0;

  // ---- Deletion ----
  // Whether the log has any records of the group, not counting committed offsets.
  [[nodiscard]] virtual bool logged() const = 0;
  // Whether the group must be kept even without records in the log, for example because it has issued a member id.
  [[nodiscard]] virtual bool busy() const = 0;
  // Appends tombstones for the group's records. The group must have no members.
  virtual void Delete(Event* event) = 0;

 protected:
  Alarm* alarm() { return &alarm_; }

 private:
  const std::string id_;
  Alarm alarm_;
};

// Creates a group without members or records.
std::unique_ptr<Group> MakeGroup(GroupKind kind, std::string id);

// The static members of a group (KIP-345). When a static member's client restarts, it keeps its instance id but gets a
// new member id. Requests with the old member id are then fenced.
// Only one thread at a time may use each object.
class StaticMembers {
 public:
  using InstanceId = std::optional<std::string>;  // nullopt for a dynamic member, which this class ignores

  void Set(const InstanceId& instance_id, const std::string& member_id) {
    if (instance_id.has_value()) member_ids_[*instance_id] = member_id;
  }
  void Erase(const InstanceId& instance_id) {
    if (instance_id.has_value()) member_ids_.erase(*instance_id);
  }
  // Returns null if no member has that instance id.
  [[nodiscard]] const std::string* MemberOf(const InstanceId& instance_id) const {
    const auto found = instance_id.has_value() ? member_ids_.find(*instance_id) : member_ids_.end();
    return found == member_ids_.end() ? nullptr : &found->second;
  }
  // Returns the id of the member that a LeaveGroup removes. Admin tools send an empty `member_id`, and identify the
  // member by its instance id.
  [[nodiscard]] std::string Leaving(const std::string& member_id, const InstanceId& instance_id) const {
    const std::string* const owner = MemberOf(instance_id);
    return member_id.empty() && owner != nullptr ? *owner : member_id;
  }
  // Checks that `instance_id` belongs to `member_id`. Returns NONE if it does, or if the member is dynamic.
  [[nodiscard]] wire::ErrorCode Check(const std::string& member_id, const InstanceId& instance_id) const {
    if (!instance_id.has_value()) return wire::kNone;
    const std::string* const owner = MemberOf(instance_id);
    if (owner == nullptr) return wire::kUnknownMemberId;
    return *owner == member_id ? wire::kNone : wire::kFencedInstanceId;
  }

 private:
  std::map<std::string, std::string> member_ids_;
};

}  // namespace quorate::groups

#endif  // QUORATE_BROKER_GROUPS_GROUP_H_
