#include "simulator/cluster/fleet.h"

#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"

namespace quorate::cluster_simulator {

namespace {

DeclaredTopic DrawWorkerTopic(const std::string& name, Random& random) {
  DeclaredTopic topic{.name = name};
  topic.partitions = Pick(random, {1, 3, 4, 6});
  topic.lease = absl::Seconds(Pick(random, {2, 2, 3, 5}));
  return topic;
}

}  // namespace

Fleet::Fleet(Cluster* cluster, Ledger* ledger, Events* events)
    : cluster_(cluster),
      events_(events),
      admin_(cluster, ledger),
      keys_(&cluster->scheduler(), &cluster->report()),
      is_upgraded_(cluster->plan().options.quorate_version_max == kQuorateVersionMax),
      ticks_(&cluster->scheduler(), &gate_) {
  Xoshiro random(cluster->plan().seed + 3);
  for (const char* name : kWorkerTopics) topics_.push_back(DrawWorkerTopic(name, random));
  topics_.front().replicas = Pick<int16_t>(random, {1, 1, 2});
  for (int host = cluster->plan().nodes() + 1; host <= kSoundHost; ++host) {
    std::vector<DeclaredTopic> topics = topics_;
    if (host != 1 && host != kSoundHost && random.Below(4) == 0) topics.pop_back();
    Instance& instance = instances_.emplace_back(host, std::move(topics), cluster, &conduct_, &keys_);
    const bool is_needed = instance.is_controller() || (IsMachine(1) && host >= kSoundHost - 1);
    if (is_needed || random.Below(5) == 0) instance.Start();
  }
  Tick();
}

void Fleet::Tick() {
  ticks_.PostAt(cluster_->scheduler().Now() + kTick, [this] { Tick(); });
  for (Instance& instance : instances_) instance.Tick();
}

const MetadataImage& Fleet::image() {
  for (int host = 1; host <= kSoundHost; ++host) {
    if (NodeOn(host) == nullptr) continue;
    MetadataImagePtr image = NodeOn(host)->image();
    cluster_->metadata_ledger().OnImage(host, *image);
    if (image->provenance().end > image_->provenance().end) image_ = std::move(image);
  }
  return *image_;
}

int Fleet::ControllerHost() {
  int host = kLastControllerHost;
  while (host > 1 && (NodeOn(host) == nullptr || !NodeOn(host)->status().active_controller)) --host;
  return host;
}

int Fleet::RunningHostFrom(int host) {
  for (int tries = 0; tries < kSoundHost && NodeOn(host) == nullptr; ++tries) host = host % kSoundHost + 1;
  return host;
}

void Fleet::Apply(const Event& event) {
  using enum EventKind;
  const int host = RunningHostFrom(event.node);
  cluster_->report().Trace(absl::StrCat("EVENT ", NameOf(event.kind), " on host ", host));
  Xoshiro random(event.choice);
  switch (event.kind) {
    case kStart:
      return StartAnother();
    case kReplaceWorkers:
      return ReplaceWorkers(random);
    case kIsolate:
    case kCutLink:
    case kOneWayLink:
      return Cut(event.kind, host, random);
    case kStallRequests:
      return cluster_->network().StallRequests(absl::Seconds(10), random.Next());
    case kThrow:
    case kHang:
    case kResign:
    case kCrashLoop:
      return AddFlaw(event.kind, host, random);
    case kGrowTopic:
    case kRecreateTopic:
    case kRaiseLease:
    case kReassign:
      return ChangeTopic(event.kind, host, random);
    case kChangeController:
      return ChangeController(random);
    case kUpgrade:
      return Upgrade();
    case kSnapshot:
      for (int each = 1; each <= kSoundHost; ++each) {
        if (NodeOn(each) != nullptr) NodeOn(each)->TakeSnapshot([](const absl::StatusOr<LogPosition>&) {});
      }
      return;
    case kHeal:
      if (random.Below(4) == 0) MendApplications();
      return Heal();
    default:
      Hit(event.kind, host);
      if (random.Below(2) == 0) Hit(kStart, host);
  }
}

void Fleet::Hit(EventKind kind, int host) {
  if (IsMachine(host)) return events_->Apply({kind, host});
  if (kind == EventKind::kStart) At(host).Start();
  if (kind == EventKind::kCrash) At(host).Kill();
  if (kind == EventKind::kPowerLoss) At(host).CutPower();
  if (kind == EventKind::kGracefulStop) At(host).Leave();
  if (kind == EventKind::kPause) At(host).Freeze(true);
}

void Fleet::Cut(EventKind kind, int host, Random& random) {
  const int controller = ControllerHost();
  const bool cuts_way_out = random.Below(2) == 0;
  for (int other = 1; other <= kSoundHost; ++other) {
    if (other == host || (kind == EventKind::kCutLink && other != controller)) continue;
    if (kind != EventKind::kOneWayLink || cuts_way_out) cluster_->network().SetLink(host, other, Link::kDropping);
    if (kind != EventKind::kOneWayLink || !cuts_way_out) cluster_->network().SetLink(other, host, Link::kDropping);
  }
}

void Fleet::AddFlaw(EventKind kind, int host, Random& random) {
  using enum Flaw::Place;
  // A majority of the controllers must stay up.
  const bool is_spared = kind == EventKind::kCrashLoop && host < kLastControllerHost;
  if (is_spared || IsMachine(host) || host == kSoundHost) host = Pick(random, {kFirstWorkerHost - 1, kSoundHost - 1});
  if (kind == EventKind::kCrashLoop)
    return At(host).CrashAfterEachStart(absl::Milliseconds(Pick(random, {300, 2000, 4000, 3'600'000})));
  Flaw& flaw = conduct_.flaws.emplace_back();
  if (kind == EventKind::kResign) {
    flaw.act = Pick(random, {Flaw::Act::kResigns, Flaw::Act::kFails});
    flaw.place = Pick(random, {kOnAcquired, kAtWork, kAtWork, kOnHandOver});
  } else {
    flaw.act = kind == EventKind::kThrow ? Flaw::Act::kThrows : Flaw::Act::kHangs;
    flaw.place = Pick(random, {kOnAcquired, kOnAcquired, kOnHandOver, kOnLost});
    flaw.hang = absl::Seconds(Pick(random, {3, 8, 3600}));
  }
  if (random.Below(2) == 0) {
    flaw.host = host;
  } else {
    flaw.partition.first = kWorkerTopics[random.Below(kWorkerTopics.size())];
    flaw.partition.second = Pick(random, {0, 0, 1, 2});
  }
}

void Fleet::ChangeTopic(EventKind kind, int host, Random& random) {
  const std::string name = kWorkerTopics[random.Below(kWorkerTopics.size())];
  const std::optional<TopicInfo> topic = image().FindTopic(name);
  if (!topic.has_value()) return CreateMissingTopics();
  if (kind == EventKind::kRaiseLease) return admin_.Configure(name, {{std::string(kLeaseKey), "7000"}});
  if (kind == EventKind::kGrowTopic) return admin_.Grow(name, topic->partition_count + Pick(random, {1, 1, 3}));
  if (kind == EventKind::kRecreateTopic) {
    admin_.DeleteTopic(name);
    return CreateTopic(DrawWorkerTopic(name, random));
  }
  if (NodeOn(host) == nullptr) return;
  PartitionHistory partition;
  partition.topic = name;
  partition.id.partition = static_cast<int32_t>(random.Below(static_cast<uint64_t>(topic->partition_count)));
  admin_.Reassign(partition, std::vector{NodeOn(host)->status().id.value()});
}

void Fleet::CreateTopic(const DeclaredTopic& topic) {
  admin_.CreateTopicWith(topic.name, topic.partitions, 1,
                         {{std::string(kDataPlaneKey), "ownership"},
                          {std::string(kLeaseKey), absl::StrCat(absl::ToInt64Milliseconds(*topic.lease))}});
}

void Fleet::CreateMissingTopics() {
  for (const DeclaredTopic& topic : topics_) {
    if (!image().FindTopic(topic.name).has_value()) CreateTopic(topic);
  }
}

void Fleet::ChangeController(Random& random) {
  const int host = ControllerHost();
  if (NodeOn(host) != nullptr && random.Below(2) == 0)
    return NodeOn(host)->TransferLeadership(std::nullopt, absl::Seconds(2), [](const absl::Status&) {});
  const EventKind fault = Pick(random, {EventKind::kCrash, EventKind::kCrash, EventKind::kPause, EventKind::kIsolate});
  fault == EventKind::kIsolate ? Cut(fault, host, random) : Hit(fault, host);
  Hit(EventKind::kStart, host);
}

void Fleet::StartAnother() {
  for (Instance& instance : instances_) {
    if (!instance.runs()) return instance.Start();
  }
}

void Fleet::ReplaceWorkers(Random& random) {
  std::vector<Instance*> old;
  for (Instance& instance : instances_) {
    if (instance.runs() && !instance.is_controller()) old.push_back(&instance);
  }
  for (Instance* instance : old) {
    StartAnother();
    cluster_->RunFor(absl::Milliseconds(Pick(random, {0, 300, 1000})));
    instance->Leave();
  }
}

void Fleet::Upgrade() {
  if (std::exchange(is_upgraded_, true)) return;
  for (Instance& instance : instances_) {
    instance.AllowNewestLevel();
    if (!instance.is_controller()) continue;
    instance.Kill();
    instance.Start();
    cluster_->RunFor(absl::Milliseconds(500));
  }
}

void Fleet::Heal() {
  events_->Heal();
  for (Instance& instance : instances_) {
    instance.Freeze(false);
    if (instance.is_controller()) instance.Start();
  }
}

void Fleet::MendApplications() {
  conduct_.flaws.clear();
  for (Instance& instance : instances_) instance.CrashAfterEachStart(std::nullopt);
}

}  // namespace quorate::cluster_simulator
