// File: service/by_key/router_state.h
//
// What a KeyRouter knows of its topics, their partitions and its calls. Only the router's executor uses these.
#ifndef QUORATE_SERVICE_BY_KEY_ROUTER_STATE_H_
#define QUORATE_SERVICE_BY_KEY_ROUTER_STATE_H_

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/cluster_identity.h"
#include "quorate/record.h"
#include "quorum/writes/call_rules.h"
#include "quorum/writes/write_session.h"
#include "service/by_key/call_window.h"
#include "service/by_key/key_order.h"
#include "service/by_key/key_router.h"

namespace quorate::service {

struct RoutedTopic;

struct RoutedPartition {
  RoutedTopic* topic = nullptr;
  int32_t index = 0;
  bool is_gone = false;  // the name belongs to another topic now
  std::set<uint64_t> calls;
  CallWindow::Share share;

  quorum::WriteSession session{/*keeps_order=*/true};
  bool is_writing = false;  // it is in `writing_`
  bool is_due = false;      // it is in `due_`

  LeaderHint target;  // the epoch is 0 for a guess
  uint64_t turn = 1;
  size_t guesses = 0;
  bool is_paused = false;
  bool is_probing = false;  // one call tries the target, and the others wait
  std::optional<Instant> failing_since;
  std::optional<Instant> silent_since;
  Instant poll_at;
  absl::Status last_error;

  [[nodiscard]] absl::Status Late(absl::Duration timeout) const;
};

struct ArrivedCall {
  KeyCall given = {};
  size_t bytes = 0;
  Instant deadline = {};
  bool has_turn = false;                            // the earlier calls of its key no longer hold it back
  std::shared_ptr<RoutedPartition> partition = {};  // while they do: the one whose share of the window has it
};

struct RoutedTopic {
  std::string name;
  std::optional<KeyRoutes> routes;
  std::set<uint64_t> unrouted;
  std::map<int32_t, std::shared_ptr<RoutedPartition>> partitions;
  std::optional<Instant> asked_at;
  size_t lookups = 0;
  size_t older_routes = 0;  // in a row
  absl::Status last_error;
  KeyOrder<ArrivedCall> order;
  std::vector<std::shared_ptr<RoutedPartition>> replaced;  // gone partitions, until their writes have ended

  // Whether an open write could overtake the call, or be overtaken. One session keeps its own writes in order.
  [[nodiscard]] bool HasWriteBefore(const KeyCall& call) const {
    const auto has_write = [&call](const auto& partition) { return partition->session.HasWritesOf(call.key); };
    if (std::ranges::any_of(replaced, has_write)) return true;
    if (!call.is_query) return false;
    const auto own = partitions.find(PartitionOfKey(call.key, static_cast<int32_t>(routes->replicas.size())));
    return own != partitions.end() && has_write(own->second);
  }
};

struct RunningQuery {
  LeaderHint server = {};
  Instant ask_at = {};                     // for a sign of life
  Instant leave_at = Instant::Infinite();  // unless one comes
};

struct OpenCall {
  KeyCall given = {};
  size_t bytes = 0;
  Instant deadline = {};
  std::shared_ptr<RoutedPartition> partition = {};       // null while the topic has no routes
  std::optional<quorum::SessionProposal> proposal = {};  // if it is set, `given` has only the timeout
  uint64_t turn = 0;                                     // of the attempt that is under way; 0 between attempts
  Instant sent_at = {};                                  // likewise
  int attempts = 0;
  int unanswered = 0;
  int doubts = 0;  // the attempts that may take effect
  quorum::RefusalBackoff backoff = {};
  std::optional<Instant> repeat_at = {};  // after a refusal by an overloaded leader
  RunningQuery query = {};

  [[nodiscard]] bool may_have_applied() const { return doubts > 0 && !given.is_query; }
  [[nodiscard]] bool opens_session() const { return proposal.has_value() && proposal->id.opens_session(); }
};

inline absl::Status NoResultInTime(absl::string_view what, absl::Duration timeout, const absl::Status& last) {
  return MakeError(
      {.reason = Reason::kDeadlineExceeded, .kafka_error = KafkaErrorOf(last)},
      absl::StrCat(what, " within ", absl::FormatDuration(timeout), last.ok() ? "" : "; last: ", last.message()));
}

inline absl::Status RoutedPartition::Late(absl::Duration timeout) const {
  // Another history's instances only say that they lack the replica.
  const absl::Status& cause = IsOtherCluster(topic->last_error) ? topic->last_error : last_error;
  return NoResultInTime(absl::StrCat(topic->name, "-", index, " gave no result"), timeout, cause);
}

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_BY_KEY_ROUTER_STATE_H_
