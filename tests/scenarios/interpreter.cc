#include "scenarios/interpreter.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "scenarios/verbs.h"

namespace quorate::scenarios {
namespace {

// `nodes` makes the world that all other verbs need, so it has no function of their kind.
const std::vector<Verb>& AllVerbs() {
  static const std::vector<Verb> kVerbs = [] {
    std::vector<Verb> verbs = {
        {"nodes VOTERS [spares=N] [observers=N] [seed=N] [fetch=TIME] [election=TIME] [tail=BYTES] [chunk=BYTES] "
         "[auto-join] [priority.NODE=N]",
         1, kMany, nullptr}};
    for (const auto& some : {NodeVerbs(), MessageVerbs(), RequestVerbs()})
      verbs.insert(verbs.end(), some.begin(), some.end());
    return verbs;
  }();
  return kVerbs;
}

absl::StatusOr<WorldOptions> ParseWorldOptions(Arguments words) {
  WorldOptions options;
  const auto voters = ParseNumber(words[0]);
  if (!voters.ok() || *voters > 9) return absl::InvalidArgumentError("say how many voters there are, up to 9");
  options.voters = static_cast<int>(*voters);
  for (const std::string& word : words.subspan(1)) {
    const std::pair<std::string, std::string> option = absl::StrSplit(word, absl::MaxSplits('=', 1));
    const auto& [name, value] = option;
    if (name == "auto-join") {
      options.auto_join = true;
      continue;
    }
    if (name == "fetch" || name == "election") {
      const auto duration = ParseDuration(value);
      if (!duration.ok()) return duration.status();
      (name == "fetch" ? options.timeouts.fetch : options.timeouts.election) = *duration;
      continue;
    }
    const auto number = ParseNumber(value);
    if (!number.ok()) return number.status();
    const auto n = *number;
    if (name == "spares") {
      options.spares = static_cast<int>(n);
    } else if (name == "observers") {
      options.observers = static_cast<int>(n);
    } else if (name == "seed") {
      options.seed = static_cast<uint64_t>(n);
    } else if (name == "tail") {
      options.tail_cache_bytes = static_cast<size_t>(n);
    } else if (name == "chunk") {
      options.chunk_bytes = static_cast<uint32_t>(n);
    } else if (int64_t id = 0; absl::StartsWith(name, "priority.")) {
      const auto node = ParseNumber(name.substr(9));
      if (!node.ok()) return node.status();
      id = *node;
      options.priorities[static_cast<int>(id)] = static_cast<uint8_t>(n);
    } else {
      return absl::InvalidArgumentError(absl::StrCat("unknown option \"", name, "\""));
    }
  }
  // A script says itself how long a node waits; nothing is learned from a rhythm that it doesn't have.
  options.timeouts.silence_min = options.timeouts.fetch;
  options.timeouts.disk_stall = options.timeouts.fetch;
  return options;
}

}  // namespace

std::vector<std::string> Interpreter::Usages() {
  std::vector<std::string> usages;
  for (const Verb& verb : AllVerbs()) usages.emplace_back(verb.usage);
  std::sort(usages.begin(), usages.end());
  return usages;
}

absl::StatusOr<std::vector<std::string>> Interpreter::Run(absl::string_view command) {
  if (absl::ConsumePrefix(&command, "quietly ") && world_ != nullptr) world_->transcript().SetQuiet(true);
  const absl::Status done = Execute(command);
  if (world_ != nullptr) world_->transcript().SetQuiet(false);
  if (!done.ok()) return done;
  std::vector<std::string> lines = world_->transcript().TakeLines();
  for (const std::string& told : world_->referee().TakeTolerated()) lines.push_back("tolerated: " + told);
  if (const auto violations = world_->referee().TakeViolations(); !violations.empty()) {
    return absl::InternalError(absl::StrCat(absl::StrJoin(violations, "\n"), "\nafter:\n", absl::StrJoin(lines, "\n")));
  }
  return lines;
}

absl::Status Interpreter::Execute(absl::string_view command) {
  const std::vector<std::string> words = absl::StrSplit(command, ' ', absl::SkipEmpty());
  for (const Verb& verb : AllVerbs()) {
    const std::vector<std::string> usage = absl::StrSplit(verb.usage, ' ');
    if (words.empty() || words.front() != usage.front()) continue;
    const Arguments arguments = absl::MakeConstSpan(words).subspan(1);
    if (arguments.size() < verb.arguments_min || arguments.size() > verb.arguments_max) {
      return absl::InvalidArgumentError(absl::StrCat("write: ", verb.usage));
    }
    if (verb.run != nullptr) {
      if (world_ == nullptr) return absl::InvalidArgumentError("a script begins with `nodes`");
      return verb.run(*world_, arguments);
    }
    if (world_ != nullptr) return absl::InvalidArgumentError("`nodes` is said once");
    const absl::StatusOr<WorldOptions> options = ParseWorldOptions(arguments);
    if (options.ok()) world_ = std::make_unique<World>(*options);
    return options.status();
  }
  return absl::InvalidArgumentError(absl::StrCat("unknown command \"", words.empty() ? "" : words.front(), "\""));
}

}  // namespace quorate::scenarios
