// File: quorate/quorum_member.h
//
// One call opens a QuorumNode for production, together with its data directory and its listening port.
//
//   quorate::QuorumMemberOptions options;
//   options.cluster_name = "counter";                                // the same on all members
//   options.members = "1@host-1:9093,2@host-2:9093,3@host-3:9093";   // the same on all members
//   options.id = quorate::NodeId(1);
//   options.storage.path = "/var/lib/counter";
//   options.state_machine = &counter;
//   auto member = quorate::QuorumMember::Open(std::move(options));   // also starts the member
//   (*member)->WaitUntilReady(absl::Seconds(30));
//   (*member)->Write("+1");                                          // on any member
//   (*member)->RunUntilSignalled();
//
// Pass the same options at every start. The member finds out whether it founds the quorum, restarts, or replaces a lost
// disk. In the rarer cases, a member
// * whose earlier directory has come back, after it has run on another, votes with the earlier one again;
// * that was removed from the voters observes, and isn't ready until it is added again;
// * that is empty, and neither a voter nor in the leader's `members`, observes until the leader has the same list;
// * that is empty, as most others are, while one member has data, waits until the quorum is recovered.
//
// Further options add remote clients, probes and security (quorate/member_service.h).
//
// Link against the CMake target quorate::service. If you call only OpenTcp, the target quorate::member is enough.
// QuorumMember is thread-safe.
#ifndef QUORATE_QUORUM_MEMBER_H_
#define QUORATE_QUORUM_MEMBER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "quorate/backup.h"
#include "quorate/leader_context.h"
#include "quorate/log_sink.h"
#include "quorate/member_service.h"
#include "quorate/quorum_node.h"
#include "quorate/read_result.h"
#include "quorate/storage_adapters.h"
#include "quorate/tls.h"
#include "quorate/transport_adapters.h"
#include "quorate/write_options.h"

namespace quorate {

// Every member needs five options: `cluster_name`, `members`, `id`, `storage.path`, and `state_machine` or
// `disk_state_machine`. The others may keep their defaults. New fields come last, so that initialisers stay valid.
struct QuorumMemberOptions {
  FileStorageOptions storage = {};
  // For applications that don't set `members`. If the directory is unformatted, Open formats it with this identity, or
  // fails with kNotFormatted if the field is unset. A member that returns empty votes only after it has caught up, even
  // under its old directory id. But a member whose initial voters are only itself founds a second quorum on an empty
  // disk. So list all voters on every member, and draw each directory's id with NewDirectoryId. New programs use
  // `cluster_name`, `members` and `id` instead, which start safely on an empty disk.
  std::optional<DirectoryIdentity> format_if_empty = {};
  GrpcListenerOptions listener = {};
  // Open fills in cluster_id and self from the directory. It also fills in initial_voters if you leave that list empty.
  QuorumOptions quorum = {};
  StateMachine* state_machine = nullptr;  // must outlive the member
  // Open calls this function before the port opens, so that the application can add services to the port. Examples are
  // a ProposalService, a QuorumAdmin and the application's own RPC methods. Stop everything that uses the node before
  // you stop the member.
  // For a ProposalService or a QuorumAdmin, new programs set the options `clients` and `admin` instead.
  std::function<absl::Status(QuorumNode* node, GrpcListener* listener)> attach = {};
  absl::AnyInvocable<void(absl::Status)> on_fault = {};  // QuorumDependencies::on_fault
  std::shared_ptr<LogSink> log_sink = {};                // used by every component whose options set no log sink
  // Like `attach`, but can add only RPC methods. With OpenTcp, use this callback instead of `attach`.
  std::function<absl::Status(QuorumNode* node, RpcServer* server)> attach_rpc = {};
  // TLS for the port and for connections to other members. Joining and administering then need a certificate that the
  // trust store accepts, so name one. See TlsClientAuth for other clients.
  std::optional<TlsOptions> tls = {};
  PeerAuthorizer authorize_peer = {};  // if null, every peer that `tls` admits is allowed

  // The safe start: set all three of the following fields, and leave `format_if_empty` and `quorum.initial_voters`
  // unset. Open then formats an empty directory, and refuses one of another cluster (kWrongCluster) or member
  // (kWrongReplica). A new quorum begins only once all its members run.
  //
  // Any text (quorate/cluster_name.h). For a directory that was formatted with a ClusterId, pass that id's ToString().
  std::string cluster_name = {};
  // The voters, as ParseMembers reads them. The member listens at its own address in this list. A host or a port
  // in `listener.bind` overrides that part of the address; "0.0.0.0" means all IPv4 addresses, and "::" all of IPv6.
  std::string members = {};
  // This member. It must be in `members`, unless it is an observer (`quorum.may_vote` is false).
  NodeId id = kNoNode;

  // If Open fails after it has created the node, it calls this function before it destroys the node. Destroy here what
  // `attach` has created, because a ProposalService must not outlive its node.
  std::function<void()> undo_attach = {};

  DiskStateMachine* disk_state_machine = nullptr;  // instead of `state_machine`; must outlive the member
  // QuorumDependencies::checkpoint_directory. Empty: the folder "checkpoints" in `storage.path`.
  std::string checkpoint_directory = {};
  // Makes the threads of the node, and of `storage` and `listener` unless they name a factory. Null: one thread per
  // executor. It must outlive the member. See GrpcListenerOptions::executors for the tasks that block.
  ExecutorFactory* executors = nullptr;

  // If set, these two replace the fields of the same name in `quorum`.
  std::function<absl::Status(absl::string_view record)> validate = {};
  std::function<absl::StatusOr<std::string>()> digest = {};

  // Decides on peers, remote clients and admin commands. It needs `tls`. Null: a caller with a certificate may do
  // everything.
  MemberAuthorizer authorize = {};
  std::optional<RemoteClients> clients = {};  // serves ProposalClient on the port, and with Open also proposals.proto
  MemberService::Factory admin = {};          // AdminCommands()
  MemberService::Factory http = {};           // StatusServer(":8080")

  // The application's own log store, for the safe start. `storage.path` keeps the identity, the votes and the
  // snapshots. If `is_new`, create an empty store for `owner` unless one exists. Otherwise never create one, because a
  // lost log must not look like an empty one. The store must report its owner().
  // The data directory remembers the kind of log store that it began with, and refuses another. A member that has lost
  // its database or its snapshots waits for a peer's snapshot, even if the store has no LogStore::repair.
  std::function<absl::StatusOr<std::unique_ptr<LogStore>>(const StoreOwner& owner, bool is_new)> make_log_store = {};
  // The application's own transport between the members. The port then opens only for `clients`, `admin` or `attach`.
  // If the transport uses the address in `members`, name another port for those in `listener.bind`, and set
  // `clients.leader_endpoint`.
  std::function<absl::StatusOr<std::unique_ptr<Transport>>(const MemberTransportOptions&)> make_transport = {};

  // The operation on which `authorize` decides before a method of `attach` or `attach_rpc` runs, by the method's name.
  // One that isn't listed counts as kAdminister. Open fails if a listed method isn't added.
  std::map<std::string, MemberAccess::Operation> rpc_operations = {};

  // Work that only the leader does (quorate/leader_context.h). It runs on a thread of its own, once for each epoch in
  // which this member leads, perhaps before Open returns. Two runs never overlap. It should return soon after its
  // context has ended, because Shutdown and the next run wait for it.
  //
  // Use the context for writes and reads, because your own pointer to the member may not be set yet. If the function
  // throws, or still runs 10 s after its context has ended, the member reports leader_work_failed or leader_work_hangs,
  // and hands the leadership over after a second. That wait grows with each recurrence, up to ten minutes.
  //
  // The thread has the signal mask of the one that called Open, and a child process inherits it. If you block SIGTERM
  // before Open, as for sigwait, unblock it in the child with posix_spawnattr_setsigmask.
  //
  // The function may destroy the member, and then goes on in the background with a context that has ended. A callback
  // that destroys the member waits up to 10 s for the function.
  std::function<void(LeaderContext& leader)> while_leading = {};

  // Calls the other members over gRPC instead of quorate's TCP protocol, for members behind a proxy for gRPC. The port
  // serves both protocols either way, so the members can switch one at a time.
  bool use_grpc = false;
};

// Parses a list such as "1@host-1:9093, 2@[fd00::2]:9093", whose entries are separated by commas or white space.
// Returns the voters in the order of their ids, each with one endpoint and without a directory id. Fails with
// kInvalidArgument if the list is empty or malformed, or repeats an id or an address.
absl::StatusOr<std::vector<Voter>> ParseMembers(absl::string_view text);

namespace internal {
// Takes whatever a WriteDone takes. With a WriteDone in its place, clang 14 fails on Write(record, {.timeout = t}),
// inside Abseil's constructor for the overload that isn't meant.
struct WriteCallback {
  WriteCallback() = default;
  template <typename F, typename = std::enable_if_t<std::is_convertible_v<F, WriteDone>>>
  WriteCallback(F callback) : done(std::move(callback)) {}  // NOLINT(google-explicit-constructor)

  WriteDone done;
};
}  // namespace internal

class QuorumMember {
 public:
  // Blocks while the log is recovered. If a step fails, Open closes everything that it has opened, and returns that
  // step's error.
  // It fails with kInUse if another process has the directory or the port, and with kUnreachable if the host name to
  // listen at doesn't resolve yet, or leads to another machine. That is common while a container starts, so call Open
  // again after a pause.
  static absl::StatusOr<std::unique_ptr<QuorumMember>> Open(QuorumMemberOptions options);
  // Like Open, but without gRPC: it refuses `attach` and `use_grpc`, and its port serves no member or client that
  // speaks gRPC.
  static absl::StatusOr<std::unique_ptr<QuorumMember>> OpenTcp(QuorumMemberOptions options);
  virtual ~QuorumMember() = default;  // calls Shutdown with a deadline of zero

  [[nodiscard]] virtual QuorumNode* node() = 0;
  [[nodiscard]] virtual uint16_t port() const = 0;  // the bound port; 0 without one
  // Blocks until QuorumDescription::not_ready is empty, and the state machine has applied everything that was committed
  // before the call. Fails with kDeadlineExceeded and what the member still waits for, or earlier if the node halts or
  // shuts down. Don't call it from a callback of the node.
  absl::Status WaitUntilReady(absl::Duration timeout);
  // Likewise, until any one member may stop or lose its disk: every wanted voter answers, has loaded and applied the
  // state, and has a sound disk. Wait for this, on any member, before you restart or replace the next one. A timeout of
  // zero checks once, as /health/in-sync does, and gives the others two seconds to answer.
  absl::Status WaitUntilInSync(absl::Duration timeout);
  // All that is wrong with this member, worst first (docs/manual/problems.md).
  [[nodiscard]] std::vector<HealthProblem> Problems();
  // Calls QuorumNode::Backup, and blocks for its result. Don't call it from a callback of the node.
  absl::StatusOr<BackupInfo> Backup(const std::string& directory, absl::Duration timeout = absl::Hours(1));
  // Ends the leader's context and waits for `while_leading`. Then it calls QuorumNode::Shutdown, stops the services and
  // closes the port. It is refused (kRefused) inside `while_leading`. The destructor releases the directory.
  // The wait for `while_leading` delays the hand-over by at most half of `deadline`.
  virtual absl::Status Shutdown(absl::Duration deadline) = 0;
  // Blocks until the process gets SIGTERM or SIGINT, or the node halts or is shut down, and then calls Shutdown.
  // Returns the cause of a halt, so that the process can exit and be restarted. It replaces the handlers of the two
  // signals only while it waits. Don't call it from a callback of the node.
  absl::Status RunUntilSignalled(absl::Duration shutdown_deadline = absl::Seconds(5));

  // ---- On any member, through elections (docs/manual/writing-and-reading.md). The forms without `done` block, and
  // fail with kRefused inside a callback of the node or its state machine.

  // Replicates the record exactly once, and returns what Apply left as its result, once it is applied here. After an
  // error, OutcomeOf says whether the record may still take effect.
  //
  // The result comes from the leader's Apply, also at a follower, where the write takes one more round trip. Concurrent
  // writes share proposals, but each keeps its own deadline, result and refusal. The call also waits while the member
  // repairs its files after a start. While this member's Apply hangs, `done` can be up to QuorumTimeouts::apply_stall
  // late. These errors have a particular meaning here:
  // * kOverloaded: this member already holds 65,536 writes, or QuorumOptions::pending_bytes_max. If the leader is
  //   overloaded, the call is repeated, and ends with kDeadlineExceeded.
  // * kSessionExpired: the quorum forgot the write's session between two attempts. The first may have been applied.
  // * kTooLarge with an unknown outcome: the write was applied, but its result is lost (limits::kSessionResultBytesMax
  //   and kSessionResultsBytesMax).
  absl::StatusOr<std::string> Write(std::string record, const WriteOptions& options = {});
  void Write(std::string record, const WriteOptions& options, WriteDone done);
  // The same with only a timeout.
  absl::StatusOr<std::string> Write(std::string record, absl::Duration timeout);
  void Write(std::string record, internal::WriteCallback done, absl::Duration timeout = absl::Seconds(5));
  // Likewise for several records: in this order, and all or none.
  absl::StatusOr<WriteResults> WriteAll(std::vector<std::string> records, const WriteOptions& options = {});
  void WriteAll(std::vector<std::string> records, const WriteOptions& options, WriteAllDone done);

  // Opens a session for a client of the application's own protocol, to be used in WriteOptions::id. These sessions
  // count toward QuorumOptions::sessions_max. After an error, call it again.
  // Each member and each ProposalClient also uses one session, and opens another after a restart.
  absl::StatusOr<SessionId> OpenSession(absl::Duration timeout = absl::Seconds(5));
  void OpenSession(absl::Duration timeout, absl::AnyInvocable<void(absl::StatusOr<SessionId>) &&> done);

  // Runs `read` on the apply thread, once the state has every write that had completed anywhere before this call. An
  // exception of `read` becomes the call's error, with kRefused. A read costs one round trip at the leader, and two at
  // a follower. The blocking form keeps its timeout while Apply hangs, unless `read` has begun.
  template <typename F>
  ReadResult<F> Read(F read, absl::Duration timeout = absl::Seconds(5)) {
    return node()->Read(std::move(read), timeout);
  }
  template <typename F>
  void Read(F read, absl::AnyInvocable<void(ReadResult<F>) &&> done, absl::Duration timeout = absl::Seconds(5)) {
    node()->Read(std::move(read), std::move(done), timeout);
  }

  // QuorumNode::SetVoters, for a list as ParseMembers reads it. Start the new members first, with a list that also has
  // a present member: empty members that know only each other found a second quorum.
  absl::Status SetMembers(absl::string_view members, VoterChangeOptions options = {});
  // See QuorumNode::CompareReplicas.
  absl::StatusOr<ReplicaComparison> CompareReplicas(absl::Duration timeout = absl::Seconds(30));
};

}  // namespace quorate

#endif  // QUORATE_QUORUM_MEMBER_H_
