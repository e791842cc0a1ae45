// Replicated topics, on real threads and sockets. The tests play the application, and only pretend to store records.
#include <atomic>
#include <future>

#include "cluster/data_plane/logs.h"
#include "quorate/kafka_errors.h"

namespace quorate::shards_test {
namespace {

constexpr absl::Duration kLongEnough = absl::Seconds(40);

absl::StatusOr<std::string> Ask(Shard& shard, int to, std::string message, absl::Duration timeout = kLongEnough) {
  auto answer = std::make_shared<std::promise<absl::StatusOr<std::string>>>();
  const absl::Status sent =
      shard.Send(NodeId(to), std::move(message), timeout,
                 [answer](absl::StatusOr<std::string> reply) { answer->set_value(std::move(reply)); });
  return sent.ok() ? answer->get_future().get() : sent;
}

TEST_CASE("A follower cuts its log where the last shared epoch ends in either log") {
  const EpochEnds own = {At(1, 5), At(3, 9)};
  CHECK(TruncationPoint(own, At(3, 7)) == Offset(7));
  CHECK(TruncationPoint(own, At(2, 8)) == Offset(5));
  CHECK(TruncationPoint(own, At(1, 4)) == Offset(4));
  CHECK(TruncationPoint(own, At(0, 4)) == Offset(0));
  CHECK(TruncationPoint({}, At(-1, -1)) == Offset(0));
}

TEST_CASE("Records commit when the whole ISR has them, and a returning replica is out until it has too") {
  Planes planes;
  CreateLog(planes);
  const ShardPtr leader = planes.ShardOf(1);
  std::promise<absl::Status> committed;
  RequireOk(leader->AwaitCommitted(Offset(5), kLongEnough,
                                   [&](absl::Status status) { committed.set_value(std::move(status)); }));
  RequireOk(leader->ReportDurable(Offset(5)));
  RequireOk(Acknowledge(planes, 2, 1, At(0, 5)).status());
  RequireOk(Acknowledge(planes, 3, 1, At(0, 3)).status());
  CHECK(leader->committed() == Offset(3));
  const std::string before_restart = *planes.ShardOf(3)->Acknowledge(At(0, 5));
  planes->Kill(3);
  RequireOk(committed.get_future().get());

  RequireOk(planes->Start(3));
  REQUIRE(Soon([&] { return Acknowledge(planes, 3, 1, At(0, 0)).ok(); }));
  CHECK(ReasonOf(leader->Report(before_restart).status()) == Reason::kEpochMismatch);
  planes.Change([](Behavior& b) { b.logs[2] = EpochEnds{At(0, 5)}; });
  RequireOk(planes->Stop(1));
  REQUIRE(planes.ComesTo({0, 1, 0}));
  CHECK(KafkaErrorOf(planes.ShardOf(2)->CheckWritable()) == kafka_errors::kNotEnoughReplicas);

  const auto too_long = [&] { return Acknowledge(planes, 3, 2, At(0, 7)); };
  REQUIRE(Soon([&] { return too_long().ok(); }));
  CHECK(too_long()->diverging == At(0, 5));
  CHECK(Soon([&] { return Acknowledge(planes, 3, 2, At(0, 5)).ok() && planes.ShardOf(2)->CheckWritable().ok(); }));

  REQUIRE(planes.Admin()->DeleteTopics({"log"}).ok());
  CHECK(Soon([&] { return planes.removed() == 2; }));
}

TEST_CASE("Wrong calls of a shard fail, and drop their callbacks") {
  Planes planes;
  CreateLog(planes);
  const ShardPtr leader = planes.ShardOf(1);
  const ShardPtr follower = planes.ShardOf(2);
  const auto never = [](const auto&) { FAIL_CHECK("a refused call has completed"); };
  CHECK_FALSE(leader->HoldsLease());
  CHECK_FALSE(follower->ReportDurable(Offset(1)).ok());
  CHECK_FALSE(follower->Acknowledge(At(1, 1)).ok());
  CHECK_FALSE(leader->Acknowledge(At(0, 1)).ok());
  CHECK_FALSE(leader->Report("rubbish").ok());
  CHECK_FALSE(leader->ReportDurable(Offset(-1)).ok());
  CHECK_FALSE(leader->ReportDurable(Offset(INT64_MAX)).ok());
  CHECK_FALSE(leader->AwaitCommitted(Offset(1), absl::InfiniteDuration(), never).ok());
  CHECK_FALSE(leader->Send(NodeId(1), "", kLongEnough, never).ok());
  CHECK(ReasonOf(leader->Send(NodeId(2), std::string(kShardMessageBytesMax + 1, 'x'), kLongEnough, never)) ==
        Reason::kTooLarge);

  std::promise<absl::Status> ended;
  RequireOk(
      leader->AwaitCommitted(Offset(1), kLongEnough, [&](absl::Status status) { ended.set_value(std::move(status)); }));
  planes->Kill(1);
  CHECK(OutcomeOf(ended.get_future().get()) == Outcome::kUnknown);
  CHECK(ReasonOf(leader->CheckWritable()) == Reason::kLeadershipLost);
}

TEST_CASE("A message gets its reply, the receiver's error, or a timeout") {
  Planes planes([](NodeOptions& options) { options.hosts_kafka_topics = false; });
  CreateLog(planes);
  planes.Change([](Behavior& b) {
    b.on_message = [](const std::string& message, Shard::Reply reply) {
      if (message == "fail") return std::move(reply)(absl::NotFoundError("no such key"));
      if (message != "drop") std::move(reply)(message);
    };
  });
  Shard& shard = *planes.ShardOf(2);
  const std::string largest(kShardMessageBytesMax, 'x');
  CHECK((Ask(shard, 1, largest).value_or("") == largest));
  CHECK(Ask(shard, 3, "fail").status() == absl::NotFoundError("no such key"));
  CHECK(absl::IsAborted(Ask(shard, 3, "drop").status()));
  CHECK(ReasonOf(Ask(shard, 9, "anyone", absl::Milliseconds(50)).status()) == Reason::kDeadlineExceeded);
}

TEST_CASE("A log with an epoch from the future halts its node") {
  Planes planes;
  planes.Change([](Behavior& b) { b.logs[1] = EpochEnds{At(7, 5)}; });
  // Node 1 may halt before it responds.
  planes.Admin()
      ->CreateTopics({{"log", -1, -1, {{NodeId(1)}}, {{"quorate.data.plane", "replicated"}}}}, false)
      .IgnoreError();
  REQUIRE(Soon([&] { return !planes->node(1)->status().fault.ok(); }));
  CHECK_THAT(std::string(planes->node(1)->status().fault.message()), matchers::Contains("epoch 7"));
  CHECK(planes.ShardOf(1) == nullptr);
}

}  // namespace
}  // namespace quorate::shards_test
