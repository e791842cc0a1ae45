// A service that uses quorate's Asio and Boost.Beast: two members write over TCP, and one answers an HTTP request.
#include <arpa/inet.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdio>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/quorum_member.h"

namespace {

class Nothing final : public quorate::StateMachine {
  absl::Status Apply(absl::Span<const quorate::CommittedRecord> /*records*/) override { return absl::OkStatus(); }
};

absl::Status Probe(int port) {
  const sockaddr_in address{AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
  const std::string expected = "HTTP/1.1 200";
  std::string reply(expected.size(), ' ');
  const int client = socket(AF_INET, SOCK_STREAM, 0);
  if (connect(client, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0) {
    dprintf(client, "GET /status.json HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n");
    recv(client, reply.data(), reply.size(), MSG_WAITALL);
  }
  close(client);
  return reply == expected ? absl::OkStatus() : absl::InternalError("the probe got: " + reply);
}

absl::Status Serve(char** ports) {
  Nothing machines[2];
  std::unique_ptr<quorate::QuorumMember> members[2];
  for (int i : {0, 1}) {
    quorate::QuorumMemberOptions options;
    options.cluster_name = "neighbours";
    options.members = absl::StrCat("1@127.0.0.1:", ports[0], ",2@127.0.0.1:", ports[1]);
    options.id = quorate::NodeId(i + 1);
    options.storage.path = absl::StrCat("data-", i);
    options.storage.segment_bytes = 1 << 20;
    options.state_machine = &machines[i];
    if (i == 0) options.http = quorate::StatusServer(absl::StrCat("127.0.0.1:", ports[2]));
    auto member = quorate::QuorumMember::OpenTcp(std::move(options));
    if (!member.ok()) return member.status();
    members[i] = *std::move(member);
  }
  for (const auto& member : members) {
    if (const auto written = member->Write("record", absl::Minutes(1)); !written.ok()) return written.status();
  }
  return Probe(std::stoi(ports[2]));
}

}  // namespace

extern "C" int RunService(char** ports) {
  const absl::Status status = Serve(ports);
  std::puts(status.ToString().c_str());
  return status.ok() ? 0 : 1;
}
