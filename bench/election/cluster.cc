#include "cluster.h"

#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <numeric>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "member_trace.h"
#include "quorate/system.h"
#include "support/process.h"

namespace quorate::bench {
namespace {

constexpr absl::Duration kAgentPatience = absl::Seconds(60);

absl::Status EndedByItself(int id) {
  return absl::InternalError(absl::StrCat(id == Cluster::kClient ? "the client" : absl::StrCat("member ", id),
                                          " ended by itself; what it said about it is above"));
}

absl::Status ExplainTimeout(const absl::Status& status, int id, const char* what) {
  if (!absl::IsDeadlineExceeded(status)) return status;
  return absl::DeadlineExceededError(absl::StrCat("member ", id, what, absl::FormatDuration(kAgentPatience)));
}

}  // namespace

int32_t Line::number(size_t word) const {
  int32_t value = 0;
  return word < words.size() && absl::SimpleAtoi(words[word], &value) ? value : 0;
}

absl::Duration Line::span(size_t word) const {
  int64_t value = 0;
  return absl::Nanoseconds(word < words.size() && absl::SimpleAtoi(words[word], &value) ? value : 0);
}

absl::StatusOr<std::unique_ptr<Cluster>> Cluster::Create(const ClusterOptions& options) {
  if (!options.launch.empty() && std::ssize(options.hosts) < options.voters) {
    return absl::InvalidArgumentError("--hosts needs an address for each voter");
  }
  auto cluster = std::unique_ptr<Cluster>(new Cluster(options));
  std::error_code ignored;
  cluster->directory_existed_ = std::filesystem::exists(options.directory, ignored);
  const absl::StatusOr<std::vector<MemberAddress>> addresses = cluster->MakeNetwork();
  if (!addresses.ok()) return addresses.status();
  const std::vector<std::vector<std::string>> commands = CommandsOf(options, *addresses);
  for (int id = options.caller == CallerKind::kClient ? kClient : 1; id <= options.voters; ++id) {
    if (absl::Status started = cluster->StartAgent(id, commands[id]); !started.ok()) return started;
  }
  if (absl::Status compared = cluster->CompareClocks(); !compared.ok()) return compared;
  for (int id = 1; id <= options.voters; ++id) cluster->Start(id);
  return cluster;
}

Cluster::~Cluster() {
  for (Member& member : members_) member.agent.input = OwnedFd();
  const int64_t deadline = (SystemClock()->Now() + absl::Seconds(15)).nanos();
  for (Member& member : members_) {
    Child& agent = member.agent;
    while (agent.pid > 0 && waitpid(agent.pid, nullptr, WNOHANG) == 0) {
      if (NowNanos() > deadline) kill(agent.pid, SIGKILL);
      pollfd polled{agent.output.fd.get(), POLLIN, 0};
      if (poll(&polled, 1, 2) > 0) agent.output.Read([](const std::string&) {});
    }
  }
  std::error_code ignored;
  if (!directory_existed_) std::filesystem::remove(options_.directory, ignored);
}

absl::StatusOr<std::vector<MemberAddress>> Cluster::MakeNetwork() {
  const bool relayed = options_.link_kind == LinkKind::kStreams;
  const int count = 2 * size();
  const int needed = relayed ? 2 * count : count;
  std::vector<int> numbers(needed);
  std::iota(numbers.begin(), numbers.end(), options_.port);
  if (options_.port == 0) numbers = testing::FreePorts(needed);
  if (std::ssize(numbers) < needed) {
    return absl::ResourceExhaustedError("there are no free ports between 12000 and 30000; stop what holds them");
  }
  std::vector<RelayedPort> ports;
  for (int i = 0; i < count; ++i) ports.push_back({numbers[i], numbers[relayed ? count + i : i]});

  absl::StatusOr<std::unique_ptr<Network>> network = std::make_unique<Network>();
  if (relayed) network = NewStreamNetwork(options_.link, ports);
  if (options_.link_kind == LinkKind::kPackets) network = NewPacketNetwork(options_.link, size());
  if (!network.ok()) return network.status();
  network_ = *std::move(network);
  std::vector<MemberAddress> addresses;
  for (int i = 0; i < size(); ++i) {
    const std::string host = options_.launch.empty() ? network_->AddressOf(i + 1) : options_.hosts[i];
    addresses.push_back({host, ports[i], ports[size() + i]});
  }
  return addresses;
}

absl::Status Cluster::StartAgent(int id, const std::vector<std::string>& command) {
  std::vector<std::string> launch = {options_.program, "agent"};
  if (id != kClient && !options_.launch.empty()) {
    const std::string prefix =
        absl::StrReplaceAll(options_.launch, {{"{host}", options_.hosts[id - 1]}, {"{id}", absl::StrCat(id)}});
    launch = {"sh", "-c", "exec " + prefix + " \"$@\"", "sh", options_.remote_program, "agent"};
  }
  absl::StatusOr<Child> agent = Spawn(launch, true, [&] { return network_->Enter(id); });
  if (!agent.ok()) return agent.status();
  members_[id].agent = *std::move(agent);
  for (const std::string& word : command) Tell(id, "argument " + word);
  if (id == kClient) return absl::OkStatus();
  Tell(id, absl::StrCat("directory ", options_.directory, "/quorate-election-", absl::Hex(SystemRandom()->Next())));
  if (options_.system == System::kQuorate) return absl::OkStatus();
  Tell(id, absl::StrCat("peer ", NameOf(options_.system)));
  if (options_.member.log) Tell(id, "log");
  if (options_.has_disk_faults || options_.member.sync_ms > 0) Tell(id, "gate");
  Tell(id, absl::StrCat("sync ", options_.member.sync_ms));
  return absl::OkStatus();
}

void Cluster::Start(int id) {
  members_[id].running = true;
  members_[id].dying = false;
  Tell(id, "start");
}

void Cluster::Signal(int id, int signal) {
  if (signal == SIGKILL) members_[id].dying = true;
  Tell(id, absl::StrCat("signal ", signal));
}

absl::Status Cluster::Reap(int id) {
  return ExplainTimeout(TakeLines(SystemClock()->Now() + kAgentPatience, [&] { return !members_[id].running; }), id,
                        " was told to stop and runs on after ");
}

void Cluster::Tell(int id, const std::string& command) {
  if (command == "stop") members_[id].dying = true;
  members_[id].agent.Tell(command);
}

void Cluster::TellAll(const std::string& command) {
  for (int id = 1; id <= size(); ++id) Tell(id, command);
}

// An agent reads its clock between our question and its answer. The middle of the quickest exchange is therefore wrong
// by at most half of that exchange.
absl::Status Cluster::CompareClocks() {
  if (options_.launch.empty()) return absl::OkStatus();
  for (int id = 1; id <= size(); ++id) {
    Member& member = members_[id];
    int64_t quickest = INT64_MAX;
    int64_t ahead = 0;
    for (int i = 0; i < 5; ++i) {
      member.clock.reset();
      const Instant asked = SystemClock()->Now();
      Tell(id, "clock");
      const absl::Status answered = TakeLines(asked + kAgentPatience, [&] { return member.clock.has_value(); });
      if (!answered.ok()) return ExplainTimeout(answered, id, " doesn't answer through the launch command within ");
      const int64_t took = NowNanos() - asked.nanos();
      if (took < quickest) ahead = *member.clock - asked.nanos() - took / 2;
      quickest = std::min(quickest, took);
    }
    member.ahead = ahead;
    clock_error_ = std::max(clock_error_, absl::Nanoseconds(quickest / 2));
  }
  return absl::OkStatus();
}

absl::Status Cluster::Take(int id, const std::string& text) {
  Member& member = members_[id];
  Line line;
  line.member = id;
  line.words = absl::StrSplit(text, ' ');
  if (line.words.size() < 2 || !absl::SimpleAtoi(line.words.back(), &line.nanos)) return absl::OkStatus();
  line.words.pop_back();
  if (line.kind() == "clock") {
    member.clock = line.nanos;
  } else if (line.kind() == "exited") {
    member.running = false;
    if (!member.dying) return EndedByItself(id);
  } else {
    line.nanos -= member.ahead;
    queue_.push_back(std::move(line));
  }
  return absl::OkStatus();
}

absl::Status Cluster::TakeLines(Instant deadline, absl::FunctionRef<bool()> done) {
  absl::Status status;
  while (status.ok() && !done()) {
    if (SystemClock()->Now() >= deadline) return absl::DeadlineExceededError("");
    std::vector<pollfd> polled;
    for (const Member& member : members_) polled.push_back({member.agent.output.fd.get(), POLLIN, 0});
    PollUntil(polled, deadline.nanos());
    if (options_.cancelled->load()) return absl::CancelledError("stopped by a signal");
    for (int id = 0; id <= size(); ++id) {
      if (polled[id].revents == 0) continue;
      LineReader& output = members_[id].agent.output;
      output.Read([&](const std::string& text) { status.Update(Take(id, text)); });
      if (!output.fd.is_open()) status.Update(EndedByItself(id));
    }
  }
  return status;
}

absl::StatusOr<std::optional<Line>> Cluster::Next(Instant deadline) {
  const absl::Status taken = TakeLines(deadline, [this] { return !queue_.empty(); });
  if (absl::IsDeadlineExceeded(taken)) return std::nullopt;
  if (!taken.ok()) return taken;
  Line line = std::move(queue_.front());
  queue_.pop_front();
  return line;
}

}  // namespace quorate::bench
