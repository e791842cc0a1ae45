// The store's client. An input line "KEY TEXT" appends, and a line "KEY" only reads. Both print the key's value.
// With --list, it prints the keys that begin with a prefix instead, from all partitions.
#include <iostream>
#include <optional>
#include <string>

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

absl::Status Run(const std::string& list, const std::optional<std::string>& prefix) {
  const auto members = quorate::ParseMembers(list);
  if (!members.ok()) return members.status();
  quorate::ProposalClientOptions options{.cluster_name = "store", .topic = "values"};
  for (const quorate::Voter& member : *members) options.servers.push_back(member.endpoints.front());
  const auto client = quorate::ProposalClient::Create(options);
  if (!client.ok()) return client.status();
  if (prefix.has_value()) return List(**client, *prefix);
  for (std::string line; std::getline(std::cin, line);) {
    const absl::StatusOr<std::string> value = Call(**client, line);
    if (!value.ok()) return value.status();
    std::cout << *value << '\n';
  }
  return absl::OkStatus();
}

}  // namespace

int main(int argc, char** argv) {
  std::optional<std::string> prefix;
  if ((argc == 3 || argc == 4) && std::string(argv[2]) == "--list") prefix = argc == 4 ? argv[3] : "";
  if (argc != 2 && !prefix.has_value()) {
    std::cerr << "usage: echo 'KEY [TEXT]' | sharded_store_client MEMBERS\n"
                 "       sharded_store_client MEMBERS --list [PREFIX]\n";
    return 2;
  }
  const absl::Status status = Run(argv[1], prefix);
  if (!status.ok()) std::cerr << status.message() << '\n';
  return status.ok() ? 0 : 1;
}
