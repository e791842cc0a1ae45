// The store's client. An input line "KEY TEXT" appends, and a line "KEY" only reads. Both print the key's value.
// With --list, it prints the keys that begin with a prefix instead, from all partitions.
// With --accounts, the lines are the records and queries of accounts.h, and the line "sum" adds all balances up.
#include <iostream>
#include <optional>
#include <string>

#include "absl/strings/numbers.h"
#include "quorate/blocking.h"
#include "quorate/proposal_client.h"
#include "quorate/quorum_member.h"

namespace {

absl::StatusOr<std::string> Call(quorate::ProposalClient& client, const std::string& line) {
  const std::string key = line.substr(0, line.find(' '));
  const absl::Duration timeout = absl::Minutes(1);
  if (key == line) {
    const auto read = quorate::Await<absl::StatusOr<quorate::ReadAnswer>>(
        [&](auto done) { client.ReadByKey(key, /*query=*/key, timeout, std::move(done)); });
    if (!read.ok()) return read.status();
    return read->answer;
  }
  return client.WriteByKey(key, line, {.timeout = timeout});
}

absl::Status List(quorate::ProposalClient& client, const std::string& prefix) {
  const auto partitions = client.ReadAllPartitions("list " + prefix, absl::Minutes(1));
  if (!partitions.ok()) return partitions.status();
  absl::Status first_error;
  for (const absl::StatusOr<quorate::ReadAnswer>& keys : *partitions) {
    if (keys.ok()) std::cout << keys->answer;
    first_error.Update(keys.status());
  }
  return first_error;
}

absl::StatusOr<std::string> SumOfAccounts(quorate::ProposalClient& client) {
  const auto partitions = client.ReadAllPartitions("", absl::Minutes(1));
  if (!partitions.ok()) return partitions.status();
  int64_t sum = 0;
  for (const absl::StatusOr<quorate::ReadAnswer>& read : *partitions) {
    if (!read.ok()) return read.status();
    if (int64_t part = 0; absl::SimpleAtoi(read->answer, &part)) sum += part;
  }
  return std::to_string(sum);
}

absl::Status Run(const std::string& list, const std::optional<std::string>& prefix, bool has_accounts) {
  const auto members = quorate::ParseMembers(list);
  if (!members.ok()) return members.status();
  quorate::ProposalClientOptions options{.cluster_name = "store", .topic = has_accounts ? "accounts" : "values"};
  for (const quorate::Voter& member : *members) options.servers.push_back(member.endpoints.front());
  const auto client = quorate::ProposalClient::Create(options);
  if (!client.ok()) return client.status();
  if (prefix.has_value()) return List(**client, *prefix);
  for (std::string line; std::getline(std::cin, line);) {
    absl::StatusOr<std::string> value = has_accounts && line == "sum" ? SumOfAccounts(**client) : Call(**client, line);
    if (has_accounts && quorate::ReasonOf(value.status()) == quorate::Reason::kRefused)
      value = std::string(value.status().message());
    if (!value.ok()) return value.status();
    std::cout << *value << std::endl;
  }
  return absl::OkStatus();
}

}  // namespace

int main(int argc, char** argv) {
  std::optional<std::string> prefix;
  if ((argc == 3 || argc == 4) && std::string(argv[2]) == "--list") prefix = argc == 4 ? argv[3] : "";
  const bool has_accounts = argc == 3 && std::string(argv[2]) == "--accounts";
  if (argc != 2 && !prefix.has_value() && !has_accounts) {
    std::cerr << "usage: echo 'KEY [TEXT]' | sharded_store_client MEMBERS\n"
                 "       sharded_store_client MEMBERS --list [PREFIX]\n"
                 "       echo 'ACCOUNT [AMOUNT [TO]]' | sharded_store_client MEMBERS --accounts\n";
    return 2;
  }
  const absl::Status status = Run(argv[1], prefix, has_accounts);
  if (!status.ok()) std::cerr << status.message() << '\n';
  return status.ok() ? 0 : 1;
}
