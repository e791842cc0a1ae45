// File: service/by_key/key_order.h
//
// Keeps the queries and the writes of each key in the order in which they were begun (M-223). A query passes no log, so
// it waits until the writes before it have ended, and the writes after it wait for its answer. Writes among themselves
// are the WriteSession's business, so a key without queries has no entry here.
//
// Not thread-safe.
#ifndef QUORATE_SERVICE_BY_KEY_KEY_ORDER_H_
#define QUORATE_SERVICE_BY_KEY_KEY_ORDER_H_

#include <cstddef>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "service/by_key/key_router.h"

namespace quorate::service {

// A Call has its KeyCall in the field `given`.
template <typename Call>
class KeyOrder {
 public:
  // False: it has taken the call, and TakeNext returns it in its turn. A query that has its turn needs an EndQuery.
  bool Enter(Call& call, bool has_write_before) {
    const KeyCall& given = call.given;
    if (!given.is_query && !has_write_before && !turns_.contains(given.key)) return true;
    Turn& turn = turns_[given.key];
    if (turn.held.empty() && turn.Admit(given, has_write_before)) return true;
    turn.held.push_back(std::move(call));
    return false;
  }

  void EndQuery(const std::string& key) { --turns_.at(key).queries; }

  // Call it until it returns nullopt, whenever a call of that key has ended.
  std::optional<Call> TakeNext(const std::string& key, absl::FunctionRef<bool(const KeyCall&)> has_write_before) {
    const auto found = turns_.find(key);
    if (found == turns_.end()) return std::nullopt;
    Turn& turn = found->second;
    std::optional<Call> next;
    if (!turn.held.empty() && turn.Admit(turn.held.front().given, has_write_before(turn.held.front().given))) {
      next = std::move(turn.held.front());
      turn.held.pop_front();
    }
    if (turn.held.empty() && turn.queries == 0) turns_.erase(found);
    return next;
  }

  // Removes the held calls whose deadline isn't after `now`. They count as ended.
  std::vector<Call> TakeOverdue(Instant now) {
    std::vector<Call> overdue;
    for (auto& [key, turn] : turns_) {
      turn.held.remove_if([&](Call& call) {
        if (call.deadline > now) return false;
        overdue.push_back(std::move(call));
        return true;
      });
    }
    return overdue;
  }

 private:
  struct Turn {
    size_t queries = 0;  // under way
    std::list<Call> held = {};

    bool Admit(const KeyCall& call, bool has_write_before) {
      if (has_write_before || (!call.is_query && queries > 0)) return false;
      if (call.is_query) ++queries;
      return true;
    }
  };

  std::map<std::string, Turn> turns_;
};

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_BY_KEY_KEY_ORDER_H_
