// QuorumHost: a multiraft::Host with real threads and a port, and the blocking forms of its calls.
#include "quorate/quorum_host.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "base/awaited.h"
#include "base/host_handle.h"
#include "base/mutex.h"
#include "base/probes.h"
#include "base/threads.h"
#include "multiraft/host.h"
#include "multiraft/host_threads.h"
#include "multiraft/queued_log_sink.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "quorum/guarded.h"
#include "service/member/certificate_watch.h"
#include "service/member/member_security.h"
#include "service/member/port_watch.h"
#include "service/member/run_until_signalled.h"
#include "service/member/safe_start.h"
#include "transport/tcp_listener.h"

namespace quorate {
namespace multiraft {
namespace {

constexpr absl::Duration kDiskPatience = absl::Seconds(30);
constexpr absl::Duration kDrainPoll = absl::Milliseconds(2);

struct Surroundings {
  HostThreads threads;
  std::unique_ptr<TcpListener> listener;
};

// Returns what `call` reports to its callback, unless the disk takes too long.
absl::Status AwaitDisk(absl::FunctionRef<void(Done)> call, absl::Duration patience = kDiskPatience) {
  Awaited<absl::Status> written;
  call(written.Callback());
  if (written.WaitFor(patience)) return written.Take();
  return MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                   absl::StrCat("the host's disk hasn't completed a write in ", absl::FormatDuration(patience)));
}

absl::Status CheckHostOptions(const QuorumHostOptions& options, Host::Parts* parts) {
  std::vector<std::string> problems;
  const absl::StatusOr<ClusterId> cluster = ParseClusterId(options.cluster_name);
  if (!cluster.ok()) problems.push_back(absl::StrCat("cluster_name: ", cluster.status().message()));
  absl::StatusOr<std::vector<Voter>> members = ParseMembers(options.members);
  if (!members.ok()) problems.emplace_back(members.status().message());
  if (members.ok() && std::ranges::count(*members, ReplicaKey{options.id}, &Voter::key) == 0) {
    problems.push_back(absl::StrCat("members lacks this host, whose id is ", options.id.value()));
  }
  if (options.storage.path.empty()) problems.emplace_back("storage.path is not set");
  if (options.storage.clock != nullptr) problems.emplace_back("storage.clock must be unset: a host uses the system's");
  for (std::string& fault : FindLimitFaults(options)) problems.push_back(std::move(fault));
  if (!problems.empty())
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, absl::StrJoin(problems, "; "));
  parts->cluster = *cluster;
  parts->members = *std::move(members);
  return absl::OkStatus();
}

using LogQueues = std::map<const LogSink*, std::shared_ptr<QueuedLogSink>>;

// Puts each of the application's sinks behind one queue.
LogQueues QueueLogs(QuorumHostOptions* options) {
  LogQueues queues;
  for (std::shared_ptr<LogSink>* sink : {&options->log_sink, &options->storage.log_sink, &options->listener.log_sink}) {
    if (*sink == nullptr) continue;
    std::shared_ptr<QueuedLogSink>& queue = queues[sink->get()];
    if (queue == nullptr) queue = std::make_shared<QueuedLogSink>(*sink);
    *sink = queue;
  }
  return queues;
}

class ThreadedHost final : public QuorumHost {
 public:
  ThreadedHost(std::shared_ptr<Host> host, TcpListener* listener, LogQueues logs)
      : host_(std::move(host)), listener_(listener), logs_(std::move(logs)) {}

  ~ThreadedHost() override {
    StopServices();
    if (calling_ != host_.get()) {
      Close(*host_, *listener_).IgnoreError();
      return;
    }
    host_->catalog().StopWatching();
    DestroyElsewhere([host = host_, listener = listener_] { Close(*host, *listener).IgnoreError(); });
  }

  // `dialled` is the name at which other hosts reach this one, or empty if there are none.
  absl::Status StartServices(MemberService::Parts parts, const MemberService::Factory& http,
                             const std::string& dialled) {
    parts.host = this;
    absl::Status status = Keep(std::make_unique<service::PortWatch<QuorumHost>>(*listener_, this));
    const auto set_expired = [this](bool expired) { host_->SetCertificateExpired(expired); };
    if (parts.tls.has_value()) status = Keep(service::WatchCertificate(parts, dialled, set_expired));
    if (!status.ok() || http == nullptr) return status;
    return quorum::Guarded(
        "the option http failed", [&] { return Keep(http(parts)); }, Reason::kInvalidArgument);
  }

  // Before the port opens.
  absl::Status StartAdmin(MemberService::Parts parts, const MemberService::Factory& admin) {
    if (admin == nullptr) return absl::OkStatus();
    parts.host = this;
    parts.port = listener_;
    return quorum::Guarded(
        "the option admin failed", [&] { return Keep(admin(parts)); }, Reason::kInvalidArgument);
  }

  absl::Status CreateGroups(absl::Span<const ClusterId> groups, std::vector<Voter> voters,
                            uint32_t generation) override {
    return AwaitDisk([&](Done done) { host_->CreateGroups(groups, std::move(voters), generation, std::move(done)); });
  }

  absl::StatusOr<std::unique_ptr<QuorumNode>> OpenGroup(QuorumOptions options,
                                                        GroupDependencies dependencies) override {
    absl::StatusOr<std::unique_ptr<QuorumNode>> node = host_->OpenGroup(options, dependencies);
    if (ReasonOf(node.status()) != Reason::kChangePending) return node;
    if (absl::Status synced = Sync(); !synced.ok()) return synced;
    return host_->OpenGroup(std::move(options), dependencies);
  }

  absl::Status DeleteGroup(ClusterId group, uint32_t generation) override {
    return AwaitDisk([&](Done done) { host_->catalog().Delete(group, std::move(done), generation); });
  }

  [[nodiscard]] std::vector<ClusterId> Groups() const override { return host_->catalog().Groups(); }

  [[nodiscard]] std::optional<uint32_t> GenerationOf(ClusterId group) const override {
    const std::optional<Definition> replica = host_->catalog().Find(group);
    if (!replica.has_value() || replica->origin == Definition::Origin::kDeleted) return std::nullopt;
    return replica->generation;
  }

  void WatchGroups(absl::AnyInvocable<void(const GroupEvent&)> watcher) override {
    host_->catalog().Watch([host = host_.get(), watcher = std::move(watcher)](const GroupEvent& event) mutable {
      const Calling calling(host);
      if (watcher) watcher(event);
    });
  }

  void MoveGroup(ClusterId group, NodeId from, NodeId to, absl::Duration timeout, Done done) override {
    host_->MoveGroup(
        {group, from, to, timeout, [host = host_.get(), done = std::move(done)](absl::Status result) mutable {
           const Calling calling(host);
           if (done) std::exchange(done, nullptr)(std::move(result));
         }});
  }

  absl::Status Drain(absl::Duration timeout) override { return DrainFor(timeout, /*needs_successor=*/false); }
  void EndDrain() override { host_->SetDraining(false); }

  absl::Status RecoverGroup(ClusterId group, bool accept_loss) override {
    if (absl::Status synced = Sync(); !synced.ok()) return synced;
    return AwaitDisk([&](Done done) { host_->catalog().Recover(group, accept_loss, std::move(done)); });
  }

  [[nodiscard]] std::optional<QuorumDescription> DescribeGroup(ClusterId group) const override {
    const std::shared_ptr<GroupPort> port = host_->FindPort(group);
    return port == nullptr ? std::nullopt : port->Describe();
  }

  void BackUpGroup(ClusterId group, const std::string& directory, absl::Duration timeout,
                   absl::AnyInvocable<void(absl::StatusOr<BackupInfo>) &&> done) override {
    bool is_open = false;
    if (const std::shared_ptr<GroupPort> port = host_->FindPort(group)) {
      port->WithEngine([&](quorum::Engine& engine) {
        is_open = true;
        engine.Backup(directory, timeout, std::exchange(done, nullptr));
      });
    }
    if (is_open || !done) return;
    std::move(done)(MakeError(Reason::kNoLeader, Outcome::kNotApplied, "the group isn't open on this host"));
  }

  [[nodiscard]] HostDescription Describe() const override { return host_->Describe(); }
  [[nodiscard]] uint16_t port() const override { return listener_->port(); }
  [[nodiscard]] HostHealth Health() const override { return host_->survey().Health(Describe()); }
  [[nodiscard]] Metrics CollectMetrics() const override { return host_->survey().CollectMetrics(Describe()); }
  absl::Status WaitUntilInSync(absl::Duration timeout) override {
    return AwaitProbe(Blocks::kNextStop, timeout, [this](absl::Duration patience) {
      return CheckInSync([this] { return Problems(); }, [this] { return host_->roll().Call(); }, patience);
    });
  }
  void RaiseHealthProblem(const HealthProblem& problem) override { host_->problems().Raise(problem); }
  void ClearHealthProblem(absl::string_view kind) override { host_->problems().Clear(kind); }

  absl::Status Shutdown(absl::Duration deadline) override {
    if (calling_ == host_.get()) {
      return MakeError(Reason::kRefused, Outcome::kNotApplied,
                       "Shutdown was called by a callback of the host, and would wait for that to return");
    }
    host_->survey().NoteStopping();
    absl::Status status =
        deadline > absl::ZeroDuration() ? DrainFor(deadline, /*needs_successor=*/true) : absl::OkStatus();
    status.Update(Close(*host_, *listener_));
    StopServices();
    for (const auto& [sink, queue] : logs_) queue->Flush();
    return status;
  }

 private:
  // Marks the thread while it runs a callback of `host`.
  class Calling {
   public:
    explicit Calling(const Host* host) : before_(std::exchange(calling_, host)) {}
    ~Calling() { calling_ = before_; }
    Calling(const Calling&) = delete;
    Calling& operator=(const Calling&) = delete;

   private:
    const Host* const before_;
  };

  static absl::Status Close(Host& host, TcpListener& listener) {
    const absl::Status flushed = AwaitDisk([&](Done done) { host.StopGroups(std::move(done)); });
    listener.Stop(absl::ZeroDuration());
    host.Stop();
    return ReasonOf(flushed) == Reason::kShuttingDown ? absl::OkStatus() : flushed;
  }

  absl::Status Keep(absl::StatusOr<std::unique_ptr<MemberService>> service) {
    if (!service.ok() || *service == nullptr) return service.status();
    const MutexLock lock(services_mutex_);
    services_.push_back(*std::move(service));
    return absl::OkStatus();
  }

  void StopServices() {
    const MutexLock lock(services_mutex_);
    for (const std::unique_ptr<MemberService>& service : services_) service->Drain(absl::ZeroDuration());
    services_.clear();
  }

  absl::Status Sync() {
    return AwaitDisk([this](Done done) { host_->catalog().Sync(std::move(done)); });
  }

  // `needs_successor`: it is content once no other host could take over, as when all hosts stop together.
  absl::Status DrainFor(absl::Duration timeout, bool needs_successor) {
    const Instant deadline = SystemClock()->Now() + std::min(timeout, absl::Hours(24));
    host_->SetDraining(true);
    while (host_->leaders() > 0 && (!needs_successor || host_->has_successor())) {
      if (SystemClock()->Now() >= deadline) {
        return MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                         absl::StrCat("this host still leads ", host_->leaders(), " groups after ",
                                      absl::FormatDuration(timeout), "; a group needs another voter that may lead"));
      }
      absl::SleepFor(kDrainPoll);
    }
    return absl::OkStatus();
  }

  static inline thread_local const Host* calling_ = nullptr;
  const std::shared_ptr<Host> host_;
  TcpListener* const listener_;  // the host keeps it
  const LogQueues logs_;
  Mutex services_mutex_;
  std::vector<std::unique_ptr<MemberService>> services_ QUORATE_GUARDED_BY(services_mutex_);
};

// A host that chooses its peers must not take commands from everybody else.
MemberAuthorizer AuthorizerOfCommands(const QuorumHostOptions& options) {
  if (options.authorize_admin != nullptr || options.authorize_peer == nullptr) return options.authorize_admin;
  return [authorize_peer = options.authorize_peer](const MemberAccess& access) {
    return authorize_peer({.principal = std::string(access.principal)}).ok();
  };
}

absl::StatusOr<std::unique_ptr<QuorumHost>> OpenThreadedHost(QuorumHostOptions options) {
  const auto around = std::make_shared<Surroundings>();
  Host::Parts parts{.keep = around, .random = SystemRandom()};
  absl::Status status = CheckHostOptions(options, &parts);
  if (status.ok()) status = around->threads.Start(options);
  if (!status.ok()) return status;

  LogQueues logs = QueueLogs(&options);
  if (options.log_sink == nullptr) options.log_sink = NullLogSink();
  FileStorageOptions& storage = options.storage;
  if (storage.log_sink == nullptr) storage.log_sink = options.log_sink;
  if (storage.files == nullptr) storage.files = PosixFileSystem();
  storage.executors = &around->threads;
  storage.clock = SystemClock();
  TcpListenerOptions port = std::move(options.listener);
  if (port.log_sink == nullptr) port.log_sink = options.log_sink;
  if (options.tls.has_value()) port.tls = std::move(options.tls);
  status = service::SecurePort(&port, parts.members.size() > 1, options.authorize_peer != nullptr);
  if (!status.ok()) return status;
  if (options.authorize_admin != nullptr && !port.tls.has_value()) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "authorize_admin needs tls, because callers have no principal without it");
  }
  const Endpoint own = std::ranges::find(parts.members, ReplicaKey{options.id}, &Voter::key)->endpoints.front();
  service::CompleteBind(own, &port.bind);
  const std::optional<HealthProblem> misplaced = service::FindListenProblem(port.bind, options.id, parts.members);
  const std::string dialled = parts.members.size() > 1 ? own.host : "";
  const MemberService::Factory http = std::move(options.http);
  const MemberService::Parts for_services{
      .cluster_name = options.cluster_name,
      .tls = port.tls,
      .log_sink = options.log_sink,
      .executors = port.executors == nullptr ? ThreadExecutorFactory() : port.executors};
  const MemberService::Factory admin = std::move(options.admin);
  MemberService::Parts for_admin = for_services;
  for_admin.authorize = AuthorizerOfCommands(options);
  for_admin.files = storage.files;
  for_admin.directory = storage.files->AbsolutePath(storage.path).value_or(storage.path);

  absl::StatusOr<std::unique_ptr<TcpListener>> made = TcpListener::Create(std::move(port));
  if (!made.ok()) return made.status();
  around->listener = *std::move(made);
  TcpListener* const listener = around->listener.get();
  // As on a member, the application's methods count as administration.
  if (transport::MethodGuard& guard = transport::ServerOf(*listener).guard(); guard.restricts_anonymous()) {
    guard.SetWrapper([](const std::string& method, RpcHandler handler) {
      return transport::IsLibraryMethod(method) ? std::move(handler) : transport::RefuseAnonymous(std::move(handler));
    });
  }
  if (options.attach_rpc != nullptr) {
    status = quorum::Guarded(
        "attach_rpc failed", [&] { return options.attach_rpc(listener); }, Reason::kInvalidArgument);
    if (!status.ok()) return status;
  }
  parts.transport = NewTcpTransport(
      {.listener = listener, .log_sink = options.log_sink, .authorize_peer = std::move(options.authorize_peer)});
  parts.options = std::move(options);
  absl::StatusOr<std::shared_ptr<Host>> host = Host::Open(std::move(parts));
  if (!host.ok()) return host.status();
  auto threaded = std::make_unique<ThreadedHost>(*std::move(host), listener, std::move(logs));
  if (misplaced.has_value()) threaded->RaiseHealthProblem(*misplaced);
  if (absl::Status started = threaded->StartAdmin(for_admin, admin); !started.ok()) return started;
  if (absl::Status started = listener->Start(); !started.ok()) return started;
  if (absl::Status started = threaded->StartServices(for_services, http, dialled); !started.ok()) return started;
  return std::unique_ptr<QuorumHost>(std::move(threaded));
}

}  // namespace

std::vector<std::string> FindLimitFaults(const QuorumHostOptions& options) {
  std::vector<std::string> problems;
  if (options.apply_threads < 1 || options.apply_threads > 256) {
    problems.push_back(absl::StrCat("apply_threads is ", options.apply_threads, ", allowed are 1 to 256"));
  }
  if (options.receive_threads < 1 || options.receive_threads > 64) {
    problems.push_back(absl::StrCat("receive_threads is ", options.receive_threads, ", allowed are 1 to 64"));
  }
  if (options.memory_bytes < (16u << 20) || uint64_t{options.memory_bytes} > (uint64_t{1} << 40)) {
    problems.push_back(absl::StrCat("memory_bytes is ", options.memory_bytes, ", allowed are 16 MiB to 1 TiB"));
  }
  if (options.snapshots_max < 1 || options.snapshots_max > 256) {
    problems.push_back(absl::StrCat("snapshots_max is ", options.snapshots_max, ", allowed are 1 to 256"));
  }
  if (const uint64_t rate = options.snapshot_bytes_per_second;
      rate != 0 && (rate < (32u << 10) || rate > (uint64_t{1} << 40))) {
    problems.push_back(absl::StrCat("snapshot_bytes_per_second is ", rate, ", allowed are 0, and 32 KiB to 1 TiB"));
  }
  if (options.host_timeout < absl::Milliseconds(50) || options.host_timeout > absl::Hours(1)) {
    problems.push_back(
        absl::StrCat("host_timeout is ", absl::FormatDuration(options.host_timeout), ", allowed are 50ms to 1h"));
  }
  return problems;
}

}  // namespace multiraft

absl::Status QuorumHost::WaitUntilReady(absl::Duration timeout) {
  return AwaitProbe(Blocks::kReadiness, timeout, [this](absl::Duration /*patience*/) { return Problems(); });
}

absl::Status QuorumHost::RunUntilSignalled(absl::Duration shutdown_deadline) {
  // Describe walks over all groups, so an idle host does that less often than it looks for a signal.
  Instant look_at;
  service::AwaitStopSignal([&] {
    if (SystemClock()->Now() < look_at) return false;
    look_at = SystemClock()->Now() + absl::Seconds(1);
    return HasEnded(Describe().problems);
  });
  absl::Status fault = Describe().fault;
  Shutdown(shutdown_deadline).IgnoreError();  // a group may have nobody to hand over to
  return fault;
}

absl::StatusOr<std::unique_ptr<QuorumHost>> QuorumHost::Open(QuorumHostOptions options) {
  try {
    return multiraft::OpenThreadedHost(std::move(options));
  } catch (const std::system_error& error) {
    return NoThreadError(error);
  }
}

}  // namespace quorate
