// File: groups/effects.h
//
// What there is to do after an event at a coordinator.
//
// Plain values.
#ifndef QUORATE_GROUPS_EFFECTS_H_
#define QUORATE_GROUPS_EFFECTS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "groups/requests.h"

namespace quorate::groups {

// A record of __consumer_offsets, in Kafka's format (groups/records.h).
struct Record {
  std::string key;
  std::optional<std::string> value;  // absent: the key's last value is over
  friend bool operator==(const Record&, const Record&) = default;
};

struct Answer {
  uint64_t token = 0;  // of the request, chosen by who brought it
  Response response;
  // It shows what the log has to have first: it goes out once everything appended so far, this event's records
  // included, is committed. Otherwise at once.
  bool after_log = false;
};

struct Effects {
  std::vector<Record> append;  // as one batch: all or nothing
  std::vector<Answer> answers;
  const char* limit_reached = nullptr;  // the key of a limit for which a request was refused
};

}  // namespace quorate::groups

#endif  // QUORATE_GROUPS_EFFECTS_H_
