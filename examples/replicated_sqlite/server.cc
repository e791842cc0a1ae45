// One member: the database, its quorum member, and the methods for clients on the member's port.
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "commands.h"
#include "database.h"
#include "quorate/quorum_member.h"
#include "quorate/status.h"

namespace sql {
namespace {

namespace q = quorate;

constexpr absl::Duration kTimeout = absl::Seconds(5);

class StderrLog : public q::LogSink {
 public:
  bool Enabled(q::LogLevel level) const override { return level >= q::LogLevel::kInfo; }
  void Write(q::LogLevel /*level*/, absl::string_view component, absl::string_view line) override {
    std::fputs(absl::StrCat("[", component, "] ", line, "\n").c_str(), stderr);
  }
};

void OpenSession(q::QuorumNode& node, q::RpcReply reply) {
  node.OpenSession(kTimeout, [reply = std::move(reply)](const absl::StatusOr<q::SessionId>& session) mutable {
    if (!session.ok()) return std::move(reply)(session.status());
    std::move(reply)(absl::StrCat(session->epoch.value(), " ", session->offset.value()));
  });
}

// The quorum applies a proposal with an id once, and answers a retry with the first result.
void Write(q::QuorumNode& node, const std::string& request, q::RpcReply reply) {
  const std::vector<std::string> words = absl::StrSplit(request, absl::MaxSplits(' ', 3));
  int32_t epoch = 0;
  int64_t offset = 0;
  uint64_t sequence = 0;
  if (words.size() != 4 || !absl::SimpleAtoi(words[0], &epoch) || !absl::SimpleAtoi(words[1], &offset) ||
      !absl::SimpleAtoi(words[2], &sequence)) {
    return std::move(reply)(
        q::MakeError(q::Reason::kInvalidArgument, q::Outcome::kNotApplied, "expected EPOCH OFFSET SEQUENCE SQL"));
  }
  const q::ProposalId id{{q::Epoch(epoch), q::Offset(offset)}, sequence, /*settled_below=*/sequence};
  node.Propose({.records = {words[3]}, .timeout = kTimeout, .id = id},
               [reply = std::move(reply)](const absl::StatusOr<q::Proposed>& proposed) mutable {
                 if (!proposed.ok()) return std::move(reply)(proposed.status());
                 std::move(reply)(proposed->results[0]);
               });
}

// After the barrier, this member's database has every write that was acknowledged before. Followers serve reads too.
void Read(q::QuorumNode& node, Database& database, const std::string& text, q::RpcReply reply) {
  node.ReadBarrier(kTimeout, [&database, text, reply = std::move(reply)](absl::StatusOr<q::Offset> barrier) mutable {
    if (!barrier.ok()) return std::move(reply)(barrier.status());
    std::move(reply)(database.Query(text));
  });
}

absl::StatusOr<std::string> Leader(const q::QuorumNode& node) {
  const q::QuorumDescription description = node.Describe();
  if (!description.not_ready.empty()) return absl::UnavailableError(description.not_ready);
  return absl::StrCat(description.leader.value(), "\nok");
}

}  // namespace

absl::Status Serve(const std::string& members, int id, const std::string& directory,
                   std::optional<uint64_t> log_bytes) {
  // The member's threads inherit this mask, so only sigwait gets the signals.
  sigset_t stop;
  sigemptyset(&stop);
  sigaddset(&stop, SIGTERM);
  sigaddset(&stop, SIGINT);
  pthread_sigmask(SIG_BLOCK, &stop, nullptr);

  // The options are the same for the first start, for a restart, and for a start on a new disk.
  Database database(directory);
  q::QuorumMemberOptions options;
  options.cluster_name = "replicated-sqlite";
  options.members = members;
  options.id = q::NodeId(id);
  options.storage.path = directory + "/quorum";
  options.disk_state_machine = &database;
  if (log_bytes.has_value()) options.quorum.snapshots.log_bytes = *log_bytes;
  options.log_sink = std::make_shared<StderrLog>();
  options.on_fault = [](const absl::Status&) { kill(getpid(), SIGTERM); };  // exits, so that a supervisor restarts it
  options.attach_rpc = [&database](q::QuorumNode* node, q::RpcServer* server) {
    server->Handle(kOpenSession, [node](q::RpcRequest, q::RpcReply reply) { OpenSession(*node, std::move(reply)); });
    server->Handle(kWrite,
                   [node](q::RpcRequest call, q::RpcReply reply) { Write(*node, call.payload, std::move(reply)); });
    server->Handle(kRead, [node, &database](q::RpcRequest call, q::RpcReply reply) {
      Read(*node, database, call.payload, std::move(reply));
    });
    server->Handle(kLeader, [node](q::RpcRequest, q::RpcReply reply) { std::move(reply)(Leader(*node)); });
    return absl::OkStatus();
  };
  const auto member = q::QuorumMember::OpenTcp(std::move(options));
  if (!member.ok()) return member.status();

  int received = 0;
  sigwait(&stop, &received);
  const absl::Status fault = (*member)->node()->Describe().fault;
  (*member)->Shutdown(kTimeout).IgnoreError();  // the last member has nobody to hand over to
  return fault;
}

}  // namespace sql
