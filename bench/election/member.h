// One voter of the benchmark, as a process of its own: QuorumNode over TCP with files and fsync, as a host would embed
// it. Its parent gives commands on standard input, a line each, and reads on standard output what happened when
// (member_trace.h):
//
//   ready       say when a linearizable read succeeds
//   status      epoch, role, and this follower's timeout
//   write       propose one record, if this node leads
//   cut, heal   the network; stall, unstall: the disk (member_faults.h)
//   sync MS     add this time to each sync; apply MS: to each record in the state machine
//   call        start the timed caller, which writes; writers N, readers N: start a crowd; rest: stop all (callers.h)
//   transfer    hand leadership to whom it thinks best
//   stop        shut down in order, and end
#ifndef QUORATE_BENCH_ELECTION_MEMBER_H_
#define QUORATE_BENCH_ELECTION_MEMBER_H_

#include <memory>
#include <utility>

#include "absl/status/statusor.h"
#include "quorate/quorum_node.h"
#include "quorate/transport_adapters.h"

namespace quorate::bench {

// A member's port. This one serves only the other members, and needs no gRPC.
class MemberPort {
 public:
  virtual ~MemberPort() = default;
  virtual absl::StatusOr<std::unique_ptr<TcpListener>> Listen(TcpListenerOptions options) {
    return TcpListener::Create(std::move(options));
  }
  virtual absl::Status ServeClients(QuorumNode* /*node*/) { return absl::OkStatus(); }
  virtual void StopServing() {}
};

// Runs in the working directory until standard input ends, or "stop". Returns the exit code.
int MemberMain(int argc, char** argv, MemberPort* port);

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_ELECTION_MEMBER_H_
