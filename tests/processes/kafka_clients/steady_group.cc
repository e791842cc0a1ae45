#include "processes/kafka_clients/steady_group.h"

#include <signal.h>

#include <algorithm>
#include <fstream>
#include <set>
#include <sstream>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "processes/kafka_clients/clients.h"
#include "support/catch.h"
#include "support/wait.h"

namespace quorate::testing {
namespace {

constexpr absl::Duration kGroupPatience = absl::Seconds(120);
constexpr double kPauseSeconds = 0.2;  // shorter pauses are normal between records

}  // namespace

void SteadyGroup::Start(int member, const std::vector<std::string>& settings) {
  Life life;
  life.output = cluster_.path(absl::StrCat("member-", member, "-", lives_.size(), ".txt"));
  std::vector<std::string> command = {CLIENT_PYTHON, CLIENTS_DIR "/steady_member.py", ServersOf(cluster_),
                                      absl::StrCat("readers-of-", topic_), topic_};
  command.insert(command.end(), settings.begin(), settings.end());
  members_[member] = Process::Start(command, life.output);
  REQUIRE(members_[member] != nullptr);
  lives_.push_back(std::move(life));
}

void SteadyGroup::Kill(int member) {
  members_.at(member)->Signal(SIGKILL);
  REQUIRE(members_.at(member)->WaitForEnd(absl::Seconds(30)));
  members_.erase(member);
}

// Parses the lines that the members have printed since the last call. An incomplete line is left for the next call.
void SteadyGroup::Read() {
  for (Life& life : lives_) {
    std::ifstream in(life.output);
    in.seekg(static_cast<std::streamoff>(life.read));
    std::stringstream rest;
    rest << in.rdbuf();
    std::string text = rest.str();
    text.resize(text.rfind('\n') + 1);  // if `text` has no newline, npos + 1 wraps to 0
    life.read += text.size();
    for (const absl::string_view line : absl::StrSplit(text, '\n', absl::SkipEmpty())) {
      const std::vector<absl::string_view> words = absl::StrSplit(line, ' ');
      Word word{};
      if (words.size() != 4 || (words[0] != "processed" && words[0] != "committed")) continue;
      word.commits = words[0] == "committed";
      REQUIRE(absl::SimpleAtoi(words[1], &word.partition));
      REQUIRE(absl::SimpleAtoi(words[2], &word.offset));
      REQUIRE(absl::SimpleAtod(words[3], &word.time));
      REQUIRE(word.partition < committed_.size());
      if (word.commits) committed_[word.partition] = std::max(committed_[word.partition], word.offset);
      words_.push_back(word);
    }
  }
}

std::string SteadyGroup::LastWords() const {
  std::string all;
  for (size_t i = lives_.size() - std::min<size_t>(lives_.size(), 6); i < lives_.size(); ++i) {
    const std::string text = ReadText(lives_[i].output);
    absl::StrAppend(&all, lives_[i].output, ":\n", text.substr(text.size() - std::min<size_t>(text.size(), 600)));
  }
  return all;
}

void SteadyGroup::AwaitProgress() {
  Read();
  std::vector<int64_t> more = committed_;
  for (int64_t& offset : more) ++offset;
  AwaitCommitted(more);
}

void SteadyGroup::AwaitCommitted(const std::vector<int64_t>& ends) {
  const auto is_there = [&] {
    Read();
    return std::equal(ends.begin(), ends.end(), committed_.begin(), committed_.end(),
                      [](int64_t end, int64_t committed) { return committed >= end; });
  };
  const bool came = WaitUntil(is_there, kGroupPatience);
  INFO(LastWords());
  REQUIRE(came);
}

std::string SteadyGroup::Check(const std::vector<int64_t>& ends) {
  Read();
  std::stable_sort(words_.begin(), words_.end(), [](const Word& a, const Word& b) { return a.time < b.time; });
  std::vector<std::set<int64_t>> processed(ends.size());
  std::vector<int64_t> committed(ends.size());
  std::vector<double> last(ends.size());
  std::string pauses;
  int late = 0;
  for (const Word& word : words_) {
    if (word.commits) {
      committed[word.partition] = std::max(committed[word.partition], word.offset);
      continue;
    }
    if (word.offset < committed[word.partition]) {
      UNSCOPED_INFO("partition " << word.partition << ", record " << word.offset << " at " << word.time
                                 << ", was read although the group had already committed offset "
                                 << committed[word.partition]);
      ++late;
    }
    processed[word.partition].insert(word.offset);
    const double before = std::exchange(last[word.partition], word.time);
    if (before > 0 && word.time - before > kPauseSeconds) {
      absl::StrAppendFormat(&pauses, "gap %.4f %.4f\n", before, word.time);
    }
  }
  CHECK(late == 0);
  for (size_t i = 0; i < ends.size(); ++i) {
    CAPTURE(i);
    CHECK(processed[i].size() == static_cast<size_t>(ends[i]));  // the topic has a record at every offset
  }
  return pauses;
}

}  // namespace quorate::testing
