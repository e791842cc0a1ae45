// The command `quorate acls`, which corresponds to kafka-acls.sh. It lists, adds and removes ACLs.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "cli/commands.h"
#include "cli/common/batches.h"
#include "cli/common/checks.h"
#include "cli/common/connection.h"
#include "cli/common/json_output.h"
#include "cli/common/output.h"
#include "quorate/acl.h"
#include "quorate/kafka_errors.h"
#include "quorate/text.h"

namespace quorate::cli {
namespace {

using AclTexts = std::vector<std::string>;

struct AclsArgs {
  ConnectionArgs connection;
  OutputFormat format = OutputFormat::kHuman;
  bool list = false, add = false, remove = false, force = false;
  std::map<AclResourceType, AclTexts> resources;
  bool cluster = false;
  AclPatternType pattern_type = AclPatternType::kLiteral;
  AclTexts operations, allow_principals, deny_principals, allow_hosts, deny_hosts, listed_principals;
  bool producer = false, consumer = false, idempotent = false;
};

// A resource pattern, or a filter for resource patterns.
struct AclPattern {
  AclResourceType type = AclResourceType::kUnknown;
  std::string name = {};
  AclPatternType pattern_type = AclPatternType::kLiteral;
  friend auto operator<=>(const AclPattern&, const AclPattern&) = default;

  [[nodiscard]] AclFilter filter() const { return {type, name, pattern_type}; }
  [[nodiscard]] std::string ToString() const {
    return absl::StrCat("ResourcePattern(resourceType=", AclName(type), ", name=", ReadableText(name),
                        ", patternType=", AclName(pattern_type), ")");
  }
};
using AclsByPattern = std::map<AclPattern, std::set<AclBinding>>;

// ---- From the arguments to bindings ----

// The operations that apply to a type of resource, besides kAll.
std::vector<AclOperation> OperationsOf(AclResourceType type) {
  using enum AclOperation;
  switch (type) {
    case AclResourceType::kTopic:
      return {kRead, kWrite, kCreate, kDelete, kAlter, kDescribe, kDescribeConfigs, kAlterConfigs};
    case AclResourceType::kGroup:
      return {kRead, kDelete, kDescribe, kDescribeConfigs, kAlterConfigs};
    case AclResourceType::kCluster:
      return {kCreate, kAlter, kDescribe, kClusterAction, kDescribeConfigs, kAlterConfigs, kIdempotentWrite};
    case AclResourceType::kTransactionalId:
      return {kWrite, kDescribe, kTwoPhaseCommit};
    case AclResourceType::kUser:
      return {kCreateTokens, kDescribeTokens};
    default:
      return {kDescribe};
  }
}

// Accepts "DescribeConfigs" or "DESCRIBE_CONFIGS", ignoring case.
AclOperation ParseAclOperation(absl::string_view text) {
  const auto plain = [](absl::string_view name) { return absl::StrReplaceAll(name, {{"_", ""}}); };
  for (int number = static_cast<int>(AclOperation::kAll); number <= static_cast<int>(AclOperation::kTwoPhaseCommit);
       ++number) {
    const auto operation = static_cast<AclOperation>(number);
    if (absl::EqualsIgnoreCase(plain(text), plain(AclName(operation)))) return operation;
  }
  return AclOperation::kUnknown;
}

// Whether --cluster is ignored. kafka-acls.sh honours --cluster only if the pattern type is literal. This command does
// the same, so that a script written for Kafka doesn't grant more rights in quorate than in Kafka.
bool SkipsCluster(const AclsArgs& args) {
  return args.cluster && !args.idempotent && !args.list && args.pattern_type != AclPatternType::kLiteral;
}

std::vector<AclPattern> PatternsOf(const AclsArgs& args) {
  std::vector<AclPattern> patterns;
  for (const auto& [type, names] : args.resources) {
    for (const std::string& name : names) patterns.push_back({type, name, args.pattern_type});
  }
  if ((args.cluster || args.idempotent) && !SkipsCluster(args)) {
    patterns.push_back({AclResourceType::kCluster, std::string(kAclClusterName)});
  }
  return patterns;
}

std::vector<AclOperation> OperationsOfRoles(const AclsArgs& args, AclResourceType type) {
  using enum AclOperation;
  std::vector<AclOperation> operations;
  const auto add = [&](bool has_role, AclResourceType wanted, std::initializer_list<AclOperation> more) {
    if (has_role && type == wanted) operations.insert(operations.end(), more);
  };
  add(args.producer, AclResourceType::kTopic, {kWrite, kDescribe, kCreate});
  add(args.producer, AclResourceType::kTransactionalId, {kWrite, kDescribe});
  add(args.idempotent, AclResourceType::kCluster, {kIdempotentWrite});
  add(args.consumer, AclResourceType::kTopic, {kRead, kDescribe});
  add(args.consumer, AclResourceType::kGroup, {kRead});
  return operations;
}

absl::StatusOr<std::vector<AclOperation>> NamedOperations(const AclsArgs& args, AclResourceType type) {
  if (args.operations.empty()) return std::vector{AclOperation::kAll};
  std::vector<AclOperation> supported = OperationsOf(type);
  supported.push_back(AclOperation::kAll);
  std::vector<AclOperation> operations;
  for (const std::string& name : args.operations) {
    operations.push_back(ParseAclOperation(name));
    if (std::ranges::count(supported, operations.back()) > 0) continue;
    const std::string names = absl::StrJoin(
        supported, ", ", [](std::string* out, AclOperation operation) { absl::StrAppend(out, AclName(operation)); });
    return Bad(
        absl::StrCat("ResourceType ", AclName(type), " only supports operations [", names, "], not '", name, "'"));
  }
  return operations;
}

// Returns the bindings that the arguments describe, grouped by resource pattern. If the arguments name no principal,
// each pattern maps to an empty set.
absl::StatusOr<AclsByPattern> WantedAcls(const AclsArgs& args) {
  AclsByPattern wanted;
  for (const AclPattern& pattern : PatternsOf(args)) {
    const absl::StatusOr<std::vector<AclOperation>> operations =
        args.producer || args.consumer ? OperationsOfRoles(args, pattern.type) : NamedOperations(args, pattern.type);
    if (!operations.ok()) return operations.status();
    for (const AclOperation operation : *operations) {
      std::set<AclBinding>& acls = wanted[pattern];
      const auto add = [&](const AclTexts& principals, const AclTexts& hosts, AclPermission permission) {
        for (const std::string& principal : principals) {
          for (const std::string& host : hosts.empty() ? AclTexts{std::string(kAclWildcard)} : hosts) {
            acls.insert({pattern.type, pattern.name, pattern.pattern_type, principal, host, operation, permission});
          }
        }
      };
      add(args.allow_principals, args.allow_hosts, AclPermission::kAllow);
      add(args.deny_principals, args.deny_hosts, AclPermission::kDeny);
    }
  }
  return wanted;
}

// Describes a conflict between the arguments; empty if there is none.
std::string AclsMisuse(const AclsArgs& args) {
  if (args.list + args.add + args.remove != 1)
    return "Command must include exactly one action: --list, --add, --remove";
  for (const AclTexts* principals : {&args.allow_principals, &args.deny_principals, &args.listed_principals}) {
    for (const std::string& principal : *principals) {
      if (!absl::StrContains(principal, ':'))
        return absl::StrCat("'", principal, "' is not a valid principal; write User:NAME");
    }
  }
  const auto has = [&args](AclResourceType type) { return !args.resources.at(type).empty(); };
  const bool has_principal = !args.allow_principals.empty() || !args.deny_principals.empty();
  const bool has_role = args.producer || args.consumer;
  if (!args.allow_hosts.empty() && args.allow_principals.empty()) return "--allow-host requires --allow-principal";
  if (!args.deny_hosts.empty() && args.deny_principals.empty()) return "--deny-host requires --deny-principal";
  if (args.idempotent && !args.producer) return "The --idempotent option is only available if --producer is set";
  if (args.list) {
    return has_principal || has_role || !args.operations.empty()
               ? "--list can filter only by resource and by --principal"
               : "";
  }
  if (!args.listed_principals.empty()) return "The --principal option is only available if --list is set";
  if (has_role && (!args.operations.empty() || !args.deny_principals.empty())) {
    return "--producer and --consumer can't be used with --operation or --deny-principal";
  }
  if (args.producer && !has(AclResourceType::kTopic)) return "With --producer you must specify a --topic";
  if (args.consumer && (!has(AclResourceType::kTopic) || !has(AclResourceType::kGroup) ||
                        (!args.producer && (args.cluster || has(AclResourceType::kTransactionalId))))) {
    return "With --consumer you must specify a --topic and a --group, and no --cluster or --transactional-id";
  }
  if (PatternsOf(args).empty()) return "You must provide at least one resource, such as --topic, --group or --cluster";
  if (args.add && args.pattern_type != AclPatternType::kLiteral && args.pattern_type != AclPatternType::kPrefixed) {
    return absl::StrCat("A '--resource-pattern-type' value of '", AclName(args.pattern_type),
                        "' is not valid when adding acls");
  }
  // --add, --producer, --consumer and --operation require a principal. This is stricter than Kafka's tool, which
  // accepts --remove --operation without a principal and then removes all ACLs of the resource.
  if (!has_principal && (args.add || has_role || !args.operations.empty())) {
    return "You must specify one of: --allow-principal, --deny-principal";
  }
  return "";
}

// ---- Output ----

std::string AclEntryText(const AclBinding& acl) {
  return absl::StrCat("(principal=", ReadableText(acl.principal), ", host=", ReadableText(acl.host),
                      ", operation=", AclName(acl.operation), ", permissionType=", AclName(acl.permission), ")");
}

std::string AclLines(const std::set<AclBinding>& acls) {
  return absl::StrJoin(acls, "\n", [](std::string* out, const AclBinding& acl) { *out += "\t" + AclEntryText(acl); });
}

void PrintAclsAsJson(std::ostream& out, const std::set<AclBinding>& acls) {
  nlohmann::ordered_json list = nlohmann::ordered_json::array();
  for (const AclBinding& acl : acls) {
    list.push_back({{"resourceType", std::string(AclName(acl.resource_type))},
                    {"name", acl.resource_name},
                    {"patternType", std::string(AclName(acl.pattern_type))},
                    {"principal", acl.principal},
                    {"host", acl.host},
                    {"operation", std::string(AclName(acl.operation))},
                    {"permissionType", std::string(AclName(acl.permission))}});
  }
  WriteJson(out, nlohmann::ordered_json{{"acls", std::move(list)}});
}

// Prints the ACLs of `principal`, or all ACLs if `principal` is null.
void PrintAcls(std::ostream& out, const std::set<AclBinding>& acls, const std::string* principal) {
  AclsByPattern grouped;
  for (const AclBinding& acl : acls) {
    if (principal != nullptr && acl.principal != *principal) continue;
    grouped[{acl.resource_type, acl.resource_name, acl.pattern_type}].insert(acl);
  }
  for (const auto& [pattern, entries] : grouped) {
    out << "Current ACLs for resource `" << pattern.ToString() << "`:\n" << AclLines(entries) << "\n\n";
  }
}

// ---- Actions ----

absl::Status ListAcls(const AclsArgs& args, AdminClient& admin, const Context& context) {
  std::vector<AclFilter> filters;
  for (const AclPattern& pattern : PatternsOf(args)) filters.push_back(pattern.filter());
  if (filters.empty()) filters.emplace_back();
  const AclTexts& principals = args.listed_principals;
  std::set<AclBinding> acls;
  for (const AclFilter& filter : filters) {
    const absl::StatusOr<std::vector<AclBinding>> found = admin.DescribeAcls(filter);
    if (!found.ok()) return OfRead(found.status());
    for (const AclBinding& acl : *found) {
      if (principals.empty() || std::ranges::count(principals, acl.principal) > 0) acls.insert(acl);
    }
  }
  if (args.format == OutputFormat::kJson) {
    PrintAclsAsJson(*context.out, acls);
    return absl::OkStatus();
  }
  if (principals.empty()) PrintAcls(*context.out, acls, nullptr);
  for (const std::string& principal : principals) {
    *context.out << "ACLs for principal `" << ReadableText(principal) << "`\n";
    PrintAcls(*context.out, acls, &principal);
  }
  return absl::OkStatus();
}

// AddAcls and RemoveAcls print their progress to `out`. They return the affected bindings in `added` or `removed`.
absl::Status AddAcls(AclsByPattern wanted, AdminClient& admin, std::ostream& out, std::set<AclBinding>* added) {
  for (auto& [pattern, acls] : wanted) {
    const absl::StatusOr<std::vector<AclBinding>> existing = admin.DescribeAcls(pattern.filter());
    if (!existing.ok()) return OfRead(existing.status());
    if (!existing->empty()) {
      if (absl::Status current = RequireCurrentNode(admin); !current.ok()) return current;
    }
    for (const AclBinding& acl : *existing) {
      if (acls.erase(acl) == 0) continue;
      out << "Acl (pattern=" << pattern.ToString() << ", entry=" << AclEntryText(acl) << ") already exists.\n";
    }
    if (acls.empty()) continue;
    out << "Adding ACLs for resource `" << pattern.ToString() << "`: \n " << AclLines(acls) << "\n\n";
    for (const std::vector<AclBinding>& batch : InBatches(std::vector<AclBinding>(acls.begin(), acls.end()))) {
      const absl::StatusOr<std::vector<absl::Status>> results = admin.CreateAcls(batch);
      if (!results.ok()) return results.status();
      for (const absl::Status& status : *results) {
        if (!status.ok()) return status;
      }
    }
    added->insert(acls.begin(), acls.end());
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> ConfirmRemoval(const AclPattern& pattern, const std::set<AclBinding>& acls, LineReader& input,
                                    std::ostream& out) {
  out << "Are you sure you want to "
      << (acls.empty() ? "delete all ACLs for" : absl::StrCat("remove ACLs: \n ", AclLines(acls), "\n from"))
      << " resource filter `" << pattern.ToString() << "`? (y/n)\n"
      << std::flush;
  while (true) {
    const absl::StatusOr<LineReader::Line> line = input.Next(absl::Seconds(1));
    if (!line.ok()) return line.status();
    if (line->state == LineReader::State::kEnd)
      return Bad("the input ended without y or n; use --force to skip the question");
    if (line->state == LineReader::State::kLine)
      return absl::EqualsIgnoreCase(absl::StripAsciiWhitespace(line->text), "y");
  }
}

absl::Status RemoveAcls(const AclsByPattern& wanted, LineReader* input, AdminClient& admin, std::ostream& out,
                        std::set<AclBinding>* removed) {
  for (const auto& [pattern, acls] : wanted) {
    const absl::StatusOr<bool> confirmed = input == nullptr ? true : ConfirmRemoval(pattern, acls, *input, out);
    if (!confirmed.ok()) return confirmed.status();
    if (!*confirmed) continue;
    std::vector<AclFilter> filters;
    for (const AclBinding& acl : acls) filters.push_back(AclFilter::Of(acl));
    if (filters.empty()) filters.push_back(pattern.filter());
    for (const std::vector<AclFilter>& batch : InBatches(filters)) {
      const absl::StatusOr<std::vector<DeletedAcls>> results = admin.DeleteAcls(batch);
      if (!results.ok()) return results.status();
      for (const DeletedAcls& result : *results) {
        if (!result.status.ok()) return result.status;
        removed->insert(result.acls.begin(), result.acls.end());
      }
    }
  }
  return absl::OkStatus();
}

absl::Status ChangeAcls(const AclsArgs& args, const AclsByPattern& wanted, AdminClient& admin, const Context& context) {
  const bool as_json = args.format == OutputFormat::kJson;
  std::ostream& out = as_json ? *context.err : *context.out;
  LineReader input(context.read_input);
  std::set<AclBinding> changed;
  absl::Status status = args.add ? AddAcls(wanted, admin, out, &changed)
                                 : RemoveAcls(wanted, args.force ? nullptr : &input, admin, out, &changed);
  if (status.ok() && as_json) PrintAclsAsJson(*context.out, changed);
  if (status.ok() && args.remove && changed.empty()) Warn(context, "no ACL was removed");
  return status;
}

int RunAcls(const AclsArgs& args, const Context& context) {
  constexpr absl::string_view kHelp = "See quorate acls --help";
  if (SkipsCluster(args)) Warn(context, "--cluster is ignored, because --resource-pattern-type isn't literal");
  if (const std::string misuse = AclsMisuse(args); !misuse.empty()) return Fail(context, misuse, kHelp);
  const absl::StatusOr<AclsByPattern> wanted = WantedAcls(args);
  if (!wanted.ok()) return Fail(context, wanted.status().message(), kHelp);
  auto admin = Connect(context, args.connection);
  if (!admin.ok()) return Fail(context, admin.status());
  const absl::Status status =
      args.list ? ListAcls(args, **admin, context) : ChangeAcls(args, *wanted, **admin, context);
  if (status.ok() && args.list) WarnIfNodeIsStale(context, **admin);
  if (status.ok()) return kExitOk;
  if (KafkaErrorOf(status) != kafka_errors::kSecurityDisabled) return Fail(context, status);
  return Fail(context, status, "Set authorizer.class.name on all nodes");
}

}  // namespace

void AddAclsCommand(CLI::App* app, Context* context) {
  CLI::App* command = app->add_subcommand("acls", "List, add and remove ACLs (kafka-acls.sh)");
  command->footer(
      "Without a principal, the command refuses --allow-host, --deny-host, --operation, --producer and\n"
      "--consumer. Kafka's tool ignores them with --remove, and deletes all of the resource's ACLs.");
  auto args = std::make_shared<AclsArgs>();
  AddConnectionOptions(command, &args->connection);
  AddOutputOption(command, &args->format);
  // Adds an option that may be repeated. An empty value is refused here, because the cluster would refuse it only after
  // the ACLs of other resources have changed.
  const auto add_texts = [command](const char* name, AclTexts* texts, const char* type, const char* description) {
    command->add_option(name, *texts, description)
        ->type_name(type)
        ->allow_extra_args(false)
        ->transform([](const std::string& text) { return std::string(absl::StripAsciiWhitespace(text)); })
        ->check([](const std::string& text) { return std::string(text.empty() ? "the value is empty" : ""); });
  };
  using Type = AclResourceType;
  command->add_flag("--list", args->list, "Show the ACLs of the given resources, or all ACLs");
  command->add_flag("--add", args->add, "Add ACLs");
  command->add_flag("--remove", args->remove, "Remove ACLs; without a principal, all ACLs of the resources");
  command->add_flag("--force", args->force, "Remove without asking");
  add_texts("--topic", &args->resources[Type::kTopic], "NAME", "A topic; * stands for all");
  add_texts("--group", &args->resources[Type::kGroup], "NAME", "A group; * stands for all");
  add_texts("--transactional-id", &args->resources[Type::kTransactionalId], "ID",
            "A transactional id; * stands for all");
  command->add_flag("--cluster", args->cluster, "The cluster");
  add_texts("--delegation-token", &args->resources[Type::kDelegationToken], "ID", "A Kafka delegation token");
  add_texts("--user-principal", &args->resources[Type::kUser], "PRINCIPAL",
            "A user, as the owner of delegation tokens");
  AddChoice<AclPatternType>(
      command, "--resource-pattern-type", &args->pattern_type,
      {{"literal", AclPatternType::kLiteral},
       {"prefixed", AclPatternType::kPrefixed},
       {"any", AclPatternType::kAny},
       {"match", AclPatternType::kMatch}},
      "'literal' (default) or 'prefixed'; --list and --remove also take 'any', or 'match' (all matching patterns)")
      ->type_name("TYPE");
  add_texts("--allow-principal", &args->allow_principals, "PRINCIPAL", "Allow User:NAME, or User:* for all");
  add_texts("--deny-principal", &args->deny_principals, "PRINCIPAL",
            "Deny this principal, even if another ACL allows it");
  add_texts("--allow-host", &args->allow_hosts, "ADDRESS",
            "With --allow-principal: allow only from this IP address or range");
  add_texts("--deny-host", &args->deny_hosts, "ADDRESS",
            "With --deny-principal: deny only from this IP address or range");
  add_texts(
      "--operation", &args->operations, "OPERATION",
      "All (default), Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs, ClusterAction, "
      "IdempotentWrite, TwoPhaseCommit, CreateTokens or DescribeTokens");
  command->add_flag("--producer", args->producer,
                    "Write, Describe and Create on topics; Write and Describe on transactional ids");
  command->add_flag("--idempotent", args->idempotent, "With --producer: also IdempotentWrite on the cluster");
  command->add_flag("--consumer", args->consumer, "Read and Describe on topics; Read on groups");
  add_texts("--principal", &args->listed_principals, "PRINCIPAL", "With --list: only the ACLs for this principal");
  command->callback([args, context] { context->exit_code = RunAcls(*args, *context); });
}

}  // namespace quorate::cli
