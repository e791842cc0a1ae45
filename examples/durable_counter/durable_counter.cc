// A quorum member as it runs in production: it stores its log in files and talks to its peers over gRPC. Each run of
// the program increments a counter that is stored on disk.
//
//   durable_counter DIRECTORY PORT
//
// This quorum has one voter. For a larger quorum, run this code on each machine and list all voters in
// `initial_voters`.
#include <cstdint>
#include <cstdio>
#include <future>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "quorate/blocking.h"
#include "quorate/quorum_member.h"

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

  void OnLeadership(const quorate::Leadership& leadership) override {
    if (leadership.is_self && !std::exchange(has_led_, true)) elected_.set_value();
  }

  bool WaitUntilLeader(absl::Duration timeout) {
    return is_elected_.wait_for(absl::ToChronoNanoseconds(timeout)) == std::future_status::ready;
  }

 private:
  int64_t total_ = 0;
  bool has_led_ = false;
  std::promise<void> elected_;
  std::future<void> is_elected_ = elected_.get_future();
};

absl::Status AddOne(const std::string& directory, uint16_t port) {
  const quorate::ClusterId cluster(quorate::Uuid(1, 100));
  const quorate::ReplicaKey self{quorate::NodeId(1), quorate::DirectoryId(quorate::Uuid(1, 101))};
  const quorate::Endpoint address{"CONTROLLER", "localhost", port};
  Counter counter;

  quorate::QuorumMemberOptions options;
  options.storage.path = directory;
  options.format_if_empty = quorate::DirectoryIdentity{cluster, self.id, self.directory};
  options.listener.bind = address;
  options.quorum.initial_voters = {{self, {address}}};  // the same list on every member
  options.state_machine = &counter;
  auto member = quorate::QuorumMember::Open(std::move(options));
  if (!member.ok()) return member.status();

  if (!counter.WaitUntilLeader(absl::Seconds(30))) return absl::DeadlineExceededError("this member was not elected");
  auto reply = quorate::ProposeAndWait(*(*member)->node(), {.records = {"1"}});
  if (!reply.ok()) return reply.status();
  std::printf("the counter is %s\n", reply->results[0].c_str());
  return (*member)->Shutdown(absl::Seconds(5));
}

}  // namespace

int main(int argc, char** argv) {
  int port = 0;
  if (argc != 3 || !absl::SimpleAtoi(argv[2], &port) || port < 1 || port > UINT16_MAX) {
    std::fprintf(stderr, "usage: durable_counter DIRECTORY PORT\n");
    return 1;
  }
  const absl::Status status = AddOne(argv[1], static_cast<uint16_t>(port));
  if (status.ok()) return 0;
  std::fprintf(stderr, "error: %s\n", std::string(status.message()).c_str());
  return 1;
}
