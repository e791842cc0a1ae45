// RequestWorkerId. A node follows the quorum under its id, so a worker can't learn the leader from the log yet. It asks
// the listed controllers in turn, and follows their hints.
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/mutex.h"
#include "base/text.h"
#include "base/utf8.h"
#include "cluster/auth/node_tls.h"
#include "cluster/requests/broker_codec.h"
#include "cluster/requests/methods.h"
#include "node/member_start.h"
#include "node/networks.h"
#include "node/node_ports.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"

namespace quorate::node {
namespace {

constexpr absl::Duration kJoinAttemptMin = absl::Seconds(1);
constexpr absl::Duration kJoinAttemptMax = absl::Seconds(8);
constexpr absl::Duration kJoinPause = absl::Milliseconds(100);
constexpr absl::Duration kJoinLogInterval = absl::Seconds(5);

class RetryingIdRequest final : public WorkerIdRequest {
 public:
  using Done = absl::AnyInvocable<void(absl::StatusOr<NodeId>) &&>;

  RetryingIdRequest(const MemberPlan& plan, std::unique_ptr<RpcClient> client, Done done)
      : cluster_(plan.cluster),
        voters_(plan.node.static_voters),
        controllers_(plan.Controllers()),
        timeout_(plan.join_timeout),
        clock_(plan.dependencies.clock),
        log_sink_(plan.dependencies.log_sink),
        done_(std::move(done)),
        client_(std::move(client)),
        executor_(plan.dependencies.executors->MakeSerial("quorate-join")) {
    executor_->Post(WhileAlive([this] { AskNext(); }));
  }

  ~RetryingIdRequest() override {
    const MutexLock lock(life_->mutex);
    life_->has_ended = true;
  }

 private:
  // An RPC client may answer after its own end, so the answers share this.
  struct Life {
    Mutex mutex;
    bool has_ended = false;
  };

  Task WhileAlive(Task step) {
    return [life = life_, step = std::move(step)]() mutable {
      const MutexLock lock(life->mutex);
      if (!life->has_ended) std::move(step)();
    };
  }

  void AskNext() { Ask(controllers_[attempts_++ % controllers_.size()], /*is_hinted=*/false); }

  // A hanging controller mustn't use up the time, and a distant one needs more of it in each round.
  void Ask(const Endpoint& to, bool is_hinted) {
    const auto round = static_cast<int64_t>((attempts_ - 1) / controllers_.size());
    const absl::Duration patience = std::min({kJoinAttemptMin * (round + 1), kJoinAttemptMax, TimeLeft()});
    client_->Call(to, requests::kAssignWorkerId, requests::EncodeAssignWorkerId({cluster_}),
                  std::max(patience, kJoinPause),
                  [this, life = life_, to, is_hinted](const absl::StatusOr<std::string>& answer) {
                    const MutexLock lock(life->mutex);
                    if (life->has_ended) return;
                    executor_->Post(WhileAlive([this, to, is_hinted, answer] { OnAnswer(to, is_hinted, answer); }));
                  });
  }

  void OnAnswer(const Endpoint& from, bool is_hinted, const absl::StatusOr<std::string>& answer) {
    if (!answer.ok()) return OnFailure(from, is_hinted, answer.status());
    const absl::StatusOr<controller::AssignWorkerIdResponse> assigned = requests::DecodeAssignedWorkerId(*answer);
    if (!assigned.ok()) return OnFailure(from, is_hinted, assigned.status());
    // The metadata know only those voters that are brokers too.
    if (std::ranges::count(voters_, ReplicaKey{assigned->id}, &Voter::key) > 0) return Ask(from, is_hinted);
    log_sink_->Write(LogLevel::kInfo, "node", absl::StrCat("event=worker_id_assigned id=", assigned->id.value()));
    std::move(done_)(assigned->id);
  }

  void OnFailure(const Endpoint& from, bool is_hinted, const absl::Status& why) {
    std::string& failure = failures_[from.Address()];
    failure = std::string(why.message());
    // One address may have moved to another cluster, so only a whole round of refusals is final.
    if (KafkaErrorOf(why) == kafka_errors::kInconsistentClusterId && ++strangers_in_a_row_ >= controllers_.size()) {
      return std::move(done_)(MakeError(Reason::kWrongCluster, Outcome::kNotApplied,
                                        absl::StrCat("members names a cluster with another cluster_name: ", failure)));
    }
    const StatusDetail detail = DetailOf(why).value_or(StatusDetail());
    if (!is_hinted && detail.leader.has_value() && detail.leader->endpoint.port != 0) {
      return Ask(detail.leader->endpoint, /*is_hinted=*/true);
    }
    if (KafkaErrorOf(why) != kafka_errors::kInconsistentClusterId) strangers_in_a_row_ = 0;
    const std::string causes = absl::StrJoin(failures_, "; ", absl::PairFormatter(": "));
    if (TimeLeft() <= kJoinPause) {
      return std::move(done_)(MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied,
                                        absl::StrCat("no controller gave this worker an id within ",
                                                     ShownDuration(timeout_), " (join_timeout): ", causes)));
    }
    if (clock_->Now() - logged_at_ >= kJoinLogInterval) {
      logged_at_ = clock_->Now();
      log_sink_->Write(LogLevel::kWarning, "node", absl::StrCat("event=worker_awaits_id cause=", QuotedText(causes)));
    }
    executor_->PostAt(clock_->Now() + kJoinPause, WhileAlive([this] { AskNext(); }));
  }

  [[nodiscard]] absl::Duration TimeLeft() const { return timeout_ - (clock_->Now() - began_); }

  const ClusterId cluster_;
  const std::vector<Voter> voters_;
  const std::vector<Endpoint> controllers_;
  const absl::Duration timeout_;
  Clock* const clock_;
  const std::shared_ptr<LogSink> log_sink_;
  const Instant began_ = clock_->Now();
  const std::shared_ptr<Life> life_ = std::make_shared<Life>();
  Done done_;
  size_t attempts_ = 0;
  size_t strangers_in_a_row_ = 0;
  Instant logged_at_ = began_;
  std::map<std::string, std::string> failures_;  // the last one of each address
  const std::unique_ptr<RpcClient> client_;
  const std::unique_ptr<Executor> executor_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<WorkerIdRequest>> RequestWorkerId(
    const MemberPlan& plan, absl::AnyInvocable<void(absl::StatusOr<NodeId>) &&> done) {
  const NodeDependencies& dependencies = plan.dependencies;
  NodeOptions options = plan.node;
  const auto metadata_dir = [&options] { return options.metadata_dir(); };
  if (absl::Status loaded = LoadListenerTls(&options, dependencies, metadata_dir); !loaded.ok()) return loaded;
  const absl::StatusOr<std::shared_ptr<NodeNetwork>> network = NodePorts().Configure(
      {.options = &options},
      dependencies.network != nullptr ? dependencies.network : NewTcpNodeNetwork(dependencies.log_sink));
  if (!network.ok()) return network.status();
  std::unique_ptr<RpcClient> client = (*network)->MakeRpcClient();
  if (client == nullptr) return absl::ResourceExhaustedError("no thread or descriptor is left for the RPC client");
  return std::make_unique<RetryingIdRequest>(plan, std::move(client), std::move(done));
}

}  // namespace quorate::node
