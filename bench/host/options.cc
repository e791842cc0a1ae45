#include "host/options.h"

#include "absl/strings/numbers.h"
#include "quorate/quorum_node.h"
#include "quorate/storage_adapters.h"
#include "support/flags.h"

namespace quorate::host {
namespace {

std::optional<Endpoint> ParseEndpoint(const std::string& text) {
  const size_t colon = text.rfind(':');
  uint32_t port = 0;
  if (colon == std::string::npos || !absl::SimpleAtoi(text.substr(colon + 1), &port) || port == 0 || port > 65535) {
    return std::nullopt;
  }
  return Endpoint{"CONTROLLER", text.substr(0, colon), static_cast<uint16_t>(port)};
}

std::string CheckEndpoint(const std::string& text) {
  return ParseEndpoint(text) ? "" : "'" + text + "' isn't HOST:PORT";
}

}  // namespace

std::optional<HostOptions> ParseOptions(int argc, char** argv, int* exit_code) {
  HostOptions options;
  std::string listen;
  std::vector<std::string> bootstrap;
  options.segment_bytes = FileStorageOptions().segment_bytes;
  options.tail_cache_bytes = QuorumOptions().tail_cache_bytes;
  int64_t election_ms = absl::ToInt64Milliseconds(options.timeouts.election);
  int64_t fetch_ms = absl::ToInt64Milliseconds(options.timeouts.fetch);
  int64_t request_ms = 2000;

  testing::FlagParser parser("A quorum member whose state is a set of named registers, served over a plain TCP port.");
  parser.Add("--directory", &options.directory, "formatted data directory").Required();
  parser.Add("--client-port", &options.client_port, "on 127.0.0.1").Required();
  parser.Add("--listen", &listen, "where peers reach it, unless the directory says so").Check(CheckEndpoint);
  parser.Add("--bootstrap-server", &bootstrap, "a member to join through").Check(CheckEndpoint);
  parser.Add("--auto-join", &options.auto_join, "asks to become a voter");
  parser.Add("--segment-bytes", &options.segment_bytes, "size of a log segment");
  parser.Add("--tail-cache-bytes", &options.tail_cache_bytes, "newest log kept in memory");
  parser.Add("--memory-storage", &options.memory_storage, "keeps the log in memory: nothing survives");
  parser.Add("--apply-inline", &options.apply_inline, "applies records on the thread that learns of their commit");
  parser.Add("--exactly-once", &options.exactly_once, "calls Write, which any member takes, instead of Propose");
  parser.Add("--grpc-peers", &options.grpc_peers, "talks to its peers over gRPC instead of TCP");
  parser.Add("--snapshot-bytes", &options.snapshots.log_bytes, "log between two snapshots; 0: none");
  parser.Add("--election-timeout-ms", &election_ms, "controller.quorum.election.timeout.ms");
  parser.Add("--fetch-timeout-ms", &fetch_ms, "controller.quorum.fetch.timeout.ms");
  parser.Add("--request-timeout-ms", &request_ms, "every request is answered within it");
  parser.Add("--log-debug", &options.log_debug, "logs more than events that matter");
  if (const std::optional<int> ended = parser.Parse(argc, argv)) {
    *exit_code = *ended == 0 ? 0 : 1;
    return std::nullopt;
  }
  if (!listen.empty()) options.listen = ParseEndpoint(listen);
  for (const std::string& server : bootstrap) options.bootstrap_servers.push_back(*ParseEndpoint(server));
  options.timeouts.election = absl::Milliseconds(election_ms);
  options.timeouts.fetch = absl::Milliseconds(fetch_ms);
  options.request_timeout = absl::Milliseconds(request_ms);
  return options;
}

}  // namespace quorate::host
