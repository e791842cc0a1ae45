// The few functions of the small public headers.
#include "quorate/types.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "quorate/environment.h"
#include "quorate/log_sink.h"
#include "quorate/messages.h"
#include "quorate/state_machine.h"
#include "quorate/status.h"
#include "quorate/voter_change.h"

namespace quorate {
namespace {

constexpr size_t kUuidTextLength = 22;

uint64_t BigEndian64(const char* at) {
  uint64_t value = 0;
  for (int i = 0; i < 8; ++i) value = (value << 8) | static_cast<uint8_t>(at[i]);
  return value;
}

}  // namespace

absl::StatusOr<Uuid> Uuid::Parse(absl::string_view text) {
  std::string bytes;
  // 22 characters carry 132 bits: the last one's low four must be zero, or two texts would name one id.
  if (text.size() != kUuidTextLength || !absl::WebSafeBase64Unescape(text, &bytes) || bytes.size() != 16) {
    return MakeError(
        Reason::kInvalidArgument, Outcome::kNotApplied,
        absl::StrCat("'", text.substr(0, 64), "' is not an id: expected 22 characters of URL-safe base64, ",
                     "as `quorate storage random-uuid` prints them"));
  }
  Uuid id(BigEndian64(bytes.data()), BigEndian64(bytes.data() + 8));
  if (id.ToString() != text) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("'", text, "' is not an id: its last character has bits that no id has"));
  }
  return id;
}

std::string Uuid::ToString() const {
  std::string bytes(16, '\0');
  for (int i = 0; i < 8; ++i) {
    bytes[i] = static_cast<char>(high_ >> (56 - 8 * i));
    bytes[8 + i] = static_cast<char>(low_ >> (56 - 8 * i));
  }
  std::string text = absl::WebSafeBase64Escape(bytes);
  while (!text.empty() && text.back() == '=') text.pop_back();
  return text;
}

std::string ReplicaKey::ToString() const {
  return directory.is_zero() ? absl::StrCat(id.value()) : absl::StrCat(id.value(), ":", directory.ToString());
}

std::string Endpoint::Address() const {
  const bool ipv6 = host.find(':') != std::string::npos;
  return ipv6 ? absl::StrCat("[", host, "]:", port) : absl::StrCat(host, ":", port);
}

std::string Endpoint::ToString() const { return absl::StrCat(listener, "://", Address()); }

// ---- quorate/environment.h ------------------------------------------------------------------------------------------

uint64_t Random::Below(uint64_t bound) {
  if (bound == 0) return 0;
  // Values past the last whole multiple of `bound` would favour the small results: draw again.
  const uint64_t limit = UINT64_MAX - UINT64_MAX % bound;
  uint64_t value = Next();
  while (value >= limit) value = Next();
  return value % bound;
}

// ---- quorate/log_sink.h ---------------------------------------------------------------------------------------------

namespace {

class Null final : public LogSink {
 public:
  bool Enabled(LogLevel) const override { return false; }
  void Write(LogLevel, absl::string_view, absl::string_view) override {}
};

}  // namespace

std::shared_ptr<LogSink> NullLogSink() { return std::make_shared<Null>(); }

// ---- quorate/messages.h ---------------------------------------------------------------------------------------------

namespace {

struct MessageType {
  absl::string_view name;
  bool is_response = false;
};

// In the order of MessageBody.
constexpr MessageType kMessageTypes[] = {
    {"VoteRequest", false},        {"VoteResponse", true},        {"BeginEpochRequest", false},
    {"BeginEpochResponse", true},  {"EndEpochRequest", false},    {"EndEpochResponse", true},
    {"FetchRequest", false},       {"FetchResponse", true},       {"ReadRequest", false},
    {"ReadResponse", true},        {"SnapshotRequest", false},    {"SnapshotResponse", true},
    {"EndpointCheck", false},      {"FoundingQuestion", false},   {"FounderNotice", false},
    {"HistoryCheck", false},       {"EpochNotice", false},        {"ProbeResponse", true},
    {"VoterChangeRequest", false}, {"VoterChangeResponse", true}, {"RepairQuestion", false},
    {"RepairAnswer", true},        {"SideRequest", false},        {"SideResponse", true},
    {"HostBundle", false},         {"HostPulse", true},
};
static_assert(std::size(kMessageTypes) == std::variant_size_v<MessageBody>);

}  // namespace

bool Message::IsResponse() const { return kMessageTypes[body.index()].is_response; }

absl::string_view Message::TypeName() const { return kMessageTypes[body.index()].name; }

// ---- quorate/state_machine.h ----------------------------------------------------------------------------------------

absl::Status StateMachine::LoadSnapshot(SnapshotRecords&, LogPosition position) {
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                   absl::StrCat("the log begins with a snapshot up to offset ", position.end.value(),
                                ", which this state machine doesn't know how to load"));
}

// ---- quorate/voter_change.h -----------------------------------------------------------------------------------------

absl::string_view ToString(VoterChange::Kind kind) {
  switch (kind) {
    case VoterChange::Kind::kAdd:
      return "add";
    case VoterChange::Kind::kRemove:
      return "remove";
    case VoterChange::Kind::kUpdate:
      return "update";
  }
  return "unknown";
}

absl::string_view ToString(PendingVoterChange::Phase phase) {
  switch (phase) {
    case PendingVoterChange::Phase::kProbing:
      return "probing";
    case PendingVoterChange::Phase::kCatchingUp:
      return "catching-up";
    case PendingVoterChange::Phase::kCommitting:
      return "committing";
  }
  return "unknown";
}

}  // namespace quorate
