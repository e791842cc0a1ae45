#include "steady.h"

#include <utility>

#include "absl/strings/str_cat.h"

namespace quorate::bench {

absl::StatusOr<SteadyResult> RunSteady(ClusterOptions options, absl::Duration span, int readers) {
  const bool has_client = options.caller == CallerKind::kClient;
  int writers = std::exchange(options.member.load, 0);
  if (writers == 0 && readers == 0 && !has_client) writers = 1;

  SteadyResult result;
  int leader = 0;
  WatchedCluster watched(options, [&](const Line& line) {
    const bool of_crowd = line.kind() == "writes" || line.kind() == "reads";
    const size_t at = of_crowd ? 1 : 0;
    if (line.words[at] != "call" && line.words[at] != "failed") return;
    const char* const place = line.member == leader ? "leader " : "follower ";
    SteadyResult::Calls& calls = result.calls[of_crowd ? place + line.kind() : "client writes"];
    if (line.words[at] == "call") {
      calls.milliseconds.push_back(absl::ToDoubleMilliseconds(line.span(at + 1)));
    } else {
      ++calls.failures[line.words[at + 1]];
    }
  });
  absl::Status status = watched.Start();
  // The followers begin with their longest timeout, which would hide needless elections.
  if (status.ok()) status = watched.Listen(kFollowersAdapt);
  if (status.ok()) status = watched.AwaitLeader();
  if (!status.ok()) return status;
  leader = watched.leader();

  std::map<int, int> crowds;  // by member
  const auto start = [&](int member, const char* command, int count) {
    if (count == 0 || options.system != System::kQuorate) return;
    watched.cluster().Tell(member, absl::StrCat(command, " ", count));
    ++crowds[member];
  };
  start(leader, "writers", writers);
  start(leader, "readers", readers);
  if (options.voters > 1) start(leader % options.voters + 1, "readers", readers);
  status = watched.Listen(span);
  for (const auto& [member, count] : crowds) {
    if (status.ok()) status = watched.Rest(member, count);
  }
  if (status.ok() && has_client) status = watched.AwaitCall();
  if (status.ok()) status = watched.AwaitLeader();
  if (!status.ok()) return status;
  result.elections = watched.elections();
  return result;
}

}  // namespace quorate::bench
