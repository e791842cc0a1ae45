#include "cli/members/running_process.h"

#include <algorithm>
#include <utility>

#include "quorate/cluster_name.h"

namespace quorate::cli {

absl::StatusOr<RunningProcess> ReachProcess(const Context& context, const ConnectionArgs& connection,
                                            const std::string& group) {
  const absl::StatusOr<AdminClientOptions> client = ResolveConnection(context, connection);
  if (!client.ok()) return client.status();
  RunningProcess process;
  // Only a cluster's nodes know logins.
  if (!client->security.sasl.has_value()) {
    // A long timeout is for a change, and shouldn't be spent on one frozen server.
    const absl::Duration timeout = std::min(client->timeout, MemberAdminOptions().timeout);
    auto admin = MemberAdminClient::Create({client->servers, timeout, client->security.tls, context.files});
    const absl::StatusOr<bool> is_host = admin.ok() ? (*admin)->IsHost() : admin.status();
    if (!is_host.ok() && !absl::IsUnimplemented(is_host.status())) return OfRead(is_host.status());
    if (is_host.ok()) process = {*std::move(admin), *is_host};
  }
  if (group.empty()) return process;
  if (!process.is_host) return Bad("--group is for hosts that have the option admin, and this server is none");
  const absl::StatusOr<ClusterId> id = ParseClusterId(group);
  if (!id.ok()) return id.status();
  process.group = *id;
  return process;
}

absl::Status NeedsGroup() { return Bad("a host has many groups: name one with --group"); }

int FailOnProcess(const Context& context, const absl::Status& status) {
  if (OutcomeOf(status) != Outcome::kUnknown) return Fail(context, status.message());
  return Fail(context, status.message(), "Remove the cause, and repeat the command");
}

}  // namespace quorate::cli
