#include <condition_variable>
#include <map>
#include <mutex>
#include <optional>
#include <string>

#include "net/resolver.h"
#include "quorate/status.h"
#include "support/catch.h"
#include "support/wait.h"

namespace quorate::net {
namespace {

using testing::WaitUntil;

// A DNS resolver whose lookups block until the test calls Answer.
class SlowServer {
 public:
  ~SlowServer() { Answer({}); }
  Names::LookUp look_up() {
    return [this](const std::string&) -> absl::StatusOr<Names::Addresses> {
      std::unique_lock<std::mutex> lock(mutex_);
      ++asked_;
      changed_.wait(lock, [this] { return answer_.has_value(); });
      ++answered_;
      changed_.notify_all();
      return *answer_;
    };
  }
  void Answer(Names::Addresses addresses) {
    std::unique_lock<std::mutex> lock(mutex_);
    answer_ = std::move(addresses);
    changed_.notify_all();
    changed_.wait(lock, [this] { return answered_ == asked_; });
  }
  int asked() {
    const std::lock_guard<std::mutex> lock(mutex_);
    return asked_;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::optional<Names::Addresses> answer_;
  int asked_ = 0;
  int answered_ = 0;
};

// Collects lookup results. The test identifies each lookup by a number. Thread-safe.
class Answers {
 public:
  Names::Done Take(int number) {
    return [this, number](const absl::StatusOr<Names::Addresses>& answer) {
      const std::lock_guard<std::mutex> lock(mutex_);
      answers_.emplace(number, answer);
    };
  }
  bool Has(int number) {
    const std::lock_guard<std::mutex> lock(mutex_);
    return answers_.contains(number);
  }
  absl::StatusOr<Names::Addresses> Of(int number) {
    REQUIRE(WaitUntil([&] { return Has(number); }, absl::Seconds(30)));
    const std::lock_guard<std::mutex> lock(mutex_);
    return answers_.at(number);
  }

 private:
  std::mutex mutex_;
  std::map<int, absl::StatusOr<Names::Addresses>> answers_;
};

TEST_CASE("A DNS lookup continues after its callers give up, and a new caller gets its result", "[net]") {
  SlowServer server;
  Answers answers;
  Names names(server.look_up());
  const int first = 0;
  const int second = 0;
  CHECK(names.Resolve(&first, "one.example", answers.Take(1)).empty());
  names.Forget(&first);
  CHECK(names.Resolve(&second, "one.example", answers.Take(2)).empty());
  CHECK(WaitUntil([&] { return server.asked() == 1; }, absl::Seconds(30)));
  server.Answer({"192.0.2.1", "192.0.2.2"});
  CHECK(*answers.Of(2) == Names::Addresses{"192.0.2.1", "192.0.2.2"});
  CHECK(server.asked() == 1);
  CHECK_FALSE(answers.Has(1));
  // The name is cached now, and Prefer() moves a working address to the front.
  names.Prefer("one.example", "192.0.2.2");
  CHECK(names.Resolve(&second, "one.example", answers.Take(3)) == Names::Addresses{"192.0.2.2", "192.0.2.1"});
  CHECK(*answers.Of(3) == Names::Addresses{"192.0.2.2", "192.0.2.1"});
  names.Doubt("one.example", "192.0.2.2");
  CHECK(names.Preferred("one.example").empty());
}

TEST_CASE("An unknown host name is an error, and a known host name resolves to addresses", "[net]") {
  Answers answers;
  const int asker = 0;
  Names::System()->Resolve(&asker, "no such host", answers.Take(1));
  CHECK(ReasonOf(answers.Of(1).status()) == Reason::kUnreachable);
  Names::System()->Resolve(&asker, "localhost", answers.Take(2));
  const absl::StatusOr<Names::Addresses> local = answers.Of(2);
  INFO(local.status());
  REQUIRE(local.ok());
  CHECK(Names::IsAddress(local->front()));
  CHECK_FALSE(Names::IsAddress("localhost"));
  CHECK(Names::IsAddress("fe80::1%eth0"));
}

}  // namespace
}  // namespace quorate::net
