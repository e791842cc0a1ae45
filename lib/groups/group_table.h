// File: groups/group_table.h
//
// The groups of a coordinator. Routes requests to them, schedules their timers, and removes those that are no longer
// needed.
//
// A group stays in the table while it has members, issued member ids, records in the log, or offsets. A request about
// any other group is handled by a temporary empty one.
//
// Long work is done in slices: each event appends at most one batch, and the rest follows soon.
//
// One thread at a time.
#ifndef QUORATE_GROUPS_GROUP_TABLE_H_
#define QUORATE_GROUPS_GROUP_TABLE_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "groups/committed_offsets.h"
#include "groups/coordinator.h"
#include "groups/group.h"
#include "groups/records.h"

namespace quorate::groups {

class GroupTable final : public Coordinator {
 public:
  GroupTable(const Options& options, Random* random) : options_(options), random_(*random) {}

  absl::Status Replay(absl::string_view key, std::optional<absl::string_view> value) override;
  void Start(Now now, MetadataImagePtr image, Effects* out) override;
  void Ask(Now now, const Caller& caller, uint64_t token, Request request, Effects* out) override;
  void OnTime(Now now, Effects* out) override;
  [[nodiscard]] Instant next_deadline() const override;
  void OnMetadata(Now now, MetadataImagePtr image, Effects* out) override;
  void SetBatchBytesMax(size_t bytes) override { options_.batch_bytes_max = bytes; }

 private:
  struct Entry {
    Entry(const std::string& id, TopicIds* known);
    std::unique_ptr<Group> group;
    CommittedOffsets offsets;
    Instant wake = Instant::Infinite();  // its key in wakes_
    std::vector<uint64_t> deletions;     // tokens of DeleteGroups requests that wait for it
    size_t counted_members = 0;          // its share of the table's totals
    size_t counted_offsets = 0;
    [[nodiscard]] bool IsNeeded() const;
  };
  using Entries = std::map<std::string, Entry, std::less<>>;

  Event Begin(Now now, Effects* out) { return {options_, random_, now, image_, *out}; }
  Entries::iterator Enter(const std::string& id);
  // Call last after each event of a group. Removes the group if it is no longer needed, or schedules its timer, at
  // least `pause` from now. Returns the next entry.
  Entries::iterator Settle(Now now, Entries::iterator entry, absl::Duration backoff = absl::ZeroDuration());

  absl::Status ReplayOffset(absl::string_view key, std::optional<absl::string_view> value);
  absl::Status ReplayGroup(GroupKind kind, const std::string& id, absl::string_view key,
                           std::optional<absl::string_view> value);

  // The refusal of a request that would add a group or a member beyond the limits. `known`: null for a new group.
  std::optional<Response> CheckLimits(Event* event, const Caller& caller, const Request& request,
                                      const Entry* known) const;
  void Handle(Event* event, const Caller& caller, uint64_t token, const Request& request, Entry* entry);
  void FitKind(Event* event, const Request& request, Entry* entry);
  void List(Event* event, uint64_t token, const wire::ListGroupsRequest& request);

  void Delete(Event* event, Entry* entry);
  void Sweep(Event* event);

  Options options_;
  Random& random_;
  MetadataImagePtr image_ = MetadataImage::Empty();
  bool started_ = false;

  TopicIds topics_;
  Entries entries_;
  size_t total_members_ = 0;  // as of each entry's last Settle
  size_t total_offsets_ = 0;
  std::set<std::pair<Instant, absl::string_view>> wakes_;  // the names point into entries_

  Instant next_sweep_ = Instant::Infinite();
  std::string sweep_from_;
};

}  // namespace quorate::groups

#endif  // QUORATE_GROUPS_GROUP_TABLE_H_
