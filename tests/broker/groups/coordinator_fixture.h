// Desk is a test fixture that runs one group coordinator in virtual time. Its log commits every append immediately.
// Begin() sends a request and returns a token, which the test passes to Answer() to get the response.
#ifndef QUORATE_TESTS_BROKER_GROUPS_COORDINATOR_FIXTURE_H_
#define QUORATE_TESTS_BROKER_GROUPS_COORDINATOR_FIXTURE_H_

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/xoshiro.h"
#include "broker/groups/coordinator.h"
#include "broker/groups/topics.h"
#include "support/catch.h"
#include "wire/api.h"

namespace quorate::groups {

class Desk {
 public:
  explicit Desk(Options options = {}) : options_(options) {
    topics.Create("t", 4);
    topics.Create("u", 2);
    Restart();
  }

  // ---- Requests ----
  template <typename Asked>
  uint64_t Begin(Asked request, int version = -1) {
    const uint64_t token = ++last_token_;
    const int16_t latest = wire::ApiOf(Asked::kKey).max_version;
    const Caller caller{
        .version = version < 0 ? latest : static_cast<int16_t>(version), .client_id = client_id, .host = "/127.0.0.1"};
    Effects effects;
    coordinator_->Handle(Time(), caller, token, std::move(request), &effects);
    Take(effects);
    return token;
  }
  // Returns nullopt while the request is still waiting.
  template <typename Answered>
  [[nodiscard]] std::optional<Answered> Answer(uint64_t token) const {
    const auto found = answers_.find(token);
    if (found == answers_.end()) return std::nullopt;
    return std::get<Answered>(found->second);
  }
  template <typename Answered, typename Asked>
  Answered Ask(Asked request, int version = -1) {
    std::optional<Answered> answer = Answer<Answered>(Begin(std::move(request), version));
    REQUIRE(answer.has_value());
    return *std::move(answer);
  }

  // ---- Time and external events ----
  void Pass(absl::Duration time) {
    const Instant until = now_ + time;
    for (int steps = 0; coordinator_->next_deadline() <= until; ++steps) {
      REQUIRE(steps < 100'000);
      now_ = std::max(now_, coordinator_->next_deadline());
      Effects effects;
      coordinator_->OnTime(Time(), &effects);
      Take(effects);
    }
    now_ = until;
  }
  // Simulates another broker that takes over: the new coordinator gets all its state from the log.
  void Restart() {
    coordinator_ = Coordinator::Make(options_, &random_);
    for (const Record& record : log) {
      const absl::Status status = coordinator_->Replay(
          record.key, record.value.has_value() ? std::optional<absl::string_view>(*record.value) : std::nullopt);
      INFO(status.ToString());
      REQUIRE(status.ok());
    }
    Effects effects;
    coordinator_->Start(Time(), topics.image(), &effects);
    Take(effects);
  }
  void ShowTopics() {
    Effects effects;
    coordinator_->OnMetadata(Time(), topics.image(), &effects);
    Take(effects);
  }

  [[nodiscard]] Coordinator& coordinator() { return *coordinator_; }

  // Returns the newest value of each key, which is what log compaction would keep.
  [[nodiscard]] std::map<std::string, std::string> Compacted() const {
    std::map<std::string, std::string> newest;
    for (const Record& record : log) {
      newest.erase(record.key);
      if (record.value.has_value()) newest[record.key] = *record.value;
    }
    return newest;
  }

  Topics topics;
  std::string client_id = "me";
  std::vector<Record> log;
  size_t largest_batch = 0;  // the size in bytes of the largest append so far

 private:
  [[nodiscard]] Now Time() const { return {.time = now_, .wall_ms = 1'000'000 + now_.nanos() / 1'000'000}; }
  void Take(const Effects& effects) {
    size_t bytes = 0;
    for (const Record& record : effects.append) bytes += record.key.size() + record.value.value_or("").size();
    largest_batch = std::max(largest_batch, bytes);
    log.insert(log.end(), effects.append.begin(), effects.append.end());
    for (const auto& answer : effects.responses) {
      INFO("token " << answer.token);
      REQUIRE(answers_.emplace(answer.token, answer.response).second);
    }
  }

  const Options options_;
  Xoshiro random_{5};
  Instant now_;
  std::unique_ptr<Coordinator> coordinator_;
  uint64_t last_token_ = 0;
  std::map<uint64_t, Response> answers_;
};

}  // namespace quorate::groups

#endif  // QUORATE_TESTS_BROKER_GROUPS_COORDINATOR_FIXTURE_H_
