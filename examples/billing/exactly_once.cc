#include "exactly_once.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/blocking.h"

namespace billing {

absl::Status FencePredecessor(quorate::Producer& producer) {
  absl::Status begun = quorate::Await<absl::Status>([&](auto done) { producer.BeginTransaction(std::move(done)); });
  if (!begun.ok()) return begun;
  return quorate::Await<absl::Status>([&](auto done) { producer.AbortTransaction(std::move(done)); });
}

absl::Status Bill(const quorate::Consumer::Polled& orders, quorate::Consumer& consumer, quorate::Producer& producer) {
  absl::Status begun = quorate::Await<absl::Status>([&](auto done) { producer.BeginTransaction(std::move(done)); });
  if (!begun.ok()) return begun;
  quorate::TransactionOffsets offsets{.group_id = "billing", .member = consumer.CurrentMembership()};
  for (const auto& [partition, fetched] : orders) {
    for (const quorate::ConsumerRecord& order : fetched.records) {
      const std::string invoice = absl::StrCat("invoice for ", order.value.value_or(""));
      // A record that fails aborts the transaction, so it needs no callback.
      producer.Send({.topic = "invoices", .value = invoice}, nullptr);
    }
    offsets.positions.emplace_back(partition, fetched.next);
  }
  return quorate::Await<absl::Status>([&](auto done) { producer.CommitTransaction(offsets, std::move(done)); });
}

}  // namespace billing
