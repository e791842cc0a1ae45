// File: cluster/requests/doubted_changes.h
//
// A controller that loses its leadership can't tell whether its last decisions will commit. Only it knows who asked for
// them, so it keeps watching the log for the sake of the audit. The next leader's first batch settles all doubts, so
// the list never outgrows the proposals that were pending.
//
// Use it on the engine's strand.
#ifndef QUORATE_CLUSTER_REQUESTS_DOUBTED_CHANGES_H_
#define QUORATE_CLUSTER_REQUESTS_DOUBTED_CHANGES_H_

#include <functional>
#include <utility>
#include <vector>

#include "quorate/types.h"

namespace quorate::requests {

class DoubtedChanges {
 public:
  // `on_commit` runs if the records that were proposed in `epoch`, and end before the offset `end`, are committed.
  void Add(Epoch epoch, Offset end, std::function<void()> on_commit) {
    changes_.push_back({epoch, end, std::move(on_commit)});
  }

  // Call it for each committed batch, in order.
  void OnCommitted(Epoch epoch, Offset end) {
    std::erase_if(changes_, [&](const Change& change) {
      if (epoch == change.epoch && end >= change.end) change.on_commit();
      return epoch > change.epoch || end >= change.end;
    });
  }

 private:
  struct Change {
    Epoch epoch;
    Offset end;
    std::function<void()> on_commit;
  };

  std::vector<Change> changes_;
};

}  // namespace quorate::requests

#endif  // QUORATE_CLUSTER_REQUESTS_DOUBTED_CHANGES_H_
