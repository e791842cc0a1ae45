#include "real_runs.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "quorate/limits.h"
#include "support/machine.h"

namespace quorate::bench {
namespace {

LinkShape PresetLink(const std::string& name) {
  if (name == "room") return {.round_trip_ms = 0.2, .jitter_ms = 0.05, .mbit = 10'000};
  if (name == "zones") return {.round_trip_ms = 2, .jitter_ms = 0.25, .mbit = 1'000};
  if (name == "continents") return {.round_trip_ms = 150, .jitter_ms = 2, .mbit = 100};
  return {};
}

bool Includes(const RealFlags& flags, System system) {
  if (flags.only.empty()) return flags.peers || system == System::kQuorate;
  return absl::c_linear_search(flags.only, NameOf(system));
}

absl::Status CompletePaths(RealFlags* flags) {
  ClusterOptions& cluster = flags->cluster;
  std::error_code ignored;
  cluster.program = std::filesystem::read_symlink("/proc/self/exe", ignored);
  if (cluster.directory.empty()) cluster.directory = BenchFolder();
  if (cluster.remote_program.empty()) cluster.remote_program = cluster.program;
  if (cluster.remote_program.front() != '/') return absl::InvalidArgumentError("--remote-program must be absolute");
  if (absl::StrContains(cluster.etcd, '/')) cluster.etcd = std::filesystem::absolute(cluster.etcd, ignored);
  if (Includes(*flags, System::kKafka)) {
    if (!std::filesystem::is_directory(cluster.kafka, ignored)) {
      return absl::InvalidArgumentError("--kafka must name the folder with Kafka's jars; run.sh --peers fetches them");
    }
    cluster.kafka = std::filesystem::absolute(cluster.kafka, ignored);
  }
  const std::string grpc = GrpcProgramBeside(cluster.program);
  if (cluster.caller == CallerKind::kClient && access(grpc.c_str(), X_OK) != 0) {
    return absl::FailedPreconditionError("a client needs " + grpc + "; run.sh --caller client builds it");
  }
  if (cluster.launch.empty() != cluster.hosts.empty())
    return absl::InvalidArgumentError("--launch and --hosts go together");
  if (!cluster.launch.empty() && std::ssize(cluster.hosts) < *absl::c_max_element(flags->voters)) {
    return absl::InvalidArgumentError("--hosts needs an address for each voter");
  }
  return absl::OkStatus();
}

absl::Status ChooseLink(RealFlags* flags, Results* results) {
  const bool needs_packets = flags->link == "packets" || flags->loss_percent > 0 || flags->has(Fault::kDeaf) ||
                             flags->has(Fault::kMute) || flags->has(Fault::kMtuHole);
  const bool needs_relay = needs_packets || !flags->link.empty() || !flags->preset.empty() || flags->jitter_ms > 0 ||
                           !flags->round_trips.empty() || !flags->bandwidths.empty();
  const LinkShape preset = PresetLink(flags->preset);
  if (flags->round_trips.empty()) flags->round_trips = {preset.round_trip_ms};
  if (flags->bandwidths.empty()) flags->bandwidths = {preset.mbit};
  ClusterOptions& cluster = flags->cluster;
  cluster.link.round_trip_ms = flags->round_trips.front();
  cluster.link.mbit = flags->bandwidths.front();
  cluster.link.jitter_ms = flags->jitter_ms < 0 ? preset.jitter_ms : flags->jitter_ms;
  cluster.link.loss_percent = flags->loss_percent;
  if (!cluster.launch.empty()) {
    if (!needs_relay) return absl::OkStatus();
    return absl::InvalidArgumentError("--launch uses the hosts' own network, which takes no link flag or packet fault");
  }
  const bool cuts_client = flags->has(Fault::kCut) && cluster.caller == CallerKind::kClient;
  if (!needs_relay && !cuts_client) return absl::OkStatus();

  const absl::Status packets =
      flags->link == "streams" ? absl::FailedPreconditionError("--link streams") : PreparePacketNetworks();
  if (packets.ok()) {
    cluster.link_kind = LinkKind::kPackets;
    std::string congestion = "the default";
    std::ifstream("/proc/sys/net/ipv4/tcp_congestion_control") >> congestion;
    results->notes.push_back("packets are real: they cross network namespaces, and TCP uses " + congestion);
  } else if (needs_packets) {
    return absl::Status(
        flags->link == "streams" ? absl::StatusCode::kInvalidArgument : absl::StatusCode::kFailedPrecondition,
        absl::StrCat("no real packets (", packets.message(),
                     "), which --link packets, --loss, --deaf, --mute and --mtu-hole need; they take /dev/net/tun, and "
                     "root or user namespaces"));
  } else if (needs_relay) {
    cluster.link_kind = LinkKind::kStreams;
    results->notes.push_back(absl::StrCat("packets are not real (", packets.message(),
                                          "): a relay delays each connection's bytes, without TCP's slow start"));
  }
  return absl::OkStatus();
}

std::vector<ClusterOptions> ClustersOf(const RealFlags& flags) {
  std::vector<ClusterOptions> all = {flags.cluster};
  const auto vary = [&all](const auto& values, const auto& set) {
    for (const ClusterOptions& base : std::exchange(all, {})) {
      for (const auto& value : values) set(all.emplace_back(base), value);
    }
  };
  std::vector<std::string> timeouts = {flags.timeouts};
  if (flags.timeouts == "both") timeouts = {"default", "tuned"};
  std::vector<System> systems = {System::kQuorate, System::kKafka, System::kEtcd};
  std::erase_if(systems, [&](System system) { return !Includes(flags, system); });
  vary(flags.voters, [](ClusterOptions& one, int voters) { one.voters = voters; });
  vary(flags.round_trips, [](ClusterOptions& one, double ms) { one.link.round_trip_ms = ms; });
  vary(flags.bandwidths, [](ClusterOptions& one, double mbit) { one.link.mbit = mbit; });
  vary(flags.record_bytes, [](ClusterOptions& one, int bytes) { one.member.record_bytes = bytes; });
  vary(timeouts, [](ClusterOptions& one, const std::string& name) { one.member.timeouts = name; });
  vary(systems, [](ClusterOptions& one, System system) { one.system = system; });
  if (!flags.idempotent) return all;
  vary(std::array{false, true}, [](ClusterOptions& one, bool idempotent) { one.member.idempotent = idempotent; });
  std::erase_if(all, [](const ClusterOptions& one) { return one.member.idempotent && one.system != System::kQuorate; });
  return all;
}

// Says why a scenario is left out; null if it can run.
const char* ObstacleTo(Fault fault, const ClusterOptions& cluster) {
  // Of one voter, what can be measured is how long it takes to come back.
  if (cluster.voters == 1 && fault != Fault::kKill) return "nobody could take over";
  if (cluster.system == System::kQuorate) return nullptr;
  if (fault == Fault::kSlowApply || fault == Fault::kTransfer) return "the benchmark can do that only to quorate";
  if (fault == Fault::kMtuHole && cluster.system == System::kKafka) return "its records fit through the hole";
  return fault == Fault::kCut && cluster.link_kind != LinkKind::kPackets ? "that needs real packets" : nullptr;
}

FailoverOptions FailoverOf(const RealFlags& flags, Fault fault, const ClusterOptions& cluster) {
  FailoverOptions options{.cluster = cluster,
                          .fault = fault,
                          .trials = flags.trials,
                          .settle = absl::Milliseconds(flags.settle_ms),
                          .slow_ms = flags.slow_ms};
  if (flags.duration_ms > 0 && fault != Fault::kPauses) options.duration = absl::Milliseconds(flags.duration_ms);
  options.cluster.has_disk_faults = fault == Fault::kDiskStall || fault == Fault::kSlowDisk;
  if (cluster.voters == 1 && cluster.caller == CallerKind::kFollower) options.cluster.caller = CallerKind::kNone;
  // These faults don't harm an idle quorum.
  MemberSettings& member = options.cluster.member;
  const bool needs_writes = fault == Fault::kMtuHole || fault == Fault::kSlowDisk;
  if (member.load == 0 && needs_writes && cluster.caller != CallerKind::kClient) member.load = 1;
  if (member.load == 0 && fault == Fault::kSlowApply) member.load = 8;
  if (fault == Fault::kMtuHole) member.record_bytes = std::max(member.record_bytes, 2 * kMtuHoleBytes);
  return options;
}

class RealRunner {
 public:
  RealRunner(const RealFlags& flags, Results* results) : flags_(flags), results_(results) {}

  RealRuns Run() {
    for (const ClusterOptions& cluster : ClustersOf(flags_)) {
      for (const FaultKind& kind : kFaultKinds) {
        if (flags_.has(kind.fault) && !*cluster.cancelled) Failover(FailoverOf(flags_, kind.fault, cluster));
      }
      if (flags_.steady_seconds > 0 && !*cluster.cancelled) Steady(cluster);
    }
    ShowProgress("");
    return std::move(runs_);
  }

 private:
  void Begin(const char* work, const ClusterOptions& cluster) {
    caption_ = CaptionOf(work, cluster);
    ShowProgress(caption_);
  }
  void Fail(absl::string_view why) { runs_.failures.push_back(absl::StrCat(caption_, ": ", why)); }

  void Check(int needless, int64_t failed) {
    if (needless > 0 && absl::c_linear_search(flags_.expect, "no-needless-election")) {
      Fail(absl::StrCat(needless, " needless elections"));
    }
    if (failed > 0 && absl::c_linear_search(flags_.expect, "no-failed-call"))
      Fail(absl::StrCat(failed, " failed calls"));
  }

  void Failover(const FailoverOptions& options) {
    Begin(NameOf(options.fault), options.cluster);
    if (const char* obstacle = ObstacleTo(options.fault, options.cluster)) {
      results_->notes.push_back(absl::StrCat(caption_, ": left out, ", obstacle));
      return;
    }
    const absl::StatusOr<FailoverResult> result = RunFailovers(options);
    if (!result.ok()) return Fail(result.status().message());
    runs_.failovers.push_back({options, *result});
    if (options.cluster.system != System::kQuorate) return;
    Check(result->unexpected, TotalOf(result->failures));
    const std::vector<double> times = Sorted(result->first_write.milliseconds);
    if (std::ssize(times) < options.trials && (!options.duration.has_value() || flags_.within_ms > 0)) {
      Fail(absl::StrCat("the leader was replaced in only ", times.size(), " of ", options.trials, " trials"));
    } else if (flags_.within_ms > 0 && times.back() > flags_.within_ms) {
      Fail(absl::StrFormat("a failover took %.1f ms", times.back()));
    }
  }

  void Steady(const ClusterOptions& cluster) {
    Begin("steady", cluster);
    absl::StatusOr<SteadyResult> result = RunSteady(cluster, absl::Seconds(flags_.steady_seconds), flags_.readers);
    if (!result.ok()) return Fail(result.status().message());
    int64_t failed = 0;
    for (const auto& [name, calls] : result->calls) failed += TotalOf(calls.failures);
    if (cluster.system == System::kQuorate) Check(result->elections, failed);
    runs_.steady.push_back({cluster, *std::move(result)});
  }

  const RealFlags& flags_;
  Results* const results_;
  RealRuns runs_;
  std::string caption_;
};

}  // namespace

bool RealFlags::names_work() const { return steady_seconds > 0 || absl::c_linear_search(faults, true); }

void AddRealFlags(testing::FlagParser* parser, RealFlags* flags) {
  for (const FaultKind& kind : kFaultKinds) {
    bool* const chosen = &flags->faults[static_cast<size_t>(kind.fault)];
    parser->Add("--" + absl::StrReplaceAll(kind.name, {{"_", "-"}}), chosen, kind.help);
  }
  parser->Add("--trials", &flags->trials, "of each of these").Range(1, 1'000'000);
  parser->Add("--duration", &flags->duration_ms, "ms that a fault lasts (default: until the failover is well over)")
      .Range(1, 3'600'000);
  parser->Add("--slow-by", &flags->slow_ms, "ms that a slow sync or record adds (default: 200)").Range(0.001, 10'000.0);
  parser->Add("--settle", &flags->settle_ms, "milliseconds between two trials, about").Range(1, 60'000);
  parser->Add("--steady", &flags->steady_seconds, "so many seconds of calls without a fault").Range(0.001, 3'600.0);
  parser->Add("--readers", &flags->readers, "with --steady: at the leader, and at one follower").Range(0, 10'000);

  parser->Add("--preset", &flags->preset, "links of one room, three zones or three continents")
      .OneOf({"room", "zones", "continents"});
  parser->Add("--round-trip", &flags->round_trips, "ms; several with commas").WithCommas().Range(0.0, 10'000.0);
  parser->Add("--jitter", &flags->jitter_ms, "up to so many further ms in each direction").Range(0.0, 10'000.0);
  parser->Add("--loss", &flags->loss_percent, "per cent of the packets").Range(0.0, 50.0);
  parser->Add("--bandwidth", &flags->bandwidths, "Mbit/s of each link; several with commas")
      .WithCommas()
      .Range(0.01, 1e6);
  parser->Add("--link", &flags->link, "what is relayed (default: packets if possible)").OneOf({"packets", "streams"});

  parser->Add("--voters", &flags->voters, "how many voters: 1 to 7, several with commas").WithCommas().Range(1, 7);
  parser->Add("--record-bytes", &flags->record_bytes, "of each write; several with commas (default: 100)")
      .WithCommas()
      .Range(1, static_cast<int>(limits::kProposalBytesMax));
  parser->Add("--caller", &flags->caller, "whose writes are timed: a follower's (default), or a remote client's")
      .OneOf({"follower", "client", "none"});
  parser->Add("--idempotent", &flags->idempotent, "also time the client's idempotent Propose, beside its Write");
  parser->Add("--timeouts", &flags->timeouts, "default, tuned or both").OneOf({"default", "tuned", "both"});
  ClusterOptions& cluster = flags->cluster;
  AddSharedFlags(parser, &cluster.member);
  parser->Add("--directory", &cluster.directory, "where data goes (default: QUORATE_BENCH_FOLDER)");

  parser->Add("--peers", &flags->peers, "also Kafka's controllers and etcd, with clients and both timeouts");
  parser->Add("--only", &flags->only, "with --peers: only these").WithCommas().OneOf({"quorate", "kafka", "etcd"});
  parser->Add("--kafka", &cluster.kafka, "the folder with Kafka's jars");
  parser->Add("--etcd", &cluster.etcd, "etcd's program");

  parser->Add("--launch", &cluster.launch, "starts each member, such as 'ssh {host}'; {id} is 1, 2, 3");
  parser->Add("--hosts", &cluster.hosts, "the launched members' addresses, with commas").WithCommas();
  parser->Add("--remote-program", &cluster.remote_program, "this program's path on the hosts (default: as here)");
  parser->Add("--port", &cluster.port, "the first of the members' ports (default: free ones here)").Range(1, 65'500);

  parser->Add("--expect", &flags->expect, "of quorate, or the exit code is 1; several with commas")
      .WithCommas()
      .OneOf({"no-failed-call", "no-needless-election"});
  parser->Add("--within", &flags->within_ms, "ms for each of quorate's failovers, or the exit code is 1").Positive();
}

absl::Status CompleteRealFlags(RealFlags* flags, Results* results) {
  if (!flags->peers && !flags->only.empty()) return absl::InvalidArgumentError("--only needs --peers");
  if (flags->readers > 0 && flags->steady_seconds == 0) return absl::InvalidArgumentError("--readers needs --steady");
  if (flags->timeouts.empty()) flags->timeouts = flags->peers ? "both" : "default";
  if (flags->caller.empty()) flags->caller = flags->peers ? "client" : "follower";
  if ((flags->peers || flags->idempotent) && flags->caller != "client") {
    return absl::InvalidArgumentError("--peers and --idempotent need --caller client");
  }
  if (flags->caller == "client") flags->cluster.caller = CallerKind::kClient;
  if (flags->caller == "follower") flags->cluster.caller = CallerKind::kFollower;
  if (absl::Status found = CompletePaths(flags); !found.ok()) return found;
  return ChooseLink(flags, results);
}

RealRuns RunReal(const RealFlags& flags, Results* results) { return RealRunner(flags, results).Run(); }

}  // namespace quorate::bench
