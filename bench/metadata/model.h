// Runs a controller and a follower without Raft between them. The follower replays the controller's log. A "turn" is
// the work that a real node would do in one task on its serial executor. Turns are measured in this thread's CPU time,
// so that other load on the machine doesn't affect the result.
#ifndef QUORATE_BENCH_METADATA_MODEL_H_
#define QUORATE_BENCH_METADATA_MODEL_H_

#include <deque>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "base/xoshiro.h"
#include "controller/controller.h"
#include "metadata/records.h"
#include "quorate/metadata.h"

namespace quorate::bench {

struct Cost {
  size_t turns = 0;
  absl::Duration longest;
  absl::Duration all;
};
// The cost of one event.
struct EventCost {
  size_t records = 0;
  Cost controller;
  Cost follower;
  // The controller's CPU time until all of a dead broker's partitions have new leaders. Zero if no broker died.
  absl::Duration led;
};

// Measures the CPU time of a scope, and adds it to a Cost.
class Turn {
 public:
  explicit Turn(Cost& cost);
  ~Turn();
  Turn(const Turn&) = delete;
  Turn& operator=(const Turn&) = delete;

 private:
  Cost& cost_;
  const absl::Duration begin_;
};

// A contiguous part of the log. Its buffers are reserved in advance, so that the measured time includes no
// reallocation.
struct Chunk {
  std::string bytes;
  std::vector<size_t> sizes;  // the size of each record
};

class Model {
 public:
  Model();

  // Runs a request by calling `decide(controller, context)` once per turn, until the controller has handled the whole
  // request. `decide` returns a StatusOr<Decision<Response>>.
  template <typename Decide>
  auto Take(Decide decide) -> absl::StatusOr<
      decltype(decide(std::declval<controller::Controller&>(), controller::RequestContext())->response)> {
    std::decay_t<decltype(decide(controller_, Context())->response)> response;
    for (controller::RequestContext context = Context();; context = Context(context.from)) {
      const Turn turn(cost_.controller);
      auto decision = decide(controller_, context);
      if (!decision.ok()) return decision.status();
      if (absl::Status carried = Carry(decision->records, decision->number); !carried.ok()) return carried;
      controller::Join(std::move(response), &decision->response);
      response = std::move(decision->response);
      if (!decision->next.has_value()) return response;
      context.from = *decision->next;
    }
  }
  // Starts watching the failover of `broker`. Once the broker leads no partition, Tick sets EventCost::led.
  void WatchLeaderships(NodeId broker) { watched_ = broker; }
  // Runs the controller's scheduled tasks that are due, one turn at a time.
  absl::Status Tick();
  // Makes the follower apply the records that were logged since the last call.
  absl::Status Follow();

  void Pass(absl::Duration time) { now_ = now_ + time; }
  [[nodiscard]] const MetadataImagePtr& image() const { return controller_.uncommitted(); }
  [[nodiscard]] Offset end() const { return end_; }
  // Returns the cost since the last call.
  EventCost TakeCost() { return std::exchange(cost_, {}); }

 private:
  [[nodiscard]] controller::RequestContext Context(size_t from = 0) const {
    return {now_, end_, absl::UnixEpoch(), from};
  }
  absl::Status Carry(const std::vector<metadata::Record>& records, uint64_t number);

  Xoshiro random_{7};
  controller::Controller controller_;
  Instant now_ = Instant::FromNanos(1'000'000'000);
  Offset end_;
  MetadataImagePtr follower_ = MetadataImage::Empty();
  std::deque<Chunk> log_;  // the records that the follower hasn't applied
  NodeId watched_ = kNoNode;
  EventCost cost_;
};

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_METADATA_MODEL_H_
