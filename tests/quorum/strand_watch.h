// Detects snapshot file I/O on a node's strand (its serial executor). File I/O may block, so it must run elsewhere. The
// tests count the calls instead of timing them, so that a busy machine can't change the result.
#ifndef QUORATE_TESTS_QUORUM_STRAND_WATCH_H_
#define QUORATE_TESTS_QUORUM_STRAND_WATCH_H_

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "quorate/storage.h"
#include "raft/observer.h"

namespace quorate::quorum {

class StrandWatch final : public raft::Observer {
 public:
  void OnStep(const raft::EngineCore&, const raft::Effects&) override {}
  void OnTurn(bool begins) override { in_turn_ = begins; }

  // Counts a call that may block, and notes whether it ran on the strand.
  void Called() { ++(in_turn_ ? on_strand_ : elsewhere_); }
  [[nodiscard]] int on_strand() const { return on_strand_; }
  [[nodiscard]] int elsewhere() const { return elsewhere_; }

 private:
  static inline thread_local bool in_turn_ = false;
  std::atomic<int> on_strand_{0};
  std::atomic<int> elsewhere_{0};
};

// Wraps a SnapshotStore. It reports the I/O calls of the store, its readers and its writers to a StrandWatch.
class WatchedSnapshots final : public SnapshotStore {
 public:
  WatchedSnapshots(std::unique_ptr<SnapshotStore> store, StrandWatch* watch)
      : store_(std::move(store)), watch_(watch) {}

  [[nodiscard]] std::optional<StoreOwner> owner() const override { return store_->owner(); }
  absl::StatusOr<Contents> Open() override { return Seen().Open(); }
  absl::StatusOr<std::unique_ptr<SnapshotWriter>> Create(LogPosition id) override { return Watch(Seen().Create(id)); }
  absl::StatusOr<std::unique_ptr<SnapshotWriter>> Receive(const SnapshotInfo& expected) override {
    return Watch(Seen().Receive(expected));
  }
  absl::StatusOr<std::unique_ptr<SnapshotReader>> OpenReader(LogPosition id) override {
    absl::StatusOr<std::unique_ptr<SnapshotReader>> reader = Seen().OpenReader(id);
    if (!reader.ok()) return reader;
    return std::make_unique<Reader>(*std::move(reader), watch_);
  }
  absl::Status Remove(LogPosition id) override { return Seen().Remove(id); }
  absl::Status RemovePartial() override { return Seen().RemovePartial(); }
  [[nodiscard]] std::string NameOf(LogPosition id) const override { return store_->NameOf(id); }

 private:
  struct Reader final : SnapshotReader {
    Reader(std::unique_ptr<SnapshotReader> inner, StrandWatch* watch) : inner(std::move(inner)), watch(watch) {}
    [[nodiscard]] uint64_t size() const override { return inner->size(); }
    absl::Status ReadAt(uint64_t position, size_t length, std::string* out) override {
      watch->Called();
      return inner->ReadAt(position, length, out);
    }
    const std::unique_ptr<SnapshotReader> inner;
    StrandWatch* const watch;
  };
  struct Writer final : SnapshotWriter {
    Writer(std::unique_ptr<SnapshotWriter> inner, StrandWatch* watch) : inner(std::move(inner)), watch(watch) {}
    [[nodiscard]] uint64_t size() const override { return inner->size(); }
    absl::Status Append(absl::string_view bytes) override {
      watch->Called();
      return inner->Append(bytes);
    }
    absl::StatusOr<bool> CheckSome(uint64_t bytes_max) override {
      watch->Called();
      return inner->CheckSome(bytes_max);
    }
    absl::Status Finish() override {
      watch->Called();
      return inner->Finish();
    }
    const std::unique_ptr<SnapshotWriter> inner;
    StrandWatch* const watch;
  };

  SnapshotStore& Seen() {
    watch_->Called();
    return *store_;
  }
  absl::StatusOr<std::unique_ptr<SnapshotWriter>> Watch(absl::StatusOr<std::unique_ptr<SnapshotWriter>> writer) {
    if (!writer.ok()) return writer;
    return std::make_unique<Writer>(*std::move(writer), watch_);
  }

  const std::unique_ptr<SnapshotStore> store_;
  StrandWatch* const watch_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_TESTS_QUORUM_STRAND_WATCH_H_
