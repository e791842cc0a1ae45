// The accounts of examples/sharded_store, with SQLite or RocksDB as the state (transfers.py).
//
//   accounts_member sqlite|rocksdb MEMBERS ID DIRECTORY KAFKA_ADDRESS
#include <iostream>
#include <memory>
#include <string>

#include "../../../examples/sharded_store/accounts.h"
#include "quorate/log_sinks.h"
#include "quorate/rocksdb_state_machine.h"
#include "quorate/sqlite_state_machine.h"

namespace {

struct SqliteAccounts : quorate::SqliteStateMachine {
  explicit SqliteAccounts(const std::string& directory)
      : SqliteStateMachine(
            {.directory = directory, .migrations = {"CREATE TABLE accounts (name TEXT PRIMARY KEY, balance)"}}) {}

  absl::Status ApplyRecord(const quorate::CommittedRecord& record) override {
    const Order order = ParseOrder(record.data).value();
    const absl::StatusOr<std::string> before = Query(order.account);
    if (!before.ok()) return before.status();
    const std::optional<int64_t> balance = Book(record, order, std::stoll(*before));
    return balance ? RunSql("REPLACE INTO accounts VALUES (?, ?)", {order.account, *balance}).status()
                   : absl::OkStatus();
  }

  absl::StatusOr<std::string> Query(absl::string_view account) {
    const auto rows = account.empty()
                          ? RunSql("SELECT ifnull(sum(balance), 0) FROM accounts")
                          : RunSql("SELECT ifnull(sum(balance), 0) FROM accounts WHERE name = ?", {account});
    if (!rows.ok()) return rows.status();
    return absl::StrCat(rows->front().front().integer());
  }
};

struct RocksAccounts : quorate::RocksDbStateMachine {
  using RocksDbStateMachine::RocksDbStateMachine;

  absl::Status ApplyRecord(const quorate::CommittedRecord& record) override {
    const Order order = ParseOrder(record.data).value();
    const absl::StatusOr<std::string> before = Query(order.account);
    if (!before.ok()) return before.status();
    const std::optional<int64_t> balance = Book(record, order, std::stoll(*before));
    return balance ? Put(order.account, absl::StrCat(*balance)) : absl::OkStatus();
  }

  absl::StatusOr<std::string> Query(absl::string_view account) {
    int64_t sum = 0;
    const absl::Status read = Scan(account, [&](absl::string_view name, absl::string_view balance) {
      if (account.empty() || name == account) sum += std::stoll(std::string(balance));
      return account.empty();
    });
    if (!read.ok()) return read;
    return absl::StrCat(sum);
  }
};

}  // namespace

int main(int argc, char** argv) {
  if (argc != 6) return 2;
  quorate::ClusterMemberOptions options{
      .cluster_name = "store", .members = argv[2], .id = quorate::NodeId(std::stoi(argv[3]))};
  options.storage.path = argv[4];
  options.kafka = quorate::KafkaBroker(argv[5]);
  options.log_sink = quorate::StderrLogSink();
  options.topics = AccountTopics();
  options.topics.front().state_machines =
      [kind = std::string(argv[1])](const quorate::ReplicaInfo& replica) -> quorate::ReplicaMachine {
    if (kind == "sqlite") return std::make_unique<SqliteAccounts>(replica.directory);
    return std::make_unique<RocksAccounts>(replica.directory);
  };
  // A replica that was away then needs a copy of the database.
  options.topics.front().configure_group = [](quorate::QuorumOptions& group) { group.snapshots.log_bytes = 32u << 10; };
  const auto member = quorate::ClusterMember::Open(std::move(options));
  const absl::Status status = member.ok() ? (*member)->RunUntilSignalled() : member.status();
  if (!status.ok()) std::cerr << status.message() << '\n';
  return status.ok() ? 0 : 1;
}
