// The state machine: it connects the State to quorate's log, timers and snapshots.
#ifndef QUORATE_EXAMPLES_COORDINATION_STORE_H_
#define QUORATE_EXAMPLES_COORDINATION_STORE_H_

#include <cstdint>
#include <memory>
#include <optional>

#include "quorate/quorum_member.h"
#include "quorate/state_machine.h"
#include "state.h"

namespace coordination {

struct Store final : quorate::StateMachine {
  // Makes this the state machine of a member. While that member leads, it trims the feed to `feed_length` changes.
  void Configure(quorate::QuorumMemberOptions& options, uint32_t feed_length);

  absl::Status Apply(absl::Span<const quorate::CommittedRecord> records) override;
  absl::StatusOr<std::optional<quorate::ScheduledRecord>> NextScheduledRecord() override;
  absl::StatusOr<std::unique_ptr<quorate::SnapshotSource>> CaptureSnapshot() override;
  absl::Status LoadSnapshot(quorate::SnapshotRecords& records, quorate::LogPosition position) override;

  State state;  // belongs to the apply thread; other threads copy it in the member's Read
  FeedSignal feed_signal;
};

}  // namespace coordination

#endif  // QUORATE_EXAMPLES_COORDINATION_STORE_H_
