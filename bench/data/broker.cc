#include "data/broker.h"

#include <stdlib.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <fstream>
#include <random>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "host/cleanup.h"
#include "quorate/status.h"
#include "support/wait.h"
#include "wire/messages/metadata.h"
#include "wire/messages/topics.h"

namespace quorate::bench {
namespace {

constexpr absl::Duration kStartPatience = absl::Minutes(4);  // three Kafka nodes on two busy cores start slowly
constexpr int16_t kTopicMetadataVersion = 9;
constexpr int16_t kCreateTopicsVersion = 5;
constexpr int16_t kDeleteTopicsVersion = 5;

std::vector<std::string> With(std::vector<std::string> command, const std::vector<std::string>& more) {
  command.insert(command.end(), more.begin(), more.end());
  return command;
}

// Generates a UUID in Kafka's base64 format. Kafka's own tool for this would start a JVM for each UUID.
std::string NewUuid() {
  std::random_device random;
  std::string bytes(16, 'q');  // the first byte stays 'q', so that the base64 text never begins with a dash
  for (size_t i = 1; i < bytes.size(); ++i) bytes[i] = static_cast<char>(random());
  return absl::WebSafeBase64Escape(bytes);
}

}  // namespace

BrokerOptions Quorate(const std::string& program, const std::string& folder, int nodes, bool durable) {
  return {.name = "quorate",
          .storage = {program, "storage"},
          .server = {program, "server"},
          .folder = folder,
          .more = durable ? "" : "quorate.data.flush=none\n",
          .nodes = nodes};
}

BrokerOptions Kafka(const std::string& libraries, const std::string& folder, int nodes, bool durable) {
  const std::vector<std::string> java = {"/usr/bin/env", "java", "-cp", libraries + "/*"};
  std::string more = absl::StrCat("offsets.topic.replication.factor=", nodes, "\n");
  // This setting makes Kafka sync each record before acknowledging it.
  if (durable) absl::StrAppend(&more, "log.flush.interval.messages=1\n");
  return {.name = "kafka",
          .storage = With(java, {"-XX:TieredStopAtLevel=1", "kafka.tools.StorageTool"}),
          // The JVM options come from kafka-server-start.sh, except for the last -XX option. That option keeps the JIT
          // compiler's threads alive, so that their CPU time can be read.
          .server = With(java, {"-Xms1G", "-Xmx1G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20",
                                "-XX:InitiatingHeapOccupancyPercent=35", "-XX:+ExplicitGCInvokesConcurrent",
                                "-XX:-UseDynamicNumberOfCompilerThreads", "kafka.Kafka"}),
          .folder = folder,
          .more = more,
          .nodes = nodes};
}

absl::StatusOr<std::unique_ptr<Brokers>> Brokers::Make(BrokerOptions options) {
  std::unique_ptr<Brokers> brokers(new Brokers(std::move(options)));
  const int nodes = brokers->options_.nodes;
  std::string folder = absl::StrCat(brokers->options_.folder, "/quorate-data-XXXXXX");
  if (::mkdtemp(folder.data()) == nullptr) return absl::ErrnoToStatus(errno, "can't create the data folder");
  brokers->folder_ = folder;
  CleanUpFolder(folder);
  const int ports = (brokers->options_.tls ? 3 : 2) * nodes;
  brokers->ports_ = testing::FreePorts(ports);
  if (brokers->ports_.size() != static_cast<size_t>(ports)) return absl::UnavailableError("no free ports");
  brokers->processes_.resize(static_cast<size_t>(nodes));
  if (brokers->options_.tls) {
    if (absl::Status made = brokers->MakeCertificate(); !made.ok()) return made;
  }
  std::vector<std::string> controllers;
  for (int id = 1; id <= nodes; ++id) {
    controllers.push_back(absl::StrCat(id, "@localhost:", brokers->ports_[2 * (id - 1) + 1], ":", NewUuid()));
  }
  const std::string cluster_id = NewUuid();
  for (int id = 1; id <= nodes; ++id) {
    std::ofstream(brokers->file(id)) << brokers->Properties(id);
    const testing::CommandOutput formatted = testing::RunCommand(
        With(brokers->options_.storage, {"format", "-t", cluster_id, "-c", brokers->file(id), "--initial-controllers",
                                         absl::StrJoin(controllers, ",")}));
    if (formatted.exit_code != 0) return absl::InternalError(formatted.text);
  }
  return brokers;
}

Brokers::~Brokers() {
  for (size_t i = 0; i < processes_.size(); ++i) Kill(static_cast<int>(i) + 1);
  std::error_code ignored;
  std::filesystem::remove_all(folder_, ignored);
  ForgetFolder(folder_);
}

std::string Brokers::file(int id) const { return absl::StrCat(folder_, "/node-", id, ".properties"); }
std::string Brokers::log(int id) const { return absl::StrCat(folder_, "/node-", id, ".log"); }
std::string Brokers::data(int id) const { return absl::StrCat(folder_, "/data-", id); }

absl::Status Brokers::MakeCertificate() {
  const std::string key = folder_ + "/key.pem", certificate = folder_ + "/certificate.pem";
  const testing::CommandOutput made =
      testing::RunCommand({"/usr/bin/env", "openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj",
                           "/CN=localhost", "-keyout", key, "-out", certificate});
  if (made.exit_code != 0)
    return absl::InternalError(absl::StrCat("openssl failed to make a certificate: ", made.text));
  std::ofstream(folder_ + "/keystore.pem") << testing::ReadText(key) << testing::ReadText(certificate);
  return absl::OkStatus();
}

std::string Brokers::Properties(int id) const {
  std::vector<std::string> controllers;
  for (int other = 1; other <= options_.nodes; ++other) {
    controllers.push_back(absl::StrCat("localhost:", ports_[2 * (other - 1) + 1]));
  }
  std::string listeners =
      absl::StrCat("PLAINTEXT://localhost:", port(id), ",CONTROLLER://localhost:", ports_[2 * (id - 1) + 1]);
  std::string tls;
  if (options_.tls) {
    absl::StrAppend(&listeners, ",SSL://localhost:", tls_port(id));
    tls = absl::StrCat("ssl.keystore.type=PEM\nssl.keystore.location=", folder_, "/keystore.pem\n");
  }
  return absl::StrCat("process.roles=broker,controller\nnode.id=", id,
                      "\ncontroller.quorum.bootstrap.servers=", absl::StrJoin(controllers, ","),
                      "\nlisteners=", listeners, "\nadvertised.listeners=", listeners,
                      "\ninter.broker.listener.name=PLAINTEXT\ncontroller.listener.names=CONTROLLER\n"
                      "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL\nlog.dirs=",
                      data(id), "\n", tls, options_.more);
}

absl::Status Brokers::Start(int id) {
  auto process = testing::Process::Start(With(options_.server, {file(id)}), log(id));
  if (process == nullptr) return absl::ErrnoToStatus(errno, absl::StrCat("can't start ", options_.server.front()));
  CleanUpProcess(process->pid());
  processes_[static_cast<size_t>(id) - 1] = std::move(process);
  return absl::OkStatus();
}

void Brokers::Kill(int id) {
  std::unique_ptr<testing::Process>& process = processes_[static_cast<size_t>(id) - 1];
  if (process == nullptr) return;
  ForgetProcess(process->pid());
  process.reset();
}

absl::Status Brokers::WaitUntilServing() {
  const auto serves = [&](int id) {
    const auto client = KafkaClient::Connect(port(id));
    if (!client.ok()) return false;
    const auto answer =
        (*client)->Call<wire::MetadataResponse>(wire::MetadataRequest{.topics = {{}}}, kTopicMetadataVersion);
    return answer.ok() && answer->brokers.size() == processes_.size();
  };
  for (int id = 1; id <= options_.nodes; ++id) {
    if (!testing::WaitUntil([&] { return serves(id); }, kStartPatience)) {
      return absl::DeadlineExceededError(
          absl::StrCat(options_.name, " doesn't serve; its log:\n", testing::ReadText(log(id))));
    }
  }
  return absl::OkStatus();
}

absl::Status Brokers::CreateTopic(const std::string& name, int partitions, int replicas,
                                  const std::map<std::string, std::string>& configs) {
  wire::CreateTopicsRequest request;
  wire::CreateTopicsRequest::CreatableTopic& topic = request.topics.emplace_back();
  topic.name = name;
  topic.num_partitions = partitions;
  topic.replication_factor = static_cast<int16_t>(replicas);
  for (const auto& [key, value] : configs) topic.configs.push_back({.name = key, .value = value});
  request.timeout_ms = static_cast<int32_t>(absl::ToInt64Milliseconds(kStartPatience));
  const auto client = KafkaClient::Connect(port(1));
  if (!client.ok()) return client.status();
  const auto answer = (*client)->Call<wire::CreateTopicsResponse>(request, kCreateTopicsVersion);
  if (!answer.ok()) return answer.status();
  if (answer->topics.size() != 1)
    return absl::InternalError(absl::StrCat("the response doesn't name the topic ", name));
  if (answer->topics[0].error_code != 0) {
    return absl::InternalError(
        absl::StrCat("the topic ", name, " wasn't created: ", KafkaErrorName(answer->topics[0].error_code)));
  }
  const auto led = [&] {
    const wire::MetadataRequest of_topic{.topics = {{{.topic_id = {}, .name = name}}}};
    const auto metadata = (*client)->Call<wire::MetadataResponse>(of_topic, kTopicMetadataVersion);
    if (!metadata.ok() || metadata->topics.size() != 1) return false;
    const auto& topic = metadata->topics[0];
    if (topic.partitions.size() != static_cast<size_t>(partitions)) return false;
    for (const auto& partition : topic.partitions) {
      if (partition.error_code != 0 || partition.leader_id < 0) return false;
    }
    return true;
  };
  return testing::WaitUntil(led, kStartPatience) ? absl::OkStatus()
                                                 : absl::DeadlineExceededError("a partition has no leader");
}

absl::Status Brokers::DeleteTopic(const std::string& name) {
  wire::DeleteTopicsRequest request;
  request.topic_names = {name};
  request.timeout_ms = static_cast<int32_t>(absl::ToInt64Milliseconds(kStartPatience));
  const auto client = KafkaClient::Connect(port(1));
  if (!client.ok()) return client.status();
  const auto response = (*client)->Call<wire::DeleteTopicsResponse>(request, kDeleteTopicsVersion);
  if (!response.ok()) return response.status();
  if (response->responses.size() == 1 && response->responses[0].error_code == 0) return absl::OkStatus();
  return absl::InternalError(absl::StrCat("the topic ", name, " wasn't deleted"));
}

double Brokers::CpuSeconds(int id) const {
  std::ifstream in(absl::StrCat("/proc/", processes_[static_cast<size_t>(id) - 1]->pid(), "/stat"));
  std::string line;
  std::getline(in, line);
  // The process name, which is in parentheses, may contain spaces, so the fields are counted from the closing
  // parenthesis. From there, utime and stime are the 12th and 13th fields.
  const std::vector<std::string> fields = absl::StrSplit(line.substr(line.rfind(')') + 2), ' ');
  double user = 0, system = 0;
  if (fields.size() < 13 || !absl::SimpleAtod(fields[11], &user) || !absl::SimpleAtod(fields[12], &system)) return 0;
  return (user + system) / static_cast<double>(::sysconf(_SC_CLK_TCK));
}

double Brokers::PeakMemoryMib(int id) const {
  std::ifstream in(absl::StrCat("/proc/", processes_[static_cast<size_t>(id) - 1]->pid(), "/status"));
  for (std::string line; std::getline(in, line);) {
    double kib = 0;
    if (line.rfind("VmHWM:", 0) == 0 && sscanf(line.c_str(), "VmHWM: %lf", &kib) == 1) return kib / 1024;
  }
  return 0;
}

}  // namespace quorate::bench
