// Serves the quorum's admin requests (requests.h) for a standalone QuorumNode, which is a Raft replica without a
// controller or broker. This file uses the same table of request types (request_table.h) as a full Node does. The same
// admin clients therefore work with both kinds of node.
#include "quorate/quorum_admin.h"

#include <algorithm>
#include <mutex>
#include <optional>
#include <string>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/caught.h"
#include "base/succession.h"
#include "base/threads.h"
#include "cluster/requests/methods.h"
#include "cluster/requests/request_table.h"
#include "cluster/requests/requests.h"
#include "cluster/requests/stamp.h"
#include "quorate/kafka_errors.h"
#include "quorate/system.h"
#include "quorate/transport_adapters.h"

namespace quorate {
namespace {

using requests::AddControllerRequest;
using requests::AnyRequest;
using requests::AnyResponse;
using requests::DescribeQuorumRequest;
using requests::Nothing;
using requests::RemoveControllerRequest;
using requests::Row;
using requests::TransferLeadershipRequest;

constexpr absl::Duration kLeaderCheckInterval = absl::Milliseconds(50);

absl::Status Stopped() { return MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "this member is stopping"); }

// Shortens the caller's timeout a little, so that the response has time to reach the caller before its deadline.
absl::Duration BeforeTheDeadline(absl::Duration timeout) {
  return timeout - std::min(timeout / 10, absl::Milliseconds(200));
}

class Core {
 public:
  explicit Core(QuorumAdminOptions options)
      : node_(options.node),
        leader_endpoint_(std::move(options.leader_endpoint)),
        authorize_(std::move(options.authorize)),
        rpc_(std::move(options.rpc)) {}

  void Serve(const Row& row, RpcRequest call, RpcReply reply) {
    if (absl::Status refusal = Authorize(call); !refusal.ok()) return std::move(reply)(refusal);
    std::optional<QuorumDescription> now;
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      if (node_ != nullptr) now = node_->Describe();
    }
    if (!now.has_value()) return std::move(reply)(Stopped());
    // A member repeats no change, so it abandons no attempts, and the checker needs no memory.
    absl::string_view payload = call.payload;
    const absl::Status addressed =
        requests::StampChecker(now->cluster_id, now->self.id).Take(&payload, call.principal, now->epoch);
    if (!addressed.ok()) return std::move(reply)(addressed);
    bool forwarded = false;
    absl::StatusOr<AnyRequest> request = row.codec->Decode(payload, &forwarded);
    if (!request.ok()) return std::move(reply)(request.status());
    if (absl::Status bad = row.Check(request->get()); !bad.ok()) return std::move(reply)(bad);
    if (now->role != ReplicaRole::kLeader) return PassOn(row, *now, forwarded, std::move(call), std::move(reply));
    if (row.tag == requests::TagOf<DescribeQuorumRequest>()) {
      return std::move(reply)(row.codec->EncodeResponse(&*now, request->get()));
    }
    Change(row, *request, BeforeTheDeadline(call.timeout), std::move(reply));
  }

  void Stop() {
    const std::lock_guard<std::mutex> one_at_a_time(stopping_);
    std::unique_ptr<RpcClient> rpc;      // destroyed after unlocking, because its destructor waits for pending RPCs
    std::unique_ptr<Executor> executor;  // likewise, for a running task
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      node_ = nullptr;
      rpc = std::move(rpc_);
      executor = std::move(executor_);
    }
  }

 private:
  // A request that waits at the leader.
  struct PassedOn {
    const Row* row = nullptr;
    RpcRequest call;  // as it came
    Instant deadline;
    NodeId leader = kNoNode;
    std::shared_ptr<RacedCallback<std::string>> reply;
    std::optional<Instant> replaced_at = {};
  };

  absl::Status Authorize(const RpcRequest& call) {
    if (authorize_ == nullptr) return absl::OkStatus();
    const std::lock_guard<std::mutex> lock(mutex_);  // so that `authorize_` doesn't run after Stop
    if (node_ == nullptr) return Stopped();
    if (CaughtSilently([&] { return authorize_(call); })) return absl::OkStatus();
    return MakeKafkaError(kafka_errors::kClusterAuthorizationFailed,
                          absl::StrCat("the caller may not use ", call.method));
  }

  void Change(const Row& row, const AnyRequest& request, absl::Duration timeout, RpcReply reply) {
    auto done = [&row, request, reply = std::move(reply)](absl::Status status) mutable {
      const Nothing nothing;
      status.ok() ? std::move(reply)(row.codec->EncodeResponse(&nothing, request.get()))
                  : std::move(reply)(std::move(status));
    };
    std::unique_lock<std::mutex> lock(mutex_);  // safe to hold, because no call below runs its callback inline
    if (node_ == nullptr) {
      lock.unlock();
      return done(Stopped());
    }
    if (row.tag == requests::TagOf<AddControllerRequest>()) {
      const auto& add = *static_cast<const AddControllerRequest*>(request.get());
      return node_->AddVoter(add.voter, {timeout, add.dry_run}, std::move(done));
    }
    if (row.tag == requests::TagOf<RemoveControllerRequest>()) {
      const auto& removal = *static_cast<const RemoveControllerRequest*>(request.get());
      return node_->RemoveVoter(removal.key, {timeout, removal.dry_run}, std::move(done));
    }
    const auto& transfer = *static_cast<const TransferLeadershipRequest*>(request.get());
    node_->TransferLeadership(transfer.to, timeout, std::move(done));
  }

  void PassOn(const Row& row, const QuorumDescription& now, bool forwarded, RpcRequest call, RpcReply reply) {
    StatusDetail detail;
    detail.outcome = Outcome::kNotApplied;
    detail.reason = now.leader == kNoNode ? Reason::kNoLeader : Reason::kNotLeader;
    detail.leader = LeaderHint{now.leader, now.epoch, now.leader_endpoint};
    const Endpoint to =
        leader_endpoint_ != nullptr && now.leader != kNoNode ? leader_endpoint_(*detail.leader) : now.leader_endpoint;
    if (forwarded || now.leader == kNoNode || to.host.empty()) {
      const std::string who =
          now.leader == kNoNode ? "no leader is known" : absl::StrCat("node ", now.leader.value(), " leads");
      return std::move(reply)(MakeError(detail, absl::StrCat("node ", now.self.id.value(), " doesn't lead; ", who)));
    }
    std::string payload = requests::EncodeStamp({now.cluster_id, now.leader, now.epoch, now.self.id}) + call.payload;
    requests::MarkForwarded(&payload);
    std::unique_lock<std::mutex> lock(mutex_);
    if (rpc_ == nullptr) {
      lock.unlock();
      return std::move(reply)(Stopped());
    }
    try {
      if (executor_ == nullptr) executor_ = ThreadExecutorFactory()->MakeSerial("quorate-admin");
    } catch (const std::system_error& error) {
      lock.unlock();
      return std::move(reply)(NoThreadError(error));
    }
    const auto raced = std::make_shared<RacedCallback<std::string>>(std::move(reply));
    rpc_->Call(to, row.method, std::move(payload), BeforeTheDeadline(call.timeout),
               [raced](absl::StatusOr<std::string> response) { raced->Run(std::move(response)); });
    const Instant deadline = SystemClock()->Now() + call.timeout;
    CheckLeaderLater({&row, std::move(call), deadline, now.leader, raced});
  }

  // The caller holds mutex_.
  void CheckLeaderLater(PassedOn request) {
    executor_->PostAt(SystemClock()->Now() + kLeaderCheckInterval,
                      [this, request = std::move(request)]() mutable { CheckLeader(std::move(request)); });
  }

  // Takes a request away from a leader that has been replaced (M-80). A change isn't repeated here, because it may have
  // caused the election itself.
  void CheckLeader(PassedOn request) {
    const Instant now = SystemClock()->Now();
    const bool is_read = request.row->tag == requests::TagOf<DescribeQuorumRequest>();
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      if (node_ == nullptr || request.reply->taken() || now >= request.deadline) return;
      const NodeId leader = node_->Describe().leader;
      if (leader == kNoNode || leader == request.leader) {
        request.replaced_at.reset();
        return CheckLeaderLater(std::move(request));
      }
      if (!request.replaced_at.has_value()) request.replaced_at = now;
      if (!is_read && now - *request.replaced_at < kReplacedLeaderGrace) return CheckLeaderLater(std::move(request));
    }
    if (!is_read) return request.reply->Run(LeaderWasReplaced());
    request.call.timeout = request.deadline - now;
    if (RpcReply reply = request.reply->Take()) Serve(*request.row, std::move(request.call), std::move(reply));
  }

  std::mutex stopping_;
  std::mutex mutex_;  // guards the members below
  QuorumNode* node_;
  const std::function<Endpoint(const LeaderHint&)> leader_endpoint_;
  const std::function<bool(const RpcRequest&)> authorize_;
  std::unique_ptr<RpcClient> rpc_;
  std::unique_ptr<Executor> executor_;  // null until a request is passed on
};

class QuorumAdminImpl final : public QuorumAdmin {
 public:
  explicit QuorumAdminImpl(QuorumAdminOptions options) {
    RpcServer* const listener = options.listener;
    core_ = std::make_shared<Core>(std::move(options));
    for (const void* tag : {requests::TagOf<DescribeQuorumRequest>(), requests::TagOf<AddControllerRequest>(),
                            requests::TagOf<RemoveControllerRequest>(), requests::TagOf<TransferLeadershipRequest>()}) {
      const Row* const row = requests::RequestTable::OfNode().Find(tag);
      // The listener keeps these handlers for its whole lifetime; after Stop they refuse requests.
      listener->Handle(row->method, [core = core_, row](RpcRequest call, RpcReply reply) {
        core->Serve(*row, std::move(call), std::move(reply));
      });
    }
  }
  ~QuorumAdminImpl() override { core_->Stop(); }
  void Stop() override { core_->Stop(); }

 private:
  std::shared_ptr<Core> core_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<QuorumAdmin>> QuorumAdmin::Create(QuorumAdminOptions options) {
  if (options.node == nullptr || options.listener == nullptr) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "QuorumAdminOptions::node and QuorumAdminOptions::listener must both be set");
  }
  if (options.rpc == nullptr) {
    absl::StatusOr<std::unique_ptr<RpcClient>> rpc = NewTcpRpcClient();
    if (!rpc.ok()) return rpc.status();
    options.rpc = *std::move(rpc);
  }
  return std::make_unique<QuorumAdminImpl>(std::move(options));
}

}  // namespace quorate
