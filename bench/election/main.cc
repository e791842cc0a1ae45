// election: how long until somebody leads again, and answers?
//
//   election                                   all of it: about half an hour
//   election --kill --trials 200               one fault, real processes, files, fsync, TCP
//   election --hang --cut --timeouts both      several
//   election --kill --voters 1,3,5,7 --load 16
//   election --hang --preset zones --peers     over slower links, beside Kafka and etcd
//   election --steady 10 --round-trip 30,150   calls without a fault
//   election --virtual 100000 --unequal-logs   virtual time
//   election --stability --stability-real 10   no needless election may happen; exit code 1 if one does
//   election --lasting                         what is left of a quorum in trouble that stays
//   election --out results                     also JSON and pictures
//
// Figures are milliseconds on CLOCK_MONOTONIC. docs/internals/benchmark-method.md says what they mean and what bounds
// them.

#include <algorithm>
#include <csignal>
#include <cstdio>

#include "agent.h"
#include "lasting.h"
#include "member.h"
#include "real_runs.h"
#include "stability.h"
#include "stability_real.h"
#include "support/flags.h"
#include "support/results.h"
#include "sweep.h"
#include "unequal_logs.h"

namespace quorate::bench {
namespace {

std::atomic<bool> cancelled{false};
void OnSignal(int) { cancelled = true; }

struct Flags {
  RealFlags real;
  bool summary = false;
  int virtual_elections = 0;
  bool unequal_logs = false;
  bool stability = false;
  double stability_real = 0;
  bool lasting = false;
  uint64_t seed = 1;
  bool quick = false;
  std::string out;
};

void AddFlags(testing::FlagParser* parser, Flags* flags) {
  AddRealFlags(parser, &flags->real);
  parser->Add("--summary", &flags->summary, "leave out each fault's table and chart of the election's phases");
  parser->Add("--virtual", &flags->virtual_elections, "so many elections under virtual time").Range(0, 10'000'000);
  parser->Add("--unequal-logs", &flags->unequal_logs, "Ongaro's experiment under virtual time, beside plain Raft");
  parser->Add("--stability", &flags->stability, "an hour of virtual time in each of six noisy worlds");
  parser->Add("--stability-real", &flags->stability_real, "so many minutes with every core saturated")
      .Range(0.0, 10'000.0);
  parser->Add("--lasting", &flags->lasting, "slow disks, pauses, a last resort, callers that wait: a minute");
  parser->Add("--seed", &flags->seed, "of what runs under virtual time");
  parser->Add("--quick", &flags->quick, "every work for a second or so: does the program work?");
  parser->Add("--out", &flags->out, "a folder for JSON and pictures").Check(PrepareOutFolder);
}

// What runs when nothing was named: everything, but the ten minutes that want the machine for themselves, and the
// faults that need real packets or a load.
void FillDefaults(Flags* flags) {
  const bool named = flags->real.names_work() || flags->virtual_elections > 0 || flags->unequal_logs ||
                     flags->stability || flags->stability_real > 0 || flags->lasting;
  if (!named) {
    for (Fault fault :
         {Fault::kKill, Fault::kHang, Fault::kPauses, Fault::kCut, Fault::kDiskStall, Fault::kStop, Fault::kTransfer}) {
      flags->real.faults[static_cast<size_t>(fault)] = true;
    }
    flags->unequal_logs = flags->stability = flags->lasting = true;
    flags->virtual_elections = 100'000;
    if (flags->quick) flags->stability_real = 1;
  }
  if (flags->quick) {
    flags->real.trials = std::min(flags->real.trials, 2);
    flags->real.settle_ms = std::min(flags->real.settle_ms, 100);
    flags->real.steady_seconds = std::min(flags->real.steady_seconds, 1.0);
    flags->virtual_elections = std::min(flags->virtual_elections, 480);
    flags->stability_real = std::min(flags->stability_real, 2.0 / 60);
  }
}

class Program {
 public:
  Program(Flags flags, Results* results) : flags_(std::move(flags)), results_(results) {}
  absl::Status Run();
  [[nodiscard]] uint64_t needless() const { return needless_; }
  [[nodiscard]] const RealRuns& real() const { return real_; }

 private:
  absl::Status RunFaults();
  absl::Status RunVirtual();
  absl::Status RunStabilities();
  absl::Status RunLastingTrouble();

  const Flags flags_;
  Results* const results_;
  uint64_t needless_ = 0;
  RealRuns real_;
};

absl::Status Program::RunFaults() {
  real_ = RunReal(flags_.real, results_);
  if (cancelled) return absl::CancelledError("stopped by a signal");
  AddScenarios(real_.failovers, !flags_.summary, results_);
  AddSteadyScenarios(real_.steady, results_);
  return absl::OkStatus();
}

absl::Status Program::RunVirtual() {
  if (flags_.virtual_elections > 0) {
    SweepOptions options;
    options.elections = flags_.virtual_elections;
    options.seed = flags_.seed;
    options.cancelled = &cancelled;
    if (absl::Status swept = RunSweep(options, results_); !swept.ok()) return swept;
  }
  if (!flags_.unequal_logs) return absl::OkStatus();
  UnequalLogsOptions options;
  options.seed = flags_.seed;
  options.cancelled = &cancelled;
  if (flags_.quick) options.trials = 10;
  return RunUnequalLogs(options, results_);
}

absl::Status Program::RunStabilities() {
  if (flags_.stability) {
    StabilityOptions options;
    options.seed = flags_.seed;
    options.cancelled = &cancelled;
    if (flags_.quick) options.span = absl::Minutes(1);
    absl::StatusOr<uint64_t> needless = RunStability(options, results_);
    if (!needless.ok()) return needless.status();
    needless_ += *needless;
  }
  if (flags_.stability_real > 0) {
    absl::StatusOr<uint64_t> needless =
        RunStabilityReal(flags_.real.cluster, absl::Minutes(flags_.stability_real), results_);
    if (!needless.ok()) return needless.status();
    // In two seconds beside other tests a needless election is theirs as much as ours.
    if (!flags_.quick) needless_ += *needless;
  }
  return absl::OkStatus();
}

absl::Status Program::RunLastingTrouble() {
  LastingOptions options;
  options.seed = flags_.seed;
  options.cancelled = &cancelled;
  if (flags_.quick) {
    options.crashes = 5;
    options.span = absl::Minutes(1);
    options.outage = absl::Seconds(1);
  }
  return RunLasting(options, results_);
}

absl::Status Program::Run() {
  if (absl::Status done = RunFaults(); !done.ok()) return done;
  if (absl::Status done = RunVirtual(); !done.ok()) return done;
  if (absl::Status done = RunStabilities(); !done.ok()) return done;
  return flags_.lasting ? RunLastingTrouble() : absl::OkStatus();
}

int Fail(const absl::Status& status) {
  std::fprintf(stderr, "election: %s\n", std::string(status.message()).c_str());
  return absl::IsInvalidArgument(status) ? testing::kBadFlags : 1;
}

}  // namespace

int Main(int argc, char** argv) {
  MemberPort port;
  if (argc > 1 && absl::string_view(argv[1]) == "member") return MemberMain(argc - 1, argv + 1, &port);
  if (argc > 1 && absl::string_view(argv[1]) == "agent") return RunAgent();
  testing::FlagParser parser(
      "Measures elections: from the loss of a leader to the first acknowledged write of the next");
  Flags flags;
  AddFlags(&parser, &flags);
  if (const std::optional<int> exit_code = parser.Parse(argc, argv)) return *exit_code;

  struct sigaction on_signal = {};
  on_signal.sa_handler = OnSignal;
  sigaction(SIGINT, &on_signal, nullptr);
  sigaction(SIGTERM, &on_signal, nullptr);
  signal(SIGPIPE, SIG_IGN);
  FillDefaults(&flags);
  Results results;
  results.benchmark = "election";
  results.title = "Elections and failovers";
  results.text_width = 100;
  results.command = CommandLine(argc, argv);
  flags.real.cluster.cancelled = &cancelled;
  if (absl::Status valid = CompleteRealFlags(&flags.real, &results); !valid.ok()) return Fail(valid);
  Program program(flags, &results);
  if (absl::Status done = program.Run(); !done.ok()) return Fail(done);
  if (absl::Status published = Publish(results, flags.out); !published.ok()) return Fail(published);
  std::printf("%s", Drawings(program.real().failovers).c_str());
  std::fflush(stdout);
  for (const std::string& failure : program.real().failures) std::fprintf(stderr, "election: %s\n", failure.c_str());
  if (program.needless() == 0) return program.real().failures.empty() ? 0 : 1;
  std::fprintf(stderr, "election: %llu needless elections in the stability run; there must be none\n",
               static_cast<unsigned long long>(program.needless()));
  return 1;
}

}  // namespace quorate::bench

int main(int argc, char** argv) { return quorate::bench::Main(argc, argv); }
