#include "cli/admin/replica_moves.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "cli/admin/move_meter.h"
#include "cli/admin/reassignments.h"
#include "cli/admin/replica_planner.h"
#include "cli/admin/topics_text.h"
#include "cli/common/checks.h"
#include "cli/common/hidden_topics.h"
#include "cli/common/json_output.h"
#include "cli/common/topic_kind.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"

namespace quorate::cli {
namespace {

constexpr absl::Duration kMovePollInterval = absl::Milliseconds(250);
// How long the command keeps waiting while the cluster is unreachable. The time is enough to restart all nodes.
constexpr absl::Duration kMoveOutageMax = absl::Minutes(10);
constexpr size_t kInternalReplicasMax = 3;  // by default, the controller grows an internal topic to this many replicas
constexpr absl::string_view kResumeHint =
    "Moves that have started continue in the cluster; run the same command again to resume";

// Shows the progress of the moves. On a terminal it redraws a progress bar. Otherwise it prints a line when the
// progress changes, at most once per kLineInterval.
class MoveProgress {
 public:
  MoveProgress(const Context& context, size_t total) : context_(context), total_(total) {}
  ~MoveProgress() {
    if (context_.terminal && !last_.empty()) *context_.err << '\n';
  }
  MoveProgress(const MoveProgress&) = delete;
  MoveProgress& operator=(const MoveProgress&) = delete;

  void Show(size_t done, absl::string_view remark) {
    constexpr size_t kWidth = 20;
    constexpr absl::Duration kLineInterval = absl::Seconds(2);
    std::string text = absl::StrCat(done, " of ", total_, " partitions moved", remark.empty() ? "" : "; ", remark);
    const Instant now = context_.clock->Now();
    if (text == last_ || (!context_.terminal && done < total_ && now < next_line_at_)) return;
    if (context_.terminal) {
      const size_t filled = kWidth * done / total_;
      *context_.err << "\r[" << std::string(filled, '#') << std::string(kWidth - filled, '.') << "] " << text
                    << "\x1b[K";
    } else {
      *context_.err << text << '\n';
    }
    context_.err->flush();
    last_ = std::move(text);
    next_line_at_ = now + kLineInterval;
  }

 private:
  const Context& context_;
  const size_t total_;
  std::string last_;
  Instant next_line_at_;
};

constexpr size_t kGrownReplicas = 3;  // no topic grows beyond this by itself

struct MoveGoal {
  std::function<absl::Status(Layout*)> plan;
  // Whether a reassignment that is already in progress serves the same goal. The command waits for these reassignments
  // as well as for the ones that it starts.
  std::function<bool(const ReassignmentDescription&)> includes;
  // Tells the controller that the moves only balance the load, so that the topics go on growing with the cluster.
  bool keeps_factor = false;
};

struct ThrottledTopics {
  std::set<std::string> by_list;      // topics with an explicit list of throttled replicas, as --throttle sets it
  std::set<std::string> by_wildcard;  // topics that throttle all replicas ("*"), usually set by an operator
};

absl::StatusOr<ThrottledTopics> FindThrottledTopics(AdminClient& admin) {
  const absl::StatusOr<std::vector<TopicDescription>> topics = admin.DescribeTopics(std::nullopt);
  if (!topics.ok()) return topics.status();
  ThrottledTopics throttled;
  for (const TopicDescription& topic : *topics) {
    for (const char* key : {kLeaderReplicasKey, kFollowerReplicasKey}) {
      const auto found = topic.configs.find(key);
      if (found == topic.configs.end() || found->second.empty()) continue;
      (found->second == "*" ? throttled.by_wildcard : throttled.by_list).insert(topic.name);
    }
  }
  std::erase_if(throttled.by_list, [&](const std::string& topic) { return throttled.by_wildcard.contains(topic); });
  return throttled;
}

// Clears the throttles of all topics, not just those in `targets`. An interrupted command may have left throttles on
// topics that have since finished moving. A topic that throttles all its replicas ("*") keeps that setting, unless the
// topic is in `targets`.
absl::Status EndThrottles(const ReplicaAssignments& targets, const ClusterPlacement& placement, AdminClient& admin,
                          const Context& context) {
  const absl::StatusOr<std::vector<ReassignmentDescription>> ongoing = admin.ListReassignments();
  if (!ongoing.ok()) return ongoing.status();
  if (!ongoing->empty()) {
    Warn(context, "the throttles weren't cleared, because other reassignments are in progress");
    return absl::OkStatus();
  }
  const absl::StatusOr<ThrottledTopics> found = FindThrottledTopics(admin);
  if (!found.ok()) return found.status();
  std::set<std::string> throttled = found->by_list;
  std::set<std::string> others = throttled;
  for (const auto& [name, target] : targets) {
    throttled.insert(name.topic);
    others.erase(name.topic);
  }
  if (!others.empty()) {
    Warn(context, absl::StrCat("also clearing the throttled replicas of topics that this command didn't move: ",
                               ListSome({others.begin(), others.end()})));
  }
  if (absl::Status cleared = ClearThrottles(admin, context, placement, throttled).status(); !cleared.ok())
    return cleared;
  std::vector<std::string> without_rate;
  std::ranges::set_difference(found->by_wildcard, throttled, std::back_inserter(without_rate));
  if (!without_rate.empty()) {
    Warn(context, absl::StrCat("the brokers' throttled rates were cleared, so the \"*\" throttles of ",
                               ListSome(without_rate), " need a new rate to take effect"));
  }
  return absl::OkStatus();
}

// A command without --throttle only warns about existing throttles, and doesn't clear them. An operator may have set
// them by hand, or they may belong to a move that another command is about to start.
void WarnOfThrottles(AdminClient& admin, const Context& context) {
  const ThrottledTopics found = FindThrottledTopics(admin).value_or(ThrottledTopics());
  if (!found.by_wildcard.empty()) {
    Warn(context, absl::StrCat("all replicas of ", ListSome({found.by_wildcard.begin(), found.by_wildcard.end()}),
                               " are subject to throttling; to change that, use quorate configs --alter"));
  }
  if (found.by_list.empty()) return;
  Warn(context, absl::StrCat("replicas of ", ListSome({found.by_list.begin(), found.by_list.end()}),
                             " remain throttled; to clear these lists and all brokers' rates, repeat this command with "
                             "--throttle"));
}

void WritePlanAsJson(std::ostream& out, nlohmann::ordered_json partitions) {
  WriteJson(out, nlohmann::ordered_json{{"version", 1}, {"partitions", std::move(partitions)}});
}

// Plans the replica moves of one command, starts them, and waits for them to finish.
class ReplicaMover {
 public:
  ReplicaMover(MoveGoal goal, const MoveOptions& options, OutputFormat format, AdminClient& admin,
               const Context& context)
      : goal_(std::move(goal)), options_(options), format_(format), admin_(admin), context_(context) {}

  // Computes the moves, without changing anything in the cluster.
  absl::Status Plan() {
    absl::StatusOr<ClusterPlacement> read = ReadPlacement(admin_, Cordons::kRead);
    if (!read.ok()) return read.status();
    placement_ = *std::move(read);
    Layout planned = placement_.layout;
    if (absl::Status impossible = goal_.plan(&planned); !impossible.ok()) return impossible;
    new_targets_.clear();
    targets_.clear();
    for (size_t p = 0; p < planned.partitions.size(); ++p) {
      const Layout::Partition& partition = planned.partitions[p];
      const bool is_new = partition.replicas != placement_.layout.partitions[p].replicas;
      const auto ongoing = placement_.ongoing.find(partition.name);
      if (is_new) new_targets_.emplace(partition.name, partition.replicas);
      if (is_new || (ongoing != placement_.ongoing.end() && goal_.includes(ongoing->second)))
        targets_.emplace(partition.name, partition.replicas);
    }
    return absl::OkStatus();
  }
  [[nodiscard]] const ClusterPlacement& placement() const { return placement_; }

  // Call it after Plan. Prints the plan, and carries it out unless this is a dry run. Returns the exit code.
  int Run() {
    PrintPlan();
    const auto is_moved_group = [this](const Layout::Partition& partition) {
      return partition.kind == TopicKind::kRaft && targets_.contains(partition.name);
    };
    if (options_.throttle.has_value() && std::ranges::any_of(placement_.layout.partitions, is_moved_group))
      Warn(context_, "--throttle doesn't slow the copies of Raft groups; each node's own budget for snapshots does");
    if (options_.dry_run) return kExitOk;
    absl::Status status;
    if (options_.throttle.has_value())
      status = SetThrottles(admin_, context_, placement_, targets_, *options_.throttle);
    if (IsAccessDenied(status)) return Fail(context_, status);
    if (status.ok()) status = StartReassignments(admin_, new_targets_, !goal_.keeps_factor);
    // Kafka before 4.1 can't be told.
    if (goal_.keeps_factor && IsTooOld(status)) status = StartReassignments(admin_, new_targets_, true);
    // If the cluster is too old to support reassignments, no move has started. Fail without the hint on how to resume.
    if (IsTooOld(status)) return Fail(context_, status);
    if (status.ok() && !targets_.empty()) {
      if (status = Wait(); absl::IsAborted(status)) return Fail(context_, status.message());
    }
    if (!status.ok()) return Fail(context_, status.message(), kResumeHint);
    if (!options_.throttle.has_value()) {
      WarnOfThrottles(admin_, context_);
      return kExitOk;
    }
    status = EndThrottles(targets_, placement_, admin_, context_);
    if (status.ok()) return kExitOk;
    return Fail(context_, absl::StrCat("the moves are complete, but the throttles weren't cleared: ", status.message()),
                "Run the same command again to clear them");
  }

  // Call it after Plan. Assigns one partition of each of these topics that needs no move to its present replicas. The
  // controller then knows that the factor is meant, and neither adds replicas nor reports single copies.
  absl::Status ConfirmFactor(std::set<std::string> topics) {
    for (const auto& [name, target] : new_targets_) topics.erase(name.topic);
    ReplicaAssignments present;
    for (const Layout::Partition& partition : placement_.layout.partitions) {
      if (partition.kind != TopicKind::kOwnership && topics.erase(partition.name.topic) > 0)
        present.emplace(partition.name, partition.replicas);
    }
    if (options_.dry_run || present.empty()) return absl::OkStatus();
    const absl::Status confirmed = StartReassignments(admin_, present, true);
    return IsTooOld(confirmed) ? absl::OkStatus() : confirmed;
  }

  // Prints a line of human-readable output. With JSON output it prints nothing, so that stdout holds only the plan.
  void Say(absl::string_view line) const {
    if (format_ == OutputFormat::kHuman) *context_.out << line << '\n' << std::flush;
  }

 private:
  // Prints the planned moves. The JSON output is a valid input file for `reassign-partitions --execute`.
  void PrintPlan() const {
    std::vector<std::vector<std::string>> rows = {{"Partition", "Replicas", "Target"}};
    nlohmann::ordered_json list = nlohmann::ordered_json::array();
    size_t copies = 0;
    for (const auto& [name, target] : targets_) {
      const std::vector<NodeId>& present = placement_.present.at(name);
      std::vector<int32_t> ids;
      for (const NodeId replica : target) {
        ids.push_back(replica.value());
        if (std::ranges::count(present, replica) == 0) ++copies;
      }
      rows.push_back({TopicAndIndex(name), JoinIds(present), JoinIds(target)});
      list.push_back({{"topic", name.topic}, {"partition", name.partition}, {"replicas", ids}});
    }
    if (format_ == OutputFormat::kJson) {
      WritePlanAsJson(*context_.out, std::move(list));
      return;
    }
    if (targets_.empty())
      return Say(placement_.pinned.has_value() ? "No replica needs to be copied." : "No partition needs to move.");
    if (options_.dry_run) PrintTable(*context_.out, rows);
    const size_t resumed = targets_.size() - new_targets_.size();
    Say(absl::StrCat(options_.dry_run ? "Would reassign " : "Reassigning ", targets_.size(), " partition(s), copying ",
                     copies, " replica(s)", resumed > 0 ? absl::StrCat("; ", resumed, " are in progress already") : "",
                     "."));
  }

  absl::Status Wait() {
    // Check several times before failing, because two nodes may briefly disagree about a partition's replicas.
    constexpr int kMismatchesMax = 8;
    MoveProgress progress(context_, targets_.size());
    MoveMeter meter(placement_.present, targets_);
    Instant next_measurement = context_.clock->Now();
    Instant last_response = context_.clock->Now();  // when the cluster last reported the moves' progress
    const auto is_outage_too_long = [&] { return context_.clock->Now() - last_response > kMoveOutageMax; };
    size_t done = 0;
    for (int mismatches = 0;; absl::SleepFor(kMovePollInterval)) {
      const absl::StatusOr<std::vector<ReassignmentDescription>> ongoing = admin_.ListReassignments();
      if (!ongoing.ok()) {
        if (is_outage_too_long()) return ongoing.status();
        progress.Show(done, "waiting for the cluster");
        continue;
      }
      done = targets_.size();
      std::set<NodeId> brokers;
      for (const ReassignmentDescription& one : *ongoing) {
        if (!targets_.contains(one.partition)) continue;
        --done;
        brokers.insert(one.replicas.begin(), one.replicas.end());
      }
      if (done < targets_.size()) {
        last_response = context_.clock->Now();
        if (last_response >= next_measurement) next_measurement = Measure(*ongoing, &meter);
        const std::string bytes = meter.Describe();
        const std::string fenced = DescribeFenced(brokers);
        progress.Show(done, absl::StrCat(bytes, bytes.empty() || fenced.empty() ? "" : "; ", fenced));
        continue;
      }
      const absl::StatusOr<std::vector<std::string>> astray = FindAstray();
      if (!astray.ok()) {
        if (is_outage_too_long()) return astray.status();
        progress.Show(done, "waiting for the cluster");
        continue;
      }
      last_response = context_.clock->Now();
      if (astray->empty()) break;
      if (++mismatches == kMismatchesMax) {
        const bool is_internal = std::ranges::any_of(*astray, [](const std::string& partition) {
          return IsInternalTopic(partition.substr(0, partition.rfind('-')));
        });
        return absl::AbortedError(absl::StrCat("the move was cancelled or replaced for ", ListSome(*astray),
                                               is_internal ? absl::StrCat(". ", kInternalTopicHint) : ""));
      }
    }
    progress.Show(done, "");
    return absl::OkStatus();
  }

  // Returns the time for the next call. Each broker lists all its replicas, so a large cluster is asked less often.
  Instant Measure(const std::vector<ReassignmentDescription>& ongoing, MoveMeter* meter) {
    constexpr int kIdleFactor = 5;
    const Instant began = context_.clock->Now();
    const auto brokers = admin_.DescribeLogDirs(std::nullopt).value_or(std::vector<BrokerLogDirs>());
    const Instant now = context_.clock->Now();
    meter->Update(now, ongoing, brokers);
    return now + std::max(absl::Seconds(1), (now - began) * kIdleFactor);
  }

  std::string DescribeFenced(const std::set<NodeId>& brokers) {
    const absl::StatusOr<ClusterDescription> cluster = admin_.DescribeCluster();
    if (!cluster.ok() || cluster->stale) return "waiting for the cluster";
    std::vector<NodeId> fenced;
    for (const BrokerDescription& broker : cluster->brokers) {
      if (broker.fenced && brokers.contains(broker.id)) fenced.push_back(broker.id);
    }
    return fenced.empty() ? "" : absl::StrCat("not running: broker ", JoinIds(fenced));
  }

  [[nodiscard]] bool MeetsGoal(const Layout::Partition& partition) const {
    Layout planned{placement_.layout.brokers, {partition}};
    return goal_.plan(&planned).ok() && planned.partitions.front().replicas == partition.replicas;
  }

  // Returns the partitions whose replicas differ from their target. Fails if current metadata can't be read.
  absl::StatusOr<std::vector<std::string>> FindAstray() {
    const absl::StatusOr<std::vector<TopicDescription>> topics = admin_.DescribeTopics(std::nullopt);
    if (!topics.ok()) return topics.status();
    std::vector<std::string> astray;
    for (const TopicDescription& topic : *topics) {
      if (topic.stale) return absl::UnavailableError("the moves can't be verified, because the metadata is stale");
      for (const PartitionDescription& partition : topic.partitions) {
        const auto target = targets_.find({topic.name, partition.partition});
        if (target == targets_.end() || target->second == partition.replicas) continue;
        // The controller's balance may move a Raft group again, as soon as it has reached its target.
        if (KindOf(topic) == TopicKind::kRaft &&
            MeetsGoal({target->first, partition.replicas, partition.isr, TopicKind::kRaft}))
          continue;
        astray.push_back(TopicAndIndex(target->first));
      }
    }
    return astray;
  }

  const MoveGoal goal_;
  const MoveOptions& options_;
  const OutputFormat format_;
  AdminClient& admin_;
  const Context& context_;
  ClusterPlacement placement_;
  ReplicaAssignments targets_;      // the targets of all moves to wait for
  ReplicaAssignments new_targets_;  // the targets of the moves that haven't started yet
};

struct MoveArgs {
  OutputFormat format = OutputFormat::kHuman;
  MoveOptions options;
  int32_t broker = -1;
  bool cancel = false;
  bool may_shrink = false;
};

absl::Status SetCordon(AdminClient& admin, NodeId broker, bool is_cordoned) {
  const ConfigChange change = is_cordoned ? ConfigChange{kCordonKey, ConfigChange::Operation::kSet, "*"}
                                          : ConfigChange{kCordonKey, ConfigChange::Operation::kDelete, ""};
  const auto results =
      admin.AlterConfigs({{{ConfigResource::Type::kBroker, absl::StrCat(broker.value())}, {change}}}, false);
  if (!results.ok()) return results.status();
  const absl::Status status = results->empty() ? absl::OkStatus() : results->front().status;
  if (IsAccessDenied(status)) {
    return MakeKafkaError(KafkaErrorOf(status), "to change a cordon, this user needs ALTER_CONFIGS on the cluster");
  }
  // Ignore the error if the broker is unregistered or down, because such a broker gets no new replicas anyway.
  const bool is_down = is_cordoned && KafkaErrorOf(status) == kafka_errors::kBrokerNotAvailable;
  return is_down || KafkaErrorOf(status) == kafka_errors::kBrokerIdNotRegistered ? absl::OkStatus() : status;
}

bool RemovesBroker(const ReassignmentDescription& reassignment, NodeId broker) {
  return std::ranges::count(reassignment.removing, broker) > 0;
}

// Fails unless the broker is registered, holds a replica, or is to get one.
absl::Status CheckBrokerIsKnown(NodeId broker, const ClusterPlacement& placement) {
  const auto is_on_broker = [broker](const auto& entry) { return std::ranges::count(entry.second, broker) > 0; };
  const auto awaits_it = [broker](const auto& entry) { return std::ranges::count(entry.second.replicas, broker) > 0; };
  if (std::ranges::count(placement.layout.brokers, broker, &Layout::Broker::id) > 0 ||
      std::ranges::any_of(placement.present, is_on_broker) || std::ranges::any_of(placement.ongoing, awaits_it)) {
    return absl::OkStatus();
  }
  return Bad(absl::StrCat("there is no broker ", broker.value(), "; run 'quorate brokers' to list the brokers"));
}

int CancelDecommission(const MoveArgs& args, AdminClient& admin, const Context& context) {
  const absl::StatusOr<ClusterPlacement> placement = ReadPlacement(admin, Cordons::kSkip);
  if (!placement.ok()) return Fail(context, placement.status());
  if (absl::Status known = CheckBrokerIsKnown(NodeId(args.broker), *placement); !known.ok())
    return Fail(context, known);
  std::vector<PartitionName> moves;
  ReplicaAssignments targets;
  for (const auto& [name, one] : placement->ongoing) {
    if (!RemovesBroker(one, NodeId(args.broker))) continue;
    moves.push_back(one.partition);
    targets.emplace(one.partition, one.replicas);
  }
  absl::Status status = SetCordon(admin, NodeId(args.broker), false);
  if (status.ok()) status = CancelReassignments(admin, moves);
  if (!status.ok()) return Fail(context, status);
  if (args.format == OutputFormat::kJson) {
    WriteJson(*context.out, nlohmann::ordered_json{{"cancelled", moves.size()}});
  } else {
    *context.out << "Cancelled " << moves.size() << " move(s). Broker " << args.broker << " accepts replicas again.\n";
  }
  status = EndThrottles(targets, *placement, admin, context);
  if (status.ok()) return kExitOk;
  return Fail(context, absl::StrCat("the throttles weren't cleared: ", status.message()),
              "Delete them with quorate configs --alter");
}

constexpr absl::string_view kSaveSoleReplicas =
    "start it again, or give these records up as under \"An offline partition\" in docs/manual/recover.md";

// Fails if the cluster doesn't know the broker, or if the broker is down and holds the only replica of a partition.
absl::Status CheckDecommission(NodeId broker, const ClusterPlacement& placement) {
  if (absl::Status known = CheckBrokerIsKnown(broker, placement); !known.ok()) return known;
  std::vector<std::string> only_there;
  for (const auto& [name, replicas] : placement.present) {
    if (replicas == std::vector{broker} && !placement.ongoing.contains(name)) only_there.push_back(TopicAndIndex(name));
  }
  if (only_there.empty() || placement.running.contains(broker)) return absl::OkStatus();
  return Bad(absl::StrCat("broker ", broker.value(), " isn't running, and has the only replica of ",
                          ListSome(only_there), "; ", kSaveSoleReplicas));
}

// Returns the command that removes the node from the metadata quorum, or an empty string if the node doesn't vote.
std::string RemoveControllerCommand(NodeId node, AdminClient& admin) {
  const QuorumDescription quorum = admin.DescribeQuorum().value_or(QuorumDescription());
  for (const ReplicaStatus& voter : quorum.voters) {
    if (voter.key.id != node) continue;
    return absl::StrCat(
        "quorate metadata-quorum remove-controller --controller-id ", node.value(), " --controller-directory-id ",
        voter.key.directory.is_zero() ? "$(quorate storage random-uuid)" : voter.key.directory.ToString());
  }
  return "";
}

// The move is still better than a missing replica, so it goes ahead.
void WarnOfLostRack(NodeId broker, const Layout& before, bool may_shrink, const Context& context) {
  Layout after = before;
  if (!PlanEvacuation({broker}, &after, may_shrink).ok()) return;
  std::map<NodeId, std::string> rack_of;
  for (const Layout::Broker& each : before.brokers) rack_of[each.id] = each.rack;
  const auto count_racks = [&rack_of](const Layout::Partition& partition) {
    std::set<std::string> racks;
    for (const NodeId replica : partition.replicas) racks.insert(rack_of[replica]);
    return racks.size();
  };
  std::vector<std::string> narrowed;
  for (size_t p = 0; p < before.partitions.size(); ++p) {
    if (count_racks(after.partitions[p]) < count_racks(before.partitions[p]))
      narrowed.push_back(TopicAndIndex(before.partitions[p].name));
  }
  if (narrowed.empty() || rack_of[broker].empty()) return;
  Warn(context,
       absl::StrCat(narrowed.size(), " partition(s) give up the rack '", rack_of[broker],
                    "', where no other broker can take them: ", ListSome(narrowed),
                    ". To spread them again, start a broker in that rack, and run: quorate cluster rebalance"));
}

// Reports a failure of RequireAllTopicsVisible. A plan for a whole broker or cluster must cover every topic, so the
// command can't continue if ACLs may hide a topic from the user.
int FailOfHiddenTopics(const Context& context, const absl::Status& status) {
  if (!IsAccessDenied(status)) return Fail(context, status);
  return Fail(context, absl::StrCat("the plan could miss replicas, because ", status.message()), kDescribeAllRemedy);
}

int Decommission(const MoveArgs& args, AdminClient& admin, const Context& context) {
  if (args.cancel) return CancelDecommission(args, admin, context);
  if (absl::Status hidden = RequireAllTopicsVisible(admin); !hidden.ok()) return FailOfHiddenTopics(context, hidden);
  const NodeId broker(args.broker);
  ReplicaMover mover({[&](Layout* layout) { return PlanEvacuation({broker}, layout, args.may_shrink); },
                      [broker](const ReassignmentDescription& one) { return RemovesBroker(one, broker); }},
                     args.options, args.format, admin, context);
  absl::Status status = mover.Plan();
  if (status.ok()) status = CheckDecommission(broker, mover.placement());
  if (status.ok() && !args.options.dry_run) {
    status = SetCordon(admin, broker, true);
    // The broker is cordoned now, so it gets no new replicas. Plan again, because the controller may have placed a
    // replica on the broker after the first plan was made.
    if (status.ok()) status = mover.Plan();
  }
  if (!status.ok()) return Fail(context, status);
  WarnOfLostRack(broker, mover.placement().layout, args.may_shrink, context);
  const int exit_code = mover.Run();
  if (args.options.dry_run) return exit_code;
  if (exit_code != kExitOk) {
    Warn(context, absl::StrCat("broker ", args.broker, " stays cordoned; --cancel lifts the cordon"));
    return exit_code;
  }
  mover.Say(absl::StrCat("Broker ", args.broker, " holds no replicas, and gets no new ones."));
  if (const std::string command = RemoveControllerCommand(broker, admin); !command.empty())
    mover.Say(absl::StrCat("It also votes in the metadata quorum. To retire the node, also run: ", command));
  if (std::ranges::count(mover.placement().layout.brokers, broker, &Layout::Broker::id) > 0)
    mover.Say(absl::StrCat("Stop it, then run: quorate cluster unregister --id ", args.broker));
  return kExitOk;
}

int Rebalance(const MoveArgs& args, AdminClient& admin, const Context& context) {
  if (absl::Status hidden = RequireAllTopicsVisible(admin); !hidden.ok()) return FailOfHiddenTopics(context, hidden);
  const auto plan = [](Layout* layout) {
    PlanRebalance(layout);
    return absl::OkStatus();
  };
  ReplicaMover mover({plan, [](const ReassignmentDescription&) { return true; }, /*keeps_factor=*/true}, args.options,
                     args.format, admin, context);
  if (absl::Status status = mover.Plan(); !status.ok()) return Fail(context, status);
  for (const Layout::Broker& broker : mover.placement().layout.brokers) {
    if (broker.accepts) continue;
    Warn(context, absl::StrCat("broker ", broker.id.value(), " is left out, because it isn't running or is cordoned"));
  }
  // The controller moves the owners at once, so they needn't wait for the copies of other topics.
  if (const std::optional<int32_t> pinned = mover.placement().pinned) {
    if (*pinned > 0)
      mover.Say(absl::StrCat(args.options.dry_run ? "Would unpin " : "Unpinning ", *pinned, " partition(s)."));
    for (const auto& [name, nodes] : mover.placement().pins)
      mover.Say(absl::StrCat("  ", ReadableText(TopicAndIndex(name)), " is pinned to ", JoinIds(nodes)));
    const absl::StatusOr<int32_t> moved = args.options.dry_run ? absl::StatusOr<int32_t>(0) : admin.RebalanceOwners();
    if (!moved.ok()) return Fail(context, moved.status());
    if (*moved > 0) mover.Say(absl::StrCat("Gave ", *moved, " partition(s) another owner."));
  }
  // The controller has begun the moves of Raft groups too, and a new plan waits for them.
  if (std::ranges::count(mover.placement().layout.partitions, TopicKind::kRaft, &Layout::Partition::kind) > 0) {
    if (args.options.dry_run) Warn(context, "the controller chooses the moves of Raft groups, so this plan lacks them");
    if (absl::Status status = mover.Plan(); !status.ok()) return Fail(context, status);
  }
  const int exit_code = mover.Run();
  if (exit_code != kExitOk || args.options.dry_run) return exit_code;
  if (const auto elected = admin.ElectLeaders(Election::kPreferred, std::nullopt); !elected.ok())
    Warn(context, absl::StrCat("the preferred leaders weren't elected: ", elected.status().message()));
  mover.Say("The cluster is balanced.");
  return kExitOk;
}

int ConnectAndMove(const ConnectionArgs& connection, const MoveArgs& args, const Context& context,
                   int (*run)(const MoveArgs&, AdminClient&, const Context&)) {
  const absl::StatusOr<std::unique_ptr<AdminClient>> admin = Connect(context, connection);
  return admin.ok() ? run(args, **admin, context) : Fail(context, admin.status());
}

// Returns the name of an option that was given to both `command` and its parent, or an empty string.
std::string FindRepeatedOption(const CLI::App& command) {
  for (const CLI::Option* option : command.parse_order()) {
    const CLI::Option* const outer = command.get_parent()->get_option_no_throw(option->get_name());
    if (outer != nullptr && outer->count() > 0) return option->get_name();
  }
  return "";
}

}  // namespace

void AddMoveOptions(CLI::App* command, MoveOptions* options) {
  command->add_flag("--dry-run", options->dry_run, "Show which replicas would move, and change nothing");
  command->add_option("--throttle", options->throttle, "Copy at most this many bytes per second on each broker")
      ->type_name("BYTES")
      ->transform(WholeNumber(1, INT64_MAX));
}

void AddDecommissionCommand(CLI::App* brokers, ConnectionArgs* connection, OutputFormat* format, Context* context) {
  CLI::App* command = brokers->add_subcommand("decommission", "Move all replicas off a broker");
  command->footer("Needs DESCRIBE on the cluster and on all topics, because unauthorized topics are hidden.");
  auto args = std::make_shared<MoveArgs>();
  AddConnectionOptions(command, connection);
  AddOutputOption(command, format);
  AddMoveOptions(command, &args->options);
  command->add_option("ID", args->broker, "The broker's id")
      ->type_name("N")
      ->required()
      ->transform(WholeNumber(0, INT32_MAX));
  command->add_flag("--allow-fewer-replicas", args->may_shrink, "Drop the replicas that no other broker can take");
  command
      ->add_flag("--cancel", args->cancel,
                 "Stop the moves in progress, clear all throttles, and let the broker take replicas again")
      ->excludes("--dry-run", "--throttle", "--allow-fewer-replicas");
  command->callback([args, command, connection, format, context] {
    args->format = *format;
    const std::string repeated = FindRepeatedOption(*command);
    context->exit_code = repeated.empty() ? ConnectAndMove(*connection, *args, *context, &Decommission)
                                          : Fail(*context, absl::StrCat(repeated, " may be given only once"));
  });
}

void AddRebalanceCommand(CLI::App* cluster, Context* context) {
  CLI::App* command = cluster->add_subcommand("rebalance", "Spread replicas and leaders evenly over the brokers");
  command->footer("Needs DESCRIBE on the cluster and on all topics, because unauthorized topics are hidden.");
  auto args = std::make_shared<MoveArgs>();
  auto connection = std::make_shared<ConnectionArgs>();
  AddConnectionOptionsWithShortNames(command, connection.get());
  AddOutputOption(command, &args->format);
  AddMoveOptions(command, &args->options);
  command->callback(
      [args, connection, context] { context->exit_code = ConnectAndMove(*connection, *args, *context, &Rebalance); });
}

int ChangeReplicationFactor(const std::vector<std::string>& topics, size_t factor, const MoveOptions& options,
                            OutputFormat format, AdminClient& admin, const Context& context) {
  if (topics.empty()) {
    if (format == OutputFormat::kJson) WritePlanAsJson(*context.out, nlohmann::ordered_json::array());
    return kExitOk;
  }
  const std::set<std::string> names(topics.begin(), topics.end());
  ReplicaMover mover({[&](Layout* layout) { return PlanReplicationFactor(names, factor, layout); },
                      [&](const ReassignmentDescription& one) { return names.contains(one.partition.topic); }},
                     options, format, admin, context);
  if (absl::Status status = mover.Plan(); !status.ok()) return Fail(context, status);
  if (factor < kGrownReplicas) {
    if (absl::Status status = mover.ConfirmFactor(names); !status.ok()) return Fail(context, status);
  }
  const int exit_code = mover.Run();
  if (exit_code != kExitOk || options.dry_run) return exit_code;
  // Deleting a topic also ends its moves, which looks like success. So check that the topics still exist.
  for (const TopicDescription& topic : admin.DescribeTopics(topics).value_or(std::vector<TopicDescription>())) {
    if (KafkaErrorOf(topic.status) != kafka_errors::kUnknownTopicOrPartition) continue;
    return Fail(context, absl::StrCat("the topic ", topic.name, " was deleted meanwhile"));
  }
  mover.Say(absl::StrCat("The replication factor of ", ListSome(topics), " is ", factor, "."));
  if (factor < kInternalReplicasMax && std::ranges::any_of(topics, IsInternalTopic)) {
    Warn(context, "the controller may add replicas to an internal topic again; check with topics --describe");
  }
  return kExitOk;
}

std::string DescribeStranded(NodeId broker, const std::vector<TopicDescription>& topics) {
  std::vector<std::string> stranded;
  std::vector<std::string> offline;
  std::vector<std::string> only_there;
  for (const TopicDescription& topic : topics) {
    for (const PartitionDescription& partition : topic.partitions) {
      if (std::ranges::count(partition.replicas, broker) == 0) continue;
      stranded.push_back(TopicAndIndex({topic.name, partition.partition}));
      if (std::ranges::all_of(partition.isr, [&](NodeId id) { return id == broker; }))
        offline.push_back(stranded.back());
      if (partition.replicas.size() == 1) only_there.push_back(stranded.back());
    }
  }
  if (stranded.empty()) return "";
  // The remedy is `brokers decommission`. That command fails if the broker is stopped and has the only replica of a
  // partition. In that case, the user must first restart the broker or give the records up.
  const std::string remedy = only_there.empty() ? std::string("To replace them, run")
                                                : absl::StrCat("It has the only replica of ", ListSome(only_there),
                                                               ": ", kSaveSoleReplicas, ". Then run");
  return absl::StrCat("broker ", broker.value(), " strands a replica of ", ListSome(stranded), ". ",
                      offline.empty() ? "" : absl::StrCat("No other replica is in sync for ", ListSome(offline), ". "),
                      remedy, ": quorate brokers decommission ", broker.value());
}

}  // namespace quorate::cli
