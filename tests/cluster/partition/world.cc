#include "cluster/partition/world.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace quorate::partition {

World::World(const WorldOptions& options) : stage_(options) {
  for (int id = 1; id <= options.replicas; ++id) brokers_.Start(id);
}

bool World::RunUntil(const std::function<bool()>& done, absl::Duration time) {
  const Instant end = stage_.now() + time;
  while (stage_.now() < end) {
    if (done()) return true;
    RunFor(absl::Milliseconds(5));
  }
  return done();
}

bool World::Settled() const {
  if (controller_.truth().isr.size() != controller_.truth().replicas.size()) return false;
  const WorldNode& leader = stage_.nodes[static_cast<size_t>(std::max(controller_.truth().leader.value(), 1))];
  if (leader.replica == nullptr || leader.replica->role() != Replica::Role::kLeader) return false;
  if (clients_.Unacknowledged() > 0) return false;
  for (int id = 1; id <= stage_.options.replicas; ++id) {
    const WorldNode& self = stage_.nodes[static_cast<size_t>(id)];
    if (self.replica == nullptr || !self.waiting.empty() || !self.calls.empty()) return false;
    if (self.replica->start() < referee_.deleted_below()) return false;
    if (self.replica->end() != leader.replica->end() || self.replica->high_watermark() != leader.replica->end()) {
      return false;
    }
  }
  return true;
}

std::string World::Describe() const {
  std::string text = absl::StrCat("leader ", controller_.truth().leader.value(), " epoch ",
                                  controller_.truth().leader_epoch, "/", controller_.truth().partition_epoch, " isr");
  for (const NodeId member : controller_.truth().isr) absl::StrAppend(&text, " ", member.value());
  for (int id = 1; id <= stage_.options.replicas; ++id) {
    const WorldNode& self = stage_.nodes[static_cast<size_t>(id)];
    absl::StrAppend(&text, "\nnode ", id, ": ");
    if (self.replica == nullptr) {
      absl::StrAppend(&text, "down");
      continue;
    }
    const Replica& replica = *self.replica;
    absl::StrAppend(&text, "role ", static_cast<int>(replica.role()), " epoch ", replica.assignment().leader_epoch, "/",
                    replica.assignment().partition_epoch, " start ", replica.start().value(), " hw ",
                    replica.high_watermark().value(), " durable ", replica.durable().value(), " end ",
                    replica.end().value(), replica.open() ? "" : " closed",
                    replica.stands_still() ? " fetching suspended" : "", " waiting ", self.waiting.size(), " disk ",
                    self.calls.size(), " fetching ", self.fetching, " epochs");
    for (const EpochStart& entry : replica.epochs().entries()) {
      absl::StrAppend(&text, " ", entry.epoch, "@", entry.start.value());
    }
  }
  absl::StrAppend(&text, "\nunacknowledged batches: ", clients_.Unacknowledged());
  return text;
}

}  // namespace quorate::partition
