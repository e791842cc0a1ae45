// `quorate partitions` describes, compares, recovers, backs up and restores the partitions of a Raft topic.
#include "cli/admin/partitions_command.h"

#include <CLI/CLI.hpp>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/commands.h"
#include "cli/common/checks.h"
#include "cli/common/connection.h"
#include "cli/common/json_output.h"
#include "cli/common/output.h"
#include "quorate/raft_topics_admin.h"
#include "quorate/text.h"

namespace quorate::cli {
namespace {

using RaftState = RaftPartitionDescription::State;

struct PartitionsArgs {
  ConnectionArgs connection;
  OutputFormat format = OutputFormat::kHuman;
  std::string topic;
  std::optional<int32_t> partition;
  bool execute = false;
  bool force = false;
  int32_t compare_ms = 30'000;
  std::string directory;
  TopicBackupOptions backup;
  TopicRestoreOptions restore;
};

const char* RaftStateName(RaftState state) {
  if (state == RaftState::kLed) return "led";
  if (state == RaftState::kElecting) return "electing";
  return state == RaftState::kNoMajority ? "no_majority" : "no_records";
}

absl::StatusOr<std::vector<RaftPartitionDescription>> ChosenRaftPartitions(const PartitionsArgs& args,
                                                                           AdminClient& admin) {
  auto partitions = DescribeRaftPartitions(admin, args.topic);
  if (!partitions.ok() || !args.partition.has_value()) return partitions;
  std::erase_if(*partitions, [&](const auto& each) { return each.partition != args.partition; });
  if (partitions->empty()) return Bad(absl::StrCat("the topic has no partition ", *args.partition));
  return partitions;
}

int RunPartitionsDescribe(const PartitionsArgs& args, AdminClient& admin, const Context& context) {
  const auto partitions = ChosenRaftPartitions(args, admin);
  if (!partitions.ok()) return Fail(context, OfRead(partitions.status()));
  std::vector<std::vector<std::string>> rows = {{"Partition", "State", "Instance", "Leads", "LastEpoch", "LogEnd",
                                                 "Voters", "Calls/s", "Bytes", "Queued", "DeadLetters", "Problem"}};
  auto list = nlohmann::ordered_json::array();
  for (const RaftPartitionDescription& partition : *partitions) {
    const std::string index = absl::StrCat(partition.partition);
    const char* const state = RaftStateName(partition.state);
    if (partition.replicas.empty()) rows.push_back({index, state, "-", "-", "-", "-", "-", "-", "-", "-", "-", ""});
    auto replicas = nlohmann::ordered_json::array();
    for (const RaftReplicaDescription& replica : partition.replicas) {
      std::vector<int32_t> voters;
      voters.reserve(replica.voters.size());
      for (const ReplicaKey& voter : replica.voters) voters.push_back(voter.id.value());
      rows.push_back({index, state, absl::StrCat(replica.key.id.value()), replica.leads ? "yes" : "no",
                      absl::StrCat(replica.log_end.epoch.value()), absl::StrCat(replica.log_end.end.value()),
                      absl::StrJoin(voters, ","), absl::StrCat(replica.calls_per_second), absl::StrCat(replica.bytes),
                      absl::StrCat(replica.queued_messages), absl::StrCat(replica.dead_letters),
                      ReadableText(replica.problem)});
      replicas.push_back({{"instance", replica.key.id.value()},
                          {"leads", replica.leads},
                          {"lastEpoch", replica.log_end.epoch.value()},
                          {"logEnd", replica.log_end.end.value()},
                          {"voters", voters},
                          {"callsPerSecond", replica.calls_per_second},
                          {"bytes", replica.bytes},
                          {"queuedMessages", replica.queued_messages},
                          {"deadLetters", replica.dead_letters},
                          {"problem", replica.problem}});
    }
    list.push_back({{"partition", partition.partition}, {"state", state}, {"replicas", std::move(replicas)}});
  }
  if (args.format == OutputFormat::kJson) {
    WriteJson(*context.out, nlohmann::ordered_json{{"partitions", std::move(list)}});
  } else {
    PrintTable(*context.out, rows);
  }
  return kExitOk;
}

int RunPartitionsCompare(const PartitionsArgs& args, AdminClient& admin, const Context& context) {
  const auto partitions = ChosenRaftPartitions(args, admin);
  if (!partitions.ok()) return Fail(context, OfRead(partitions.status()));
  int exit_code = kExitOk;
  for (const RaftPartitionDescription& partition : *partitions) {
    const std::string name = absl::StrCat(args.topic, "-", partition.partition);
    const auto comparison = ComparePartition(admin, partition, absl::Milliseconds(args.compare_ms));
    if (!comparison.ok()) {
      exit_code = Fail(context, absl::StrCat(name, ": ", comparison.status().message()));
    } else if (comparison->AllAgree()) {
      *context.out << name << ": " << comparison->digests.size() << " replicas agree at offset "
                   << comparison->offset.value() << '\n';
    } else {
      *context.out << name << ":\n" << comparison->ToString();
      exit_code = Fail(context, absl::StrCat("Not all replicas of ", name, " have the same digest"));
    }
  }
  return exit_code;
}

int RunPartitionsRecover(const PartitionsArgs& args, AdminClient& admin, const Context& context) {
  auto partitions = ChosenRaftPartitions(args, admin);
  if (!partitions.ok()) return Fail(context, OfRead(partitions.status()));
  std::erase_if(*partitions, [](const auto& each) { return each.state == RaftState::kLed; });
  if (partitions->empty()) *context.out << "No partition lacks a leader.\n";
  int exit_code = kExitOk;
  bool has_plan = false;
  for (const RaftPartitionDescription& partition : *partitions) {
    const std::string name = absl::StrCat(args.topic, "-", partition.partition);
    if (partition.state == RaftState::kElecting && !args.force) {
      *context.out << name << " has most of its voters. If it elects no leader, see quorate partitions describe.\n";
      continue;
    }
    if (partition.state == RaftState::kNoRecords && !args.force) {
      exit_code = Fail(context, absl::StrCat("No running instance has records of ", name),
                       "Start one that has, or see \"All replicas are lost\" in docs/manual/recover.md.");
      continue;
    }
    const absl::Status recovered = args.execute ? RecoverPartition(admin, partition, args.force) : absl::OkStatus();
    if (!recovered.ok()) {
      exit_code = Fail(context, absl::StrCat(name, ": ", recovered.message()));
      continue;
    }
    const std::string state = partition.state == RaftState::kNoRecords
                                  ? "empty"
                                  : absl::StrCat("at offset ", partition.replicas.front().log_end.end.value());
    *context.out << name << (args.execute ? " continues" : " would continue") << " on instance "
                 << partition.survivor.value() << ", " << state << ".\n";
    if (partition.survivor_has_left)
      *context.out << "  The partition had moved off that instance, which lacks all writes since then.\n";
    has_plan = !args.execute;
  }
  if (has_plan)
    *context.out << "Writes that only the absent voters have would be lost. To accept that, add --execute.\n";
  return exit_code;
}

int ActOnMessages(const PartitionsArgs& args, AdminClient& admin, const Context& context, decltype(&ResumeMessages) act,
                  absl::string_view what) {
  const auto partitions = ChosenRaftPartitions(args, admin);
  if (!partitions.ok()) return Fail(context, OfRead(partitions.status()));
  int exit_code = kExitOk;
  int64_t sum = 0;
  for (const RaftPartitionDescription& partition : *partitions) {
    const absl::StatusOr<int64_t> count = act(admin, partition);
    sum += count.value_or(0);
    if (!count.ok())
      exit_code = Fail(context, absl::StrCat(args.topic, "-", partition.partition, ": ", count.status().message()));
  }
  *context.out << what << ": " << sum << '\n';
  return exit_code;
}

int RunRepeatDeadLetters(const PartitionsArgs& args, AdminClient& admin, const Context& context) {
  return ActOnMessages(args, admin, context, RepeatDeadLetters, "Repeated dead letters");
}

int RunDropDeadLetters(const PartitionsArgs& args, AdminClient& admin, const Context& context) {
  return ActOnMessages(args, admin, context, DropDeadLetters, "Dropped dead letters");
}

int RunResumeMessages(const PartitionsArgs& args, AdminClient& admin, const Context& context) {
  return ActOnMessages(args, admin, context, ResumeMessages, "Messages that go on");
}

int RunPartitionsBackup(const PartitionsArgs& args, AdminClient& admin, const Context& context) {
  return ShowTopicBackup(BackUpTopic(admin, args.topic, args.directory, args.backup), "The backup is complete.",
                         context);
}

int RunPartitionsRestore(const PartitionsArgs& args, AdminClient& admin, const Context& context) {
  return ShowTopicBackup(RestoreTopic(admin, args.topic, args.directory, args.restore), "The topic is restored.",
                         context);
}

}  // namespace

int ShowTopicBackup(const absl::StatusOr<TopicBackupInfo>& backup, absl::string_view verdict, const Context& context) {
  if (!backup.ok()) return Fail(context, backup.status().message());
  *context.out << "Topic:      " << ReadableText(backup->topic) << "\nPartitions: " << backup->partitions
               << "\nCreated:    " << absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", backup->created, absl::UTCTimeZone())
               << "\nBytes:      " << backup->bytes << "\nConfirmed:  " << backup->confirmed_partitions << " of "
               << backup->partitions << " partitions, by a comparison of their replicas\n";
  if (!backup->companions.empty())
    *context.out << "With:       " << ReadableText(absl::StrJoin(backup->companions, ", ")) << '\n';
  *context.out << verdict << '\n';
  return kExitOk;
}

int RecoverTopic(const ConnectionArgs& connection, const std::string& topic, bool execute, const Context& context) {
  PartitionsArgs args;
  args.topic = topic;
  args.execute = execute;
  const auto admin = ConnectToInstances(context, connection);
  return admin.ok() ? RunPartitionsRecover(args, **admin, context) : Fail(context, admin.status());
}

void AddPartitionsCommand(CLI::App* app, Context* context) {
  CLI::App* partitions =
      app->add_subcommand("partitions", "Describe, compare, recover, back up and restore a Raft topic");
  partitions->require_subcommand(1);
  auto args = std::make_shared<PartitionsArgs>();
  args->backup.files = args->restore.files = context->files;
  const auto add = [&](const char* name, const char* help, decltype(&RunPartitionsDescribe) run) {
    CLI::App* command = partitions->add_subcommand(name, help);
    AddBrokerOptions(command, &args->connection);
    command->add_option("--topic", args->topic, "The topic")->type_name("NAME")->required();
    command->callback([args, context, run] {
      const auto admin = ConnectToInstances(*context, args->connection);
      context->exit_code = admin.ok() ? run(*args, **admin, *context) : Fail(*context, admin.status());
    });
    return command;
  };
  const auto add_partition = [&](CLI::App* command) {
    return command->add_option("--partition", args->partition, "Only this partition")
        ->type_name("N")
        ->transform(WholeNumber(0, INT32_MAX));
  };

  CLI::App* describe = add("describe", "Show what each replica knows", RunPartitionsDescribe);
  describe->footer(
      "A partition's State is led if a replica leads, and electing if none leads, but most voters run and have\n"
      "their logs. It is no_majority if too few voters run on the disks that they had, and no_records if no\n"
      "running node has a record, because the partition is new or all its replicas are away.\n"
      "LogEnd and LastEpoch show how far a replica's log reaches. Calls/s counts the writes, queries and messages\n"
      "of the last seconds, Bytes the snapshots and the database, and Queued and DeadLetters the messages. Problem\n"
      "says why a replica doesn't work.");
  add_partition(describe);
  AddOutputOption(describe, &args->format);

  CLI::App* compare = add("compare", "Compare the digests of each partition's replicas", RunPartitionsCompare);
  add_partition(compare);
  compare->add_option("--digest-timeout-ms", args->compare_ms, "For one partition; 30000 by default")
      ->type_name("MS")
      ->transform(WholeNumber(1, 3'600'000));

  CLI::App* recover = add("recover", "After losing most voters: continue from the best survivor", RunPartitionsRecover);
  CLI::Option* one = add_partition(recover);
  recover->add_flag("--execute", args->execute, "Recover, and accept the loss");
  recover->add_flag("--force", args->force, "Also if most voters run, or none has records; gives up damaged records")
      ->needs(one);

  add_partition(add("repeat-dead-letters", "Try the messages again that couldn't be delivered", RunRepeatDeadLetters));
  add_partition(add("drop-dead-letters", "Give up the messages that couldn't be delivered", RunDropDeadLetters));
  add_partition(add("resume-messages", "After a restore or recovery: accept that some messages are lost or repeated",
                    RunResumeMessages));

  CLI::App* backup = add("backup", "Copy each partition's state to this machine", RunPartitionsBackup);
  backup->add_option("--to", args->directory, "A new directory")->type_name("DIR")->required();
  CLI::Option* lost =
      backup->add_option("--lost", args->backup.lost, "Partitions without a working replica; implies --alone")
          ->type_name("N,N")
          ->delimiter(',');
  CLI::Option* earlier =
      backup->add_option("--lost-from", args->backup.lost_from, "An earlier backup from which to take those")
          ->type_name("DIR")
          ->needs(lost);
  lost->needs(earlier);
  backup->add_flag("--alone", args->backup.alone, "Leave out the topics that it exchanges messages with");

  CLI::App* restore = add("restore", "Create the topic from a backup", RunPartitionsRestore);
  restore->add_option("--from", args->directory, "The backup")->type_name("DIR")->required();
  restore->add_flag("--partial", args->restore.partial, "Let the partitions that the backup lacks begin empty");
  restore->add_flag("--alone", args->restore.alone, "Leave out the backup's other topics");
  restore->add_option("--replication-factor", args->restore.replicas, "Instead of the backup's")
      ->type_name("N")
      ->transform(WholeNumber(1, INT16_MAX));

  CLI::App* verify = partitions->add_subcommand("verify", "Read a topic's whole backup, and show what it holds");
  verify->add_option("backup", args->directory, "The backup")->type_name("DIR")->required();
  verify->callback([args, context] {
    context->exit_code =
        ShowTopicBackup(VerifyTopicBackup(args->directory, context->files), "The backup is intact.", *context);
  });
}

}  // namespace quorate::cli
