// What the hosts that hosts.py runs have in common. Their first arguments are ID MEMBERS DIRECTORY GROUPS create|open.
#ifndef QUORATE_BENCH_COMPARE_GROUPS_HOST_SETUP_H_
#define QUORATE_BENCH_COMPARE_GROUPS_HOST_SETUP_H_

#include <cstdio>
#include <cstdlib>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "quorate/quorum_host.h"

namespace quorate::bench {

inline void Print(const std::string& line) {
  std::fputs((line + "\n").c_str(), stdout);
  std::fflush(stdout);
}

[[noreturn]] inline void Fail(const absl::Status& status) {
  std::fprintf(stderr, "%s\n", status.ToString().c_str());
  std::_Exit(1);
}

inline int NumberIn(const char* argument) {
  int number = 0;
  if (!absl::SimpleAtoi(argument, &number)) Fail(absl::InvalidArgumentError(absl::StrCat(argument, " is no number")));
  return number;
}

// Opens the host with one group for each shard. A shard gets its `node`, and then a call of OnOpen.
template <typename Shard>
std::unique_ptr<QuorumHost> StartHost(char** argv, QuorumHostOptions options, std::deque<Shard>& shards) {
  options.id = NodeId(NumberIn(argv[1]));
  options.members = argv[2];
  options.storage.path = argv[3];
  auto host = QuorumHost::Open(std::move(options));
  if (!host.ok()) Fail(host.status());
  std::vector<ClusterId> ids;
  absl::flat_hash_map<ClusterId, Shard*> by_id;
  for (Shard& shard : shards) {
    ids.push_back(*ParseClusterId(absl::StrCat("group-", ids.size())));
    by_id[ids.back()] = &shard;
  }
  (*host)->WatchGroups([raw = host->get(), by_id = std::move(by_id)](const GroupEvent& event) {
    if (event.kind != GroupEvent::Kind::kAdded) Fail(absl::InternalError("a group has removed this host"));
    Shard& shard = *by_id.at(event.group);
    auto node = raw->OpenGroup({.cluster_id = event.group}, {.state_machine = &shard, .on_fault = Fail});
    if (!node.ok()) Fail(node.status());
    shard.node = *std::move(node);
    shard.OnOpen();
  });
  if (argv[5] == std::string("create")) {
    if (const absl::Status made = (*host)->CreateGroups(ids, *ParseMembers(argv[2])); !made.ok()) Fail(made);
  }
  return *std::move(host);
}

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_COMPARE_GROUPS_HOST_SETUP_H_
