#include "client.h"

#include <utility>

#include "absl/strings/str_split.h"
#include "commands.h"
#include "quorate/blocking.h"
#include "quorate/quorum_member.h"

namespace kv {
namespace {

namespace q = quorate;

constexpr absl::Duration kTimeout = absl::Seconds(60);

}  // namespace

absl::StatusOr<Client> Client::Connect(const std::string& members) {
  auto voters = q::ParseMembers(members);
  if (!voters.ok()) return voters.status();
  q::ProposalClientOptions options;
  for (const q::Voter& voter : *voters) options.servers.push_back(voter.endpoints[0]);
  auto proposals = q::ProposalClient::Create(std::move(options));
  if (!proposals.ok()) return proposals.status();
  auto rpc = q::NewTcpRpcClient();
  if (!rpc.ok()) return rpc.status();
  Client client;
  client.members_ = *std::move(voters);
  client.proposals_ = *std::move(proposals);
  client.rpc_ = *std::move(rpc);
  return client;
}

absl::StatusOr<std::string> Client::Run(const std::string& request) {
  const std::pair<std::string, std::string> words = absl::StrSplit(request, absl::MaxSplits(' ', 1));
  const std::string& verb = words.first;
  if (verb == "status") return Call(words.second, kStatusMethod);
  if (verb == "snapshot") return Call(words.second, kSnapshotMethod);
  if (words.second.empty() || (verb != "get" && verb != "put" && verb != "append" && verb != "delete")) {
    return absl::InvalidArgumentError("'" + request + "' is no request; see replicated_kv --help");
  }
  if (verb == "get") {
    const auto read = q::Await<absl::StatusOr<q::ReadAnswer>>(
        [&](auto done) { proposals_->Read(words.second, kTimeout, std::move(done)); });
    if (!read.ok()) return read.status();
    return read->answer;
  }
  // "append" isn't idempotent, and Write applies it once even if a leader dies.
  return proposals_->Write(request, {.timeout = kTimeout});
}

absl::StatusOr<std::string> Client::Call(const std::string& id, const char* method) {
  for (const q::Voter& member : members_) {
    if (std::to_string(member.key.id.value()) != id) continue;
    return q::Await<absl::StatusOr<std::string>>(
        [&](auto done) { rpc_->Call(member.endpoints[0], method, "", kTimeout, std::move(done)); });
  }
  return absl::InvalidArgumentError("no member has the id '" + id + "'");
}

}  // namespace kv
