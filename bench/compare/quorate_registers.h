// What quorate_host and guide_host have in common: the state machine, the flags for timeouts, and the answers to
// everything but writes.
#ifndef QUORATE_BENCH_COMPARE_QUORATE_REGISTERS_H_
#define QUORATE_BENCH_COMPARE_QUORATE_REGISTERS_H_

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "compare/host_program.h"
#include "host/connection.h"
#include "quorate/quorum_node.h"

namespace quorate::compare {

// A Write, or a snapshot's record, ends once it has so many bytes.
inline constexpr size_t kPieceBytes = 512u << 10;

inline void AddSetting(testing::FlagParser* parser, const char* name, int* value, int least, const char* help) {
  parser->Add(name, value, absl::StrCat(help, " (default: ", *value, ")")).Range(least, 1 << 20);
}

// Their defaults are the library's.
struct TimeoutFlags {
  void AddTo(testing::FlagParser* parser) {
    AddSetting(parser, "--election-timeout-ms", &election_ms, 1, "timeouts.election");
    AddSetting(parser, "--silence-min-ms", &silence_min_ms, 1, "timeouts.silence_min");
    AddSetting(parser, "--fetch-timeout-ms", &fetch_ms, 1, "timeouts.fetch");
  }

  void ApplyTo(QuorumTimeouts* timeouts) const {
    timeouts->election = absl::Milliseconds(election_ms);
    timeouts->silence_min = absl::Milliseconds(silence_min_ms);
    timeouts->fetch = absl::Milliseconds(fetch_ms);
  }

  int election_ms = static_cast<int>(absl::ToInt64Milliseconds(QuorumTimeouts().election));
  int silence_min_ms = static_cast<int>(absl::ToInt64Milliseconds(QuorumTimeouts().silence_min));
  int fetch_ms = static_cast<int>(absl::ToInt64Milliseconds(QuorumTimeouts().fetch));
};

// A capture copies the whole state, as in the host of Canonical's raft.
struct CopiedRegisters final : SnapshotSource {
  absl::StatusOr<std::optional<std::string>> Next() override {
    if (next == records.size()) return std::nullopt;
    return std::make_optional(std::move(records[next++]));
  }

  std::vector<std::string> records;
  size_t next = 0;
};

// A record of the log has one or more commands, each behind its length.
class FlatRegisters : public StateMachine {
 public:
  explicit FlatRegisters(NodeId self) : self_(self) {}

  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) {
      if (absl::Status applied = ApplyCommands(record.data, &values_); !applied.ok()) return applied;
    }
    return absl::OkStatus();
  }

  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override {
    auto copy = std::make_unique<CopiedRegisters>();
    for (const auto& [key, value] : values_) {
      if (copy->records.empty() || copy->records.back().size() >= kPieceBytes) copy->records.emplace_back();
      AppendSized(key, &copy->records.back());
      AppendSized(value, &copy->records.back());
    }
    return copy;
  }

  absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition /*position*/) override {
    values_.clear();
    while (true) {
      const absl::StatusOr<std::optional<absl::string_view>> record = records.Next();
      if (!record.ok() || !record->has_value()) return record.status();
      for (ByteReader in(**record); !in.AtEnd();) {
        const absl::string_view key = in.TakeString<uint32_t>(host::kRequestBytesMax);
        values_[key] = std::string(in.TakeString<uint32_t>(host::kRequestBytesMax));
        if (!in.ok()) return absl::DataLossError("a snapshot is malformed");
      }
    }
  }

  void OnLeadership(const Leadership& leadership) override { leads_ = leadership.leader == self_; }
  [[nodiscard]] bool leads() const { return leads_; }  // any thread

 private:
  const NodeId self_;
  RegisterMap values_;
  std::atomic<bool> leads_{false};
};

inline std::string OutcomeFor(const absl::Status& status) {
  if (status.ok()) return host::EncodeOutcome(host::Result::kOk, "");
  return host::EncodeRefusal(host::Result::kUnknown, {kNoNode, status.message()});
}

// Tells the status, hands the leadership over, and refuses any other command.
inline void AnswerNonWrite(QuorumNode* node, const host::Command& command, const host::Reply& reply) {
  if (command.operation == host::Operation::kStatus) {
    const QuorumDescription now = node->Describe();
    return reply.Answer(host::EncodeOutcome(
        host::Result::kOk,
        absl::StrCat("leader=", now.leader.value(), "\napplied_end=", now.applied_end.value(), "\n")));
  }
  if (int to = 0; command.operation == host::Operation::kTransfer && absl::SimpleAtoi(command.argument, &to)) {
    return node->TransferLeadership(NodeId(to), absl::Seconds(5),
                                    [reply](const absl::Status& moved) { reply.Answer(OutcomeFor(moved)); });
  }
  reply.Answer(host::EncodeRefusal(host::Result::kNotApplied,
                                   {kNoNode, "this host tells its status, hands over, and writes while it leads"}));
}

}  // namespace quorate::compare

#endif  // QUORATE_BENCH_COMPARE_QUORATE_REGISTERS_H_
