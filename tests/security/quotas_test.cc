#include "security/quotas.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorate/testing/manual_executor.h"
#include "support/catch.h"

namespace quorate::security {
namespace {

constexpr absl::Duration kNoWait = absl::ZeroDuration();

struct Budgets {
  explicit Budgets(std::vector<ClientQuota> all, std::optional<double> connection_rate = std::nullopt)
      : quotas(&clock, connection_rate) {
    quotas.SetQuotas([all = std::make_shared<const std::vector<ClientQuota>>(std::move(all))](auto visit) {
      for (const ClientQuota& quota : *all) visit(quota);
    });
  }
  static CallContext Client(const std::string& user = "u", const std::string& id = "c") {
    CallContext context;
    context.principal = UserPrincipal(user);
    context.client_id = id;
    return context;
  }
  absl::Duration Produce(double bytes, const std::string& user = "u", const std::string& id = "c") {
    return quotas.Record(QuotaKind::kProduce, Client(user, id), bytes);
  }

  testing::ManualClock clock;
  Quotas quotas;
};

ClientQuota QuotaOf(ClientQuotaEntity entity, absl::string_view key, double value) {
  return {std::move(entity), {{std::string(key), value}}};
}

TEST_CASE("Quotas follow Kafka's order of precedence", "[security]") {
  const QuotaName user = QuotaName::Of("u");
  const QuotaName id = QuotaName::Of("c");
  const QuotaName any = QuotaName::Default();
  const std::vector<ClientQuotaEntity> order = {{user, id}, {user, any}, {user},   {any, id},
                                                {any, any}, {any},       {{}, id}, {{}, any}};
  for (size_t first = 0; first <= order.size(); ++first) {
    std::vector<ClientQuota> all = {QuotaOf({user, id}, kProducerByteRate, 1),
                                    QuotaOf({QuotaName::Of("v")}, kConsumerByteRate, 1)};
    for (size_t i = first; i < order.size(); ++i)
      all.push_back(QuotaOf(order[i], kConsumerByteRate, static_cast<double>(i + 1)));
    CHECK(Budgets(all).quotas.FetchBytesMax(Budgets::Client()).value_or(90) == static_cast<double>(10 * (first + 1)));
  }
}

TEST_CASE("Clients share a per-user quota if their users match, and a per-client quota if their ids match",
          "[security]") {
  Budgets by_user({QuotaOf({QuotaName::Default()}, kProducerByteRate, 100)});
  CHECK(by_user.Produce(1000, "u", "c") == kNoWait);
  CHECK(by_user.Produce(250, "u", "d") == absl::Milliseconds(2500));
  CHECK(by_user.Produce(1000, "v", "c") == kNoWait);
  Budgets by_id({QuotaOf({{}, QuotaName::Default()}, kProducerByteRate, 100)});
  CHECK(by_id.Produce(1000, "u", "c") == kNoWait);
  CHECK(by_id.Produce(1000, "u", "d") == kNoWait);
  CHECK(by_id.Produce(100, "v", "c") == absl::Seconds(1));
}

TEST_CASE("A client that waits out each throttle time achieves the quota's rate", "[security]") {
  Budgets budgets({QuotaOf({QuotaName::Of("u")}, kProducerByteRate, 1000)});
  const Instant end = budgets.clock.Now() + absl::Seconds(600);
  double sent = 0;
  for (; budgets.clock.Now() < end; sent += 200) budgets.clock.Advance(budgets.Produce(200) + absl::Milliseconds(1));
  CHECK(sent / 600 > 950);
  CHECK(sent / 600 < 1050);
}

TEST_CASE("A withheld Fetch response uses no quota, and an oversized response is sent after a wait", "[security]") {
  Budgets budgets({QuotaOf({QuotaName::Of("u")}, kConsumerByteRate, 100)});
  const auto fetch = [&](uint64_t bytes) {
    const Quotas::FetchVerdict verdict = budgets.quotas.RecordFetch(Budgets::Client(), bytes);
    return std::pair(verdict.may_send, absl::ToInt64Milliseconds(verdict.wait));
  };
  CHECK(fetch(900) == std::pair<bool, int64_t>(true, 0));
  CHECK(fetch(200) == std::pair<bool, int64_t>(false, 1000));
  CHECK(fetch(100) == std::pair<bool, int64_t>(true, 0));
  CHECK(fetch(5000) == std::pair<bool, int64_t>(false, 11'000));
  budgets.clock.Advance(absl::Seconds(11));
  CHECK(fetch(5000) == std::pair<bool, int64_t>(true, 40'000));
}

TEST_CASE("The request-time quota throttles a client for at most a second", "[security]") {
  Budgets budgets({QuotaOf({QuotaName::Of("u")}, kRequestPercentage, 10)});
  const auto record = [&](double percent) {
    return budgets.quotas.Record(QuotaKind::kRequestTime, Budgets::Client(), percent);
  };
  record(105);
  CHECK(record(0) == absl::Milliseconds(500));
  record(1000);
  CHECK(record(0) == absl::Seconds(1));
}

TEST_CASE("A request may overdraw the controller mutation quota, but the next request must wait", "[security]") {
  Budgets budgets({QuotaOf({QuotaName::Of("u")}, kControllerMutationRate, 2)});
  CHECK(budgets.quotas.TakeMutations(Budgets::Client(), 30) == kNoWait);
  CHECK(budgets.quotas.TakeMutations(Budgets::Client(), 1) == absl::Seconds(4));
  budgets.quotas.ReturnMutations(Budgets::Client(), 2);
  budgets.clock.Advance(absl::Seconds(3));
  CHECK(budgets.quotas.TakeMutations(Budgets::Client(), 1) == kNoWait);
}

TEST_CASE("New connections are refused above an address's rate limit and delayed above the node's rate limit",
          "[security]") {
  Budgets budgets({QuotaOf({.ip = QuotaName::Of("10.0.0.1")}, kConnectionCreationRate, 2),
                   QuotaOf({.ip = QuotaName::Of("2001:db8::7")}, kConnectionCreationRate, 3),
                   QuotaOf({.ip = QuotaName::Default()}, kConnectionCreationRate, 1)},
                  /*connection_rate=*/1);
  const auto admitted = [&](const char* address) {
    int count = 0;
    for (int i = 0; i < 100; ++i) count += budgets.quotas.AdmitFrom(address) ? 1 : 0;
    return count;
  };
  CHECK(admitted("[::ffff:10.0.0.1]:7") == 20);
  CHECK(admitted("10.0.0.2:7") == 10);
  CHECK(admitted("10.0.0.3:7") == 10);
  CHECK(admitted("2001:db8::7:4000") == 30);
  for (int i = -10; i <= 5; ++i) CHECK(budgets.quotas.DelayOfConnection() == absl::Seconds(std::max(i, 0)));
  CHECK_FALSE(budgets.quotas.DelayOfConnection().has_value());
  budgets.clock.Advance(absl::Seconds(11));
  CHECK(admitted("10.0.0.2:7") == 10);
  CHECK(budgets.quotas.DelayOfConnection() == kNoWait);
}

TEST_CASE("A client that keeps changing its id is still throttled, and the quota state stays bounded", "[security]") {
  Budgets budgets({QuotaOf({{}, QuotaName::Default()}, kProducerByteRate, 100)});
  absl::Duration wait;
  for (size_t i = 0; i < Quotas::kBudgetsMax + 10; ++i) wait = budgets.Produce(1000, "u", absl::StrCat(i));
  CHECK(budgets.quotas.budget_count() == Quotas::kBudgetsMax + 1);
  CHECK(wait > kNoWait);
  budgets.clock.Advance(absl::Seconds(11));
  budgets.Produce(1);
  CHECK(budgets.quotas.budget_count() == 1);
}

}  // namespace
}  // namespace quorate::security
