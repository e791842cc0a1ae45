#include "cluster/health/monitor/node_health.h"

#include <memory>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "base/probes.h"
#include "base/problem_kinds.h"
#include "base/problem_list.h"
#include "base/recent_problems.h"
#include "cluster/auth/issuer_problems.h"
#include "cluster/health/monitor/in_sync.h"
#include "cluster/health/monitor/member_parts.h"
#include "cluster/health/topic_queries.h"
#include "config/keys.h"
#include "config/option_fields.h"
#include "metadata/min_isr.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"

namespace quorate::node {
namespace {

// Empty if the broker serves.
std::string WhyBrokerIsIdle(const NodeStatus& status, const MetadataImage& image) {
  if (status.broker != BrokerState::kRunning) {
    return absl::StrCat("the broker's state is ", ToString(status.broker), status.broker_problem.ok() ? "" : ": ",
                        status.broker_problem.message());
  }
  // The state changes only with the controller's responses, so a broker that is cut off never leaves kRunning.
  if (!status.broker_problem.ok())
    return absl::StrCat("the broker's heartbeat fails: ", status.broker_problem.message());
  const BrokerInfo* const broker = image.FindBroker(status.id);
  return broker != nullptr && broker->epoch == status.broker_epoch && broker->active() ? "" : "the broker is fenced";
}

// Such a refusal lasts until an operator acts, and would meet each instance of a rolling update.
bool IsRegistrationRefused(const NodeStatus& status) {
  const int16_t error = KafkaErrorOf(status.broker_problem);
  return status.broker == BrokerState::kStarting &&
         (error == kafka_errors::kInvalidRegistration || error == kafka_errors::kUnsupportedVersion ||
          error == kafka_errors::kClusterAuthorizationFailed);
}

// The only problem that ends liveness. Finding it waits for no strand.
std::vector<HealthProblem> HaltOfNode(const NodeStatus& status) {
  if (status.fault.ok()) return {};
  return {MakeProblem("halted", std::string(status.fault.message()))};
}

// Applies `rules` to metadata that are current. That may scan all partitions, so the asker does it, and only once.
RollResult AskForMetadata(requests::Requests& requests, Instant deadline,
                          std::function<std::vector<HealthProblem>(const MetadataImage&)> rules) {
  struct Answer {
    Mutex mutex;
    MetadataImagePtr image QUORATE_GUARDED_BY(mutex);
    std::vector<HealthProblem> found QUORATE_GUARDED_BY(mutex);
  };
  static constexpr char kUnconfirmed[] = "the quorum doesn't confirm that this node's metadata is current";
  const auto answer = std::make_shared<Answer>();
  {
    const MutexLock lock(answer->mutex);
    answer->found = {MakeProblem(kSilentProblem, kUnconfirmed)};
  }
  CallContext context;
  context.deadline = deadline;
  context.as_node = true;
  requests.FreshImage(context, [answer](const absl::StatusOr<requests::FreshImage>& fresh) {
    const MutexLock lock(answer->mutex);
    if (fresh.ok() && !fresh->stale) {
      answer->image = fresh->image;
    } else {
      answer->found = {MakeProblem("no_quorum", kUnconfirmed)};
    }
  });
  return [answer, rules = std::move(rules)] {
    const MutexLock lock(answer->mutex);
    if (answer->image != nullptr) answer->found = rules(*std::exchange(answer->image, nullptr));
    return answer->found;
  };
}

}  // namespace

int32_t NodeHealth::file_min_isr() const {
  if (!options_.properties.contains(metadata::kMinIsrKey)) return kUnsetMinIsr;
  return static_cast<int32_t>(config::BrokerNumber(options_.properties, metadata::kMinIsrKey));
}

// Raft groups elect their own leaders, and a caller that has once had the metadata finds them.
bool NodeHealth::ServesWithoutControllers(const NodeStatus& status) const {
  if (plane_.has_replicas()) return true;
  const MemberParts* const member = dependencies_.member.get();
  if (member == nullptr || member->has_data_planes || status.broker != BrokerState::kRunning) return false;
  return http::HasRaftTopic(*sources_.node->image());
}

std::vector<HealthProblem> NodeHealth::ProblemsWithControllers(const NodeStatus& status) const {
  const QuorumDescription quorum = sources_.node->DescribeQuorum();
  const MetadataImagePtr image = sources_.node->image();
  std::vector<HealthProblem> problems;
  problems.reserve(quorum.problems.size());
  for (const HealthProblem& problem : quorum.problems) problems.push_back(OfNodePart(NodePart::kControllers, problem));
  if (std::string idle = WhyBrokerIsIdle(status, *image);
      options_.is_broker && quorum.leader != kNoNode && !idle.empty())
    problems.push_back(MakeProblem("not_serving", std::move(idle)));
  if (dependencies_.member != nullptr && status.broker == BrokerState::kRunning)
    AppendProblems(dependencies_.member->topic_problems(*image), &problems);
  AppendProblems(http::ProblemsOfElections(*image), &problems);
  const bool lacks_controllers = quorum.leader == kNoNode || !status.broker_problem.ok();
  if (lacks_controllers && !IsRegistrationRefused(status) && ServesWithoutControllers(status)) {
    for (HealthProblem& problem : problems) problem = OfSparePart(problem);
  }
  return problems;
}

std::vector<HealthProblem> NodeHealth::ProblemsBesideServers() const {
  const NodeStatus status = sources_.node->status();
  if (!status.fault.ok()) return HaltOfNode(status);
  if (is_stopped_) return {MakeProblem(kStoppingProblem, "this node was told to stop")};
  if (!status.running) return {MakeProblem("not_serving", "the node is starting")};
  std::vector<HealthProblem> problems = IssuerProblems(options_);
  // A rolling restart must stop at a listener that has admitted nobody since the start (K-B241). A certificate that
  // expires later may do so on all nodes at once, and must not take their other listeners away.
  for (const http::CertificateFacts& certificate : certificates()) {
    const bool is_early = certificate.IsEarly(dependencies_.clock->WallNow());
    if (!is_early && (certificate.is_trust_store || certificate.not_after > started_at_)) continue;
    problems.push_back(MakeProblem("certificate_refused/since_start",
                                   absl::StrCat("the certificate of listener ", certificate.listener,
                                                is_early ? " isn't valid yet" : " has expired")));
  }
  AppendProblems(ProblemsWithControllers(status), &problems);
  // The plane's host ends after the node's quorum.
  sources_.while_running([&](requests::Requests&) { AppendProblems(plane_.Problems(), &problems); });
  return problems;
}

std::vector<HealthProblem> NodeHealth::Problems() const {
  std::vector<HealthProblem> problems = ProblemsBesideServers();
  AppendProblems(sources_.of_servers(), &problems);
  if (sources_.node->status().running) {
    const MetadataImagePtr image = sources_.node->image();
    AppendProblems(single_copies_.Problems(*image), &problems);
    AppendProblems(http::ProblemsOfAddresses(*image, options_.id), &problems);
  }
  SortProblems(&problems);
  return problems;
}

absl::Status NodeHealth::Liveness(const Audience& reader) const {
  return ProbeResult(reader.Shown(HaltOfNode(sources_.node->status())), Blocks::kLiveness);
}

absl::Status NodeHealth::Readiness(const Audience& reader) const {
  return ProbeResult(reader.Shown(ProblemsBesideServers()), Blocks::kReadiness);
}

RollResult NodeHealth::CallRoll(http::SyncScope scope, absl::Duration patience) const {
  std::vector<RollResult> rolls;
  const bool runs = sources_.while_running([&](requests::Requests& requests) {
    const auto rules = [self = options_.id, scope, voters = sources_.node->DescribeQuorum().voters,
                        min_isr = file_min_isr(), last = missing_copies_](const MetadataImage& image) {
      std::vector<NodeId> ids;
      ids.reserve(voters.size());
      for (const ReplicaStatus& voter : voters) ids.push_back(voter.key.id);
      return last->at(static_cast<size_t>(scope)).Get({image.digest(), std::move(ids)}, [&] {
        return FindMissingCopies(image, self, scope, voters, min_isr);
      });
    };
    rolls.push_back(AskForMetadata(requests, dependencies_.clock->Now() + patience, rules));
    if (scope == http::SyncScope::kNode) return;
    rolls.push_back(sources_.call_roll());
    if (RollResult hosts = plane_.CallRoll()) rolls.push_back(std::move(hosts));
  });
  return [runs, rolls = std::move(rolls)] {
    std::vector<HealthProblem> problems;
    if (!runs) problems.push_back(MakeProblem("not_serving", "the node isn't running"));
    for (const RollResult& roll : rolls) AppendProblems(roll(), &problems);
    return problems;
  };
}

void NodeHealth::AskForClocks() const {
  sources_.while_running([this](requests::Requests&) { sources_.ask_for_clocks(); });
}

}  // namespace quorate::node
