// The member and the client of restore_rounds.py. Each answers the lines of its standard input.
//
//   restore_member MEMBERS ID FOLDER plain|database    "state", or the directory for a backup
//   restore_member MEMBERS                             a number to write exactly once
#include <cstdlib>
#include <iostream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "quorate/blocking.h"
#include "quorate/proposal_client.h"
#include "quorate/proposal_service.h"
#include "quorate/quorum_member.h"
#include "quorate/system.h"
#include "support/write_set.h"
#include "testing/simulator/simulated_database.h"

namespace quorate::testing {
namespace {

constexpr char kClusterName[] = "rounds";

class ErrorLog final : public LogSink {
 public:
  [[nodiscard]] bool Enabled(LogLevel level) const override { return level >= LogLevel::kInfo; }
  void Write(LogLevel /*level*/, absl::string_view /*component*/, absl::string_view line) override {
    std::cerr << absl::StrCat(line, "\n");
  }
};

void Answer(const absl::Status& status, absl::string_view text) {
  std::cout << (status.ok() ? absl::StrCat("ok ", text) : absl::StrCat("error ", status.message())) << '\n'
            << std::flush;
}

int RunClient(const std::string& members) {
  ProposalClientOptions options{.exactly_once = true, .cluster_name = kClusterName};
  const std::vector<Voter> voters = ParseMembers(members).value();
  for (const Voter& voter : voters) options.servers.push_back(voter.endpoints.front());
  const std::unique_ptr<ProposalClient> client = ProposalClient::Create(options).value();
  for (std::string line; std::getline(std::cin, line);) {
    const auto proposed = Await<absl::StatusOr<Proposed>>([&](auto done) { client->Propose(line, {}, done); });
    Answer(proposed.status(), proposed.ok() ? proposed->results.front() : "");
  }
  return 0;
}

int RunMember(const std::vector<std::string>& words) {
  WriteSet state;
  simulator::SimulatedDatabase database(&state, PosixFileSystem(), words[2] + "/database", [] { return Offset(); });
  std::unique_ptr<ProposalService> service;
  QuorumMemberOptions options;
  options.cluster_name = kClusterName;
  options.members = words[0];
  options.id = NodeId(std::stoi(words[1]));
  options.storage = {.path = words[2] + "/quorum", .segment_bytes = 1u << 20};
  options.quorum.snapshots.log_bytes = 8000;
  options.state_machine = words[3] == "plain" ? &state : nullptr;
  options.disk_state_machine = words[3] == "plain" ? nullptr : &database;
  options.log_sink = std::make_shared<ErrorLog>();
  options.on_fault = [](const absl::Status&) { std::_Exit(1); };
  options.attach = [&](QuorumNode* node, GrpcListener* listener) {
    service = ProposalService::Create({.node = node, .listener = listener}).value();
    return absl::OkStatus();
  };
  options.undo_attach = [&] { service.reset(); };
  const auto member = QuorumMember::Open(std::move(options));
  if (!member.ok()) {
    std::cerr << member.status() << '\n';
    return 1;
  }
  for (std::string line; std::getline(std::cin, line);) {
    if (line != "state") {
      Answer((*member)->Backup(line).status(), "");
      continue;
    }
    const absl::Status ready = (*member)->WaitUntilReady(absl::Minutes(2));
    Answer(ready, Await<std::string>([&](auto done) {
             (*member)->node()->ReadStale([&state, done](LogPosition) { done(state.marks()); });
           }));
  }
  service.reset();
  return 0;
}

}  // namespace
}  // namespace quorate::testing

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.size() == 1) return quorate::testing::RunClient(words[0]);
  return words.size() == 4 ? quorate::testing::RunMember(words) : 2;
}
