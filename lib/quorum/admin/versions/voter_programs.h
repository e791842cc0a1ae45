// File: quorum/admin/versions/voter_programs.h
//
// Asks the voters what their programs have (docs/internals/application-versions.md). By the answers, a leader appends
// the next migration and limits its trials, a new quorum holds its calls back, and a member learns that it has refused
// other records than the rest, or changed other rows. Only a member with migrations asks, and only while something is
// open, so an idle group stays silent.
//
// Use it only on the engine's strand.
#ifndef QUORATE_QUORUM_ADMIN_VERSIONS_VOTER_PROGRAMS_H_
#define QUORATE_QUORUM_ADMIN_VERSIONS_VOTER_PROGRAMS_H_

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "quorum/context/peer_links.h"
#include "quorum/context/side_link.h"
#include "quorum/state/apply/commit_feed.h"
#include "quorum/state/state_context.h"
#include "quorum/state/state_versions.h"
#include "quorum/writes/calls.h"

namespace quorate::quorum {

class VoterPrograms {
 public:
  VoterPrograms(StateContext& context, PeerLinks& peers, SideLink& link, Calls& calls, const CommitFeed& feed)
      : context_(context), peers_(peers), link_(link), calls_(calls), feed_(feed) {}

  // Before the core starts. The program outlives the engine. `shorten_log` takes a snapshot, and trims up to it.
  // `check_room` asks the database about a migration, and leads to NoteRoom. `measure_room` leads to NoteDatabaseRoom.
  void SetProgram(const OwnProgram* program, std::function<void()> shorten_log, std::function<void(int32_t)> check_room,
                  std::function<void()> measure_room);
  void NoteRoom(int32_t migration, const std::string& lack);
  void NoteDatabaseRoom(uint64_t bytes);
  // It precedes the report that those records are applied.
  void Note(VersionsReport report);
  void Listen() {
    link_.Register(
        SideTopic::kProgram, [this](const SideMessage& message) { Receive(message); },
        [this](NodeId peer) { OnConnected(peer); });
  }
  void Receive(const SideMessage& message);
  void OnConnected(NodeId peer);
  void AfterEvents() {
    if (asks_ && context_.fault.ok()) Step();
  }

 private:
  enum class Stance : uint8_t { kUnknown = 0, kHas = 1, kLacks = 2, kHolds = 3, kDiffers = 4, kLacksRoom = 5 };
  struct Answer {
    std::optional<Instant> asked_at = {};      // nullopt once the peer has connected anew
    std::optional<Instant> silent_since = {};  // of the first question that it hasn't answered
    int32_t migration = 0;
    Stance stance = Stance::kUnknown;
    std::string release = {};
    Offset compared_at = {};
    uint64_t effects_hash = 0;
    bool effects_differ = false;
    TrialRoom database_room = {};
    std::string lack_of_room = {};
    std::string other_settings = {};  // in words; empty if they are equal, or the peer doesn't tell
  };
  struct RecentEffect : HashedEffect {
    Instant noted_at;
  };
  struct Room {
    std::optional<Instant> checked_at = {};
    std::string lack = {};
    bool is_being_checked = false;
    std::map<NodeId, std::function<void()>> responses = {};  // to repeat after the check
  };

  [[nodiscard]] int32_t next() const { return versions_.migrations + 1; }
  [[nodiscard]] int32_t LastWanted() const;
  [[nodiscard]] bool HasNextFailed() const;
  [[nodiscard]] bool IsActiveLeader() const;
  [[nodiscard]] bool MustShortenLog() const;
  [[nodiscard]] std::set<NodeId> OtherVoters() const;
  [[nodiscard]] bool IsUp(NodeId peer) const;
  [[nodiscard]] Stance StanceOf(NodeId peer) const;
  [[nodiscard]] bool MayGoWithout(NodeId peer) const;
  [[nodiscard]] std::optional<uint64_t> EffectsBelow(Offset end) const;
  [[nodiscard]] Stance StanceByRoom(int32_t migration) const;
  // An obstacle that the end of a roll doesn't remove; empty if there is none.
  [[nodiscard]] std::string FindLastingObstacle() const;
  // Empty if nothing stands in the next migration's way.
  [[nodiscard]] std::string FindObstacle() const;

  void CheckRoom(int32_t migration);
  void Step();
  void Tick();
  // Returns false if there is nothing to ask.
  bool Ask();
  void Respond(const SideMessage& question);
  std::function<void()> LaterResponse(const SideMessage& question);
  // Returns false if it has ordered a measurement.
  bool HasNewRoom();
  void AppendMigration();
  [[nodiscard]] bool NeedsKey() const;
  [[nodiscard]] bool AwaitsOwnRecord() const;
  void AppendKey();
  void LimitTrials();
  void HoldCalls();
  void JudgeEffects(const Answer& newest);
  void ReportProblems();
  void ReportOtherSettings();

  StateContext& context_;
  PeerLinks& peers_;
  SideLink& link_;
  Calls& calls_;
  const CommitFeed& feed_;

  const OwnProgram* program_ = nullptr;  // null for a plain StateMachine
  std::function<void()> shorten_log_;
  std::function<void(int32_t)> check_room_;
  std::map<int32_t, Room> rooms_;  // by migration
  bool asks_ = false;
  StateVersions versions_;
  bool is_new_ = true;
  std::list<RecentEffect> effects_;  // all from `effects_from_` on
  Offset effects_from_;
  std::function<void()> measure_room_;
  TrialRoom database_room_;                                // `as_of` is the time until which it counts as new
  std::map<NodeId, std::function<void()>> awaiting_room_;  // responses to repeat after the next measurement

  std::map<NodeId, Answer> answers_;
  Offset compare_at_;  // what was applied a tick ago, so that the others have applied it too
  bool has_news_ = false;
  bool is_question_due_ = false;
  bool is_tick_due_ = false;
  bool was_leader_ = false;
  LogPosition appended_;  // the end of this node's last migration or key
  std::string logged_obstacle_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_ADMIN_VERSIONS_VOTER_PROGRAMS_H_
