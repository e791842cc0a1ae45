#include "simulator/cluster/fleet_checks.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "quorate/metrics.h"

namespace quorate::cluster_simulator {
namespace {

// A partition may meet several flawed hosts in turn, and wait for a stall and a lease on each.
constexpr absl::Duration kOwnerLimit = absl::Seconds(90);
constexpr absl::Duration kSettlingLimit = absl::Minutes(10);
// The average pause between the attempts at a flawed partition.
constexpr absl::Duration kSettledPauseMin = absl::Milliseconds(1500);
// Far below the shortest lease.
constexpr absl::Duration kOrderlyGapMax = absl::Milliseconds(600);

class FleetChecks {
 public:
  FleetChecks(Cluster& cluster, Fleet& fleet) : cluster_(cluster), fleet_(fleet), report_(cluster.report()) {}

  void AwaitOwners() {
    Require("gets-owners", kOwnerLimit, [this] { return MissingOwner(); });
  }

  void Run() {
    fleet_.Upgrade();
    supervises_ = true;
    const bool has_flaws =
        !fleet_.conduct().flaws.empty() || std::ranges::any_of(fleet_.instances(), &Instance::crashes);
    if (has_flaws) Settle("flawed applications");
    fleet_.MendApplications();
    Settle("sound applications");
    CheckDepartures();
    report_.Trace("PHASE health");
    Require("healthy", kSettlingLimit, [this] { return HealthProblemText(); });
  }

 private:
  Instant Now() { return cluster_.scheduler().Now(); }

  void Require(const std::string& property, absl::Duration limit, absl::FunctionRef<std::string()> problem) {
    for (const Instant end = Now() + limit; !report_.failed(); cluster_.RunFor(Fleet::kTick)) {
      if (supervises_) Supervise();
      const std::string text = problem();
      if (text.empty()) return;
      if (Now() >= end) return report_.Violate(property, absl::StrCat(text, " after ", absl::FormatDuration(limit)));
    }
  }

  // The controllers run, and so does one sound instance with all topics.
  void Supervise() {
    for (Instance& instance : fleet_.instances()) {
      if (instance.host() == kSoundHost || (instance.is_controller() && !instance.crashes())) instance.Start();
    }
    fleet_.CreateMissingTopics();
  }

  bool IsFlawed(const TopicAndIndex& partition) {
    return std::ranges::count(fleet_.conduct().flaws, partition, &Flaw::partition) > 0;
  }

  std::string MissingOwner() {
    const MetadataImage& image = fleet_.image();
    for (const char* name : kWorkerTopics) {
      const std::optional<TopicInfo> topic = image.FindTopic(name);
      if (!topic.has_value()) return absl::StrCat(name, " doesn't exist");
      for (int32_t index = 0; index < topic->partition_count; ++index) {
        const auto serves = [&](const Instance& instance) {
          return instance.runs() && !instance.crashes() && instance.application()->Serves({topic->id, index});
        };
        if (std::ranges::any_of(fleet_.instances(), serves) || IsFlawed({name, index})) continue;
        const NodeId leader = image.FindPartition(topic->id, index)->leader;
        return absl::StrCat(name, "-", index, ", with leader ", leader.value(), ", has no owner at work");
      }
    }
    return "";
  }

  std::string MoveSince(std::map<TopicAndIndex, int>& before) {
    for (const auto& [partition, count] : fleet_.keys().acquisitions()) {
      if (count - before[partition] > (IsFlawed(partition) ? settled_span_ / kSettledPauseMin : 0))
        return absl::StrCat(partition.first, "-", partition.second, " is acquired ", count, " times so far");
    }
    return MissingOwner();
  }

  void Settle(const std::string& phase) {
    report_.Trace("PHASE " + phase);
    std::map<TopicAndIndex, int> before = fleet_.keys().acquisitions();
    Instant settled_at = Now() + settled_span_;
    std::string last_move = "the owners are new";
    Require("owners-settle", kSettlingLimit, [&] {
      if (std::string move = MoveSince(before); !move.empty()) {
        last_move = std::move(move);
        AwaitOwners();
        before = fleet_.keys().acquisitions();
        settled_at = Now() + settled_span_;
      }
      return Now() < settled_at ? last_move : "";
    });
  }

  // Up to two instances leave shortly after each other, so the second may be the first one's successor.
  void CheckDepartures() {
    if (report_.failed()) return;
    report_.Trace("PHASE departures");
    Random& random = cluster_.scheduler().random();
    fleet_.conduct().orderly_drain = absl::Seconds(Pick(random, {0, 0, 3}));
    int departures = 0;
    for (Instance& instance : fleet_.instances()) {
      if (!instance.runs() || !instance.is_worker() || instance.host() == kSoundHost || ++departures > 2) continue;
      report_.Count("orderly departures checked");
      instance.Leave();
      cluster_.RunFor(absl::Milliseconds(Pick(random, {0, 1, 20})));
    }
    Instant drained_at = Now();
    Require("hands-over", kOwnerLimit, [&] {
      for (const Instance& instance : fleet_.instances()) {
        if (instance.runs() && instance.application()->drains()) drained_at = Now();
      }
      std::string gap = MissingOwner();
      if (gap.empty()) drained_at = Now();
      if (Now() - drained_at > kOrderlyGapMax) report_.Violate("hands-over", gap + ", although nothing drains");
      if (std::ranges::any_of(fleet_.instances(), &Instance::leaves)) gap = "an instance still shuts down";
      return gap;
    });
  }

  std::string HealthProblemText() {
    std::string text;
    // Unlike a worker, the node with an id is missed. And a topic with a standby needs a second instance.
    fleet_.At(kFirstWorkerHost - 1).Start();
    fleet_.image().ForEachBroker([&](const BrokerInfo& broker) {
      if (!broker.active()) text = absl::StrCat("node ", broker.id.value(), " is registered, but not active");
      return true;
    });
    if (!text.empty()) return text;
    for (const MetricFamily& family : fleet_.NodeOn(fleet_.ControllerHost())->CollectMetrics()) {
      if (family.name != "quorate_health_problems") continue;
      const auto problem = std::ranges::find_if(family.samples, [](const auto& sample) { return sample.value != 0; });
      if (problem == family.samples.end()) return "";
      cluster_.RunFor(absl::Seconds(1));  // collecting the metrics at every step is too slow
      return "the controller reports " + absl::StrJoin(problem->labels, " ", absl::PairFormatter("="));
    }
    return "the controller reports nothing about health";
  }

  Cluster& cluster_;
  Fleet& fleet_;
  Report& report_;
  // The owners have settled when none has changed for this long. That covers a round of any flaw without a backoff.
  const absl::Duration settled_span_ = 3 * cluster_.plan().options.data_plane_stall;
  bool supervises_ = false;
};

}  // namespace

void AwaitOwners(Cluster& cluster, Fleet& fleet) { FleetChecks(cluster, fleet).AwaitOwners(); }

void CheckFleet(Cluster& cluster, Fleet& fleet) { FleetChecks(cluster, fleet).Run(); }

}  // namespace quorate::cluster_simulator
