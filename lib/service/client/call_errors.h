// File: service/client/call_errors.h
//
// The errors that calls to one quorum and calls by key have in common.
//
// Any thread may call the functions.
#ifndef QUORATE_SERVICE_CLIENT_CALL_ERRORS_H_
#define QUORATE_SERVICE_CLIENT_CALL_ERRORS_H_

#include <algorithm>
#include <cstdint>
#include <exception>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "base/caught.h"
#include "quorate/limits.h"
#include "quorate/log_sinks.h"
#include "quorate/quorum_node.h"
#include "quorate/status.h"
#include "quorate/write_options.h"
#include "quorum/state/gathering.h"
#include "quorum/state/refusals.h"
#include "quorum/writes/call_rules.h"

namespace quorate::service {

// Refuses a call that no server could take.
inline absl::Status CheckCall(size_t records, size_t bytes, absl::Duration timeout) {
  if (timeout <= absl::ZeroDuration() || timeout == absl::InfiniteDuration()) {
    return MakeError(
        Reason::kInvalidArgument, Outcome::kNotApplied,
        absl::StrCat("a timeout of ", absl::FormatDuration(timeout), " was given; it must be positive and finite"));
  }
  if (records == 0) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "a proposal needs at least one record");
  }
  if (bytes > limits::kProposalBytesMax) {
    return MakeError(Reason::kTooLarge, Outcome::kNotApplied,
                     absl::StrCat(bytes, " bytes were given; at most ", limits::kProposalBytesMax, " can go at once"));
  }
  // A server can't decode such a proposal, and would end the stream that the other calls share.
  if (records > limits::kBatchRecordsMax) {
    return MakeError(
        Reason::kTooLarge, Outcome::kNotApplied,
        absl::StrCat(records, " records were given; at most ", limits::kBatchRecordsMax, " can go at once"));
  }
  return absl::OkStatus();
}

// Calls by key and a ProposalClient follow the leader, in sessions of their own.
inline absl::Status CheckFollowsLeader(const WriteOptions& options) {
  if (!options.expected_epoch.has_value() && !options.id.has_value()) return absl::OkStatus();
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                   "only a QuorumMember takes WriteOptions::expected_epoch and WriteOptions::id");
}

inline absl::Status KeyWithoutTopic() {
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "a key needs ProposalClientOptions::topic");
}

using quorum::WithOutcome;

// On the wire, 0 means no timeout.
inline uint32_t WireMillis(absl::Duration timeout) {
  return static_cast<uint32_t>(std::clamp<int64_t>(absl::ToInt64Milliseconds(timeout), 1, UINT32_MAX));
}

// Adapts the callback of a Write, which may be null, to the result of a proposal with one record.
inline auto WithOneResult(WriteDone done) {
  return [done = std::move(done)](absl::StatusOr<Proposed> written) mutable {
    if (!done) return;
    if (!written.ok()) return std::move(done)(written.status());
    std::move(done)(std::move(written->results.front()));
  };
}

// Likewise for a client, which gets a refusal of the state machine as a result.
inline auto WithResultOrRefusal(WriteDone done) {
  return [done = WithOneResult(std::move(done))](absl::StatusOr<Proposed> written) mutable {
    quorum::HeedRefusal(&written);
    done(std::move(written));
  };
}

// For a client's Propose.
inline auto WithRefusalAsError(absl::AnyInvocable<void(absl::StatusOr<Proposed>) &&> done) {
  return [done = std::move(done)](absl::StatusOr<Proposed> proposed) mutable {
    quorum::FailIfRefused(&proposed);
    std::move(done)(std::move(proposed));
  };
}

// Whether a server leaves a refusal marked, instead of failing the proposal. The caller of a gathering session decodes
// it. It would take an error for that of one attempt, and so report an unknown outcome after a lost one.
inline bool DecodesRefusals(const std::optional<ProposalId>& id) {
  return id.has_value() && quorum::Gathers(id->session);
}

// Marks the error of an application's query as its answer. Without a detail, a client would take the error for a broken
// connection, and ask again until its deadline.
inline absl::Status AsAnswer(absl::Status error) {
  if (DetailOf(error).has_value()) return error;
  MakeError(Reason::kRefused, Outcome::kNotApplied, "")
      .ForEachPayload([&error](absl::string_view url, const absl::Cord& detail) { error.SetPayload(url, detail); });
  return error;
}

// Runs an application's function, and returns its exception as a refusal.
template <typename Function>
absl::Status RunCaught(absl::string_view what, Function& function) {
  const auto run = [&] {
    function();
    return absl::OkStatus();
  };
  return Caught(run, [what](const std::exception* thrown) {
    return MakeError(Reason::kRefused, Outcome::kNotApplied, absl::StrCat(what, " ", ThrownText(thrown)));
  });
}

// A thread inside CallBack must not wait for a call, because it may be the one that delivers the result.
inline thread_local int client_callback_depth = 0;

// Gives an application its result. A client has no node to halt and no log, so an exception goes to standard error.
template <typename Done, typename Result>
void CallBack(Done& done, Result result) {
  const auto call = [&] { std::move(done)(std::move(result)); };
  ++client_callback_depth;
  const absl::Status ran = RunCaught("a callback of ProposalClient", call);
  --client_callback_depth;
  if (!ran.ok()) StderrLogSink()->Write(LogLevel::kError, "client", ran.message());
}

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_CLIENT_CALL_ERRORS_H_
