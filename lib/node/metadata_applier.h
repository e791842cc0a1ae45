// File: node/metadata_applier.h
//
// Turns what the quorum commits into the node's metadata: records into the next image, the image into its slot, and the
// news to the active controller, to the publishers, and to callers who wait for their commit, in this order.
// So whoever hears "done" finds the result in image().
//
// One image per chunk of committed batches, not per record: a batch is all or nothing (F-B07), and
// under load several share the cost. A record that can't be applied means that this node's state and the log differ:
// the node stops (F-P12).
//
// On the strand, on which this node also votes and is heard. So thousands of records at once become an image on a
// thread of their own, and the strand only puts it in its place; a few are faster done than handed over, and are done
// before Commit returns. Why not on the strand in short turns: each turn has to wait for the processor, and where that
// is scarce a million partitions took half a minute longer to start.
//
// A snapshot is captured by keeping a pointer. One that is loaded becomes an image on the snapshot thread; that thread
// also takes the old one apart, two million partitions perhaps.
#ifndef QUORATE_NODE_METADATA_APPLIER_H_
#define QUORATE_NODE_METADATA_APPLIER_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "cluster/requests/decided_images.h"
#include "cluster/requests/doubted_changes.h"
#include "metadata/image_builder.h"
#include "quorate/environment.h"
#include "quorate/log_sink.h"
#include "quorate/metadata.h"
#include "quorum/engine.h"

namespace quorate::node {

// ---- Image slot -----------------------------------------------------------------------------------------------------
//
// The place where a node's newest committed image is: one writer, readers on every thread. Taking it is one
// atomic load of a shared pointer; nobody waits for anybody.
//
// libstdc++ 12 guards that pointer with a lock bit that ThreadSanitizer doesn't know (GCC bug 101761), so under that
// tool a mutex stands in for it.

#if defined(__SANITIZE_THREAD__)
#define QUORATE_IMAGE_SLOT_MUTEX 1
#elif defined(__has_feature)
#if __has_feature(thread_sanitizer)
#define QUORATE_IMAGE_SLOT_MUTEX 1
#endif
#endif

#if defined(QUORATE_IMAGE_SLOT_MUTEX) || !defined(__cpp_lib_atomic_shared_ptr)
class ImageSlot {
 public:
  [[nodiscard]] MetadataImagePtr Load() const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return image_;
  }
  void Store(MetadataImagePtr image) {
    const std::lock_guard<std::mutex> lock(mutex_);
    image_.swap(image);
  }

 private:
  mutable std::mutex mutex_;
  MetadataImagePtr image_ = MetadataImage::Empty();
};
#else
class ImageSlot {
 public:
  [[nodiscard]] MetadataImagePtr Load() const { return image_.load(std::memory_order_acquire); }
  void Store(MetadataImagePtr image) { image_.store(std::move(image), std::memory_order_release); }

 private:
  std::atomic<MetadataImagePtr> image_{MetadataImage::Empty()};
};
#endif

// ---- Metadata applier -----------------------------------------------------------------------------------------------

struct ApplierEvents {
  // A new image is in the slot. Called before the proposals in it are completed.
  absl::AnyInvocable<void(const MetadataImagePtr&, MetadataDelta)> on_image;
  absl::AnyInvocable<void(const Leadership&)> on_leadership;
  absl::AnyInvocable<void(const absl::Status&)> on_halted;
  absl::AnyInvocable<void(const raft::HistoryStatus&)> on_history = [](const raft::HistoryStatus&) {};
};

class MetadataApplier final : public quorum::CommitSink {
 public:
  // Of one turn of the strand: records that become an image there, and callers that are answered.
  static constexpr size_t kRecordsPerTurn = 1000;
  static constexpr size_t kAnswersPerTurn = 250;

  // `worker` is where more records than that become an image. Null: on the strand, too.
  MetadataApplier(ImageSlot* slot, ApplierEvents events, std::unique_ptr<Executor> worker = nullptr)
      : slot_(slot), events_(std::move(events)), worker_(std::move(worker)) {}

  // Before the engine starts. `decided`: the images that this node's controller has made already; may be null.
  // So may `doubted`.
  void Attach(quorum::Engine* engine, requests::DecidedImages* decided = nullptr,
              requests::DoubtedChanges* doubted = nullptr) {
    engine_ = engine;
    decided_ = decided;
    doubted_ = doubted;
  }

  void Commit(quorum::CommittedChunk chunk) override;
  void Capture(quorum::CaptureDone done) override;
  // While partitions wait for new leaders: a snapshot would take a core from that, and be out of date at once.
  [[nodiscard]] Instant busy_until() const override { return busy_until_; }
  absl::Status Load(quorum::SnapshotToLoad snapshot) override;
  // At once: a controller that leads no more must not go on while there is something to apply. Whoever leads is told so
  // when all that is before it is applied; that is the engine's part.
  void LeadershipChanged(const Leadership& leadership) override { events_.on_leadership(leadership); }
  void HistoryChanged(const raft::HistoryStatus& status) override { events_.on_history(status); }
  void Halted(const absl::Status& cause) override;

  // Whether the applied log has a quorum recovery, and no metadata record after it.
  [[nodiscard]] bool recovery_due() const { return recovery_due_; }
  // Whether the image is older than the record of the quorum's last recovery.
  [[nodiscard]] bool PredatesRecovery(const MetadataImage& image) const;

  // The engine was closed, but not destroyed: ends the calls whose commit was still to be applied. Blocks for the
  // worker.
  void Close();

 private:
  // What was committed and isn't applied yet.
  struct Work {
    quorum::CommittedChunk chunk;
    size_t answered = 0;  // proposals
  };
  using WorkPtr = std::shared_ptr<Work>;
  struct Loaded {
    absl::StatusOr<MetadataImagePtr> image;
    LogPosition position;
    int64_t append_time_ms = 0;
  };

  void Begin();
  void NoteRecovery(const quorum::CommittedChunk& chunk);
  void Show(const WorkPtr& work, absl::StatusOr<metadata::BuiltImage> next);
  void Answer(const WorkPtr& work);
  // Whoever is told of an image, or answered, may stop this node.
  [[nodiscard]] bool IsFirst(const WorkPtr& work) const { return !waiting_.empty() && waiting_.front() == work; }
  void FailAll(const absl::Status& why);
  void Replace(Loaded loaded);

  ImageSlot* const slot_;
  ApplierEvents events_;
  std::unique_ptr<Executor> worker_;
  requests::DecidedImages* decided_ = nullptr;
  requests::DoubtedChanges* doubted_ = nullptr;
  quorum::Engine* engine_ = nullptr;
  std::deque<WorkPtr> waiting_;   // in order; the first one is under way
  std::optional<Loaded> loaded_;  // takes its place when nothing waits any more
  int64_t append_time_ms_ = 0;    // of the last batch in the image
  Instant busy_until_;
  bool recovery_due_ = false;
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_METADATA_APPLIER_H_
