#include "cli/admin/client_configs.h"

#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "cli/admin/configs_text.h"
#include "cli/common/connection.h"
#include "cli/common/json_output.h"
#include "quorate/kafka_errors.h"
#include "quorate/text.h"

namespace quorate::cli {
namespace {

constexpr absl::string_view kCredentialForm =
    "SCRAM-SHA-512=[iterations=N,password=PASSWORD], with or without iterations";

std::optional<ScramMechanism> MechanismOfKey(absl::string_view key) {
  for (const ScramMechanism mechanism : {ScramMechanism::kSha256, ScramMechanism::kSha512}) {
    if (key == ScramMechanismName(mechanism)) return mechanism;
  }
  return std::nullopt;
}

std::vector<absl::string_view> QuotaKeysOf(const ClientQuotaEntity& entity) {
  if (entity.ip.present()) return {kConnectionCreationRate};
  return {kProducerByteRate, kConsumerByteRate, kRequestPercentage, kControllerMutationRate};
}

// Returns the position of the first comma that follows a ']', with only whitespace between them, or npos.
size_t FindCommaAfterBracket(absl::string_view text) {
  size_t comma = text.find(',');
  while (comma != absl::string_view::npos &&
         !absl::EndsWith(absl::StripTrailingAsciiWhitespace(text.substr(0, comma)), "]")) {
    comma = text.find(',', comma + 1);
  }
  return comma;
}

// Parses the value of --add-config. Unlike ParseAddedConfigs, it keeps square brackets in a value, because they may be
// part of a password.
absl::StatusOr<std::vector<ConfigChange>> ParseClientConfigs(absl::string_view text) {
  std::vector<ConfigChange> changes;
  while (!text.empty()) {
    size_t end = text.find(',');
    const size_t equals = text.find('=');
    if (equals < end && absl::StartsWith(absl::StripLeadingAsciiWhitespace(text.substr(equals + 1)), "[")) {
      end = FindCommaAfterBracket(text);
    }
    absl::StatusOr<ConfigChange> change = ParseConfig(text.substr(0, end), "--add-config");
    if (!change.ok()) return change.status();
    changes.push_back(*std::move(change));
    text.remove_prefix(end == absl::string_view::npos ? text.size() : end + 1);
  }
  return changes;
}

absl::StatusOr<ScramUserChange> ParseCredential(const std::string& user, ScramMechanism mechanism,
                                                const ConfigChange& config) {
  ScramUserChange change{user, mechanism};
  if (config.operation == ConfigChange::Operation::kDelete) return change;
  const absl::Status malformed = Bad(absl::StrCat("a credential must have the form ", kCredentialForm));
  absl::string_view text = config.value;
  if (absl::ConsumePrefix(&text, "[")) {
    if (!absl::ConsumeSuffix(&text, "]")) return malformed;
    text = absl::StripAsciiWhitespace(text);  // as in Kafka's tool
  }
  if (absl::ConsumePrefix(&text, "iterations=")) {
    const size_t comma = text.find(',');
    if (comma == absl::string_view::npos || !absl::SimpleAtoi(text.substr(0, comma), &change.iterations))
      return malformed;
    if (change.iterations == -1) change.iterations = kScramIterationsMin;  // -1 means the default in Kafka
    text.remove_prefix(comma + 1);
  }
  if (!absl::ConsumePrefix(&text, "password=")) return malformed;
  // The password extends to the end of the value. If the user omits a comma or puts `iterations` last, the password
  // would silently include the next setting.
  const std::string compact = absl::StrReplaceAll(absl::AsciiStrToLower(text), {{" ", ""}});
  for (const absl::string_view setting : {"scram-sha-256=", "scram-sha-512=", "iterations="}) {
    if (absl::StrContains(compact, setting)) return malformed;
  }
  change.password = std::string(text);
  return change;
}

absl::Status AddClientConfigChange(const ClientQuotaEntity& entity, const ConfigChange& config,
                                   ClientConfigChanges* changes) {
  if (const std::optional<ScramMechanism> mechanism = MechanismOfKey(config.key)) {
    absl::StatusOr<ScramUserChange> credential = ParseCredential(entity.user.name, *mechanism, config);
    if (!credential.ok()) return credential.status();
    changes->credentials.push_back(*std::move(credential));
    return absl::OkStatus();
  }
  const std::vector<absl::string_view> keys = QuotaKeysOf(entity);
  if (std::ranges::count(keys, config.key) == 0) {
    return Bad(
        absl::StrCat("'", config.key, "' is not a setting of this entity; its quotas are ", absl::StrJoin(keys, ", ")));
  }
  std::optional<double> value;
  if (config.operation == ConfigChange::Operation::kSet && !absl::SimpleAtod(config.value, &value.emplace())) {
    return Bad(absl::StrCat("Cannot parse quota configuration value for ", config.key, ": ", config.value));
  }
  if (!changes->quotas.emplace(config.key, value).second) return Bad(absl::StrCat(config.key, " is named twice"));
  return absl::OkStatus();
}

absl::Status FirstFailure(const absl::StatusOr<std::vector<absl::Status>>& results) {
  if (!results.ok()) return results.status();
  absl::Status status;
  for (const absl::Status& result : *results) status.Update(result);
  return status;
}

void PrintClientConfigsAsJson(std::ostream& out, const std::vector<ClientQuota>& quotas,
                              const std::vector<ScramUserDescription>& users) {
  using Document = nlohmann::ordered_json;
  Document document{{"quotas", Document::array()}, {"scramCredentials", Document::array()}};
  for (const ClientQuota& quota : quotas) {
    Document entity = Document::object();
    const auto add = [&entity](const char* type, const QuotaName& part) {
      if (part.present()) entity[type] = part.kind == QuotaName::Kind::kNamed ? Document(part.name) : Document(nullptr);
    };
    add("user", quota.entity.user);
    add("client-id", quota.entity.client_id);
    add("ip", quota.entity.ip);
    Document values = Document::object();
    for (const auto& [key, value] : quota.values) values[key] = value;
    document["quotas"].push_back({{"entity", std::move(entity)}, {"values", std::move(values)}});
  }
  for (const ScramUserDescription& user : users) {
    for (const auto& [mechanism, iterations] : user.iterations) {
      document["scramCredentials"].push_back(
          {{"user", user.name}, {"mechanism", std::string(ScramMechanismName(mechanism))}, {"iterations", iterations}});
    }
  }
  WriteJson(out, document);
}

}  // namespace

std::string JavaDoubleText(double value) {
  const bool is_plain = value >= 1e-3 && value < 1e7;
  char buffer[40];
  const std::chars_format format = is_plain ? std::chars_format::fixed : std::chars_format::scientific;
  const std::string text(buffer, std::to_chars(buffer, buffer + sizeof(buffer), value, format).ptr);
  const size_t e = text.find('e');
  std::string digits = text.substr(0, e);
  if (!absl::StrContains(digits, '.')) digits += ".0";
  int exponent = 0;
  if (e == std::string::npos || !absl::SimpleAtoi(text.substr(e + 1), &exponent)) return digits;
  return absl::StrCat(digits, "E", exponent);
}

absl::StatusOr<ClientConfigChanges> ParseClientConfigChanges(const Context& context, const ClientQuotaEntity& entity,
                                                             const std::string& add, const std::string& add_file,
                                                             const std::string& remove) {
  absl::StatusOr<std::string> text = add_file.empty() ? add : ReadFile(context.files, add_file);
  if (!text.ok()) return text.status();
  const auto configs =
      add_file.empty() ? ParseClientConfigs(WithoutTrailingCommas(*text)) : ParseConfigFile(*text, add_file);
  if (!add_file.empty() && !configs.ok()) return configs.status();  // it quotes nothing from the file
  ClientConfigChanges changes;
  absl::Status status = configs.status();
  for (const ConfigChange& config : configs.value_or(std::vector<ConfigChange>())) {
    status.Update(AddClientConfigChange(entity, config, &changes));
  }
  // The original error may quote part of a password, so return a generic message instead.
  if (!status.ok() && absl::StrContains(absl::AsciiStrToLower(*text), "password")) {
    return Bad(absl::StrCat("the settings can't be read; a credential must have the form ", kCredentialForm));
  }
  for (const ConfigChange& config : ParseDeletedConfigs(remove)) {
    status.Update(AddClientConfigChange(entity, config, &changes));
  }
  if (!status.ok()) return status;
  if (changes.credentials.empty()) return changes;
  if (entity.user.kind != QuotaName::Kind::kNamed || entity.client_id.present()) {
    return Bad("SCRAM credentials belong to one user: give --user NAME, and no other entity");
  }
  if (!changes.quotas.empty()) return Bad("Cannot alter both quota and SCRAM credential configs simultaneously");
  return changes;
}

absl::Status AlterClientConfigs(AdminClient& admin, const ClientQuotaEntity& entity,
                                const ClientConfigChanges& changes) {
  // Send one request per credential, because a request may name a user only once.
  for (const ScramUserChange& credential : changes.credentials) {
    if (absl::Status status = FirstFailure(admin.AlterScramUsers({credential})); !status.ok()) return status;
  }
  if (changes.quotas.empty()) return absl::OkStatus();
  const absl::StatusOr<std::vector<ClientQuota>> present = admin.DescribeClientQuotas({entity, /*strict=*/true});
  if (!present.ok()) return OfRead(present.status());
  for (const auto& [key, value] : changes.quotas) {
    if (!value.has_value() && (present->empty() || !present->front().values.contains(key))) {
      if (absl::Status current = RequireCurrentNode(admin); !current.ok()) return current;
      return Bad(absl::StrCat("Invalid config(s): ", key, " isn't set"));
    }
  }
  return FirstFailure(admin.AlterClientQuotas({{entity, changes.quotas}}, /*validate_only=*/false));
}

absl::Status DescribeClientConfigs(AdminClient& admin, const ClientQuotaEntity& entity, OutputFormat format,
                                   std::ostream& out) {
  const absl::StatusOr<std::vector<ClientQuota>> quotas = admin.DescribeClientQuotas({entity, /*strict=*/true});
  if (!quotas.ok()) return OfRead(quotas.status());
  absl::StatusOr<std::vector<ScramUserDescription>> users = std::vector<ScramUserDescription>();
  if (!entity.client_id.present()) {
    if (entity.user.kind == QuotaName::Kind::kAny) users = admin.DescribeScramUsers({});
    if (entity.user.kind == QuotaName::Kind::kNamed) users = admin.DescribeScramUsers({entity.user.name});
  }
  if (!users.ok()) return OfRead(users.status());
  std::erase_if(*users, [](const auto& user) { return KafkaErrorOf(user.status) == kafka_errors::kResourceNotFound; });
  for (const ScramUserDescription& user : *users) {
    if (!user.status.ok()) return OfRead(user.status);
  }
  if (format == OutputFormat::kJson) {
    PrintClientConfigsAsJson(out, *quotas, *users);
    return absl::OkStatus();
  }
  for (const ClientQuota& quota : *quotas) {
    const std::string values = absl::StrJoin(quota.values, ", ", [](std::string* text, const auto& value) {
      absl::StrAppend(text, value.first, "=", JavaDoubleText(value.second));
    });
    out << "Quota configs for " << ReadableText(absl::StrCat(quota.entity.ToString(), " are ", values)) << '\n';
  }
  for (const ScramUserDescription& user : *users) {
    const std::string values = absl::StrJoin(user.iterations, ", ", [](std::string* text, const auto& credential) {
      absl::StrAppend(text, ScramMechanismName(credential.first), "=iterations=", credential.second);
    });
    out << "SCRAM credential configs for user-principal '" << ReadableText(user.name) << "' are " << values << '\n';
  }
  return absl::OkStatus();
}

}  // namespace quorate::cli
