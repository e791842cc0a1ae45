#include "store.h"

#include <cstddef>
#include <string>

namespace coordination {
namespace {

constexpr size_t kRecordBytesMax = 256;

// Fails for a kind of record that a later program has added: skipping it would let the members diverge.
absl::StatusOr<Record> Decode(absl::string_view bytes) {
  Record record;
  if (bytes.size() > kRecordBytesMax) return absl::InvalidArgumentError("the command is too long");
  const bool is_known = record.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) &&
                        (record.has_command() ? record.command().kind_case() != 0 : record.kind_case() != 0);
  if (!is_known) return absl::InvalidArgumentError("the command is unknown");
  return record;
}

std::string Tick() {
  Record tick;
  tick.mutable_tick();
  return tick.SerializeAsString();
}

// Returns the snapshot record that has `value` in this field.
template <auto kField, typename Value>
std::string Encode(const Value& value) {
  SnapshotRecord record;
  *(record.*kField)() = value;
  return record.SerializeAsString();
}

template <auto kField, typename Map>
std::unique_ptr<quorate::SnapshotSource> EncodeAll(const Map& map) {
  return quorate::SnapshotOf(map, [](const auto& /*key*/, const auto& value) { return Encode<kField>(value); });
}

// The members' settings may differ, so Apply must not use them. The leader decides by its own, and writes the decision.
void TrimFeed(quorate::LeaderContext& leader, const State& state, uint32_t length) {
  Record trim;
  trim.set_trim_feed_to(length);
  while (leader.Sleep(absl::Seconds(1))) {
    const bool is_too_long = leader.Read([&] { return state.feed.changes.size() > length; }).value_or(false);
    if (is_too_long) leader.Write(trim.SerializeAsString(), {.frees_space = true}).IgnoreError();
  }
}

}  // namespace

void Store::Configure(quorate::QuorumMemberOptions& options, uint32_t feed_length) {
  options.state_machine = this;
  options.validate = [](absl::string_view bytes) { return Decode(bytes).status(); };
  options.while_leading = [this, feed_length](quorate::LeaderContext& leader) {
    leader.Write(Tick()).IgnoreError();  // renews the sessions now, and not when the first of them is due
    TrimFeed(leader, state, feed_length);
  };
}

absl::Status Store::Apply(absl::Span<const quorate::CommittedRecord> records) {
  for (const quorate::CommittedRecord& committed : records) {
    const absl::StatusOr<Record> record = Decode(committed.data);
    if (!record.ok()) return record.status();
    Position position;
    position.set_epoch(committed.epoch.value());
    position.set_offset(committed.offset.value());
    const Result result = state.Apply(*record, position, absl::ToUnixMillis(committed.time));
    if (committed.result != nullptr) *committed.result = result.SerializeAsString();
  }
  feed_signal.Announce(state.feed.last());
  return absl::OkStatus();
}

absl::StatusOr<std::optional<quorate::ScheduledRecord>> Store::NextScheduledRecord() {
  if (state.deadlines.empty()) return std::nullopt;
  const auto& [deadline_ms, session] = state.deadlines.begin()->first;
  return quorate::ScheduledRecord{.time = absl::FromUnixMillis(deadline_ms), .data = Tick()};
}

absl::StatusOr<std::unique_ptr<quorate::SnapshotSource>> Store::CaptureSnapshot() {
  return quorate::SnapshotOfParts(Encode<&SnapshotRecord::mutable_last_applied>(state.last_applied),
                                  EncodeAll<&SnapshotRecord::mutable_session>(state.sessions),
                                  EncodeAll<&SnapshotRecord::mutable_lock>(state.locks),
                                  EncodeAll<&SnapshotRecord::mutable_counter>(state.counters),
                                  Encode<&SnapshotRecord::mutable_feed_begins_after>(state.feed.begins_after),
                                  EncodeAll<&SnapshotRecord::mutable_change>(state.feed.changes));
}

absl::Status Store::LoadSnapshot(quorate::SnapshotRecords& records, quorate::LogPosition /*position*/) {
  state = State();
  while (true) {
    const absl::StatusOr<std::optional<absl::string_view>> bytes = records.Next();
    if (!bytes.ok() || !bytes->has_value()) return bytes.status();
    SnapshotRecord record;
    if (!record.ParseFromString(std::string(**bytes)) || record.kind_case() == 0) {
      return absl::DataLossError("a snapshot record is unknown");
    }
    if (record.has_last_applied()) state.last_applied = record.last_applied();
    if (record.has_session()) state.Put(record.session());
    if (record.has_lock()) state.locks[record.lock().name()] = record.lock();
    if (record.has_counter()) state.counters[record.counter().name()] = record.counter();
    if (record.has_feed_begins_after()) state.feed.begins_after = record.feed_begins_after();
    if (record.has_change()) state.feed.changes[record.change().position()] = record.change();
  }
}

}  // namespace coordination
