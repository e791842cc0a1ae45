// File: quorum/context/full_disk_text.h
//
// Names the disk in the errors of a replica that has stopped storing records for lack of space. Its reads and writes
// wait for records that never arrive, and their timeouts would otherwise point to the leader or the state machine.
//
// Use it only on the engine's strand.
#ifndef QUORATE_QUORUM_CONTEXT_FULL_DISK_TEXT_H_
#define QUORATE_QUORUM_CONTEXT_FULL_DISK_TEXT_H_

#include "absl/strings/string_view.h"
#include "quorum/context/engine_context.h"

namespace quorate::quorum {

// What to append to the message of a timeout. It is empty while the disk takes records.
inline absl::string_view FullDiskText(const EngineContext& context) {
  // A host that refuses even an empty proposal that frees space takes no records.
  const bool takes_none = context.tenancy.sharing().disk
                              ? !context.tenancy.resources().AdmitToDisk(0, /*frees_space=*/true).ok()
                              : context.disk_room.FetchCredit() == 0;
  return takes_none ? "; this node's disk is too full to take records, so free space there, or call another node" : "";
}

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_CONTEXT_FULL_DISK_TEXT_H_
