// Tests a share group's long locks, in virtual time.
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

}  // namespace
}  // namespace quorate::broker
