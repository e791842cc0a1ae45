// Sends each line of standard input to the leader of its key, and prints the answer.
#include <arpa/inet.h>
#include <unistd.h>

#include <iostream>
#include <map>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "commands.h"
#include "quorate/owner_client.h"

namespace kv {
namespace {

namespace q = quorate;

constexpr absl::Duration kRequestTimeout = absl::Seconds(30);
constexpr timeval kAnswerTimeout{1, 0};

class Client {
 public:
  explicit Client(q::OwnerClient& owners) : owners_(owners) {}

  // Repeats a request as long as it certainly had no effect.
  std::string Execute(const std::string& key, const std::string& request) {
    const absl::Time deadline = absl::Now() + kRequestTimeout;
    while (true) {
      const q::Owner owner = owners_.Find(key);
      std::string answer = owner.endpoint.has_value() ? Ask(*owner.endpoint, request) : "refused no leader";
      if (absl::StartsWith(answer, "ok")) return answer;
      owners_.AwaitChange(owner, absl::Milliseconds(20)).IgnoreError();
      const bool may_repeat = absl::StartsWith(answer, "refused") || absl::StartsWith(request, "get");
      if (!may_repeat || absl::Now() > deadline) return answer;
    }
  }

 private:
  std::string Ask(const q::Endpoint& server, const std::string& request) {
    const auto [entry, is_new] = sockets_.try_emplace(server);
    int& connection = entry->second;
    std::string failure = "refused no connection to " + server.Address();
    if (!is_new || Connect(server, &connection)) {
      std::optional<std::string> answer = SendLine(connection, request) ? ReceiveLine(connection) : std::nullopt;
      if (answer.has_value()) return *std::move(answer);
      failure = "unknown no answer from " + server.Address();
    }
    close(connection);
    sockets_.erase(entry);
    return failure;
  }

  static bool Connect(const q::Endpoint& server, int* connection) {
    *connection = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    for (const int option : {SO_SNDTIMEO, SO_RCVTIMEO})
      setsockopt(*connection, SOL_SOCKET, option, &kAnswerTimeout, sizeof kAnswerTimeout);
    const sockaddr_in address{AF_INET, htons(server.port), {inet_addr(server.host.c_str())}, {}};
    return connect(*connection, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
  }

  q::OwnerClient& owners_;
  std::map<q::Endpoint, int> sockets_;
};

}  // namespace

absl::Status RunClient(const std::string& servers) {
  q::OwnerClientOptions options{.topic = kTopic, .timeout = absl::Seconds(1)};
  for (const std::string& server : std::vector<std::string>(absl::StrSplit(servers, ','))) {
    const size_t colon = server.rfind(':');
    int port = 0;
    if (colon == std::string::npos || !absl::SimpleAtoi(server.substr(colon + 1), &port) || port < 1 || port > 65535)
      return absl::InvalidArgumentError(absl::StrCat("'", server, "' isn't HOST:PORT"));
    options.servers.push_back({.host = server.substr(0, colon), .port = static_cast<uint16_t>(port)});
  }
  const auto owners = q::OwnerClient::Create(options);
  if (!owners.ok()) return owners.status();
  Client client(**owners);
  for (std::string line; std::getline(std::cin, line);) {
    if (line.ends_with('\r')) line.pop_back();
    const std::vector<std::string> words = absl::StrSplit(line, absl::MaxSplits(' ', 2));
    const bool is_request = words.size() > 1 && !words[1].empty() && line.size() < kLineBytesMax &&
                            words[0] == (words.size() == 3 ? "put" : "get");
    if (is_request) {
      std::cout << client.Execute(words[1], line) << "\n";
    } else if (line == "leaders") {
      (*owners)->Refresh().IgnoreError();
      std::cout << "ok";
      for (const q::Owner& owner : (*owners)->All()) std::cout << " " << owner.node.value();
      std::cout << "\n";
    } else if (!line.empty()) {
      std::cout << "refused expected 'get KEY', 'put KEY VALUE' or 'leaders', below " << kLineBytesMax << " bytes\n";
    }
    std::cout.flush();
  }
  return absl::OkStatus();
}

}  // namespace kv
