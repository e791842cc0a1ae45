// ParseServerProperties converts Kafka's keys to NodeOptions. A key with a plain value is read through the field in
// its row (key_rows.h). This file handles the keys that are structured or depend on each other.
#include "config/server_properties.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/endpoint_text.h"
#include "base/voter_check.h"
#include "config/listener_security.h"
#include "config/option_fields.h"
#include "config/options_check.h"
#include "config/properties_reader.h"
#include "config/security_keys.h"
#include "quorate/node_options.h"
#include "quorate/status.h"

namespace quorate {
namespace config {
namespace {

absl::string_view DefaultListener() { return *FindKey(Resource::kBroker, "listeners")->value; }

void ReadIdentity(PropertiesReader& reader, NodeOptions& options) {
  reader.List("process.roles", [&](const Property& property, absl::string_view role) {
    bool* flag = role == "broker" ? &options.is_broker : role == "controller" ? &options.is_controller : nullptr;
    if (flag == nullptr) {
      reader.Refuse(property, absl::StrCat("has '", Shown(role), "': the valid roles are broker and controller"));
    } else if (*flag) {
      reader.Refuse(property, absl::StrCat("has ", role, " twice"));
    } else {
      *flag = true;
    }
  });
  const auto set_id = [&](int64_t id) { options.id = NodeId(static_cast<int32_t>(id)); };
  const bool has_both = reader.Has("node.id") && reader.Has("broker.id");
  reader.Integer("broker.id", set_id);
  const NodeId broker_id = options.id;
  reader.Integer("node.id", set_id);
  if (has_both && broker_id.value() >= 0 && broker_id != options.id) {
    reader.Refuse(*reader.Find("broker.id"), "must be the same as node.id; you can remove broker.id");
  }
}

void ReadListeners(PropertiesReader& reader, NodeOptions& options) {
  const auto listeners_into = [&](std::vector<Endpoint>* out) {
    return [&reader, out](const Property& property, absl::string_view part) {
      absl::StatusOr<Endpoint> endpoint = ParseListener(part);
      if (endpoint.ok()) {
        out->push_back(*std::move(endpoint));
      } else {
        reader.Refuse(property, Shown(absl::string_view(endpoint.status().message())));
      }
    };
  };
  reader.List("listeners", listeners_into(&options.listeners));
  if (!reader.Has("listeners")) options.listeners.push_back(*ParseListener(DefaultListener()));
  for (const Endpoint& listener : options.listeners) {
    const Property* limit =
        reader.Use(absl::StrCat("listener.name.", absl::AsciiStrToLower(listener.listener), ".max.connections"));
    if (limit == nullptr) continue;
    int& connections = options.listener_connections_max[listener.listener];
    if (!absl::SimpleAtoi(limit->value, &connections) || connections < 0) {
      reader.Refuse(*limit, "must be a whole number from 0 to 2147483647");
    }
  }
  reader.List("advertised.listeners", listeners_into(&options.advertised_listeners));
  reader.List("controller.listener.names", [&](const Property&, absl::string_view name) {
    options.controller_listener_names.push_back(absl::AsciiStrToUpper(name));
  });
  reader.List("listener.security.protocol.map", [&](const Property& property, absl::string_view part) {
    const std::pair<absl::string_view, absl::string_view> halves = absl::StrSplit(part, absl::MaxSplits(':', 1));
    const absl::string_view listener = absl::StripAsciiWhitespace(halves.first);
    const std::string protocol_name = absl::AsciiStrToUpper(absl::StripAsciiWhitespace(halves.second));
    SecurityProtocol protocol;
    if (listener.empty() || !ParseProtocol(protocol_name, &protocol)) {
      reader.Refuse(property, absl::StrCat("has '", Shown(part),
                                           "': each entry is LISTENER:PROTOCOL with the protocol PLAINTEXT, SSL, "
                                           "SASL_PLAINTEXT or SASL_SSL"));
      return;
    }
    options.security_protocols.emplace_back(absl::AsciiStrToUpper(listener), protocol);
  });
  std::string name;
  reader.Text("inter.broker.listener.name", &name);
  options.inter_broker_listener = absl::AsciiStrToUpper(name);
  if (const Property* property = reader.Find("security.inter.broker.protocol")) {
    SecurityProtocol protocol;
    if (!options.inter_broker_listener.empty()) {
      reader.Refuse(*property, "must not be set together with inter.broker.listener.name; remove this line");
    } else if (!ParseProtocol(absl::AsciiStrToUpper(absl::StripAsciiWhitespace(property->value)), &protocol)) {
      reader.Refuse(*property, "must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL");
    } else if (protocol != SecurityProtocol::kPlaintext) {
      // As in Kafka, the listener is named after its protocol.
      options.inter_broker_listener = std::string(ToString(protocol));
    }
  }
  if (const Property* property = reader.Find("control.plane.listener.name")) {
    reader.Refuse(*property,
                  "is not allowed in KRaft: controllers have listeners of their own (controller.listener.names)");
  }
}

void ReadQuorum(PropertiesReader& reader, NodeOptions& options) {
  const std::string listener =
      options.controller_listener_names.empty() ? std::string("CONTROLLER") : options.controller_listener_names[0];
  reader.List("controller.quorum.voters", [&](const Property& property, absl::string_view part) {
    absl::StatusOr<Voter> voter = ParseVoter(part, listener);
    if (voter.ok()) {
      options.static_voters.push_back(*std::move(voter));
    } else {
      reader.Refuse(property, Shown(absl::string_view(voter.status().message())));
    }
  });
  reader.List("controller.quorum.bootstrap.servers", [&](const Property& property, absl::string_view part) {
    absl::StatusOr<Endpoint> server = ParseAddress(part, false);
    if (!server.ok()) {
      reader.Refuse(property, Shown(absl::string_view(server.status().message())));
    } else if (IsAnyAddress(server->host)) {
      reader.Refuse(property, absl::StrCat("has '", part, "': no client can connect to that address"));
    } else {
      server->listener = listener;
      options.bootstrap_servers.push_back(*std::move(server));
    }
  });
}

void ReadData(PropertiesReader& reader, NodeOptions& options) {
  const auto add = [&](const Property&, absl::string_view directory) { options.log_dirs.emplace_back(directory); };
  // log.dir applies only if log.dirs isn't set.
  if (reader.Has("log.dirs")) {
    reader.List("log.dirs", add);
    reader.Find("log.dir");
  } else {
    reader.List("log.dir", add);
  }
  reader.Integer("metadata.log.max.record.bytes.between.snapshots",
                 [&](int64_t value) { options.snapshots.log_bytes = static_cast<uint64_t>(value); });
}

// The properties format takes a path literally. If `path` seems to use shell syntax, returns an explanation for the
// user. Otherwise returns an empty string.
absl::string_view ShellSyntaxIn(absl::string_view path) {
  if (absl::StartsWith(path, "~")) return "'~' isn't expanded";
  if (absl::StrContains(path, '$')) return "variables aren't expanded";
  if (absl::StrContains(path, " #") || absl::StrContains(path, "\t#")) return "a comment needs a line of its own";
  const auto is_quote = [](char c) { return c == '"' || c == '\''; };
  if (!path.empty() && (is_quote(path.front()) || is_quote(path.back()))) return "quotes aren't removed";
  // The format turns C:\kafka into C:kafka, and \t into a tab.
  const bool lost_root =
      path.size() > 2 && absl::ascii_isalpha(path[0]) && path[1] == ':' && path[2] != '/' && path[2] != '\\';
  if (lost_root || path.find_first_of("\t\n\r\f") != absl::string_view::npos) {
    return "a backslash begins an escape, so write / instead";
  }
  return "";
}

// Shell syntax in a path causes only a warning. A node may already keep its records in a directory that is literally
// named "~/data", and an error would stop that node from starting.
void WarnOfShellSyntax(PropertiesReader& reader, const NodeOptions& options) {
  const auto check = [&](const char* key, const std::string& path) {
    const absl::string_view syntax = ShellSyntaxIn(path);
    if (syntax.empty()) return;
    reader.Warn(OptionProblem{
        key, absl::StrCat("names a directory that is literally called <", Shown(path), ">: ", syntax), {}});
  };
  for (const std::string& path : options.log_dirs) check(reader.Has("log.dirs") ? "log.dirs" : "log.dir", path);
  check("metadata.log.dir", options.metadata_log_dir);
}

// A file written for a ZooKeeper-based broker lacks several required keys. This function returns one error that lists
// all the lines to add, instead of one error for each key.
absl::Status RefuseZooKeeperFile(PropertiesReader& reader, const std::string& file_name) {
  const auto value_of = [&](const char* key, absl::string_view fallback) {
    std::string value;
    reader.Text(key, &value);
    return value.empty() || value == "-1" ? std::string(fallback) : Shown(value);
  };
  const std::string id = value_of("node.id", value_of("broker.id", "1"));
  const std::string listeners = value_of("listeners", DefaultListener());
  const char* const port = absl::StrContains(listeners, ":9093") ? "19093" : "9093";
  const std::string protocols = value_of("listener.security.protocol.map", "");
  absl::Status status = MakeError(
      Reason::kInvalidArgument, Outcome::kNotApplied,
      absl::StrCat(
          file_name, " has zookeeper.connect, and quorate needs no ZooKeeper. Replace that line with these:",
          "\n  process.roles=broker,controller\n  node.id=", id, "\n  listeners=", listeners, ",CONTROLLER://:", port,
          "\n  controller.listener.names=CONTROLLER",
          protocols.empty() ? ""
                            : absl::StrCat("\n  listener.security.protocol.map=", protocols, ",CONTROLLER:PLAINTEXT"),
          "\n  controller.quorum.voters=", id, "@localhost:", port, "\nFor several nodes, list each as ID@HOST:", port,
          " in the last line. Then format an empty log.dirs with quorate storage format."));
  // This payload marks the message as a list of problems, so that it is printed with its line breaks.
  status.SetPayload("quorate.dev/problem-list", absl::Cord());
  return status;
}

void ReadAuthorizer(PropertiesReader& reader, AuthorizerOptions& options) {
  constexpr absl::string_view kStandard = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
  std::string name;
  reader.Text("authorizer.class.name", &name);
  options.enabled = !name.empty();
  if (options.enabled && name != kStandard) {
    reader.Refuse(*reader.Find("authorizer.class.name"),
                  absl::StrCat("must be ", kStandard, ": Java classes can't be loaded"));
  }
  if (const Property* property = reader.Find("super.users")) {
    for (const absl::string_view user : absl::StrSplit(property->value, ';', absl::SkipWhitespace())) {
      options.super_users.emplace_back(absl::StripAsciiWhitespace(user));
    }
  }
  reader.Integer("allow.everyone.if.no.acl.found",
                 [&](int64_t on) { options.allow_everyone_if_no_acl_found = on != 0; });
}

// Reads all keys that hold a single plain value.
void ReadFields(PropertiesReader& reader, NodeOptions& options) {
  for (const Field& field : FieldsOf(options)) reader.Into(field);
  // Unless silence_min is set explicitly, it is capped at the fetch timeout.
  if (!reader.Has("quorate.quorum.silence.min.ms")) {
    options.timeouts.silence_min = std::min(options.timeouts.silence_min, options.timeouts.fetch);
  }
  // If one of the next two keys isn't set, its field in NodeOptions stays 0. The node then uses the default in
  // limits.h.
  reader.Integer("max.connections", [&](int64_t value) { options.connections_max = static_cast<int>(value); });
  reader.Integer("max.connections.per.ip",
                 [&](int64_t value) { options.connections_per_address_max = static_cast<int>(value); });
}

// For each key that has a field, returns whether `a` and `b` agree on it.
std::map<absl::string_view, bool> CompareFields(NodeOptions a, NodeOptions b) {
  const AuthorizerOptions& a_access = a.security.authorizer;
  const AuthorizerOptions& b_access = b.security.authorizer;
  std::map<absl::string_view, bool> agree = {
      {"process.roles", a.is_broker == b.is_broker && a.is_controller == b.is_controller},
      {"node.id", a.id == b.id},
      {"broker.id", a.id == b.id},
      {"listeners", a.listeners == b.listeners},
      {"advertised.listeners", a.advertised_listeners == b.advertised_listeners},
      {"controller.listener.names", a.controller_listener_names == b.controller_listener_names},
      {"listener.security.protocol.map", a.security_protocols == b.security_protocols},
      {"inter.broker.listener.name", a.inter_broker_listener == b.inter_broker_listener},
      {"security.inter.broker.protocol", a.inter_broker_listener == b.inter_broker_listener},
      {"controller.quorum.voters", a.static_voters == b.static_voters},
      {"controller.quorum.bootstrap.servers", a.bootstrap_servers == b.bootstrap_servers},
      {"log.dirs", a.log_dirs == b.log_dirs},
      {"log.dir", a.log_dirs == b.log_dirs},
      {"metadata.log.max.record.bytes.between.snapshots", a.snapshots.log_bytes == b.snapshots.log_bytes},
      {"max.connections", a.connections_max == b.connections_max},
      {"max.connections.per.ip", a.connections_per_address_max == b.connections_per_address_max},
      {"authorizer.class.name", a_access.enabled == b_access.enabled},
      {"super.users", a_access.super_users == b_access.super_users},
      {"allow.everyone.if.no.acl.found",
       a_access.allow_everyone_if_no_acl_found == b_access.allow_everyone_if_no_acl_found},
  };
  const std::vector<Field> a_fields = FieldsOf(a);
  const std::vector<Field> b_fields = FieldsOf(b);
  for (size_t i = 0; i < a_fields.size(); ++i) agree[a_fields[i].key] = TextOf(a_fields[i]) == TextOf(b_fields[i]);
  return agree;
}

// A listener may override these SASL keys, so such a key is ignored only if no listener has its value.
bool IsUnusedByListeners(const NodeOptions& options, absl::string_view key, absl::string_view value) {
  const auto none = [&](const auto& uses) {
    return std::ranges::none_of(options.security.listeners, [&](const auto& entry) { return uses(entry.second); });
  };
  const auto is_named = [&](SaslMechanism mechanism) {
    return absl::StrContains(absl::AsciiStrToUpper(value), ToString(mechanism));
  };
  if (value.empty()) return false;
  if (key == "sasl.enabled.mechanisms") {
    return none([&](const ListenerSecurity& one) {
      return one.sasl.has_value() && std::ranges::all_of(one.sasl->mechanisms, is_named);
    });
  }
  if (absl::StartsWith(key, "sasl.mechanism.")) {
    return none([&](const ListenerSecurity& one) { return one.login.has_value() && is_named(one.login->mechanism); });
  }
  if (key != "connections.max.reauth.ms") return false;
  const absl::Duration lifetime = absl::Milliseconds(BrokerNumber(options.properties, key));
  const auto has_lifetime = [&](const auto& entry) { return entry.second == lifetime; };
  return lifetime > absl::ZeroDuration() && none([&](const ListenerSecurity& one) {
           return one.sasl.has_value() && std::ranges::any_of(one.sasl->session_lifetimes, has_lifetime);
         });
}

}  // namespace

void ApplyProperties(NodeOptions defaults, NodeOptions* options) {
  // An application that has parsed a file may have reset these fields on purpose.
  constexpr absl::string_view kOnlyByField[] = {"metadata.log.dir", "quorate.http.listener",
                                                "allow.everyone.if.no.acl.found"};
  const Values& set = options->properties;
  const absl::Duration fetch_before = options->timeouts.fetch;
  const std::vector<Field> fields = FieldsOf(*options);
  const std::vector<Field> default_fields = FieldsOf(defaults);
  for (size_t i = 0; i < fields.size(); ++i) {
    const auto property = set.find(fields[i].key);
    if (property == set.end() || std::ranges::count(kOnlyByField, fields[i].key) > 0) continue;
    // ValidateNodeOptions reports an invalid value.
    if (TextOf(fields[i]) == TextOf(default_fields[i])) SetField(fields[i], property->second).IgnoreError();
  }
  QuorumTimeouts& timeouts = options->timeouts;
  if (timeouts.fetch != fetch_before && timeouts.silence_min == defaults.timeouts.silence_min) {
    timeouts.silence_min = std::min(timeouts.silence_min, timeouts.fetch);  // as in ReadFields
  }
  for (const auto& [key, limit] : {std::pair{"max.connections", &options->connections_max},
                                   std::pair{"max.connections.per.ip", &options->connections_per_address_max}}) {
    if (*limit == 0 && set.contains(key)) *limit = static_cast<int>(BrokerNumber(set, key));
  }
}

std::vector<OptionProblem> IgnoredProperties(const NodeOptions& options) {
  PropertiesReader reader("NodeOptions::properties", nullptr);
  reader.Load("", {options.properties.begin(), options.properties.end()});
  NodeOptions wanted;
  ReadIdentity(reader, wanted);
  ReadListeners(reader, wanted);
  ReadQuorum(reader, wanted);
  ReadData(reader, wanted);
  ReadFields(reader, wanted);
  ReadAuthorizer(reader, wanted.security.authorizer);
  const std::map<absl::string_view, bool> agree = CompareFields(options, std::move(wanted));
  std::vector<OptionProblem> ignored;
  for (const auto& [key, value] : options.properties) {
    if (const auto field = agree.find(key); field != agree.end() && !field->second) {
      ignored.push_back(
          {key, "its field of NodeOptions has another value: set that field, or use ParseServerProperties", {}});
    } else if (IsUnusedByListeners(options, key, value)) {
      ignored.push_back({key, "no listener's SASL settings have this value", {}});
    }
  }
  return ignored;
}

}  // namespace config

absl::StatusOr<NodeOptions> ParseServerProperties(absl::string_view text, const std::string& file_name,
                                                  const std::vector<std::pair<std::string, std::string>>& overrides,
                                                  std::vector<std::string>* warnings) {
  config::PropertiesReader reader(file_name, warnings);
  if (!reader.Load(text, overrides)) return reader.Verdict();
  if (reader.Has("zookeeper.connect") && !reader.Has("process.roles")) {
    return config::RefuseZooKeeperFile(reader, file_name);
  }
  NodeOptions options;
  config::ReadIdentity(reader, options);
  config::ReadListeners(reader, options);
  config::ReadSasl(reader, options);
  config::ReadQuorum(reader, options);
  config::ReadData(reader, options);
  config::ReadFields(reader, options);
  config::ReadAuthorizer(reader, options.security.authorizer);
  config::ReadTls(reader, options);
  config::WarnOfShellSyntax(reader, options);
  options.properties = reader.Known();
  for (const config::OptionProblem& problem : config::CheckOptions(options)) reader.Refuse(problem);
  for (const config::OptionProblem& remark : config::QuestionableOptions(options)) reader.Warn(remark);
  reader.JudgeTheRest();
  if (absl::Status verdict = reader.Verdict(); !verdict.ok()) return verdict;
  return options;
}

}  // namespace quorate
