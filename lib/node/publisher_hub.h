// File: node/publisher_hub.h
//
// Hands images and leadership to the host, on the apply thread, and never makes the quorum wait for it: between the
// strand and the host lies room for exactly one image, the newest, with the delta from the one that was handed
// over last (fault F-H02). A host that hangs costs its own news, nothing else.
//
// Order: publishers get images in log order; leadership comes after the images that were published before it.
//
// Publishers are shown nothing before Open: right after a start what a node knows is of the past, and whoever was shown
// more by the process before would be led back (I-23).
//
// An exception that leaves a host's function stops the node (F-H01): a publisher that missed an image
// half-way can't be trusted with the next one, and nobody else can repair its state.
//
// Threads: Publish and SetLeadership from the strand; everything else from any thread. Publishers and watchers run on
// `apply` only, without a lock held.
#ifndef QUORATE_NODE_PUBLISHER_HUB_H_
#define QUORATE_NODE_PUBLISHER_HUB_H_

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "quorate/environment.h"
#include "quorate/health.h"
#include "quorate/metadata.h"
#include "quorate/state_machine.h"
#include "quorate/system.h"
#include "quorum/state/application_code.h"
#include "quorum/watchers.h"

namespace quorate::node {

class PublisherHub {
 public:
  // `apply` is serial; it is destroyed, and with it the last task that refers to the hub, before the hub.
  // `on_exception` is called where a host's function threw.
  PublisherHub(Executor* apply, absl::AnyInvocable<void(absl::Status) const> on_exception, Clock* clock = SystemClock())
      : apply_(apply), clock_(clock), on_exception_(std::move(on_exception)) {}

  uint64_t Add(std::shared_ptr<MetadataPublisher> publisher);
  // After it returned the publisher isn't running (unless called from it) and never runs again.
  void Remove(uint64_t id);

  // This node knows by now all that was committed before it came back. So does one that leads.
  void Open();
  // Publishers never see an image that is `withheld`. They get its changes with the next image.
  void Publish(MetadataImagePtr image, MetadataDelta delta, bool withheld = false);
  void SetLeadership(const Leadership& leadership);

  uint64_t Watch(quorum::LeadershipWatchers::Watcher watcher);
  void Unwatch(uint64_t id) { watchers_.Remove(id); }
  // The newest, which watchers may not have been told yet.
  [[nodiscard]] Leadership leadership() const;

  // Runs any other code of the host, here. `what` it is, if it throws: "a call's completion".
  void CallHost(absl::string_view what, absl::FunctionRef<void()> call);
  // The same, but an exception is returned as an error, and halts nothing.
  absl::Status TryHost(absl::string_view what, absl::FunctionRef<void()> call);
  // Names the call of CallHost that has run for too long, if there is one.
  [[nodiscard]] std::vector<HealthProblem> Problems() const;
  // Whether the calling thread is inside of the host's code.
  [[nodiscard]] bool IsCalling() const { return host_.RunsHere(); }

  // Nothing is handed over any more.
  void Stop();
  // And none of the host's code runs, but the caller's.
  void StopAndWait();

 private:
  struct Entry {
    std::shared_ptr<MetadataPublisher> publisher;
    bool is_new = true;  // has to be shown everything first
  };

  struct HostCall {
    absl::string_view what;
    Instant began;
  };

  void Schedule();
  void Deliver();
  void Show(uint64_t id, const std::shared_ptr<Entry>& entry, const MetadataImagePtr& image,
            const MetadataDelta& delta);
  [[nodiscard]] bool stopped() const;

  Executor* const apply_;
  Clock* const clock_;
  const absl::AnyInvocable<void(absl::Status) const> on_exception_;
  quorum::HostCode host_;
  quorum::LeadershipWatchers watchers_;

  mutable std::mutex mutex_;  // guards all below
  std::condition_variable finished_;
  std::vector<const HostCall*> calls_;  // that run, oldest first
  bool scheduled_ = false;
  bool withheld_ = false;
  bool open_ = false;
  bool stopped_ = false;
  MetadataImagePtr newest_ = MetadataImage::Empty();
  Leadership leadership_;                 // the newest; watchers_ has what goes with the images handed over
  std::optional<MetadataDelta> pending_;  // from what was handed over last to newest_
  uint64_t last_id_ = 0;
  std::map<uint64_t, std::shared_ptr<Entry>> entries_;
  uint64_t running_ = 0;  // 0: none
  std::thread::id runner_;
};

// ---- Delta merge ----------------------------------------------------------------------------------------------------
//
// Two deltas in a row as one, for a publisher that was busy while both came. What was created and
// deleted in between is in neither list; what would become longer than looking at everything becomes "everything".
//
// Pure function; any thread.

// Bounds what may wait for a publisher that hangs (fault F-H02).
inline constexpr size_t kMergedDeltaEntriesMax = 100'000;

// `later` begins where `into` ends.
void MergeDelta(MetadataDelta* into, const MetadataDelta& later);

}  // namespace quorate::node

#endif  // QUORATE_NODE_PUBLISHER_HUB_H_
