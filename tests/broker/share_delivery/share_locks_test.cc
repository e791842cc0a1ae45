// Tests a share group's long locks and its sessions, in virtual time.
#include <utility>

#include "broker/coordinator/coordinators.h"
#include "broker/replicas_fixture.h"
#include "wire/messages/share_fetch.h"

namespace quorate::broker {
namespace {

TEST_CASE("a silent worker keeps its records for the whole duration of their lock") {
  ReplicasOptions options;
  options.share_defaults.lock_duration = absl::Minutes(30);
  options.share_defaults.reset_age = absl::InfiniteDuration();
  OneBroker broker(options);
  broker.CreateTopic(std::string(kShareStateTopic));
  const TopicId jobs = broker.CreateTopic("jobs");
  REQUIRE(broker.SendNow("jobs", Sent().Build()).error_code == wire::kNone);
  const auto gets_job = [&](const char* member) {
    wire::ShareFetchRequest request;
    request.group_id = "g";
    request.member_id = member;
    request.max_wait_ms = 1000;
    request.max_records = 1;
    request.topics = {{jobs.value(), {{0, {}}}}};
    const auto response = broker.Ask<wire::ShareFetchResponse>(
        [&](auto done) { broker.replicas->shares()->Fetch(broker.context, 0, request, std::move(done)); });
    broker.machine.RunFor(absl::Seconds(2));
    return !response->value().responses.at(0).partitions.at(0).acquired_records.empty();
  };
  REQUIRE(gets_job("slow"));
  broker.machine.RunFor(absl::Minutes(29));
  CHECK_FALSE(gets_job("early"));
  broker.machine.RunFor(absl::Minutes(1));
  CHECK(gets_job("late"));
}

Later<wire::ShareFetchResponse> FetchShared(OneBroker& broker, const char* member, int32_t epoch,
                                            wire::SharedTopic topic) {
  wire::ShareFetchRequest request;
  request.group_id = "g";
  request.member_id = member;
  request.share_session_epoch = epoch;
  request.max_wait_ms = 10'000;
  request.max_records = 1;
  request.topics = {std::move(topic)};
  return broker.Ask<wire::ShareFetchResponse>(
      [&](auto done) { broker.replicas->shares()->Fetch(broker.context, 0, request, std::move(done)); });
}

TEST_CASE("deleting the records of a full window wakes a waiting worker") {
  ReplicasOptions options;
  options.share_defaults.record_locks_max = 1;
  options.share_defaults.reset_age = absl::InfiniteDuration();
  OneBroker broker(options);
  broker.CreateTopic(std::string(kShareStateTopic));
  const wire::SharedTopic jobs{broker.CreateTopic("jobs").value(), {{0, {}}}};
  for (int i = 0; i < 2; ++i) REQUIRE(broker.SendNow("jobs", Sent().Build()).error_code == wire::kNone);
  const auto slow = FetchShared(broker, "slow", 0, jobs);
  broker.machine.RunFor(absl::Seconds(1));
  REQUIRE(slow->has_value());
  const auto waiting = FetchShared(broker, "waiting", 0, jobs);
  broker.machine.RunFor(absl::Seconds(1));
  REQUIRE_FALSE(waiting->has_value());
  broker.Delete("jobs", 1);
  broker.machine.RunFor(absl::Seconds(1));
  REQUIRE(waiting->has_value());
  CHECK(waiting->value().responses.at(0).partitions.at(0).acquired_records.at(0).first_offset == 1);

  wire::SharedTopic accepted = jobs;
  accepted.partitions[0].acknowledgement_batches = {{0, 0, {1}}};
  const auto late = FetchShared(broker, "slow", 1, accepted);
  broker.machine.RunFor(absl::Seconds(11));
  CHECK(late->value().responses.at(0).partitions.at(0).acknowledge_error_code == wire::kNone);
}

TEST_CASE("a share session keeps only a few partitions that don't exist") {
  OneBroker broker;
  broker.CreateTopic(std::string(kShareStateTopic));
  const TopicId jobs = broker.CreateTopic("jobs");
  const auto name_200 = [&](int32_t epoch) {
    wire::SharedTopic topic{jobs.value(), {}};
    for (int32_t i = 0; i < 200; ++i) topic.partitions.push_back({200 * epoch + i, {}});
    const auto response = FetchShared(broker, "m", epoch, std::move(topic));
    broker.machine.RunFor(absl::Seconds(11));
    return response->value().error_code;
  };
  CHECK(name_200(0) == wire::kNone);
  CHECK(name_200(1) == wire::kShareSessionLimitReached);
}

}  // namespace
}  // namespace quorate::broker
