#include "config/options_check.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/endpoint_text.h"
#include "base/utf8.h"
#include "base/voter_check.h"
#include "config/keys.h"
#include "config/listener_security.h"
#include "config/option_fields.h"
#include "config/security_keys.h"
#include "quorate/limits.h"
#include "quorate/status.h"

namespace quorate {

bool NodeOptions::IsControllerListener(absl::string_view name) const {
  return std::any_of(controller_listener_names.begin(), controller_listener_names.end(),
                     [&](const std::string& controller) { return controller == name; });
}

NodeOptions SingleNodeOptions(std::string directory, uint16_t port) {
  NodeOptions options;
  options.id = NodeId(1);
  options.is_broker = options.is_controller = true;
  options.listeners = {{"PLAINTEXT", "localhost", port}, {"CONTROLLER", "localhost", 0}};
  options.controller_listener_names = {"CONTROLLER"};
  options.log_dirs = {std::move(directory)};
  options.format_if_empty = NodeFormat{.standalone = true};
  return options;
}

absl::Status ValidateNodeOptions(const NodeOptions& options) {
  std::vector<config::OptionProblem> problems = config::CheckOptions(options);
  for (config::OptionProblem& problem : config::CheckLogins(options)) problems.push_back(std::move(problem));
  if (problems.empty()) return absl::OkStatus();
  std::vector<std::string> lines;
  for (const config::OptionProblem& problem : problems)
    lines.push_back(absl::StrCat(problem.key, ": ", problem.message));
  return config::ProblemList("the node's options have", lines);
}

}  // namespace quorate

namespace quorate::config {
namespace {

std::string NamesOf(const std::vector<Endpoint>& endpoints) {
  return endpoints.empty() ? "none" : absl::StrJoin(endpoints, ", ", [](std::string* out, const Endpoint& endpoint) {
    absl::StrAppend(out, endpoint.listener);
  });
}

const Endpoint* FindListener(const std::vector<Endpoint>& endpoints, absl::string_view name) {
  for (const Endpoint& endpoint : endpoints) {
    if (endpoint.listener == name) return &endpoint;
  }
  return nullptr;
}

class Checker {
 public:
  explicit Checker(const NodeOptions& options) : options_(options) {}

  std::vector<OptionProblem> Run() {
    CheckIdentity();
    CheckListenerNames();
    CheckPorts();
    CheckHttpListener();
    CheckControllerListeners();
    CheckAdvertised();
    CheckSecurity();
    CheckInterBroker();
    CheckQuorum();
    CheckDirectories();
    CheckFormat();
    CheckNumbers();
    CheckProperties();
    CheckAuthorizer();
    CheckProtocolsInProperties();
    return std::move(problems_);
  }

 private:
  template <typename... Parts>
  void Problem(std::string key, std::vector<std::string> also_about, const Parts&... parts) {
    problems_.push_back({std::move(key), absl::StrCat(parts...), std::move(also_about)});
  }

  void CheckIdentity() {
    if (!options_.is_broker && !options_.is_controller) {
      Problem("process.roles", {}, "must name what this process is: broker, controller, or broker,controller");
    }
    if (options_.id.value() < 0) Problem("node.id", {}, "must be set to a number of 0 or more, this node's own");
    if (options_.rack.size() > limits::kRackNameBytesMax) {
      Problem("broker.rack", {}, "has ", options_.rack.size(), " bytes: at most ", limits::kRackNameBytesMax,
              " are allowed");
    }
  }

  // Only fields secure a listener, so the node must not start open while its properties say otherwise.
  void CheckProtocolsInProperties() {
    const auto map = options_.properties.find("listener.security.protocol.map");
    if (map == options_.properties.end()) return;
    const std::vector<std::string> used = UsedListeners(options_);
    for (const absl::string_view entry : absl::StrSplit(map->second, ',')) {
      std::pair<std::string, std::string> named = absl::StrSplit(absl::AsciiStrToUpper(entry), ':');
      absl::StripAsciiWhitespace(&named.first);
      SecurityProtocol wanted = SecurityProtocol::kPlaintext;
      SecurityProtocol actual = SecurityProtocol::kPlaintext;
      if (std::ranges::count(used, named.first) == 0 ||
          !ParseProtocol(absl::StripAsciiWhitespace(named.second), &wanted) ||
          !FindSecurityProtocol(options_, named.first, &actual)) {
        continue;
      }
      if (actual == wanted || wanted == SecurityProtocol::kPlaintext || actual == SecurityProtocol::kSaslSsl) continue;
      Problem(map->first, {}, "has no effect among the properties, so the listener ", named.first, " would stay ",
              ToString(actual), ": set security_protocols and security");
    }
  }

  void CheckAuthorizer() {
    const AuthorizerOptions& authorizer = options_.security.authorizer;
    const auto named = options_.properties.find("authorizer.class.name");
    if (!authorizer.enabled && named != options_.properties.end() &&
        !absl::StripAsciiWhitespace(named->second).empty()) {
      Problem("authorizer.class.name", {}, "has no effect among the properties: set security.authorizer.enabled");
    }
    if (!authorizer.enabled) return;
    for (const std::string& user : authorizer.super_users) {
      // A distinguished name has commas, too, but no second type.
      if (!absl::StrContains(user, ':') || absl::StrContains(user, ",User:")) {
        Problem("super.users", {}, "must list principals such as User:admin, separated by semicolons");
        return;
      }
    }
  }

  void CheckListenerNames() {
    if (options_.listeners.empty()) Problem("listeners", {}, "must name at least one listener (NAME://host:port)");
    if (options_.listeners.size() > limits::kEndpointsMax) {
      Problem("listeners", {}, "names ", options_.listeners.size(), " listeners: at most ", limits::kEndpointsMax,
              " are allowed");
    }
    CheckUnique("listeners", options_.listeners);
    CheckUnique("advertised.listeners", options_.advertised_listeners);
  }

  void CheckUnique(const std::string& key, const std::vector<Endpoint>& endpoints) {
    std::set<absl::string_view> names;
    for (const Endpoint& endpoint : endpoints) {
      if (!names.insert(endpoint.listener).second) {
        Problem(key, {}, "names ", endpoint.listener, " twice: each listener must have a different name");
      }
    }
  }

  // A port belongs to one listener, or to two of which one is on an IPv4 and the other on an IPv6 address.
  void CheckPorts() {
    for (size_t i = 0; i < options_.listeners.size(); ++i) {
      const Endpoint& one = options_.listeners[i];
      for (size_t j = i + 1; j < options_.listeners.size(); ++j) {
        const Endpoint& other = options_.listeners[j];
        const bool both_families = (IsIpv4Literal(one.host) && IsIpv6Literal(other.host)) ||
                                   (IsIpv6Literal(one.host) && IsIpv4Literal(other.host));
        if (one.port != 0 && one.port == other.port && !both_families) {
          Problem("listeners", {}, "has ", one.listener, " and ", other.listener, " on the same port ", one.port,
                  ": each listener needs its own");
        }
      }
    }
  }

  void CheckHttpListener() {
    if (options_.http_listener.empty()) return;
    const absl::StatusOr<Endpoint> address = ParseAddress(options_.http_listener, true);
    if (!address.ok()) Problem("quorate.http.listener", {}, ReadableText(address.status().message()));
  }

  void CheckControllerListeners() {
    const std::vector<std::string>& names = options_.controller_listener_names;
    if (names.empty()) {
      Problem("controller.listener.names", {},
              "must name the listeners of controllers (as a rule CONTROLLER), on every node");
      return;
    }
    std::set<absl::string_view> seen;
    for (const std::string& name : names) {
      if (!seen.insert(name).second) Problem("controller.listener.names", {}, "names ", name, " twice");
      const bool bound = FindListener(options_.listeners, name) != nullptr;
      if (options_.is_controller && !bound) {
        Problem("controller.listener.names", {"listeners", "process.roles"}, "names ", name,
                ", which isn't among the listeners (", NamesOf(options_.listeners),
                "): a controller must listen on each of them");
      }
      if (!options_.is_controller && options_.is_broker && bound) {
        Problem("listeners", {"controller.listener.names", "process.roles"}, "has the controller listener ", name,
                ", but this process is no controller");
      }
    }
    if (options_.is_controller && !options_.is_broker) {
      for (const Endpoint& endpoint : options_.listeners) {
        if (options_.IsControllerListener(endpoint.listener)) continue;
        Problem(
            "listeners", {"controller.listener.names", "process.roles"}, "has ", endpoint.listener,
            ", which isn't in controller.listener.names: a process that is only a controller has only such listeners");
      }
    }
    if (options_.is_broker && !options_.listeners.empty() && BrokerListeners().empty()) {
      Problem("listeners", {"controller.listener.names", "process.roles"},
              "has no listener for the broker: all of them are in controller.listener.names");
    }
  }

  std::vector<Endpoint> BrokerListeners() const {
    std::vector<Endpoint> kept;
    for (const Endpoint& endpoint : options_.listeners) {
      if (!options_.IsControllerListener(endpoint.listener)) kept.push_back(endpoint);
    }
    return kept;
  }

  void CheckAdvertised() {
    for (const Endpoint& endpoint : options_.advertised_listeners) {
      if (FindListener(options_.listeners, endpoint.listener) == nullptr) {
        Problem("advertised.listeners", {"listeners"}, "has ", endpoint.listener, ", which isn't among the listeners (",
                NamesOf(options_.listeners), ")");
      }
      if (IsAnyAddress(endpoint.host)) {
        Problem("advertised.listeners", {}, "tells others to connect to ", endpoint.host, " for ", endpoint.listener,
                ": give an address that they can reach");
      }
    }
    // Other controllers are told this machine's name; clients are mostly elsewhere, where that may mean nothing.
    for (const Endpoint& endpoint : options_.listeners) {
      if (options_.IsControllerListener(endpoint.listener)) continue;
      if (IsAnyAddress(endpoint.host) && FindListener(options_.advertised_listeners, endpoint.listener) == nullptr) {
        Problem("advertised.listeners", {"listeners"}, "must have an address for ", endpoint.listener,
                ", which listens on ", endpoint.host, ": others can't connect to that");
      }
    }
  }

  void CheckSecurity() {
    std::set<absl::string_view> seen;
    for (const auto& [name, protocol] : options_.security_protocols) {
      if (!seen.insert(name).second) Problem("listener.security.protocol.map", {}, "names ", name, " twice");
    }
    for (const std::string& name : UsedListeners(options_)) {
      SecurityProtocol protocol;
      if (!FindSecurityProtocol(options_, name, &protocol)) {
        Problem("listener.security.protocol.map", {"listeners", "controller.listener.names"},
                "has no entry for the listener ", name, ": add ", name, ":PLAINTEXT");
      }
    }
    for (OptionProblem& problem : CheckListenerSecurity(options_)) problems_.push_back(std::move(problem));
    CheckDefaultProtocols();
  }

  // A controller listener serves admin requests too, so its default protocol would be a way around the broker's logins.
  void CheckDefaultProtocols() {
    const std::vector<Endpoint> of_broker = BrokerListeners();
    const auto has_logins = [this](const Endpoint& port) {
      return options_.security.Of(port.listener).sasl.has_value();
    };
    if (!options_.security_protocols.empty() || of_broker.empty() || !std::ranges::all_of(of_broker, has_logins))
      return;
    for (const std::string& name : options_.controller_listener_names) {
      SecurityProtocol by_name;
      if (FindListener(options_.listeners, name) == nullptr || ParseProtocol(name, &by_name) ||
          options_.security.Of(name).protocol() != SecurityProtocol::kPlaintext) {
        continue;
      }
      Problem("listener.security.protocol.map", {"listeners", "controller.listener.names"},
              "must name the protocol of each listener, because the broker demands logins, and ", name,
              " would let anybody in. To leave it open, write ", name, ":PLAINTEXT");
    }
  }

  void CheckInterBroker() {
    if (!options_.is_broker) return;
    const std::vector<Endpoint> mine = BrokerListeners();
    if (mine.empty()) return;
    const std::string& name = options_.inter_broker_listener;
    if (!name.empty() && FindListener(mine, name) == nullptr) {
      Problem("inter.broker.listener.name", {"listeners", "controller.listener.names"}, "is ", name,
              ", which is not a listener of this broker (", NamesOf(mine), ")");
    } else if (InterBrokerListener(options_).empty()) {
      Problem("inter.broker.listener.name", {"listeners", "controller.listener.names"},
              "must say which of this broker's listeners (", NamesOf(mine), ") other brokers use");
    }
  }

  void CheckQuorum() {
    const bool founds_quorum = options_.format_if_empty.has_value() && options_.format_if_empty->standalone;
    if (options_.static_voters.empty() && options_.bootstrap_servers.empty() && !founds_quorum) {
      Problem("controller.quorum.bootstrap.servers", {"controller.quorum.voters"},
              "must name controllers (host:port,…), unless controller.quorum.voters names the voters (id@host:port,…)");
    }
    for (const std::string& fault : FindVoterFaults(options_.static_voters)) {
      Problem("controller.quorum.voters", {}, fault);
    }
    if (options_.auto_join && !options_.is_controller) {
      Problem("controller.quorum.auto.join.enable", {"process.roles"},
              "is true, but this process is no controller: only a controller can become a voter");
    }
    std::set<NodeId> ids;
    for (const Voter& voter : options_.static_voters) {
      ids.insert(voter.key.id);
      if (voter.endpoints.empty()) {
        Problem("controller.quorum.voters", {}, "has no address for node ", voter.key.id.value());
      }
    }
    if (options_.static_voters.empty() || options_.id.value() < 0) return;
    const bool is_named = ids.count(options_.id) > 0;
    if (options_.is_controller && !is_named) {
      Problem("controller.quorum.voters", {"node.id", "process.roles"}, "doesn't name this controller's node.id ",
              options_.id.value());
    }
    if (!options_.is_controller && is_named) {
      Problem("node.id", {"controller.quorum.voters", "process.roles"}, "is ", options_.id.value(),
              ", which controller.quorum.voters names as a voter, but this process is no controller");
    }
  }

  void CheckDirectories() {
    if (options_.metadata_dir().empty()) {
      Problem("log.dirs", {"metadata.log.dir", "log.dir"}, "must name the directory for this node's data");
    }
  }

  void CheckFormat() {
    if (!options_.format_if_empty.has_value()) return;
    const NodeFormat& format = *options_.format_if_empty;
    if (format.standalone && (!options_.is_controller || !options_.static_voters.empty())) {
      Problem("format_if_empty", {}, "is standalone, which needs a controller without controller.quorum.voters");
    }
    const bool is_alone = format.standalone || (options_.is_controller && options_.static_voters.size() == 1);
    if (format.cluster_id.empty() && !is_alone) {
      Problem("format_if_empty", {}, "needs a cluster_id, the same on all nodes");
    }
  }

  void CheckNumbers() {
    NodeOptions copy = options_;
    for (const Field& field : FieldsOf(copy)) {
      const Key& key = *FindKey(Resource::kBroker, field.key);
      const std::string value = TextOf(field);
      if (CheckValue(key, value).ok()) continue;
      Problem(std::string(key.name), {}, "is ", value, ": it must be ", RightValues(key));
    }
    if (options_.timeouts.silence_min > options_.timeouts.fetch) {
      Problem("quorate.quorum.silence.min.ms", {"controller.quorum.fetch.timeout.ms"}, "is ",
              absl::ToInt64Milliseconds(options_.timeouts.silence_min),
              " ms: it must not be longer than controller.quorum.fetch.timeout.ms (",
              absl::ToInt64Milliseconds(options_.timeouts.fetch), " ms)");
    }
    if (options_.waiting_requests_max == 0) Problem("waiting_requests_max", {}, "must be at least 1");
    if (options_.connections_max < 0) Problem("max.connections", {}, "must not be negative");
    if (options_.connections_per_address_max < 0) Problem("max.connections.per.ip", {}, "must not be negative");
  }

  void CheckProperties() {
    for (const auto& [name, value] : options_.properties) {
      const Key* key = FindKey(Resource::kBroker, name);
      if (key == nullptr) {
        Problem(name, {}, "is no key that this version knows");
      } else if (!CheckValue(*key, value).ok()) {
        Problem(name, {}, "must be ", RightValues(*key));
      }
    }
    if (const absl::string_view key = KeyOfZeroRetention(options_.properties); !key.empty()) {
      Problem(std::string(key), {}, "would delete all records at once: it must be -1 (no limit) or at least 1");
    }
  }

  const NodeOptions& options_;
  std::vector<OptionProblem> problems_;
};

// Finds the settings that seem to restrict access, but don't without an authorizer.
void FindUnguarded(const NodeOptions& options, std::vector<OptionProblem>* found) {
  constexpr char kNoEffect[] = "has no effect without authorizer.class.name: every client may do everything";
  constexpr char kAllowEveryone[] = "allow.everyone.if.no.acl.found";
  const AuthorizerOptions& authorizer = options.security.authorizer;
  if (authorizer.enabled) return;
  if (!authorizer.super_users.empty()) found->push_back({"super.users", kNoEffect, {}});
  if (options.properties.contains(kAllowEveryone) && !authorizer.allow_everyone_if_no_acl_found) {
    found->push_back({kAllowEveryone, kNoEffect, {}});
  }
}

}  // namespace

std::vector<OptionProblem> CheckOptions(const NodeOptions& options) { return Checker(options).Run(); }

std::vector<OptionProblem> QuestionableOptions(const NodeOptions& options) {
  std::vector<OptionProblem> found;
  if (options.is_broker && options.broker_heartbeat_interval * 2 > options.broker_session_timeout) {
    found.push_back({"broker.session.timeout.ms",
                     "is less than twice broker.heartbeat.interval.ms: one lost heartbeat fences a broker",
                     {}});
  }
  if (const int64_t min = FindKey(Resource::kTopic, "segment.bytes")->min;
      options.broker.offsets_topic_segment_bytes < min) {
    found.push_back(
        {"offsets.topic.segment.bytes", absl::StrCat("is raised to the smallest segment.bytes, ", min), {}});
  }
  if (options.is_broker && options.broker.reserve_bytes < kReserveBytesMin) {
    found.push_back({"quorate.data.reserve.bytes",
                     absl::StrCat("is raised to ", kReserveBytesMin,
                                  ": with less, a node can't delete a topic or restart on a full disk"),
                     {}});
  }
  if (!options.is_controller && options.controller_listener_names.size() > 1) {
    found.push_back({"controller.listener.names",
                     absl::StrCat("names several listeners: ", options.controller_listener_names[0],
                                  " is the one that is used for calling controllers"),
                     {}});
  }
  if (const std::string local = FindLocalAddress(options.static_voters, options.id); !local.empty()) {
    found.push_back({"controller.quorum.voters", local + ", unless all run on one machine", {}});
  }
  if (options.timeouts.fetch < options.timeouts.election) {
    found.push_back(
        {"controller.quorum.fetch.timeout.ms",
         "is shorter than controller.quorum.election.timeout.ms: a new leader may be given up before it is known",
         {}});
  }
  if (options.auto_join && !options.static_voters.empty()) {
    found.push_back({"controller.quorum.auto.join.enable",
                     "has no effect together with controller.quorum.voters: such a quorum has the voters that are "
                     "listed there",
                     {}});
  }
  if (options.snapshots.log_bytes == 0 && options.snapshots.interval == absl::ZeroDuration()) {
    found.push_back({"metadata.log.max.snapshot.interval.ms",
                     "is 0, and no snapshots are taken by bytes either: the log grows for ever",
                     {}});
  }
  FindUnguarded(options, &found);
  return found;
}

absl::Status ProblemList(absl::string_view subject, const std::vector<std::string>& problems) {
  std::string message =
      absl::StrCat(ReadableText(subject), " ", problems.size(), problems.size() == 1 ? " problem:" : " problems:");
  for (const std::string& problem : problems) absl::StrAppend(&message, "\n  ", ReadableText(problem));
  absl::Status status = MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, message);
  status.SetPayload("quorate.dev/problem-list", absl::Cord());
  return status;
}

}  // namespace quorate::config
