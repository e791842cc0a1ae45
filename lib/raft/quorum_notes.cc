#include "raft/quorum_notes.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/crc32c.h"
#include "base/little_endian.h"
#include "base/random_uuid.h"
#include "quorate/limits.h"

namespace quorate::raft {
namespace {

constexpr NodeId kNoteNode{INT32_MAX};
// The last four bytes of a note's directory id are "QRN" and a type: a HistoryOrigin, or one of those below.
constexpr uint64_t kNoteTag = 0x51524E00, kNoteTagMask = 0xFFFFFF00, kNoteTypeMask = 0xFF;
constexpr uint64_t kHostVersionNote = 4, kReplacedNote = 5, kLevelNote = 6;
constexpr uint64_t kClosedNote = 9;
constexpr uint64_t kStateNote = 7, kStatePrecedesLog = 1, kAwaitsMajority = 2, kMayGrow = 4;
constexpr uint64_t kEpochNote = 8, kSessionsEndNote = 10;

bool IsNote(const ReplicaKey& key) {
  return key.id == kNoteNode && (key.directory.value().low() & kNoteTagMask) == kNoteTag;
}

ReplicaKey MakeNote(uint64_t type, uint64_t value, uint64_t checksum = 0) {
  return {kNoteNode, DirectoryId(Uuid(value, (checksum << 32) | kNoteTag | type))};
}

// The note has one bit for each removed replica. An earlier release may take a replica off the list and keep the note,
// which shifts the bits. The checksum of the list then voids the note.
ReplicaKey ReplacedNote(const std::vector<ReplicaKey>& removed, const std::vector<ReplicaKey>& replaced) {
  static_assert(limits::kRemovedVotersMax <= 64);
  uint64_t bits = 0;
  uint64_t bit = 1;
  std::string keys;
  for (const ReplicaKey& key : removed) {
    if (std::ranges::count(replaced, key) > 0) bits |= bit;
    bit <<= 1;
    AppendLittleEndian(key.id.value(), &keys);
    AppendLittleEndian(key.directory.value().high(), &keys);
    AppendLittleEndian(key.directory.value().low(), &keys);
  }
  return MakeNote(kReplacedNote, bits, Crc32c(keys));
}

std::vector<ReplicaKey> ReplacedIn(const std::vector<ReplicaKey>& removed, const ReplicaKey& note) {
  std::vector<ReplicaKey> replaced;
  uint64_t bits = note.directory.value().high();
  for (const ReplicaKey& key : removed) {
    if ((bits & 1) != 0) replaced.push_back(key);
    bits >>= 1;
  }
  if (ReplacedNote(removed, replaced) != note) replaced.clear();
  return replaced;
}

}  // namespace

HistoryId DrawHistoryId(HistoryOrigin origin, Random* random) {
  const Uuid drawn = RandomUuid(random);
  return HistoryId(Uuid(drawn.high(), (drawn.low() << 32) | kNoteTag | static_cast<uint64_t>(origin)));
}

HistoryOrigin OriginOf(const HistoryId& id) { return static_cast<HistoryOrigin>(id.value().low() & kNoteTypeMask); }

HistoryId RestoredFrom(uint64_t backup, const HistoryId& drawn) {
  return HistoryId(Uuid((backup >> 32 << 32) | (drawn.value().high() & UINT32_MAX), drawn.value().low()));
}

QuorumNotes NotesIn(const std::vector<ReplicaKey>& removed) {
  QuorumNotes notes;
  for (const ReplicaKey& key : removed) {
    if (!IsNote(key)) continue;
    const Uuid& value = key.directory.value();
    const uint64_t type = value.low() & kNoteTypeMask;
    if (type == kClosedNote) notes.is_closed = true;
    if (type == kHostVersionNote) notes.host_version = static_cast<int32_t>(value.high() & INT32_MAX);
    if (type == kLevelNote) notes.level = static_cast<int16_t>(value.high() & INT16_MAX);
    if (type == kReplacedNote) notes.replaced = ReplacedIn(WithoutNotes(removed), key);
    if (type == kSessionsEndNote) notes.sessions_end = Epoch(static_cast<int32_t>(value.high() & INT32_MAX));
    if (type == kStateNote) {
      notes.state_precedes_log = (value.high() & kStatePrecedesLog) != 0;
      notes.awaits_majority = (value.high() & kAwaitsMajority) != 0;
      notes.may_grow = (value.high() & kMayGrow) != 0;
    }
    if (type < kHostVersionNote) notes.parent = std::exchange(notes.history, HistoryId(value));
  }
  return notes;
}

std::vector<ReplicaKey> WithoutNotes(std::vector<ReplicaKey> removed) {
  std::erase_if(removed, IsNote);
  return removed;
}

// The notes come last, because earlier releases drop the first entry of a full list.
std::vector<ReplicaKey> WithNotes(std::vector<ReplicaKey> removed, const QuorumNotes& notes) {
  std::erase_if(removed, IsNote);
  std::vector<ReplicaKey> entries;
  for (const HistoryId& id : {notes.parent, notes.history}) {
    if (!id.is_zero()) entries.push_back({kNoteNode, DirectoryId(id.value())});
  }
  if (notes.is_closed) entries.push_back(MakeNote(kClosedNote, 1));
  if (notes.sessions_end > Epoch(0)) entries.push_back(MakeNote(kSessionsEndNote, notes.sessions_end.value()));
  const uint64_t state = (notes.state_precedes_log ? kStatePrecedesLog : 0) |
                         (notes.awaits_majority ? kAwaitsMajority : 0) | (notes.may_grow ? kMayGrow : 0);
  if (state != 0) entries.push_back(MakeNote(kStateNote, state));
  if (notes.host_version > 0) entries.push_back(MakeNote(kHostVersionNote, notes.host_version));
  if (notes.level > 0) entries.push_back(MakeNote(kLevelNote, notes.level));
  const size_t room = limits::kRemovedVotersMax - entries.size() - (notes.replaced.empty() ? 0 : 1);
  while (removed.size() > room) removed.erase(removed.begin());
  if (!notes.replaced.empty()) entries.push_back(ReplacedNote(removed, notes.replaced));
  removed.insert(removed.end(), entries.begin(), entries.end());
  return removed;
}

ReplicaKey EpochNote(const RecoveredState::EpochStart& epoch) {
  return MakeNote(kEpochNote,
                  static_cast<uint64_t>(epoch.start.value()) << 16 | (epoch.fingerprint & kNotedFingerprintMask),
                  epoch.epoch.value());
}

std::optional<RecoveredState::EpochStart> EpochNotedIn(const ReplicaKey& key) {
  const Uuid& value = key.directory.value();
  if (!IsNote(key) || (value.low() & kNoteTypeMask) != kEpochNote) return std::nullopt;
  return RecoveredState::EpochStart{Epoch(static_cast<int32_t>(value.low() >> 32)),
                                    Offset(static_cast<int64_t>(value.high() >> 16)),
                                    static_cast<uint32_t>(value.high() & kNotedFingerprintMask)};
}

ReplicaKey ProcessNote(const IncarnationId& process) { return {kNoteNode, DirectoryId(process.value())}; }

}  // namespace quorate::raft
