// Callers that each have one call open at a time, and report to the benchmark (member_trace.h):
//
//   call <waited ns> <ns>     a call has succeeded; the wait includes its failed attempts
//   failed <reason> <ns>      an attempt has failed, and is repeated
//   rested <ns>               after Rest, the last call has ended
//
// The calls of a crowd begin with its name: "writes call …".
//
// Thread-safe.
#ifndef QUORATE_BENCH_ELECTION_CALLERS_H_
#define QUORATE_BENCH_ELECTION_CALLERS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "member_trace.h"
#include "quorate/environment.h"

namespace quorate::bench {

class Callers {
 public:
  using Done = std::function<void(const absl::Status&)>;
  using Call = std::function<void(Done)>;

  // `crowd` is empty for the one caller whose wait is timed. Every Done must have run before the destructor does.
  Callers(std::string crowd, MemberTrace* trace, Call call);

  // Call it first, or after "rested".
  void Start(int count);
  void Rest();

 private:
  void Attempt(int64_t began, int failures);
  void Ended(int64_t began, int failures, int64_t now, const absl::Status& status);

  const std::string crowd_;
  MemberTrace* const trace_;
  const Call call_;
  int active_ = 0;
  bool resting_ = false;
  const std::unique_ptr<Executor> executor_;  // the only user of the two fields above
};

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_ELECTION_CALLERS_H_
