#include "member_settings.h"

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "quorate/quorum_node.h"

namespace quorate::bench {

void AddSharedFlags(testing::FlagParser* parser, MemberSettings* settings) {
  parser->Add("--election-timeout", &settings->election_ms, "quorate's, in ms").Range(0, 60'000);
  parser->Add("--fetch-timeout", &settings->fetch_ms, "quorate's, in ms").Range(0, 60'000);
  parser->Add("--silence-min", &settings->silence_min_ms, "quorate's shortest timeout, in ms").Range(0, 60'000);
  parser->Add("--load", &settings->load, "callers that write in quorate's leader").Range(0, 10'000);
  parser->Add("--deadline", &settings->deadline_ms, "ms for each call (default: the client's)").Range(0, 600'000);
  parser->Add("--sync-time", &settings->sync_ms, "ms added to each sync of each member").Range(0.0, 10'000.0);
  parser->Add("--apply-time", &settings->apply_ms, "ms for each record in each of quorate's state machines")
      .Range(0.0, 10'000.0);
  parser->Add("--advertise", &settings->advertise,
              "members advertise this listener name; the voter set has CONTROLLER");
  parser->Add("--log", &settings->log, "members write their events to standard error, with times");
}

void AddChildFlags(testing::FlagParser* parser, MemberSettings* settings) {
  AddSharedFlags(parser, settings);
  parser->Add("--idempotent", &settings->idempotent);
  parser->Add("--timeouts", &settings->timeouts).OneOf({"default", "tuned"});
  parser->Add("--record-bytes", &settings->record_bytes).Positive();
}

std::vector<std::string> FlagsOf(const MemberSettings& settings) {
  std::vector<std::string> flags = {"--timeouts=" + settings.timeouts,
                                    absl::StrCat("--election-timeout=", settings.election_ms),
                                    absl::StrCat("--fetch-timeout=", settings.fetch_ms),
                                    absl::StrCat("--silence-min=", settings.silence_min_ms),
                                    absl::StrCat("--load=", settings.load),
                                    absl::StrCat("--record-bytes=", settings.record_bytes),
                                    absl::StrCat("--deadline=", settings.deadline_ms),
                                    absl::StrCat("--sync-time=", settings.sync_ms),
                                    absl::StrCat("--apply-time=", settings.apply_ms)};
  if (!settings.advertise.empty()) flags.push_back("--advertise=" + settings.advertise);
  if (settings.idempotent) flags.push_back("--idempotent");
  if (settings.log) flags.push_back("--log");
  return flags;
}

QuorumTimeouts TimeoutsOf(const MemberSettings& settings) {
  QuorumTimeouts timeouts;
  if (settings.timeouts == "tuned") {
    timeouts.election = absl::Milliseconds(100);
    timeouts.fetch = absl::Milliseconds(200);
    timeouts.election_backoff_max = absl::Milliseconds(100);
    timeouts.request = absl::Milliseconds(200);
    timeouts.silence_min = absl::Milliseconds(50);
    timeouts.disk_stall = absl::Milliseconds(200);
  }
  if (settings.election_ms > 0) timeouts.election = absl::Milliseconds(settings.election_ms);
  if (settings.fetch_ms > 0) timeouts.fetch = absl::Milliseconds(settings.fetch_ms);
  if (settings.silence_min_ms > 0) timeouts.silence_min = absl::Milliseconds(settings.silence_min_ms);
  return timeouts;
}

absl::Duration DeadlineOf(const MemberSettings& settings) {
  return settings.deadline_ms > 0 ? absl::Milliseconds(settings.deadline_ms) : Proposal().timeout;
}

absl::StatusOr<std::vector<Endpoint>> ParseAddresses(const std::vector<std::string>& addresses) {
  std::vector<Endpoint> endpoints;
  for (const std::string& address : addresses) {
    const size_t colon = address.rfind(':');
    uint32_t port = 0;
    if (colon == std::string::npos || !absl::SimpleAtoi(address.substr(colon + 1), &port) || port > UINT16_MAX) {
      return absl::InvalidArgumentError(address + " is not HOST:PORT");
    }
    endpoints.push_back({"CONTROLLER", address.substr(0, colon), static_cast<uint16_t>(port)});
  }
  return endpoints;
}

}  // namespace quorate::bench
