#include "cluster/cluster.h"

#include <signal.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "quorate/status.h"
#include "support/catch.h"
#include "support/wait.h"

namespace quorate::testing {

namespace {

std::string NewId() {
  std::string id = RunCommand({Program(), "storage", "random-uuid"}).text;
  REQUIRE(id.size() == 23);
  id.pop_back();
  return id;
}

}  // namespace

std::string Program() { return QUORATE_PROGRAM; }

Cluster::Cluster(int nodes, int voters, std::string more, std::string program) : nodes_(nodes), more_(std::move(more)) {
  for (int id = 1; id <= nodes; ++id) programs_[id] = program;
  ports_ = FreePorts(2 * nodes);
  REQUIRE(ports_.size() == 2 * static_cast<size_t>(nodes));
  cluster_id_ = NewId();
  for (int id = 1; id <= voters; ++id) {
    absl::StrAppend(&initial_controllers_, id == 1 ? "" : ",", id, "@localhost:", controller_port(id), ":", NewId());
  }
  for (int id = 1; id <= nodes; ++id) {
    WriteConfig(absl::StrCat("node-", id, ".properties"), id, data(id));
    if (id > voters) {
      Format(id, {"--no-initial-controllers"});
    } else if (voters == 1) {
      Format(id, {"--standalone"});
    } else {
      Format(id, {"--initial-controllers", initial_controllers_});
    }
  }
}

Cluster::Cluster(const Unformatted& node)
    : nodes_(1), ports_(FreePorts(2)), cluster_id_(node.cluster_id), programs_{{1, node.program}} {
  REQUIRE(ports_.size() == 2);
}

void Cluster::Format(int id, const std::vector<std::string>& mode) {
  std::vector<std::string> args = {programs_.at(id), "storage", "format", "-c", config(id), "-t", cluster_id_};
  args.insert(args.end(), mode.begin(), mode.end());
  const CommandOutput formatted = RunCommand(args);
  INFO(formatted.text);
  REQUIRE(formatted.exit_code == 0);
}

void Cluster::ReplaceDisk(int id) {
  REQUIRE_FALSE(running(id));
  std::filesystem::remove_all(data(id));
  Format(id, {"--no-initial-controllers"});
}

std::string Cluster::directory_id(int id) const {
  std::ifstream in(data(id) + "/meta.properties");
  constexpr absl::string_view kKey = "directory.id=";
  for (std::string line; std::getline(in, line);) {
    if (absl::StartsWith(line, kKey)) return line.substr(kKey.size());
  }
  return "";
}

Cluster::~Cluster() = default;

std::string Cluster::config(int id) const { return path(absl::StrCat("node-", id, ".properties")); }
std::string Cluster::data(int id) const { return path(absl::StrCat("data-", id)); }
std::string Cluster::log(int id) const { return path(absl::StrCat("node-", id, ".log")); }

std::string Cluster::WriteConfig(const std::string& name, int id, const std::string& data_directory,
                                 const std::string& more) {
  std::string servers;
  for (int other = 1; other <= nodes_; ++other) {
    absl::StrAppend(&servers, other == 1 ? "" : ",", "localhost:", controller_port(other));
  }
  std::ofstream out(path(name));
  out << "process.roles=broker,controller\n"
      << "node.id=" << id << "\n"
      << "controller.quorum.bootstrap.servers=" << servers << "\n"
      << "listeners=PLAINTEXT://localhost:" << broker_port(id) << ",CONTROLLER://localhost:" << controller_port(id)
      << "\n"
      << "controller.listener.names=CONTROLLER\n"
      << "log.dirs=" << data_directory
      << "\n"
      // Who dies is missed at once, whatever the timeout; who only waits for a busy machine must not be.
      << "broker.heartbeat.interval.ms=200\nbroker.session.timeout.ms=9000\n"
      << more_ << more;
  return path(name);
}

void Cluster::Start(int id, const std::vector<std::string>& arguments, std::vector<std::string> launcher) {
  std::vector<std::string> command = std::move(launcher);
  command.insert(command.end(), {programs_.at(id), "server", config(id)});
  command.insert(command.end(), arguments.begin(), arguments.end());
  processes_[id] = Process::Start(command, log(id));
  REQUIRE(processes_[id] != nullptr);
}

void Cluster::Kill(int id) {
  processes_.at(id)->Signal(SIGKILL);
  REQUIRE(processes_.at(id)->WaitForEnd(absl::Seconds(10)));
  processes_.erase(id);
}

std::optional<ProcessEnd> Cluster::Stop(int id) {
  processes_.at(id)->Signal(SIGTERM);
  std::optional<ProcessEnd> end = processes_.at(id)->WaitForEnd(absl::Seconds(60));
  processes_.erase(id);
  return end;
}

bool Cluster::running(int id) const {
  const auto found = processes_.find(id);
  return found != processes_.end() && found->second->running();
}

std::unique_ptr<AdminClient> Cluster::Admin(const std::vector<int>& ids, absl::Duration timeout) {
  AdminClientOptions options;
  for (int id : ids) options.servers.push_back({"", "localhost", static_cast<uint16_t>(broker_port(id))});
  options.timeout = timeout;
  auto admin = AdminClient::Create(std::move(options));
  REQUIRE(admin.ok());
  return *std::move(admin);
}

bool Cluster::WaitUntilInService(const std::vector<int>& ids, absl::Duration limit) {
  std::unique_ptr<AdminClient> admin = Admin(ids, absl::Seconds(2));
  return WaitUntil(
      [&] {
        auto cluster = admin->DescribeCluster();
        if (!cluster.ok()) return false;
        return std::all_of(ids.begin(), ids.end(), [&](int id) {
          return std::any_of(cluster->brokers.begin(), cluster->brokers.end(), [&](const BrokerDescription& broker) {
            return broker.id.value() == id && !broker.fenced;
          });
        });
      },
      limit);
}

NodeId Cluster::WaitForLeader(absl::Duration limit) {
  std::vector<int> ids;
  for (const auto& [id, process] : processes_) ids.push_back(id);
  std::unique_ptr<AdminClient> admin = Admin(ids, absl::Seconds(2));
  NodeId leader = kNoNode;
  WaitUntil(
      [&] {
        auto quorum = admin->DescribeQuorum();
        if (quorum.ok()) leader = quorum->leader;
        return leader != kNoNode && running(leader.value());
      },
      limit);
  return leader;
}

absl::Status Cluster::TryToCreate(const NewTopic& topic, const std::vector<int>& ids, absl::Duration timeout) {
  const auto results = Admin(ids, timeout)->CreateTopics({topic}, false);
  if (!results.ok()) return results.status();
  REQUIRE(results->size() == 1);
  if (results->front().status.ok()) acknowledged_[topic.name] = results->front().topic_id;
  return results->front().status;
}

absl::Status Cluster::Create(const NewTopic& topic, const std::vector<int>& ids) {
  constexpr int16_t kTopicAlreadyExists = 36;
  absl::Status status;
  WaitUntil(
      [&] {
        status = TryToCreate(topic, ids, absl::Seconds(20));
        // An attempt whose answer was lost did it.
        if (KafkaErrorOf(status) == kTopicAlreadyExists) {
          acknowledged_[topic.name] = Uuid();
          status = absl::OkStatus();
        }
        return status.ok();
      },
      absl::Seconds(60));
  return status;
}

absl::Status Cluster::Create(const std::string& name, const std::vector<int>& ids, int16_t replication_factor) {
  NewTopic topic;
  topic.name = name;
  topic.partitions = 1;
  topic.replication_factor = replication_factor;
  return Create(topic, ids);
}

bool Cluster::WaitUntilKnown(const std::string& topic, const std::vector<int>& ids) {
  return std::all_of(ids.begin(), ids.end(), [&](int id) {
    const std::unique_ptr<AdminClient> admin = Admin({id});
    return WaitUntil(
        [&] {
          const auto topics = admin->DescribeTopics(std::vector<std::string>{topic});
          return topics.ok() && topics->front().status.ok();
        },
        absl::Seconds(60));
  });
}

std::vector<std::string> Cluster::MissingTopics(const std::vector<int>& ids) {
  std::vector<std::string> names, missing;
  for (const auto& [name, id] : acknowledged_) names.push_back(name);
  const std::unique_ptr<AdminClient> admin = Admin(ids);
  // A node that was just started may know less for a moment, and says so of itself ("stale").
  WaitUntil(
      [&] {
        missing.clear();
        const auto topics = admin->DescribeTopics(names);
        if (!topics.ok()) missing = {topics.status().ToString()};
        for (const auto& [name, id] : acknowledged_) {
          const bool found =
              topics.ok() &&
              std::any_of(topics->begin(), topics->end(), [&, &name = name, &id = id](const TopicDescription& t) {
                return t.name == name && t.status.ok() && (id.is_zero() || t.topic_id == id) && !t.partitions.empty();
              });
          if (!found) missing.push_back(name);
        }
        return missing.empty();
      },
      absl::Seconds(30));
  return missing;
}

}  // namespace quorate::testing
