// File: broker/groups/hosted_members.h
//
// A hosted member is a consumer inside a broker's process. It dies with that process, which the controller notices long
// before the member's session ends. The member becomes an orphan once its broker's epoch is fenced or superseded, and
// its group then drops it (docs/internals/groups.md).
//
// The member's logged client id names the broker and the epoch, so the rule outlasts the coordinator. A remote client
// may choose the same client id. The logged host tells them apart, because a remote client's always begins with a
// slash.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_BROKER_GROUPS_HOSTED_MEMBERS_H_
#define QUORATE_BROKER_GROUPS_HOSTED_MEMBERS_H_

#include <optional>

#include "absl/strings/string_view.h"
#include "broker/groups/requests.h"
#include "quorate/metadata.h"
#include "wire/host_broker.h"

namespace quorate::groups {

inline constexpr char kOrphanReason[] = "a member's broker stopped";

// The broker that a JoinGroup names; nullopt for a remote client, and for any other request.
std::optional<wire::HostBroker> HostNamedIn(const Request& request);
// Gives the caller the client id and the host under which a member of `host` is logged.
Caller HostedCaller(Caller caller, const wire::HostBroker& host);
// The reverse of HostedCaller; nullopt for a remote client.
std::optional<wire::HostBroker> HostOfMember(absl::string_view client_id, absl::string_view client_host);

// An epoch that `image` doesn't have yet is neither in service nor gone.
bool IsInService(const MetadataImage& image, const wire::HostBroker& host);
bool IsGone(const MetadataImage& image, const std::optional<wire::HostBroker>& host);
// Whether a registration is gone in `after` that wasn't in `before`.
bool MayHaveNewOrphans(const MetadataImage& before, const MetadataImage& after);

}  // namespace quorate::groups

#endif  // QUORATE_BROKER_GROUPS_HOSTED_MEMBERS_H_
