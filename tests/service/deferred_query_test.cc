// Remote queries whose long part runs beside Apply, on real members.
#include <array>
#include <atomic>
#include <future>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/blocking.h"
#include "quorate/proposal_client.h"
#include "quorate/quorum_member.h"
#include "quorum/state/readers/reader_pool.h"
#include "service/proposal_cluster.h"
#include "support/catch.h"
#include "support/process.h"
#include "support/temp_dir.h"
#include "support/wait.h"

namespace quorate::deferred_query_test {
namespace {

using matchers::Contains;
using Read = absl::StatusOr<ReadAnswer>;
constexpr absl::Duration kLong = absl::Seconds(60);

bool Soon(absl::FunctionRef<bool()> condition) { return testing::WaitUntil(condition, kLong); }

struct Count final : StateMachine {
  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    count += records.size();
    return absl::OkStatus();
  }
  size_t count = 0;
};

struct ScannedQuorum {
  ~ScannedQuorum() { is_released = true; }

  absl::StatusOr<QueryAnswer> Ask(int id, absl::string_view query) {
    const std::string count = absl::StrCat(counts.at(id).count);
    if (query == "now") return count;
    if (query == "none") return DeferredAnswer();
    if (query == "throw") return []() -> std::string { throw std::runtime_error("a bad scan"); };
    if (query == "missing") return [] { return absl::NotFoundError("no such row"); };
    if (query == "quick") return [count] { return count; };
    if (query == "destroy") return [this, id] { return members.at(id).reset(), is_released = true, ""; };
    ++deferred;
    return [this, id, count] {
      scanner = id;
      ++scans;
      Soon([this] { return is_released.load(); });
      return count;
    };
  }
  QuorumMemberOptions Options(int id, int size) {
    QuorumMemberOptions options{.storage = {.path = root / absl::StrCat(id), .segment_bytes = 1 << 20},
                                .state_machine = &counts.at(id),
                                .cluster_name = "scans",
                                .id = NodeId(id)};
    for (int each = 1; each <= size; ++each) absl::StrAppend(&options.members, each, "@127.0.0.1:", ports[each], ",");
    options.clients = {.deferrable_query = [this, id](absl::string_view query) { return Ask(id, query); }};
    return options;
  }
  void Open(int size, ProposalMode mode = ProposalMode::kStream) {
    ProposalClientOptions options{.mode = mode};
    for (int id = 1; id <= size; ++id) {
      members.at(id) = QuorumMember::Open(Options(id, size)).value();
      options.servers.push_back({"", "127.0.0.1", static_cast<uint16_t>(ports[id])});
    }
    client = ProposalClient::Create(options).value();
    REQUIRE(client->Write("x", {kLong}).ok());
  }
  std::future<Read> Begin(const std::string& query, absl::Duration timeout = kLong) {
    std::promise<Read> read;
    std::future<Read> result = read.get_future();
    client->Read(query, timeout, [read = std::move(read)](Read answer) mutable { read.set_value(std::move(answer)); });
    return result;
  }

  const testing::TempDir root;
  const std::vector<int> ports = testing::FreePorts(4);
  std::atomic<bool> is_released = false;
  std::atomic<size_t> deferred = 0;
  std::atomic<size_t> scans = 0;
  std::atomic<int> scanner = 0;
  std::array<Count, 4> counts;
  std::array<std::unique_ptr<QuorumMember>, 4> members;
  std::unique_ptr<ProposalClient> client;
};

TEST_CASE_METHOD(ScannedQuorum, "A deferred query lets writes pass, and stays through a hand-over", "[readers]") {
  Open(3, GENERATE(ProposalMode::kStream, ProposalMode::kUnary));
  const Offset offset = Begin("now").get().value().offset;
  std::future<Read> scan = Begin("scan");
  REQUIRE(Soon([this] { return scans == 1; }));
  REQUIRE(members.at(scanner)->Write("x", kLong).ok());
  CHECK(Begin("now").get().value().answer == "2");
  REQUIRE(Soon([this] {
    QuorumNode& node = *members.at(scanner)->node();
    node.TransferLeadership(std::nullopt, kLong, nullptr);
    const NodeId leader = node.Describe().leader;
    return leader != kNoNode && leader != NodeId(scanner);
  }));
  // A client would leave a replaced leader that it takes for dead after a second.
  CHECK(!testing::WaitUntil([this] { return deferred > 1; }, absl::Seconds(1.5) / testing::kSlowdown));
  is_released = true;
  const ReadAnswer answer = scan.get().value();
  CHECK(answer.answer == "1");
  CHECK(answer.offset >= offset);
}

TEST_CASE_METHOD(ScannedQuorum, "A deferred query's failure reaches its client, once", "[readers]") {
  Open(1);
  const uint64_t retries = client->counters().retries;
  CHECK_THAT(Begin("throw").get().status().ToString(), Contains("a bad scan"));
  CHECK_THAT(Begin("none").get().status().ToString(), Contains("an empty function"));
  CHECK(absl::IsNotFound(Begin("missing").get().status()));
  CHECK(ReasonOf(Begin("scan", absl::Milliseconds(100)).get().status()) == Reason::kDeadlineExceeded);
  CHECK(Begin("quick").get().value().answer == "1");
  CHECK(client->counters().retries == retries);

  QuorumMemberOptions both = Options(2, 2);
  both.clients->query = [](absl::string_view) { return ""; };
  CHECK_THAT(QuorumMember::Open(std::move(both)).status().ToString(), Contains("either query or deferrable_query"));
}

TEST_CASE("The waiting queries of a client that has left don't run", "[readers]") {
  std::atomic<size_t> deferred = 0;
  std::atomic<size_t> scans = 0;
  std::atomic<size_t> released = 0;
  service_test::ProposalCluster cluster([&](ProposalServiceOptions* options) {
    options->query = nullptr;
    options->deferrable_query = [&](absl::string_view) {
      ++deferred;
      return [&] {
        Soon([&, number = ++scans] { return released >= number; });
        return "";
      };
    };
  });
  const int leader = cluster.Leader();
  ProposalService& service = *cluster.member(leader).service;
  auto client = cluster.Client(ProposalMode::kStream, {cluster.endpoint(leader)});
  constexpr size_t kQueries = quorum::kWaitingJobsOfTenantMax;
  for (size_t i = 0; i < kQueries; ++i) client->Read("scan", kLong, nullptr);
  REQUIRE(Soon([&] { return deferred == kQueries && scans == quorum::kReadersOfTenantMax; }));
  client.reset();
  // The service learns of the departure when it fails to write an answer.
  const auto has_noticed = [&] { return service.counters().live_streams == 0; };
  while (++released < kQueries && !testing::WaitUntil(has_noticed, absl::Milliseconds(200))) {
  }
  released = kQueries;
  REQUIRE(Soon([&] { return service.counters().answered == service.counters().reads; }));
  CHECK(scans < kQueries);
}

TEST_CASE_METHOD(ScannedQuorum, "A deferred query may destroy its member", "[readers]") {
  Open(1);
  Begin("destroy");
  REQUIRE(Soon([this] { return is_released.load(); }));
  // The directory is free once the node has ended in the background.
  CHECK(Soon([this] { return QuorumMember::Open(Options(1, 1)).ok(); }));
}

}  // namespace
}  // namespace quorate::deferred_query_test
