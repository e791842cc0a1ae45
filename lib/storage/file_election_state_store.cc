#include "storage/file_election_state_store.h"

#include <mutex>

#include "absl/strings/str_cat.h"
#include "base/election_state.h"
#include "base/little_endian.h"
#include "base/simulation.h"
#include "quorate/status.h"
#include "storage/directory_marks.h"
#include "storage/layout.h"

namespace quorate::storage {

// The standing lies in the slot's annex, so that it shares the vote's sync and an earlier release still opens the file.
std::string EncodeStanding(const StoredStanding& standing) {
  std::string out;
  AppendStoredStanding(standing, &out);
  return out;
}

StoredStanding ParseStanding(absl::string_view annex) {
  ByteReader reader(annex);
  return TakeStoredStanding(&reader);
}

std::string EncodeElectionState(const std::optional<ElectionState>& state) {
  std::string out;
  AppendLittleEndian(static_cast<uint8_t>(state.has_value()), &out);
  AppendEpochAndVote(state.value_or(ElectionState()), &out);
  return out;
}

absl::StatusOr<std::optional<ElectionState>> ParseElectionState(absl::string_view value, absl::string_view path) {
  ByteReader reader(value);
  const auto present = reader.Take<uint8_t>();
  const ElectionState state = TakeEpochAndVote(&reader);
  if (!reader.AtEnd() || present > 1 || state.epoch.value() < 0 || state.voted_for.id < kNoNode ||
      state.leader < kNoNode) {
    return CorruptionError(path, absl::StrCat("its values make no sense: epoch ", state.epoch.value(), ", vote for ",
                                              state.voted_for.id.value(), ", leader ", state.leader.value()));
  }
  if (present == 0) return std::optional<ElectionState>();
  return std::optional<ElectionState>(state);
}

FileElectionStateStore::FileElectionStateStore(FileSystem* files, std::string path, DirectoryId directory, Clock* clock,
                                               ExecutorFactory* executors, std::shared_ptr<LogSink> log_sink,
                                               std::shared_ptr<DirectoryHold> hold)
    : files_(files),
      path_(std::move(path)),
      directory_(directory),
      clock_(clock),
      log_sink_(std::move(log_sink)),
      hold_(std::move(hold)),
      dead_(MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                      "the election state must be loaded before it is used")),
      executor_(executors->MakeSerial("quorate-vote")),
      runner_(executor_.get()) {}

FileElectionStateStore::~FileElectionStateStore() {
  {
    std::lock_guard<std::mutex> lock(mutex_);
    stopping_ = true;
  }
  executor_.reset();
  // A replica's last store says how far its log is committed, and its shutdown doesn't wait for that one.
  if (!queue_.empty()) Write(queue_.back().bytes);
  // A callback may make further calls: they complete here as well, after it.
  while (true) {
    {
      std::lock_guard<std::mutex> lock(mutex_);
      calls_.swap(queue_);
    }
    if (calls_.empty()) break;
    const absl::Status status =
        dead_.ok() ? MakeError(Reason::kShuttingDown, Outcome::kUnknown, "the election state store is being closed")
                   : dead_;
    for (Call& call : calls_) std::move(call.done)(status);
    calls_.clear();
  }
  Mirror();
}

absl::StatusOr<std::optional<std::string>> FileElectionStateStore::Load() {
  absl::StatusOr<SlotFile> file = SlotFile::Open(files_, path_, kElectionStateMagic, directory_);
  dead_ = file.status();
  if (!file.ok()) {
    hold_->ledger().NoteTrouble();
    return file.status();
  }
  if (!file->damage().empty()) {
    QUORATE_MARK("C-04");
    log_sink_->Write(LogLevel::kWarning, "storage",
                     absl::StrCat("event=slot_repaired file=", path_, " damage=\"", file->damage(), "\""));
  }
  absl::StatusOr<std::optional<ElectionState>> state = ParseElectionState(file->value(), path_);
  dead_ = state.status();
  if (state.ok() && state->has_value()) (*state)->standing = ParseStanding(file->annex());
  // A Node can't see which log an application's DataDirectory hands out. Here that is known, and nothing is written
  // yet.
  const std::string directory = path_.substr(0, path_.rfind('/'));
  const absl::StatusOr<bool> is_of_node = files_->Exists(JoinPath(directory, kClusterRoleName));
  if (state.ok() && !is_of_node.ok()) return dead_ = is_of_node.status();
  if (state.ok() && *is_of_node) {
    dead_ = CheckKindOfLog(files_, directory, !hold_->has_file_log(), state->value_or(ElectionState()).standing);
    if (!dead_.ok()) return dead_;
  }
  if (!state.ok()) return state.status();
  file_.emplace(*std::move(file));
  return state->has_value() ? std::make_optional(ElectionStateToBytes(**state)) : std::nullopt;
}

void FileElectionStateStore::Store(const std::string& bytes, absl::AnyInvocable<void(absl::Status) &&> done) {
  {
    std::lock_guard<std::mutex> lock(mutex_);
    queue_.push_back(Call{bytes, std::move(done)});
    if (scheduled_ || stopping_) return;  // the destructor works the rest off itself
    scheduled_ = true;
  }
  runner_->Post([this] { Drain(); });
}

void FileElectionStateStore::Drain() {
  {
    std::lock_guard<std::mutex> lock(mutex_);
    calls_.swap(queue_);
  }
  if (mirror_timer_ != Executor::kNoTimer) runner_->Cancel(mirror_timer_);
  Write(calls_.back().bytes);
  for (Call& call : calls_) std::move(call.done)(dead_);
  calls_.clear();
  mirror_timer_ = runner_->PostAt(clock_->Now() + kMirrorDelay, [this] { Mirror(); });
  {
    std::lock_guard<std::mutex> lock(mutex_);
    scheduled_ = !queue_.empty();
    if (!scheduled_ || stopping_) return;
  }
  runner_->Post([this] { Drain(); });
}

void FileElectionStateStore::Write(const std::string& bytes) {
  if (!dead_.ok()) return;
  const absl::StatusOr<ElectionState> state = ElectionStateFromBytes(bytes);
  Die(state.ok() ? file_->Write(EncodeElectionState(*state), EncodeStanding(state->standing)) : state.status());
}

void FileElectionStateStore::Mirror() {
  mirror_timer_ = Executor::kNoTimer;
  if (dead_.ok()) Die(file_->Mirror());
}

void FileElectionStateStore::Die(const absl::Status& status) {
  if (status.ok()) return;
  dead_ = status;
  hold_->ledger().NoteTrouble();
  QUORATE_MARK("C-05");
  log_sink_->Write(LogLevel::kError, "storage",
                   absl::StrCat("event=election_state_failed file=", path_, " error=\"", status.message(), "\""));
}

}  // namespace quorate::storage
