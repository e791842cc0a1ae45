// Tells whether an application's state machine is a DiskStateMachine, also if it was compiled with -fno-rtti.
#ifndef QUORATE_QUORUM_STATE_DATABASE_DISK_STATE_MACHINE_CAST_H_
#define QUORATE_QUORUM_STATE_DATABASE_DISK_STATE_MACHINE_CAST_H_

#include "quorate/disk_state_machine.h"

namespace quorate {

struct DiskStateMachineCast {
  // Null for any other state machine. keeps_state_on_disk proves nothing, because a wrapper may forward it.
  static DiskStateMachine* From(StateMachine& machine) {
    return machine.quorate_internal_is_disk_state_machine() ? static_cast<DiskStateMachine*>(&machine) : nullptr;
  }
};

}  // namespace quorate

#endif  // QUORATE_QUORUM_STATE_DATABASE_DISK_STATE_MACHINE_CAST_H_
