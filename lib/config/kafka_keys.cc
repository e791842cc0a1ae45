#include "config/kafka_keys.h"

#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "config/keys.h"
#include "config/security_keys.h"

namespace quorate::config {
namespace {

struct Remark {
  absl::string_view pattern;  // a key, or a prefix of keys if it ends with '.'
  absl::string_view text;
};

// The first match counts.
constexpr Remark kRemarks[] = {
    {"controller.quorum.append.linger.ms", "has no effect: quorate doesn't wait to fill a batch"},
    {"early.start.listeners", "has no effect: controller listeners accept at once, the others when the broker serves"},
    {"metadata.max.retention.",
     "has no effect: the two newest snapshots and the log behind the older one are kept, whatever their age and size"},
    {"metadata.log.segment.ms", "has no effect: segments end by size only"},
    {"zookeeper.", "belongs to ZooKeeper, which quorate does without"},
    {"ssl.", "has no effect: no listener uses it"},
    {"sasl.", "has no effect on a node's PLAIN and SCRAM logins"},
    {"num.", "has no effect: quorate has no such threads"},
};

constexpr absl::string_view kOwnKeys = "quorate.";

}  // namespace

KeyVerdict Judge(absl::string_view key, absl::string_view value) {
  if (std::string objection = SecurityObjection(key, value); !objection.empty()) return {false, std::move(objection)};
  if (key == "cordoned.log.dirs" && !value.empty())
    return {true, "has no effect in a file: set it with quorate configs --alter"};
  if (const Key* known = FindKey(Resource::kBroker, key)) {
    return {true, known->idle.empty() ? "" : absl::StrCat("has no effect: ", known->idle)};
  }
  const bool is_own = absl::StartsWith(key, kOwnKeys);
  if (const absl::string_view nearest = NearestKey(Resource::kBroker, key); !nearest.empty()) {
    return {!is_own, absl::StrCat("is not known", is_own ? "" : ", and is ignored", "; did you mean '", nearest, "'?")};
  }
  if (is_own) return {false, "is not known to this version: correct it, or take the line out"};
  for (const Remark& remark : kRemarks) {
    const bool is_group = absl::EndsWith(remark.pattern, ".");
    if (is_group ? absl::StartsWith(key, remark.pattern) : key == remark.pattern)
      return {true, std::string(remark.text)};
  }
  return {.tolerated = true, .remark = "", .foreign = true};
}

}  // namespace quorate::config
