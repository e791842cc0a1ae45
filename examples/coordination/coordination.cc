// One member of a coordination service, with sessions that expire, locks with fencing tokens, counters, and a feed of
// changes. README.md walks through it. Begin with coordination.proto and state.cc.
#include <cstdint>
#include <iostream>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "quorate/log_sinks.h"
#include "quorate/quorum_member.h"
#include "server.h"
#include "store.h"

namespace {

constexpr char kUsage[] = R"(usage: coordination MEMBERS ID DIRECTORY ADDRESS
MEMBERS is the same everywhere and at every start, such as 1@host-1:9093,2@host-2:9093,3@host-3:9093.
ADDRESS is where this member serves its clients, such as host-1:7000.)";

constexpr uint32_t kFeedLength = 100'000;

// The options are the same for the first start, for a restart, and for a start on a new disk.
absl::Status Serve(const std::string& members, int id, const std::string& directory, const std::string& address) {
  coordination::Store store;
  quorate::QuorumMemberOptions options;
  options.cluster_name = "coordination";
  options.members = members;
  options.id = quorate::NodeId(id);
  options.storage.path = directory;
  options.log_sink = quorate::StderrLogSink();
  store.Configure(options, kFeedLength);
  const auto member = quorate::QuorumMember::Open(std::move(options));
  if (!member.ok()) return member.status();
  coordination::Server server(**member, store);
  const absl::Status started = server.Start(address).status();
  return started.ok() ? (*member)->RunUntilSignalled() : started;
}

}  // namespace

int main(int argc, char** argv) {
  int id = 0;
  const bool is_valid = argc == 5 && absl::SimpleAtoi(argv[2], &id);
  const absl::Status status = is_valid ? Serve(argv[1], id, argv[3], argv[4]) : absl::InvalidArgumentError(kUsage);
  if (!status.ok()) std::cerr << status.message() << '\n';
  return status.ok() ? 0 : 1;
}
