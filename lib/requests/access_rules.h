// File: requests/access_rules.h
//
// The right that each request needs, over any protocol. Both the node that receives a request and the controller to
// which it is forwarded apply the rule, to the client's principal and address. A row without a rule isn't served.
//
// Pure functions; any thread.
#ifndef QUORATE_REQUESTS_ACCESS_RULES_H_
#define QUORATE_REQUESTS_ACCESS_RULES_H_

#include <functional>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "config/keys.h"
#include "quorate/metadata.h"
#include "requests/rows.h"
#include "security/authorizer.h"

namespace quorate::requests {

struct Verdict {
  absl::Status refusal = absl::OkStatus();  // of the whole request
  // Set if some items are refused. It adds their results to the response to `rest`, or to an empty response.
  std::function<AnyResponse(AnyResponse)> merge = {};
  AnyRequest rest = {};  // with `merge`: the allowed items, or null if there are none

  [[nodiscard]] bool allows_all() const { return refusal.ok() && merge == nullptr; }
};

struct Petition {
  const security::Access& access;
  const MetadataImage& image;
  const void* request;  // null for an ImageRow, which filters its own response
  bool on_controller_listener;
};

using Rule = Verdict (*)(const Petition& petition);
// Null: there is none.
Rule FindRule(absl::string_view method);

// The partitions that a request creates or deletes, for controller_mutation_rate. With a `response`, only its
// successful items count. `image` is from before the request, and `file` the node's configuration.
double CountMutations(const Row& row, const void* request, const void* response, const MetadataImage& image,
                      const config::Values& file);

}  // namespace quorate::requests

#endif  // QUORATE_REQUESTS_ACCESS_RULES_H_
