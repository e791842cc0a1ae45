// File: broker/share_delivery/share_partition.h
//
// One share group's state in one partition that this broker leads, for one leader epoch. It connects the window of
// records (broker/shares/window.h) to the log and to the share coordinator:
//
//   loading: the coordinator returns the stored state, and makes this object its owner
//   → locating: the log says which of that state is valid, or where a new group begins
//   → ready: records are read and reserved, and changes are stored
//   → failed: for good; the caller makes a new object if it still leads the partition
//
// Everything runs on the strand of the group's ShareDelivery, which `enter` leads to.
#ifndef QUORATE_BROKER_SHARE_DELIVERY_SHARE_PARTITION_H_
#define QUORATE_BROKER_SHARE_DELIVERY_SHARE_PARTITION_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/serve/fetch_partition.h"
#include "broker/shares/window.h"
#include "config/group_settings.h"
#include "wire/messages/share_state.h"

namespace quorate::broker {

class SharePartition final : public FetchPartition::Owner, public std::enable_shared_from_this<SharePartition> {
 public:
  struct Reserved {
    std::vector<BufferSlice> records;
    std::vector<wire::AcquiredRecords> ranges;
    bool is_full = false;  // the partition has more records than were reserved
  };
  using OnReserved = absl::AnyInvocable<void(Reserved) &&>;

  SharePartition(std::shared_ptr<BrokerContext> context, std::shared_ptr<PartitionTable> table,
                 std::function<void(Task)> enter, PartitionId id, int32_t leader_epoch);

  void Configure(const config::GroupSettings& settings);
  // Null until the partition is ready, and after it has failed.
  [[nodiscard]] shares::Window* window() { return window_.has_value() ? &*window_ : nullptr; }
  [[nodiscard]] int32_t leader_epoch() const { return leader_epoch_; }
  [[nodiscard]] wire::ErrorCode failure() const { return failure_; }
  void Fail(wire::ErrorCode error);

  // ---- Records ----
  // Whether a read may find records to deliver.
  [[nodiscard]] bool CanRead();
  // A full window reads nothing, so no read would tell it that its records were deleted.
  void WatchLogStartIfFull();
  [[nodiscard]] bool is_reading() const { return on_reserved_ != nullptr; }
  // The error of the latest read. The records' locks survive it, and the read is repeated at retry_at().
  [[nodiscard]] wire::ErrorCode read_error() const { return read_error_; }
  [[nodiscard]] Instant retry_at() const { return retry_at_; }
  // Call it only if CanRead. `done` runs once, later, on the strand.
  void Reserve(shares::Holder holder, shares::Demand demand, FetchPartition::Budget budget, OnReserved done);

  // ---- The coordinator ----
  // Asks for a write that begins after this call, and returns a ticket for HasStored. Even an unchanged state is
  // written, because that proves that no other leader has taken it over.
  uint64_t RequestWrite() { return requested_ = sent_ + 1; }
  [[nodiscard]] bool HasStored(uint64_t ticket) const { return stored_ >= ticket; }
  [[nodiscard]] bool needs_write() const;
  // Returns this partition's part of the next request.
  wire::ShareState BeginWrite(Random* random);
  void OnWritten(const wire::ShareState& result);

 private:
  enum class Stage : uint8_t { kLoading, kLocating, kReady, kFailed };
  struct LogFacts {
    wire::ErrorCode error = wire::kNone;
    Offset start = {};
    Offset end = {};
    Offset epoch_end = {};  // of the epoch that was asked for
  };

  struct StartWatch {
    std::shared_ptr<Partition> partition;
    uint64_t token = 0;  // on the partition's strand
  };

  // Returns a callback for any thread, which calls `step` on the strand unless the partition has failed.
  template <typename F>
  auto OnStrand(F step);
  void InspectLog(int32_t epoch, absl::AnyInvocable<void(LogFacts) &&> done);
  void FindStart(int64_t timestamp);
  void Begin(const wire::ShareState& state, int64_t valid_end);
  void OnRead(const std::vector<shares::Extent>& extents);
  void OnReadError(wire::ErrorCode error);

  // ---- FetchPartition::Owner ----
  [[nodiscard]] const BrokerContext& context() const override { return *context_; }
  [[nodiscard]] const FetchParams& params() const override { return params_; }
  void OnEntryRead() override;
  void OnEntryWakes(const std::shared_ptr<FetchPartition>& entry) override;

  const std::shared_ptr<BrokerContext> context_;
  const std::shared_ptr<PartitionTable> table_;
  const std::function<void(Task)> enter_;
  const PartitionId id_;
  const int32_t leader_epoch_;
  config::GroupSettings settings_;
  Stage stage_ = Stage::kLoading;
  wire::ErrorCode failure_ = wire::kNone;
  std::optional<shares::Window> window_;
  std::shared_ptr<StartWatch> start_watch_;  // null unless it is under way

  // ---- The current read ----
  const std::shared_ptr<FetchPartition> entry_;
  FetchParams params_;
  shares::Holder holder_ = 0;
  shares::Demand demand_;
  int64_t from_ = 0;
  OnReserved on_reserved_;
  int64_t dry_from_ = INT64_MAX;  // the log has nothing from here on, and entry_ waits for more
  uint64_t record_bytes_ = 256;   // an estimate, so that a read returns little more than is wanted
  wire::ErrorCode read_error_ = wire::kNone;
  Instant retry_at_;

  // ---- Writes, which are numbered from 1 ----
  int32_t owner_ = 0;
  uint64_t requested_ = 0;
  uint64_t sent_ = 0;
  uint64_t stored_ = 0;
  uint64_t sent_version_ = 0;  // of the window
  uint64_t stored_version_ = 0;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_SHARE_DELIVERY_SHARE_PARTITION_H_
