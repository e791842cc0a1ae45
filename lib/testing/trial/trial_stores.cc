#include "testing/trial/trial_stores.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/election_state.h"

namespace quorate::testing {
namespace {

class LogOnTrial final : public LogStore {
 public:
  LogOnTrial(std::unique_ptr<LogStore> store, AdapterCalls* calls) : store_(std::move(store)), calls_(calls) {}
  ~LogOnTrial() override {
    store_.reset();
    calls_->Abandon();
  }

  absl::StatusOr<LogBounds> Open(absl::FunctionRef<absl::Status(const Batch&)> visit) override {
    return store_->Open(visit);
  }
  [[nodiscard]] std::optional<LogPosition> lost_end() const override { return store_->lost_end(); }
  void AdoptQuorumLevel(int level, Random* random) override { store_->AdoptQuorumLevel(level, random); }
  void Append(std::vector<Batch> batches, AppendDone done) override {
    store_->Append(std::move(batches), calls_->Track("LogStore::Append", std::move(done)));
  }
  void TruncateSuffix(Offset new_end, Done done) override {
    store_->TruncateSuffix(new_end, calls_->Track("LogStore::TruncateSuffix", std::move(done)));
  }
  void TrimPrefix(LogPosition start, Done done) override {
    store_->TrimPrefix(start, calls_->Track("LogStore::TrimPrefix", std::move(done)));
  }
  void ResetTo(LogPosition start, Done done) override {
    store_->ResetTo(start, calls_->Track("LogStore::ResetTo", std::move(done)));
  }
  void Read(Offset from, size_t max_bytes, ReadDone done) override {
    store_->Read(from, max_bytes, calls_->Track("LogStore::Read", std::move(done)));
  }

 private:
  std::unique_ptr<LogStore> store_;
  AdapterCalls* const calls_;
};

class ElectionStateOnTrial final : public ElectionStateStore {
 public:
  ElectionStateOnTrial(std::unique_ptr<ElectionStateStore> store, AdapterCalls* calls, ElectionState* promised)
      : store_(std::move(store)), calls_(calls), promised_(promised) {}
  ~ElectionStateOnTrial() override {
    store_.reset();
    calls_->Abandon();
  }

  absl::StatusOr<std::optional<std::string>> Load() override {
    absl::StatusOr<std::optional<ElectionState>> loaded = LoadElectionState(*store_);
    if (!loaded.ok()) return loaded.status();
    const ElectionState found = loaded->value_or(ElectionState());
    const bool keeps_vote = promised_->voted_for.id == kNoNode || found.voted_for == promised_->voted_for;
    if (found.epoch > promised_->epoch || (found.epoch == promised_->epoch && keeps_vote))
      return loaded->has_value() ? std::make_optional(ElectionStateToBytes(found)) : std::nullopt;
    const auto text = [](const ElectionState& state) {
      return absl::StrCat("epoch ", state.epoch.value(), " with the vote ", state.voted_for.ToString());
    };
    return absl::InternalError(absl::StrCat("the election state was stored as ", text(*promised_),
                                            ", but Load returns ", loaded->has_value() ? text(found) : "none"));
  }
  void Store(const std::string& bytes, absl::AnyInvocable<void(absl::Status) &&> done) override {
    const ElectionState state = ElectionStateFromBytes(bytes).value_or(ElectionState());
    auto remember = [promised = promised_, state, done = std::move(done)](absl::Status status) mutable {
      if (status.ok()) *promised = state;
      std::move(done)(std::move(status));
    };
    store_->Store(bytes, calls_->Track<absl::Status>("ElectionStateStore::Store", std::move(remember)));
  }

 private:
  std::unique_ptr<ElectionStateStore> store_;
  AdapterCalls* const calls_;
  ElectionState* const promised_;
};

class SnapshotsOnTrial final : public SnapshotStore {
 public:
  explicit SnapshotsOnTrial(std::unique_ptr<SnapshotStore> store) : store_(std::move(store)) {}

  absl::StatusOr<Contents> Open() override { return store_->Open(); }
  absl::StatusOr<std::unique_ptr<SnapshotWriter>> Create(LogPosition id) override { return store_->Create(id); }
  absl::StatusOr<std::unique_ptr<SnapshotWriter>> Receive(const SnapshotInfo& expected) override {
    return store_->Receive(expected);
  }
  absl::StatusOr<std::unique_ptr<SnapshotReader>> OpenReader(LogPosition id) override { return store_->OpenReader(id); }
  absl::Status Remove(LogPosition id) override { return store_->Remove(id); }
  absl::Status RemovePartial() override { return store_->RemovePartial(); }
  [[nodiscard]] std::string NameOf(LogPosition id) const override { return store_->NameOf(id); }

 private:
  const std::unique_ptr<SnapshotStore> store_;
};

}  // namespace

std::unique_ptr<LogStore> PutOnTrial(std::unique_ptr<LogStore> store, AdapterCalls* calls) {
  return store == nullptr ? nullptr : std::make_unique<LogOnTrial>(std::move(store), calls);
}

std::unique_ptr<ElectionStateStore> PutOnTrial(std::unique_ptr<ElectionStateStore> store, AdapterCalls* calls,
                                               ElectionState* promised) {
  return store == nullptr ? nullptr : std::make_unique<ElectionStateOnTrial>(std::move(store), calls, promised);
}

std::unique_ptr<SnapshotStore> PutOnTrial(std::unique_ptr<SnapshotStore> store) {
  return store == nullptr ? nullptr : std::make_unique<SnapshotsOnTrial>(std::move(store));
}

}  // namespace quorate::testing
