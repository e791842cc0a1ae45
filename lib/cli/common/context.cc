#include "cli/common/context.h"

#include <sys/stat.h>

#include <map>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "cli/common/file_access.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "quorate/text.h"

namespace quorate::cli {

namespace {

// The library marks the failure of an OAuth issuer, which otherwise looks like an unreachable node.
constexpr absl::string_view kIssuerFailureMark = "quorate.dev/issuer-failure";

bool IsIssuerFailure(const absl::Status& status) { return status.GetPayload(kIssuerFailureMark).has_value(); }

}  // namespace

std::string Sentence(absl::string_view text) {
  absl::string_view trimmed = absl::StripAsciiWhitespace(text);
  if (trimmed.empty()) return "Unknown failure.";
  const char last = trimmed.back();
  const bool ended = last == '.' || last == '!' || last == '?' || last == ':';
  return absl::StrCat(trimmed, ended ? "" : ".");
}

int Fail(const Context& context, absl::string_view message, absl::string_view remedy) {
  *context.err << "error: " << ReadableText(Sentence(message));
  if (const std::string access = RemedyForAccess(message); !access.empty()) *context.err << ' ' << Sentence(access);
  if (!remedy.empty()) *context.err << ' ' << Sentence(remedy);
  *context.err << '\n';
  return kExitFailure;
}

int Fail(const Context& context, const absl::Status& status) { return Fail(context, status, RemedyFor(status)); }

int Fail(const Context& context, const absl::Status& status, absl::string_view remedy) {
  // The library marks a message that has a line for each problem. It has escaped the users' text in those lines.
  if (!status.GetPayload("quorate.dev/problem-list").has_value()) return Fail(context, status.message(), remedy);
  *context.err << "error: ";
  for (const absl::string_view line : absl::StrSplit(status.message(), '\n'))
    *context.err << ReadableText(line) << '\n';
  if (const std::string access = RemedyForAccess(status.message()); !access.empty())
    *context.err << Sentence(access) << '\n';
  if (!remedy.empty()) *context.err << Sentence(remedy) << '\n';
  return kExitFailure;
}

void Warn(const Context& context, absl::string_view message) {
  *context.err << "warning: " << ReadableText(Sentence(message)) << '\n';
}

std::string RemedyFor(const absl::Status& status) {
  if (IsIssuerFailure(status)) return "";  // the node isn't at fault
  if (KafkaErrorOf(status) == kafka_errors::kInvalidReplicationFactor) {
    return "Start more brokers, or ask for fewer copies with --replication-factor";
  }
  if (absl::StrContains(status.message(), "this port doesn't serve /quorate.v1.Admin/"))
    return "A QuorumMember or a QuorumHost takes commands only if its program sets the option admin";
  switch (ReasonOf(status)) {
    case Reason::kUnreachable:
      return OutcomeOf(status) == Outcome::kUnknown
                 ? "It may still take effect, so look before you repeat it. Check that the node runs and responds"
                 : "Check that a node runs there (quorate server FILE) and that the address is one of its listeners";
    case Reason::kNoLeader:
      return "A majority of the controllers must be alive and able to reach each other: start those that aren't, and "
             "see in their logs whom they miss";
    case Reason::kDeadlineExceeded:
      return OutcomeOf(status) == Outcome::kUnknown
                 ? "It may still take effect, so look before you repeat it. Check that a majority of the controllers "
                   "is alive, or allow more time with --timeout-ms"
                 : "Check that a majority of the controllers is alive, or allow more time with --timeout-ms";
    case Reason::kLeadershipLost:
    case Reason::kShuttingDown:
    case Reason::kHalted:
      return OutcomeOf(status) == Outcome::kUnknown ? "Look whether it took effect before you repeat it"
                                                    : "Repeat it, or ask another node";
    case Reason::kOverloaded:
    case Reason::kLeaderNotReady:
      return "Try again in a moment";
    case Reason::kChangePending:
      return "Wait until it has ended (metadata-quorum describe --status shows it), then repeat this";
    case Reason::kVoterExists:
      return "If its disk was replaced, remove the voter with the old directory id first (metadata-quorum "
             "remove-controller)";
    case Reason::kVoterNotFound:
      return "metadata-quorum describe --status shows the voters and their directory ids";
    case Reason::kVoterRemoved:
      return "Add it by hand (metadata-quorum add-controller) if it shall come back";
    case Reason::kNotCaughtUp:
      return "Check that the node runs and fetches (metadata-quorum describe --replication lists it as Observer), then "
             "repeat this, with a longer --timeout-ms if it has much to fetch";
    case Reason::kUnsupportedVersion:
      return "Upgrade the nodes that run an older release";
    case Reason::kUnsafeChange:
      return "Start the controllers that are down, and wait until they have caught up (metadata-quorum describe "
             "--replication)";
    case Reason::kNoEndpoint:
      return "Set advertised.listeners for its controller listener on the node that the message names, start it again, "
             "and repeat this";
    case Reason::kWrongReplica:
      return "Check that the address is that of this very node, and that its data directory is the one that is meant";
    default:
      return "";
  }
}

absl::Status OfRead(const absl::Status& status) {
  std::optional<StatusDetail> detail = DetailOf(status);
  if (status.ok() || !detail || IsIssuerFailure(status)) return status;
  detail->outcome = Outcome::kNotApplied;
  return MakeError(*detail, status.message());
}

absl::StatusOr<std::string> ReadFile(FileSystem* files, const std::string& path, size_t bytes_max) {
  // A pipe gives its content only once, but some commands read the same file for two purposes.
  thread_local std::map<std::pair<dev_t, ino_t>, std::string> read_pipes;
  struct stat info = {};
  const bool is_pipe = ::stat(path.c_str(), &info) == 0 && S_ISFIFO(info.st_mode);
  const std::pair pipe_id(info.st_dev, info.st_ino);
  if (is_pipe && read_pipes.contains(pipe_id)) return read_pipes[pipe_id];
  absl::StatusOr<std::string> text = ReadTextFile(files, path, bytes_max, Pipes::kRead);
  if (is_pipe && text.ok()) read_pipes[pipe_id] = *text;
  return text;
}

Uuid NewUuid(Random* random) {
  constexpr uint64_t kVersionMask = 0xf000, kVersion4 = 0x4000;
  constexpr uint64_t kVariantMask = 0xc000000000000000u, kVariant = 0x8000000000000000u;
  while (true) {
    const Uuid id((random->Next() & ~kVersionMask) | kVersion4, (random->Next() & ~kVariantMask) | kVariant);
    if (!id.is_reserved() && id.ToString().front() != '-') return id;
  }
}

}  // namespace quorate::cli
