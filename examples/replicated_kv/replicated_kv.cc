// A template for your own replicated key-value service. It is durable, and has snapshots, linearizable reads,
// exactly-once writes and membership changes.
//
//   replicated_kv                   grows a quorum to three members, replaces its leader, and checks every value
//   replicated_kv simulate SEEDS    runs the store under simulated crashes, partitions and disk faults
//
// Here the members share one process, but they talk over TCP and each has its own directory. In production, each member
// would run in its own process.
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "quorate/blocking.h"
#include "quorate/proposal_client.h"
#include "quorate/proposal_service.h"
#include "quorate/quorum_member.h"
#include "quorate/system.h"
#include "quorate/testing/simulator.h"

namespace q = quorate;

// ---- The state machine. quorate calls it on one thread, so it needs no lock. ----

// A record is "put KEY VALUE", "append KEY VALUE" or "delete KEY". Its result is the key's new value.
class Store : public q::StateMachine {
 public:
  absl::Status Apply(absl::Span<const q::CommittedRecord> records) override {
    for (const q::CommittedRecord& record : records) {
      std::vector<std::string> words = absl::StrSplit(record.data, absl::MaxSplits(' ', 2));
      words.resize(3);
      std::string result = Get(words[1]);
      if (words[0] == "put" || words[0] == "append") {
        result = words[0] == "put" ? words[2] : result + words[2];
        values_[words[1]] = std::make_shared<const std::string>(result);
      } else if (words[0] == "delete") {
        result.clear();
        values_.erase(words[1]);
      } else {
        // Don't return an error here. An error from Apply halts every member, so one bad record would stop the service.
        result = "unknown operation";
      }
      if (record.result != nullptr) *record.result = std::move(result);
    }
    return absl::OkStatus();
  }

  std::string Get(const std::string& key) const {
    const auto found = values_.find(key);
    return found == values_.end() ? "" : *found->second;
  }

  // Copies the map, which is cheap because the copy shares the values. Another thread writes the copy to disk while
  // Apply continues.
  absl::StatusOr<std::unique_ptr<q::SnapshotSource>> CaptureSnapshot() override {
    return std::make_unique<Snapshot>(values_);
  }

  absl::Status LoadSnapshot(q::SnapshotRecords& records, q::LogPosition /*position*/) override {
    values_.clear();
    while (true) {
      const auto record = records.Next();
      if (!record.ok() || !record->has_value()) return record.status();
      const std::pair<std::string, std::string> entry = absl::StrSplit(**record, absl::MaxSplits(' ', 1));
      values_[entry.first] = std::make_shared<const std::string>(entry.second);
    }
  }

 private:
  // The map is ordered, so that all members write identical snapshots.
  using Values = std::map<std::string, std::shared_ptr<const std::string>>;

  class Snapshot : public q::SnapshotSource {
   public:
    explicit Snapshot(Values values) : left_(std::move(values)) {}
    absl::StatusOr<std::optional<std::string>> Next() override {
      if (left_.empty()) return std::nullopt;
      const auto entry = left_.extract(left_.begin());
      return std::make_optional(absl::StrCat(entry.key(), " ", *entry.mapped()));
    }

   private:
    Values left_;
  };

  Values values_;
};

// ---- One member ----

class Server {
 public:
  // Starts a new quorum if `others` is empty. Otherwise `others` lists the addresses of an existing quorum. This member
  // then joins that quorum, and remains an observer until AddVoter makes it a voter.
  absl::Status Start(q::NodeId id, const std::string& directory, const q::Endpoint& address,
                     const std::vector<q::Endpoint>& others) {
    const uint64_t high = q::SystemRandom()->Next();
    // The directory id is random, so a member that loses its disk returns as a new replica and can't vote twice.
    q::DirectoryIdentity fresh{q::ClusterId(q::Uuid(2026, 1122)), id,
                               q::DirectoryId(q::Uuid(high, q::SystemRandom()->Next()))};
    if (others.empty()) fresh.initial_voters = {q::Voter{{id, fresh.directory_id}, {address}}};

    q::QuorumMemberOptions options;
    options.storage.path = directory;
    options.format_if_empty = fresh;
    options.listener.bind = address;
    options.quorum.advertised_endpoints = {address};
    options.quorum.bootstrap_servers = others;
    options.state_machine = &store_;
    options.attach = [this](q::QuorumNode* node, q::GrpcListener* listener) {
      // The query runs after a read barrier, so it is linearizable.
      const auto get = [this](absl::string_view key) { return store_.Get(std::string(key)); };
      auto service = q::ProposalService::Create({.node = node, .listener = listener, .query = get});
      if (!service.ok()) return service.status();
      service_ = *std::move(service);
      return absl::OkStatus();
    };
    auto member = q::QuorumMember::Open(std::move(options));
    if (!member.ok()) return member.status();
    member_ = *std::move(member);
    voter_ = {node().Describe().self, {address}};
    return q::ReadBarrierAndWait(node(), absl::Seconds(30)).status();  // waits until this member has caught up
  }

  ~Server() {
    service_.reset();
    if (member_ != nullptr) member_->Shutdown(absl::Seconds(5)).IgnoreError();
  }

  q::QuorumNode& node() { return *member_->node(); }
  const q::Voter& voter() const { return voter_; }

 private:
  Store store_;
  q::Voter voter_;
  std::unique_ptr<q::QuorumMember> member_;
  std::unique_ptr<q::ProposalService> service_;
};

// ---- A client, and an operator ----

#define RETURN_IF_ERROR(call) \
  if (const absl::Status status = (call); !status.ok()) return status

// "append" isn't idempotent. Retrying it after a leader dies is still safe, because the client sets exactly_once.
absl::Status Write(q::ProposalClient& client, const std::string& record) {
  const auto written = q::Await<absl::StatusOr<q::Proposed>>(
      [&](auto done) { client.Propose(record, {.timeout = absl::Seconds(30)}, std::move(done)); });
  if (written.ok()) std::printf("%s -> %s\n", record.c_str(), written->results[0].c_str());
  return written.status();
}

absl::Status Expect(q::ProposalClient& client, const std::string& key, const std::string& value) {
  const auto read =
      q::Await<absl::StatusOr<q::ReadAnswer>>([&](auto done) { client.Read(key, absl::Seconds(30), std::move(done)); });
  if (!read.ok()) return read.status();
  std::printf("get %s -> %s\n", key.c_str(), read->answer.c_str());
  return read->answer == value ? absl::OkStatus() : absl::InternalError("expected " + value);
}

// Runs `change`, which adds or removes a voter, on the current leader. Such a change is safe to retry.
absl::Status AtLeader(std::map<int, Server>& servers, const std::function<absl::Status(q::QuorumNode&)>& change) {
  absl::Status status = absl::UnavailableError("no member leads");
  for (int attempt = 0; attempt < 20; ++attempt) {
    q::QuorumNode& any = servers.begin()->second.node();
    RETURN_IF_ERROR(q::ReadBarrierAndWait(any, absl::Seconds(30)).status());  // waits for a leader
    const auto leader = servers.find(any.Describe().leader.value());
    if (leader != servers.end()) status = change(leader->second.node());
    if (!q::IsRetriable(status) && leader != servers.end()) break;
  }
  return status;
}

absl::Status Demonstrate(const std::string& directory) {
  std::vector<q::Endpoint> addresses;
  for (std::vector<std::unique_ptr<q::GrpcListener>> taken; taken.size() < 4;) {  // finds free ports
    auto listener = q::GrpcListener::Create({.bind = {"CONTROLLER", "127.0.0.1", 0}});
    RETURN_IF_ERROR(listener.status());
    addresses.push_back({"CONTROLLER", "127.0.0.1", (*listener)->port()});
    taken.push_back(*std::move(listener));
  }
  std::map<int, Server> servers;
  const auto start = [&](int id, const std::vector<q::Endpoint>& others) {
    return servers[id].Start(q::NodeId(id), absl::StrCat(directory, "/", id), addresses[id - 1], others);
  };
  const auto add = [&](int id) {
    std::printf("member %d joins\n", id);
    RETURN_IF_ERROR(start(id, addresses));
    return AtLeader(servers, [&](q::QuorumNode& leader) { return q::AddVoterAndWait(leader, servers[id].voter()); });
  };

  RETURN_IF_ERROR(start(1, {}));
  auto client = q::ProposalClient::Create({.servers = addresses, .exactly_once = true});
  RETURN_IF_ERROR(client.status());
  RETURN_IF_ERROR(Write(**client, "put greeting hello"));
  RETURN_IF_ERROR(add(2));
  RETURN_IF_ERROR(add(3));
  RETURN_IF_ERROR(Write(**client, "append greeting ,"));

  std::printf("member 1 leaves\n");
  const q::ReplicaKey first = servers[1].voter().key;
  servers.erase(1);
  RETURN_IF_ERROR(Write(**client, "append greeting world"));
  RETURN_IF_ERROR(AtLeader(servers, [&](q::QuorumNode& leader) { return q::RemoveVoterAndWait(leader, first); }));
  RETURN_IF_ERROR(add(4));

  std::printf("member 2 restarts from a snapshot\n");
  RETURN_IF_ERROR(q::TakeSnapshotAndWait(servers[2].node()).status());  // snapshots are also automatic
  servers.erase(2);
  RETURN_IF_ERROR(start(2, addresses));
  auto reader = q::ProposalClient::Create({.servers = {addresses[1]}});
  RETURN_IF_ERROR(reader.status());
  return Expect(**reader, "greeting", "hello,world");
}

// ---- The test ----

class Workload : public q::testing::Workload {
 public:
  q::testing::WorkloadCall Next(int /*client*/, uint64_t serial, q::Random* random) override {
    const std::string key = absl::StrCat("key", random->Below(3));
    const char* const operations[] = {"put", "append", "append", "delete"};
    if (random->Below(3) == 0) return {.read = true, .query = key};
    return {.record = absl::StrCat(operations[random->Below(4)], " ", key, " ", serial, ";")};
  }
  std::string Answer(q::StateMachine* store, const q::testing::WorkloadCall& call) override {
    return static_cast<Store*>(store)->Get(call.query);
  }
};

// Checks that members agree, that snapshots are complete, that reads are linearizable and that each write applies once.
absl::Status Simulate(uint64_t seeds) {
  const q::testing::SimulationResult result = q::testing::RunSimulation(
      {.seeds = seeds, .duration_max = absl::Seconds(10), .exactly_once = true},
      [](const q::testing::SimulatedProcess&) { return std::make_unique<Store>(); },
      [] { return std::make_unique<Workload>(); });
  std::puts(absl::StrCat(result.seeds, " runs, ", result.faults, " faults, ", result.calls, " calls").c_str());
  return result.ok() ? absl::OkStatus() : absl::InternalError(result.failure->report);
}

int main(int argc, char** argv) {
  absl::Status status = absl::InvalidArgumentError("usage: replicated_kv [simulate SEEDS]");
  if (argc == 1) {
    const auto directory = std::filesystem::temp_directory_path() / absl::StrCat("kv-", q::SystemRandom()->Next());
    status = Demonstrate(directory);
    std::filesystem::remove_all(directory);
  } else if (argc == 3 && std::string(argv[1]) == "simulate" && std::atoi(argv[2]) > 0) {
    status = Simulate(static_cast<uint64_t>(std::atoi(argv[2])));
  }
  if (!status.ok()) std::fprintf(stderr, "error: %s\n", std::string(status.message()).c_str());
  return status.ok() ? 0 : 1;
}
