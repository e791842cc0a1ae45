// A replicated key-value service with one process per member, for the tests of disks, installs and upgrades. Earlier
// releases have it as examples/replicated_kv, and their members join its quorums: keep its records and snapshots.
#include <cstdint>
#include <iostream>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/time/time.h"
#include "client.h"
#include "commands.h"

namespace {

constexpr char kUsage[] = R"(usage:
  replicated_kv                    runs three members, replaces the disk of each, and checks every value
  replicated_kv serve MEMBERS ID DIRECTORY [SCRUB_INTERVAL]
                                   runs one member, which checks its files every SCRUB_INTERVAL, such as 10m
  replicated_kv client MEMBERS     answers each line of its input: put KEY VALUE, append KEY VALUE, delete KEY,
                                   get KEY, status ID or snapshot ID
  replicated_kv simulate SEEDS     runs the store under simulated crashes, partitions and disk faults
MEMBERS is the same everywhere and at every start, such as 1@host-1:9093,2@host-2:9093,3@host-3:9093.
KV_HTTP, such as :8080, is where a member serves its probes, metrics and status page.)";

absl::Status AnswerInput(const std::string& members) {
  auto client = kv::Client::Connect(members);
  if (!client.ok()) return client.status();
  bool has_failed = false;
  for (std::string line; std::getline(std::cin, line);) {
    const absl::StatusOr<std::string> answer = client->Run(line);
    has_failed |= !answer.ok();
    std::cout << (answer.ok() ? *answer : "error: " + std::string(answer.status().message())) << std::endl;
  }
  return has_failed ? absl::UnknownError("a request failed") : absl::OkStatus();
}

absl::Status RunCommand(const std::vector<std::string>& args) {
  if (args.empty()) return kv::Demonstrate();
  if (args[0] == "--help") {
    std::cout << kUsage << '\n';
    return absl::OkStatus();
  }
  if (args[0] == "client" && args.size() == 2) return AnswerInput(args[1]);
  if (uint64_t seeds = 0; args[0] == "simulate" && args.size() == 2 && absl::SimpleAtoi(args[1], &seeds) && seeds > 0) {
    return kv::Simulate(seeds);
  }
  if (int id = 0; args[0] == "serve" && args.size() >= 4 && absl::SimpleAtoi(args[2], &id)) {
    std::optional<absl::Duration> scrub_interval;
    if (args.size() == 4 || (args.size() == 5 && absl::ParseDuration(args[4], &scrub_interval.emplace()))) {
      return kv::Serve(args[1], quorate::NodeId(id), args[3], scrub_interval);
    }
  }
  return absl::InvalidArgumentError(kUsage);
}

}  // namespace

int main(int argc, char** argv) {
  const absl::Status status = RunCommand({argv + 1, argv + argc});
  if (!status.ok()) std::cerr << "error: " << status.message() << '\n';
  return status.ok() ? 0 : 1;
}
