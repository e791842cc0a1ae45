// One member of the service.
#include <cstdlib>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "commands.h"
#include "quorate/log_sinks.h"
#include "quorate/quorum_member.h"
#include "store.h"

namespace kv {
namespace {

namespace q = quorate;

// Answers the client's `status`: an error says what the member waits for.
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
                      " repairs=", metric("quorate_quorum_repairs_total"));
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
  Store store;
  // The options are the same for the first start, for a restart, and for a start on a new disk.
  q::QuorumMemberOptions options;
  options.cluster_name = "replicated-kv";
  options.members = members;
  options.id = id;
  options.storage.path = directory;
  options.state_machine = &store;
  options.log_sink = q::StderrLogSink();
  if (scrub_interval.has_value()) options.quorum.scrub_interval = *scrub_interval;
  options.validate = Store::Validate;
  options.digest = [&store] { return store.Digest(); };
  options.clients = {.query = [&store](absl::string_view key) { return store.Get(std::string(key)); }};
  options.admin = q::AdminCommands();
  if (const char* const address = std::getenv("KV_HTTP")) options.http = q::StatusServer(address);
  options.attach_rpc = AttachMethods;
  const auto member = q::QuorumMember::Open(std::move(options));
  return member.ok() ? (*member)->RunUntilSignalled() : member.status();
}

}  // namespace kv
