#include "testing/simulator/disk_checks.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"
#include "raft/control_records.h"

namespace quorate::testing::simulator {

void DiskChecks::LogOpened(int node, const LogBounds& bounds, const std::vector<Batch>& batches) {
  Replica& replica = evidence_.At(node);
  const Offset start = bounds.start.end;
  std::optional<uint64_t> chain = evidence_.history.ChainAt(start);
  if (!chain.has_value()) chain = replica.log.ChainAt(start);
  if (!chain.has_value()) {
    return evidence_.Fail("I-11", absl::StrCat("the log of node ", node, " begins at offset ", start.value(),
                                               ", which is no boundary of what was committed"));
  }
  const Offset promised = replica.durable;
  const std::optional<uint64_t> promised_chain = replica.log.ChainAt(promised);
  replica.log.Reset(start, *chain);
  if (start == Offset(0)) replica.voter_records.clear();
  std::erase_if(replica.voter_records, [&](const auto& record) { return record.first >= start; });
  if (replica.voter_records.empty() && evidence_.history.VotersAsOf(start) != nullptr) {
    replica.voter_records.push_back(*evidence_.history.VotersAsOf(start));
  }
  for (const Batch& batch : batches) {
    if (auto wrong = evidence_.history.Note(batch, replica.log.Append(batch))) return evidence_.Fail("I-05", *wrong);
    auto sets = raft::VoterSetsIn(batch);
    if (sets.ok()) replica.voter_records.insert(replica.voter_records.end(), sets->begin(), sets->end());
  }
  replica.durable = replica.on_disk = replica.log.end();
  if (promised <= std::max(start, replica.reset_to)) return;
  if (replica.log.end() < promised || replica.log.ChainAt(promised) != promised_chain) {
    evidence_.Fail("I-12", absl::StrCat("node ", node, " said that its log is on disk up to offset ", promised.value(),
                                        "; after a restart it ends at ", replica.log.end().value(),
                                        replica.log.end() < promised ? "" : " and is another one"));
  }
}

void DiskChecks::Audited(int node, const std::optional<ElectionState>& vote, const LogBounds& bounds,
                         const std::vector<Batch>& batches) {
  const Replica& replica = evidence_.At(node);
  if (replica.persisted.has_value() && (!vote.has_value() || vote->epoch < replica.persisted->epoch)) {
    evidence_.Fail("I-03",
                   absl::StrCat("node ", node, " said that it had stored epoch ", replica.persisted->epoch.value(),
                                "; on its disk is epoch ", vote.has_value() ? vote->epoch.value() : 0));
  }
  const Offset promised = replica.durable;
  const std::optional<uint64_t> promised_chain = replica.log.ChainAt(promised);
  std::optional<uint64_t> chain = replica.log.ChainAt(bounds.start.end);
  if (!chain.has_value()) chain = evidence_.history.ChainAt(bounds.start.end);
  if (promised <= std::max(bounds.start.end, replica.reset_to) || !chain.has_value()) return;
  ShadowLog found;
  found.Reset(bounds.start.end, *chain);
  for (const Batch& batch : batches) found.Append(batch);
  if (found.ChainAt(promised) == promised_chain) return;
  evidence_.Fail("I-12", absl::StrCat("node ", node, " said that its log is on disk up to offset ", promised.value(),
                                      "; what is synced there ends at ", found.end().value()));
}

void DiskChecks::ElectionStateLoaded(int node, const std::optional<ElectionState>& state) {
  Replica& replica = evidence_.At(node);
  const std::optional<ElectionState> promised = std::exchange(replica.persisted, state);
  replica.epoch_at_start = state.has_value() ? state->epoch : Epoch(-1);
  if (!promised.has_value()) return;
  if (!state.has_value() || state->epoch < promised->epoch ||
      (state->epoch == promised->epoch && promised->voted_for.id != kNoNode &&
       state->voted_for != promised->voted_for)) {
    evidence_.Fail("I-03",
                   absl::StrCat("node ", node, " forgot its vote: it had stored epoch ", promised->epoch.value(),
                                " and a vote for node ", promised->voted_for.id.value(), ", and loaded epoch ",
                                state.has_value() ? state->epoch.value() : 0));
  }
}

void DiskChecks::ElectionStatePersisted(int node, const ElectionState& state) {
  Replica& replica = evidence_.At(node);
  if (!replica.alive) return;
  if (replica.persisted.has_value() && state.epoch < replica.persisted->epoch) {
    evidence_.Fail("I-03", absl::StrCat("node ", node, " stored epoch ", state.epoch.value(), " after ",
                                        replica.persisted->epoch.value()));
  }
  replica.persisted = state;
}

}  // namespace quorate::testing::simulator
