// Describes one quorum under test: its system, hosts, links, disks and callers.
#ifndef QUORATE_BENCH_ELECTION_CLUSTER_OPTIONS_H_
#define QUORATE_BENCH_ELECTION_CLUSTER_OPTIONS_H_

#include <atomic>
#include <string>
#include <vector>

#include "member_settings.h"
#include "network.h"

namespace quorate::bench {

enum class System { kQuorate, kKafka, kEtcd };

enum class CallerKind {
  kNone,
  kFollower,  // writes in a follower's process
  kClient,    // writes through the system's client, in a process of its own
};

struct ClusterOptions {
  System system = System::kQuorate;
  std::string program;    // our own path
  std::string directory;  // each member makes a folder in it, and removes that at the end
  int voters = 3;
  MemberSettings member;
  CallerKind caller = CallerKind::kNone;
  LinkKind link_kind = LinkKind::kDirect;
  LinkShape link;
  bool has_disk_faults = false;

  std::string launch;              // a shell command with {host} or {id}; empty: the members run here
  std::vector<std::string> hosts;  // with `launch`, each member's address
  std::string remote_program;      // the path of `program` there
  int port = 0;                    // the first of the members' ports; 0: free ones of this machine

  std::string kafka;  // the folder with its jars
  std::string etcd = "etcd";
  const std::atomic<bool>* cancelled = nullptr;
};

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_ELECTION_CLUSTER_OPTIONS_H_
