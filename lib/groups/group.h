// File: groups/group.h
//
// One group, as the coordinator sees it: who is a member, and what follows from that for the group's offsets. There are
// two kinds, classic groups (classic_group.h) and those of KIP-848 (consumer_group.h). The committed offsets are the
// coordinator's, the same for both.
//
// A group is a function of its inputs, too: an Event brings the time and the metadata, and takes what there is to log
// and to answer. Each token that Ask brings is answered exactly once, then or by a later event.
//
// One thread at a time.
#ifndef QUORATE_GROUPS_GROUP_H_
#define QUORATE_GROUPS_GROUP_H_

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "groups/coordinator.h"
#include "groups/effects.h"
#include "groups/requests.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"

namespace quorate::groups {

// The bytes that a record takes in a batch, at most.
constexpr size_t RecordBytes(size_t key, size_t value) { return key + value + 32; }

// The surroundings of a group while it handles something.
struct Event {
  const Options& options;
  Random& random;
  const Now now;
  const MetadataImagePtr& image;  // never null
  Effects& out;
  size_t appended_bytes = 0;

  // A single record may take most of a batch. Code that appends more than one looks at `appended_bytes`.
  [[nodiscard]] size_t RecordBytesMax() const { return options.batch_bytes_max - SliceBytes(); }
  [[nodiscard]] bool IsNearlyFull() const { return appended_bytes >= SliceBytes(); }
  [[nodiscard]] size_t SliceBytes() const { return std::min<size_t>(options.batch_bytes_max / 10, 100'000); }

  void Append(std::string key, std::optional<std::string> value) {
    appended_bytes += RecordBytes(key.size(), value.has_value() ? value->size() : 0);
    out.append.push_back({.key = std::move(key), .value = std::move(value)});
  }
  void Answer(uint64_t token, Response response, bool after_log = false) {
    out.answers.push_back({.token = token, .response = std::move(response), .after_log = after_log});
  }
};

// When a group wants OnTime next: the earliest time that one of its parts has asked for.
class Alarm {
 public:
  void WakeAt(Instant when) { due_ = std::min(due_, when); }
  // At the start of OnTime, which then says anew what is next.
  void Forget() { due_ = Instant::Infinite(); }
  [[nodiscard]] Instant due() const { return due_; }

 private:
  Instant due_ = Instant::Infinite();
};

enum class GroupKind : uint8_t { kClassic, kConsumer };

class Group {
 public:
  explicit Group(std::string id) : id_(std::move(id)) {}
  virtual ~Group() = default;
  Group(const Group&) = delete;
  Group& operator=(const Group&) = delete;

  [[nodiscard]] const std::string& id() const { return id_; }
  [[nodiscard]] virtual GroupKind kind() const = 0;

  // ---- Its records in the log, in their order, before Start. Keys of its own kind only (records.h). ----
  virtual absl::Status Replay(absl::string_view key, std::optional<absl::string_view> value) = 0;
  virtual void Start(Event* event) = 0;  // appends nothing

  // ---- Members ----
  // Any request but those about offsets, ListGroups and DeleteGroups: also the other kind's, which are refused as
  // Kafka does.
  virtual void Ask(Event* event, const Caller& caller, uint64_t token, const Request& request) = 0;
  virtual void OnTime(Event* event) = 0;
  // Topics came, went or grew. Appends nothing: what takes records waits for OnTime, in which groups take turns.
  virtual void OnMetadata(Event* /*event*/) {}
  // Call OnTime then; earlier is harmless.
  [[nodiscard]] Instant due() const { return alarm_.due(); }

  // ---- Offsets ----
  // Whether that member may commit now: 0 or Kafka's error, for all partitions. It is a sign of life.
  virtual int16_t CheckCommit(Event* event, const Caller& caller, const wire::OffsetCommitRequest& request) = 0;
  // A commit of an old epoch is refused with 113, but not for partitions that the member has had since then.
  [[nodiscard]] virtual bool HadAlready(const wire::OffsetCommitRequest& /*request*/, const PartitionId& /*id*/) const {
    return false;
  }
  [[nodiscard]] virtual int16_t CheckFetch(const wire::OffsetFetchRequest::Group& request) const = 0;
  // Whether an offset of `topic` may be deleted: 0, 86 when the group reads it, 68 when it has members that may.
  [[nodiscard]] virtual int16_t CheckDelete(absl::string_view topic) const = 0;
  // Since when nobody needs an offset that was committed at `committed_ms`. Nothing: it is in use.
  [[nodiscard]] virtual std::optional<int64_t> UnusedSince(absl::string_view topic, int64_t committed_ms) const = 0;

  // ---- For tools ----
  [[nodiscard]] virtual wire::ListGroupsResponse::ListedGroup List() const = 0;
  // With members a group is neither deleted nor turned into one of the other kind.
  [[nodiscard]] virtual bool has_members() const = 0;
  // With the ids that were given out and haven't joined yet.
  [[nodiscard]] virtual size_t member_count() const = 0;

  // ---- Its end ----
  // Whether the log has records of it, beside offsets.
  [[nodiscard]] virtual bool logged() const = 0;
  // Whether it has to be kept although the log doesn't know it: somebody was given a member id, say.
  [[nodiscard]] virtual bool busy() const = 0;
  // Appends the end of its records. It has no members, and isn't used again.
  virtual void Delete(Event* event) = 0;

 protected:
  Alarm* alarm() { return &alarm_; }

 private:
  const std::string id_;
  Alarm alarm_;
};

// A group without members, of which the log knows nothing. Null: there are no groups of that kind.
std::unique_ptr<Group> MakeGroup(GroupKind kind, std::string id);

}  // namespace quorate::groups

#endif  // QUORATE_GROUPS_GROUP_H_
