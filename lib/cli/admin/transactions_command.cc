// `quorate transactions` is the counterpart of kafka-transactions.sh. It shows transactions and producers, and aborts
// hanging transactions.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "cli/commands.h"
#include "cli/common/checks.h"
#include "cli/common/connection.h"
#include "cli/common/hidden_topics.h"
#include "cli/common/json_output.h"
#include "cli/common/output.h"
#include "cli/common/topic_kind.h"
#include "cli/server/remedy_commands.h"
#include "quorate/status.h"
#include "quorate/text.h"

namespace quorate::cli {

namespace {

struct TransactionsArgs {
  ConnectionArgs connection;
  OutputFormat format = OutputFormat::kHuman;
  std::string transactional_id, pattern, topic;
  std::optional<int32_t> partition, broker;
  std::optional<int64_t> duration_ms;
  int64_t start_offset = -1;
  int64_t timeout_max_minutes = 15;
  absl::Time now;  // when the command began
};

// A result table. The column names are Kafka's, and are also the JSON keys. A null cell is shown as "None".
struct TransactionsTable {
  std::vector<std::string> columns = {};
  std::vector<std::vector<nlohmann::ordered_json>> rows = {};
  std::vector<std::string> failures = {};  // error messages about parts that are missing or doubtful
  std::vector<std::string> remedies = {};
};
using TableOrError = absl::StatusOr<TransactionsTable>;

void PrintTransactionsTable(const TransactionsTable& table, OutputFormat format, std::ostream& out) {
  auto objects = nlohmann::ordered_json::array();
  std::vector<std::vector<std::string>> lines = {table.columns};
  for (const auto& row : table.rows) {
    objects.push_back(nlohmann::ordered_json::object());
    lines.emplace_back();
    for (size_t i = 0; i < row.size(); ++i) {
      objects.back()[table.columns[i]] = row[i];
      lines.back().push_back(row[i].is_string() ? ReadableText(row[i].get<std::string>())
                             : row[i].is_null() ? "None"
                                                : row[i].dump());
    }
  }
  if (format == OutputFormat::kHuman) return PrintTable(out, lines);
  WriteJson(out, objects);
}

nlohmann::ordered_json CellIf(bool present, int64_t number) {
  return present ? nlohmann::ordered_json(number) : nlohmann::ordered_json();
}

// Counts the partitions of __transaction_state that have no leader. ListTransactions silently leaves out their
// transactions. Returns 0 if the topic can't be described, for example because the user lacks the permission.
int64_t CountOfflineCoordinators(AdminClient& admin) {
  const auto topics = admin.DescribeTopics(std::vector<std::string>{"__transaction_state"});
  if (!topics.ok() || topics->empty()) return 0;
  return std::ranges::count(topics->front().partitions, kNoNode, &PartitionDescription::leader);
}

std::string OfflineCoordinatorsText(absl::string_view consequence, int64_t count) {
  return absl::StrCat(consequence, ": ", count,
                      " partition(s) of __transaction_state have no leader. See quorate health");
}

TableOrError ListAllTransactions(AdminClient& admin, const TransactionsArgs& args) {
  TransactionFilter filter{.id_pattern = args.pattern};
  if (args.duration_ms.has_value()) filter.older_than = absl::Milliseconds(*args.duration_ms);
  const auto listings = admin.ListTransactions(filter);
  if (!listings.ok()) return OfRead(listings.status());
  TransactionsTable table{{"TransactionalId", "Coordinator", "ProducerId", "TransactionState"}};
  for (const TransactionListing& one : *listings) {
    table.rows.push_back({one.transactional_id, one.coordinator.value(), one.producer_id, one.state});
  }
  if (const int64_t offline = CountOfflineCoordinators(admin); offline > 0) {
    table.failures.push_back(OfflineCoordinatorsText("transactions may be missing", offline));
  }
  return table;
}

TableOrError DescribeOneTransaction(AdminClient& admin, const TransactionsArgs& args) {
  const auto descriptions = admin.DescribeTransactions({args.transactional_id});
  if (!descriptions.ok()) return OfRead(descriptions.status());
  const TransactionDescription& one = descriptions->front();
  if (!one.status.ok()) return OfRead(one.status);
  const absl::Time start = one.start.value_or(absl::UnixEpoch());
  const std::string partitions = absl::StrJoin(
      one.partitions, ",", [](std::string* out, const TopicPartition& partition) { *out += ToText(partition); });
  TransactionsTable table{{"CoordinatorId", "TransactionalId", "ProducerId", "ProducerEpoch", "TransactionState",
                           "TransactionTimeoutMs", "CurrentTransactionStartTimeMs", "TransactionDurationMs",
                           "TopicPartitions"}};
  table.rows.push_back({one.coordinator.value(), one.transactional_id, one.producer_id, one.producer_epoch, one.state,
                        absl::ToInt64Milliseconds(one.timeout), CellIf(one.start.has_value(), UnixMillis(start)),
                        CellIf(one.start.has_value(), absl::ToInt64Milliseconds(args.now - start)), partitions});
  return table;
}

absl::StatusOr<std::vector<ProducerDescription>> ProducersOfPartition(AdminClient& admin,
                                                                      const TransactionsArgs& args) {
  auto results = admin.DescribeProducers({{args.topic, *args.partition}});
  if (!results.ok()) return OfRead(results.status());
  if (!results->front().status.ok()) return OfRead(results->front().status);
  return std::move(results->front().producers);
}

TableOrError DescribePartitionProducers(AdminClient& admin, const TransactionsArgs& args) {
  const auto producers = ProducersOfPartition(admin, args);
  if (!producers.ok()) return producers.status();
  TransactionsTable table{{"ProducerId", "ProducerEpoch", "LatestCoordinatorEpoch", "LastSequence", "LastTimestamp",
                           "CurrentTransactionStartOffset"}};
  for (const ProducerDescription& one : *producers) {
    table.rows.push_back({one.producer_id, one.producer_epoch, one.coordinator_epoch, one.last_sequence,
                          UnixMillis(one.last_write), CellIf(one.transaction_start >= 0, one.transaction_start)});
  }
  return table;
}

TableOrError AbortOneTransaction(AdminClient& admin, const TransactionsArgs& args) {
  const auto producers = ProducersOfPartition(admin, args);
  if (!producers.ok()) return producers.status();
  const auto found = std::ranges::find(*producers, args.start_offset, &ProducerDescription::transaction_start);
  if (found == producers->end()) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("Could not find any open transactions starting at offset ", args.start_offset,
                                  " on partition ", args.topic, "-", *args.partition));
  }
  if (absl::Status failed = admin.AbortTransaction({args.topic, *args.partition}, *found); !failed.ok()) return failed;
  return TransactionsTable();
}

// Warns if --broker-id names no broker. A mistyped id gives an empty result, which the user could take to mean that no
// transaction is hanging.
void WarnOfUnknownBroker(const Context& context, AdminClient& admin, NodeId broker) {
  const absl::StatusOr<ClusterDescription> cluster = admin.DescribeCluster();
  if (!cluster.ok() || std::ranges::count(cluster->brokers, broker, &BrokerDescription::id) > 0) return;
  Warn(context, absl::StrCat("there is no broker ", broker.value(), "; run 'quorate brokers' to list the brokers"));
}

absl::StatusOr<std::vector<TopicPartition>> PartitionsToSearch(AdminClient& admin, const TransactionsArgs& args) {
  if (args.partition.has_value()) return std::vector<TopicPartition>{{args.topic, *args.partition}};
  const auto topics =
      admin.DescribeTopics(args.topic.empty() ? std::nullopt : std::optional(std::vector<std::string>{args.topic}));
  if (!topics.ok()) return OfRead(topics.status());
  std::vector<TopicPartition> partitions;
  for (const TopicDescription& topic : *topics) {
    if (!topic.status.ok()) return topic.status;
    if (KindOf(topic) != TopicKind::kRecords) continue;
    for (size_t index = 0; index < topic.partitions.size(); ++index) {
      const std::vector<NodeId>& replicas = topic.partitions[index].replicas;
      if (args.broker.has_value() && std::ranges::find(replicas, NodeId(*args.broker)) == replicas.end()) continue;
      partitions.push_back({topic.name, static_cast<int32_t>(index)});
    }
  }
  return partitions;
}

// Finds hanging transactions. A transaction hangs if a partition considers it open, but the coordinator doesn't list
// that partition as part of the transaction. The search ignores producers that have written to the partition within the
// last --max-transaction-timeout minutes.
TableOrError FindHangingTransactions(AdminClient& admin, const TransactionsArgs& args) {
  const absl::StatusOr<std::vector<TopicPartition>> partitions = PartitionsToSearch(admin, args);
  if (!partitions.ok()) return partitions.status();
  const auto results = partitions->empty()       ? std::vector<PartitionProducers>()
                       : args.broker.has_value() ? admin.DescribeProducersOnBroker(NodeId(*args.broker), *partitions)
                                                 : admin.DescribeProducers(*partitions);
  if (!results.ok()) return OfRead(results.status());
  // Count before the listing, because a coordinator that returns in the meantime may be absent from it.
  const int64_t offline = CountOfflineCoordinators(admin);
  const auto listings = admin.ListTransactions({.states = {"Ongoing", "PrepareCommit", "PrepareAbort"}});
  if (!listings.ok()) return OfRead(listings.status());
  std::vector<std::string> ids;
  for (const TransactionListing& listing : *listings) ids.push_back(listing.transactional_id);
  const auto known = ids.empty() ? std::vector<TransactionDescription>() : admin.DescribeTransactions(ids);
  if (!known.ok()) return OfRead(known.status());
  // Maps each producer id to the partitions that the coordinator lists in that producer's transaction.
  std::map<int64_t, std::vector<TopicPartition>> coordinated;
  for (const TransactionDescription& transaction : *known) {
    if (!transaction.status.ok()) return OfRead(transaction.status);
    coordinated[transaction.producer_id] = transaction.partitions;
  }
  TransactionsTable table{{"Topic", "Partition", "ProducerId", "ProducerEpoch", "CoordinatorEpoch", "StartOffset",
                           "LastTimestamp", "Duration(min)"}};
  for (const PartitionProducers& result : *results) {
    if (!result.status.ok()) {
      table.failures.push_back(absl::StrCat(ToText(result.partition), " wasn't searched: ", result.status.message()));
      continue;
    }
    for (const ProducerDescription& one : result.producers) {
      const absl::Duration age = args.now - one.last_write;
      if (one.transaction_start < 0 || age < absl::Minutes(args.timeout_max_minutes)) continue;
      if (std::ranges::binary_search(coordinated[one.producer_id], result.partition)) continue;
      table.rows.push_back({result.partition.topic, result.partition.partition, one.producer_id, one.producer_epoch,
                            one.coordinator_epoch, one.transaction_start, UnixMillis(one.last_write),
                            absl::ToInt64Minutes(age)});
      if (offline > 0) continue;
      table.remedies.push_back(absl::StrCat("To abort the transaction of producer ", one.producer_id,
                                            ", run quorate transactions abort --topic ",
                                            ShellWord(result.partition.topic), " --partition ",
                                            result.partition.partition, " --start-offset ", one.transaction_start));
    }
  }
  // An offline coordinator may have decided to commit. An abort would then drop a part of a committed transaction.
  if (offline > 0 && !table.rows.empty()) {
    table.failures.push_back(OfflineCoordinatorsText(
        "don't abort these transactions, which may only be waiting for their coordinator", offline));
  }
  return table;
}

}  // namespace

void AddTransactionsCommand(CLI::App* app, Context* context) {
  CLI::App* command =
      app->add_subcommand("transactions", "Show transactions, and abort hanging ones (kafka-transactions.sh)");
  auto args = std::make_shared<TransactionsArgs>();
  AddBrokerOptions(command, &args->connection);
  AddOutputOption(command, &args->format);
  command->require_subcommand(1);
  const auto add = [&](const char* name, const char* text, TableOrError (*run)(AdminClient&, const TransactionsArgs&)) {
    return command->add_subcommand(name, text)->fallthrough()->callback([app, args, context, run] {
      args->now = context->clock->WallNow();
      const auto admin = Connect(*context, args->connection);
      if (admin.ok() && args->broker.has_value()) WarnOfUnknownBroker(*context, **admin, NodeId(*args->broker));
      if (admin.ok() && run == FindHangingTransactions && args->topic.empty()) {
        WarnOfHiddenTopics(*context, **admin, "the search may miss partitions");
      }
      const TableOrError table = admin.ok() ? run(**admin, *args) : admin.status();
      context->exit_code = table.ok() ? kExitOk : Fail(*context, table.status());
      if (table.ok() && !table->columns.empty()) PrintTransactionsTable(*table, args->format, *context->out);
      if (!table.ok()) return;
      for (const std::string& remedy : table->remedies)
        *context->err << WithConnection(remedy, *app, args->connection) << '\n';
      for (const std::string& failure : table->failures) context->exit_code = Fail(*context, failure);
    });
  };
  const auto add_partition = [&](CLI::App* subcommand, bool required) {
    CLI::Option* topic = subcommand->add_option("--topic", args->topic, "The topic")->type_name("NAME");
    topic->required(required);
    subcommand->add_option("--partition", args->partition, "The partition")
        ->type_name("N")
        ->transform(WholeNumber(0, INT32_MAX))
        ->required(required)
        ->needs(topic);
    return subcommand;
  };
  CLI::App* list = add("list", "List the transactional ids", ListAllTransactions);
  list->add_option("--duration-filter", args->duration_ms, "Only ids whose transaction has run for longer than this")
      ->type_name("MS")
      ->transform(WholeNumber(0, INT64_MAX));
  list->add_option("--transactional-id-pattern", args->pattern, "Only ids that match")->type_name("REGEX");
  add("describe", "Describe the transaction of one id", DescribeOneTransaction)
      ->add_option("--transactional-id", args->transactional_id, "The id")
      ->type_name("ID")
      ->required();
  add_partition(add("describe-producers", "List the producers of a partition", DescribePartitionProducers), true);
  CLI::App* find = add_partition(
      add("find-hanging", "Find open transactions that no coordinator will end", FindHangingTransactions), false);
  find->footer("Unlike Kafka's tool, the command searches everywhere if you give neither a topic nor a broker.");
  find->add_option("--broker-id", args->broker, "Search this broker's replicas, instead of the leaders")
      ->type_name("ID")
      ->transform(WholeNumber(0, INT32_MAX));
  find->add_option("--max-transaction-timeout", args->timeout_max_minutes,
                   "Only transactions that have had no write for this long [15]")
      ->type_name("MINUTES")
      ->transform(WholeNumber(0, INT32_MAX));
  add_partition(add("abort", "Abort a hanging transaction in one partition", AbortOneTransaction), true)
      ->footer("The abort affects one partition, so use it only on transactions that find-hanging reports.")
      ->add_option("--start-offset", args->start_offset, "The first offset of the transaction")
      ->type_name("OFFSET")
      ->transform(WholeNumber(0, INT64_MAX))
      ->required();
}

}  // namespace quorate::cli
