#include "cluster/health/monitor/node_problems.h"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "base/mutex.h"
#include "base/problem_kinds.h"
#include "base/utf8.h"
#include "cluster/health/monitor/cluster_survey.h"

namespace quorate::node {
namespace {

// The request is the cluster's id.
constexpr char kDescribeProblems[] = "/quorate.v1.Controller/DescribeProblems";
constexpr absl::Duration kControllerAnswerMax = absl::Seconds(1);

std::string AsProblemField(absl::string_view text) {
  constexpr size_t kFieldBytesMax = 1000;
  return ReadableText(absl::StrReplaceAll(text.substr(0, kFieldBytesMax), {{"\t", " "}, {"\n", " "}}));
}

struct AskedController {
  Endpoint endpoint;
  NodeId voter = kNoNode;  // any other address may be that of a retired node
};

// A controller without a seat isn't in the voter set, so the configuration's addresses count too.
std::map<std::string, AskedController> DedicatedControllers(const Node& node, const NodeOptions& options) {
  std::map<std::string, AskedController> by_address;
  for (const Endpoint& server : options.bootstrap_servers) by_address[server.Address()] = {server};
  const MetadataImagePtr image = node.image();
  const auto consider = [&](NodeId id, const std::vector<Endpoint>& endpoints, bool votes) {
    if (endpoints.empty()) return;
    if (id != options.id && image->FindBroker(id) == nullptr) {
      by_address[endpoints.front().Address()] = {endpoints.front(), votes ? id : kNoNode};
    } else {
      by_address.erase(endpoints.front().Address());
    }
  };
  for (const Voter& voter : options.static_voters) consider(voter.key.id, voter.endpoints, /*votes=*/false);
  const QuorumDescription quorum = node.DescribeQuorum();
  for (const ReplicaStatus& voter : quorum.voters) consider(voter.key.id, voter.endpoints, /*votes=*/true);
  return by_address;
}

struct ControllerAnswers {
  Mutex mutex;
  std::string text QUORATE_GUARDED_BY(mutex);
  size_t count QUORATE_GUARDED_BY(mutex) = 0;
  absl::AnyInvocable<void(std::string) &&> done;
};

}  // namespace

std::string EncodeNodeProblems(NodeId node, const std::vector<HealthProblem>& problems) {
  constexpr size_t kTextBytesMax = 28'000;  // with one more line, it still fits a string of Kafka's protocol
  std::string text;
  for (const HealthProblem& problem : problems) {
    if (text.size() > kTextBytesMax) break;
    absl::StrAppend(&text, node.value(), "\t", problem.kind, "\t", static_cast<int>(problem.severity), "\t",
                    static_cast<int>(problem.blocks), "\t", AsProblemField(problem.message), "\t",
                    AsProblemField(problem.remedy), "\n");
  }
  return text;
}

void AddNodeProblems(absl::string_view text, http::ClusterFacts* facts) {
  std::set<NodeId> listed;
  for (const http::NodeProblem& known : facts->node_problems) listed.insert(known.node);
  for (const absl::string_view line : absl::StrSplit(text, '\n')) {
    const std::vector<std::string> fields = absl::StrSplit(line, '\t');
    int32_t id = 0;
    int severity = 0;
    int blocks = 0;
    if (fields.size() < 6 || !absl::SimpleAtoi(fields[0], &id) || !absl::SimpleAtoi(fields[2], &severity) ||
        !absl::SimpleAtoi(fields[3], &blocks)) {
      continue;
    }
    const auto is_same = [&](const http::NodeProblem& known) {
      return known.node == NodeId(id) && known.problem.message == fields[4];
    };
    if (listed.contains(NodeId(id)) || std::ranges::any_of(facts->node_problems, is_same)) continue;
    severity = std::clamp(severity, 0, static_cast<int>(HealthSeverity::kError));
    blocks = std::clamp(blocks, 0, static_cast<int>(Blocks::kLiveness));
    facts->node_problems.push_back({NodeId(id),
                                    {ReadableText(fields[1]), ReadableText(fields[4]), ReadableText(fields[5]),
                                     static_cast<HealthSeverity>(severity), static_cast<Blocks>(blocks)}});
  }
}

void ServeControllerProblems(RpcServer* port, ClusterId cluster, const security::Authorizer* authorizer,
                             std::function<std::string()> describe) {
  port->Handle(kDescribeProblems,
               [cluster, authorizer, describe = std::move(describe)](RpcRequest request, RpcReply reply) {
                 CallContext caller;
                 caller.client_address = std::move(request.peer);
                 if (!request.principal.empty()) caller.principal = std::move(request.principal);
                 absl::Status allowed = security::AccessOf(authorizer, caller, "DescribeProblems")
                                            .Check(AclOperation::kClusterAction, security::Resource::Cluster());
                 if (!allowed.ok()) return std::move(reply)(std::move(allowed));
                 std::move(reply)(request.payload == cluster.ToString() ? describe() : std::string());
               });
}

void AskControllers(const Node* node, const NodeOptions* options, RpcClient* client, std::string own,
                    absl::AnyInvocable<void(std::string) &&> done) {
  const std::map<std::string, AskedController> controllers = DedicatedControllers(*node, *options);
  if (controllers.empty()) return std::move(done)(std::move(own));
  const auto answers = std::make_shared<ControllerAnswers>();
  answers->done = [own = std::move(own), done = std::move(done)](const std::string& text) mutable {
    std::move(done)(own + text);
  };
  for (const auto& [address, controller] : controllers) {
    client->Call(
        controller.endpoint, kDescribeProblems, node->status().cluster_id.ToString(), kControllerAnswerMax,
        [answers, voter = controller.voter, asked = controllers.size()](const absl::StatusOr<std::string>& answer) {
          std::string text;
          {
            const MutexLock lock(answers->mutex);
            if (answer.ok()) answers->text += *answer;
            if (voter != kNoNode && !CheckAnswered("", answer.status()).ok())
              answers->text += EncodeNodeProblems(voter, {MakeProblem("voter_lost", http::kControllerDoesNotAnswer)});
            if (++answers->count < asked) return;
            text = std::move(answers->text);
          }
          std::move(answers->done)(std::move(text));
        });
  }
}

}  // namespace quorate::node
