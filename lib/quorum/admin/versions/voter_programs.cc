#include "quorum/admin/versions/voter_programs.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/limits.h"
#include "quorum/writes/coming_voters.h"
#include "raft/voter_set.h"

namespace quorate::quorum {
namespace {

constexpr absl::Duration kProgramsTick = absl::Seconds(2);
constexpr absl::Duration kProgramsTickOfNewQuorum = absl::Milliseconds(500);
constexpr absl::Duration kProgramAnswerLife = absl::Seconds(5);
constexpr absl::Duration kMigrationRoomPeriod = absl::Seconds(1);
// A question names an offset that was applied a tick ago, and its asker may lag.
constexpr absl::Duration kEffectLife = absl::Seconds(10);
constexpr size_t kEffectsKeptMin = 64;
constexpr size_t kEffectsKeptMax = 1u << 17;

// Whether a new quorum has neither tables from its program, nor restored or existing data.
bool LacksFirstSchema(const StateContext& context, const OwnProgram& program, const StateVersions& versions) {
  if (versions.migrations > 0 || program.migrations() == 0 || program.works_unmigrated()) return false;
  return !raft::VoterSet(context.core->VotersAsOf(context.core->log_end().end)).notes().state_precedes_log;
}

}  // namespace

// ---- This member ----

void VoterPrograms::SetProgram(const OwnProgram* program, std::function<void()> shorten_log,
                               std::function<void(int32_t)> check_room, std::function<void()> measure_room) {
  measure_room_ = std::move(measure_room);
  check_room_ = std::move(check_room);
  shorten_log_ = std::move(shorten_log);
  context_.program = program_ = program;
  asks_ = has_news_ = program->migrations() > 0;
  if (LastWanted() > 0 || (asks_ && !program->works_unmigrated()))
    context_.awaited_migration = "the database is being opened";
}

void VoterPrograms::Note(VersionsReport report) {
  const bool has_migrated = report.versions.migrations != versions_.migrations;
  has_news_ |= has_migrated || report.versions.failed_hash != versions_.failed_hash || report.is_new != is_new_;
  is_question_due_ |= has_migrated;
  versions_ = std::move(report.versions);
  is_new_ = report.is_new;
  rooms_.erase(rooms_.begin(), rooms_.lower_bound(next()));
  asks_ |= versions_.effects_hash() != 0;
  calls_.trials().SetLacksKey(versions_.migrations > 0 && !versions_.has_key);
  const Instant now = context_.Now();
  for (const HashedEffect& effect : report.effects) effects_.push_back({effect, now});
  while (effects_.size() > kEffectsKeptMax ||
         (effects_.size() > kEffectsKeptMin && now - effects_.front().noted_at > kEffectLife)) {
    effects_from_ = std::max(effects_from_, effects_.front().offset + 1);
    effects_.pop_front();
  }
  if (report.replaced_at == kNoOffset) return;
  effects_.clear();
  effects_from_ = report.replaced_at;
  answers_.clear();
  has_news_ = is_question_due_ = true;
}

int32_t VoterPrograms::LastWanted() const { return std::min(program_->migrations(), context_.options.migrations_max); }

bool VoterPrograms::HasNextFailed() const {
  return versions_.failed_hash != 0 && versions_.failed_hash == program_->HashOf(next());
}

bool VoterPrograms::IsActiveLeader() const {
  return context_.core->role() == ReplicaRole::kLeader && feed_.applied_end() > context_.core->epoch_start();
}

// A later program or database may accept what was refused. So an empty member must copy the state instead of replaying
// the log. That includes those that join a sole voter. Only an application that has turned snapshots off keeps its log.
bool VoterPrograms::MustShortenLog() const {
  return versions_.refusals_hash != 0 && context_.core->log_start().end == Offset(0) && !context_.is_unsound() &&
         context_.options.snapshots.log_bytes > 0;
}

std::optional<uint64_t> VoterPrograms::EffectsBelow(Offset end) const {
  if (end <= Offset(0) || end < effects_from_ || end > feed_.applied_end()) return std::nullopt;
  uint64_t hash = versions_.effects_hash();
  for (auto at = effects_.rbegin(); at != effects_.rend() && at->offset >= end; ++at) hash -= at->hash;
  return hash;
}

void VoterPrograms::CheckRoom(int32_t migration) {
  Room& room = rooms_[migration];
  if (room.checked_at > context_.Now() + -kMigrationRoomPeriod || std::exchange(room.is_being_checked, true)) return;
  check_room_(migration);
}

void VoterPrograms::NoteRoom(int32_t migration, const std::string& lack) {
  if (!context_.runs() || !context_.fault.ok() || migration < next()) return;
  const Room before = std::exchange(rooms_[migration], Room{context_.Now(), lack});
  for (const auto& [peer, respond] : before.responses) respond();
  has_news_ = true;
}

void VoterPrograms::NoteDatabaseRoom(uint64_t bytes) {
  database_room_ = {bytes, context_.Now() + kRoomPeriod};
  if (!context_.runs() || !context_.fault.ok()) return;
  LimitTrials();
  for (const auto& [peer, respond] : std::exchange(awaiting_room_, {})) respond();
}

bool VoterPrograms::HasNewRoom() {
  if (database_room_.as_of >= context_.Now()) return true;
  measure_room_();
  return false;
}

// A voter that is down takes no records now, and may come back with another disk. Below that level, none tells its
// room.
void VoterPrograms::LimitTrials() {
  TrialRoom least = database_room_;
  for (const auto& [peer, answer] : answers_) {
    if (!IsUp(peer) || context_.core->level().committed < kDatabaseKeyLevel) continue;
    least = {std::min(least.bytes, answer.database_room.bytes), std::min(least.as_of, answer.database_room.as_of)};
  }
  calls_.trials().SetRoom(least);
}

bool VoterPrograms::IsUp(NodeId peer) const { return context_.tenancy.IsUp(peer, peers_.IsConnected(peer)); }

VoterPrograms::Stance VoterPrograms::StanceByRoom(int32_t migration) const {
  const auto found = rooms_.find(migration);
  if (found == rooms_.end()) return Stance::kUnknown;
  if (!found->second.lack.empty()) return Stance::kLacksRoom;
  return found->second.checked_at > context_.Now() + -kProgramAnswerLife ? Stance::kHas : Stance::kUnknown;
}

// ---- Asking ----

std::set<NodeId> VoterPrograms::OtherVoters() const {
  std::set<NodeId> others;
  if (next() <= LastWanted() && IsActiveLeader()) others = ComingVoters(context_);
  for (const Voter& voter : context_.core->voters()) others.insert(voter.key.id);
  others.erase(context_.options.self.id);
  return others;
}

void VoterPrograms::OnConnected(NodeId peer) {
  if (const auto known = answers_.find(peer); known != answers_.end()) known->second.asked_at.reset();
  has_news_ = is_question_due_ = true;
}

void VoterPrograms::Step() {
  if (const bool leads = IsActiveLeader(); std::exchange(was_leader_, leads) != leads)
    has_news_ = is_question_due_ = true;
  if (versions_.migrations > 0 && NeedsKey()) AppendKey();
  if (calls_.trials().TakeWishForRoom()) {
    HasNewRoom();
    for (auto& [peer, answer] : answers_) answer.compared_at = Offset();
    is_question_due_ = true;
  }
  const bool has_asked = std::exchange(is_question_due_, false) && Ask();
  if (std::exchange(has_news_, false)) {
    AppendMigration();
    HoldCalls();
    ReportProblems();
  }
  if (is_tick_due_ || (!has_asked && compare_at_ == feed_.applied_end() && !MustShortenLog())) return;
  is_tick_due_ = true;
  context_.RunLater(context_.awaited_migration.empty() ? kProgramsTick : kProgramsTickOfNewQuorum, [this] { Tick(); });
}

void VoterPrograms::Tick() {
  is_tick_due_ = false;
  if (MustShortenLog()) shorten_log_();
  has_news_ = is_question_due_ = true;
  AfterEvents();
  compare_at_ = feed_.applied_end();
}

bool VoterPrograms::Ask() {
  const bool awaits_migration = next() <= LastWanted() && !HasNextFailed() && (is_new_ || IsActiveLeader());
  if (awaits_migration) CheckRoom(next());
  const std::set<NodeId> others = OtherVoters();
  std::erase_if(answers_, [&](const auto& entry) { return !others.contains(entry.first); });
  std::string question;
  AppendLittleEndian<int64_t>(context_.Now().nanos(), &question);
  AppendLittleEndian(next(), &question);
  AppendLittleEndian(compare_at_.value(), &question);
  AppendLittleEndian(program_->HashOf(next()), &question);
  AppendLittleEndian(program_->settings().hash(), &question);
  bool is_open = awaits_migration;
  for (const NodeId peer : others) {
    Answer& known = answers_[peer];
    if (!awaits_migration && known.asked_at.has_value() && known.compared_at >= feed_.applied_end()) continue;
    link_.Ask(peer, SideTopic::kProgram, question);
    if (!known.silent_since.has_value()) known.silent_since = context_.Now();
    is_open |= peers_.IsConnected(peer);
  }
  return is_open;
}

void VoterPrograms::Respond(const SideMessage& question) {
  ByteReader in(question.bytes);
  const auto asked_at = in.Take<int64_t>();
  const auto migration = in.Take<int32_t>();
  const Offset end(in.Take<int64_t>());
  const auto hash = in.Take<uint64_t>();
  if (!in.ok() || context_.stopping) return;
  const auto settings_hash = in.Take<uint64_t>();
  Stance stance = Stance::kLacks;
  if (program_ != nullptr && migration <= program_->migrations()) {
    stance = program_->HashOf(migration) == hash ? Stance::kHas : Stance::kDiffers;
    if (migration > LastWanted()) stance = Stance::kHolds;
  }
  if (stance == Stance::kHas && migration >= next() && !HasNextFailed()) {
    CheckRoom(migration);
    stance = StanceByRoom(migration);
    if (stance == Stance::kUnknown) rooms_[migration].responses[question.from.replica.id] = LaterResponse(question);
  }
  const std::optional<uint64_t> effects = EffectsBelow(end);
  std::string bytes;
  AppendLittleEndian(asked_at, &bytes);
  AppendLittleEndian(migration, &bytes);
  AppendLittleEndian((effects.has_value() ? end : kNoOffset).value(), &bytes);
  AppendLittleEndian(effects.value_or(0), &bytes);
  AppendLittleEndian(static_cast<uint8_t>(stance), &bytes);
  PutSized(program_ == nullptr ? "" : program_->release(), &bytes);
  if (stance == Stance::kLacksRoom) PutSized(rooms_[migration].lack, &bytes);
  const bool tells_room = calls_.trials().is_enabled() && context_.core->level().committed >= kDatabaseKeyLevel;
  if (program_ != nullptr && (settings_hash != 0 || tells_room)) {
    const DatabaseSettings& own = program_->settings();
    PutSized(settings_hash == 0 || own.hash() == settings_hash ? "" : own.bytes(), &bytes);
    if (tells_room && HasNewRoom()) {
      AppendLittleEndian(database_room_.bytes, &bytes);
    } else if (tells_room) {
      awaiting_room_[question.from.replica.id] = LaterResponse(question);
    }
  }
  link_.Answer(question.from, SideTopic::kProgram, bytes);
}

std::function<void()> VoterPrograms::LaterResponse(const SideMessage& question) {
  return [this, again = question, bytes = std::string(question.bytes)]() mutable {
    again.bytes = bytes;
    Respond(again);
  };
}

void VoterPrograms::Receive(const SideMessage& message) {
  if (!message.is_answer) return Respond(message);
  ByteReader in(message.bytes);
  const Instant asked_at = Instant::FromNanos(in.Take<int64_t>());
  const auto migration = in.Take<int32_t>();
  const Offset end(in.Take<int64_t>());
  const auto effects = in.Take<uint64_t>();
  const auto stance = static_cast<Stance>(in.Take<uint8_t>());
  const absl::string_view release = in.TakeString<uint32_t>(limits::kPeerTextBytesMax);
  const absl::string_view lack = stance == Stance::kLacksRoom ? in.TakeString<uint32_t>(limits::kPeerTextBytesMax) : "";
  const auto asked = answers_.find(message.from.replica.id);
  if (!in.ok() || asked == answers_.end() || asked->second.asked_at > asked_at) return;
  Answer& answer = asked->second;
  answer.asked_at = asked_at;
  answer.silent_since.reset();
  answer.migration = migration;
  answer.stance = stance;
  answer.lack_of_room = std::string(lack);
  answer.release = std::string(release);
  answer.other_settings = program_->settings().DifferencesFrom(in.TakeString<uint32_t>(DatabaseSettings::kBytesMax));
  if (const auto room = in.Take<uint64_t>(); in.ok()) answer.database_room = {room, asked_at};
  LimitTrials();
  has_news_ = true;
  const std::optional<uint64_t> own = EffectsBelow(end);
  if (!own.has_value()) return;
  answer.compared_at = end;
  answer.effects_hash = effects;
  answer.effects_differ = effects != *own;
  if (answer.effects_differ) JudgeEffects(answer);
}

// ---- Migrations ----

// M-241: consent counts only from a process that runs now, because a voter that is down may be in a rollback.
VoterPrograms::Stance VoterPrograms::StanceOf(NodeId peer) const {
  const auto found = answers_.find(peer);
  if (found == answers_.end() || found->second.migration != next()) return Stance::kUnknown;
  const Answer& answer = found->second;
  const bool is_fresh = IsUp(peer) && answer.asked_at > context_.Now() + -kProgramAnswerLife;
  return is_fresh || answer.stance != Stance::kHas ? answer.stance : Stance::kUnknown;
}

// A new quorum serves nothing before its migrations (M-242), so one lost voter would stop it for good. If that voter
// returns with a program that lacks them, it alone stops (M-240).
bool VoterPrograms::MayGoWithout(NodeId peer) const {
  const auto found = answers_.find(peer);
  if (context_.awaited_migration.empty() || found == answers_.end() || StanceOf(peer) != Stance::kUnknown) return false;
  if (context_.Now() - found->second.silent_since.value_or(context_.Now()) < kProgramAnswerLife) return false;
  const std::vector<Voter>& voters = context_.core->voters();
  const auto consents = [this](const Voter& voter) {
    return voter.key.id == context_.options.self.id || StanceOf(voter.key.id) == Stance::kHas;
  };
  return 2 * std::ranges::count_if(voters, consents) > std::ssize(voters);
}

std::string VoterPrograms::FindLastingObstacle() const {
  const auto lacks_room = [](NodeId node, const std::string& why) {
    return absl::StrCat("node ", node.value(), " lacks the room for it: ", why);
  };
  if (StanceByRoom(next()) == Stance::kLacksRoom) return lacks_room(context_.options.self.id, rooms_.at(next()).lack);
  for (const NodeId peer : OtherVoters()) {
    if (StanceOf(peer) == Stance::kLacksRoom) return lacks_room(peer, answers_.at(peer).lack_of_room);
    if (StanceOf(peer) == Stance::kDiffers) return absl::StrCat("node ", peer.value(), " has another text for it");
  }
  return "";
}

std::string VoterPrograms::FindObstacle() const {
  if (next() > LastWanted()) return "this node holds it with migrations_max, and its program has no schema without it";
  if (HasNextFailed()) {
    const bool may_hold = !is_new_ || !LacksFirstSchema(context_, *program_, versions_);
    return absl::StrCat("it has failed: ", versions_.failure, ". Correct it",
                        may_hold ? ", or hold it with migrations_max" : "");
  }
  if (std::string lasting = FindLastingObstacle(); !lasting.empty()) return lasting;
  for (const NodeId peer : OtherVoters()) {
    const Stance stance = StanceOf(peer);
    if (stance == Stance::kHas || MayGoWithout(peer)) continue;
    const std::string node = absl::StrCat("node ", peer.value());
    if (stance == Stance::kLacks) return node + " runs a program that lacks it";
    if (stance == Stance::kHolds) return node + " holds it with migrations_max";
    return node + " hasn't said yet whether it has it";
  }
  if (context_.core->committed_voters() != nullptr) return "the voters are changing";
  if (StanceByRoom(next()) != Stance::kHas) return "this node's database hasn't said yet whether it has the room";
  return std::string(calls_.CheckRoom(program_->TextOf(next()).size(), /*frees_space=*/false).message());
}

bool VoterPrograms::NeedsKey() const {
  return calls_.trials().is_enabled() && !versions_.has_key && context_.core->level().latest >= kDatabaseKeyLevel;
}

bool VoterPrograms::AwaitsOwnRecord() const {
  return appended_.epoch == context_.core->epoch() && appended_.end > feed_.applied_end();
}

// M-245: every voter has a database by now, or is about to get the first migration.
void VoterPrograms::AppendKey() {
  if (!IsActiveLeader() || !calls_.MayAppend() || AwaitsOwnRecord()) return;
  if (context_.core->level().committed < kDatabaseKeyLevel) return;
  std::string key;
  while (key.size() < kDatabaseKeyBytes) AppendLittleEndian(context_.dependencies.random->Next(), &key);
  const absl::StatusOr<Offset> offset = calls_.AppendOwn(EncodeVersionRecord({.key = key}));
  if (!offset.ok()) return;
  appended_ = {context_.core->epoch(), *offset + 1};
  context_.Log(LogLevel::kInfo, "quorum", absl::StrCat("event=database_key_proposed offset=", offset->value()));
  context_.strand.Run([] {});  // performs the core's effects
}

void VoterPrograms::AppendMigration() {
  if (next() > LastWanted() || !IsActiveLeader() || context_.stopping || !calls_.MayAppend()) return;
  if (AwaitsOwnRecord()) {
    has_news_ = true;  // the next one follows as soon as this one is applied
    return;
  }
  if (const std::string obstacle = FindObstacle(); !obstacle.empty()) {
    const std::string line = absl::StrCat("event=migration_waits number=", next(), " cause=\"", obstacle, "\"");
    const std::string gist = line.substr(0, line.find(':'));  // the free space keeps changing
    if (!is_new_ && std::exchange(logged_obstacle_, gist) != gist) context_.Log(LogLevel::kInfo, "quorum", line);
    return;
  }
  if (NeedsKey()) {
    has_news_ = true;  // the migration follows the key, and so runs by its rules
    return AppendKey();
  }
  const absl::StatusOr<Offset> offset = calls_.AppendOwn(
      EncodeVersionRecord({.migration = next(), .is_last = next() == LastWanted(), .text = program_->TextOf(next())}));
  if (!offset.ok()) return;
  appended_ = {context_.core->epoch(), *offset + 1};
  context_.Log(LogLevel::kInfo, "quorum",
               absl::StrCat("event=migration_proposed number=", next(), " offset=", offset->value()));
  context_.strand.Run([] {});  // performs the core's effects
}

// M-242. A quorum that begins in the middle of a roll goes as far as all voters can, and then serves.
void VoterPrograms::HoldCalls() {
  const bool lacks_schema = is_new_ && LacksFirstSchema(context_, *program_, versions_);
  const auto stays_behind = [&](NodeId peer) {
    const Stance stance = StanceOf(peer);
    return stance == Stance::kLacks || (stance == Stance::kHolds && !lacks_schema);
  };
  if (is_new_ && (next() <= LastWanted() || lacks_schema) && std::ranges::none_of(OtherVoters(), stays_behind)) {
    const std::string obstacle = FindObstacle();
    context_.awaited_migration =
        absl::StrCat("the new quorum waits for migration ", next(), obstacle.empty() ? "" : ": ", obstacle);
  } else if (!context_.awaited_migration.empty()) {
    context_.awaited_migration.clear();
    context_.strand.Run([] {});  // completes the reads
  }
}

// ---- Differences ----

// M-243
void VoterPrograms::JudgeEffects(const Answer& newest) {
  const std::vector<Voter>& voters = context_.core->voters();
  const auto alike = std::ranges::count_if(voters, [&](const Voter& voter) {
    const auto found = answers_.find(voter.key.id);
    return found != answers_.end() && found->second.compared_at == newest.compared_at &&
           found->second.effects_hash == newest.effects_hash;
  });
  if (2 * alike > std::ssize(voters) && context_.flaw != StateFlaw::kDiffers)
    context_.sink->Judged(newest.compared_at, /*differs=*/true, [] {});
}

void VoterPrograms::ReportOtherSettings() {
  std::string found;
  for (const auto& [peer, answer] : answers_) {
    if (answer.other_settings.empty()) continue;
    absl::StrAppend(&found, found.empty() ? "" : ". ", "node ", context_.options.self.id.value(),
                    " has other settings than node ", peer.value(), ": ", answer.other_settings);
  }
  if (found.empty()) return context_.problems.Clear("settings_differ");
  context_.problems.Raise(MakeProblem("settings_differ", found));
}

void VoterPrograms::ReportProblems() {
  ReportOtherSettings();
  ProblemList& problems = context_.problems;
  const int32_t self = context_.options.self.id.value();
  if (HasNextFailed()) {
    problems.Raise(
        MakeProblem("migration_failed",
                    absl::StrCat("migration ", next(), " has failed, and changed nothing: ", versions_.failure)));
  } else {
    problems.Clear("migration_failed");
  }
  const bool is_due = next() <= LastWanted() && !HasNextFailed() && IsActiveLeader();
  if (const std::string obstacle = is_due ? FindLastingObstacle() : ""; !obstacle.empty()) {
    problems.Raise(MakeProblem("migration_blocked", absl::StrCat("migration ", next(), " waits, because ", obstacle)));
  } else {
    problems.Clear("migration_blocked");
  }
  if (next() > LastWanted() && next() <= program_->migrations()) {
    problems.Raise(MakeProblem("migration_held",
                               absl::StrCat("node ", self, " holds migration ", next(), " with migrations_max")));
  } else {
    problems.Clear("migration_held");
  }
  const auto other = std::ranges::find_if(answers_, [this](const auto& entry) {
    return !entry.second.release.empty() && entry.second.release != program_->release();
  });
  if (other != answers_.end()) {
    problems.Raise(
        MakeProblem("releases_differ", absl::StrCat("node ", self, " runs ", program_->release(), ", and node ",
                                                    other->first.value(), " runs ", other->second.release)));
  } else {
    problems.Clear("releases_differ");
  }
  const auto differing = std::ranges::count_if(answers_, [](const auto& entry) { return entry.second.effects_differ; });
  if (differing == 0 || 2 * differing < std::ssize(context_.core->voters()))
    return problems.Clear("replica_differs", "refusals");
  problems.Raise(MakeProblem("replica_differs",
                             absl::StrCat("node ", self,
                                          " has changed other rows, or has refused other records or migrations than ",
                                          differing, " of the voters")),
                 "refusals");
}

}  // namespace quorate::quorum
