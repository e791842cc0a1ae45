#include "base/election_state.h"

#include <cstdint>

#include "absl/strings/str_cat.h"
#include "base/crc32c.h"
#include "quorate/status.h"

namespace quorate {

void AppendEpochAndVote(const ElectionState& state, std::string* out) {
  AppendLittleEndian(state.epoch.value(), out);
  AppendLittleEndian(state.voted_for.id.value(), out);
  AppendLittleEndian(state.voted_for.directory.value().high(), out);
  AppendLittleEndian(state.voted_for.directory.value().low(), out);
  AppendLittleEndian(state.leader.value(), out);
}

ElectionState TakeEpochAndVote(ByteReader* in) {
  ElectionState state;
  state.epoch = Epoch(in->Take<int32_t>());
  state.voted_for.id = NodeId(in->Take<int32_t>());
  const auto high = in->Take<uint64_t>();
  state.voted_for.directory = DirectoryId(Uuid(high, in->Take<uint64_t>()));
  state.leader = NodeId(in->Take<int32_t>());
  return state;
}

void AppendStoredStanding(const StoredStanding& standing, std::string* out) {
  for (const HistoryId& id : {standing.history, standing.founding}) {
    AppendLittleEndian(id.value().high(), out);
    AppendLittleEndian(id.value().low(), out);
  }
  for (const bool flag : {standing.blank, standing.heard_of_history, standing.superseded}) {
    AppendLittleEndian(static_cast<uint8_t>(flag), out);
  }
  AppendLittleEndian(standing.committed.epoch.value(), out);
  AppendLittleEndian(standing.committed.end.value(), out);
  AppendLittleEndian(standing.committed_fingerprint, out);
  AppendLittleEndian(static_cast<uint8_t>(standing.contradicted), out);
  AppendLittleEndian(standing.start_epoch.value(), out);
  AppendLittleEndian(standing.start_fingerprint, out);
}

StoredStanding TakeStoredStanding(ByteReader* in) {
  StoredStanding standing;
  for (HistoryId* id : {&standing.history, &standing.founding}) {
    const auto high = in->Take<uint64_t>();
    *id = HistoryId(Uuid(high, in->Take<uint64_t>()));
  }
  for (bool* flag : {&standing.blank, &standing.heard_of_history, &standing.superseded}) {
    *flag = in->Take<uint8_t>() != 0;
  }
  standing.committed.epoch = Epoch(in->Take<int32_t>());
  standing.committed.end = Offset(in->Take<int64_t>());
  standing.committed_fingerprint = in->Take<uint32_t>();
  standing.contradicted = in->Take<uint8_t>() != 0;
  standing.start_epoch = Epoch(in->Take<int32_t>());
  standing.start_fingerprint = in->Take<uint32_t>();
  return standing;
}

std::string ElectionStateToBytes(const ElectionState& state) {
  std::string fields;
  AppendEpochAndVote(state, &fields);
  AppendStoredStanding(state.standing, &fields);
  std::string bytes;
  AppendLittleEndian(Crc32c(fields), &bytes);
  return bytes + fields;
}

// A later release may append fields.
absl::StatusOr<ElectionState> ElectionStateFromBytes(absl::string_view bytes) {
  ByteReader in(bytes);
  const auto crc = in.Take<uint32_t>();
  ElectionState state = TakeEpochAndVote(&in);
  state.standing = TakeStoredStanding(&in);
  if (in.ok() && crc == Crc32c(bytes.substr(sizeof(crc)))) return state;
  return MakeError(Reason::kCorruption, Outcome::kNotApplied,
                   absl::StrCat("these ", bytes.size(),
                                " bytes are no election state: an ElectionStateStore must keep its bytes unchanged"));
}

absl::StatusOr<std::optional<ElectionState>> LoadElectionState(ElectionStateStore& store) {
  const absl::StatusOr<std::optional<std::string>> bytes = store.Load();
  if (!bytes.ok()) return bytes.status();
  if (!bytes->has_value()) return std::optional<ElectionState>();
  const absl::StatusOr<ElectionState> state = ElectionStateFromBytes(**bytes);
  if (!state.ok()) return state.status();
  return std::optional<ElectionState>(*state);
}

}  // namespace quorate
