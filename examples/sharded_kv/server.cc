// One instance: a node, its store, and a port for clients with a thread for each connection.
#include <netinet/in.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <sstream>
#include <thread>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "commands.h"
#include "quorate/node.h"
#include "quorate/record.h"
#include "quorate/status.h"
#include "store.h"

namespace kv {
namespace {

namespace q = quorate;

class StderrLog : public q::LogSink {
 public:
  [[nodiscard]] bool Enabled(q::LogLevel level) const override { return level >= q::LogLevel::kInfo; }
  void Write(q::LogLevel /*level*/, absl::string_view component, absl::string_view line) override {
    std::fputs(absl::StrCat("[", component, "] ", line, "\n").c_str(), stderr);
  }
};

std::string Answer(q::Node& node, Store& store, const std::string& request) {
  const std::vector<std::string> words = absl::StrSplit(request, absl::MaxSplits(' ', 2));
  const bool is_put = words[0] == "put" && words.size() == 3;
  if (!(is_put || (words[0] == "get" && words.size() == 2)) || words[1].empty()) return "refused no such request";
  const q::MetadataImagePtr image = node.image();
  const std::optional<q::TopicInfo> topic = image->FindTopic(kTopic);
  if (!topic.has_value()) return "refused this node doesn't know the topic yet";
  const absl::StatusOr<std::string> value =
      store.Execute({topic->id, q::PartitionOfKey(words[1], topic->partition_count)}, words[1],
                    is_put ? std::optional(words[2]) : std::nullopt);
  if (value.ok()) return "ok " + *value;
  const bool is_refused = !is_put || q::OutcomeOf(value.status()) == q::Outcome::kNotApplied;
  return absl::StrCat(is_refused ? "refused " : "unknown ", value.status().message());
}

void AcceptClients(int listener, q::Node* node, Store* store) {
  while (true) {
    const int client = accept(listener, nullptr, nullptr);
    if (client < 0) continue;
    std::thread([=] {
      while (const std::optional<std::string> request = ReceiveLine(client))
        SendLine(client, Answer(*node, *store, *request));
      close(client);
    }).detach();
  }
}

absl::StatusOr<int> Listen(uint16_t port) {
  const int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const int on = 1;
  setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  const sockaddr_in address{AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
  if (bind(listener, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 && listen(listener, 128) == 0)
    return listener;
  return absl::ErrnoToStatus(errno, absl::StrCat("port ", port));
}

// Fails until three instances have registered.
void TryToCreateTopic(q::Node& node) {
  const q::NewTopic topic{.name = kTopic,
                          .partitions = 12,
                          .replication_factor = 3,
                          .configs = {{"quorate.data.plane", "replicated"}, {"quorate.lease.ms", "0"}}};
  node.CreateTopics({topic}, /*validate_only=*/false, absl::Seconds(5), [](const auto&) {});
}

}  // namespace

absl::Status Serve(const std::string& properties, uint16_t port) {
  // All later threads inherit this mask.
  sigset_t signals;
  sigemptyset(&signals);
  for (const int signal : {SIGINT, SIGTERM}) sigaddset(&signals, signal);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);

  std::stringstream text;
  if (!(text << std::ifstream(properties).rdbuf())) return absl::NotFoundError(properties + " is missing or empty");
  std::vector<std::string> warnings;
  absl::StatusOr<q::NodeOptions> options = q::ParseServerProperties(text.str(), properties, {}, &warnings);
  if (!options.ok()) return options.status();
  for (const std::string& warning : warnings) std::fprintf(stderr, "warning: %s\n", warning.c_str());
  options->format_if_empty = {.cluster_id = "sharded-kv"};
  options->hosts_kafka_topics = false;
  options->data_plane_endpoint = {.host = "127.0.0.1", .port = port};
  const absl::StatusOr<int> listener = Listen(port);
  if (!listener.ok()) return listener.status();

  const std::filesystem::path directory = options->metadata_dir() + ".kv";
  std::error_code error;
  if (std::filesystem::create_directories(directory, error)) sync();
  if (error) return absl::ErrnoToStatus(error.value(), directory.string());
  Store store(directory);
  auto node = q::Node::Create(*options, {.log_sink = std::make_shared<StderrLog>(),
                                         .on_fault = [](const absl::Status&) { kill(getpid(), SIGTERM); },
                                         .data_plane = &store});
  if (!node.ok()) return node.status();
  if (absl::Status started = (*node)->Start(); !started.ok()) return started;
  std::thread(AcceptClients, *listener, node->get(), &store).detach();

  const timespec pause{0, 200'000'000};
  while (sigtimedwait(&signals, nullptr, &pause) < 0) {
    const bool runs = (*node)->status().broker == q::BrokerState::kRunning;
    if (runs && !(*node)->image()->FindTopic(kTopic).has_value()) TryToCreateTopic(**node);
  }
  absl::Status status = (*node)->status().fault;
  if (status.ok()) status = (*node)->Shutdown(absl::Seconds(10));
  if (!status.ok()) std::fprintf(stderr, "error: %s\n", std::string(status.message()).c_str());
  std::_Exit(status.ok() ? 0 : 1);  // the clients' threads still use the node and the store
}

}  // namespace kv
