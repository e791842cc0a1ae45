// guide_host: the program that docs/manual/embedding-a-quorum.md recommends, behind the server of the other hosts. It
// opens a QuorumMember with default options, leaves StateMachine::never_blocks alone, and makes a Write of one record
// for each request. Like the other hosts, it takes writes only while it leads. It runs until it is killed.
//
// With --ids, each write has a WriteOptions::id. A closed-loop caller gives all its requests the same id in the
// protocol, so that id names the caller's session.
#include <unistd.h>

#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_cat.h"
#include "compare/host_program.h"
#include "compare/quorate_registers.h"
#include "host/server.h"
#include "quorate/quorum_member.h"
#include "support/flags.h"

namespace quorate::compare {
namespace {

struct GuideFlags : HostFlags {
  TimeoutFlags timeouts;
  bool ids = false;
};

class GuideService final : public host::RequestHandler {
 public:
  GuideService(bool has_ids, const FlatRegisters& registers, QuorumMember* member)
      : has_ids_(has_ids), registers_(registers), member_(member) {}

  void Handle(absl::string_view bytes, host::Reply reply) override {
    const host::Command command = host::ParseCommand(bytes).value_or(host::Command());
    if (command.operation != host::Operation::kWrite || !registers_.leads())
      return AnswerNonWrite(member_->node(), command, reply);
    std::string record;
    record.reserve(sizeof(uint32_t) + bytes.size());
    AppendSized(bytes, &record);
    if (!has_ids_) return Write(std::move(record), {}, std::move(reply));
    const std::optional<ProposalId> id = NextId(reply.id());
    if (!id.has_value()) return WriteInNewSession(std::move(record), std::move(reply));
    Write(std::move(record), {.id = id}, std::move(reply));
  }

 private:
  void Write(std::string record, const WriteOptions& options, host::Reply reply) {
    member_->Write(std::move(record), options, [reply = std::move(reply)](const absl::StatusOr<std::string>& result) {
      reply.Answer(OutcomeFor(result.status()));
    });
  }

  // Unset before the caller's first write.
  std::optional<ProposalId> NextId(uint64_t caller) {
    const std::lock_guard<std::mutex> lock(mutex_);
    const auto found = last_ids_.find(caller);
    if (found == last_ids_.end()) return std::nullopt;
    found->second.settled_below = ++found->second.sequence;
    return found->second;
  }

  void WriteInNewSession(std::string record, host::Reply reply) {
    auto write = [this, record = std::move(record),
                  reply = std::move(reply)](absl::StatusOr<SessionId> opened) mutable {
      if (!opened.ok()) return reply.Answer(OutcomeFor(opened.status()));
      const ProposalId first{.session = *opened};
      {
        const std::lock_guard<std::mutex> lock(mutex_);
        last_ids_[reply.id()] = first;
      }
      Write(std::move(record), {.id = first}, std::move(reply));
    };
    member_->OpenSession(WriteOptions().timeout, std::move(write));
  }

  const bool has_ids_;
  const FlatRegisters& registers_;
  QuorumMember* const member_;
  std::mutex mutex_;
  absl::flat_hash_map<uint64_t, ProposalId> last_ids_;  // by caller; guarded by mutex_
};

[[noreturn]] void RunGuide(const GuideFlags& flags) {
  FlatRegisters registers{NodeId(flags.id)};
  QuorumMemberOptions options;
  options.cluster_name = "compare";
  for (int id = 1; id <= std::ssize(flags.peers); ++id)
    absl::StrAppend(&options.members, id == 1 ? "" : ",", id, "@", flags.AddressOf(id).Address());
  options.id = NodeId(flags.id);
  options.storage.path = flags.directory + "/data";
  options.state_machine = &registers;
  options.on_fault = [](const absl::Status& cause) { Require(cause); };
  flags.timeouts.ApplyTo(&options.quorum.timeouts);
  const auto member = Required(QuorumMember::OpenTcp(std::move(options)));
  GuideService service(flags.ids, registers, member.get());
  const auto server = Required(host::Server::Start(flags.client_port, &service));
  while (true) ::pause();
}

}  // namespace
}  // namespace quorate::compare

int main(int argc, char** argv) {
  quorate::compare::GuideFlags flags;
  quorate::testing::FlagParser parser("A QuorumMember with default options, whose state is a set of named registers.");
  flags.AddTo(&parser);
  flags.timeouts.AddTo(&parser);
  parser.Add("--ids", &flags.ids, "open a session for each caller, and give each write an id");
  if (const std::optional<int> exit_code = parser.Parse(argc, argv)) return *exit_code;
  quorate::compare::RunGuide(flags);
}
