#include "multiraft/log/group_stores.h"

#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/election_state.h"
#include "multiraft/log/call_order.h"
#include "multiraft/log/group_log_repair.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "storage/refusal.h"

namespace quorate::multiraft {
namespace {

using Change = SharedLog::Change;

constexpr size_t kHostedBatchBytesMax = limits::kBatchBytesMax - 1024;  // leaves room for the block around it

// Keeps the group from being opened again, or deleted, until the store's last callback has run.
class GroupUse {
 public:
  explicit GroupUse(const GroupStoreParts& parts) : log_(*parts.log), group_(*parts.group) { ++group_.stores; }
  ~GroupUse() {
    const Change change(log_);
    --group_.stores;
  }
  GroupUse(const GroupUse&) = delete;
  GroupUse& operator=(const GroupUse&) = delete;

 private:
  SharedLog& log_;
  StoredGroup& group_;
};

class GroupLog final : public LogStore {
 public:
  explicit GroupLog(const GroupStoreParts& parts)
      : log_(*parts.log),
        group_(*parts.group),
        owner_(parts.owner),
        place_(parts.place),
        use_(parts),
        repair_(&log_, &group_, &calls_, parts.accepts_loss),
        calls_(parts.executors) {}

  [[nodiscard]] std::optional<StoreOwner> owner() const override { return owner_; }
  [[nodiscard]] std::optional<LogPosition> lost_end() const override { return lost_end_; }
  [[nodiscard]] std::string place() const override { return place_; }
  [[nodiscard]] LogRepair* repair() override { return &repair_; }
  void AdoptQuorumLevel(int level, Random* random) override { log_.AdoptQuorumLevel(level, random); }

  absl::StatusOr<LogBounds> Open(absl::FunctionRef<absl::Status(const Batch&)> visit) override {
    const absl::StatusOr<LogBounds> bounds = BeginOpen();
    if (!bounds.ok()) return bounds;
    for (Offset next = bounds->start.end; next < bounds->end.end;) {
      const absl::StatusOr<std::vector<Batch>> batches = repair_.ReadNow(next, kWalkBytes);
      if (!batches.ok()) return batches.status();
      for (const Batch& batch : *batches) {
        if (absl::Status visited = visit(batch); !visited.ok()) return visited;
      }
      next = batches->back().end_offset();
    }
    return bounds;
  }

  void Append(std::vector<Batch> batches, AppendDone done) override {
    Change change(log_);
    absl::StatusOr<Offset> end = CheckAppend(batches);
    if (end.ok() && change.status().ok()) {
      for (const Batch& batch : batches) change.Write(group_, EntryType::kBatch, batch.bytes().view());
    }
    calls_.AfterWrite(change, [end = std::move(end), done = std::move(done)](const absl::Status& written) mutable {
      std::move(done)(written.ok() ? std::move(end) : written);
    });
  }

  void TruncateSuffix(Offset new_end, Done done) override {
    Change change(log_);
    const absl::Status refusal = BoundaryAt(new_end).status();
    if (refusal.ok() && change.status().ok()) change.Write(group_, EntryType::kTruncate, EncodeOffset(new_end));
    Complete(change, refusal, std::move(done));
  }

  void TrimPrefix(LogPosition start, Done done) override {
    Change change(log_);
    const Bounds bounds = group_.index.bounds();
    if (start.end <= bounds.start.end) return Complete(change, absl::OkStatus(), std::move(done));
    absl::StatusOr<LogPosition> boundary = BoundaryAt(start.end);
    if (boundary.ok() && *boundary != start) {
      boundary = storage::Refuse(absl::StrCat("the record before offset ", start.end.value(), " is of epoch ",
                                              boundary->epoch.value(), ", not ", start.epoch.value()));
    }
    if (boundary.ok() && change.status().ok()) {
      change.Write(group_, EntryType::kBounds, EncodeBounds({start, bounds.lost_end}));
    }
    Complete(change, boundary.status(), std::move(done));
  }

  void ResetTo(LogPosition start, Done done) override {
    Change change(log_);
    if (start.end < Offset(0) || start.epoch < Epoch(0)) {
      return Complete(change, storage::Refuse("a log's offsets and epochs count from 0"), std::move(done));
    }
    if (change.status().ok()) WriteReset(change, group_, start);
    Complete(change, absl::OkStatus(), std::move(done));
  }

  void Read(Offset from, size_t max_bytes, ReadDone done) override {
    const Change change(log_);
    calls_.InTurn(change, [sources = FindBatches(change, group_, from, max_bytes),
                           done = std::move(done)](const absl::Status& status) mutable {
      std::move(done)(status.ok() ? ReadUntilDamage(sources) : status);
    });
  }

 private:
  absl::StatusOr<LogBounds> BeginOpen() {
    Change change(log_);
    if (!change.status().ok()) return change.status();
    const LogBounds bounds{group_.index.bounds().start, group_.index.end()};
    if (bounds.start.end > repair_.TakeWholeFrom()) {
      return MakeError(Reason::kCorruption, Outcome::kNotApplied, "no snapshot reaches the start of the group's log");
    }
    lost_end_ = group_.index.bounds().lost_end;
    if (lost_end_.has_value() && bounds.end >= *lost_end_) {
      lost_end_.reset();
      change.Write(group_, EntryType::kBounds, EncodeBounds({.start = bounds.start}));
    }
    return bounds;
  }

  // Returns the new end.
  absl::StatusOr<Offset> CheckAppend(const std::vector<Batch>& batches) const {
    LogPosition at = group_.index.end();
    for (const Batch& batch : batches) {
      if (batch.size() == 0 || batch.base_offset() != at.end || batch.epoch() < at.epoch) {
        return storage::Refuse(absl::StrCat("the log ends at offset ", at.end.value(), " in epoch ", at.epoch.value(),
                                            "; a batch at offset ", batch.base_offset().value(), " in epoch ",
                                            batch.epoch().value(), " doesn't continue it"));
      }
      if (batch.header().cluster_hash != group_.id.value().low()) {
        return MakeError(Reason::kWrongCluster, Outcome::kNotApplied, "the batch is another group's");
      }
      if (batch.size() > kHostedBatchBytesMax) {
        return MakeError(Reason::kTooLarge, Outcome::kNotApplied,
                         absl::StrCat("a group's batch has at most ", kHostedBatchBytesMax, " bytes"));
      }
      at = {batch.epoch(), batch.end_offset()};
    }
    return at.end;
  }

  absl::StatusOr<LogPosition> BoundaryAt(Offset offset) const {
    if (const std::optional<LogPosition> boundary = group_.index.BoundaryAt(offset)) return *boundary;
    return storage::Refuse(absl::StrCat("offset ", offset.value(), " is no batch boundary of the log"));
  }

  void Complete(Change& change, absl::Status result, Done done) {
    calls_.AfterWrite(change,
                      [result = std::move(result), done = std::move(done)](const absl::Status& written) mutable {
                        std::move(done)(written.ok() ? result : written);
                      });
  }

  SharedLog& log_;
  StoredGroup& group_;
  const StoreOwner owner_;
  const std::string place_;
  const GroupUse use_;
  std::optional<LogPosition> lost_end_;
  GroupLogRepair repair_;
  CallOrder calls_;  // the last member, because its last callbacks may call this store
};

class GroupVotes final : public ElectionStateStore {
 public:
  explicit GroupVotes(const GroupStoreParts& parts)
      : log_(*parts.log), group_(*parts.group), owner_(parts.owner), use_(parts), calls_(parts.executors) {}

  [[nodiscard]] std::optional<StoreOwner> owner() const override { return owner_; }

  absl::StatusOr<std::optional<std::string>> Load() override {
    const Change change(log_);
    if (!change.status().ok()) return change.status();
    const std::string& body = group_.index.vote().body;
    const std::optional<ElectionState> vote = ParseVote(body);
    if (vote.has_value()) return std::make_optional(ElectionStateToBytes(*vote));
    if (body.empty()) return std::optional<std::string>();
    return MakeError(Reason::kCorruption, Outcome::kNotApplied, "the group's vote can't be read");
  }

  void Store(const std::string& bytes, absl::AnyInvocable<void(absl::Status) &&> done) override {
    const absl::StatusOr<ElectionState> state = ElectionStateFromBytes(bytes);
    if (!state.ok())
      done = [done = std::move(done), why = state.status()](const absl::Status&) mutable { std::move(done)(why); };
    const std::string body = state.ok() ? EncodeVote(*state) : "";
    Change change(log_);
    if (state.ok() && change.status().ok()) change.Write(group_, EntryType::kVote, body);
    calls_.AfterWrite(change, std::move(done));
  }

 private:
  SharedLog& log_;
  StoredGroup& group_;
  const StoreOwner owner_;
  const GroupUse use_;
  CallOrder calls_;
};

}  // namespace

std::unique_ptr<LogStore> NewGroupLog(const GroupStoreParts& parts) { return std::make_unique<GroupLog>(parts); }

std::unique_ptr<ElectionStateStore> NewGroupVotes(const GroupStoreParts& parts) {
  return std::make_unique<GroupVotes>(parts);
}

}  // namespace quorate::multiraft
