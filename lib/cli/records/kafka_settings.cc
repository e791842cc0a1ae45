#include "cli/records/kafka_settings.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "quorate/status.h"

namespace quorate::cli {

namespace {

// Java properties that librdkafka has under another name.
const std::map<std::string, std::string>& Renamed() {
  static const auto* const renamed = new std::map<std::string, std::string>{
      {"max.request.size", "message.max.bytes"},
      {"fetch.max.wait.ms", "fetch.wait.max.ms"},
      {"send.buffer.bytes", "socket.send.buffer.bytes"},
      {"receive.buffer.bytes", "socket.receive.buffer.bytes"},
      {"ssl.truststore.certificates", "ssl.ca.pem"},
      {"ssl.keystore.certificate.chain", "ssl.certificate.pem"},
      {"ssl.keystore.key", "ssl.key.pem"},
  };
  return *renamed;
}

// Properties that only tune the Java client, that its console tools override, or that the commands apply themselves.
constexpr std::array<absl::string_view, 26> kOfJava = {
    "key.serializer",
    "value.serializer",
    "key.deserializer",
    "value.deserializer",
    "partitioner.class",
    "partitioner.ignore.keys",
    "partitioner.adaptive.partitioning.enable",
    "partitioner.availability.timeout.ms",
    "interceptor.classes",
    "metric.reporters",
    "metrics.num.samples",
    "metrics.recording.level",
    "metrics.sample.window.ms",
    "auto.include.jmx.reporter",
    "enable.metrics.push",
    "client.dns.lookup",
    "metadata.recovery.strategy",
    "metadata.recovery.rebootstrap.trigger.ms",
    "exclude.internal.topics",
    "max.poll.records",
    "default.api.timeout.ms",
    "max.block.ms",
    "ssl.truststore.password",
    "ssl.protocol",
    "ssl.enabled.protocols",
    "socket.connection.setup.timeout.max.ms",
};

absl::Status BadProperty(const ClientProperty& property, absl::string_view why) {
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                   absl::StrCat(property.where, ": ", property.key, " ", why));
}

// `name="value"` or `name=value` in the options of a login module.
std::optional<std::string> LoginOption(absl::string_view text, absl::string_view name) {
  const std::string wanted = absl::StrCat(name, "=");
  size_t at = text.find(wanted);
  while (at != absl::string_view::npos && at > 0 && !absl::ascii_isspace(text[at - 1])) {
    at = text.find(wanted, at + 1);
  }
  if (at == absl::string_view::npos) return std::nullopt;
  text.remove_prefix(at + wanted.size());
  const bool quoted = absl::ConsumePrefix(&text, "\"");
  std::string value;
  for (; !text.empty(); text.remove_prefix(1)) {
    if (quoted ? text.front() == '"' : text.front() == ';' || absl::ascii_isspace(text.front())) break;
    if (quoted && text.front() == '\\' && text.size() > 1) text.remove_prefix(1);
    value.push_back(text.front());
  }
  return value;
}

absl::StatusOr<std::vector<KafkaSetting>> FromLogin(const ClientProperty& property) {
  const bool plain = absl::StrContains(property.value, "PlainLoginModule");
  const bool scram = absl::StrContains(property.value, "ScramLoginModule");
  const std::optional<std::string> user = LoginOption(property.value, "username");
  const std::optional<std::string> password = LoginOption(property.value, "password");
  if (!(plain || scram) || !user || !password) {
    return BadProperty(property,
                       "must be that of PlainLoginModule or ScramLoginModule, with username=\"…\" and password=\"…\"; "
                       "sasl.username and sasl.password will do as well");
  }
  return std::vector<KafkaSetting>{{"sasl.username", *user, property.where},
                                   {"sasl.password", *password, property.where}};
}

absl::StatusOr<std::vector<KafkaSetting>> FromStore(const ClientProperty& property) {
  const std::string lower = absl::AsciiStrToLower(property.value);
  if (absl::EndsWith(lower, ".jks")) {
    return BadProperty(property,
                       "is a Java key store; name a PEM file instead, which keytool and openssl can make of it");
  }
  const bool trust = property.key == "ssl.truststore.location";
  const bool pkcs12 = absl::EndsWith(lower, ".p12") || absl::EndsWith(lower, ".pfx");
  if (trust && pkcs12) return BadProperty(property, "must be a PEM file with the certificates to be trusted");
  if (trust) return std::vector<KafkaSetting>{{"ssl.ca.location", property.value, property.where}};
  if (pkcs12) return std::vector<KafkaSetting>{{"ssl.keystore.location", property.value, property.where}};
  return std::vector<KafkaSetting>{{"ssl.certificate.location", property.value, property.where},
                                   {"ssl.key.location", property.value, property.where}};
}

}  // namespace

absl::StatusOr<std::vector<KafkaSetting>> ToLibrdkafka(const ClientProperty& property) {
  const std::string& key = property.key;
  if ((key == "partitioner.class" || key == "interceptor.classes") && !property.value.empty()) {
    return BadProperty(property, "names a Java class, which can't be loaded");
  }
  if (key == "partitioner.ignore.keys" && absl::EqualsIgnoreCase(property.value, "true")) {
    return std::vector<KafkaSetting>{{"partitioner", "random", property.where}};
  }
  // librdkafka 2.0 has only the classic protocol, and doesn't know the key.
  if (key == "group.protocol" && absl::EqualsIgnoreCase(property.value, "classic")) return std::vector<KafkaSetting>{};
  if (std::find(kOfJava.begin(), kOfJava.end(), key) != kOfJava.end()) return std::vector<KafkaSetting>{};
  // The file itself shows whether it is PEM.
  if (key == "ssl.truststore.type" || key == "ssl.keystore.type") return std::vector<KafkaSetting>{};
  if (key == "ssl.truststore.location" || key == "ssl.keystore.location") return FromStore(property);
  if (key == "sasl.jaas.config") return FromLogin(property);
  KafkaSetting setting{key, property.value, property.where};
  if (key == "buffer.memory") {
    int64_t bytes = 0;
    if (!absl::SimpleAtoi(property.value, &bytes) || bytes < 1)
      return BadProperty(property, "must be a number of bytes");
    setting.key = "queue.buffering.max.kbytes";
    setting.value = absl::StrCat((bytes + 1023) / 1024);
  } else if (key == "partition.assignment.strategy") {
    const std::string lower = absl::AsciiStrToLower(property.value);
    if (absl::StrContains(lower, "cooperative")) {
      setting.value = "cooperative-sticky";
    } else if (absl::StrContains(lower, "roundrobin")) {
      setting.value = "roundrobin";
    } else {
      setting.value = "range";
    }
  } else if (key == "auto.offset.reset" && absl::EqualsIgnoreCase(property.value, "none")) {
    setting.value = "error";
  } else if (key == "ssl.endpoint.identification.algorithm" && property.value.empty()) {
    setting.value = "none";
  } else if (const auto renamed = Renamed().find(key); renamed != Renamed().end()) {
    setting.key = renamed->second;
  }
  return std::vector<KafkaSetting>{std::move(setting)};
}

}  // namespace quorate::cli
