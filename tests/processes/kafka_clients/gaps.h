// A gap is a pause in a client's progress. This class attributes each gap to the injected fault that preceded it.
#ifndef QUORATE_TESTS_PROCESSES_KAFKA_CLIENTS_GAPS_H_
#define QUORATE_TESTS_PROCESSES_KAFKA_CLIENTS_GAPS_H_

#include <map>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "quorate/environment.h"

namespace quorate::testing {

class Gaps {
 public:
  // Records a fault that is about to be injected.
  void Note(std::string what);
  // Records how long the cluster took to recover fully from the most recently recorded fault.
  void NoteWhole(absl::Duration after);

  // Returns one line for each kind of fault. The line gives the number of faults, the median gap and the longest gap.
  // `output` must have a line "gap BEGAN ENDED" for each gap. Both times are in seconds of the monotonic clock.
  [[nodiscard]] std::string Report(const std::string& output) const;

 private:
  struct Event {
    Instant at;
    std::string what;
  };
  std::vector<Event> events_;
  std::map<std::string, std::vector<absl::Duration>> whole_;
};

}  // namespace quorate::testing

#endif  // QUORATE_TESTS_PROCESSES_KAFKA_CLIENTS_GAPS_H_
