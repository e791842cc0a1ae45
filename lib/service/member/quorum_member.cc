#include "quorate/quorum_member.h"

#include <algorithm>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/awaited.h"
#include "base/caught.h"
#include "base/guarded_log_sink.h"
#include "base/mutex.h"
#include "base/problem_list.h"
#include "base/threads.h"
#include "net/member_check.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "quorum/log/directory_role.h"
#include "service/client/call_errors.h"
#include "service/member/certificate_watch.h"
#include "service/member/leader_work.h"
#include "service/member/member_clients.h"
#include "service/member/member_impl.h"
#include "service/member/member_security.h"
#include "service/member/own_log_store.h"
#include "service/member/own_methods.h"
#include "service/member/port_watch.h"
#include "service/member/safe_start.h"
#include "transport/tcp_listener.h"

namespace quorate {
namespace {

// Runs a step of Open that calls the application's factories.
template <typename Step>
absl::Status WithoutThrowing(Step step) {
  const auto refusal = [](const std::exception* thrown) {
    const char* what = thrown != nullptr ? thrown->what() : "an unknown exception";
    return MakeError(Reason::kRefused, Outcome::kNotApplied,
                     absl::StrCat("a part of the member couldn't be made: ", what));
  };
  const auto with_threads = [&]() -> absl::Status {
    try {
      return step();
    } catch (const std::system_error& error) {
      return error.code() == std::errc::resource_unavailable_try_again ? NoThreadError(error) : refusal(&error);
    }
  };
  return Caught(with_threads, refusal);
}

MemberService::Parts ServicePartsOf(const QuorumMemberOptions& options) {
  return {.cluster_name = options.cluster_name,
          .tls = options.listener.tls,
          .authorize = options.authorize,
          .leader_endpoint = options.clients.value_or(RemoteClients()).leader_endpoint,
          .log_sink = options.log_sink == nullptr ? NullLogSink() : options.log_sink,
          .executors = options.executors == nullptr ? ThreadExecutorFactory() : options.executors};
}

class QuorumMemberImpl final : public QuorumMember {
 public:
  ~QuorumMemberImpl() override {
    if (leader_work_ != nullptr) {
      leader_work_->End();
      // The run may be waiting for the very callback that destroys this member, so that wait has a limit.
      if (node_->IsInCallback() && !leader_work_->RunsHere()) leader_work_->AwaitRun(service::kLeaderWorkPatience);
      if (node_->IsInCallback() || leader_work_->RunsHere()) leader_work_.reset();
    }
    Shutdown(absl::ZeroDuration()).IgnoreError();
  }

  absl::Status Open(QuorumMemberOptions options, const service::MemberNetwork& network) {
    for (std::shared_ptr<LogSink>* sink : {&options.log_sink, &options.storage.log_sink, &options.listener.log_sink})
      *sink = GuardSink(*sink);
    if (options.storage.log_sink == nullptr) options.storage.log_sink = options.log_sink;
    if (options.listener.log_sink == nullptr) options.listener.log_sink = options.log_sink;
    if (options.storage.executors == nullptr) options.storage.executors = options.executors;
    if (options.listener.executors == nullptr) options.listener.executors = options.executors;
    if (options.validate != nullptr) options.quorum.validate = std::move(options.validate);
    if (options.digest != nullptr) options.quorum.digest = std::move(options.digest);
    if (absl::Status secured = service::PrepareSecurity(&options); !secured.ok()) return secured;
    FileSystem* const files = options.storage.files == nullptr ? PosixFileSystem() : options.storage.files;
    constexpr auto kRole = DirectoryRole::kMember;
    if (absl::Status own = CheckDirectoryRole(files, options.storage.path, kRole); !own.ok()) return own;
    if (absl::Status prepared = service::PrepareSafeStart(&options); !prepared.ok()) return prepared;
    if (options.checkpoint_directory.empty()) options.checkpoint_directory = options.storage.path + "/checkpoints";
    if (absl::Status opened = OpenDirectory(&options); !opened.ok()) return opened;
    MarkDirectoryRole(files, options.storage.path, kRole);
    // The port is bound before the node is created, so that a second process on the same port fails before it starts a
    // node.
    if (options.make_transport == nullptr || options.clients.has_value() || options.admin != nullptr ||
        options.attach_rpc != nullptr) {
      absl::StatusOr<std::unique_ptr<TcpListener>> listener = network.listen(options.listener);
      if (!listener.ok()) return listener.status();
      listener_ = *std::move(listener);
    }
    if (absl::Status made = WithoutThrowing([&] { return MakeNode(&options, network, files); }); !made.ok())
      return made;
    absl::Status status = WithoutThrowing([&] { return Start(options, network); });
    if (!status.ok() && options.undo_attach != nullptr)
      service::RunCaught("undo_attach", options.undo_attach).IgnoreError();
    return status;
  }

  [[nodiscard]] QuorumNode* node() override { return node_.get(); }
  [[nodiscard]] uint16_t port() const override { return listener_ == nullptr ? 0 : listener_->port(); }

  absl::Status Shutdown(absl::Duration deadline) override {
    const Instant began = SystemClock()->Now();
    const auto left = [&] { return std::max(deadline - (SystemClock()->Now() - began), absl::ZeroDuration()); };
    if (leader_work_ != nullptr && !node_->IsInCallback()) {
      if (leader_work_->RunsHere()) {
        return MakeError(Reason::kRefused, Outcome::kNotApplied,
                         "Shutdown was called inside while_leading, and would wait for that to return; call it on "
                         "another thread");
      }
      // The successor's run should begin after this one has returned, but the hand-over needs time too.
      leader_work_->End();
      leader_work_->AwaitRun(deadline / 2);
    }
    const absl::Status stopped = node_ == nullptr ? absl::OkStatus() : node_->Shutdown(left());
    // The node refuses a Shutdown call from inside its own callbacks. The node keeps running in that case, so don't
    // stop its listener.
    if (ReasonOf(stopped) == Reason::kRefused) return stopped;
    {
      const MutexLock lock(services_mutex_);
      for (; !services_.empty(); services_.pop_back()) services_.back()->Drain(left());
      if (listener_ != nullptr) listener_->Stop(absl::ZeroDuration());
    }
    // This comes last, so that the liveness probe is silent beside a run that never returns.
    if (leader_work_ != nullptr && !leader_work_->AwaitRun(left() + absl::Milliseconds(100))) {
      log_sink_->Write(LogLevel::kWarning, "quorum", "event=shutdown_waits for=\"while_leading\"");
      leader_work_->AwaitRun(absl::InfiniteDuration());
    }
    return stopped;
  }

 private:
  // The services precede the node's start, so that the probes answer during a long recovery.
  absl::Status Start(const QuorumMemberOptions& options, const service::MemberNetwork& network) {
    MemberService::Parts parts = ServicePartsOf(options);
    parts.node = node_.get();
    parts.port = listener_.get();
    parts.files = options.storage.files == nullptr ? PosixFileSystem() : options.storage.files;
    parts.directory = parts.files->AbsolutePath(options.storage.path).value_or(options.storage.path);
    parts.make_rpc_client = [tls = parts.tls, grpc = network.grpc]() -> absl::StatusOr<std::unique_ptr<RpcClient>> {
      if (grpc != nullptr) return grpc({.tls = tls}).make_rpc();
      return NewTcpRpcClient({.tls = tls});
    };
    absl::Status status;
    for (const MemberService::Factory* make : {&options.http, &options.admin}) {
      if (status.ok() && *make != nullptr) status = Keep((*make)(parts));
    }
    if (status.ok() && options.clients.has_value())
      status = Keep(service::ServeClients(*options.clients, listener_.get(), network.grpc, parts));
    if (status.ok() && parts.tls.has_value()) status = Keep(service::WatchCertificate(parts, options.quorum));
    if (status.ok() && listener_ != nullptr)
      status = Keep(std::make_unique<service::PortWatch<QuorumNode>>(*listener_, node_.get()));
    if (status.ok() && options.make_transport == nullptr) ReportListenProblem(options);
    if (status.ok()) status = AttachOwnMethods(options);
    if (status.ok() && options.while_leading != nullptr) status = PrepareLeaderWork(options, parts);
    if (status.ok()) status = node_->Start();
    if (status.ok() && listener_ != nullptr) status = listener_->Start();
    if (status.ok() && leader_work_ != nullptr) leader_work_->Begin();
    return status;
  }

  absl::Status AttachOwnMethods(const QuorumMemberOptions& options) {
    const auto methods = std::make_shared<service::OwnMethods>(options);
    if (options.attach_rpc != nullptr) {
      transport::ServerOf(*listener_).guard().SetWrapper(std::bind_front(&service::OwnMethods::Guarded, methods));
      if (absl::Status attached = options.attach_rpc(node_.get(), listener_.get()); !attached.ok()) return attached;
    }
    return methods->Check();
  }

  void ReportListenProblem(const QuorumMemberOptions& options) {
    const std::optional<HealthProblem> problem =
        service::FindListenProblem(options.listener.bind, options.quorum.self.id, options.quorum.initial_voters);
    if (problem.has_value()) node_->RaiseHealthProblem(*problem);
  }

  absl::Status PrepareLeaderWork(const QuorumMemberOptions& options, const MemberService::Parts& parts) {
    log_sink_ = parts.log_sink;
    auto work = service::LeaderWork::Create(node_.get(), options.while_leading, parts.executors);
    if (!work.ok()) return work.status();
    leader_work_ = *std::move(work);
    return absl::OkStatus();
  }

  absl::Status Keep(absl::StatusOr<std::unique_ptr<MemberService>> service) {
    if (!service.ok() || *service == nullptr) return service.status();
    const MutexLock lock(services_mutex_);
    services_.push_back(*std::move(service));
    return absl::OkStatus();
  }

  absl::StatusOr<std::unique_ptr<Transport>> MakeTransport(const QuorumMemberOptions& options,
                                                           const service::MemberNetwork& network) {
    if (options.make_transport == nullptr) {
      return network.make_transport(
          {.listener = listener_.get(), .log_sink = options.log_sink, .authorize_peer = options.authorize_peer});
    }
    // If the member has a port, `listener.bind` is the port's.
    const std::vector<Endpoint>& listed = options.quorum.advertised_endpoints;
    const Endpoint& bind = listener_ == nullptr || listed.empty() ? options.listener.bind : listed.front();
    return options.make_transport({bind, net::ForOwnTransport(options.listener.tls), options.authorize_peer});
  }

  absl::Status OpenDirectory(QuorumMemberOptions* options) {
    if (options->format_if_empty.has_value()) {
      FileSystem* const files = options->storage.files == nullptr ? PosixFileSystem() : options->storage.files;
      const auto identity = ReadDirectoryIdentity(files, options->storage.path);
      if (!identity.ok()) return identity.status();
      if (!identity->has_value()) {
        const absl::Status formatted = FormatDirectory(files, options->storage.path, *options->format_if_empty);
        if (!formatted.ok()) return formatted;
      }
    }
    absl::StatusOr<std::unique_ptr<DataDirectory>> directory = DataDirectory::Open(options->storage);
    if (!directory.ok()) return directory.status();
    directory_ = *std::move(directory);
    const DirectoryIdentity& identity = directory_->identity();
    options->quorum.cluster_id = identity.cluster_id;
    options->quorum.self = {identity.node_id, identity.directory_id};
    if (options->quorum.initial_voters.empty() && identity.initial_voters.has_value()) {
      options->quorum.initial_voters = *identity.initial_voters;
    }
    return absl::OkStatus();
  }

  absl::Status MakeNode(QuorumMemberOptions* options, const service::MemberNetwork& network, FileSystem* files) {
    QuorumDependencies dependencies;
    absl::StatusOr<std::unique_ptr<LogStore>> log =
        service::OpenOwnLogStore(files, options->storage.path, directory_->identity(), options->make_log_store);
    if (!log.ok()) return log.status();
    dependencies.log = *log == nullptr ? directory_->MakeLogStore() : *std::move(log);
    dependencies.election_state = directory_->MakeElectionStateStore();
    dependencies.snapshots = directory_->MakeSnapshotStore();
    absl::StatusOr<std::unique_ptr<Transport>> transport = MakeTransport(*options, network);
    if (!transport.ok()) return transport.status();
    dependencies.transport = *std::move(transport);
    dependencies.state_machine = options->state_machine;
    dependencies.disk_state_machine = options->disk_state_machine;
    dependencies.checkpoint_directory = options->checkpoint_directory;
    dependencies.files = files;
    dependencies.executors = options->executors;
    dependencies.on_fault = std::move(options->on_fault);
    dependencies.log_sink = options->log_sink;
    absl::StatusOr<std::unique_ptr<QuorumNode>> node = QuorumNode::Create(options->quorum, std::move(dependencies));
    if (!node.ok()) return node.status();
    node_ = *std::move(node);
    return absl::OkStatus();
  }

  // Each field depends on the fields above it. Keep this order, because C++ destroys the last field first.
  std::unique_ptr<DataDirectory> directory_;
  std::unique_ptr<TcpListener> listener_;
  std::unique_ptr<QuorumNode> node_;
  std::unique_ptr<service::LeaderWork> leader_work_;  // null without `while_leading`
  std::shared_ptr<LogSink> log_sink_;                 // likewise
  Mutex services_mutex_;
  std::vector<std::unique_ptr<MemberService>> services_ QUORATE_GUARDED_BY(services_mutex_);
};

// Waits for a ReadBarrier, and keeps its deadline even while the apply thread is busy and can't deliver the result.
absl::Status AwaitBarrier(QuorumNode& node, Instant deadline) {
  // The node accepts only a positive, finite timeout.
  const absl::Duration timeout = std::clamp(deadline - SystemClock()->Now(), absl::Milliseconds(1), absl::Minutes(1));
  Awaited<absl::StatusOr<Offset>> applied;
  node.ReadBarrier(timeout, applied.Callback());
  if (applied.WaitFor(deadline - SystemClock()->Now())) return applied.Take().status();
  return absl::DeadlineExceededError("it isn't known to have applied all committed records");
}

// The node announces no change of its readiness, so WaitUntilReady polls.
constexpr absl::Duration kReadinessPoll = absl::Milliseconds(5);

}  // namespace

absl::Status QuorumMember::WaitUntilReady(absl::Duration timeout) {
  const Instant deadline = SystemClock()->Now() + std::max(timeout, absl::ZeroDuration());
  while (true) {
    const absl::Status applied = AwaitBarrier(*node(), deadline);
    const QuorumDescription description = node()->Describe();
    if (!description.fault.ok()) return description.fault;
    if (ReasonOf(applied) == Reason::kShuttingDown) return applied;
    if (applied.ok() && description.not_ready.empty()) return absl::OkStatus();
    if (SystemClock()->Now() >= deadline) {
      std::string cause = WhatBlocks(description.problems, Blocks::kNextStop);
      if (description.not_ready.empty()) cause = absl::StrCat(applied.message(), cause.empty() ? "" : "; ", cause);
      return MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied,
                       absl::StrCat("member ", description.self.id.value(), " isn't ready after ",
                                    absl::FormatDuration(timeout), ": ", cause));
    }
    absl::SleepFor(kReadinessPoll);
  }
}

absl::Status QuorumMember::WaitUntilInSync(absl::Duration timeout) { return node()->WaitUntilInSync(timeout); }

std::vector<HealthProblem> QuorumMember::Problems() { return node()->Describe().problems; }

absl::StatusOr<std::unique_ptr<QuorumMember>> service::OpenMember(QuorumMemberOptions options,
                                                                  const MemberNetwork& network) {
  auto member = std::make_unique<QuorumMemberImpl>();
  if (absl::Status opened = member->Open(std::move(options), network); !opened.ok()) return opened;
  return std::unique_ptr<QuorumMember>(std::move(member));
}

absl::StatusOr<std::unique_ptr<QuorumMember>> QuorumMember::OpenTcp(QuorumMemberOptions options) {
  if (options.attach != nullptr) {
    return MakeError(
        Reason::kInvalidArgument, Outcome::kNotApplied,
        "QuorumMemberOptions::attach needs a port that serves gRPC: call QuorumMember::Open, or set attach_rpc");
  }
  if (options.use_grpc) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "QuorumMemberOptions::use_grpc needs a port that serves gRPC: call QuorumMember::Open");
  }
  return service::OpenMember(std::move(options), {&TcpListener::Create, &NewTcpTransport});
}

}  // namespace quorate
