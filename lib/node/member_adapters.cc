#include "node/member_adapters.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/health/monitor/member_parts.h"
#include "net/member_check.h"
#include "net/tls_context.h"
#include "quorate/metadata_directory.h"
#include "quorate/status.h"
#include "quorum/guarded.h"
#include "security/principal.h"
#include "service/member/own_log_store.h"

namespace quorate::node {
namespace {

class DirectoryWithOwnLog final : public DataDirectory {
 public:
  DirectoryWithOwnLog(std::unique_ptr<DataDirectory> files, std::unique_ptr<LogStore> log)
      : files_(std::move(files)), log_(std::move(log)) {}

  [[nodiscard]] const DirectoryIdentity& identity() const override { return files_->identity(); }
  [[nodiscard]] int32_t unclean_starts() const override { return files_->unclean_starts(); }
  [[nodiscard]] absl::Duration start_backoff() const override { return files_->start_backoff(); }
  std::unique_ptr<LogStore> MakeLogStore() override { return std::move(log_); }
  std::unique_ptr<ElectionStateStore> MakeElectionStateStore() override { return files_->MakeElectionStateStore(); }
  std::unique_ptr<SnapshotStore> MakeSnapshotStore() override { return files_->MakeSnapshotStore(); }

 private:
  const std::unique_ptr<DataDirectory> files_;
  std::unique_ptr<LogStore> log_;
};

// Turns an exception into an error, and passes the factory's own errors on unchanged.
template <typename Make>
auto CallAdapterFactory(absl::string_view name, Make make) {
  decltype(make()) made;
  const auto call = [&] {
    made = make();
    return absl::OkStatus();
  };
  if (const absl::Status thrown = quorum::Guarded(name, call); !thrown.ok())
    made = MakeError(Reason::kRefused, Outcome::kNotApplied, thrown.message());
  return made;
}

}  // namespace

absl::Status AnnounceMemberLog(const NodeOptions& options, const NodeDependencies& dependencies) {
  if (dependencies.member == nullptr || dependencies.member->adapters.make_log_store == nullptr)
    return absl::OkStatus();
  // A used directory that has lost its identity isn't formatted, and must not be left with the mark of a new one.
  const absl::StatusOr<bool> is_used = HasMetadataLog(dependencies.files, options.metadata_dir());
  if (is_used.value_or(true)) return is_used.status();
  return service::AnnounceOwnLogStore(dependencies.files, options.metadata_dir());
}

absl::Status AdoptMemberLog(const NodeOptions& options, NodeDependencies* dependencies) {
  if (dependencies->member == nullptr || dependencies->member->is_worker) return absl::OkStatus();
  std::unique_ptr<DataDirectory>& directory = dependencies->directory;
  absl::StatusOr<std::unique_ptr<LogStore>> log = CallAdapterFactory("make_log_store", [&] {
    return service::OpenOwnLogStore(dependencies->files, options.metadata_dir(), directory->identity(),
                                    dependencies->member->adapters.make_log_store);
  });
  if (!log.ok() || *log == nullptr) return log.status();
  directory = std::make_unique<DirectoryWithOwnLog>(std::move(directory), *std::move(log));
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<Transport>> MakeQuorumTransport(const NodeOptions& options,
                                                               const NodeDependencies& dependencies,
                                                               const NodePorts& ports, NodeNetwork* network,
                                                               const PeerAuthorizer& authorize_peer) {
  if (dependencies.member == nullptr || dependencies.member->adapters.make_transport == nullptr)
    return ports.MakeTransport(options, network);
  for (const std::string& name : options.controller_listener_names) {
    const ListenerSecurity& security = options.security.Of(name);
    if (!security.sasl.has_value() && !security.login.has_value()) continue;
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("make_transport can't enforce SASL on the listener ", name, ": use tls instead"));
  }
  const std::vector<Endpoint> listed = ports.ControllerEndpoints(options);
  const std::optional<TlsOptions>& tls = options.security.Of(options.controller_listener_names.front()).tls;
  MemberTransportOptions own{.bind = listed.empty() ? ports.advertised.front() : listed.front(),
                             .tls = net::ForOwnTransport(tls),
                             .authorize_peer = authorize_peer};
  if (tls.has_value() && net::TlsContext::Of(tls)->restricts_anonymous()) {
    own.authorize_peer = [also = authorize_peer](const PeerIntroduction& peer) {
      if (security::IsAnonymous(peer.principal)) return absl::PermissionDeniedError("a peer needs a certificate");
      return also == nullptr ? absl::OkStatus() : also(peer);
    };
  }
  auto made = CallAdapterFactory("make_transport", [&] { return dependencies.member->adapters.make_transport(own); });
  if (!made.ok() || *made != nullptr) return made;
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "make_transport returned null");
}

}  // namespace quorate::node
