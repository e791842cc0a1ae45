// File: quorate/history.h
//
// A quorum has one history. People type the cluster id, so it can't tell two foundings apart. The first leader
// therefore draws a random history id, and members of different histories refuse each other.
// docs/internals/history.md has the rules.
//
// The two structs are parts of an ElectionState and of a Message. All types are plain values.
#ifndef QUORATE_HISTORY_H_
#define QUORATE_HISTORY_H_

#include <cstdint>

#include "quorate/types.h"

namespace quorate {

using HistoryId = StrongUuid<struct HistoryIdTag>;

// When empty members found a quorum. Except with kNever, they do so at once if every initial voter and bootstrap server
// answers "empty". They never do after one of them has reported a history, or while one names other initial voters.
enum class Founding : uint8_t {
  kMajority,  // a majority founds after a short wait; if a silent member has records, there are two histories then
  kAll,       // they wait for every answer
  // The quorum exists, so an empty member only joins it. Set it after the first start: members that all start on a
  // wrong path then wait. A restore or `existing_state` still begins a quorum, as with kAll.
  kNever,
  // They wait for every initial voter, and briefly for the other bootstrap servers. With `members`, it means kAll.
  kDefault,
};

// What a replica remembers of its place in a history.
struct StoredStanding {
  HistoryId history = {};              // the history that it is bound to; zero: none yet
  HistoryId founding = {};             // the history whose founding it took part in, while it is blank
  bool blank = false;                  // it started empty, and hasn't caught up with a leader yet
  bool heard_of_history = false;       // it is blank and knows that the quorum exists, so it never founds one
  bool superseded = false;             // it founded alone, and then the quorum of its lost disk reached it
  LogPosition committed = {};          // its log is committed at least up to here
  uint32_t committed_fingerprint = 0;  // of the epoch `committed.epoch`; 0: unknown
  bool contradicted = false;           // a leader lacked these records, and nothing was committed here since
  Epoch start_epoch = {};              // of the record before its log's first
  uint32_t start_fingerprint = 0;
  friend bool operator==(const StoredStanding&, const StoredStanding&) = default;
};

// What a replica tells its peers in each message.
struct Standing {
  HistoryId history = {};  // the stored one, or else the one that its log names
  HistoryId founding = {};
  uint32_t initial_voters = 0;  // a digest of the node ids of its initial voters; 0: it has none
  bool bound = false;           // `history` is committed, and this replica never leaves it
  bool has_data = false;        // its log has records of the application, or it has a snapshot
  bool blank = false;
  bool heard_of_history = false;
  uint32_t fingerprint = 0;  // of its log's last epoch: the checksum of that epoch's first batch; 0: unknown
  friend bool operator==(const Standing&, const Standing&) = default;
};

}  // namespace quorate

#endif  // QUORATE_HISTORY_H_
