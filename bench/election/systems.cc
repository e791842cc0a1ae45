#include "systems.h"

#include <cstdlib>
#include <filesystem>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "quorate/system.h"

namespace quorate::bench {
namespace {

using Words = std::vector<std::string>;
using Addresses = std::vector<MemberAddress>;

// Joins "BEFORE<id>AFTER<host>:<port>" of all members.
std::string PeerList(const Addresses& members, const char* before, const char* after) {
  Words all;
  for (const MemberAddress& member : members) {
    all.push_back(absl::StrCat(before, all.size() + 1, after, member.host, ":", member.peers.advertised));
  }
  return absl::StrJoin(all, ",");
}

Words QuorateCommand(const ClusterOptions& options, const Addresses& members, int id, const std::string& cluster) {
  const bool serves = options.caller == CallerKind::kClient;
  Words command = {serves ? GrpcProgramBeside(options.remote_program) : options.remote_program, "member",
                   "--cluster-id=" + cluster, absl::StrCat("--id=", id),
                   absl::StrCat("--port=", members[id - 1].peers.bound)};
  for (const MemberAddress& member : members) {
    command.push_back(absl::StrCat("--voter=", member.host, ":", member.peers.advertised));
  }
  for (std::string& flag : FlagsOf(options.member)) command.push_back(std::move(flag));
  return command;
}

Words KafkaCommand(const ClusterOptions& options, const Addresses& members, int id, const std::string& cluster) {
  // The arguments are the class path, the cluster id, and the lines of the configuration.
  constexpr char kScript[] =
      R"(export CLASSPATH="$1"; cluster=$2; shift 2; printf '%s\n' "$@" >server.properties; [ -e data ] || )"
      R"(java -XX:TieredStopAtLevel=1 kafka.tools.StorageTool format -c server.properties --cluster-id="$cluster" && )"
      R"(exec java -Xmx1G -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -Dlog4j2.level=INFO kafka.Kafka server.properties)";
  const MemberAddress& self = members[id - 1];
  Words command = {"sh", "-c", kScript, "sh", options.kafka + "/*", cluster};
  command.insert(command.end(),
                 {"process.roles=controller", absl::StrCat("node.id=", id), "log.dirs=data",
                  "controller.listener.names=CONTROLLER", "controller.quorum.voters=" + PeerList(members, "", "@"),
                  absl::StrCat("listeners=CONTROLLER://", self.host, ":", self.peers.bound),
                  absl::StrCat("advertised.listeners=CONTROLLER://", self.host, ":", self.peers.advertised)});
  if (options.member.timeouts == "tuned") {
    // A leader holds an idle fetch for 500 ms, so the fetch timeout can't be as short as quorate's.
    command.insert(command.end(),
                   {"controller.quorum.fetch.timeout.ms=1000", "controller.quorum.request.timeout.ms=1000",
                    "controller.quorum.election.timeout.ms=100", "controller.quorum.election.backoff.max.ms=100"});
  }
  return command;
}

Words EtcdCommand(const ClusterOptions& options, const Addresses& members, int id, const std::string& cluster) {
  const MemberAddress& self = members[id - 1];
  const auto url = [&](int port) { return absl::StrCat("http://", self.host, ":", port); };
  Words command = {options.etcd,
                   absl::StrCat("--name=node", id),
                   "--data-dir=data",
                   "--listen-client-urls=" + url(self.clients.bound),
                   "--advertise-client-urls=" + url(self.clients.advertised),
                   "--listen-peer-urls=" + url(self.peers.bound),
                   "--initial-advertise-peer-urls=" + url(self.peers.advertised),
                   "--initial-cluster=" + PeerList(members, "node", "=http://"),
                   "--initial-cluster-token=" + cluster,
                   "--logger=zap"};
  if (options.member.timeouts == "tuned") {
    command.insert(command.end(), {"--heartbeat-interval=10", "--election-timeout=100"});
  }
  return command;
}

Words ClientCommand(const ClusterOptions& options, const Addresses& members) {
  Words servers;
  for (const MemberAddress& member : members) {
    const RelayedPort& port = options.system == System::kEtcd ? member.clients : member.peers;
    servers.push_back(absl::StrCat(member.host, ":", port.advertised));
  }
  const std::string list = absl::StrJoin(servers, ",");
  if (options.system == System::kKafka) {
    const std::string source = std::filesystem::path(options.program).replace_filename("KafkaCaller.java");
    return {"java",
            "-XX:TieredStopAtLevel=1",
            "-cp",
            options.kafka + "/*",
            source,
            list,
            absl::StrCat(options.member.deadline_ms)};
  }
  Words command = {GrpcProgramBeside(options.program), "client", "--servers=" + list};
  if (options.system == System::kEtcd) command.push_back("--etcd");
  for (std::string& flag : FlagsOf(options.member)) command.push_back(std::move(flag));
  return command;
}

// Removes all up to the end of the first `mark`.
bool SkipPast(absl::string_view mark, absl::string_view* line) {
  const size_t at = line->find(mark);
  if (at == absl::string_view::npos) return false;
  line->remove_prefix(at + mark.size());
  return true;
}

}  // namespace

const char* NameOf(System system) {
  return system == System::kQuorate ? "quorate" : system == System::kKafka ? "kafka" : "etcd";
}

std::vector<Words> CommandsOf(const ClusterOptions& options, const Addresses& members) {
  Random* random = SystemRandom();
  const std::string cluster = ClusterId(Uuid(random->Next(), random->Next())).ToString();
  const auto command_of = options.system == System::kQuorate ? QuorateCommand
                          : options.system == System::kKafka ? KafkaCommand
                                                             : EtcdCommand;
  std::vector<Words> commands = {ClientCommand(options, members)};
  for (int id = 1; id <= options.voters; ++id) commands.push_back(command_of(options, members, id, cluster));
  return commands;
}

// Kafka: "Completed transition to FollowerState(fetchTimeoutMs=2000, epoch=3, …". etcd: "… became leader at term 3".
std::optional<LoggedRole> RoleInLog(System peer, absl::string_view line) {
  const bool kafka = peer == System::kKafka;
  if (!SkipPast(kafka ? "Completed transition to " : " became ", &line)) return std::nullopt;
  const std::string name = absl::AsciiStrToLower(absl::StripSuffix(line.substr(0, line.find_first_of("( ")), "State"));
  if (!SkipPast(kafka ? "epoch=" : " at term ", &line)) return std::nullopt;
  return LoggedRole{name == "pre-candidate" ? "prospective" : name, std::atoi(std::string(line).c_str())};
}

bool LogsReadiness(System peer, absl::string_view line) {
  return absl::StrContains(line, peer == System::kKafka ? "Kafka Server started" : "published local member");
}

}  // namespace quorate::bench
