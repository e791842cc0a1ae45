// File: quorum/log/log_driver.h
//
// Performs the Raft core's I/O on the log and on the stored election state, and reports each result back to the core. A
// failed write halts the node.
//
// All calls must run on the engine's strand (its serial executor).
#ifndef QUORATE_QUORUM_LOG_LOG_DRIVER_H_
#define QUORATE_QUORUM_LOG_LOG_DRIVER_H_

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "quorum/context/engine_context.h"

namespace quorate::quorum {

class LogDriver {
 public:
  // `on_start_moved` runs once the log durably begins at a later position. Snapshots that end before it are then
  // obsolete.
  LogDriver(EngineContext& context, absl::AnyInvocable<void(LogPosition)> on_start_moved)
      : context_(context), on_start_moved_(std::move(on_start_moved)) {}

  void Store(raft::Effects& effects);
  void ReadForFollowers(const raft::Effects& effects);
  void TrimLog(LogPosition start);
  [[nodiscard]] int appends_in_flight() const { return appends_in_flight_; }
  // Whether more appends may queue for the disk. They stay in memory until they are durable.
  [[nodiscard]] bool HasRoom() const {
    return appends_in_flight_ < kAppendsInFlightMax && bytes_in_flight_ < context_.options.pending_bytes_max &&
           bytes_in_flight_ < context_.disk_room.UnwrittenBytesMax();
  }
  [[nodiscard]] uint64_t logged_bytes() const { return logged_bytes_; }
  [[nodiscard]] uint64_t bytes_in_flight() const { return bytes_in_flight_; }

 private:
  static constexpr int kAppendsInFlightMax = 4096;

  void ReadForFollower(const raft::ReadLog& read, Tenancy::Turn turn);
  void PerformLogOperations(std::vector<raft::LogOperation> operations, uint64_t generation);
  void ResetLog(LogPosition start, uint64_t generation);
  void AppendToLog(std::vector<Batch> batches, uint64_t generation);

  EngineContext& context_;
  absl::AnyInvocable<void(LogPosition)> on_start_moved_;

  uint64_t logged_bytes_ = 0;  // of all appends so far
  int appends_in_flight_ = 0;  // the number of appends that aren't durable yet
  size_t bytes_in_flight_ = 0;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_LOG_LOG_DRIVER_H_
