// Implements TestQuorum: a quorum of members inside a test's process.
#include "quorate/test_quorum.h"

#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/mutex.h"
#include "base/test_files.h"
#include "net/sockets.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "quorum/state/snapshots/checkpoint_stream.h"
#include "service/client/call_errors.h"
#include "service/test_quorum/isolating_transport.h"
#include "service/test_quorum/test_quorum_impl.h"

namespace quorate {
namespace {

constexpr int kTestMembersMax = 15;
constexpr absl::Duration kTestQuorumPoll = absl::Milliseconds(5);
// One check of a wait lasts at most this long, because Kill from another thread waits for it.
constexpr absl::Duration kTestQuorumCheck = absl::Milliseconds(500);

absl::Status BadTestMember(int id, absl::string_view why) {
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, absl::StrCat("member ", id, " ", why));
}

// A free loopback port, held by a socket that never listens. The kernel then gives the port to no other search for a
// free one, and to no outgoing connection. The member can still listen on it, because both sockets have SO_REUSEADDR.
class ReservedPort {
 public:
  ReservedPort() = default;
  ReservedPort(const ReservedPort&) = delete;
  ReservedPort& operator=(const ReservedPort&) = delete;
  ~ReservedPort() {
    if (socket_ >= 0) ::close(socket_);
  }

  absl::StatusOr<Endpoint> Reserve() {
    Endpoint address{"CONTROLLER", "127.0.0.1", 0};
    // macOS and FreeBSD let the member bind the port only if its address differs from this one. Nothing listens here.
    const absl::StatusOr<int> bound = net::Bind({address.listener, "0.0.0.0", 0});
    if (!bound.ok()) return bound.status();
    socket_ = *bound;
    const int on = 1;
    ::setsockopt(socket_, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    const absl::StatusOr<uint16_t> port = net::LocalPort(socket_);
    if (!port.ok()) return port.status();
    address.port = *port;
    return address;
  }

 private:
  int socket_ = -1;
};

// One start of a member. The member is the last field, so that it ends before all that it uses.
struct TestIncarnation {
  std::atomic<bool> isolated = false;
  std::shared_ptr<void> configured;
  TcpListener* listener = nullptr;  // the member's; null without a port
  std::unique_ptr<QuorumMember> member;
};

// Routes the member's messages through an IsolatingTransport, also if the application brings its own transport.
service::NetworkWrapper MakeIsolatable(TestIncarnation* run, QuorumMemberOptions* options) {
  if (options->make_transport != nullptr) {
    options->make_transport = [run, make = std::move(options->make_transport)](
                                  const MemberTransportOptions& wanted) -> absl::StatusOr<std::unique_ptr<Transport>> {
      absl::StatusOr<std::unique_ptr<Transport>> made = make(wanted);
      if (!made.ok() || *made == nullptr) return made;
      return std::make_unique<service::IsolatingTransport>(*std::move(made), &run->isolated);
    };
  }
  return [run](service::MemberNetwork network) {
    network.listen = [run, listen = std::move(network.listen)](TcpListenerOptions wanted) {
      absl::StatusOr<std::unique_ptr<TcpListener>> listener = listen(std::move(wanted));
      if (listener.ok()) run->listener = listener->get();
      return listener;
    };
    network.make_transport = [run, make = std::move(network.make_transport)](TcpTransportOptions wanted) {
      return std::make_unique<service::IsolatingTransport>(make(std::move(wanted)), &run->isolated);
    };
    return network;
  };
}

absl::StatusOr<std::unique_ptr<QuorumMember>> OpenTcpTestMember(QuorumMemberOptions options,
                                                                const service::NetworkWrapper& wrap) {
  if (options.attach != nullptr || options.use_grpc) {
    return BadTestMember(options.id.value(), "needs gRPC for attach or use_grpc: call TestQuorum::CreateWithGrpc");
  }
  return service::OpenMember(std::move(options), wrap({&TcpListener::Create, &NewTcpTransport}));
}

class TestQuorumImpl final : public TestQuorum {
 public:
  TestQuorumImpl(int members, Configure configure, absl::Duration timeout, service::MemberOpener open)
      : size_(members),
        configure_(std::move(configure)),
        timeout_(timeout),
        open_(open),
        seats_(static_cast<size_t>(members)) {}

  ~TestQuorumImpl() override {
    // Isolate all members first, so that none is elected because the others leave.
    for (int id = 1; id <= size_; ++id) Isolate(id).IgnoreError();
    for (int id = 1; id <= size_; ++id) Kill(id);
    quorum::RemoveTree(&files_, directory_).IgnoreError();
  }

  absl::Status StartAll() {
    for (Seat& seat : seats_) {
      const absl::StatusOr<Endpoint> address = seat.port.Reserve();
      if (!address.ok()) return address.status();
      servers_.push_back(*address);
      absl::StrAppend(&members_, members_.empty() ? "" : ",", servers_.size(), "@", address->Address());
    }
    for (int id = 1; id <= size_; ++id) {
      const MutexLock changing(changes_);
      if (absl::Status launched = Launch(id); !launched.ok()) return launched;
    }
    // The first fault may come at once, so every member must be able to vote for another.
    const absl::Status ready = WaitUntilInSync();
    return ready.ok() ? member(1)->WaitUntilInSync(timeout_) : ready;
  }

  [[nodiscard]] QuorumMember* member(int id) override {
    const MutexLock lock(runs_);
    return RunOf(id) == nullptr ? nullptr : RunOf(id)->member.get();
  }
  [[nodiscard]] std::vector<Endpoint> servers() const override { return servers_; }

  absl::StatusOr<int> leader() override {
    int found = 0;
    const absl::Status status = Await([&] {
      for (const int id : Reachable()) {
        const auto leads = [&] { return member(id)->node()->Describe().role == ReplicaRole::kLeader; };
        // A deposed leader may not know it yet. It does once it has served a read.
        if (!leads() || !member(id)->WaitUntilReady(kTestQuorumCheck).ok() || !leads()) continue;
        found = id;
        return absl::OkStatus();
      }
      return absl::UnavailableError("no reachable member leads");
    });
    if (!status.ok()) return status;
    return found;
  }

  void Kill(int id) override {
    const MutexLock changing(changes_);
    Crash(id);
  }

  absl::Status Stop(int id) override {
    if (!IsMember(id)) return BadTestMember(id, "doesn't exist");
    const MutexLock changing(changes_);
    const std::unique_ptr<TestIncarnation> run = Take(id);
    return run == nullptr ? absl::OkStatus() : run->member->Shutdown(timeout_);
  }

  absl::Status WipeDisk(int id) override {
    if (!IsMember(id)) return BadTestMember(id, "doesn't exist");
    const MutexLock changing(changes_);
    int kept = 0;
    for (int other = 1; other <= size_; ++other) kept += other != id && HasData(other) ? 1 : 0;
    if (size_ > 1 && 2 * kept <= size_) {
      return MakeError(Reason::kRefused, Outcome::kNotApplied,
                       absl::StrCat("without member ", id, "'s disk the quorum would never have a majority again"));
    }
    Crash(id);
    SeatOf(id).is_wiped = size_ > 1;
    return quorum::RemoveTree(&files_, FolderOf(id));
  }

  absl::Status Start(int id) override {
    if (!IsMember(id)) return BadTestMember(id, "doesn't exist");
    {
      const MutexLock changing(changes_);
      if (member(id) != nullptr) return BadTestMember(id, "is already running");
      if (absl::Status launched = Launch(id); !launched.ok()) return launched;
      int voters = 0;
      for (const int running : Reachable()) voters += HasData(running) ? 1 : 0;
      if (2 * voters <= size_) return absl::OkStatus();
    }
    return WaitUntilInSync();
  }

  absl::Status Isolate(int id) override { return SetIsolated(id, true); }
  absl::Status Reconnect(int id) override { return SetIsolated(id, false); }

  absl::Status WaitUntilInSync() override {
    return Await([this]() QUORATE_REQUIRES(changes_) {
      const std::vector<int> reachable = Reachable();
      if (reachable.empty()) return absl::UnavailableError("all members are down or isolated");
      for (const int id : reachable) {
        if (absl::Status ready = member(id)->WaitUntilReady(kTestQuorumCheck); !ready.ok()) return ready;
        SeatOf(id).is_wiped = false;  // HasData can't see this once the member has lost its leader
      }
      return absl::OkStatus();
    });
  }

 private:
  struct Seat {
    ReservedPort port;
    std::unique_ptr<TestIncarnation> run;  // null while the member is down; guarded by runs_
    std::weak_ptr<void> last_configured;   // guarded by changes_
    bool is_wiped = false;                 // likewise; true until the member votes again
  };

  void* ConfiguredObject(int id) override {
    const MutexLock lock(runs_);
    return RunOf(id) == nullptr ? nullptr : RunOf(id)->configured.get();
  }

  [[nodiscard]] bool IsMember(int id) const { return id >= 1 && id <= size_; }
  Seat& SeatOf(int id) { return seats_[static_cast<size_t>(id - 1)]; }
  [[nodiscard]] std::string FolderOf(int id) const { return absl::StrCat(directory_, "/", id); }
  TestIncarnation* RunOf(int id) QUORATE_REQUIRES(runs_) { return IsMember(id) ? SeatOf(id).run.get() : nullptr; }

  std::vector<int> Reachable() {
    const MutexLock lock(runs_);
    std::vector<int> reachable;
    for (int id = 1; id <= size_; ++id) {
      if (RunOf(id) != nullptr && !RunOf(id)->isolated) reachable.push_back(id);
    }
    return reachable;
  }

  bool HasData(int id) QUORATE_REQUIRES(changes_) {
    bool& is_wiped = SeatOf(id).is_wiped;
    if (is_wiped && member(id) != nullptr) is_wiped = !member(id)->node()->Describe().not_ready.empty();
    return !is_wiped;
  }

  absl::Status SetIsolated(int id, bool isolated) {
    const MutexLock lock(runs_);
    if (RunOf(id) == nullptr) return BadTestMember(id, IsMember(id) ? "is down" : "doesn't exist");
    RunOf(id)->isolated = isolated;
    return absl::OkStatus();
  }

  absl::Status Launch(int id) QUORATE_REQUIRES(changes_) {
    if (absl::Status made = files_.CreateDirectories(FolderOf(id)); !made.ok()) return made;
    auto run = std::make_unique<TestIncarnation>();
    QuorumMemberOptions options;
    options.cluster_name = "test-quorum";
    options.members = members_;
    options.id = NodeId(id);
    options.storage.path = FolderOf(id);
    options.storage.files = &files_;
    const auto configure = [&] { run->configured = configure_(id, options); };
    if (absl::Status ran = service::RunCaught("TestQuorum::Configure", configure); !ran.ok()) return ran;
    if (options.id != NodeId(id) || options.members != members_) return BadTestMember(id, "must keep id and members");
    if (!absl::StartsWith(options.storage.path + "/", FolderOf(id) + "/")) {
      return BadTestMember(id, absl::StrCat("must keep storage.path within ", FolderOf(id)));
    }
    const auto has_had_it = [&](const Seat& seat) { return run->configured == seat.last_configured.lock(); };
    if (run->configured != nullptr && std::ranges::any_of(seats_, has_had_it)) {
      return BadTestMember(id, "would apply its log twice: Configure must make a new state machine for each start");
    }
    const service::NetworkWrapper wrap = MakeIsolatable(run.get(), &options);
    absl::StatusOr<std::unique_ptr<QuorumMember>> opened = open_(std::move(options), wrap);
    if (!opened.ok()) return opened.status();
    run->member = *std::move(opened);
    SeatOf(id).last_configured = run->configured;
    const MutexLock lock(runs_);
    SeatOf(id).run = std::move(run);
    return absl::OkStatus();
  }

  std::unique_ptr<TestIncarnation> Take(int id) QUORATE_REQUIRES(changes_) {
    if (!IsMember(id)) return nullptr;
    // This is the last chance to see that a wiped member has caught up, because it may now lose its leader.
    for (int each = 1; each <= size_; ++each) HasData(each);
    const MutexLock lock(runs_);
    return std::move(SeatOf(id).run);
  }

  void Crash(int id) QUORATE_REQUIRES(changes_) {
    const std::unique_ptr<TestIncarnation> run = Take(id);
    if (run == nullptr) return;
    // A leader that is destroyed resigns, which the others must not hear. They conclude that a peer is dead if its port
    // is closed when its connections break.
    run->isolated = true;
    if (run->listener != nullptr) run->listener->Stop(absl::ZeroDuration());
  }

  // Repeats `check` until it succeeds. No member starts or ends during a check.
  absl::Status Await(absl::FunctionRef<absl::Status()> check) {
    const Instant deadline = SystemClock()->Now() + timeout_;
    while (true) {
      RelockableLock changing(changes_);
      absl::Status status = check();
      changing.Unlock();
      if (status.ok()) return status;
      if (SystemClock()->Now() >= deadline) {
        return MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                         absl::StrCat("waited ", absl::FormatDuration(timeout_), ", and ", status.message()));
      }
      absl::SleepFor(kTestQuorumPoll);
    }
  }

  const int size_;
  const Configure configure_;
  const absl::Duration timeout_;
  const service::MemberOpener open_;
  const std::string directory_ = NewTestDirectoryName();
  UnsyncedFiles files_{PosixFileSystem()};
  std::vector<Endpoint> servers_;
  std::string members_;
  Mutex changes_;  // held while a member starts or ends, so its holder may use the running members
  Mutex runs_;     // held only briefly, and after changes_
  std::vector<Seat> seats_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<TestQuorum>> service::CreateTestQuorum(int members, TestQuorum::Configure configure,
                                                                      TestQuorumOptions options, MemberOpener open) {
  if (members < 1 || members > kTestMembersMax || configure == nullptr) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("a test quorum needs 1 to ", kTestMembersMax, " members, and a Configure function"));
  }
  const absl::Duration timeout = std::min(options.start_timeout, absl::Hours(24));  // every wait is finite
  auto created = std::make_unique<TestQuorumImpl>(members, std::move(configure), timeout, open);
  if (absl::Status started = created->StartAll(); !started.ok()) return started;
  return std::unique_ptr<TestQuorum>(std::move(created));
}

absl::StatusOr<std::unique_ptr<TestQuorum>> TestQuorum::Create(int members, Configure configure,
                                                               TestQuorumOptions options) {
  return service::CreateTestQuorum(members, std::move(configure), options, &OpenTcpTestMember);
}

}  // namespace quorate
