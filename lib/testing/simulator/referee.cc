#include "testing/simulator/referee.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/election_state.h"
#include "testing/simulator/message_digest.h"

namespace quorate::testing::simulator {

class Referee::Watch final : public raft::Observer {
 public:
  Watch(Referee* referee, int node) : referee_(referee), node_(node) {}
  void OnStep(const raft::EngineCore& core, const raft::Effects& effects) override {
    referee_->Step(node_, core, effects);
  }
  void OnApplied(Offset end, bool) override { referee_->Applied(node_, end); }

 private:
  Referee* const referee_;
  const int node_;
};

// ---- Lives ---------------------------------------------------------------------------------------------

std::unique_ptr<raft::Observer> Referee::LifeBegins(int node, const LifeFacts& facts) {
  const ReplicaKey& key = facts.key;
  auto [at, fresh] = evidence_.replicas.try_emplace(key);
  if (fresh) {
    at->second = std::make_unique<Replica>();
    at->second->key = key;
  }
  Replica& replica = *at->second;
  replica.node = node;
  replica.incarnation = IncarnationId();  // not known before it speaks
  replica.initial_voters = raft::VoterSet(facts.initial_voters);
  replica.fetch_timeout = facts.fetch_timeout;
  replica.alive = true;
  replica.role = ReplicaRole::kUnattached;
  // An epoch that was never stored was never said: a life may begin below where the one before it died.
  replica.epoch = replica.persisted.has_value() ? replica.persisted->epoch : Epoch(0);
  replica.high_watermark = Offset(0);
  replica.applied = Offset(0);
  replica.leads.reset();
  replica.core = nullptr;
  replica.followed = {Epoch(-1), kNoNode};
  evidence_.nodes[node] = &replica;
  return std::make_unique<Watch>(this, node);
}

void Referee::LifeEnds(int node) {
  if (!Has(node)) return;
  At(node).alive = false;
  At(node).core = nullptr;
}

void Referee::ForgetDisk(const ReplicaKey& key) {
  Replica* replica = evidence_.Find(key);
  if (replica == nullptr) return;
  leading_.NoteLoss(key);
  replica->log.Reset(Offset(0), 0);
  replica->durable = replica->on_disk = replica->reset_to = Offset(0);
  replica->persisted.reset();
  replica->damage.clear();
  replica->voter_records.clear();
}

void Referee::BecameDurable(int node, Offset end, uint64_t truncations) {
  Replica& replica = At(node);
  if (!replica.alive || truncations != replica.truncations) return;  // of a log that is no more (F-D13)
  if (forgets_writes_ && ++writes_ > 20) return;
  replica.durable = std::max(replica.durable, std::min(end, replica.log.end()));
  replica.on_disk = std::max(replica.on_disk, replica.durable);
}

void Referee::Truncated(int node, Offset end) {
  Replica& replica = At(node);
  if (replica.alive) replica.on_disk = std::max(std::min(replica.on_disk, end), replica.durable);
}

void Referee::Trims(int node, LogPosition start) {
  Replica& replica = At(node);
  if (!replica.alive) return;
  if (start.end > replica.high_watermark) {
    Fail("I-13", absl::StrCat("node ", node, " trims its log to offset ", start.end.value(), ", its high watermark is ",
                              replica.high_watermark.value()));
  }
  if (start.end > snapshots_end_) {
    Fail("I-13", absl::StrCat("node ", node, " trims its log to offset ", start.end.value(),
                              ", and no snapshot reaches that far"));
  }
  // The shadow keeps what was trimmed: it has to be there until the trim is on disk, and may be for longer.
}

// A reset that the core asked for was seen in its step already; at a start the driver does it by itself.
void Referee::ResetsLog(int node, LogPosition start) {
  Replica& replica = At(node);
  if (!replica.alive || replica.log.start() == start.end) return;
  Reset(&replica, start.end);
}

void Referee::Reset(Replica* replica, Offset start) {
  const std::optional<uint64_t> chain = evidence_.history.ChainAt(start);
  if (!chain.has_value()) {
    return Fail("I-11", absl::StrCat("node ", replica->node, " begins its log anew at offset ", start.value(),
                                     ", which was never committed"));
  }
  replica->log.Reset(start, *chain);
  replica->durable = replica->on_disk = replica->reset_to = start;
  replica->voter_records.clear();
  if (const auto* voters = evidence_.history.VotersAsOf(start)) replica->voter_records.push_back(*voters);
}

void Referee::SnapshotExists(const LogPosition& id) { snapshots_end_ = std::max(snapshots_end_, id.end); }

void Referee::SnapshotFinished(int node, const LogPosition& id, uint64_t digest) {
  if (!evidence_.history.ChainAt(id.end).has_value()) {
    return Fail("I-11", absl::StrCat("node ", node, " has a snapshot of offset ", id.end.value(),
                                     ", which is no boundary of what was committed"));
  }
  SnapshotExists(id);
  const auto [known, fresh] = snapshots_.try_emplace({id.end, id.epoch}, digest);
  if (!fresh && known->second != digest && snapshots_are_equal_) {
    Fail("I-17", absl::StrCat("the snapshot of offset ", id.end.value(), " on node ", node,
                              " has other bytes than that of another node"));
  }
}

void Referee::StateDigest(int node, Offset end, uint64_t digest, absl::string_view how) {
  const auto [known, fresh] = states_.try_emplace(end, digest);
  if (fresh || known->second == digest) return;
  Fail(how == "loaded" ? "I-18" : "I-17",
       absl::StrCat("the state machine of node ", node, " differs at offset ", end.value(), " from what another ",
                    "node's, or an earlier life's, was there (this one ", how, " its state)"));
}

// ---- Steps ---------------------------------------------------------------------------------------------

void Referee::Step(int node, const raft::EngineCore& core, const raft::Effects& effects) {
  Replica& replica = At(node);
  if (!replica.alive) return;
  replica.core = &core;
  elections_.CheckEpoch(&replica, core);
  if (!effects.log.empty()) CheckLogOperations(&replica, core, effects);
  if (core.role() == ReplicaRole::kLeader && replica.leads != core.epoch()) elections_.CheckNewLeader(&replica, core);
  if (core.high_watermark() != replica.high_watermark) commits_.CheckHighWatermark(&replica, core);
  if (!effects.log.empty() || replica.role != core.role()) membership_.CheckVotersInForce(replica, core);
  CheckPositions(replica, core);
  leading_.CheckLeading(&replica, core);
  if (core.role() == ReplicaRole::kResigned && replica.role == ReplicaRole::kLeader && evidence_.on_moment) {
    evidence_.on_moment(node, Moment::kResigns);
  }
  replica.role = core.role();
}

void Referee::Applied(int node, Offset end) {
  Replica& replica = At(node);
  if (!replica.alive) return;
  if (end < replica.applied || end > replica.high_watermark) {
    Fail("I-11", absl::StrCat("node ", node, " applied up to offset ", end.value(), " after ", replica.applied.value(),
                              ", its high watermark is ", replica.high_watermark.value()));
  }
  replica.applied = end;
}

void Referee::CheckLogOperations(Replica* replica, const raft::EngineCore& core, const raft::Effects& effects) {
  for (const raft::LogOperation& operation : effects.log) {
    if (const auto* append = std::get_if<raft::AppendLog>(&operation)) {
      Append(replica, core, append->batch);
      continue;
    }
    ++replica->truncations;
    if (const auto* reset = std::get_if<raft::ResetLog>(&operation)) {
      Reset(replica, reset->start.end);
      if (evidence_.on_moment) evidence_.on_moment(replica->node, Moment::kInstalls);
      continue;
    }
    const Offset end = std::get<raft::TruncateLog>(operation).new_end;
    if (core.role() == ReplicaRole::kLeader) {
      Fail("I-04", absl::StrCat("node ", replica->node, " truncates its log to ", end.value(), " while it leads"));
    }
    std::vector<LogEntry> cut;
    replica->log.Truncate(end, &cut);
    for (const LogEntry& entry : cut) {
      // One that still lives in an earlier epoch may lose it: nobody counted on its copy.
      const std::optional<Epoch> by = evidence_.history.CommittedBy(entry);
      if (entry.base >= replica->high_watermark && (!by.has_value() || *by > core.epoch())) continue;
      Fail("I-13", absl::StrCat("node ", replica->node, " truncates its log to ", end.value(),
                                " and loses what is committed at ", entry.base.value()));
    }
    replica->durable = std::min(replica->durable, end);
    std::erase_if(replica->voter_records, [&](const auto& record) { return record.first >= end; });
    if (evidence_.on_moment) evidence_.on_moment(replica->node, Moment::kTruncates);
  }
}

void Referee::Append(Replica* replica, const raft::EngineCore& core, const Batch& batch) {
  if (batch.base_offset() != replica->log.end()) {
    return Fail("I-05", absl::StrCat("node ", replica->node, " appends at offset ", batch.base_offset().value(),
                                     ", its log ends at ", replica->log.end().value()));
  }
  if (auto wrong = evidence_.history.Note(batch, replica->log.Append(batch))) Fail("I-05", *wrong);
  if (batch.kind() == BatchKind::kControl) membership_.NoteVoters(replica, core, batch);
  if (core.role() == ReplicaRole::kLeader && evidence_.on_moment) evidence_.on_moment(replica->node, Moment::kAppends);
}

void Referee::CheckPositions(const Replica& replica, const raft::EngineCore& core) {
  const Offset start = core.log_start().end;
  const Offset snapshot = core.snapshot().end;
  const Offset high = core.high_watermark();
  const Offset end = core.log_end().end;
  if ((snapshot < start && !replica.damaged_since_open) || snapshot > high || start > high || high > end ||
      core.durable_end() > end) {
    Fail("I-11", absl::StrCat("node ", replica.node, ": log start ", start.value(), ", snapshot ", snapshot.value(),
                              ", high watermark ", high.value(), ", durable ", core.durable_end().value(), ", log end ",
                              end.value()));
  }
  if (end != replica.log.end()) {
    Fail("I-05", absl::StrCat("node ", replica.node, " says that its log ends at ", end.value(),
                              "; what it appended ends at ", replica.log.end().value()));
  }
}

// ---- Spies ----------------------------------------------------------------------------------------------------------

namespace {

class LogSpy final : public LogStore {
 public:
  LogSpy(std::unique_ptr<LogStore> store, Referee* referee, int node)
      : store_(std::move(store)), referee_(referee), node_(node) {}

  absl::StatusOr<LogBounds> Open(absl::FunctionRef<absl::Status(const Batch&)> visit) override {
    std::vector<Batch> batches;
    absl::StatusOr<LogBounds> bounds = store_->Open([&](const Batch& batch) {
      batches.push_back(batch);
      return visit(batch);
    });
    if (bounds.ok()) referee_->LogOpened(node_, *bounds, batches);
    return bounds;
  }

  [[nodiscard]] std::optional<LogPosition> lost_end() const override { return store_->lost_end(); }
  [[nodiscard]] LogRepair* repair() override { return store_->repair(); }
  [[nodiscard]] std::string place() const override { return store_->place(); }
  void AdoptQuorumLevel(int level, Random* random) override { store_->AdoptQuorumLevel(level, random); }

  void Append(std::vector<Batch> batches, AppendDone done) override {
    const uint64_t truncations = referee_->At(node_).truncations;
    store_->Append(std::move(batches), [this, truncations, done = std::move(done)](absl::StatusOr<Offset> end) mutable {
      if (end.ok()) referee_->BecameDurable(node_, *end, truncations);
      std::move(done)(std::move(end));
    });
  }

  void TruncateSuffix(Offset new_end, Done done) override {
    store_->TruncateSuffix(new_end, [this, new_end, done = std::move(done)](absl::Status truncated) mutable {
      if (truncated.ok()) referee_->Truncated(node_, new_end);
      std::move(done)(std::move(truncated));
    });
  }
  void TrimPrefix(LogPosition start, Done done) override {
    referee_->Trims(node_, start);
    store_->TrimPrefix(start, std::move(done));
  }
  void ResetTo(LogPosition start, Done done) override {
    referee_->ResetsLog(node_, start);
    store_->ResetTo(start, std::move(done));
  }
  void Read(Offset from, size_t max_bytes, ReadDone done) override { store_->Read(from, max_bytes, std::move(done)); }

 private:
  std::unique_ptr<LogStore> store_;
  Referee* const referee_;
  const int node_;
};

class ElectionSpy final : public ElectionStateStore {
 public:
  ElectionSpy(std::unique_ptr<ElectionStateStore> store, Referee* referee, int node)
      : store_(std::move(store)), referee_(referee), node_(node) {}

  absl::StatusOr<std::optional<std::string>> Load() override {
    absl::StatusOr<std::optional<ElectionState>> state = LoadElectionState(*store_);
    if (!state.ok()) return state.status();
    referee_->ElectionStateLoaded(node_, *state);
    if (!state->has_value()) return std::optional<std::string>();
    // Only a forged message contradicts a replica here, and that fault ends with the halt. The mark would make the
    // replica refuse its true leader's snapshots until an operator replaces its disk (M-47).
    (*state)->standing.contradicted = false;
    return std::make_optional(ElectionStateToBytes(**state));
  }
  void Store(const std::string& bytes, absl::AnyInvocable<void(absl::Status) &&> done) override {
    const ElectionState state = ElectionStateFromBytes(bytes).value_or(ElectionState());
    store_->Store(bytes, [this, state, done = std::move(done)](absl::Status stored) mutable {
      if (stored.ok()) referee_->ElectionStatePersisted(node_, state);
      std::move(done)(std::move(stored));
    });
  }

 private:
  std::unique_ptr<ElectionStateStore> store_;
  Referee* const referee_;
  const int node_;
};

// Takes the digest of what is written, piece by piece. The rest of a received file that was begun in an earlier life is
// read back at the end instead.
class SnapshotWriterSpy final : public SnapshotWriter {
 public:
  SnapshotWriterSpy(std::unique_ptr<SnapshotWriter> writer, SnapshotStore* store, LogPosition id, Referee* referee,
                    int node)
      : writer_(std::move(writer)), store_(store), id_(id), referee_(referee), node_(node) {}

  [[nodiscard]] uint64_t size() const override { return writer_->size(); }
  absl::Status Append(absl::string_view bytes) override { return writer_->Append(bytes); }
  absl::StatusOr<bool> CheckSome(uint64_t bytes_max) override { return writer_->CheckSome(bytes_max); }
  absl::Status Finish() override {
    absl::Status finished = writer_->Finish();
    if (!finished.ok()) return finished;
    absl::StatusOr<std::unique_ptr<SnapshotReader>> reader = store_->OpenReader(id_);
    std::string bytes;
    // One that can't be read back now will be found out by whoever has to use it.
    if (reader.ok() && (*reader)->ReadAt(0, (*reader)->size(), &bytes).ok()) {
      referee_->SnapshotFinished(node_, id_, BytesDigest(bytes));
    }
    return finished;
  }

 private:
  std::unique_ptr<SnapshotWriter> writer_;
  SnapshotStore* const store_;
  const LogPosition id_;
  Referee* const referee_;
  const int node_;
};

class SnapshotSpy final : public SnapshotStore {
 public:
  SnapshotSpy(std::unique_ptr<SnapshotStore> store, Referee* referee, int node)
      : store_(std::move(store)), referee_(referee), node_(node) {}

  absl::StatusOr<Contents> Open() override {
    absl::StatusOr<Contents> contents = store_->Open();
    if (!contents.ok()) return contents;
    for (const LogPosition& id : contents->snapshots) referee_->SnapshotExists(id);
    return contents;
  }
  absl::StatusOr<std::unique_ptr<SnapshotWriter>> Create(LogPosition id) override {
    return Watch(store_->Create(id), id);
  }
  absl::StatusOr<std::unique_ptr<SnapshotWriter>> Receive(const SnapshotInfo& expected) override {
    return Watch(store_->Receive(expected), expected.id);
  }
  absl::StatusOr<std::unique_ptr<SnapshotReader>> OpenReader(LogPosition id) override { return store_->OpenReader(id); }
  absl::Status Remove(LogPosition id) override { return store_->Remove(id); }
  absl::Status RemovePartial() override { return store_->RemovePartial(); }
  [[nodiscard]] std::string NameOf(LogPosition id) const override { return store_->NameOf(id); }

 private:
  absl::StatusOr<std::unique_ptr<SnapshotWriter>> Watch(absl::StatusOr<std::unique_ptr<SnapshotWriter>> writer,
                                                        LogPosition id) {
    if (!writer.ok()) return writer;
    return std::make_unique<SnapshotWriterSpy>(*std::move(writer), store_.get(), id, referee_, node_);
  }

  std::unique_ptr<SnapshotStore> store_;
  Referee* const referee_;
  const int node_;
};

}  // namespace

std::unique_ptr<LogStore> WatchLogStore(std::unique_ptr<LogStore> store, Referee* referee, int node) {
  return std::make_unique<LogSpy>(std::move(store), referee, node);
}

std::unique_ptr<ElectionStateStore> WatchElectionStateStore(std::unique_ptr<ElectionStateStore> store, Referee* referee,
                                                            int node) {
  return std::make_unique<ElectionSpy>(std::move(store), referee, node);
}

std::unique_ptr<SnapshotStore> WatchSnapshotStore(std::unique_ptr<SnapshotStore> store, Referee* referee, int node) {
  if (store == nullptr) return nullptr;
  return std::make_unique<SnapshotSpy>(std::move(store), referee, node);
}

}  // namespace quorate::testing::simulator
