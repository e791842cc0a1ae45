// File: groups/effects.h
//
// The actions that a coordinator's owner must carry out after an event.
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
  std::optional<std::string> value;  // absent: a tombstone
  friend bool operator==(const Record&, const Record&) = default;
};

struct Answer {
  uint64_t token = 0;  // identifies the request; chosen by the caller
  Response response;
  // True: the response reveals logged state, so it is sent once all records so far, including this event's, are
  // committed. False: it is sent at once.
  bool after_log = false;
};

struct Effects {
  std::vector<Record> append;  // as one batch: all or nothing
  std::vector<Answer> responses;
  const char* limit_reached = nullptr;  // the key of a limit for which a request was refused
};

}  // namespace quorate::groups

#endif  // QUORATE_GROUPS_EFFECTS_H_
