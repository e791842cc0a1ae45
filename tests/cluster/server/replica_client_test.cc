#include "cluster/server/replica_client.h"

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "cluster/server/test_port.h"
#include "metadata/image_builder.h"
#include "quorate/status.h"
#include "support/catch.h"
#include "support/wait.h"
#include "wire/messages/fetch.h"
#include "wire/messages/log_offsets.h"

namespace quorate::kafka {
namespace {

using quorate::testing::WaitUntil;
using testing::TestPort;

constexpr NodeId kLeader{2};

// Receives the result of an asynchronous call, and counts how often the call completes.
template <typename Response>
class AnswerHeard {
 public:
  broker::ReplicaChannel::Done<Response> Done() {
    return [state = state_](absl::StatusOr<broker::Received<Response>> answer) {
      const std::lock_guard<std::mutex> lock(state->mutex);
      ++state->ends;
      state->answer = std::move(answer);
    };
  }
  absl::StatusOr<broker::Received<Response>> Wait() {
    REQUIRE(WaitUntil([this] { return ends() > 0; }, absl::Seconds(20)));
    const std::lock_guard<std::mutex> lock(state_->mutex);
    return *state_->answer;
  }
  int ends() {
    const std::lock_guard<std::mutex> lock(state_->mutex);
    return state_->ends;
  }

 private:
  struct State {
    std::mutex mutex;
    int ends = 0;
    std::optional<absl::StatusOr<broker::Received<Response>>> answer;
  };
  std::shared_ptr<State> state_ = std::make_shared<State>();
};

std::shared_ptr<const wire::FetchRequest> Fetch(int32_t id) {
  auto request = std::make_shared<wire::FetchRequest>();
  request->session_id = id;
  return request;
}

// A leader that responds to fetches immediately, or holds them while `keeps` is set.
struct Leader {
  explicit Leader(uint16_t port = 0) : server(Table(), {}, kBrokerListeners, port) {}
  ~Leader() {
    server.Stop(absl::ZeroDuration());
    kept.clear();
  }
  ApiTable Table() {
    ApiTable table;
    table.Serve<wire::FetchRequest>(
        {.needs = kAnyone}, [this](const Call& call, wire::FetchRequest request, Reply<wire::FetchResponse> reply) {
          const std::lock_guard<std::mutex> lock(mutex);
          version = call.version();
          if (keeps) return kept.push_back(std::move(reply));
          wire::FetchResponse response;
          response.session_id = request.session_id;
          std::move(reply)(std::move(response));
        });
    table.Serve<wire::ListOffsetsRequest>(
        {.needs = kAnyone},
        [](const Call&, wire::ListOffsetsRequest, Reply<wire::ListOffsetsResponse> reply) { std::move(reply)({}); });
    return table;
  }
  size_t kept_count() {
    const std::lock_guard<std::mutex> lock(mutex);
    return kept.size();
  }

  std::atomic<bool> keeps{false};
  std::atomic<int> version{0};
  std::mutex mutex;
  std::vector<Reply<wire::FetchResponse>> kept;
  TestPort server;
};

// A follower's ReplicaClient, with the metadata image in which it looks up the leader.
struct Follower {
  Follower() {
    ReplicaClientOptions options;
    options.self = NodeId(1);
    options.listener = "INTERNAL";
    options.image = [this] {
      ++lookups;
      return image;
    };
    options.on_broker_gone = [this](NodeId broker) {
      if (broker == kLeader) ++gone;
    };
    client = ReplicaClient::Make(threads.get(), std::move(options));
  }
  ~Follower() { client->Stop(); }
  // Sets the leader's port. Call it before the first request.
  void Knows(uint16_t port) {
    BrokerInfo broker;
    broker.id = kLeader;
    broker.epoch = BrokerEpoch(0);
    broker.endpoints = {{{"EXTERNAL", "127.0.0.1", 1}}, {{"INTERNAL", "127.0.0.1", port}}};
    metadata::ImageBuilder builder(image);
    REQUIRE(builder.Replay(metadata::RegisterBrokerRecord{broker}).ok());
    image = std::move(builder).Build({Offset(1), Epoch(1)}).image;
  }

  MetadataImagePtr image = MetadataImage::Empty();
  std::atomic<int> gone{0};     // how often the client has reported the leader as dead
  std::atomic<int> lookups{0};  // counts connection attempts: the client reads the image once per attempt
  const std::unique_ptr<net::IoThreads> threads = *net::IoThreads::Start();
  std::unique_ptr<ReplicaClient> client;
};

TEST_CASE("A follower finds the leader's address in the metadata and fetches over one connection", "[kafka]") {
  Leader leader;
  Follower follower;
  follower.Knows(leader.server.port());
  std::vector<AnswerHeard<wire::FetchResponse>> outcomes(50);
  for (size_t i = 0; i < outcomes.size(); ++i)
    follower.client->Fetch(kLeader, Fetch(static_cast<int32_t>(i)), absl::Seconds(20), outcomes[i].Done());
  for (size_t i = 0; i < outcomes.size(); ++i) {
    const auto answer = outcomes[i].Wait();
    REQUIRE(answer.ok());
    CHECK(answer->response->session_id == static_cast<int32_t>(i));
    CHECK(answer->frame != nullptr);
  }
  CHECK(leader.version == 18);
  CHECK(leader.server.server->counters().connections == 1);
}

TEST_CASE("A fetch that waits at the leader doesn't delay ListOffsets", "[kafka]") {
  Leader leader;
  leader.keeps = true;
  Follower follower;
  follower.Knows(leader.server.port());
  AnswerHeard<wire::FetchResponse> fetch;
  AnswerHeard<wire::ListOffsetsResponse> offsets;
  follower.client->Fetch(kLeader, Fetch(1), absl::Seconds(20), fetch.Done());
  REQUIRE(WaitUntil([&] { return leader.kept_count() == 1; }, absl::Seconds(10)));
  follower.client->ListOffsets(kLeader, std::make_shared<wire::ListOffsetsRequest>(), absl::Seconds(20),
                               offsets.Done());
  CHECK(offsets.Wait().ok());
  CHECK(fetch.ends() == 0);
  follower.client->Stop();
  CHECK(ReasonOf(fetch.Wait().status()) == Reason::kShuttingDown);
  CHECK(fetch.ends() == 1);
}

TEST_CASE("Up to 64 consumer reads can wait concurrently, and each completes exactly once", "[kafka]") {
  Leader leader;
  leader.keeps = true;
  Follower follower;
  follower.Knows(leader.server.port());
  std::vector<AnswerHeard<wire::FetchResponse>> reads(64);
  for (size_t i = 0; i < reads.size(); ++i)
    follower.client->Read(kLeader, Fetch(static_cast<int32_t>(i)), absl::Minutes(5), reads[i].Done());
  REQUIRE(WaitUntil([&] { return leader.kept_count() == reads.size(); }, absl::Seconds(30)));
  AnswerHeard<wire::FetchResponse> one_more;
  follower.client->Read(kLeader, Fetch(64), absl::Minutes(5), one_more.Done());
  CHECK(ReasonOf(one_more.Wait().status()) == Reason::kOverloaded);
  // The leader responds to one of the 64 reads, which makes room for a new read.
  {
    const std::lock_guard<std::mutex> lock(leader.mutex);
    std::move(leader.kept.front())({});
    leader.kept.erase(leader.kept.begin());
  }
  REQUIRE(WaitUntil(
      [&] {
        int ends = 0;
        for (auto& read : reads) ends += read.ends();
        return ends == 1;
      },
      absl::Seconds(30)));
  leader.keeps = false;
  AnswerHeard<wire::FetchResponse> next;
  follower.client->Read(kLeader, Fetch(65), absl::Minutes(5), next.Done());
  CHECK(next.Wait().ok());
  follower.client->Stop();
  int answered = 0;
  for (auto& read : reads) {
    answered += read.Wait().ok() ? 1 : 0;
    CHECK(read.ends() == 1);
  }
  CHECK(answered == 1);
}

TEST_CASE("A leader's death is detected, and the client reconnects when the leader returns", "[kafka]") {
  auto leader = std::make_unique<Leader>();
  const uint16_t port = leader->server.port();
  leader->keeps = true;
  Follower follower;
  follower.Knows(port);
  AnswerHeard<wire::FetchResponse> under_way;
  follower.client->Fetch(kLeader, Fetch(1), absl::Seconds(60), under_way.Done());
  REQUIRE(WaitUntil([&] { return leader->kept_count() == 1; }, absl::Seconds(10)));
  CHECK(follower.gone == 0);
  leader.reset();
  const absl::Status broken = under_way.Wait().status();
  CHECK(ReasonOf(broken) == Reason::kUnreachable);
  CHECK(OutcomeOf(broken) == quorate::Outcome::kUnknown);
  CHECK(WaitUntil([&] { return follower.gone == 1; }, absl::Seconds(10)));
  // The connection is refused, so the call fails immediately instead of at its deadline.
  AnswerHeard<wire::FetchResponse> refused;
  follower.client->Fetch(kLeader, Fetch(2), absl::Seconds(60), refused.Done());
  CHECK(ReasonOf(refused.Wait().status()) == Reason::kUnreachable);
  CHECK(follower.gone == 1);

  leader = std::make_unique<Leader>(port);
  AnswerHeard<wire::FetchResponse> back;
  follower.client->Fetch(kLeader, Fetch(3), absl::Seconds(60), back.Done());
  CHECK(back.Wait().ok());
}

// Watch(broker, delay) connects after the delay, and keeps the connection open to notice the broker's death.
TEST_CASE("Watch detects a broker's death while no request is in flight, and tries to reconnect", "[kafka]") {
  auto leader = std::make_unique<Leader>();
  const uint16_t port = leader->server.port();
  Follower follower;
  follower.Knows(port);
  follower.client->Watch(kLeader, absl::ZeroDuration());
  REQUIRE(WaitUntil([&] { return leader->server.server->counters().connections == 1; }, absl::Seconds(10)));
  // A successful fetch shows that the connection's handshake is complete.
  AnswerHeard<wire::FetchResponse> answered;
  follower.client->Fetch(kLeader, Fetch(1), absl::Seconds(20), answered.Done());
  REQUIRE(answered.Wait().ok());
  CHECK(follower.gone == 0);
  leader.reset();
  REQUIRE(WaitUntil([&] { return follower.gone == 1; }, absl::Seconds(10)));
  follower.client->Watch(kLeader, absl::Milliseconds(1));
  REQUIRE(WaitUntil([&] { return follower.gone == 2; }, absl::Seconds(10)));

  leader = std::make_unique<Leader>(port);
  follower.client->Watch(kLeader, absl::ZeroDuration());
  CHECK(WaitUntil([&] { return leader->server.server->counters().connections == 1; }, absl::Seconds(10)));
  CHECK(follower.gone == 2);
}

TEST_CASE("A dying broker that still accepts connections is reported gone once its port closes", "[kafka]") {
  Leader leader;
  Follower follower;
  follower.Knows(leader.server.port());
  AnswerHeard<wire::FetchResponse> answered;
  follower.client->Fetch(kLeader, Fetch(1), absl::Seconds(20), answered.Done());
  REQUIRE(answered.Wait().ok());
  leader.server.server->Stop(absl::ZeroDuration());  // the leader's listening port stays open
  REQUIRE(WaitUntil([&] { return follower.lookups > 8; }, absl::Seconds(10)));
  CHECK(follower.gone == 0);
  leader.server.loop->Stop();
  CHECK(WaitUntil([&] { return follower.gone == 1; }, absl::Seconds(10)));
}

TEST_CASE("A call that reaches its deadline fails and closes the connection", "[kafka]") {
  Leader leader;
  leader.keeps = true;
  Follower follower;
  follower.Knows(leader.server.port());
  AnswerHeard<wire::FetchResponse> late;
  follower.client->Fetch(kLeader, Fetch(1), absl::Milliseconds(50), late.Done());
  CHECK(ReasonOf(late.Wait().status()) == Reason::kDeadlineExceeded);
  leader.keeps = false;
  AnswerHeard<wire::FetchResponse> next;
  follower.client->Fetch(kLeader, Fetch(2), absl::Seconds(20), next.Done());
  CHECK(next.Wait().ok());
  CHECK(follower.gone == 0);
}

TEST_CASE("A call fails if the broker is unknown or the client has stopped", "[kafka]") {
  Follower follower;
  AnswerHeard<wire::FetchResponse> nowhere;
  follower.client->Fetch(kLeader, Fetch(1), absl::Seconds(20), nowhere.Done());
  CHECK(ReasonOf(nowhere.Wait().status()) == Reason::kUnreachable);
  follower.client->Stop();
  AnswerHeard<wire::FetchResponse> stopped;
  follower.client->Fetch(kLeader, Fetch(1), absl::Seconds(20), stopped.Done());
  CHECK(ReasonOf(stopped.Wait().status()) == Reason::kShuttingDown);
}

TEST_CASE("Watch reports a dead broker a second time, even during a fetch's reconnect backoff", "[kafka]") {
  auto leader = std::make_unique<Leader>();
  Follower follower;
  follower.Knows(leader->server.port());
  const auto fetches = [&] {
    AnswerHeard<wire::FetchResponse> response;
    follower.client->Fetch(kLeader, Fetch(1), absl::Seconds(20), response.Done());
    return response.Wait().ok();
  };
  REQUIRE(fetches());
  leader.reset();
  REQUIRE(WaitUntil([&] { return follower.gone == 1; }, absl::Seconds(10)));
  for (int i = 0; i < 4; ++i) REQUIRE_FALSE(fetches());  // each failure lengthens the reconnect backoff
  AnswerHeard<wire::FetchResponse> waiting;
  follower.client->Fetch(kLeader, Fetch(2), absl::Seconds(20), waiting.Done());
  follower.client->Watch(kLeader, absl::ZeroDuration());
  CHECK(WaitUntil([&] { return follower.gone == 2; }, absl::Seconds(10)));
}

}  // namespace
}  // namespace quorate::kafka
