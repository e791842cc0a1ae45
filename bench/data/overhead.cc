// Compares the CPU cost of several configurations ("variants") of one broker. The costs differ by only 1 or 2 %.
//
// Three kinds of noise are larger than that difference:
//
// 1. The machine's speed drifts. All variants therefore run side by side, and receive short bursts of load in turn, in
//    the order A, B, B, A.
// 2. The cost of waking a thread depends on the cores involved. All processes therefore share one core.
// 3. Two processes of the same program differ in memory layout, and thus in speed. The measurement therefore has many
//    rounds, each with new processes. A round yields one sample of the cost ratio.
#include <sched.h>

#include <algorithm>
#include <cmath>
#include <functional>
#include <memory>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "data/measurements.h"
#include "data/rows.h"
#include "quorate/acl.h"
#include "support/samples.h"
#include "support/wait.h"
#include "wire/messages/security.h"

namespace quorate::bench {
namespace {

constexpr char kAllowedTopic[] = "payments.orders.eu-west.created";
constexpr char kDeniedTopic[] = "payments.salaries";
constexpr int16_t kCreateAclsVersion = 2;
constexpr int kBurstRequests = 5;  // a producer's default limit of requests in flight
constexpr int kSliceBursts = 100;
constexpr int64_t kRoundNanos = 1'000'000'000;

struct Variant {
  std::string key;
  std::string label;
  std::string properties = {};
  std::function<absl::Status(KafkaClient&)> prepare = nullptr;
  std::function<absl::Status()> each_second = nullptr;
};

struct Running {
  std::unique_ptr<Brokers> brokers;
  std::unique_ptr<KafkaClient> client;
};

absl::Status SendSlice(KafkaClient& client, const std::string& burst) {
  for (int i = 0; i < kSliceBursts; ++i) {
    absl::Status status = client.Send(burst);
    for (int request = 0; request < kBurstRequests && status.ok(); ++request) status = ReceiveProduced(client);
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::StatusOr<Running> StartVariant(BrokerOptions options, const Variant& variant, const std::string& burst) {
  options.more += variant.properties;
  auto brokers = StartBrokers(std::move(options));
  if (!brokers.ok()) return brokers.status();
  auto client = KafkaClient::Connect((*brokers)->port(1));
  if (!client.ok()) return client.status();
  absl::Status status = CreateOpenTopic(**brokers, kAllowedTopic, 1);
  if (status.ok() && variant.prepare != nullptr) status = variant.prepare(**client);
  if (status.ok() && variant.each_second != nullptr) status = variant.each_second();
  for (int i = 0; i < 4 && status.ok(); ++i) status = SendSlice(**client, burst);
  if (!status.ok()) return status;
  return Running{*std::move(brokers), *std::move(client)};
}

// Appends each variant's CPU time per request, in microseconds, to its element of `costs`.
absl::Status RunRound(const BrokerOptions& plain, const std::vector<Variant>& variants,
                      std::vector<std::vector<double>>& costs) {
  std::string burst;
  for (int i = 0; i < kBurstRequests; ++i) burst += ProduceFrame(kAllowedTopic, {0}, Batch(180));
  // Rotate the order, so that each round begins with a different variant.
  std::vector<size_t> order;
  for (size_t i = 0; i < variants.size(); ++i) order.push_back((i + costs[0].size()) % variants.size());
  std::vector<Running> running(variants.size());
  for (const size_t i : order) {
    absl::StatusOr<Running> started = StartVariant(plain, variants[i], burst);
    if (!started.ok()) return started.status();
    running[i] = *std::move(started);
  }
  // CPU time is measured over the whole round, because a broker's background threads also work while the other variants
  // get the load.
  std::vector<double> before;
  for (const Running& one : running) before.push_back(ProcessCpuSeconds(one.brokers->pid(1)));
  for (const Variant& variant : variants) {
    if (variant.each_second == nullptr) continue;
    if (absl::Status done = variant.each_second(); !done.ok()) return done;
  }
  int slices = 0;
  for (const int64_t began = MonotonicNanos(); slices % 2 != 0 || MonotonicNanos() - began < kRoundNanos; ++slices) {
    for (const size_t i : order) {
      if (absl::Status sent = SendSlice(*running[i].client, burst); !sent.ok()) return sent;
    }
    std::ranges::reverse(order);
  }
  for (size_t i = 0; i < variants.size(); ++i) {
    costs[i].push_back((ProcessCpuSeconds(running[i].brokers->pid(1)) - before[i]) * 1e6 /
                       (slices * kSliceBursts * kBurstRequests));
  }
  return absl::OkStatus();
}

// Finds the 95 % confidence interval for the median of `count` sorted samples, using the sign test. If the result is i,
// the interval omits the i smallest and the i largest samples. At least six samples are needed for 95 % confidence.
size_t ConfidenceIndex(size_t count) {
  double exactly = std::pow(0.5, count), at_most = exactly;
  for (size_t index = 0;; ++index) {
    exactly *= static_cast<double>(count - index) / static_cast<double>(index + 1);
    at_most += exactly;
    if (at_most > 0.025) return index;
  }
}

absl::StatusOr<Measurement> CompareVariants(const BrokerOptions& plain, const std::vector<Variant>& variants,
                                            absl::Duration time) {
  cpu_set_t all, one;
  CPU_ZERO(&one);
  CPU_SET(::sched_getcpu(), &one);
  if (::sched_getaffinity(0, sizeof all, &all) != 0 || ::sched_setaffinity(0, sizeof one, &one) != 0) {
    return absl::ErrnoToStatus(errno, "the benchmark can't be bound to a core");
  }
  const absl::Cleanup unbind = [&] { ::sched_setaffinity(0, sizeof all, &all); };

  const auto rounds = static_cast<size_t>(std::clamp<int64_t>(absl::ToInt64Seconds(time), 1, 1000));
  std::vector<std::vector<double>> costs(variants.size());
  for (size_t round = 0; round < rounds; ++round) {
    if (absl::Status ran = RunRound(plain, variants, costs); !ran.ok()) return ran;
  }
  Measurement result;
  if (rounds < 6) result.notes = {"for 95 % confidence, --seconds must be at least 6"};
  for (size_t i = 0; i < variants.size(); ++i) {
    result.figures.push_back({variants[i].key + "_us", "CPU per request with " + variants[i].label + ", us",
                              Percentile(Sorted(costs[i]), 50)});
  }
  for (size_t i = 1; i < variants.size(); ++i) {
    for (size_t base = 0; base < i; ++base) {
      std::vector<double> ratios;
      for (size_t round = 0; round < rounds; ++round) ratios.push_back(costs[i][round] / costs[base][round]);
      std::ranges::sort(ratios);
      const std::string key = absl::StrCat(variants[i].key, "_to_", variants[base].key);
      const std::string label = absl::StrCat(variants[i].label, " / ", variants[base].label);
      const size_t index = ConfidenceIndex(rounds);
      result.figures.push_back({key, label + ", median", (ratios[(rounds - 1) / 2] + ratios[rounds / 2]) / 2});
      result.figures.push_back({key + "_low", label + ", 95 % confidence from", ratios[index]});
      result.figures.push_back({key + "_high", label + ", 95 % confidence to", ratios[rounds - 1 - index]});
    }
  }
  return result;
}

wire::CreateAclsRequest::AclCreation WriteAcl(const std::string& principal, const std::string& name,
                                              AclPatternType pattern,
                                              AclPermission permission = AclPermission::kAllow) {
  return {.resource_type = static_cast<int8_t>(AclResourceType::kTopic),
          .resource_name = name,
          .resource_pattern_type = static_cast<int8_t>(pattern),
          .principal = principal,
          .host = "*",
          .operation = static_cast<int8_t>(AclOperation::kWrite),
          .permission_type = static_cast<int8_t>(permission)};
}

// Creates `count` ACLs. Half of them are prefix patterns, with up to 30 different prefix lengths. One ACL in a hundred
// gives another user access to the producer's topic.
absl::Status CreateAcls(KafkaClient& client, size_t count) {
  std::vector<wire::CreateAclsRequest::AclCreation> acls;
  for (size_t i = 0; i + 2 < count; ++i) {
    std::string name = absl::StrCat(i % 4 < 2 ? "payments." : "", "team-", i, ".");
    name.resize(std::max(name.size(), 8 + i / 2 % 30), 'x');
    if (i % 100 < 1) name = kAllowedTopic;
    acls.push_back(WriteAcl(absl::StrCat("User:service-", i), name,
                            i % 2 == 0 ? AclPatternType::kLiteral : AclPatternType::kPrefixed));
  }
  acls.push_back(WriteAcl("User:ANONYMOUS", "payments.", AclPatternType::kPrefixed));
  acls.push_back(WriteAcl("User:ANONYMOUS", kDeniedTopic, AclPatternType::kLiteral, AclPermission::kDeny));
  for (size_t first = 0; first < acls.size(); first += 1000) {
    const wire::CreateAclsRequest request{{acls.data() + first, acls.data() + std::min(first + 1000, acls.size())}};
    const auto response = client.Call<wire::CreateAclsResponse>(request, kCreateAclsVersion);
    if (!response.ok()) return response.status();
    for (const auto& result : response->results) {
      if (result.error_code != 0)
        return absl::InternalError("an ACL was refused: " + result.error_message.value_or(""));
    }
  }
  // Wait until the broker refuses a write to kDeniedTopic. The ACL that denies this write was created last, so the
  // refusal proves that all ACLs are in effect. It also proves that the producer isn't a super user.
  const std::string frame = ProduceFrame(kDeniedTopic, {0}, Batch(180));
  const auto is_denied = [&] {
    if (!client.Send(frame).ok()) return false;
    const auto response = client.ReceiveAs<wire::ProduceResponse>(kProduceVersion);
    return response.ok() &&
           response->responses.at(0).partition_responses.at(0).error_code == wire::kTopicAuthorizationFailed;
  };
  return testing::WaitUntil(is_denied, absl::Seconds(10))
             ? absl::OkStatus()
             : absl::InternalError("the broker didn't refuse a write that the ACLs deny");
}

}  // namespace

absl::StatusOr<Measurement> CostOfAcls(const BrokerOptions& plain, absl::Duration time) {
  // No ACL covers the cluster resource, so allow.everyone.if.no.acl.found lets the client create ACLs. The client
  // therefore doesn't have to be a super user.
  const std::string authorizer =
      "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nallow.everyone.if.no.acl.found="
      "true\n";
  return CompareVariants(
      plain,
      {{"none", "no authorizer"},
       {"few", "5 ACLs", authorizer, [](KafkaClient& client) { return CreateAcls(client, 5); }},
       {"many", "10,000 ACLs", authorizer, [](KafkaClient& client) { return CreateAcls(client, 10'000); }}},
      time);
}

absl::StatusOr<Measurement> CostOfMetrics(const BrokerOptions& plain, absl::Duration time) {
  const std::vector<int> ports = testing::FreePorts(1);
  if (ports.empty()) return absl::UnavailableError("no free ports");
  const auto scrape = [port = ports[0]] {
    const std::string response =
        testing::SendBytes(port, "GET /metrics HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n",
                           absl::Seconds(10))
            .value_or("");
    if (absl::StrContains(response, "quorate_request_bytes_total")) return absl::OkStatus();
    return absl::InternalError("a scrape returned no metrics: " + response.substr(0, 200));
  };
  return CompareVariants(plain,
                         {{"off", "no listener"},
                          {"on", "a scrape each second",
                           absl::StrCat("quorate.http.listener=127.0.0.1:", ports[0], "\n"), nullptr, scrape}},
                         time);
}

}  // namespace quorate::bench
