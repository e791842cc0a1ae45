// Implements the part of `quorate configs` that deals with users, client ids and IP addresses. All three can have
// quotas, and users can also have SCRAM credentials.
#ifndef QUORATE_CLI_ADMIN_CLIENT_CONFIGS_H_
#define QUORATE_CLI_ADMIN_CLIENT_CONFIGS_H_

#include <map>
#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "cli/common/context.h"
#include "cli/common/output.h"
#include "quorate/admin_client.h"

namespace quorate::cli {

// The changes that one command requests. A command changes either quotas or credentials, never both.
struct ClientConfigChanges {
  std::map<std::string, std::optional<double>> quotas = {};
  std::vector<ScramUserChange> credentials = {};
};

// `add`, `add_file` and `remove` are the values of --add-config, --add-config-file and --delete-config. Error messages
// never contain a password.
absl::StatusOr<ClientConfigChanges> ParseClientConfigChanges(const Context& context, const ClientQuotaEntity& entity,
                                                             const std::string& add, const std::string& add_file,
                                                             const std::string& remove);
absl::Status AlterClientConfigs(AdminClient& admin, const ClientQuotaEntity& entity,
                                const ClientConfigChanges& changes);
// Prints the quotas and credentials of `entity`. QuotaName::Any() acts as a wildcard. For example, if `entity.user` is
// QuotaName::Any(), the output covers all users.
absl::Status DescribeClientConfigs(AdminClient& admin, const ClientQuotaEntity& entity, OutputFormat format,
                                   std::ostream& out);

// Formats a positive double as Java does: "1024.0", "1.048576E7".
std::string JavaDoubleText(double value);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_ADMIN_CLIENT_CONFIGS_H_
