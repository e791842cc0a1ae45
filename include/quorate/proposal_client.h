// File: quorate/proposal_client.h
//
// Proposes to a quorum and reads from it, from outside: the other end of quorate/proposal_service.h.
//
//   quorate::ProposalClientOptions options;
//   options.servers = {{"", "host-1", 9093}, {"", "host-2", 9093}, {"", "host-3", 9093}};   // any that are known
//   auto client = quorate::ProposalClient::Create(std::move(options));
//   absl::StatusOr<std::string> result = (*client)->Write("+1");   // applied exactly once
//
// It finds the leader, follows its successors, and repeats a Write until the deadline. Propose repeats only what is
// known not to have been applied, unless the caller says that twice is as good as once (`idempotent`), or sets
// `exactly_once`.
//
// Two ways to the leader, with the same answers: over one stream, on which many proposals share a message; or by one
// unary call each, for where streams aren't welcome. The stream takes a fraction of the CPU.
//
// It keeps the first cluster and history that serve it, and leaves them only for a restore or a recovery. A cluster
// that was founded again gets none of its calls, so create a new client for that. Each new connection looks the
// server's name up again. While the name server is silent, the last known addresses are used.
//
// With `topic`, the servers are ClusterMembers, and each call names a key (docs/manual/sharded-state.md).
//
// Every callback runs exactly once, on a thread of the client's or - when the answer is known at once - inside the
// call. It must not block. At most `window` calls may be open; more are refused with kOverloaded. A callback's
// exception is written to standard error, and the client goes on. Thread-safe.
#ifndef QUORATE_PROPOSAL_CLIENT_H_
#define QUORATE_PROPOSAL_CLIENT_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "quorate/environment.h"
#include "quorate/quorum_node.h"
#include "quorate/security.h"
#include "quorate/tls.h"
#include "quorate/types.h"
#include "quorate/write_options.h"

namespace quorate {

enum class ProposalMode : uint8_t {
  kStream,  // one stream to the node that is asked
  kUnary,   // one call each
};

struct ProposalClientOptions {
  // List all members. While the leader is silent, the client asks the others who leads. With only one server, it learns
  // of an election when its connection breaks, after about 4 s.
  std::vector<Endpoint> servers = {};  // where the search for the leader begins, in this order
  ProposalMode mode = ProposalMode::kStream;
  // True: whoever of `servers` answers passes proposals on to the leader; hints aren't followed. For clients that can't
  // reach every node. Costs one more hop.
  bool forwarding = false;
  // Calls without an answer yet, and the bytes of their values.
  size_t window = 4096;
  size_t window_bytes = 64u << 20;
  // A call that opens a connection to a frozen member can wait this long.
  absl::Duration connect_timeout = absl::Seconds(2);
  std::string group = {};                // ProposalServiceOptions::group of those servers
  Clock* clock = nullptr;                // null: SystemClock()
  ExecutorFactory* executors = nullptr;  // null: ThreadExecutorFactory(). One, "quorate-client": deadlines, retries
  // Proposes in a client session (quorate/client_session.h), and repeats proposals whose outcome is unknown: each
  // applies at most once. The outcome stays unknown only if the deadline passes, or the session expires between two
  // attempts.
  bool exactly_once = false;
  // nullopt: plain connections. If the port has TLS and this option is unset, a call keeps trying until its timeout,
  // and its error ends with "check security.protocol".
  std::optional<TlsOptions> tls = {};
  // If set, only this cluster's servers take even the first call, whoever has their addresses. It is
  // QuorumMemberOptions::cluster_name, or a ClusterId's text. The servers need release 0.5.
  std::string cluster_name = {};
  // A topic with state machines. `servers` are then addresses in ClusterMemberOptions::members, or any instance's
  // `address`. Proposals always apply exactly once. Leave `mode`, `forwarding` and `group` as they are.
  std::string topic = {};
  // The login, with SCRAM or PLAIN. Only for a client with a topic; a QuorumMember knows its clients by `tls`.
  std::optional<SaslOptions> sasl = {};
  // Speaks gRPC instead of quorate's TCP protocol, for servers behind a proxy for gRPC. Not with a topic.
  bool use_grpc = false;
};

struct ProposeOptions {
  absl::Duration timeout = absl::Seconds(5);  // over all attempts; positive and finite
  // To be repeated even when an earlier attempt may have been applied.
  // With `forwarding`, such a proposal goes in a session, so that a late copy can't undo a later write.
  bool idempotent = false;
  // Only in this epoch (Proposal::expected_epoch).
  std::optional<Epoch> expected_epoch = std::nullopt;
  // Chooses the partition. Set it if, and only if, the client has a topic.
  std::optional<std::string> key = std::nullopt;
  // The records make the state smaller, so a full disk doesn't refuse them (Proposal::frees_space).
  bool frees_space = false;
};

struct ReadAnswer {
  Offset offset;       // everything below it is in the answer
  std::string answer;  // of the query callback of that node's host
};

class ProposalClient {
 public:
  // kInvalidArgument for options that make no sense. Connects to nobody yet. Link quorate::service.
  static absl::StatusOr<std::unique_ptr<ProposalClient>> Create(ProposalClientOptions options);
  // The same without `use_grpc`; link quorate::member.
  static absl::StatusOr<std::unique_ptr<ProposalClient>> CreateTcp(ProposalClientOptions options);
  virtual ~ProposalClient() = default;  // = Close()

  // Replicates the record exactly once, whatever `exactly_once` says, and returns what Apply left as its result. Writes
  // that overlap may be applied in any order. The forms without `done` block, and fail with kRefused inside a callback.
  // The client's session covers only the attempts within one call, and can't be carried into another process.
  absl::StatusOr<std::string> Write(std::string record, const WriteOptions& options = {});
  void Write(std::string record, const WriteOptions& options, WriteDone done);
  // Likewise for several records: in this order, and all or none.
  absl::StatusOr<WriteResults> WriteAll(std::vector<std::string> records, const WriteOptions& options = {});
  void WriteAll(std::vector<std::string> records, const WriteOptions& options, WriteAllDone done);
  // Instead of those, for a client with a topic: as ClusterMember::Write and WriteAll.
  absl::StatusOr<std::string> WriteByKey(absl::string_view key, std::string record, const WriteOptions& options = {});
  void WriteByKey(absl::string_view key, std::string record, const WriteOptions& options, WriteDone done);
  absl::StatusOr<WriteResults> WriteAllByKey(absl::string_view key, std::vector<std::string> records,
                                             const WriteOptions& options = {});
  void WriteAllByKey(absl::string_view key, std::vector<std::string> records, const WriteOptions& options,
                     WriteAllDone done);

  // New programs use Write. After an election, a proposal that may not be repeated ends with an unknown outcome once
  // the old leader has been silent for another second. With a topic, it needs the same right as WriteByKey.
  virtual void Propose(std::string record, const ProposeOptions& options,
                       absl::AnyInvocable<void(absl::StatusOr<Proposed>) &&> done) = 0;
  // Linearizable; on the node that proposals go to. An empty query is a barrier.
  virtual void Read(std::string query, absl::Duration timeout,
                    absl::AnyInvocable<void(absl::StatusOr<ReadAnswer>) &&> done) = 0;
  // Instead of Read, for a client with a topic: as ClusterMember::Query.
  virtual void ReadByKey(absl::string_view key, absl::string_view query, absl::Duration timeout,
                         absl::AnyInvocable<void(absl::StatusOr<ReadAnswer>) &&> done);
  // Likewise, as ClusterMember::QueryAllPartitions. The form without `done` blocks, as Write does.
  using PartitionReads = std::vector<absl::StatusOr<ReadAnswer>>;
  using PartitionReadsDone = absl::AnyInvocable<void(absl::StatusOr<PartitionReads>) &&>;
  absl::StatusOr<PartitionReads> ReadAllPartitions(absl::string_view query, absl::Duration timeout = absl::Seconds(5));
  virtual void ReadAllPartitions(absl::string_view query, absl::Duration timeout, PartitionReadsDone done);

  // Answers everything that is open (kShuttingDown; not applied, or unknown if it was on its way) and refuses the
  // rest. When it returned no callback runs any more. Idempotent. Not from a callback.
  virtual void Close() = 0;

  struct Counters {
    uint64_t sent = 0;          // attempts: those of one call count each
    uint64_t retries = 0;       // attempts but the first
    uint64_t redirects = 0;     // changes of whom to ask
    uint64_t connects = 0;      // streams opened
    uint64_t messages_out = 0;  // on streams
    uint64_t messages_in = 0;
  };
  [[nodiscard]] virtual Counters counters() const = 0;

 private:
  virtual void WriteRecords(std::optional<absl::string_view> key, std::vector<std::string> records,
                            const WriteOptions& options,
                            absl::AnyInvocable<void(absl::StatusOr<Proposed>) &&> done) = 0;
};

}  // namespace quorate

#endif  // QUORATE_PROPOSAL_CLIENT_H_
