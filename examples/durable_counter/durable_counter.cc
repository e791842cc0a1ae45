// A quorum member as it runs in production: it stores its log in files and listens on a port. Each run of the program
// increments a counter that is stored on disk.
//
//   durable_counter DIRECTORY PORT
//
// This quorum has one member, which therefore leads. examples/coordination starts three members in the same way.
#include <cstdint>
#include <cstdio>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "quorate/cluster_name.h"
#include "quorate/quorum_member.h"
#include "quorate/system.h"

namespace {

class Counter : public quorate::StateMachine {
 public:
  absl::Status Apply(absl::Span<const quorate::CommittedRecord> records) override {
    for (const quorate::CommittedRecord& record : records) {
      int64_t amount = 0;
      if (!absl::SimpleAtoi(record.data, &amount)) return absl::DataLossError("a record is not a number");
      total_ += amount;
      if (record.result != nullptr) *record.result = std::to_string(total_);
    }
    return absl::OkStatus();
  }

 private:
  int64_t total_ = 0;
};

absl::Status AddOne(const std::string& name, const std::string& members, int id, const std::string& directory) {
  Counter counter;
  quorate::QuorumMemberOptions options;
  options.cluster_name = name;  // such as "counter"
  options.members = members;    // such as "1@host-1:9093,2@host-2:9093,3@host-3:9093"
  options.id = quorate::NodeId(id);
  options.storage.path = directory;
  options.state_machine = &counter;
  auto member = quorate::QuorumMember::Open(std::move(options));
  if (!member.ok()) return member.status();

  if (absl::Status ready = (*member)->WaitUntilReady(absl::Seconds(30)); !ready.ok()) return ready;
  auto reply = (*member)->Write("1");  // on any member
  if (!reply.ok()) return reply.status();
  std::printf("the counter is %s\n", reply->c_str());
  return (*member)->Shutdown(absl::Seconds(5));
}

}  // namespace

int main(int argc, char** argv) {
  int port = 0;
  if (argc != 3 || !absl::SimpleAtoi(argv[2], &port) || port < 1 || port > UINT16_MAX) {
    std::fprintf(stderr, "usage: durable_counter DIRECTORY PORT\n");
    return 1;
  }
  // A directory from an earlier release of this example has another cluster name, and keeps it.
  const std::string name = quorate::ReadClusterName(quorate::PosixFileSystem(), argv[1]).value_or("counter");
  const absl::Status status = AddOne(name, "1@localhost:" + std::to_string(port), 1, argv[1]);
  if (status.ok()) return 0;
  std::fprintf(stderr, "error: %s\n", std::string(status.message()).c_str());
  return 1;
}
