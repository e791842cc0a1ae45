#include "config/kafka_keys.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "config/keys.h"

namespace quorate::config {
namespace {

struct Remark {
  absl::string_view pattern;  // a key, or a prefix of keys if it ends with '.'
  absl::string_view text;
};

// The first match counts.
constexpr Remark kRemarks[] = {
    {"authorizer.class.name",
     "has no effect: quorate has no authorizer, so everybody who can connect may do everything"},
    {"controller.quorum.append.linger.ms", "has no effect: quorate doesn't wait to fill a batch"},
    {"early.start.listeners", "has no effect: controller listeners accept at once, the others when the broker serves"},
    {"metadata.max.retention.",
     "has no effect: the two newest snapshots and the log behind the older one are kept, whatever their age and size"},
    {"metadata.log.segment.ms", "has no effect: segments end by size only"},
    {"zookeeper.", "belongs to ZooKeeper, which quorate does without"},
    {"ssl.", "has no effect: this version speaks only PLAINTEXT"},
    {"sasl.", "has no effect: this version speaks only PLAINTEXT"},
    {"num.", "has no effect: quorate has no such threads"},
};

constexpr absl::string_view kOwnKeys = "quorate.";

}  // namespace

KeyVerdict Judge(absl::string_view key) {
  if (const Key* known = FindKey(Resource::kBroker, key)) {
    return {true, known->idle.empty() ? "" : absl::StrCat("has no effect: ", known->idle)};
  }
  if (const absl::string_view nearest = NearestKey(Resource::kBroker, key); !nearest.empty()) {
    return {false, absl::StrCat("is not known; did you mean '", nearest, "'?")};
  }
  if (absl::StartsWith(key, kOwnKeys)) return {false, "is not known to this version: correct it, or take the line out"};
  for (const Remark& remark : kRemarks) {
    const bool is_group = absl::EndsWith(remark.pattern, ".");
    if (is_group ? absl::StartsWith(key, remark.pattern) : key == remark.pattern)
      return {true, std::string(remark.text)};
  }
  return {.tolerated = true, .remark = "", .foreign = true};
}

}  // namespace quorate::config
