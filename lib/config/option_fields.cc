#include "config/option_fields.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "base/overloaded.h"

namespace quorate::config {
namespace {

void AddBrokerFields(BrokerOptions& broker, std::vector<Field>* fields) {
  const std::vector<Field> more = {
      {"num.network.threads", &broker.network_threads},
      {"socket.request.max.bytes", &broker.request_bytes_max},
      {"connections.max.idle.ms", &broker.connection_idle_max},
      {"auto.create.topics.enable", &broker.auto_create_topics},
      {"fetch.max.bytes", &broker.fetch_bytes_max},
      {"max.incremental.fetch.session.cache.slots", &broker.fetch_sessions_max},
      {"producer.id.expiration.ms", &broker.producer_id_expiration},
      {"quorate.data.flush", &broker.flush},
      {"quorate.data.journal.bytes", &broker.journal_bytes},
      {"quorate.data.tail.bytes", &broker.tail_bytes},
      {"quorate.data.reserve.bytes", &broker.reserve_bytes},
      {"quorate.data.scrub.bytes.per.second", &broker.scrub_bytes_per_second},
      {"log.retention.check.interval.ms", &broker.retention_check_interval},
      {"log.cleaner.backoff.ms", &broker.compaction_check_interval},
      {"replica.lag.time.max.ms", &broker.replica_lag_time_max},
      {"replica.fetch.max.bytes", &broker.replica_fetch_bytes_max},
      {"replica.fetch.response.max.bytes", &broker.replica_fetch_response_bytes_max},
      {"replica.fetch.min.bytes", &broker.replica_fetch_bytes_min},
      {"replica.fetch.wait.max.ms", &broker.replica_fetch_wait_max},
      {"replica.fetch.backoff.ms", &broker.replica_fetch_backoff},
      {"offsets.topic.num.partitions", &broker.offsets_topic_partitions},
      {"offsets.topic.replication.factor", &broker.offsets_topic_replication_factor},
      {"offsets.topic.segment.bytes", &broker.offsets_topic_segment_bytes},
      {"offsets.retention.minutes", &broker.offsets_retention, absl::Minutes(1)},
      {"offsets.retention.check.interval.ms", &broker.offsets_retention_check_interval},
      {"offset.metadata.max.bytes", &broker.offset_metadata_bytes_max},
      {"offsets.commit.timeout.ms", &broker.offsets_commit_timeout},
      {"group.min.session.timeout.ms", &broker.group_session_timeout_min},
      {"group.max.session.timeout.ms", &broker.group_session_timeout_max},
      {"group.initial.rebalance.delay.ms", &broker.group_initial_rebalance_delay},
      {"group.max.size", &broker.group_size_max},
      {"transaction.max.timeout.ms", &broker.transaction_timeout_max},
      {"transaction.state.log.num.partitions", &broker.transaction_log_partitions},
      {"transaction.state.log.replication.factor", &broker.transaction_log_replication_factor},
      {"transaction.state.log.min.isr", &broker.transaction_log_min_isr},
      {"transaction.state.log.segment.bytes", &broker.transaction_log_segment_bytes},
      {"transactional.id.expiration.ms", &broker.transactional_id_expiration},
      {"transaction.abort.timed.out.transaction.cleanup.interval.ms", &broker.transaction_timeout_check_interval},
  };
  fields->insert(fields->end(), more.begin(), more.end());
}

// Returns the field's value as an integer. A duration is expressed in `field.unit`, and an infinite duration is -1.
int64_t NumberOf(const Field& field) {
  return std::visit(Overloaded{[](const std::string*) -> int64_t { return 0; },
                               [&](const absl::Duration* value) -> int64_t {
                                 if (*value == absl::InfiniteDuration()) return -1;
                                 return *value / field.unit;
                               },
                               [](const auto* value) { return static_cast<int64_t>(*value); }},
                    field.value);
}

}  // namespace

std::vector<Field> FieldsOf(NodeOptions& options) {
  std::vector<Field> fields = {
      {"broker.rack", &options.rack},
      {"quorate.http.listener", &options.http_listener},
      {"connection.failed.authentication.delay.ms", &options.security.failed_login_delay},
      {"sasl.server.max.receive.size", &options.security.login_frame_bytes_max},
      {"quorate.sasl.login.timeout.ms", &options.security.login_timeout},
      {"controller.quorum.election.timeout.ms", &options.timeouts.election},
      {"controller.quorum.fetch.timeout.ms", &options.timeouts.fetch},
      {"controller.quorum.election.backoff.max.ms", &options.timeouts.election_backoff_max},
      {"controller.quorum.request.timeout.ms", &options.timeouts.request},
      {"controller.quorum.retry.backoff.ms", &options.timeouts.retry_backoff},
      {"controller.quorum.auto.join.enable", &options.auto_join},
      {"quorate.quorum.founding", &options.founding},
      {"quorate.peer.tcp.enable", &options.peer_tcp},
      {"quorate.leader.priority", &options.leader_priority},
      {"quorate.quorum.silence.min.ms", &options.timeouts.silence_min},
      {"quorate.quorum.disk.stall.ms", &options.timeouts.disk_stall},
      {"quorate.quorum.scrub.interval.ms", &options.quorum_scrub_interval},
      {"quorate.quorum.apply.stall.ms", &options.timeouts.apply_stall},
      {"quorate.version.max", &options.quorate_version_max},
      {"metadata.log.dir", &options.metadata_log_dir},
      {"metadata.log.segment.bytes", &options.metadata_segment_bytes},
      {"metadata.log.max.snapshot.interval.ms", &options.snapshots.interval},
      {"quorate.snapshot.send.bytes.per.second", &options.snapshots.send_bytes_per_second},
      {"quorate.start.backoff.max.ms", &options.start_backoff_max},
      {"metadata.max.idle.interval.ms", &options.metadata_idle_interval},
      {"broker.heartbeat.interval.ms", &options.broker_heartbeat_interval},
      {"broker.session.timeout.ms", &options.broker_session_timeout},
      {"initial.broker.registration.timeout.ms", &options.initial_registration_timeout},
      {"controlled.shutdown.enable", &options.controlled_shutdown},
      {"num.partitions", &options.num_partitions},
      {"default.replication.factor", &options.default_replication_factor},
      {"delete.topic.enable", &options.delete_topics},
      {"unclean.leader.election.enable", &options.unclean_leader_election},
  };
  AddBrokerFields(options.broker, &fields);
  return fields;
}

absl::Status SetField(const Field& field, absl::string_view text) {
  const Key& key = *FindKey(Resource::kBroker, field.key);
  if (absl::Status bad = CheckValue(key, text); !bad.ok()) return bad;
  text = absl::StripAsciiWhitespace(text);
  std::visit(Overloaded{[&](std::string* value) { *value = std::string(text); },
                        [&](Founding* value) { *value = text == "all" ? Founding::kAll : Founding::kMajority; },
                        [&](DataFlush* value) { *value = text == "none" ? DataFlush::kNone : DataFlush::kJournal; },
                        [&](absl::Duration* value) {
                          const int64_t number = ParseNumber(key, text).value_or(0);
                          *value = number < 0 ? absl::InfiniteDuration() : number * field.unit;
                        },
                        [&](auto* value) {
                          using Number = std::remove_pointer_t<decltype(value)>;
                          *value = static_cast<Number>(ParseNumber(key, text).value_or(0));
                        }},
             field.value);
  return absl::OkStatus();
}

std::string TextOf(const Field& field) {
  if (const auto* text = std::get_if<std::string*>(&field.value)) return **text;
  if (const auto* flag = std::get_if<bool*>(&field.value)) return **flag ? "true" : "false";
  if (const auto* flush = std::get_if<DataFlush*>(&field.value))
    return **flush == DataFlush::kNone ? "none" : "journal";
  if (const auto* founding = std::get_if<Founding*>(&field.value))
    return **founding == Founding::kAll ? "all" : "majority";
  return absl::StrCat(NumberOf(field));
}

Values FileValues(const NodeOptions& options) {
  Values values = options.properties;
  NodeOptions copy = options;
  for (const Field& field : FieldsOf(copy)) {
    const std::string text = TextOf(field);
    const bool is_default = text == FindKey(Resource::kBroker, field.key)->value.value_or("");
    if (!is_default || values.count(field.key) > 0) values[std::string(field.key)] = text;
  }
  values["node.id"] = absl::StrCat(options.id.value());
  return values;
}

int64_t BrokerNumber(const Values& values, absl::string_view key) {
  const Key& known = *FindKey(Resource::kBroker, key);
  const auto set = values.find(key);
  return ParseNumber(known, set != values.end() ? absl::string_view(set->second) : *known.value).value_or(0);
}

}  // namespace quorate::config
