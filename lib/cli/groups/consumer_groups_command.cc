// `quorate consumer-groups` is the counterpart of kafka-consumer-groups.sh. It shows groups and their lag, deletes
// groups, and resets their offsets. `quorate share-groups` does the same for share groups, with the same flags.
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
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "cli/commands.h"
#include "cli/common/checks.h"
#include "cli/common/hidden_topics.h"
#include "cli/common/json_output.h"
#include "cli/common/topic_kind.h"
#include "cli/groups/consumer_groups.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "quorate/text.h"

namespace quorate::cli {

namespace {

using Json = nlohmann::ordered_json;

constexpr absl::string_view kStates[] = {"PreparingRebalance", "CompletingRebalance", "Stable", "Dead", "Empty",
                                         "Assigning",          "Reconciling"};

std::string TypeOfGroups(const GroupsArgs& args) { return args.shares ? "share" : "consumer"; }

int Count(std::initializer_list<bool> flags) { return static_cast<int>(std::count(flags.begin(), flags.end(), true)); }

absl::StatusOr<std::set<std::string>> ParseStates(const std::string& text) {
  std::set<std::string> states;
  for (absl::string_view part : absl::StrSplit(text, ',')) {
    part = absl::StripAsciiWhitespace(part);
    if (part.empty()) continue;
    const auto* found = std::find_if(std::begin(kStates), std::end(kStates),
                                     [&](absl::string_view state) { return absl::EqualsIgnoreCase(state, part); });
    if (found == std::end(kStates)) {
      return MakeError(
          Reason::kInvalidArgument, Outcome::kNotApplied,
          absl::StrCat("Invalid state list '", text, "'. Valid states are: ", absl::StrJoin(kStates, ", ")));
    }
    states.emplace(*found);
  }
  return states;
}

// Lists the command's groups. Groups of other protocol types, such as Kafka Connect's, are left out.
absl::StatusOr<std::vector<GroupListing>> ListGroupsOfType(const GroupsArgs& args, AdminClient& admin) {
  absl::StatusOr<std::vector<GroupListing>> groups = admin.ListGroups();
  if (!groups.ok()) return OfRead(groups.status());
  std::erase_if(*groups, [&](const GroupListing& group) {
    if (args.shares) return group.protocol_type != "share";
    return !group.protocol_type.empty() && group.protocol_type != "consumer";
  });
  return groups;
}

// Checks that every partition of __consumer_offsets has a leader. If a partition has none, its groups are missing from
// the listing, so the function prints a warning and returns kExitFailure. If the topic can't be described, for example
// because the user lacks the permission, the function skips the check and returns kExitOk.
int CheckListingIsComplete(const Context& context, AdminClient& admin) {
  const auto topics = admin.DescribeTopics(std::vector<std::string>{"__consumer_offsets"});
  if (!topics.ok()) return kExitOk;
  int count = 0;
  for (const TopicDescription& topic : *topics) {
    for (const PartitionDescription& partition : topic.partitions) count += partition.leader == kNoNode ? 1 : 0;
  }
  if (count == 0) return kExitOk;
  Warn(context, absl::StrCat("groups may be missing: ", count,
                             " partition(s) of __consumer_offsets have no leader. See quorate health"));
  return kExitFailure;
}

int List(const GroupsArgs& args, const Context& context, AdminClient& admin) {
  const absl::StatusOr<std::set<std::string>> states = ParseStates(args.states);
  if (!states.ok()) return Fail(context, states.status());
  absl::StatusOr<std::vector<GroupListing>> groups = ListGroupsOfType(args, admin);
  if (!groups.ok()) return Fail(context, groups.status());
  Json list = Json::array();
  std::vector<std::vector<std::string>> rows = {{"GROUP", "STATE"}};
  for (const GroupListing& group : *groups) {
    if (!states->empty() && !states->contains(group.state)) continue;
    if (args.format == OutputFormat::kJson) {
      list.push_back(Json{{"group", group.group}, {"state", group.state}});
    } else if (args.state) {
      rows.push_back({group.group, group.state});
    } else {
      *context.out << ReadableText(group.group) << '\n';
    }
  }
  if (args.format == OutputFormat::kJson) {
    WriteJson(*context.out, Json{{"groups", std::move(list)}});
  } else if (args.state) {
    PrintColumns(*context.out, std::move(rows));
  }
  return CheckListingIsComplete(context, admin);
}

using Positions = absl::StatusOr<std::vector<GroupPosition>>;

// Returns the group's position in each partition that is assigned to a member or has a committed offset. The log end
// offsets are left unset.
Positions PositionsOf(const GroupDescription& group, AdminClient& admin) {
  const absl::StatusOr<std::vector<PartitionOffset>> committed = admin.ListGroupOffsets(group.group);
  if (!committed.ok()) return OfRead(committed.status());
  std::map<TopicPartition, GroupPosition> positions;
  for (const auto& [partition, offset, epoch, status] : *committed) {
    GroupPosition& position = positions[partition];
    if (offset >= 0) position.committed = offset;
    if (epoch >= 0) position.leader_epoch = epoch;
  }
  for (const GroupMemberDescription& member : group.members) {
    for (const TopicPartition& partition : member.assignment) positions[partition].member = &member;
  }
  std::vector<GroupPosition> list;
  for (auto& [partition, position] : positions) {
    position.partition = partition;
    list.push_back(std::move(position));
  }
  return list;
}

// Fills in the log end offsets of all groups with a single ListOffsets call. An offline partition delays each call by
// several seconds, so a separate call for each group would be slow.
absl::Status AddLogEnds(const Context& context, AdminClient& admin, std::vector<Positions>* groups) {
  std::map<TopicPartition, std::vector<GroupPosition*>> readers;
  for (Positions& positions : *groups) {
    if (!positions.ok()) continue;
    for (GroupPosition& position : *positions) readers[position.partition].push_back(&position);
  }
  if (readers.empty()) return absl::OkStatus();
  std::vector<TopicPartition> partitions;
  for (const auto& [partition, positions] : readers) partitions.push_back(partition);
  const auto ends = admin.ListOffsets(partitions, PartitionOffset::kLatest);
  if (!ends.ok()) return OfRead(ends.status());
  const auto is_unknown = [](const PartitionOffset& end) {
    return !end.status.ok() && KafkaErrorOf(end.status) != kafka_errors::kUnknownTopicOrPartition;
  };
  if (const auto first = std::ranges::find_if(*ends, is_unknown); first != ends->end()) {
    Warn(context, absl::StrCat("the lag of ", std::ranges::count_if(*ends, is_unknown), " partition(s) is unknown; ",
                               first->partition.topic, "-", first->partition.partition, ": ", first->status.message()));
  }
  for (const PartitionOffset& end : *ends) {
    if (!end.status.ok()) continue;  // the topic was deleted, or the partition has no leader
    for (GroupPosition* position : readers[end.partition]) position->end = end.offset;
  }
  return absl::OkStatus();
}

bool ShowsOffsets(const GroupsArgs& args) { return !args.members && !args.state; }

int DescribeOne(const GroupsArgs& args, const Context& context, const GroupDescription& group,
                const Positions& positions, Json* list) {
  if (KafkaErrorOf(group.status) == kafka_errors::kGroupIdNotFound) {
    return Fail(context, absl::StrCat("Consumer group '", group.group, "' does not exist."));
  }
  if (!group.status.ok()) return Fail(context, absl::StrCat("group '", group.group, "': ", group.status.message()));
  if (!positions.ok()) return Fail(context, positions.status());
  if (args.format == OutputFormat::kJson) {
    list->push_back(Json::parse(GroupAsJson(group, ShowsOffsets(args) ? &*positions : nullptr)));
    return kExitOk;
  }
  context.out->flush();
  if (const std::string remark = StateRemark(group); !remark.empty())
    *context.err << '\n' << ReadableText(remark) << '\n';
  if (args.members) {
    PrintMembers(*context.out, group, args.verbose);
  } else if (args.state) {
    PrintState(*context.out, group, args.verbose);
  } else {
    const Bars bars = !context.terminal ? Bars::kNone : context.utf8 ? Bars::kBlocks : Bars::kAscii;
    PrintPositions(*context.out, group.group, *positions, args.verbose, bars);
  }
  return kExitOk;
}

int DescribeShareGroup(const GroupsArgs& args, const Context& context, AdminClient& admin,
                       const GroupDescription& group, Json* list) {
  if (!group.status.ok()) return Fail(context, absl::StrCat("group '", group.group, "': ", group.status.message()));
  const auto offsets = ShowsOffsets(args) ? admin.ListShareGroupOffsets(group.group) : std::vector<ShareGroupOffset>();
  if (!offsets.ok()) return Fail(context, OfRead(offsets.status()));
  for (const auto& [start, lag] : *offsets) {
    if (!start.status.ok()) Warn(context, absl::StrCat(ToText(start.partition), ": ", start.status.message()));
  }
  if (args.format == OutputFormat::kJson) {
    list->push_back(Json::parse(GroupAsJson(group, nullptr)));
    if (ShowsOffsets(args)) list->back()["offsets"] = Json::parse(ShareOffsetsAsJson(*offsets));
  } else if (args.members) {
    PrintShareMembers(*context.out, group, args.verbose);
  } else if (args.state) {
    PrintShareState(*context.out, group, args.verbose);
  } else {
    PrintShareOffsets(*context.out, group.group, *offsets, args.verbose);
  }
  return kExitOk;
}

int Describe(const GroupsArgs& args, const Context& context, AdminClient& admin) {
  const absl::StatusOr<GroupSelection> groups = SelectGroups(args, context, admin);
  if (!groups.ok()) return Fail(context, groups.status());
  absl::StatusOr<std::vector<GroupDescription>> descriptions = DescribeSelected(args, admin, *groups);
  if (!descriptions.ok()) return Fail(context, OfRead(descriptions.status()));
  std::vector<Positions> positions;
  for (const GroupDescription& group : *descriptions) {
    const bool has_positions = !args.shares && ShowsOffsets(args) && group.status.ok();
    positions.push_back(has_positions ? PositionsOf(group, admin) : std::vector<GroupPosition>());
  }
  if (absl::Status failed = AddLogEnds(context, admin, &positions); !failed.ok()) return Fail(context, failed);
  Json list = Json::array();
  int exit_code = groups->exit_code;
  for (size_t i = 0; i < positions.size(); ++i) {
    const GroupDescription& group = (*descriptions)[i];
    const int code = args.shares ? DescribeShareGroup(args, context, admin, group, &list)
                                 : DescribeOne(args, context, group, positions[i], &list);
    if (code != kExitOk) exit_code = kExitFailure;
  }
  if (args.format == OutputFormat::kJson) WriteJson(*context.out, Json{{"groups", std::move(list)}});
  return exit_code;
}

// DeleteGroups takes groups of any type, so a mistaken name would cost a consumer group its offsets. A name that no
// group has may still have a state, if a client has fetched without joining.
absl::StatusOr<std::vector<GroupResult>> DeleteShareGroups(AdminClient& admin, const std::vector<std::string>& names) {
  const absl::StatusOr<std::vector<GroupDescription>> described = admin.DescribeShareGroups(names);
  if (!described.ok()) return OfRead(described.status());
  const auto is_missing = [](const GroupDescription& group) {
    return KafkaErrorOf(group.status) == kafka_errors::kGroupIdNotFound;
  };
  absl::StatusOr<std::vector<GroupListing>> listed;
  if (std::ranges::any_of(*described, is_missing)) listed = admin.ListGroups();
  std::vector<std::string> found;
  std::vector<GroupResult> refused;
  for (const GroupDescription& group : *described) {
    if (group.status.ok() ||
        (is_missing(group) && listed.ok() && std::ranges::count(*listed, group.group, &GroupListing::group) == 0)) {
      found.push_back(group.group);
    } else {
      refused.push_back({group.group, group.status});
    }
  }
  absl::StatusOr<std::vector<GroupResult>> results = admin.DeleteGroups(found);
  if (results.ok()) results->insert(results->end(), refused.begin(), refused.end());
  return results;
}

int Delete(const GroupsArgs& args, const Context& context, AdminClient& admin) {
  const absl::StatusOr<GroupSelection> groups = SelectGroups(args, context, admin);
  if (!groups.ok()) return Fail(context, groups.status());
  absl::StatusOr<std::vector<GroupResult>> results = std::vector<GroupResult>();
  if (!groups->names.empty())
    results = args.shares ? DeleteShareGroups(admin, groups->names) : admin.DeleteGroups(groups->names);
  if (!results.ok()) return Fail(context, results.status());
  std::vector<std::string> deleted, failed;
  for (const auto& [group, status] : *results) {
    if (status.ok()) {
      deleted.push_back(group);
    } else {
      failed.push_back(
          ReadableText(absl::StrCat("* Group '", group, "' could not be deleted due to: ", status.message(),
                                    OutcomeOf(status) == Outcome::kUnknown ? ". It may still take effect" : "")));
    }
  }
  if (!failed.empty()) {
    *context.err << "\nError: Deletion of some " << TypeOfGroups(args) << " groups failed:\n"
                 << absl::StrJoin(failed, "\n") << '\n';
  }
  if (args.format == OutputFormat::kJson) {
    WriteJson(*context.out, Json{{"deleted", deleted}});
  } else if (!deleted.empty()) {
    *context.out << (failed.empty() ? "Deletion of requested " : "\nThese ") << TypeOfGroups(args)
                 << (failed.empty() ? " groups (" : " groups were deleted successfully: ")
                 << absl::StrJoin(deleted, ", ",
                                  [](std::string* out, const std::string& name) {
                                    absl::StrAppend(out, "'", ReadableText(name), "'");
                                  })
                 << (failed.empty() ? ") was successful.\n" : "\n");
  }
  return failed.empty() ? groups->exit_code : kExitFailure;
}

int RunGroups(const GroupsArgs& args, const Context& context) {
  if (std::string misuse = GroupsMisuse(args); !misuse.empty()) {
    return Fail(context, misuse, absl::StrCat("See quorate ", TypeOfGroups(args), "-groups --help"));
  }
  const auto client = Connect(context, args.connection);
  if (!client.ok()) return Fail(context, client.status());
  AdminClient& admin = **client;
  if (args.list) return List(args, context, admin);
  if (args.describe) return Describe(args, context, admin);
  if (args.remove) return Delete(args, context, admin);
  if (args.delete_offsets && args.shares) return DeleteShareOffsets(args, context, admin);
  if (args.delete_offsets) return DeleteOffsets(args, context, admin);
  return ResetOffsets(args, context, admin);
}

}  // namespace

std::string GroupsMisuse(const GroupsArgs& args) {
  if (Count({args.list, args.describe, args.remove, args.delete_offsets, args.reset_offsets}) != 1) {
    return "Command must include exactly one action: --list, --describe, --delete, --reset-offsets, --delete-offsets";
  }
  if (!args.list && args.groups.empty() == !args.all_groups) return "Specify --group GROUP, or --all-groups";
  if (args.list && !args.groups.empty()) return "--group doesn't go with --list; use --describe";
  if (!args.list && !args.states.empty()) return "--state takes a value with --list only";
  if (!args.describe && (args.members || args.offsets || args.verbose)) {
    return "--members, --offsets and --verbose go with --describe only";
  }
  if (Count({args.members, args.offsets, args.state}) > 1) {
    return "Option [describe] takes at most one of these options: [members], [offsets], [state]";
  }
  if (args.state && !args.list && !args.describe) return "--state goes with --list and --describe only";
  const bool topics = !args.topics.empty() || args.all_topics;
  if (topics && !args.reset_offsets && !args.delete_offsets) {
    return "--topic and --all-topics go with --reset-offsets and --delete-offsets only";
  }
  if (args.delete_offsets && (args.groups.size() != 1 || args.topics.empty())) {
    return "Option [delete-offsets] takes the following options: [topic], [group], one group at a time";
  }
  const auto names_partitions = [](const std::string& topic) { return absl::StrContains(topic, ':'); };
  if (args.delete_offsets && args.shares && std::ranges::any_of(args.topics, names_partitions)) {
    return "A share group's offsets can only be deleted for whole topics";
  }
  const int ways =
      Count({args.to_earliest, args.to_latest, args.to_current, args.to_offset.has_value(), args.shift_by.has_value(),
             !args.to_datetime.empty(), !args.by_duration.empty(), !args.from_file.empty()});
  if (!args.reset_offsets) {
    return ways > 0 || args.execute || args.dry_run || args.export_csv
               ? "--to-…, --shift-by, --by-duration, --from-file, --execute, --dry-run and --export go with "
                 "--reset-offsets only"
               : "";
  }
  if (std::ranges::count(args.groups, "") > 0) return "--group: the value is empty";
  if (args.execute && args.dry_run) return "Option [reset-offsets] only accepts one of [execute], [dry-run]";
  if (ways != 1) {
    return "Specify the reset target in one way: --to-earliest, --to-latest, --to-current, --to-offset, --shift-by, "
           "--to-datetime, "
           "--by-duration or --from-file";
  }
  if (args.from_file.empty() && !topics) {
    return "One of the reset scopes should be defined: --all-topics, --topic.";  // Kafka's words
  }
  return "";
}

absl::StatusOr<GroupSelection> SelectGroups(const GroupsArgs& args, const Context& context, AdminClient& admin) {
  if (!args.all_groups) {
    const std::set<std::string> once(args.groups.begin(), args.groups.end());
    return GroupSelection{.names = std::vector<std::string>(once.begin(), once.end())};
  }
  absl::StatusOr<std::vector<GroupListing>> listed = ListGroupsOfType(args, admin);
  if (!listed.ok()) return listed.status();
  GroupSelection groups{.exit_code = CheckListingIsComplete(context, admin)};
  for (GroupListing& group : *listed) groups.names.push_back(std::move(group.group));
  return groups;
}

absl::StatusOr<std::vector<TopicPartition>> SelectPartitions(const std::vector<std::string>& topics,
                                                             AdminClient& admin) {
  const auto bad = [](absl::string_view why) { return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, why); };
  std::set<TopicPartition> selected;
  for (const std::string& text : topics) {
    const size_t colon = text.find(':');
    const std::string name = text.substr(0, colon);
    const absl::StatusOr<std::vector<TopicDescription>> found = admin.DescribeTopics({{name}});
    if (!found.ok()) return OfRead(found.status());
    if (!found->empty() && IsAccessDenied(found->front().status)) return HiddenTopicError(name);
    const auto count = static_cast<int32_t>(found->empty() ? 0 : found->front().partitions.size());
    if (count == 0) return bad(absl::StrCat("Topic '", name, "' does not exist"));
    if (KindOf(found->front()) != TopicKind::kRecords)
      return bad(absl::StrCat("Topic '", name, "' belongs to an application's data plane, and has no records"));
    if (colon == std::string::npos) {
      for (int32_t partition = 0; partition < count; ++partition) selected.insert({name, partition});
      continue;
    }
    for (const absl::string_view part :
         absl::StrSplit(WithoutTrailingCommas(absl::string_view(text).substr(colon + 1)), ',')) {
      int32_t partition = 0;
      if (!absl::SimpleAtoi(part, &partition) || partition < 0 || partition >= count) {
        return bad(absl::StrCat("--topic: '", part, "' isn't a partition of '", name, "', which has ", count,
                                " partition(s), numbered from 0"));
      }
      selected.insert({name, partition});
    }
  }
  return std::vector<TopicPartition>(selected.begin(), selected.end());
}

namespace {

void AddResetFlags(CLI::App* command, GroupsArgs* args) {
  command->add_flag("--reset-offsets", args->reset_offsets, "Reset the offsets of groups that have no members");
  command->add_option("--topic", args->topics, "TOPIC or TOPIC:0,2; may be repeated")
      ->type_name("TOPIC")
      ->allow_extra_args(false);
  command->add_flag("--all-topics", args->all_topics, "All topics for which the group has offsets");
  command->add_flag("--to-earliest", args->to_earliest, "To the oldest record");
  command->add_flag("--to-latest", args->to_latest, "To the log end offset");
  command->add_flag("--to-current", args->to_current, "To the current offsets");
  command->add_option("--to-offset", args->to_offset, "To offset N")
      ->type_name("N")
      ->transform(WholeNumber(0, INT64_MAX));
  command->add_option("--shift-by", args->shift_by, "Shift the offsets by N, which may be negative")
      ->type_name("N")
      ->transform(WholeNumber(INT64_MIN, INT64_MAX));
  command->add_option("--to-datetime", args->to_datetime, "To the first record since this time, in UTC or with a zone")
      ->type_name("YYYY-MM-DDThh:mm:ss.sss");
  command
      ->add_option("--by-duration", args->by_duration,
                   "To the first record within this duration before now: PT1H30M, P7D")
      ->type_name("PnDTnHnMnS");
  command->add_option("--from-file", args->from_file, "To the offsets of a file that --export made")->type_name("FILE");
  command->add_flag("--execute", args->execute, "Apply the reset");
  command->add_flag("--dry-run", args->dry_run, "Only show what would be done, which is the default");
  command->add_flag("--export", args->export_csv, "Print the offsets as lines for --from-file");
}

void AddGroupsFlags(CLI::App* command, bool shares, Context* context) {
  auto args = std::make_shared<GroupsArgs>();
  args->shares = shares;
  args->connection.timeout_ms = 30'000;
  AddBrokerOptions(command, &args->connection);
  command->get_option("--timeout-ms")->description("The same as --timeout");
  AddOutputOption(command, &args->format);
  command->add_flag("--list", args->list, "List the groups");
  command->add_flag("--describe", args->describe, "Show the offsets, lag and members of groups");
  command->add_flag("--delete", args->remove, "Delete groups that have no members");
  command->add_flag("--delete-offsets", args->delete_offsets, "Delete a group's committed offsets for topics");
  command->add_option("--group", args->groups, "The group; may be repeated")
      ->type_name("GROUP")
      ->allow_extra_args(false);
  command->add_flag("--all-groups", args->all_groups, "All groups");
  command->add_flag("--members", args->members, "With --describe: the members");
  command->add_flag("--offsets", args->offsets, "With --describe: offsets and lag (the default)");
  command->add_flag("--verbose", args->verbose, "With --describe: more columns");
  command
      ->add_option_function<std::string>(
          "--state",
          [args = args.get()](const std::string& states) {
            args->state = true;
            args->states = states;
          },
          "Show each group's state; with --list, a value selects only the groups in these states")
      ->type_name("STATE,...")
      ->expected(0, 1);
  AddKafkaTimeoutOption(command, &args->connection, "How long to try [30000]");
  AddResetFlags(command, args.get());
  command->callback([args, context] { context->exit_code = RunGroups(*args, *context); });
}

}  // namespace

void AddConsumerGroupsCommand(CLI::App* app, Context* context) {
  CLI::App* command = app->add_subcommand(
      "consumer-groups", "Show consumer groups and their lag, delete them, reset offsets (kafka-consumer-groups.sh)");
  command->footer(
      "--describe only warns of an offline partition or an unknown lag, and exits with 0, so let scripts check\n"
      "quorate health too. --delete takes an empty group of any type.\n\n"
      "The CSV file of --from-file may have a header, and tabs as separators. If a group in it doesn't exist,\n"
      "--all-groups fails for that group, while --group creates it. If a name begins like a spreadsheet's\n"
      "formula, or has control characters or bytes that aren't UTF-8, --export writes an apostrophe before it,\n"
      "and escapes it as in C. --from-file reads that back.\n\n"
      "Unlike Kafka's tool, the command refuses a negative --to-offset, and splits a reset's commit if it is too\n"
      "large. --members has no column UPGRADED, and --type and --validate-regex are missing.");
  AddGroupsFlags(command, /*shares=*/false, context);
}

void AddShareGroupsCommand(CLI::App* app, Context* context) {
  CLI::App* command = app->add_subcommand(
      "share-groups", "Show share groups and their lag, delete them, reset offsets (kafka-share-groups.sh)");
  command->footer(
      "A reset sets the group's start offset, and all records from there on are delivered, also the finished\n"
      "ones. --delete refuses a consumer group.");
  AddGroupsFlags(command, /*shares=*/true, context);
}

}  // namespace quorate::cli
