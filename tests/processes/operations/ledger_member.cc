// The instance and the client of ledger.py. FOLDER has ca.crt, node.crt and node.key.
//
//   ledger_member MEMBERS FOLDER NAME=NUMBER...   an instance, with the settings that ledger.py lists
//   ledger_member MEMBERS FOLDER                  answers the lines "add KEY" and "get KEY" with "KEY ok COUNT"
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "quorate/cluster_member.h"
#include "quorate/log_sinks.h"
#include "quorate/proposal_client.h"
#include "quorate/quorum_member.h"
#include "quorate/rocksdb_state_machine.h"
#include "quorate/status.h"

namespace quorate::testing {
namespace {

constexpr char kLedger[] = "ledger";

// Counts how often each key was written.
class Ledger final : public RocksDbStateMachine {
 public:
  using RocksDbStateMachine::RocksDbStateMachine;

  absl::StatusOr<std::string> Query(absl::string_view key) {
    const auto count = Get(key);
    if (!count.ok()) return count.status();
    return count->value_or("0");
  }

 private:
  absl::Status ApplyRecord(const CommittedRecord& record) override {
    const absl::StatusOr<std::string> before = Query(record.data);
    if (!before.ok()) return before.status();
    const std::string after = absl::StrCat(std::stoll(*before) + 1);
    if (record.result != nullptr) *record.result = after;
    return Put(record.data, after);
  }
};

void Answer(const std::string& key, const absl::Status& status, absl::string_view count) {
  const char* const failure = OutcomeOf(status) == Outcome::kNotApplied ? " refused " : " unknown ";
  std::puts((status.ok() ? absl::StrCat(key, " ok ", count) : absl::StrCat(key, failure, status.message())).c_str());
  std::fflush(stdout);
}

int RunClient(const std::string& members, const TlsOptions& tls) {
  ProposalClientOptions options{.tls = tls, .cluster_name = kLedger, .topic = kLedger};
  const std::vector<Voter> controllers = ParseMembers(members).value();
  for (const Voter& controller : controllers) options.servers.push_back(controller.endpoints.front());
  const std::unique_ptr<ProposalClient> client = ProposalClient::Create(options).value();
  for (std::string verb, key; std::cin >> verb >> key;) {
    if (verb == "add") {
      client->Propose(key, {.key = key}, [key](const absl::StatusOr<Proposed>& proposed) {
        Answer(key, proposed.status(), proposed.ok() ? proposed->results.front() : "");
      });
    } else {
      client->ReadByKey(key, key, ProposeOptions().timeout, [key](const absl::StatusOr<ReadAnswer>& read) {
        Answer(key, read.status(), read.ok() ? read->answer : "");
      });
    }
  }
  return 0;
}

int RunInstance(const std::vector<std::string>& words, const TlsOptions& tls) {
  std::map<std::string, uint16_t> settings;
  for (size_t i = 2; i < words.size(); ++i) {
    const std::pair<std::string, std::string> setting = absl::StrSplit(words[i], '=');
    settings[setting.first] = static_cast<uint16_t>(std::stoi(setting.second));
  }
  ClusterMemberOptions options;
  options.cluster_name = kLedger;
  options.members = words[0];
  options.id = NodeId(settings["id"]);
  options.storage = {.path = absl::StrCat(words[1], "/disk-", settings["id"], "/data"), .segment_bytes = 8u << 20};
  options.address = {"", "127.0.0.1", settings["advertised"]};
  options.tls = tls;
  options.http = StatusServer(absl::StrCat("127.0.0.1:", settings["http"]));
  options.log_sink = StderrLogSink();
  options.topics = {
      {.name = kLedger,
       .partitions = settings["partitions"],
       .replicas = 3,
       .state_machines = [](const ReplicaInfo& replica) { return std::make_unique<Ledger>(replica.directory); },
       .configure_group = [](QuorumOptions& group) { group.snapshots.log_bytes = 8000; }}};
  options.configure = [&settings](NodeOptions& node) {
    node.listeners.front().port = settings["port"];
    if (node.is_controller) node.listeners.back().port = settings["controller"];
    node.replace_absent_replicas_after = absl::Seconds(settings["absence_s"]);
  };
  const auto member = ClusterMember::Open(std::move(options));
  const absl::Status status = member.ok() ? (*member)->RunUntilSignalled() : member.status();
  std::cerr << status << '\n';
  return status.ok() ? 0 : 1;
}

}  // namespace
}  // namespace quorate::testing

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.size() < 2) return 2;
  const quorate::TlsOptions tls{.key_file = words[1] + "/node.key",
                                .certificate_file = words[1] + "/node.crt",
                                .trust_store_file = words[1] + "/ca.crt",
                                .client_auth = quorate::TlsClientAuth::kRequired};
  return words.size() == 2 ? quorate::testing::RunClient(words[0], tls) : quorate::testing::RunInstance(words, tls);
}
