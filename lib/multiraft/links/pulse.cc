#include "multiraft/links/pulse.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/little_endian.h"

namespace quorate::multiraft {
namespace {

constexpr uint8_t kPulseVersion = 1;

void AppendAge(absl::Duration age, std::string* bytes) {
  AppendLittleEndian(static_cast<uint32_t>(std::min<int64_t>(absl::ToInt64Milliseconds(age), UINT32_MAX)), bytes);
}

}  // namespace

Message WrapPulse(const TransportIdentity& from, NodeId to, IncarnationId process, const Pulse& pulse) {
  std::string bytes;
  AppendLittleEndian(kPulseVersion, &bytes);
  AppendLittleEndian(pulse.number, &bytes);
  AppendLittleEndian(pulse.received, &bytes);
  AppendLittleEndian(static_cast<uint8_t>(pulse.is_full), &bytes);
  AppendLittleEndian(static_cast<uint8_t>(pulse.vitals.condition), &bytes);
  for (const absl::Duration age : {pulse.vitals.oldest_write, pulse.vitals.oldest_work, pulse.link_wait}) {
    AppendAge(age, &bytes);
  }
  AppendLittleEndian(pulse.arrival_rate, &bytes);
  AppendLittleEndian(pulse.rate_elsewhere, &bytes);
  AppendLittleEndian(uint64_t{0}, &bytes);  // unused
  AppendLittleEndian(static_cast<uint8_t>(pulse.vitals.is_overloaded), &bytes);
  AppendLittleEndian(static_cast<uint8_t>(pulse.vitals.lacks_disk), &bytes);
  return {.cluster_id = from.cluster_id,
          .from = from.self,
          .from_incarnation = from.incarnation,
          .to = {to},
          .request_incarnation = process,
          .body = HostPulse{Bytes::FromString(std::move(bytes))}};
}

// A later release may append fields.
std::optional<Pulse> PulseIn(const Message& message) {
  const auto* const body = std::get_if<HostPulse>(&message.body);
  if (body == nullptr) return std::nullopt;
  ByteReader in(body->bytes.view());
  if (in.Take<uint8_t>() != kPulseVersion) return std::nullopt;
  Pulse pulse{.number = in.Take<uint64_t>()};
  pulse.received = in.Take<uint64_t>();
  pulse.is_full = in.Take<uint8_t>() != 0;
  pulse.vitals.condition = static_cast<Condition>(in.Take<uint8_t>());
  for (absl::Duration* age : {&pulse.vitals.oldest_write, &pulse.vitals.oldest_work, &pulse.link_wait}) {
    *age = absl::Milliseconds(in.Take<uint32_t>());
  }
  pulse.arrival_rate = in.Take<uint64_t>();
  pulse.rate_elsewhere = in.Take<uint64_t>();
  in.Take<uint64_t>();  // unused
  pulse.vitals.is_overloaded = in.Take<uint8_t>() != 0;
  pulse.vitals.lacks_disk = in.Take<uint8_t>() != 0;
  if (!in.ok()) return std::nullopt;
  return pulse;
}

}  // namespace quorate::multiraft
