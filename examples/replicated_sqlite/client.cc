// The client: sends each line of its input to the members, and prints the answer.
#include <iostream>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "commands.h"
#include "quorate/blocking.h"
#include "quorate/quorum_member.h"
#include "quorate/status.h"

namespace sql {
namespace {

namespace q = quorate;

class Client {
 public:
  Client(std::vector<q::Voter> members, q::RpcClient* rpc) : members_(std::move(members)), rpc_(rpc) {}

  absl::StatusOr<std::string> Run(const std::string& line) {
    if (line == ".leader") return Call(kLeader, "");
    if (absl::StartsWithIgnoreCase(line, "SELECT")) return Call(kRead, line);
    if (session_.empty()) {
      const absl::StatusOr<std::string> opened = Call(kOpenSession, "");
      if (!opened.ok()) return opened;
      session_ = *opened;
    }
    // Every attempt carries the same session and sequence, so the write takes effect once.
    return Call(kWrite, absl::StrCat(session_, " ", sequence_++, " ", line));
  }

 private:
  // Tries one member after the other, for up to a minute.
  absl::StatusOr<std::string> Call(const char* method, const std::string& request) {
    const absl::Time deadline = absl::Now() + absl::Minutes(1);
    while (true) {
      const auto answer = q::Await<absl::StatusOr<std::string>>([&](auto done) {
        rpc_->Call(members_[current_].endpoints[0], method, request, absl::Seconds(10), std::move(done));
      });
      const q::Reason reason = q::ReasonOf(answer.status());
      if (answer.ok() || reason == q::Reason::kInvalidArgument || reason == q::Reason::kTooLarge ||
          reason == q::Reason::kSessionExpired || absl::Now() > deadline) {
        return answer;
      }
      current_ = (current_ + 1) % members_.size();
      absl::SleepFor(absl::Milliseconds(20));
    }
  }

  const std::vector<q::Voter> members_;
  q::RpcClient* const rpc_;
  size_t current_ = 0;
  std::string session_;
  uint64_t sequence_ = 0;
};

}  // namespace

absl::Status RunClient(const std::string& members) {
  const auto voters = q::ParseMembers(members);
  if (!voters.ok()) return voters.status();
  const auto rpc = q::NewTcpRpcClient();
  if (!rpc.ok()) return rpc.status();
  Client client(*voters, rpc->get());
  for (std::string line; std::getline(std::cin, line);) {
    absl::StripAsciiWhitespace(&line);
    if (line.empty()) continue;
    const absl::StatusOr<std::string> answer = client.Run(line);
    // Unlike a failing statement, a write without an answer may have taken effect. The next lines may depend on it.
    if (!answer.ok()) return answer.status();
    std::cout << *answer << std::endl;
  }
  return absl::OkStatus();
}

}  // namespace sql
