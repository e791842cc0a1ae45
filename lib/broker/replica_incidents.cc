#include "broker/replica_incidents.h"

#include <vector>

#include "absl/strings/str_cat.h"

namespace quorate::broker {

std::string DescribeIncident(absl::string_view topic, int32_t partition, const partition::Incident& incident) {
  using Kind = partition::Incident::Kind;
  const auto line = [&](absl::string_view event, absl::string_view peer, absl::string_view effect) {
    return absl::StrCat("event=", event, " topic=", topic, " partition=", partition, " ", peer, "=",
                        incident.peer.value(), " offset=", incident.offset.value(), " effect=\"", effect, "\"");
  };
  switch (incident.kind) {
    case Kind::kTruncationRefused:
      return line("truncation_refused", "leader",
                  "the leader lacks committed records from this offset on; this replica keeps them and doesn't follow");
    case Kind::kFollowerAhead:
      return line("leader_lacks_records", "follower",
                  "the follower has committed records from this offset on that this replica lacks, so it stops "
                  "leading; if no other replica takes over, stop this broker, and if the partition then stays offline, "
                  "run an unclean election, which gives up this replica's newer records");
    case Kind::kRepairStarted:
      return line("replica_repair_started", "leader", "this replica copies the log again from this offset on");
    case Kind::kRepairImpossible:
      return line("replica_repair_postponed", "leader",
                  "the leader lacks records at this offset; this replica keeps its damaged log until the next leader");
  }
  return {};
}

std::string DescribeDamage(absl::string_view topic, int32_t partition, const partition::Replica& replica) {
  const std::vector<partition::OffsetRange>& ranges = replica.damaged();
  return absl::StrCat(
      "event=replica_damaged topic=", topic, " partition=", partition, " ranges=", ranges.size(),
      " first_offset=", ranges.front().begin.value(), " last_offset=", ranges.back().end.value() - 1, " effect=\"",
      replica.assignment().replicas.size() <= 1
          ? "no other replica exists; the damaged records are lost, and consumers skip them"
          : "consumers wait at the damaged records until another replica leads; followers that lack them "
            "wait until every registered replica has shown its log",
      "\"");
}

}  // namespace quorate::broker
