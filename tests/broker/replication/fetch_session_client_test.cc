// Tests the follower's side of a fetch session. The first request lists every partition, and later requests list only
// the partitions that changed.
#include "broker/replication/fetch_session_client.h"

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "support/catch.h"
#include "wire/errors.h"

namespace quorate::broker {
namespace {

using Verdict = FetchSessionClient::Verdict;

constexpr FetchSessionClient::Limits kLimits{
    .wait_ms = 500, .min_bytes = 1, .max_bytes = 1000, .partition_max_bytes = 100};
const TopicId kOrders(Uuid(1, 1));
const TopicId kTrades(Uuid(1, 2));

FetchSessionClient::Position At(int64_t from, int32_t leader_epoch = 3) {
  return {NodeId(2), leader_epoch, leader_epoch - 1, Offset(from), Offset(0), false};
}

// Formats a request as "3/0: +1.0@5 -1.1": first the session's id/epoch, then the partitions. A fetched partition
// appears as +topic.partition@offset, and a forgotten partition as -topic.partition.
std::string Show(const wire::FetchRequest& request) {
  std::string text = absl::StrCat(request.session_id, "/", request.session_epoch, ":");
  for (const auto& topic : request.topics) {
    for (const auto& partition : topic.partitions) {
      absl::StrAppend(&text, " +", topic.topic_id.low(), ".", partition.partition, "@", partition.fetch_offset);
    }
  }
  for (const auto& topic : request.forgotten_topics_data) {
    for (const int32_t partition : topic.partitions) absl::StrAppend(&text, " -", topic.topic_id.low(), ".", partition);
  }
  return text;
}

std::string Next(FetchSessionClient& session) { return Show(*session.Next(kLimits).request); }

// Returns an open session with three partitions of two topics. The leader knows it as session 9.
FetchSessionClient Opened() {
  FetchSessionClient session;
  session.Set({kOrders, 0}, At(5), Offset(4));
  session.Set({kOrders, 1}, At(6), Offset(4));
  session.Set({kTrades, 0}, At(7), Offset(4));
  const FetchSessionClient::NumberedRequest first = session.Next(kLimits);
  CHECK(Show(*first.request) == "0/0: +1.0@5 +1.1@6 +2.0@7");
  CHECK(first.request->max_wait_ms == 0);
  CHECK(session.is_opening());
  CHECK(session.OnResponse(first.number, wire::kNone, 9) == Verdict::kGood);
  CHECK(session.is_open());
  return session;
}

TEST_CASE("An incremental fetch lists only the partitions that changed") {
  FetchSessionClient session = Opened();
  CHECK_FALSE(session.has_changes());
  const FetchSessionClient::NumberedRequest idle = session.Next(kLimits);
  CHECK(Show(*idle.request) == "9/1:");
  CHECK(idle.request->max_wait_ms == 500);
  session.Set({kOrders, 1}, At(8), Offset(5));
  session.Set({kTrades, 0}, At(7), Offset(6));  // not listed: only the high watermark has changed
  session.Set({kTrades, 1}, At(0), Offset(0));
  session.Remove({kOrders, 0});
  CHECK(Next(session) == "9/2: +1.1@8 +2.1@0 -1.0");
  CHECK(Next(session) == "9/3:");
}

TEST_CASE("Removing and re-adding a partition between two fetches doesn't drop it from the session") {
  FetchSessionClient session = Opened();
  session.Remove({kOrders, 0});
  session.Set({kOrders, 0}, At(5), Offset(4));
  session.Set({kTrades, 4}, At(1), Offset(0));
  session.Remove({kTrades, 4});  // no request has listed this partition yet
  CHECK(Next(session) == "9/1: +1.0@5");
}

TEST_CASE("A fetch request carries the fields that the leader validates") {
  FetchSessionClient session;
  session.Set({kOrders, 0}, {NodeId(2), 7, 6, Offset(50), Offset(10), false}, Offset(40));
  const auto request = session.Next(kLimits).request;
  const wire::FetchRequest::FetchPartition& asked = request->topics.at(0).partitions.at(0);
  CHECK(asked.current_leader_epoch == 7);
  CHECK(asked.last_fetched_epoch == 6);
  CHECK(asked.fetch_offset == 50);
  CHECK(asked.log_start_offset == 10);
  CHECK(asked.high_watermark == 40);
  CHECK(asked.partition_max_bytes == 100);
  CHECK(request->max_bytes == 1000);
}

TEST_CASE("A fetch response is matched to the position in its request") {
  FetchSessionClient session = Opened();
  const uint64_t parked = session.Next(kLimits).number;
  CHECK(session.PositionIn({kOrders, 0}, parked) == At(5));
  CHECK(session.PositionIn({kOrders, 7}, parked) == std::nullopt);

  // The request `parked` is waiting at the leader. A change of the follower's log start offset doesn't invalidate it.
  FetchSessionClient::Position raised = At(5);
  raised.start = Offset(2);
  session.Set({kOrders, 0}, raised, Offset(4));
  CHECK(session.PositionIn({kOrders, 0}, parked) == raised);

  // A new leader epoch invalidates the waiting request.
  session.Set({kOrders, 0}, At(5, 4), Offset(4));
  CHECK(session.PositionIn({kOrders, 0}, parked) == std::nullopt);
  const uint64_t newer = session.Next(kLimits).number;
  CHECK(session.PositionIn({kOrders, 0}, parked) == std::nullopt);
  CHECK(session.PositionIn({kOrders, 0}, newer) == At(5, 4));
  CHECK(session.PositionIn({kOrders, 1}, newer) == At(6));
}

TEST_CASE("K-F11: the error of a superseded fetch request is ignored") {
  FetchSessionClient session = Opened();
  const uint64_t parked = session.Next(kLimits).number;
  session.Set({kTrades, 1}, At(0), Offset(0));
  const uint64_t newer = session.Next(kLimits).number;
  CHECK(session.OnResponse(parked, wire::kInvalidFetchSessionEpoch, 0) == Verdict::kOvertaken);
  CHECK(session.is_open());
  CHECK(session.OnResponse(newer, wire::kNone, 9) == Verdict::kGood);
  CHECK(Next(session) == "9/3:");
}

TEST_CASE("A fetch session is reopened after the leader evicts it or a request is lost") {
  FetchSessionClient session = Opened();
  const uint64_t asked = session.Next(kLimits).number;
  SECTION("the leader has evicted the session") {
    CHECK(session.OnResponse(asked, wire::kFetchSessionIdNotFound, 0) == Verdict::kForgotten);
    CHECK(Next(session) == "0/0: +1.0@5 +1.1@6 +2.0@7");
  }
  SECTION("the request is lost") {
    session.OnLost(asked);
    CHECK_FALSE(session.is_open());
    const FetchSessionClient::NumberedRequest anew = session.Next(kLimits);
    CHECK(Show(*anew.request) == "9/0: +1.0@5 +1.1@6 +2.0@7");  // epoch 0 asks for a new session in place of 9
    // The follower has given up on `asked`, but a late response may still arrive. The follower uses the records of
    // such a response, and ignores its session error.
    CHECK(session.PositionIn({kOrders, 0}, asked) == At(5));
    CHECK(session.OnResponse(asked, wire::kFetchSessionIdNotFound, 0) == Verdict::kOvertaken);
    CHECK(session.is_opening());
    CHECK(session.OnResponse(anew.number, wire::kNone, 10) == Verdict::kGood);
    CHECK(Next(session) == "10/1:");
  }
  SECTION("the leader closed the session because it was briefly empty") {
    CHECK(session.OnResponse(asked, wire::kNone, 0) == Verdict::kGood);
    CHECK(Next(session) == "0/0: +1.0@5 +1.1@6 +2.0@7");
  }
  SECTION("the leader refuses the whole request") {
    CHECK(session.OnResponse(asked, wire::kClusterAuthorizationFailed, 0) == Verdict::kRefused);
  }
}

TEST_CASE("K-F10: if the leader grants no session, each fetch lists all partitions and is still a long poll") {
  FetchSessionClient session;
  session.Set({kOrders, 0}, At(5), Offset(4));
  const FetchSessionClient::NumberedRequest first = session.Next(kLimits);
  CHECK(session.OnResponse(first.number, wire::kNone, 0) == Verdict::kGood);
  const FetchSessionClient::NumberedRequest second = session.Next(kLimits);
  CHECK(Show(*second.request) == "0/0: +1.0@5");
  CHECK(second.request->max_wait_ms == 500);
}

}  // namespace
}  // namespace quorate::broker
