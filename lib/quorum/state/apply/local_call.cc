#include "quorum/state/apply/local_call.h"

#include <utility>

namespace quorate::quorum {
namespace {

thread_local const StateMachine* machine_of_local_call = nullptr;

}  // namespace

LocalCall::LocalCall(const StateMachine* machine) : outer_(std::exchange(machine_of_local_call, machine)) {}

LocalCall::~LocalCall() { machine_of_local_call = outer_; }

bool LocalCall::RunsFor(const StateMachine* machine) { return machine_of_local_call == machine; }

}  // namespace quorate::quorum
