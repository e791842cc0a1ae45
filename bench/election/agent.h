// `election agent` runs on each host, and is the parent of that host's member or client. It needs only its standard
// input and output, so it works through ssh. Its settings also come as lines, which no remote shell can split.
//
//   directory PATH    create the child's working directory
//   argument WORD     append to the child's command
//   peer SYSTEM       the child is Kafka or etcd: translate its log, and obey a member's commands in its place
//   log, gate         show that log; make that child's syncs wait for "sync" and "stall"
//   start             start the child; "exited" reports its end
//   signal NUMBER     send it a signal, and say "did"
//   clock             say "clock"
//
// Other lines go to the child (member.h). When its input ends, the agent kills the child and removes the directory.
#ifndef QUORATE_BENCH_ELECTION_AGENT_H_
#define QUORATE_BENCH_ELECTION_AGENT_H_

namespace quorate::bench {

// Returns the exit code.
int RunAgent();

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_ELECTION_AGENT_H_
