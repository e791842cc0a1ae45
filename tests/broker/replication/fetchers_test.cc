// Tests which requests a follower sends, and how it handles each response. The follower is broker 1, and the test plays
// the leader. Assign(0, 2, 4) makes broker 2 the leader of partition 0 in leader epoch 4.
#include "broker/replication/fetchers.h"

#include <algorithm>
#include <deque>
#include <optional>

#include "broker/kept_log.h"
#include "broker/partitions_fixture.h"
#include "broker/replication/wakeups.h"
#include "quorate/status.h"
#include "support/hanging_executors.h"
#include "wire/errors.h"
#include "wire/messages/fetch.h"
#include "wire/messages/log_offsets.h"

namespace quorate::broker {
namespace {

using PartitionData = wire::FetchResponse::PartitionData;

class ScriptedLeaders final : public ReplicaChannel {
 public:
  struct Asked {
    NodeId leader;
    std::shared_ptr<const wire::FetchRequest> request;
    Done<wire::FetchResponse> done;
  };
  struct AskedOffsets {
    std::shared_ptr<const wire::ListOffsetsRequest> request;
    Done<wire::ListOffsetsResponse> done;
  };
  void Fetch(NodeId leader, std::shared_ptr<const wire::FetchRequest> request, absl::Duration /*timeout*/,
             Done<wire::FetchResponse> done) override {
    open.push_back({leader, std::move(request), std::move(done)});
  }
  void ListOffsets(NodeId /*leader*/, std::shared_ptr<const wire::ListOffsetsRequest> request,
                   absl::Duration /*timeout*/, Done<wire::ListOffsetsResponse> done) override {
    offsets.push_back({std::move(request), std::move(done)});
  }
  std::deque<Asked> open;
  std::deque<AskedOffsets> offsets;
};

struct FetchersFixture : Partitions {
  explicit FetchersFixture(uint64_t reserve_bytes = 0) : Partitions(reserve_bytes) {
    fetchers = Fetchers::Make(context, &leaders);
    context->hooks.on_fetch = [this](const std::shared_ptr<Partition>& host, const partition::Replica& replica) {
      fetchers->OnChange(host, replica);
    };
    fetchers->SetBrokerEpoch(BrokerEpoch(10));
  }
  ~FetchersFixture() {
    fetchers->Stop();
    for (auto& asked : leaders.open) std::move(asked.done)(absl::CancelledError("the test is over"));
    for (auto& asked : leaders.offsets) std::move(asked.done)(absl::CancelledError("the test is over"));
    machine.Run();
    context->hooks.on_fetch = nullptr;
  }

  ScriptedLeaders::Asked Next(absl::Duration within = absl::ZeroDuration()) {
    REQUIRE(machine.executor.RunUntilTrue([&] { return !leaders.open.empty(); }, within));
    ScriptedLeaders::Asked asked = std::move(leaders.open.front());
    leaders.open.pop_front();
    return asked;
  }
  bool NothingWithin(absl::Duration span) {
    return !machine.executor.RunUntilTrue([&] { return !leaders.open.empty(); }, span);
  }

  static PartitionData Data(int32_t partition, int64_t high_watermark = 0, std::string records = "") {
    PartitionData data;
    data.partition_index = partition;
    data.high_watermark = high_watermark;
    data.log_start_offset = 0;
    if (!records.empty()) data.records = {journal::ToPiece(std::move(records))};
    return data;
  }
  static PartitionData Error(int32_t partition, wire::ErrorCode error) {
    PartitionData data = Data(partition);
    data.error_code = error;
    return data;
  }
  void Answer(ScriptedLeaders::Asked asked, std::vector<PartitionData> partitions,
              wire::ErrorCode error = wire::kNone) {
    Deliver(std::move(asked), std::move(partitions), error);
    machine.Run();
  }
  // Like Answer, but doesn't run the simulated broker's pending tasks, so the records aren't durable yet.
  static void Deliver(ScriptedLeaders::Asked asked, std::vector<PartitionData> partitions,
                      wire::ErrorCode error = wire::kNone) {
    auto response = std::make_shared<wire::FetchResponse>();
    response->error_code = error;
    response->session_id = error == 0 ? 5 : 0;
    if (!partitions.empty()) response->responses.push_back({"", kTopic.value(), std::move(partitions)});
    std::move(asked.done)(Received<wire::FetchResponse>{response, nullptr});
  }

  ScriptedLeaders leaders;
  std::shared_ptr<Fetchers> fetchers;
};

// Formats the request's partitions and fetch offsets as "0@5 1@7".
std::string Named(const ScriptedLeaders::Asked& asked) {
  std::string text;
  for (const auto& topic : asked.request->topics) {
    for (const auto& partition : topic.partitions) {
      absl::StrAppend(&text, text.empty() ? "" : " ", partition.partition, "@", partition.fetch_offset);
    }
  }
  return text;
}

TEST_CASE("A follower that keeps rejecting batches says why") {
  const std::string cause = GENERATE("leader epoch 9", "overlap", "checksum");
  std::string batch = journal::MakeBatch(cause == "overlap" ? 1 : 2, cause == "leader epoch 9" ? 9 : 4, 2, 10);
  if (cause == "checksum") batch.back() ^= 1;
  FetchersFixture f;
  const auto log = std::make_shared<KeptLog>();
  f.context->log_sink = log;
  f.Assign(0, 2, 4);
  f.Answer(f.Next(), {FetchersFixture::Data(0, 0, journal::MakeBatch(0, 4, 2, 10))});
  for (int i = 0; i < 30; ++i) {
    if (i == 2) CHECK(log->Count("event=batches_rejected") == 0);
    f.Answer(f.Next(absl::Seconds(5)), {FetchersFixture::Data(0, 0, batch)});
  }
  CHECK(log->Count("event=batches_rejected topic=orders partition=0 leader=2 offset=2") == 1);
  CHECK(log->Count(cause) == 1);
}

TEST_CASE("Nothing is fetched before the broker is registered") {
  FetchersFixture f;
  Partitions unregistered;
  ScriptedLeaders leaders;
  const auto fetchers = Fetchers::Make(unregistered.context, &leaders);
  unregistered.context->hooks.on_fetch = [&](const std::shared_ptr<Partition>& host,
                                             const partition::Replica& replica) { fetchers->OnChange(host, replica); };
  unregistered.Assign(0, 2, 4);
  unregistered.machine.RunFor(absl::Seconds(5));
  CHECK(leaders.open.empty());
  fetchers->SetBrokerEpoch(BrokerEpoch(10));
  REQUIRE(leaders.open.size() == 1);
  CHECK(leaders.open[0].leader == NodeId(2));
  CHECK(leaders.open[0].request->replica_state == wire::FetchRequest::ReplicaState{1, 10});
  unregistered.context->hooks.on_fetch = nullptr;  // the hook must not outlive `fetchers`
  fetchers->Stop();
  std::move(leaders.open[0].done)(absl::CancelledError("the test is over"));
}

TEST_CASE("A follower sends a consumer to the leader if the consumer is ahead of the follower's log (K-F20)") {
  FetchersFixture f;
  f.Assign(0, 2, 4);
  f.Answer(f.Next(), {FetchersFixture::Data(0, 3, journal::MakeBatch(0, 4, 3, 10))});
  const auto plan = [&](int64_t from, int32_t last_epoch) {
    return f.Ask(0, [&](const partition::Replica& replica) {
      return replica.PlanRead({.from = Offset(from), .last_epoch = last_epoch});
    });
  };
  CHECK(plan(0, -1).limit == Offset(3));
  CHECK(plan(3, -1).error == wire::kNone);
  CHECK(plan(4, -1).error == wire::kNotLeaderOrFollower);
  CHECK(plan(4, 4).error == wire::kNotLeaderOrFollower);
}

TEST_CASE("A follower that leaves the ISR sends its waiting consumers to the leader") {
  FetchersFixture f;
  f.Assign(0, 2, 4);
  f.Answer(f.Next(), {FetchersFixture::Data(0, 3, journal::MakeBatch(0, 4, 3, 10))});
  bool is_woken = false;
  f.all.at(0)->Notify([&](partition::Replica& /*replica*/, partition::Effects* /*out*/) {
    f.all.at(0)->WaitForData(partition::ReadLimit::kHighWatermark, Offset(3), [&is_woken] { is_woken = true; });
  });
  f.machine.Run();
  CHECK_FALSE(is_woken);
  f.Assign(0, 2, 4, {2, 3});
  CHECK(is_woken);
  const auto error_at = [&](int64_t from) {
    return f.Ask(0, [&](const partition::Replica& replica) { return replica.PlanRead({.from = Offset(from)}).error; });
  };
  CHECK(error_at(2) == wire::kNotLeaderOrFollower);  // the leader may have deleted this record
  CHECK(error_at(3) == wire::kNotLeaderOrFollower);
}

TEST_CASE("A follower writes the fetched records, and acknowledges them with its next fetch") {
  FetchersFixture f;
  f.Assign(0, 2, 4);
  auto first = f.Next();
  CHECK(Named(first) == "0@0");
  CHECK(first.request->topics[0].partitions[0].current_leader_epoch == 4);
  f.Answer(std::move(first),
           {FetchersFixture::Data(0, 1, journal::MakeBatch(0, 4, 3, 10) + journal::MakeBatch(3, 4, 2, 10))});
  auto second = f.Next();
  CHECK(Named(second) == "0@5");
  CHECK(second.request->topics[0].partitions[0].last_fetched_epoch == 4);
  CHECK(f.Ask(0, [](const partition::Replica& replica) { return replica.high_watermark(); }) == Offset(1));
  const auto stored = f.machine.ReadAll(f.all.at(0)->key(), 0);
  REQUIRE(stored.ok());
  CHECK(*stored == journal::MakeBatch(0, 4, 3, 10) + journal::MakeBatch(3, 4, 2, 10));
  // This response has no records, so the fetch offset stays the same and the next request lists no partition.
  f.Answer(std::move(second), {FetchersFixture::Data(0, 5)});
  auto third = f.Next();
  CHECK(Named(third).empty());
  CHECK(third.request->session_id == 5);
  CHECK(f.Ask(0, [](const partition::Replica& replica) { return replica.high_watermark(); }) == Offset(5));
  f.Answer(std::move(third), {});
  CHECK(f.leaders.open.size() == 1);
}

TEST_CASE("Fetching from a leader continues when one of its partitions moves to a new leader during a write") {
  FetchersFixture f;
  f.Assign(0, 2, 4);
  f.Assign(1, 2, 4);
  f.Answer(f.Next(), {});
  FetchersFixture::Deliver(f.Next(), {FetchersFixture::Data(0, 0, journal::MakeBatch(0, 4, 3, 10))});
  REQUIRE(f.leaders.open.empty());
  f.Assign(0, 3, 5);
  CHECK(std::any_of(f.leaders.open.begin(), f.leaders.open.end(),
                    [](const ScriptedLeaders::Asked& asked) { return asked.leader == NodeId(2); }));
}

TEST_CASE("After a large response, a follower waits for its in-flight fetches, which return the same records") {
  const bool is_large = GENERATE(false, true);
  const std::string records = journal::MakeBatch(0, 4, 1, is_large ? 100'000 : 10);
  FetchersFixture f;
  f.Assign(0, 2, 4);
  f.Answer(f.Next(), {});
  auto first = f.Next();
  f.Assign(1, 2, 4);
  auto second = f.Next(absl::Seconds(1));
  f.Answer(std::move(first), {FetchersFixture::Data(0, 0, records)});
  CHECK(f.NothingWithin(absl::Milliseconds(400)) == is_large);
  f.Answer(std::move(second), {FetchersFixture::Data(0, 0, records)});
  auto third = f.Next();
  CHECK(Named(third) == "0@1");
  f.Answer(std::move(third), {});
}

TEST_CASE("A newly followed partition doesn't wait for a fetch that is parked at the leader") {
  FetchersFixture f;
  f.Assign(0, 2, 4);
  f.Answer(f.Next(), {});
  auto parked = f.Next();
  f.machine.RunFor(absl::Milliseconds(100));
  f.Assign(1, 2, 7);
  auto overtaking = f.Next();
  CHECK(Named(overtaking) == "1@0");
  CHECK(overtaking.request->session_epoch == parked.request->session_epoch + 1);
  f.Answer(std::move(parked), {}, wire::kInvalidFetchSessionEpoch);
  CHECK(f.leaders.open.empty());
  // The second request lists only partition 1. Its response can still hold partition 0, which is in the same session.
  f.Answer(std::move(overtaking), {FetchersFixture::Data(0, 0, journal::MakeBatch(0, 4, 1, 10))});
  CHECK(Named(f.Next()) == "0@1");
}

TEST_CASE("Newly followed partitions are batched, so that few fetches are parked at the leader") {
  FetchersFixture f;
  f.Assign(0, 2, 4);
  f.Answer(f.Next(), {});
  for (int32_t partition = 1; partition <= 100; ++partition) {
    f.Assign(partition, 2, 4);
    f.machine.RunFor(absl::Microseconds(500));
  }
  f.machine.RunFor(absl::Seconds(1));
  CHECK(f.leaders.open.size() <= 4);
  size_t named = 0;
  for (const auto& asked : f.leaders.open) {
    if (!asked.request->topics.empty()) named += asked.request->topics[0].partitions.size();
  }
  CHECK(named > 40);
}

TEST_CASE("After a large fetch a follower outside the ISR waits briefly before it sends the next fetch") {
  FetchersFixture f;
  const std::vector<int> others = {2, 3};
  f.Assign(0, 2, 4, others);
  f.Answer(f.Next(), {});
  auto parked = f.Next();
  for (int32_t partition = 1; partition <= 500; ++partition) f.Assign(partition, 2, 4, others);
  auto large = f.Next(absl::Milliseconds(1));
  REQUIRE(large.request->topics.at(0).partitions.size() == 500);
  f.Answer(std::move(parked), {});
  f.Assign(501, 2, 4, others);
  CHECK(f.NothingWithin(absl::Milliseconds(5)));
  SECTION("the wait ends") { CHECK(Named(f.Next(absl::Milliseconds(6))) == "501@0"); }
  SECTION("a member of the ISR doesn't wait") {
    f.Assign(502, 2, 4);
    CHECK(Named(f.Next()) == "501@0 502@0");
  }
  SECTION("the leader responds") {
    f.Answer(std::move(large), {});
    CHECK(Named(f.Next()) == "501@0");
  }
}

TEST_CASE("Without a session, a follower spaces fetches that the leader answers at once and in vain") {
  FetchersFixture f;
  f.Assign(0, 2, 4);
  int fetches = 0;
  for (; fetches < 100 && !f.NothingWithin(absl::Milliseconds(1)); ++fetches) {
    std::move(f.Next().done)(Received<wire::FetchResponse>{std::make_shared<wire::FetchResponse>(), nullptr});
  }
  CHECK(fetches < 10);
  SECTION("the pause ends") { CHECK(Named(f.Next(absl::Milliseconds(10))) == "0@0"); }
  SECTION("a new position doesn't wait") {
    f.Assign(1, 2, 4);
    CHECK(Named(f.Next()) == "0@0 1@0");
  }
}

TEST_CASE("A follower's backoff from an unreachable leader is longer if the fetch lists many partitions") {
  FetchersFixture f;
  for (int32_t partition = 0; partition < 1500; ++partition) f.Assign(partition, 2, 4);
  std::move(f.Next().done)(MakeError(Reason::kUnreachable, Outcome::kNotApplied, "connection refused"));
  CHECK(f.NothingWithin(absl::Microseconds(2500)));
  CHECK(f.Next(absl::Milliseconds(1)).request->topics.at(0).partitions.size() == 1500);
}

TEST_CASE("A follower retries an unreachable leader with backoff, and fetches at once after an election") {
  FetchersFixture f;
  f.Assign(0, 2, 4);
  const auto refuse = [&](ScriptedLeaders::Asked asked) {
    std::move(asked.done)(MakeError(Reason::kUnreachable, Outcome::kNotApplied, "connection refused"));
    f.machine.Run();
  };
  refuse(f.Next());
  CHECK(f.NothingWithin(absl::Milliseconds(1)));
  refuse(f.Next(absl::Milliseconds(1)));
  CHECK(f.NothingWithin(absl::Milliseconds(3)));
  for (int i = 0; i < 10; ++i) refuse(f.Next(absl::Milliseconds(100)));
  SECTION("another leader is elected") {
    f.Assign(0, 3, 5);
    CHECK(f.Next().leader == NodeId(3));
  }
  SECTION("the same leader is elected again") {
    f.Assign(0, 2, 5);
    CHECK(f.Next().request->topics[0].partitions[0].current_leader_epoch == 5);
  }
}

TEST_CASE("K-R36: an error pauses one partition, and the follower keeps fetching the other partitions") {
  FetchersFixture f;
  f.Assign(0, 2, 4);
  f.Answer(f.Next(), {});
  auto parked = f.Next();
  f.Assign(1, 2, 4);
  auto overtaking = f.Next(absl::Milliseconds(1));
  f.Answer(std::move(parked), {});
  f.Answer(std::move(overtaking), {FetchersFixture::Error(0, wire::kUnknownTopicId),
                                   FetchersFixture::Data(1, 0, journal::MakeBatch(0, 4, 1, 10))});
  auto next = f.Next();
  CHECK(Named(next) == "1@1");
  REQUIRE(next.request->forgotten_topics_data.size() == 1);
  CHECK(next.request->forgotten_topics_data[0].partitions == std::vector<int32_t>{0});
  CHECK(f.NothingWithin(absl::Milliseconds(1)));
  CHECK(Named(f.Next(absl::Milliseconds(1))) == "0@0");
}

TEST_CASE("A follower appends neither a corrupt batch nor the batches after it") {
  FetchersFixture f;
  f.Assign(0, 2, 4);
  std::string records =
      journal::MakeBatch(0, 4, 1, 10) + journal::MakeBatch(1, 4, 1, 10) + journal::MakeBatch(2, 4, 1, 10);
  records[records.size() / 3 + 70] ^= 1;
  f.Answer(f.Next(), {FetchersFixture::Data(0, 0, records)});
  CHECK(Named(f.Next()) == "0@1");
  CHECK(f.End(0) == 1);
}

TEST_CASE("K-R32: a follower that is out of range requests the leader's log start and end offsets") {
  FetchersFixture f;
  f.Assign(0, 2, 4);
  f.Answer(f.Next(), {FetchersFixture::Error(0, wire::kOffsetOutOfRange)});
  const auto answer = [&](int64_t expected, int64_t offset) {
    REQUIRE(f.leaders.offsets.size() == 1);
    auto asked = std::move(f.leaders.offsets.front());
    f.leaders.offsets.pop_front();
    const auto& topic = asked.request->topics.at(0);
    CHECK(topic.name == "orders");
    CHECK(topic.partitions.at(0).timestamp == expected);
    CHECK(topic.partitions.at(0).current_leader_epoch == 4);
    auto response = std::make_shared<wire::ListOffsetsResponse>();
    response->topics.push_back({"orders", {{0, wire::kNone, -1, offset, 4}}});
    std::move(asked.done)(Received<wire::ListOffsetsResponse>{response, nullptr});
    f.machine.Run();
  };
  answer(-1, 90);
  answer(-2, 50);
  CHECK(Named(f.Next()) == "0@50");
  CHECK(f.Ask(0, [](const partition::Replica& replica) { return replica.start(); }) == Offset(50));
}

TEST_CASE("A follower backs off if it can't append the leader's batches") {
  FetchersFixture f(1 << 20);
  f.Assign(0, 2, 4);
  int32_t leader_epoch = 4;
  SECTION("its disk is full") { f.machine.files.SetQuotaBytes(f.machine.files.TotalBytes() + (256 << 10)); }
  SECTION("the batch has a later leader epoch") { leader_epoch = 5; }
  f.machine.RunFor(absl::Seconds(1));
  int requests = 0;
  for (const Instant end = f.machine.clock.Now() + absl::Seconds(5); f.machine.clock.Now() < end; ++requests) {
    REQUIRE(requests < 100);
    f.Answer(f.Next(absl::Seconds(5)), {FetchersFixture::Data(0, 0, journal::MakeBatch(0, leader_epoch, 1, 10))});
  }
  f.machine.files.SetQuotaBytes(uint64_t{1} << 30);
  f.machine.RunFor(absl::Seconds(3));
  f.Answer(f.Next(), {FetchersFixture::Data(0, 0, journal::MakeBatch(0, 4, 1, 10))});
  CHECK(f.End(0) == 1);
}

TEST_CASE("A follower that needs to rejoin the ISR lists even an idle partition in its next fetch") {
  FetchersFixture f;
  f.Assign(0, 2, 4);
  f.Answer(f.Next(), {});
  SECTION("the follower has registered again") { f.fetchers->SetBrokerEpoch(BrokerEpoch(11)); }
  SECTION("the follower was dropped from the ISR") { f.Assign(0, 2, 4, {2, 3}); }
  f.Answer(f.Next(), {});
  CHECK(Named(f.Next(absl::Milliseconds(1))) == "0@0");
}

TEST_CASE("A follower stops fetching a closed partition") {
  FetchersFixture f;
  f.Assign(0, 2, 4);
  f.Assign(1, 2, 4);
  f.Answer(f.Next(), {});
  f.Answer(f.Next(), {});
  auto parked = f.Next();
  f.all.at(0)->Close(wire::kUnknownTopicId, false);
  f.machine.Run();
  f.Answer(std::move(parked), {FetchersFixture::Error(0, wire::kUnknownTopicId)});
  auto next = f.Next();
  REQUIRE(next.request->forgotten_topics_data.size() == 1);
  f.all.at(1)->Close(wire::kUnknownTopicId, false);
  f.Answer(std::move(next), {});
  CHECK(f.NothingWithin(absl::Seconds(5)));
}

TEST_CASE("A closed replica doesn't stop the fetches of its successor") {
  FetchersFixture f;
  f.Assign(0, 2, 4);
  f.Answer(f.Next(), {FetchersFixture::Error(0, wire::kOffsetOutOfRange)});
  REQUIRE(f.leaders.offsets.size() == 1);
  const std::shared_ptr<Partition> old = std::exchange(f.all.at(0), nullptr);
  SECTION("the replica closes at once") {
    old->Close(wire::kNotLeaderOrFollower, false);
    f.Assign(0, 2, 5);
  }
  SECTION("the replica is busy until its successor has started") {
    old->Notify([&](partition::Replica& /*replica*/, partition::Effects* out) {
      old->Close(wire::kNotLeaderOrFollower, false);
      f.Assign(0, 2, 5);
      out->fetch = true;
    });
  }
  for (auto& asked : std::exchange(f.leaders.offsets, {})) std::move(asked.done)(absl::UnavailableError("too late"));
  f.Answer(f.Next(), {});
  f.Answer(f.Next(absl::Seconds(1)), {FetchersFixture::Data(0, 0, journal::MakeBatch(0, 5, 1, 10))});
  CHECK(f.End(0) == 1);
}

TEST_CASE("A closed leader's pending wake-up doesn't suppress the wake-ups of its successor") {
  FetchersFixture f;
  const auto wakeups = std::make_shared<Wakeups>(f.context, &f.leaders);
  f.context->hooks.on_followers = [&](const std::shared_ptr<Partition>& host, const partition::Replica& replica) {
    wakeups->OnChange(host, replica);
  };
  wakeups->Start();
  f.Assign(0, 1, 4);
  REQUIRE(f.leaders.offsets.size() == 2);
  std::exchange(f.all.at(0), nullptr)->Close(wire::kNotLeaderOrFollower, false);
  f.Assign(0, 1, 6);
  for (auto& asked : std::exchange(f.leaders.offsets, {})) std::move(asked.done)(absl::UnavailableError("too late"));
  f.machine.RunFor(absl::Milliseconds(100));
  CHECK(f.leaders.offsets.size() == 2);
  f.context->hooks.on_followers = nullptr;
  wakeups->Stop();
}

TEST_CASE("A follower doesn't keep many responses in memory for the sake of a few small batches") {
  FetchersFixture f;
  f.Assign(0, 2, 4);
  f.Assign(1, 2, 4);
  f.Answer(f.Next(), {});
  // Partition 1 rejects the large batch because of its leader epoch. Partition 2 isn't on this broker.
  const int32_t refuser = GENERATE(1, 2);
  const std::string large = journal::MakeBatch(0, 5, 1, 1 << 20);
  std::vector<std::weak_ptr<const void>> frames;
  for (int i = 0; i < 40; ++i) {
    const std::string small = journal::MakeBatch(i, 4, 1, 100);
    const BufferSlice frame = journal::ToPiece(small + large);
    frames.push_back(frame.owner);
    std::vector<PartitionData> data = {FetchersFixture::Data(0), FetchersFixture::Data(refuser)};
    data[0].records = {{frame.owner, frame.memory.substr(0, small.size())}};
    data[1].records = {{frame.owner, frame.memory.substr(small.size())}};
    f.machine.RunFor(absl::Milliseconds(200));  // ends the backoff of partition 1
    while (f.leaders.open.size() > 1) f.Answer(f.Next(), {});
    f.Answer(f.Next(), std::move(data));
  }
  REQUIRE(f.End(0) == 40);
  const auto kept = std::ranges::count_if(frames, [](const auto& frame) { return !frame.expired(); });
  CHECK(kept > 0);
  CHECK(kept <= 10);
}

TEST_CASE("A follower keeps fetching into a healthy directory while another directory hangs") {
  std::optional<testing::HangingExecutors> disk;
  FetchersFixture f;
  f.machine.Stop();
  REQUIRE(f.machine.files.CreateDirectories("/more").ok());
  f.machine.options.queue_bytes = 4096;
  std::vector<journal::JournalOptions> directories(2, f.machine.options);
  directories[0].executors = &disk.emplace(&f.machine.executor, "quorate-journal");
  directories[1].path = "/more";
  directories[1].directory_id = DirectoryId(Uuid(5, 6));
  f.machine.journal = journal::Journal::OpenAll(directories).value();
  f.context->journal = f.machine.journal.get();
  for (const int32_t partition : {0, 1, 2}) f.Assign(partition, 2, 4);  // only partition 1 is in /more
  f.Answer(f.Next(), {});
  // Responds to at most 10 requests with the first batch of partitions 1 and 2. Returns the number of requests.
  std::optional<int64_t> start_of_idle;  // the log start offset that the last request for partition 2 has named
  const auto serve = [&] {
    int requests = 0;
    for (; requests < 10 && !f.NothingWithin(absl::Seconds(10)); ++requests) {
      const std::string batch = journal::MakeBatch(0, 4, 1, 10);
      ScriptedLeaders::Asked asked = f.Next();
      for (const auto& topic : asked.request->topics) {
        for (const auto& partition : topic.partitions) {
          if (partition.partition == 2) start_of_idle = partition.log_start_offset;
        }
      }
      f.Answer(std::move(asked), {FetchersFixture::Data(1, 0, batch), FetchersFixture::Data(2, 0, batch)});
    }
    return requests;
  };

  disk->hangs = true;
  const int size = GENERATE(10, 5000);  // the larger batch fills the queue
  SECTION("the follower's own write hangs") {
    f.Answer(f.Next(), {FetchersFixture::Data(0, 0, journal::MakeBatch(0, 4, 1, size))});
  }
  SECTION("another write hangs") {
    f.machine.journal->Append({{f.all.at(0)->key(), {journal::ToPiece(journal::MakeBatch(0, 4, 1, size))}, Offset(0)}},
                              [](const absl::Status& /*status*/) {});
    f.Answer(f.Next(), {});
  }
  const bool is_held = f.leaders.open.empty();
  CHECK(serve() > 0);
  CHECK(f.End(1) == 1);
  if (is_held) CHECK(f.End(2) == 0);        // the hung directory's queue doesn't grow
  if (is_held) CHECK(start_of_idle == -1);  // the leader needn't wait for this replica

  disk->Resume();
  f.machine.RunFor(absl::Seconds(1));
  serve();
  CHECK(f.End(2) == 1);
  CHECK(start_of_idle.value_or(0) == 0);
}

}  // namespace
}  // namespace quorate::broker
