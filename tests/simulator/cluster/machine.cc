#include "simulator/cluster/machine.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "quorate/metrics.h"
#include "simulator/cluster/settings.h"

namespace quorate::cluster_simulator {

namespace {

constexpr int64_t kDiskDelayNanosMax = 400'000;

DirectoryId DirectoryOf(uint64_t number) { return DirectoryId(Uuid(5, 1000 + number)); }

std::vector<Voter> VotersOf(const Plan& plan) {
  std::vector<Voter> voters;
  for (int id = plan.shape == Shape::kDedicated ? plan.nodes() : 1; id <= plan.nodes(); ++id) {
    voters.push_back({{NodeId(id), DirectoryOf(static_cast<uint64_t>(id))}, {ControllerEndpointOf(id)}, 0, 1});
  }
  return voters;
}

absl::StatusOr<std::unique_ptr<Node>> CreateNode(NodeOptions options, FileStorageOptions storage,
                                                 NodeDependencies dependencies) {
  absl::StatusOr<std::unique_ptr<DataDirectory>> directory = DataDirectory::Open(std::move(storage));
  if (!directory.ok()) return directory.status();
  dependencies.directory = *std::move(directory);
  // As in `quorate server`.
  if (options.initial_registration_timeout == absl::InfiniteDuration())
    options.initial_registration_timeout = absl::Minutes(1);
  return Node::Create(std::move(options), std::move(dependencies));
}

}  // namespace

class Machine::Sink final : public LogSink {
 public:
  explicit Sink(Machine* machine) : machine_(machine) {}
  [[nodiscard]] bool Enabled(LogLevel level) const override { return level != LogLevel::kDebug; }
  void Write(LogLevel level, absl::string_view component, absl::string_view line) override {
    if (!Enabled(level) || machine_->dying_) return;
    ++machine_->log_lines_;
    if (absl::StartsWith(line, "event=partition_offline")) machine_->report_->Count(kOfflineCausesLogged);
    machine_->report_->Trace(absl::StrCat("  node ", machine_->id(), " ", component, " ", line));
    if (absl::StartsWith(line, "event=replica_move")) machine_->NoteMove(line);
  }

 private:
  Machine* const machine_;
};

Machine::Machine(int id, const Plan& plan, Scheduler* scheduler, Network* network, MetadataLedger* metadata,
                 ShardLedger* shards, Report* report)
    : plan_(plan),
      scheduler_(scheduler),
      network_(network),
      shards_(shards),
      report_(report),
      options_(plan.options),
      random_(scheduler->random().Next()),
      disk_(scheduler->random().Next()),
      disk_gate_{false, kDiskDelayNanosMax, &process_gate_},
      next_data_directory_(100 * static_cast<uint64_t>(id)),
      metadata_directory_(static_cast<uint64_t>(id)),
      watch_(id, metadata, report) {
  if (plan.shards) clock_rate_.percent = Pick(random_, {100, 100, 104, 110, 110});
  options_.id = NodeId(id);
  shards->AddDisk(options_.id, &shard_logs_);
  options_.is_broker = id <= plan.brokers();
  options_.is_controller = plan.shape != Shape::kDedicated || !options_.is_broker;
  options_.controller_listener_names = {"CONTROLLER"};
  for (const Voter& voter : VotersOf(plan)) {
    if (plan.voter_setup == VoterSetup::kStatic) {
      options_.static_voters.push_back({{voter.key.id, DirectoryId()}, voter.endpoints});
    } else {
      options_.bootstrap_servers.push_back(voter.endpoints.front());
    }
  }
  options_.auto_join = options_.is_controller && plan.voter_setup == VoterSetup::kAutoJoin;
  options_.log_dirs = {options_.is_broker ? kDataPath : kMetadataPath};
  if (options_.is_broker) {
    options_.listeners.push_back(BrokerEndpointOf(id));
    for (int left = plan.data_directories; left > 0; --left) AddDirectory();
  }
  if (options_.is_controller) {
    options_.listeners.push_back(ControllerEndpointOf(id));
    options_.metadata_log_dir = kMetadataPath;
    Format(kMetadataPath, metadata_directory_);
  }
}

void Machine::Format(const std::string& path, uint64_t directory) {
  DirectoryIdentity identity;
  identity.cluster_id = SimulatedClusterId();
  identity.node_id = options_.id;
  identity.directory_id = DirectoryOf(directory);
  if (path == kMetadataPath && plan_.voter_setup != VoterSetup::kStatic) {
    std::vector<Voter> voters = VotersOf(plan_);
    if (voters.size() == 1) voters.front().key.directory = identity.directory_id;  // --standalone
    if (voters.size() == 1 || std::cmp_equal(directory, id())) identity.initial_voters = std::move(voters);
  }
  const absl::Status formatted = FormatDirectory(&disk_, path, identity);
  if (!formatted.ok()) report_->Violate("starts", formatted.ToString());
}

FileStorageOptions Machine::MetadataStorage() {
  FileStorageOptions storage;
  storage.path = metadata_path();
  storage.segment_bytes = kMetadataSegmentBytes;
  storage.files = &disk_;
  storage.executors = this;
  storage.clock = this;
  storage.log_sink = std::make_shared<Sink>(this);
  return storage;
}

std::unique_ptr<Executor> Machine::MakeSerial(absl::string_view name) {
  const bool for_data = name == "quorate-journal" || name == "quorate-settle" || name == "quorate-read" ||
                        name == "quorate-sync" || name == "quorate-copy";
  const bool for_metadata = name == "quorate-log" || name == "quorate-vote" || name == "quorate-prepare";
  const bool waits_for_disk = for_data || (for_metadata && !options_.is_controller);
  const Gate* gate = for_metadata ? &metadata_gate_ : &process_gate_;
  if (waits_for_disk) gate = &disk_gate_;
  if (name == "quorate-plane") gate = &plane_gate_;
  if (name == "quorate-apply" || name == "quorate-image") gate = &apply_gate_;
  return std::make_unique<Lane>(scheduler_, gate, clock_rate_);
}

absl::Status Machine::Start() {
  if (node_ != nullptr) return absl::OkStatus();
  if (is_broker()) options_.log_dirs.assign(kDataPaths.begin(), kDataPaths.begin() + directories());
  NodeOptions options = options_;
  ApplySettings(extreme_settings_, &options);
  // Extreme settings are drawn at random from their whole allowed range, so they may contradict each other. If the node
  // rejects them, drop them, as an operator would.
  if (has_extreme_settings() && !ValidateNodeOptions(options).ok()) {
    extreme_settings_.clear();
    options = options_;
  }
  report_->Trace(
      absl::StrCat("node ", id(), " starts ", absl::StrJoin(extreme_settings_, " ", absl::PairFormatter("="))));
  network_->SetHostState(id(), HostState::kRunning);
  may_halt_ = disk_is_faulty_;
  damaged_before_load_.reset();
  has_failed_directory_ = disk_is_faulty_ && directories() > 1;
  NodeDependencies dependencies;
  dependencies.clock = this;
  dependencies.random = &random_;
  dependencies.files = &disk_;
  dependencies.executors = this;
  dependencies.log_sink = std::make_shared<Sink>(this);
  dependencies.network = network_->Attach(id(), &process_gate_);
  dependencies.observer = &watch_;
  if (plan_.shards && is_broker()) {
    application_ = std::make_unique<Application>(
        Application::Parts{scheduler_, &process_gate_, &disk_gate_, clock_rate_, &shard_logs_, shards_, report_});
    dependencies.data_plane = application_.get();
  }
  dependencies.on_fault = [this](const absl::Status& cause) { OnHalt(cause); };
  absl::StatusOr<std::unique_ptr<Node>> node = CreateNode(options, MetadataStorage(), std::move(dependencies));
  absl::Status started = node.status();
  if (node.ok()) {
    node_ = *std::move(node);
    started = node_->Start();
  }
  if (started.ok()) return started;
  report_->Trace(absl::StrCat("node ", id(), " doesn't start: ", started.message()));
  // Of all damage, only that in the journal or the catalog may keep a node from starting.
  if (!may_halt_ && !IsDamaged("")) report_->Violate("starts", absl::StrCat("node ", id(), ": ", started.message()));
  Kill();
  return started;
}

void Machine::OnHalt(const absl::Status& cause) {
  if (dying_) return;
  halted_ = true;
  const std::string text = absl::StrCat("node ", id(), " halts: ", cause.message());
  report_->Trace(text);
  // As in Kafka, a broker halts when it can't register in time. Such a halt isn't a violation.
  const bool could_not_register = absl::StrContains(cause.message(), "initial.broker.registration.timeout.ms");
  const bool could_not_load = damaged_before_load_ && absl::StrContains(cause.message(), *damaged_before_load_);
  if (!may_halt_ && !in_conflict_ && !could_not_register && !could_not_load) report_->Violate("keeps-running", text);
}

void Machine::OnSnapshotDamaged(const std::string& path, Offset end) {
  if (node_ != nullptr && node_->DescribeQuorum().applied_end < end) damaged_before_load_ = path;
}

void Machine::NoteMove(absl::string_view line) {
  std::map<std::string, std::string> fields;
  for (const absl::string_view word : absl::StrSplit(line, ' ')) fields.insert(absl::StrSplit(word, '='));
  report_->Count(fields["event"]);
  const std::optional<size_t> directory = DataDirectoryOf(fields[fields["event"] == "replica_moved" ? "to" : "path"]);
  if (directory.has_value())
    on_move_({TopicId(Uuid::Parse(fields["topic_id"]).value()), std::stoi(fields["partition"])}, *directory);
}

void Machine::End(HostState state, testing::Survival survival) {
  dying_ = true;
  network_->SetHostState(id(), state);
  disk_.Freeze();
  // The node's destructor runs queued calls, which a process that dies wouldn't.
  const ShardLogs stored = shard_logs_;
  node_.reset();
  application_.reset();
  shard_logs_ = stored;
  if (survival != testing::Survival::kAll) {
    for (auto& [id, log] : shard_logs_) log.records.resize(log.durable);
  }
  disk_.Thaw(survival);
  dying_ = halted_ = drained_ = process_gate_.closed = plane_gate_.closed = false;
}

void Machine::CutPower() {
  End(HostState::kPoweredOff, Pick(random_, {testing::Survival::kNone, testing::Survival::kRandom}));
  if (!plan_.syncs()) copies().ForgetRecords();
}

void Machine::Exit() {
  // A process whose disk hangs can't close its files.
  if (!disk_gate_.IsClosed()) node_.reset();
  Kill();
}

void Machine::Drain() {
  if (node_ == nullptr) return;
  node_->BeginControlledShutdown(absl::Seconds(3), [this](const absl::Status&) { drained_ = true; });
}

void Machine::TakeSnapshot() {
  if (node_ != nullptr) node_->TakeSnapshot([](const absl::StatusOr<LogPosition>&) {});
}

void Machine::AddDirectory() {
  if (directories() == kDataPaths.size()) return;
  Format(kDataPaths[directories()], next_data_directory_);
  data_directories_.push_back(next_data_directory_++);
}

void Machine::ReplaceDisk(bool keep_directory_id) {
  for (size_t index = 0; index < directories(); ++index) ReplaceDirectory(index, keep_directory_id);
}

void Machine::ReplaceDirectory(size_t index, bool keep_directory_id) {
  report_->Trace(absl::StrCat("node ", id(), " gets an empty disk for ", kDataPaths[index]));
  Heal();
  disk_.RemoveTree(kDataPaths[index]);
  copies().OnReplaced(index);
  if (index == 0) ReplaceShardVolume();
  if (kDataPaths[index] == metadata_path()) watch_.state() = {};
  if (!keep_directory_id) data_directories_[index] = next_data_directory_++;
  Format(kDataPaths[index], data_directories_[index]);
}

void Machine::ReplaceMetadataDisk(bool keep_directory_id) {
  constexpr uint64_t kDirectoryStride = 1000;  // beyond the numbers of all data directories
  if (!keep_directory_id && plan_.voter_setup != VoterSetup::kInitialControllers)
    metadata_directory_ += kDirectoryStride;
  report_->Trace(absl::StrCat("node ", id(), " gets the empty metadata disk ", metadata_directory_));
  disk_.RemoveTree(kMetadataPath);
  watch_.state() = {};
  Format(kMetadataPath, metadata_directory_);
}

void Machine::ReplaceShardVolume() {
  shard_logs_.clear();
  shards_->OnDataDestroyed();
}

void Machine::Restore(const Backup& backup) {
  report_->Trace(absl::StrCat("node ", id(), " is restored"));
  disk_.Load(backup.disk);
  data_directories_ = backup.data_directories;
  watch_.state() = backup.metadata_log;
  shard_logs_ = backup.shard_logs;
  if (is_broker()) shards_->OnRestored();
}

void Machine::RollBackRecords(const Backup& earlier) {
  disk_.RollBackRecords(earlier.disk);
  shard_logs_ = earlier.shard_logs;
  shards_->OnWritesForgotten(options_.id);
}

void Machine::SlowDown(Slowness part, absl::Duration lag) {
  if (part == Slowness::kDataDisk) disk_gate_.lag = lag;
  if (part == Slowness::kMetadataDisk) metadata_gate_.lag = lag;
  if (part == Slowness::kStateMachine) apply_gate_.lag = lag;
}

void Machine::FailDisk(std::optional<size_t> directory) {
  disk_.Fail(directory);
  has_failed_directory_ = directories() > 1;
  disk_is_faulty_ = may_halt_ = true;
  // A failed sync drops the dirty pages. With quorate.data.flush=none, any record may have been in those pages.
  if (!plan_.syncs()) copies().ForgetRecords(directory);
}

void Machine::FillDisk(std::optional<size_t> directory) {
  disk_.Fill(directory);
  disk_is_faulty_ = may_halt_ = true;
}

void Machine::Heal() {
  process_gate_.closed = plane_gate_.closed = disk_gate_.closed = disk_is_faulty_ = false;
  disk_gate_.delay_nanos_max = kDiskDelayNanosMax;
  disk_.Heal();
  wall_leap_ = {};
}

bool Machine::ReportsZero(absl::string_view metric) const {
  return node_ != nullptr && std::ranges::any_of(node_->CollectMetrics(), [&](const MetricFamily& family) {
           return family.name == metric &&
                  std::ranges::all_of(family.samples, [](const MetricSample& sample) { return sample.value == 0; });
         });
}

}  // namespace quorate::cluster_simulator
