// The accounts of one partition (docs/manual/sending.md). The record "ACCOUNT AMOUNT" pays the amount in, and
// "ACCOUNT AMOUNT TO" transfers it. The query "ACCOUNT" returns a balance, and an empty one the partition's sum.
//
// Each change goes to the Kafka topic "changes", with the account as its key, and "CHANGE BALANCE" as its value.
#ifndef QUORATE_EXAMPLES_SHARDED_STORE_ACCOUNTS_H_
#define QUORATE_EXAMPLES_SHARDED_STORE_ACCOUNTS_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "quorate/cluster_member.h"
#include "quorate/persistent_map.h"

struct Order {
  std::string account;
  int32_t amount = 0;
  std::string to;  // empty unless it is a transfer
};

inline std::optional<Order> ParseOrder(absl::string_view record) {
  const std::vector<std::string> words = absl::StrSplit(record, ' ', absl::SkipEmpty());
  int32_t amount = 0;
  if (words.size() < 2 || words.size() > 3 || !absl::SimpleAtoi(words[1], &amount) || amount <= 0) return std::nullopt;
  return Order{words[0], amount, words.size() == 3 ? words[2] : ""};
}

// Returns the account's new balance, unless it refuses the record.
inline std::optional<int64_t> Book(const quorate::CommittedRecord& record, const Order& order, int64_t balance) {
  const int64_t change = order.to.empty() ? order.amount : -order.amount;
  if (balance + change < 0) {
    *record.refusal = absl::FailedPreconditionError("no funds");
    return std::nullopt;
  }
  balance += change;
  if (!order.to.empty()) record.Send("accounts", order.to, absl::StrCat(order.to, " ", order.amount));
  record.Send("changes", order.account, absl::StrCat(change, " ", balance));
  if (record.result != nullptr) *record.result = absl::StrCat(balance);
  return balance;
}

class Accounts : public quorate::StateMachine {
 public:
  absl::Status Apply(absl::Span<const quorate::CommittedRecord> records) override {
    for (const quorate::CommittedRecord& record : records) {
      const std::optional<Order> order = ParseOrder(record.data);
      if (!order.has_value()) {
        *record.refusal = absl::InvalidArgumentError("write ACCOUNT AMOUNT, or ACCOUNT AMOUNT TO");
      } else if (const std::optional<int64_t> balance = Book(record, *order, BalanceOf(order->account))) {
        balances_[order->account] = *balance;
      }
    }
    return absl::OkStatus();
  }

  [[nodiscard]] absl::StatusOr<std::string> Query(absl::string_view account) const {
    if (!account.empty()) return absl::StrCat(BalanceOf(std::string(account)));
    int64_t sum = 0;
    for (const auto& [name, balance] : balances_) sum += balance;
    return absl::StrCat(sum);
  }

  absl::StatusOr<std::unique_ptr<quorate::SnapshotSource>> CaptureSnapshot() override {
    return quorate::SnapshotOf(balances_,
                               [](const auto& name, int64_t balance) { return absl::StrCat(name, " ", balance); });
  }

  absl::Status LoadSnapshot(quorate::SnapshotRecords& records, quorate::LogPosition /*position*/) override {
    balances_.clear();
    while (true) {
      const auto record = records.Next();
      if (!record.ok() || !record->has_value()) return record.status();
      const std::pair<std::string, std::string> entry = absl::StrSplit(**record, ' ');
      if (!absl::SimpleAtoi(entry.second, &balances_[entry.first])) return absl::DataLossError("no balance");
    }
  }

 private:
  [[nodiscard]] int64_t BalanceOf(const std::string& account) const {
    const auto found = balances_.find(account);
    return found == balances_.end() ? 0 : found->second;
  }

  quorate::PersistentMap<std::string, int64_t> balances_;
};

inline std::vector<quorate::DeclaredTopic> AccountTopics() {
  const auto make_accounts = [](const quorate::ReplicaInfo&) { return std::make_unique<Accounts>(); };
  return {{.name = "accounts", .partitions = 6, .state_machines = make_accounts, .sends_to = {"accounts", "changes"}},
          {.name = "changes", .partitions = 3, .kind = quorate::TopicKind::kRecords}};
}

#endif  // QUORATE_EXAMPLES_SHARDED_STORE_ACCOUNTS_H_
