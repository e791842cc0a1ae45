// A service with TLS, permissions, remote clients, admin commands, probes, metrics and an orderly stop.
// docs/manual/running-a-service.md explains it. examples/coordination adds snapshots, without which the log only
// grows.
#include <iostream>

#include "absl/strings/numbers.h"
#include "quorate/log_sinks.h"
#include "quorate/quorum_member.h"

struct Tickets : quorate::StateMachine {
  absl::Status Apply(absl::Span<const quorate::CommittedRecord> records) override {
    for (const quorate::CommittedRecord& record : records) {
      if (record.data != "draw") {
        *record.refusal = absl::UnimplementedError("the only command is 'draw'");
        continue;
      }
      ++drawn;
      if (record.result != nullptr) *record.result = std::to_string(drawn);
    }
    return absl::OkStatus();
  }
  int64_t drawn = 0;
};

int main(int argc, char** argv) {
  int id = 0;
  if (argc != 7 || !absl::SimpleAtoi(argv[2], &id)) {
    std::cerr << "usage: ticket_service MEMBERS ID DIRECTORY HTTP_ADDRESS KEY_AND_CERTIFICATE.pem CA.pem\n";
    return 2;
  }
  Tickets tickets;
  quorate::QuorumMemberOptions options{.cluster_name = "tickets", .members = argv[1], .id = quorate::NodeId(id)};
  options.storage.path = argv[3];
  options.state_machine = &tickets;
  options.log_sink = quorate::StderrLogSink();
  options.tls = {.key_store_file = argv[5], .trust_store_file = argv[6]};
  options.tls->client_auth = quorate::TlsClientAuth::kRequired;
  options.authorize = [](const quorate::MemberAccess& access) {
    using enum quorate::MemberAccess::Operation;
    if (access.operation == kJoin) return access.principal == "User:CN=member";
    return access.operation != kAdminister || access.principal == "User:CN=operator";
  };
  options.clients = {.query = [&tickets](absl::string_view) { return std::to_string(tickets.drawn); }};
  options.digest = [&tickets] { return std::to_string(tickets.drawn); };
  options.admin = quorate::AdminCommands();
  options.http = quorate::StatusServer(argv[4]);
  const auto member = quorate::QuorumMember::Open(std::move(options));
  const absl::Status status = member.ok() ? (*member)->RunUntilSignalled() : member.status();
  if (!status.ok()) std::cerr << status.message() << '\n';
  return status.ok() ? 0 : 1;
}
