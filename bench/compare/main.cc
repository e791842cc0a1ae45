// compare: the same failovers, transfers, commits and starts on quorate and its peers, in turn.
//
//   compare --out results            an hour
//   compare --quick --only etcd      a few minutes each
//
// Started by bench/compare/run.sh, which installs the peers and builds the hosts. docs/internals/benchmark-method.md
// says what is measured how, and what bounds it.
#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "compare/measurements.h"
#include "compare/report_table.h"
#include "compare/rounds.h"
#include "compare/system.h"
#include "host/cleanup.h"
#include "support/flags.h"
#include "support/machine.h"
#include "support/results.h"

namespace quorate::compare {
namespace {

struct Flags {
  std::vector<std::string> only;
  std::vector<std::string> figures;
  std::string out;
  std::string directory = bench::BenchFolder();
  std::string programs;
  std::string baseline;
  std::vector<std::string> nuraft_variants;
  std::vector<std::string> quorate_variants;
  std::vector<int> callers;
  bool quick = false;
  bool commits_only = false;
  bool require_all = false;
  Plan overrides{0, 0, 0, -1, -1, -1, -1, -1, -1, {}};
};

Plan MakePlan(const Flags& flags) {
  Plan plan = flags.quick ? QuickPlan() : Plan();
  if (flags.overrides.rounds > 0) plan.rounds = flags.overrides.rounds;
  if (flags.overrides.seconds > 0) plan.seconds = flags.overrides.seconds;
  if (flags.overrides.connections > 0) plan.connections = flags.overrides.connections;
  if (flags.overrides.kills >= 0) plan.kills = flags.overrides.kills;
  if (flags.overrides.pauses >= 0) plan.pauses = flags.overrides.pauses;
  if (flags.overrides.transfers >= 0) plan.transfers = flags.overrides.transfers;
  if (!flags.callers.empty()) {
    std::erase_if(plan.cells,
                  [&](const CommitCell& cell) { return !absl::c_linear_search(flags.callers, cell.callers); });
  }
  if (flags.overrides.entries >= 0) {
    plan.entries = flags.overrides.entries;
    plan.keys = std::max<int64_t>(1, plan.entries / 10);
  }
  return plan;
}

// The figures of other programs' JSON, later files first.
absl::StatusOr<Figures> ReadFigures(const std::vector<std::string>& files) {
  Figures figures;
  for (const std::string& file : files) {
    std::ifstream in(file);
    const nlohmann::json json = nlohmann::json::parse(in, nullptr, /*allow_exceptions=*/false);
    if (!json.is_object() || !json.contains("figures")) {
      return absl::InvalidArgumentError(absl::StrCat(file, " isn't the JSON of a benchmark: it has no figures"));
    }
    for (const auto& [name, value] : json["figures"].items()) {
      if (value.is_number()) figures[name] = value.get<double>();
    }
  }
  return figures;
}

absl::StatusOr<std::vector<Contender>> Select(const Flags& flags) {
  std::vector<Contender> all = AllContenders(flags.programs);
  for (const std::string& name : flags.only) {
    if (std::none_of(all.begin(), all.end(), [&](const Contender& c) { return c.name == name; })) {
      return absl::InvalidArgumentError(
          absl::StrCat("--only ", name, ": there are ",
                       absl::StrJoin(all, ", ", [](std::string* out, const Contender& c) { *out += c.name; })));
    }
  }
  std::erase_if(all,
                [&](const Contender& c) { return !flags.only.empty() && !absl::c_linear_search(flags.only, c.name); });
  if (!flags.baseline.empty()) all.push_back(BaselineContender(std::filesystem::absolute(flags.baseline)));
  for (const std::string& settings : flags.nuraft_variants) all.push_back(NuRaftContender(flags.programs, settings));
  for (const std::string& settings : flags.quorate_variants) {
    all.push_back(QuorateContender(flags.programs, settings));
    all.back().commits_only = true;
  }
  for (Contender& contender : all) contender.commits_only |= flags.commits_only;
  return all;
}

// The tables alone, for a page on a code host.
absl::Status WriteMarkdown(const bench::Results& results, const std::string& folder) {
  const std::string path = folder + "/compare.md";
  std::ofstream out(path);
  out << "# " << results.title << "\n\n`" << results.command << "`\n";
  for (const bench::Table& table : results.tables) out << "\n" << bench::ToMarkdown(table);
  for (const bench::Chart& chart : results.charts) {
    out << "\n![" << chart.title << "](compare-" << chart.name << ".svg)\n";
  }
  for (const std::string& note : results.notes) out << "\n- " << note;
  out << "\n";
  out.flush();
  return out.good() ? absl::OkStatus() : absl::InternalError(absl::StrCat("can't write ", path));
}

// A contender that fails is left out of further rounds; the others go on.
std::map<std::string, Measurements> MeasureAll(const std::vector<Contender>& contenders, const Plan& plan,
                                               const std::string& directory) {
  std::map<std::string, Measurements> measured;
  for (int round = 0; round < plan.rounds; ++round) {
    for (const Contender& contender : contenders) {
      if (!contender.missing.empty()) continue;
      Measurements& measurements = measured[contender.name];
      if (!measurements.failures.empty()) continue;
      const absl::Status status = RunRound(contender, plan, round, directory, &measurements);
      if (status.ok()) continue;
      measurements.failures.push_back(
          absl::StrCat(contender.name, " failed in round ", round + 1, ": ", status.message()));
      absl::FPrintF(stderr, "compare: %s\n", measurements.failures.back());
    }
  }
  return measured;
}

absl::Status Run(const Flags& flags, const std::string& command) {
  const Plan plan = MakePlan(flags);
  const absl::StatusOr<std::vector<Contender>> contenders = Select(flags);
  if (!contenders.ok()) return contenders.status();
  const absl::StatusOr<Figures> others = ReadFigures(flags.figures);
  if (!others.ok()) return others.status();
  bench::Results results;
  results.benchmark = "compare";
  results.title = "quorate beside etcd, ZooKeeper, Canonical's raft and NuRaft";
  results.command = command;
  for (const Contender& contender : *contenders) {
    if (!contender.missing.empty()) {
      absl::FPrintF(stderr, "compare: %s is left out: %s\n", contender.title, contender.missing);
      // No package has NuRaft, so only a run that names it requires it.
      const bool is_optional = contender.name == "nuraft" && flags.only.empty();
      if (flags.require_all && !is_optional) return absl::FailedPreconditionError(contender.missing);
      results.notes.push_back(absl::StrCat(contender.title, " is left out: ", contender.missing));
    }
  }
  const std::map<std::string, Measurements> measured = MeasureAll(*contenders, plan, flags.directory);
  Tabulate(*contenders, measured, plan, *others, &results);
  results.notes.push_back(
      absl::StrFormat("%d rounds, all systems in turn in each; commit cells of %g s, at most %d connections; three "
                      "nodes, loopback, fsync "
                      "on, data in %s.",
                      plan.rounds, plan.seconds, plan.connections, flags.directory));
  results.notes.push_back("Compare columns with each other, not with another machine's.");
  absl::Status status;
  for (const Contender& contender : *contenders) {
    if (contender.missing.empty() && !contender.commits_only) {
      results.notes.push_back(absl::StrCat("Tuned ", contender.title, ": ", contender.tuned, "."));
    }
  }
  for (const auto& [name, measurements] : measured) {
    for (const std::string& failure : measurements.failures) {
      results.notes.push_back(failure);
      status = absl::InternalError(failure);
    }
  }
  if (absl::Status published = bench::Publish(results, flags.out); !published.ok()) return published;
  if (!flags.out.empty()) {
    if (absl::Status written = WriteMarkdown(results, flags.out); !written.ok()) return written;
  }
  return status;
}

int Main(int argc, char** argv) {
  Flags flags;
  testing::FlagParser parser(
      "The same failovers, transfers, commits and starts on etcd, ZooKeeper, C raft, NuRaft and quorate, in turn.");
  parser
      .Add("--only", &flags.only,
           "of floor, etcd, zookeeper, craft, nuraft, quorate, quorate_each, quorate_ids, quorate_grpc_peers, "
           "quorate_unary, quorate_stream, quorate_streams; with commas")
      .WithCommas();
  parser.Add("--quick", &flags.quick, "few trials, in under ten minutes");
  parser.Add("--commits-only", &flags.commits_only, "no failovers, transfers, memory or starts");
  parser.Add("--out", &flags.out, "write compare.json, compare.md and SVGs into this folder")
      .Check(bench::PrepareOutFolder);
  parser.Add("--directory", &flags.directory, "where the nodes' data goes");
  parser.Add("--figures", &flags.figures, "JSON of bench/commit, for the columns of quorate that it measures");
  parser.Add("--programs", &flags.programs, "the build folder with the hosts (default: where this program is)");
  parser.Add("--rounds", &flags.overrides.rounds, "how often every system gets its turn");
  parser.Add("--seconds", &flags.overrides.seconds, "length of a commit cell");
  parser.Add("--callers", &flags.callers, "run only the commit cells with this many callers; with commas; 0: none")
      .WithCommas()
      .OneOf({"0", "1", "4", "256", "1000"});
  parser.Add("--baseline", &flags.baseline, "a further column: another build's quorate_host").ExistingFile();
  parser.Add("--nuraft-variant", &flags.nuraft_variants, "further columns: settings such as 'threads=2 stream=64'");
  parser.Add("--quorate-variant", &flags.quorate_variants, "further columns of commits, such as 'never-blocks=0'");
  parser.Add("--connections", &flags.overrides.connections, "of the client program, at most");
  parser.Add("--kills", &flags.overrides.kills, "SIGKILLs of a leader, each round and setting");
  parser.Add("--pauses", &flags.overrides.pauses, "SIGSTOPs of a leader, each round and setting");
  parser.Add("--transfers", &flags.overrides.transfers, "transfers, each round");
  parser.Add("--entries", &flags.overrides.entries, "written before memory and restart are measured; 0: leave out");
  parser.Add("--require-all", &flags.require_all, "fail when a system isn't installed");
  if (const std::optional<int> exit_code = parser.Parse(argc, argv)) return *exit_code;
  if (flags.programs.empty()) {
    flags.programs = std::filesystem::canonical("/proc/self/exe").parent_path().parent_path().parent_path().string();
  }
  bench::CleanUpOnSignals();
  const absl::Status status = Run(flags, bench::CommandLine(argc, argv));
  if (status.ok()) return 0;
  absl::FPrintF(stderr, "compare: %s\n", status.message());
  return absl::IsInvalidArgument(status) ? testing::kBadFlags : 1;
}

}  // namespace
}  // namespace quorate::compare

int main(int argc, char** argv) { return quorate::compare::Main(argc, argv); }
