// One member of the service.
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "commands.h"
#include "quorate/proposal_service.h"
#include "quorate/quorum_admin.h"
#include "quorate/quorum_member.h"
#include "store.h"

namespace kv {
namespace {

namespace q = quorate;

class StderrLog : public q::LogSink {
 public:
  bool Enabled(q::LogLevel level) const override { return level >= q::LogLevel::kInfo; }
  void Write(q::LogLevel /*level*/, absl::string_view component, absl::string_view line) override {
    std::fputs(absl::StrCat("[", component, "] ", line, "\n").c_str(), stderr);
  }
};

// Answers a readiness probe: an error says what the member waits for.
absl::StatusOr<std::string> StatusOf(const q::QuorumNode& node) {
  const q::QuorumDescription description = node.Describe();
  if (!description.not_ready.empty()) return absl::UnavailableError(description.not_ready);
  const q::Metrics metrics = node.CollectMetrics();
  const auto metric = [&metrics](absl::string_view name) {
    const q::MetricSample* const sample = q::FindSample(metrics, name);
    return sample == nullptr ? 0 : sample->value;
  };
  return absl::StrCat("ready leader=", description.leader.value(), " voters=", description.voters.size(),
                      " damaged=", metric("quorate_quorum_damaged"),
                      " repairs=", metric("quorate_quorum_repairs_total"), " level=", description.level);
}

absl::Status AttachMethods(q::QuorumNode* node, q::RpcServer* server) {
  server->Handle(kStatusMethod, [node](const q::RpcRequest&, q::RpcReply reply) { std::move(reply)(StatusOf(*node)); });
  server->Handle(kSnapshotMethod, [node](const q::RpcRequest&, q::RpcReply reply) {
    node->TakeSnapshot([reply = std::move(reply)](const absl::StatusOr<q::LogPosition>& taken) mutable {
      if (!taken.ok()) return std::move(reply)(taken.status());
      std::move(reply)(absl::StrCat("snapshot at offset ", taken->end.value()));
    });
  });
  return absl::OkStatus();
}

}  // namespace

absl::Status Serve(const std::string& members, q::NodeId id, const std::string& directory,
                   std::optional<absl::Duration> scrub_interval) {
  // The member's threads inherit this mask, so only sigwait gets the signals.
  sigset_t stop;
  sigemptyset(&stop);
  sigaddset(&stop, SIGTERM);
  sigaddset(&stop, SIGINT);
  pthread_sigmask(SIG_BLOCK, &stop, nullptr);

  Store store;
  absl::StatusOr<std::unique_ptr<q::ProposalService>> service;
  absl::StatusOr<std::unique_ptr<q::QuorumAdmin>> admin;
  const auto detach = [&] {
    if (admin.ok()) admin->reset();
    if (service.ok()) service->reset();
  };

  // The options are the same for the first start, for a restart, and for a start on a new disk.
  q::QuorumMemberOptions options;
  options.cluster_name = "replicated-kv";
  options.members = members;
  options.id = id;
  options.storage.path = directory;
  options.state_machine = &store;
  options.log_sink = std::make_shared<StderrLog>();
  if (scrub_interval.has_value()) options.quorum.scrub_interval = *scrub_interval;
  const char* const level_max = std::getenv("KV_LEVEL_MAX");
  if (level_max != nullptr && !absl::SimpleAtoi(level_max, &options.quorum.level_max)) {
    return absl::InvalidArgumentError("KV_LEVEL_MAX must be a number");
  }
  options.on_fault = [](const absl::Status&) { kill(getpid(), SIGTERM); };  // exits, so that a supervisor restarts it
  options.attach_rpc = AttachMethods;
  options.attach = [&](q::QuorumNode* node, q::GrpcListener* listener) {
    // The query runs after a read barrier, so it is linearizable.
    const auto get = [&store](absl::string_view key) { return store.Get(std::string(key)); };
    service = q::ProposalService::Create({.node = node, .listener = listener, .query = get});
    admin = q::QuorumAdmin::Create({.node = node, .listener = listener});  // serves `quorate metadata-quorum`
    return service.ok() ? admin.status() : service.status();
  };
  options.undo_attach = detach;
  const auto member = q::QuorumMember::Open(std::move(options));
  if (!member.ok()) return member.status();

  int received = 0;
  sigwait(&stop, &received);
  detach();
  const absl::Status fault = (*member)->node()->Describe().fault;
  (*member)->Shutdown(absl::Seconds(5)).IgnoreError();  // the last member has nobody to hand over to
  return fault;
}

}  // namespace kv
