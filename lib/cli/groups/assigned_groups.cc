#include "cli/groups/assigned_groups.h"

#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cli/common/connection.h"
#include "quorate/inspection_client.h"

namespace quorate::cli {
namespace {

std::vector<TopicPartition> PartitionsOf(const std::vector<AssignedMember::Partition>& from) {
  std::vector<TopicPartition> partitions;
  for (const AssignedMember::Partition& partition : from) partitions.emplace_back(partition.topic, partition.partition);
  return partitions;
}

void FillIn(const AssignedGroup& from, GroupDescription* group) {
  group->status = absl::OkStatus();
  group->state = from.state;
  group->assignor = from.assignor;
  group->epoch = absl::StrCat(from.epoch);
  group->assignment_epoch = absl::StrCat(from.assignment_epoch);
  group->members.clear();
  for (const AssignedMember& member : from.members) {
    group->members.push_back({member.member_id, member.instance_id, member.client_id, member.host,
                              PartitionsOf(member.assignment), absl::StrCat(member.epoch),
                              PartitionsOf(member.target)});
  }
}

}  // namespace

void FillInAssignedGroups(const std::string& bootstrap_server, absl::Duration timeout,
                          std::vector<GroupDescription>* groups) {
  std::unique_ptr<InspectionClient> client;
  for (GroupDescription& group : *groups) {
    if (group.status.ok() && group.state != "Dead") continue;
    if (client == nullptr) {
      absl::StatusOr<std::vector<Endpoint>> servers = ParseEndpointList(bootstrap_server, "--bootstrap-server");
      if (!servers.ok()) return;
      auto made = InspectionClient::Create({.servers = *std::move(servers), .timeout = timeout});
      if (!made.ok()) return;
      client = *std::move(made);
    }
    if (const absl::StatusOr<AssignedGroup> found = client->DescribeGroup(group.group); found.ok()) {
      FillIn(*found, &group);
    }
  }
}

}  // namespace quorate::cli
