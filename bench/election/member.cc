#include "member.h"

#include <unistd.h>

#include <atomic>
#include <cstdlib>
#include <iostream>
#include <mutex>

#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "callers.h"
#include "member_faults.h"
#include "member_settings.h"
#include "member_trace.h"
#include "quorate/quorum_node.h"
#include "quorate/status.h"
#include "quorate/storage_adapters.h"
#include "quorate/system.h"
#include "quorate/transport_adapters.h"

namespace quorate::bench {
namespace {

constexpr char kFirstWrite[] = "first write of this leader";

struct MemberOptions {
  ClusterId cluster_id;
  ReplicaKey self;
  std::vector<Voter> voters;
  uint16_t port = 0;  // behind a relay, not that of the voter set
  std::string directory = "data";
  MemberSettings settings;
};

// Every line with the time that the parent's figures are on: to see where the milliseconds of a trial went.
class StderrSink final : public LogSink {
 public:
  bool Enabled(LogLevel) const override { return true; }
  void Write(LogLevel, absl::string_view component, absl::string_view line) override {
    absl::FPrintF(stderr, "%d %d %s %s\n", NowNanos(), getpid(), component, line);
  }
};

// Says when the first record of an epoch arrives.
class FirstOfEpoch final : public StateMachine {
 public:
  explicit FirstOfEpoch(MemberTrace* trace) : trace_(trace) {}
  void set_apply_ms(double each) { apply_ms_ = each; }
  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) {
      if (const double ms = apply_ms_; ms > 0) absl::SleepFor(absl::Milliseconds(ms));
      if (record.epoch == epoch_) continue;
      epoch_ = record.epoch;
      // Who proposed it says "acked" in a moment, and one waking of the parent is enough.
      if (record.result != nullptr && record.data == kFirstWrite) {
        trace_->Note(NowNanos(), "applied", epoch_.value());
      } else {
        trace_->Say(NowNanos(), "applied", epoch_.value());
      }
    }
    return absl::OkStatus();
  }

 private:
  MemberTrace* const trace_;
  Epoch epoch_{-1};
  std::atomic<double> apply_ms_{0};
};

int FailMember(const absl::Status& status) {
  absl::FPrintF(stderr, "election member: %s\n", status.message());
  return 1;
}

class Member {
 public:
  Member(const MemberOptions& options, MemberPort* port)
      : options_(options), port_(port), disk_(PosixFileSystem()), observer_(&trace_), state_machine_(&trace_) {}

  absl::Status Start();
  void Run();
  void Stop();

 private:
  absl::StatusOr<QuorumDependencies> Dependencies();
  void OnLeadership(const Leadership& leadership);
  void Call(Epoch epoch);
  void SayWhenReady();
  void Obey(const std::string& line);
  void Read(const Callers::Done& done);
  [[nodiscard]] Proposal OneRecord() const;
  void Write(const Callers::Done& done);
  void Rest();

  const MemberOptions options_;
  MemberPort* const port_;
  MemberTrace trace_{STDOUT_FILENO};
  StallingFileSystem disk_;
  RoleObserver observer_;
  FirstOfEpoch state_machine_;
  std::shared_ptr<LogSink> log_sink_;
  CuttableTransport* network_ = nullptr;  // the node's
  std::unique_ptr<DataDirectory> directory_;
  std::unique_ptr<TcpListener> listener_;
  Epoch wrote_in_{-1};  // apply thread: this node's newest leadership
  std::unique_ptr<QuorumNode> node_;
  Callers caller_{"", &trace_, [this](const Callers::Done& done) { Write(done); }};
  Callers readers_{"reads", &trace_, [this](const Callers::Done& done) { Read(done); }};
  Callers writers_{"writes", &trace_, [this](const Callers::Done& done) { Write(done); }};
};

absl::StatusOr<QuorumDependencies> Member::Dependencies() {
  if (!disk_.Exists(options_.directory).value_or(false)) {
    DirectoryIdentity identity;
    identity.cluster_id = options_.cluster_id;
    identity.node_id = options_.self.id;
    identity.directory_id = options_.self.directory;
    identity.initial_voters = options_.voters;
    if (absl::Status done = FormatDirectory(PosixFileSystem(), options_.directory, identity); !done.ok()) return done;
  }
  disk_.set_sync_ms(options_.settings.sync_ms);
  state_machine_.set_apply_ms(options_.settings.apply_ms);
  FileStorageOptions storage;
  storage.path = options_.directory;
  storage.files = &disk_;
  absl::StatusOr<std::unique_ptr<DataDirectory>> directory = DataDirectory::Open(std::move(storage));
  if (!directory.ok()) return directory.status();
  directory_ = *std::move(directory);

  TcpListenerOptions listening;
  for (const Voter& voter : options_.voters) {
    if (voter.key == options_.self) listening.bind = voter.endpoints.front();
  }
  listening.bind.port = options_.port;
  absl::StatusOr<std::unique_ptr<TcpListener>> listener = port_->Listen(std::move(listening));
  if (!listener.ok()) return listener.status();
  listener_ = *std::move(listener);

  if (options_.settings.log) log_sink_ = std::make_shared<StderrSink>();
  TcpTransportOptions tcp;
  tcp.listener = listener_.get();
  tcp.log_sink = log_sink_;
  auto network = std::make_unique<CuttableTransport>(NewTcpTransport(std::move(tcp)));
  network_ = network.get();

  QuorumDependencies dependencies;
  dependencies.log = directory_->MakeLogStore();
  dependencies.election_state = directory_->MakeElectionStateStore();
  dependencies.transport = std::move(network);
  dependencies.log_sink = log_sink_;
  dependencies.state_machine = &state_machine_;
  dependencies.on_fault = [](const absl::Status& cause) {
    FailMember(cause);
    _exit(1);  // the parent says which member ended
  };
  dependencies.observer = &observer_;
  return dependencies;
}

absl::Status Member::Start() {
  absl::StatusOr<QuorumDependencies> dependencies = Dependencies();
  if (!dependencies.ok()) return dependencies.status();
  QuorumOptions quorum;
  quorum.cluster_id = options_.cluster_id;
  quorum.self = options_.self;
  quorum.initial_voters = options_.voters;
  for (const Voter& voter : options_.voters) {
    if (voter.key != options_.self || options_.settings.advertise.empty()) continue;
    quorum.advertised_endpoints = voter.endpoints;
    quorum.advertised_endpoints.front().listener = options_.settings.advertise;
  }
  quorum.timeouts = TimeoutsOf(options_.settings);
  absl::StatusOr<std::unique_ptr<QuorumNode>> node = QuorumNode::Create(std::move(quorum), *std::move(dependencies));
  if (!node.ok()) return node.status();
  node_ = *std::move(node);
  if (absl::Status served = port_->ServeClients(node_.get()); !served.ok()) return served;
  if (absl::Status started = listener_->Start(); !started.ok()) return started;
  node_->WatchLeadership([this](const Leadership& leadership) { OnLeadership(leadership); });
  if (absl::Status started = node_->Start(); !started.ok()) return started;
  SayWhenReady();
  return absl::OkStatus();
}

void Member::OnLeadership(const Leadership& leadership) {
  if (leadership.leader == kNoNode) return;
  trace_.Note(NowNanos(), "leader", leadership.epoch.value(), leadership.leader.value());
  // Proposals are taken from the moment of election on; `is_self` only comes when the first record is committed.
  if (leadership.leader != options_.self.id || leadership.epoch == wrote_in_) return;
  wrote_in_ = leadership.epoch;
  Proposal first;
  first.records = {kFirstWrite};
  first.timeout = absl::Minutes(1);  // it may wait behind large records
  first.expected_epoch = leadership.epoch;
  node_->Propose(std::move(first), [this, epoch = leadership.epoch](absl::StatusOr<Proposed> result) {
    if (result.ok()) trace_.Say(NowNanos(), "acked", epoch.value());
  });
  for (int i = 0; i < options_.settings.load; ++i) Call(leadership.epoch);
}

// One caller: writes again as soon as it was answered, until this node leads no more.
void Member::Call(Epoch epoch) {
  Proposal proposal = OneRecord();
  proposal.expected_epoch = epoch;
  node_->Propose(std::move(proposal), [this, epoch](const absl::StatusOr<Proposed>& result) {
    if (result.ok() || absl::IsDeadlineExceeded(result.status())) Call(epoch);
  });
}

Proposal Member::OneRecord() const {
  Proposal proposal;
  proposal.records.emplace_back(options_.settings.record_bytes, 'w');
  proposal.timeout = DeadlineOf(options_.settings);
  return proposal;
}

void Member::Write(const Callers::Done& done) {
  node_->Write(OneRecord(), [done](const absl::StatusOr<Proposed>& result) { done(result.status()); });
}

void Member::Read(const Callers::Done& done) {
  node_->ReadBarrier(DeadlineOf(options_.settings),
                     [done](const absl::StatusOr<Offset>& read) { done(read.status()); });
}

void Member::Rest() {
  for (Callers* callers : {&caller_, &readers_, &writers_}) callers->Rest();
}

void Member::SayWhenReady() {
  node_->ReadBarrier(absl::Seconds(10), [this](const absl::StatusOr<Offset>& read) {
    if (read.ok()) {
      trace_.Say(NowNanos(), "ready");
    } else if (ReasonOf(read.status()) != Reason::kShuttingDown) {
      SayWhenReady();
    }
  });
}

void Member::Obey(const std::string& line) {
  const std::pair<std::string, std::string> words = absl::StrSplit(line, ' ');
  const std::string& command = words.first;
  const double value = std::atof(words.second.c_str());
  if (command == "ready") {
    SayWhenReady();
  } else if (command == "status") {
    const QuorumDescription now = node_->Describe();
    trace_.Say(NowNanos(), "status", now.epoch.value(), ToString(now.role),
               absl::ToInt64Nanoseconds(now.silence_timeout));
  } else if (command == "write") {
    Proposal proposal;
    proposal.records = {"a write now and then"};
    node_->Propose(std::move(proposal), [](const absl::StatusOr<Proposed>&) {});
  } else if (command == "cut") {
    trace_.Say(NowNanos(), "did", command);
    network_->Cut();
  } else if (command == "heal") {
    network_->Heal();
  } else if (command == "stall") {
    trace_.Say(NowNanos(), "did", command);
    disk_.Stall(true);
    Obey("write");  // a disk that nobody waits for isn't stalled
  } else if (command == "unstall") {
    disk_.Stall(false);
  } else if (command == "sync" || command == "apply") {
    trace_.Say(NowNanos(), "did", command);
    command == "sync" ? disk_.set_sync_ms(value) : state_machine_.set_apply_ms(value);
  } else if (command == "call") {
    caller_.Start(1);
  } else if (command == "writers" || command == "readers") {
    (command == "writers" ? writers_ : readers_).Start(static_cast<int>(value));
  } else if (command == "rest") {
    Rest();
  } else if (command == "transfer") {
    trace_.Note(NowNanos(), "did", command);
    node_->TransferLeadership(std::nullopt, absl::Seconds(5), [this](const absl::Status& status) {
      trace_.Say(NowNanos(), "ended", "transfer", status.ok() ? "ok" : "failed");
    });
  } else {
    absl::FPrintF(stderr, "election member: there is no command %s\n", command);
  }
}

void Member::Run() {
  std::string command;
  while (std::getline(std::cin, command) && command != "stop") Obey(command);
  if (command == "stop") trace_.Say(NowNanos(), "did", command);
}

void Member::Stop() {
  disk_.Stall(false);
  Rest();
  port_->StopServing();
  (void)node_->Shutdown(absl::Seconds(2));
  listener_->Stop(absl::Seconds(1));
}

}  // namespace

int MemberMain(int argc, char** argv, MemberPort* port) {
  testing::FlagParser parser("One voter; started by the benchmark itself");
  MemberOptions options;
  std::string cluster_id;
  int id = 0;
  std::vector<std::string> voters;
  parser.Add("--cluster-id", &cluster_id).Required();
  parser.Add("--id", &id).Required();
  parser.Add("--port", &options.port).Required();
  parser.Add("--voter", &voters, "HOST:PORT, in the order of the ids").Required();
  AddChildFlags(&parser, &options.settings);
  if (const std::optional<int> exit_code = parser.Parse(argc, argv)) return *exit_code;
  const absl::StatusOr<ClusterId> cluster = ClusterId::Parse(cluster_id);
  if (!cluster.ok()) return FailMember(cluster.status());
  const absl::StatusOr<std::vector<Endpoint>> endpoints = ParseAddresses(voters);
  if (!endpoints.ok()) return FailMember(endpoints.status());
  options.cluster_id = *cluster;
  const auto key_of = [](int node) {
    return ReplicaKey{NodeId(node), DirectoryId(Uuid(1, static_cast<uint64_t>(node)))};
  };
  options.self = key_of(id);
  for (const Endpoint& endpoint : *endpoints) {
    Voter& voter = options.voters.emplace_back();
    voter.key = key_of(static_cast<int>(options.voters.size()));
    voter.endpoints = {endpoint};
  }

  Member member(options, port);
  if (absl::Status started = member.Start(); !started.ok()) {
    port->StopServing();
    return FailMember(started);
  }
  member.Run();
  member.Stop();
  return 0;
}

}  // namespace quorate::bench
