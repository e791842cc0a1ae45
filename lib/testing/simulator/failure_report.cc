#include "testing/simulator/failure_report.h"

#include <iterator>
#include <optional>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "base/overloaded.h"

namespace quorate::testing::simulator {
namespace {

struct Invariant {
  absl::string_view id;
  absl::string_view text;
};
constexpr Invariant kInvariants[] = {
    {"I-01", "at most one leader in each epoch, over the whole history"},
    {"I-02", "a replica grants at most one candidate its vote in an epoch, restarts included"},
    {"I-03", "epochs never fall, and what a message says is stored before it is said"},
    {"I-04", "a leader never truncates its own log"},
    {"I-05", "the same offset and epoch in two logs mean the same bytes there and before"},
    {"I-06", "whoever is elected has everything that was ever committed"},
    {"I-07", "one record at each committed offset, on all nodes and for ever"},
    {"I-08", "what a leader commits is on the disks of a majority of the voters in force"},
    {"I-09", "a leader commits only through a record of its own epoch"},
    {"I-10", "high watermarks don't fall, and don't pass the end of the log"},
    {"I-11", "log start <= snapshot <= applied <= high watermark <= log end, all at batch boundaries"},
    {"I-12", "only what is on the disk is acknowledged"},
    {"I-13", "nothing committed is truncated, nothing is trimmed without a snapshot that covers it"},
    {"I-14", "voter sets change by one voter at a time, and the latest in the log is in force"},
    {"I-15", "any two majorities that could decide at the same time share a voter"},
    {"I-16", "only voters of the set in force count"},
    {"I-17", "the same records lead to the same state and the same answers on every node"},
    {"I-18", "a state machine that is loaded from a snapshot goes on as the one that it was taken of"},
    {"I-20", "the answers that clients got are those of a single copy"},
    {"I-21", "an acknowledged proposal takes effect once, a refused one never"},
    {"I-23", "a state machine is shown what is committed, in order, without a gap"},
    {"I-24", "every call is completed exactly once"},
    {"I-25", "what waits is bounded, and nothing grows when nothing happens"},
    {"I-26", "soon after the last fault there is a leader, and all calls end"},
    {"I-27", "without faults there are no elections"},
    {"I-28", "in the end all nodes have the same, and their disks open again"},
    {"I-29", "damaged bytes are never passed on"},
    {"I-30", "a node that stops itself has a reason, and says it"},
};

std::string Seconds(Instant when) { return absl::StrFormat("%.6f s", static_cast<double>(when.nanos()) / 1e9); }

}  // namespace

absl::string_view InvariantText(absl::string_view invariant) {
  for (const Invariant& known : kInvariants) {
    if (known.id == invariant) return known.text;
  }
  return "";
}

std::string FindDifference(const Shrunk& shrunk, const Subject& subject, const WorkloadFactory& workload) {
  const auto is_about_states = [](const std::optional<Violation>& violation) {
    return violation.has_value() &&
           (violation->invariant == "I-17" || violation->invariant == "I-18" || violation->invariant == "I-20");
  };
  if (!is_about_states(shrunk.result.violation)) return "";
  StateTable states;
  RunOptions options;
  options.states = &states;
  const RunResult looked = Run(shrunk.plan, subject, workload, options);
  if (!states.difference().empty()) return states.difference();
  // What a snapshot forgets: a copy that was made of it answers otherwise.
  return is_about_states(looked.violation) ? absl::StrCat("Looked at after each record: ", looked.violation->what, "\n")
                                           : "";
}

std::string FailureReport(const SimulationPlan& drawn, const RunResult& failed, const Shrunk& shrunk,
                          const std::string& difference) {
  const Violation& violation = *shrunk.result.violation;
  std::string report =
      absl::StrCat("seed ", drawn.seed, " breaks ", violation.invariant, ": ", InvariantText(violation.invariant),
                   "\n\n  ", violation.what, "\n  at ", Seconds(violation.when), " of virtual time\n\n");
  if (!difference.empty()) absl::StrAppend(&report, difference, "\n");
  if (shrunk.runs > 0) {
    const size_t left = shrunk.plan.faults.size();
    absl::StrAppend(&report, "As drawn: ", drawn.faults.size(), " faults, and it failed at ",
                    Seconds(failed.violation->when), ". ", shrunk.runs, " tries left ",
                    left == 0 ? "none" : absl::StrCat(left), " of them:\n\n");
  }
  absl::StrAppend(&report, PrintPlan(shrunk.plan));
  return report;
}

// ---- Message text ---------------------------------------------------------------------------------------------------

namespace {

std::string Position(const LogPosition& at) { return absl::StrCat(at.end.value(), "@", at.epoch.value()); }

std::string Details(const MessageBody& body) {
  return std::visit(
      Overloaded{
          [](const VoteRequest& m) {
            return absl::StrCat(" log_end=", Position(m.log_end), m.pre_vote ? " pre_vote" : "");
          },
          [](const VoteResponse& m) {
            return absl::StrCat(m.granted ? " granted" : " refused", m.pre_vote ? " pre_vote" : "");
          },
          [](const FetchRequest& m) {
            return absl::StrCat(" session=", m.session, " from=", m.fetch_offset.value(), "@",
                                m.last_fetched_epoch.value(), " durable=", m.durable_end.value(),
                                " hw=", m.high_watermark.value(), " round=", m.read_round);
          },
          [](const FetchResponse& m) {
            std::string text = absl::StrCat(" session=", m.session, " base=", m.base_offset.value(),
                                            " hw=", m.high_watermark.value(), " round=", m.read_round);
            if (m.diverging.has_value()) absl::StrAppend(&text, " diverging=", Position(*m.diverging));
            if (m.snapshot.has_value()) absl::StrAppend(&text, " snapshot=", Position(*m.snapshot));
            for (const Batch& batch : m.batches) {
              absl::StrAppend(&text, " [", batch.base_offset().value(), ",", batch.end_offset().value(), ")@",
                              batch.epoch().value());
            }
            return text;
          },
          [](const ReadRequest& m) { return absl::StrCat(" read=", m.read_id); },
          [](const ReadResponse& m) { return absl::StrCat(" read=", m.read_id, " offset=", m.read_offset.value()); },
          [](const SnapshotRequest& m) {
            return absl::StrCat(" snapshot=", Position(m.snapshot), " position=", m.position);
          },
          [](const SnapshotResponse& m) {
            return absl::StrCat(" snapshot=", Position(m.snapshot), " position=", m.position, "+", m.data.size(),
                                " of ", m.total);
          },
          [](const VoterChangeRequest& m) {
            return absl::StrCat(" ", ToString(m.change.kind), " ", m.change.voter.key.ToString());
          },
          [](const VoterChangeResponse& m) { return absl::StrCat(" ", m.message); },
          [](const auto&) { return std::string(); },
      },
      body);
}

}  // namespace

std::string TimeText(Instant when) { return absl::StrFormat("%12.6f", static_cast<double>(when.nanos()) / 1e9); }

std::string MessageText(Instant when, const Message& message) {
  std::string text = absl::StrCat(TimeText(when), " ", message.from.id.value(), " -> ", message.to.id.value(), " ",
                                  message.TypeName());
  std::visit(
      [&](const auto& body) {
        if constexpr (requires { body.epoch; }) absl::StrAppend(&text, " epoch=", body.epoch.value());
        if constexpr (requires { body.topic; }) absl::StrAppend(&text, " topic=", static_cast<int>(body.topic));
        if constexpr (requires { body.error; }) {
          if (body.error != PeerError::kNone) absl::StrAppend(&text, " error=", static_cast<int>(body.error));
        }
      },
      message.body);
  return text + Details(message.body);
}

}  // namespace quorate::testing::simulator
