#include "raft/quorum_notes.h"

#include <utility>

#include "base/random_uuid.h"
#include "quorate/limits.h"

namespace quorate::raft {
namespace {

constexpr NodeId kNoteNode{INT32_MAX};
// The last four bytes of a note's directory id are "QRN" and a type: a HistoryOrigin, or kHostVersionNote.
constexpr uint64_t kNoteTag = 0x51524E00, kNoteTagMask = 0xFFFFFF00, kNoteTypeMask = 0xFF;
constexpr uint64_t kHostVersionNote = 4;

bool IsNote(const ReplicaKey& key) {
  return key.id == kNoteNode && (key.directory.value().low() & kNoteTagMask) == kNoteTag;
}

}  // namespace

HistoryId DrawHistoryId(HistoryOrigin origin, Random* random) {
  const Uuid drawn = RandomUuid(random);
  return HistoryId(Uuid(drawn.high(), (drawn.low() << 32) | kNoteTag | static_cast<uint64_t>(origin)));
}

HistoryOrigin OriginOf(const HistoryId& id) { return static_cast<HistoryOrigin>(id.value().low() & kNoteTypeMask); }

QuorumNotes NotesIn(const std::vector<ReplicaKey>& removed) {
  QuorumNotes notes;
  for (const ReplicaKey& key : removed) {
    if (!IsNote(key)) continue;
    const Uuid& value = key.directory.value();
    const uint64_t type = value.low() & kNoteTypeMask;
    if (type == kHostVersionNote) notes.host_version = static_cast<int32_t>(value.high() & INT32_MAX);
    if (type < kHostVersionNote) notes.parent = std::exchange(notes.history, HistoryId(value));
  }
  return notes;
}

// The notes come last, because earlier releases drop the first entry of a full list.
std::vector<ReplicaKey> WithNotes(std::vector<ReplicaKey> removed, const QuorumNotes& notes) {
  std::erase_if(removed, IsNote);
  for (const HistoryId& id : {notes.parent, notes.history}) {
    if (!id.is_zero()) removed.push_back({kNoteNode, DirectoryId(id.value())});
  }
  if (notes.host_version > 0) {
    removed.push_back({kNoteNode, DirectoryId(Uuid(notes.host_version, kNoteTag | kHostVersionNote))});
  }
  while (removed.size() > limits::kRemovedVotersMax) removed.erase(removed.begin());
  return removed;
}

ReplicaKey ProcessNote(const IncarnationId& process) { return {kNoteNode, DirectoryId(process.value())}; }

}  // namespace quorate::raft
