// File: tests/simulator/remote_callers.h
//
// Connects the shipped ProposalClient, and with it the key router, to a simulated quorum, which also plays a topic's
// only partition. The servers' ends are stand-ins that decode a request and pass it to their node.
//
// A connection is ordered. It stalls while its member is frozen or cut off, and breaks when the member dies or by
// chance. What the client had sent before a break may still arrive, late.
#ifndef QUORATE_TESTS_SIMULATOR_REMOTE_CALLERS_H_
#define QUORATE_TESTS_SIMULATOR_REMOTE_CALLERS_H_

#include <functional>
#include <memory>
#include <string>

#include "quorate/proposal_client.h"
#include "simulator/supervised_quorum.h"

namespace quorate::testing::simulator {

// It must outlive its clients, and the scheduler must not run afterwards.
struct RemoteCallers {
  enum class Kind : uint8_t { kStream, kUnary, kByKey };
  std::unique_ptr<ProposalClient> MakeClient(Kind kind);

  Scheduler* scheduler;
  SupervisedQuorum* quorum;
  Deployment deployment;
  Xoshiro random;
  std::function<std::string(int member)> query = {};
  int cut_off = -1;  // the member that no client reaches
  Machine machine{scheduler, Scheduler::kNobody, random.Next(), {}};
};

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTS_SIMULATOR_REMOTE_CALLERS_H_
