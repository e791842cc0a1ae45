// Turns each order into exactly one invoice. The program starts a secured broker in its own process, creates the topics
// with an AdminClient that logs in over TLS, and then reads, transforms and writes in transactions.
#include <cstddef>
#include <iostream>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "exactly_once.h"
#include "quorate/admin_client.h"
#include "quorate/consumer.h"
#include "quorate/node.h"
#include "quorate/producer.h"
#include "quorate/test_cluster.h"

namespace {

constexpr size_t kOrders = 3;

absl::StatusOr<std::unique_ptr<quorate::AdminClient>> LogIn(const quorate::Endpoint& server,
                                                            const quorate::TlsOptions& trusted,
                                                            const std::string& password) {
  quorate::AdminClientOptions options;
  options.servers = {server};
  options.security.tls = trusted;  // such as {.trust_store_file = "ca.pem"}
  options.security.sasl = {quorate::SaslMechanism::kPlain, "admin", password};
  return quorate::AdminClient::Create(std::move(options));
}

absl::Status CreateTopics(quorate::AdminClient& admin) {
  const quorate::NewTopic orders{.name = "orders", .partitions = 2};
  const quorate::NewTopic invoices{.name = "invoices", .partitions = 1, .configs = {{"retention.ms", "-1"}}};
  auto results = admin.CreateTopics({orders, invoices}, /*validate_only=*/false);
  if (!results.ok()) return results.status();  // the whole call failed
  for (const quorate::TopicResult& topic : *results) {
    if (!topic.status.ok()) return topic.status;
  }
  return absl::OkStatus();
}

absl::Status PlaceOrders(quorate::Node* node) {
  auto producer = quorate::Producer::Create(node, {});
  if (!producer.ok()) return producer.status();
  for (size_t number = 1; number <= kOrders; ++number) {
    const std::string order = absl::StrCat("order ", number);
    (*producer)->Send({.topic = "orders", .key = order, .value = order}, nullptr);
  }
  return (*producer)->Flush(absl::Minutes(1));
}

absl::StatusOr<std::unique_ptr<quorate::Consumer>> JoinGroup(quorate::Node* node) {
  auto consumer = quorate::Consumer::Create(node, {.group_id = "billing", .auto_commit = false});
  if (!consumer.ok()) return consumer;
  quorate::RebalanceCallbacks callbacks;
  callbacks.on_assigned = [](const auto& partitions) { std::cout << "got " << partitions.size() << " partitions\n"; };
  if (absl::Status joined = (*consumer)->Subscribe({"orders"}, callbacks); !joined.ok()) return joined;
  return consumer;
}

// Passes the results of Poll to `handle` until kOrders records have arrived.
template <typename Handle>
absl::Status PollAll(quorate::Consumer& consumer, Handle handle) {
  const absl::Time deadline = absl::Now() + absl::Minutes(1);
  for (size_t count = 0; count < kOrders;) {
    if (absl::Now() > deadline) return absl::DeadlineExceededError("records are missing");
    auto polled = consumer.Poll(absl::Seconds(1));
    if (!polled.ok()) std::cerr << polled.status() << '\n';  // for example, this node doesn't know the topic yet
    if (!polled.ok() || polled->empty()) continue;
    if (absl::Status handled = handle(*polled); !handled.ok()) return handled;
    for (const auto& [partition, fetched] : *polled) count += fetched.records.size();
  }
  return absl::OkStatus();
}

absl::Status BillOrders(quorate::Node* node) {
  auto producer = quorate::Producer::Create(node, {.transactional_id = "billing-1"});
  if (!producer.ok()) return producer.status();
  if (absl::Status fenced = billing::FencePredecessor(**producer); !fenced.ok()) return fenced;
  auto consumer = JoinGroup(node);
  if (!consumer.ok()) return consumer.status();
  return PollAll(**consumer, [&](const auto& orders) { return billing::Bill(orders, **consumer, **producer); });
}

absl::Status PrintInvoices(quorate::Node* node) {
  auto consumer = quorate::Consumer::Create(node, {});
  if (!consumer.ok()) return consumer.status();
  absl::Status assigned = (*consumer)->Assign({{"invoices", 0}}, quorate::ReadFrom::Beginning());
  if (!assigned.ok()) return assigned;
  return PollAll(**consumer, [](const quorate::Consumer::Polled& polled) {
    for (const quorate::ConsumerRecord& invoice : polled.front().second.records) {
      std::cout << invoice.value.value_or("") << '\n';
    }
    return absl::OkStatus();
  });
}

absl::Status Run() {
  auto cluster = quorate::TestCluster::Create({.security_protocol = quorate::SecurityProtocol::kSaslSsl});
  if (!cluster.ok()) return cluster.status();
  quorate::Node* node = (*cluster)->node(1);
  const quorate::ClientSecurity issued = (*cluster)->client_security();
  if (!issued.tls.has_value() || !issued.sasl.has_value()) return absl::InternalError("the cluster isn't secured");
  auto admin = LogIn(node->advertised_endpoints().front(), *issued.tls, issued.sasl->password);
  absl::Status status = admin.ok() ? CreateTopics(**admin) : admin.status();
  if (status.ok()) status = PlaceOrders(node);
  if (status.ok()) status = BillOrders(node);
  return status.ok() ? PrintInvoices(node) : status;
}

}  // namespace

int main() {
  const absl::Status status = Run();
  if (!status.ok()) std::cerr << "error: " << status.message() << '\n';
  return status.ok() ? 0 : 1;
}
