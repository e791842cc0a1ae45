#include "broker/groups/hosted_members.h"

#include <utility>
#include <variant>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace quorate::groups {
namespace {

// Precedes the member's address, as a host name does in Java's "name/127.0.0.1".
constexpr absl::string_view kHostedMark = "in-process";

}  // namespace

std::optional<wire::HostBroker> HostNamedIn(const Request& request) {
  const auto* join = std::get_if<wire::JoinGroupRequest>(&request);
  if (join == nullptr || !join->reason.has_value()) return std::nullopt;
  return wire::HostBroker::Parse(*join->reason);
}

Caller HostedCaller(Caller caller, const wire::HostBroker& host) {
  caller.client_id = host.ToString();
  caller.host = absl::StrCat(kHostedMark, absl::EndsWith(caller.host, kHostedMark) ? "" : caller.host);
  return caller;
}

std::optional<wire::HostBroker> HostOfMember(absl::string_view client_id, absl::string_view client_host) {
  if (!absl::StartsWith(client_host, kHostedMark)) return std::nullopt;
  return wire::HostBroker::Parse(client_id);
}

bool IsInService(const MetadataImage& image, const wire::HostBroker& host) {
  const BrokerInfo* const broker = image.FindBroker(host.id);
  return broker != nullptr && broker->epoch == host.epoch && !broker->fenced;
}

bool IsGone(const MetadataImage& image, const std::optional<wire::HostBroker>& host) {
  const BrokerInfo* const broker = host.has_value() ? image.FindBroker(host->id) : nullptr;
  return broker != nullptr && (broker->epoch > host->epoch || (broker->epoch == host->epoch && broker->fenced));
}

bool MayHaveNewOrphans(const MetadataImage& before, const MetadataImage& after) {
  bool found = false;
  after.ForEachBroker([&](const BrokerInfo& broker) {
    const BrokerInfo* const former = before.FindBroker(broker.id);
    found = former == nullptr || former->epoch != broker.epoch || (broker.fenced && !former->fenced);
    return !found;
  });
  return found;
}

}  // namespace quorate::groups
