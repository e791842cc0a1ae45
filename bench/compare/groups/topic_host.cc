// groups_host's work on a Raft topic: one instance, or with the id 0 a remote client. raft_topic.py runs them.
//
//   topic_host ID MEMBERS DIRECTORY PARTITIONS create|open
#include <atomic>
#include <iostream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "host_setup.h"
#include "quorate/cluster_member.h"
#include "quorate/proposal_client.h"
#include "quorate/record.h"
#include "workload.h"

namespace quorate::bench {
namespace {

constexpr char kTopic[] = "groups";

class LedTally final : public Tally {
 public:
  explicit LedTally(std::atomic<bool>* leads) : leads_(leads) {}
  void OnLeadership(const Leadership& leadership) override { *leads_ = leadership.is_self; }

 private:
  std::atomic<bool>* const leads_;
};

std::vector<std::string> OneKeyForEach(int partitions) {
  std::vector<std::string> keys(static_cast<size_t>(partitions));
  for (int number = 0, missing = partitions; missing > 0; ++number) {
    const std::string key = absl::StrCat(number);
    if (std::exchange(keys[static_cast<size_t>(PartitionOfKey(key, partitions))], key).empty()) --missing;
  }
  return keys;
}

[[noreturn]] void ServeAsClient(const std::string& members, const std::vector<std::string>& keys) {
  ProposalClientOptions options{.topic = kTopic};
  const std::vector<Voter> controllers = ParseMembers(members).value();
  for (const Voter& controller : controllers) options.servers.push_back(controller.endpoints.front());
  const auto client = ProposalClient::Create(options);
  if (!client.ok()) Fail(client.status());
  for (std::string unused, round; std::cin >> unused >> round >> unused >> unused;) {
    for (const std::string& key : keys) {
      (*client)->Propose(std::string(kRecordBytes, 'x'), {.timeout = absl::Minutes(2), .key = key},
                         [round, &key](const absl::StatusOr<Proposed>& proposed) {
                           if (!proposed.ok()) Fail(proposed.status());
                           Print(absl::StrCat("wrote ", round, " ", key));
                         });
    }
  }
  std::_Exit(0);  // the driver has gone
}

[[noreturn]] void ServeAsInstance(char** argv, const std::vector<std::string>& keys) {
  std::vector<std::atomic<bool>> leads(keys.size());
  const auto make = [&leads](const ReplicaInfo& replica) {
    return std::make_unique<LedTally>(&leads[static_cast<size_t>(replica.id.partition)]);
  };
  const auto member = ClusterMember::Open(
      {.cluster_name = kTopic,
       .members = argv[2],
       .id = NodeId(NumberIn(argv[1])),
       .storage = {.path = argv[3]},
       .topics = {{.name = kTopic, .partitions = NumberIn(argv[4]), .replicas = 3, .state_machines = make}}});
  if (!member.ok()) Fail(member.status());
  if (const absl::Status ready = (*member)->WaitUntilReady(absl::Minutes(2)); !ready.ok()) Fail(ready);
  double seconds = 0;
  int callers = 0;

  for (std::string command, unused; std::cin >> command >> seconds >> callers >> unused;) {
    std::vector<std::string> chosen;
    for (size_t i = 0; i < keys.size(); ++i) {
      if (leads[i] || command == "spread") chosen.push_back(keys[i]);
    }
    const auto write = [&](size_t index, Load::Ended ended) {
      (*member)->Write(kTopic, chosen[index], std::string(kRecordBytes, 'x'), {},
                       [ended](const absl::StatusOr<std::string>& result) { ended(result.ok()); });
    };
    Print(command == "describe" ? absl::StrCat("described ", chosen.size())
                                : Load(chosen.size(), write, seconds).Run(callers));
  }
  std::_Exit(0);
}

}  // namespace
}  // namespace quorate::bench

int main(int argc, char** argv) {
  namespace bench = quorate::bench;
  if (argc != 6)
    bench::Fail(absl::InvalidArgumentError("usage: topic_host ID MEMBERS DIRECTORY PARTITIONS create|open"));
  const std::vector<std::string> keys = bench::OneKeyForEach(bench::NumberIn(argv[4]));
  if (bench::NumberIn(argv[1]) == 0) bench::ServeAsClient(argv[2], keys);
  bench::ServeAsInstance(argv, keys);
}
