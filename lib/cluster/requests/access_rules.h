// File: cluster/requests/access_rules.h
//
// The parts from which a request's file builds its access rule (RequestRules::needs in request_rules.h). The rule is
// the same on every wire protocol, and checks the client's principal and address. The node that receives a request
// applies the rule. If the request is forwarded, the controller applies the rule again.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_CLUSTER_REQUESTS_ACCESS_RULES_H_
#define QUORATE_CLUSTER_REQUESTS_ACCESS_RULES_H_

#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "cluster/requests/request_table.h"
#include "quorate/status.h"
#include "security/authorizer.h"
#include "wire/errors.h"

namespace quorate::requests {

struct ClusterPermission {
  AclOperation operation;

  [[nodiscard]] Verdict Judge(const RuleInput& input) const {
    return {input.access.Check(operation, security::Resource::Cluster())};
  }
};
// The rule for a request that needs one permission on the cluster.
constexpr ClusterPermission OnCluster(AclOperation operation) { return {operation}; }

// An item's result has either a `status`, or Kafka's `error_code`.
template <typename Result>
bool HasSucceeded(const Result& result) {
  if constexpr (requires { result.status; }) {
    return result.status.ok();
  } else {
    return result.error_code == wire::kNone;
  }
}

template <typename Result>
void MarkAsMissing(Result* result) {
  if constexpr (requires { result->status; }) {
    result->status = MakeError(Reason::kCorruption, Outcome::kUnknown, "the controller's response lacks this item");
  } else {
    result->error_code = wire::kUnknownServerError;
  }
}

// Authorizes each item of a request separately. The response must have one result per item, in the request's order.
// `judge` returns an item's result, without an error if the item is allowed.
template <typename Request, typename Item, typename Response, typename Result, typename Judge>
Verdict EachItem(const Request& request, std::vector<Item> Request::*items, std::vector<Result> Response::*results,
                 Judge judge) {
  std::vector<Result> judged;
  judged.reserve((request.*items).size());
  bool allows_all = true;
  for (const Item& item : request.*items) allows_all &= HasSucceeded(judged.emplace_back(judge(item)));
  if (allows_all) return {};

  Request rest = request;
  (rest.*items).clear();
  for (size_t i = 0; i < judged.size(); ++i) {
    if (HasSucceeded(judged[i])) (rest.*items).push_back((request.*items)[i]);
  }
  Verdict verdict;
  if (!(rest.*items).empty()) verdict.rest = Boxed(std::move(rest));
  verdict.merge = [results, judged = std::move(judged)](AnyResponse untyped) mutable -> AnyResponse {
    if (untyped == nullptr) untyped = Boxed(Response());
    std::vector<Result>& all = static_cast<Response*>(untyped.get())->*results;
    std::vector<Result> decided = std::exchange(all, std::move(judged));
    size_t next = 0;
    for (Result& result : all) {
      if (!HasSucceeded(result)) continue;
      if (next < decided.size()) {
        result = std::move(decided[next++]);
      } else {
        MarkAsMissing(&result);
      }
    }
    return untyped;
  };
  return verdict;
}

}  // namespace quorate::requests

#endif  // QUORATE_CLUSTER_REQUESTS_ACCESS_RULES_H_
