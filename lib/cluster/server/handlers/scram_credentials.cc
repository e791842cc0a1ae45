// DescribeUserScramCredentials and AlterUserScramCredentials (KIP-554). No response contains a salt or a key. Changes
// are forwarded to the active controller, which validates and applies them (controller/security.cc).
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/utf8.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/handlers/errors.h"
#include "cluster/server/ruling.h"
#include "metadata/image_state.h"
#include "quorate/limits.h"
#include "quorate/security.h"
#include "quorate/status.h"
#include "security/sasl.h"
#include "wire/messages/security.h"

namespace quorate::kafka {
namespace {

using ScramResults = std::vector<wire::DescribeUserScramCredentialsResponse::DescribeUserScramCredentialsResult>;

ScramResults DescribeAllScramUsers(const metadata::ScramTable& table) {
  ScramResults results;
  table.ForEach([&](const ScramUser& user) {
    if (results.empty() || results.back().user != user.name) results.emplace_back().user = user.name;
    results.back().credential_infos.push_back({static_cast<int8_t>(user.mechanism), user.credential.iterations});
    return true;
  });
  return results;
}

ScramResults DescribeScramUsers(const metadata::ScramTable& table,
                                const wire::DescribeUserScramCredentialsRequest& request) {
  if (!request.users.has_value() || request.users->empty()) return DescribeAllScramUsers(table);
  std::map<std::string, int> mentions;
  for (const auto& user : *request.users) ++mentions[user.name];
  ScramResults results;
  for (const auto& [name, count] : mentions) {
    auto& result = results.emplace_back();
    result.user = name;
    const auto refuse = [&result](wire::ErrorCode error, absl::string_view why) {
      PutError(MakeKafkaError(error, absl::StrCat(why, ReadableText(result.user.substr(0, 200)))), &result);
    };
    if (count > 1) {
      refuse(wire::kDuplicateResource,
             "Cannot describe SCRAM credentials for the same user twice in a single request: ");
      continue;
    }
    for (const ScramMechanism mechanism : {ScramMechanism::kSha256, ScramMechanism::kSha512}) {
      const ScramCredential* const credential = table.Find(name, mechanism);
      if (credential != nullptr)
        result.credential_infos.push_back({static_cast<int8_t>(mechanism), credential->iterations});
    }
    if (result.credential_infos.empty()) {
      refuse(wire::kResourceNotFound, "Attempt to describe a user credential that does not exist: ");
    }
  }
  return results;
}

controller::AlterScramUsersRequest ToScramChanges(const wire::AlterUserScramCredentialsRequest& request) {
  controller::AlterScramUsersRequest to;
  for (const auto& deletion : request.deletions) {
    to.changes.push_back({deletion.name, static_cast<ScramMechanism>(deletion.mechanism)});
  }
  for (const auto& upsertion : request.upsertions) {
    const auto mechanism = static_cast<ScramMechanism>(upsertion.mechanism);
    // Derive the keys only for a valid upsertion. An invalid upsertion is forwarded without keys, and the controller
    // refuses it.
    ScramCredential credential{.salt = upsertion.salt, .iterations = upsertion.iterations};
    if (IsKnown(mechanism) && upsertion.salted_password.size() == ScramKeyBytes(mechanism) &&
        request.upsertions.size() <= limits::kRecordsPerOperationMax) {
      credential = MakeScramCredential(static_cast<SaslMechanism>(mechanism), upsertion.salted_password, upsertion.salt,
                                       upsertion.iterations);
    }
    to.changes.push_back({upsertion.name, mechanism, std::move(credential)});
  }
  return to;
}

wire::AlterUserScramCredentialsResponse FromScramChanges(
    const absl::StatusOr<controller::AlterScramUsersResponse>& altered, const std::set<std::string>& names) {
  wire::AlterUserScramCredentialsResponse response;
  const auto add = [&response](const std::string& name, const absl::Status& status) {
    response.results.push_back({name, ErrorCodeOf(status), ErrorMessageOf(status)});
  };
  if (altered.ok()) {
    for (const auto& user : altered->users) add(user.name, user.status);
  } else {
    for (const std::string& name : names) add(name, altered.status());
  }
  return response;
}

}  // namespace

void ServeScramCredentials(const Backend& backend, ApiTable* table) {
  requests::Requests* const requests = backend.requests;
  using Described = wire::DescribeUserScramCredentialsResponse;
  table->Serve<wire::DescribeUserScramCredentialsRequest>(
      {.needs = OnCluster<kDescribe>, .listeners = kAllListeners},
      [requests](const Call& call, const wire::DescribeUserScramCredentialsRequest& request, Reply<Described> reply) {
        requests->FreshImage(call.context, [request, reply = std::move(reply)](
                                               const absl::StatusOr<requests::FreshImage>& fresh) mutable {
          Described response;
          PutError(fresh.status(), &response);
          if (fresh.ok()) response.results = DescribeScramUsers(*fresh->image->state().scram().table(), request);
          std::move(reply)(std::move(response), fresh.status());
        });
      });
  using Altered = wire::AlterUserScramCredentialsResponse;
  table->Serve<wire::AlterUserScramCredentialsRequest>(
      {.needs = kByRow, .listeners = kAllListeners},
      [requests](const Call& call, const wire::AlterUserScramCredentialsRequest& request, Reply<Altered> reply) {
        controller::AlterScramUsersRequest to = ToScramChanges(request);
        std::set<std::string> names;
        for (const metadata::ScramCredentialRecord& change : to.changes) names.insert(change.name);
        requests->Call(std::move(to), call.context,
                       [names = std::move(names), reply = std::move(reply)](
                           const absl::StatusOr<controller::AlterScramUsersResponse>& altered) mutable {
                         std::move(reply)(FromScramChanges(altered, names), altered.status());
                       });
      });
}

}  // namespace quorate::kafka
