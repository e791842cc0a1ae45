// File: requests/access_rules.h
//
// Defines an ACL rule for each type of admin or controller request. The rule is the same on every wire protocol. A rule
// checks the client's principal and address. The node that receives a request applies the rule. If the request is
// forwarded, the controller applies the rule again. A request type (request_table.h) is served only if it has a rule.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_REQUESTS_ACCESS_RULES_H_
#define QUORATE_REQUESTS_ACCESS_RULES_H_

#include <functional>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "config/keys.h"
#include "quorate/metadata.h"
#include "requests/request_table.h"
#include "security/authorizer.h"

namespace quorate::requests {

struct Verdict {
  absl::Status refusal = absl::OkStatus();  // not OK if the whole request is refused
  // A rule may refuse individual items of a request, such as single topics. It then puts the allowed items into `rest`,
  // and sets the function `merge`. The node handles only `rest`, and calls `merge` to add the refused items' errors to
  // the response. If all items are refused, the node calls `merge` with null, and `merge` builds the whole response.
  std::function<AnyResponse(AnyResponse)> merge = {};
  AnyRequest rest = {};  // if `merge` is set: a request with the allowed items, or null if there are none

  [[nodiscard]] bool allows_all() const { return refusal.ok() && merge == nullptr; }
};

// The input to a rule: the request, and the client's permissions.
struct RuleInput {
  const security::Access& access;
  const MetadataImage& image;
  // Null if the request is served straight from the metadata image, as ListTopics is (ImageRow in request_table.h). The
  // handler of such a request leaves out the items that the client may not see.
  const void* request;
  bool on_controller_listener;
};

using Rule = Verdict (*)(const RuleInput& input);
// Returns null if the method has no rule.
Rule FindRule(absl::string_view method);

// Counts the partitions that a request creates or deletes, for controller_mutation_rate. If `response` is given, only
// its successful items count. `image` is the metadata before the request, and `file` is the node's static
// configuration.
double CountMutations(const Row& row, const void* request, const void* response, const MetadataImage& image,
                      const config::Values& file);

}  // namespace quorate::requests

#endif  // QUORATE_REQUESTS_ACCESS_RULES_H_
