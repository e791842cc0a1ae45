// File: quorate/broker_options.h
//
// A broker's settings for records, replicas and clients. An application sets them in NodeOptions::broker. The comment
// on each field gives its key in server.properties (docs/manual/configuration.md). The defaults are Kafka's unless the
// manual says otherwise. These types only hold data, and do no locking.
#ifndef QUORATE_BROKER_OPTIONS_H_
#define QUORATE_BROKER_OPTIONS_H_

#include <cstdint>

#include "absl/time/time.h"
#include "quorate/language.h"

namespace quorate {

// Chooses the point at which a broker considers a record stored.
enum class DataFlush : uint8_t {
  kJournal,  // once the record is flushed to disk, in the journal (the broker's write-ahead log)
  kNone,     // once the record is written, without waiting for a flush, as in Kafka
};

struct BrokerOptions {
  // ---- Clients ------------------------------------------------------------------------------------
  int32_t network_threads = 2;                              // num.network.threads
  int32_t request_bytes_max = 100 << 20;                    // socket.request.max.bytes
  absl::Duration connection_idle_max = absl::Minutes(10);   // connections.max.idle.ms; infinite means no limit
  bool auto_create_topics = true;                           // auto.create.topics.enable
  int32_t fetch_bytes_max = 55 << 20;                       // fetch.max.bytes: per response to a consumer
  int32_t fetch_sessions_max = 1000;                        // max.incremental.fetch.session.cache.slots
  absl::Duration producer_id_expiration = absl::Hours(24);  // producer.id.expiration.ms

  // ---- Data ---------------------------------------------------------------------------------------
  // `journal_bytes` limits the size of each data directory's journal (its write-ahead log). `tail_bytes` is the memory
  // for caching the newest batches. The broker refuses records when a disk has less than `reserve_bytes` free.
  DataFlush flush = DataFlush::kJournal;                         // quorate.data.flush
  uint64_t journal_bytes = 1u << 30;                             // quorate.data.journal.bytes
  uint64_t tail_bytes = 64u << 20;                               // quorate.data.tail.bytes
  uint64_t reserve_bytes = 256u << 20;                           // quorate.data.reserve.bytes
  absl::Duration retention_check_interval = absl::Minutes(5);    // log.retention.check.interval.ms
  absl::Duration compaction_check_interval = absl::Seconds(15);  // log.cleaner.backoff.ms

  // ---- Replicas -----------------------------------------------------------------------------------
  absl::Duration replica_lag_time_max = absl::Seconds(30);          // replica.lag.time.max.ms
  int32_t replica_fetch_bytes_max = 1 << 20;                        // replica.fetch.max.bytes: per partition
  int32_t replica_fetch_response_bytes_max = 10 << 20;              // replica.fetch.response.max.bytes
  int32_t replica_fetch_bytes_min = 1;                              // replica.fetch.min.bytes
  absl::Duration replica_fetch_wait_max = absl::Milliseconds(500);  // replica.fetch.wait.max.ms
  absl::Duration replica_fetch_backoff = absl::Seconds(1);          // replica.fetch.backoff.ms

  // ---- Groups -------------------------------------------------------------------------------------
  int32_t offsets_topic_partitions = 50;                                // offsets.topic.num.partitions
  int16_t offsets_topic_replication_factor = 3;                         // offsets.topic.replication.factor
  int32_t offsets_topic_segment_bytes = 100 << 20;                      // offsets.topic.segment.bytes
  absl::Duration offsets_retention = absl::Hours(24 * 7);               // offsets.retention.minutes
  absl::Duration offsets_retention_check_interval = absl::Minutes(10);  // offsets.retention.check.interval.ms
  int32_t offset_metadata_bytes_max = 4096;                             // offset.metadata.max.bytes
  absl::Duration offsets_commit_timeout = absl::Seconds(5);             // offsets.commit.timeout.ms
  absl::Duration group_session_timeout_min = absl::Seconds(6);          // group.min.session.timeout.ms
  absl::Duration group_session_timeout_max = absl::Minutes(30);         // group.max.session.timeout.ms
  absl::Duration group_initial_rebalance_delay = absl::Seconds(3);      // group.initial.rebalance.delay.ms
  int32_t group_size_max = INT32_MAX;                                   // group.max.size

  // ---- Transactions -------------------------------------------------------------------------------
  absl::Duration transaction_timeout_max = absl::Minutes(15);        // transaction.max.timeout.ms
  int32_t transaction_log_partitions = 50;                           // transaction.state.log.num.partitions
  int16_t transaction_log_replication_factor = 3;                    // transaction.state.log.replication.factor
  int32_t transaction_log_min_isr = 2;                               // transaction.state.log.min.isr
  int32_t transaction_log_segment_bytes = 100 << 20;                 // transaction.state.log.segment.bytes
  absl::Duration transactional_id_expiration = absl::Hours(24 * 7);  // transactional.id.expiration.ms
  // transaction.abort.timed.out.transaction.cleanup.interval.ms. This field has no effect, because each transaction is
  // aborted as soon as its timeout has passed.
  absl::Duration transaction_timeout_check_interval = absl::Seconds(10);

  // ---- Scrubbing ----------------------------------------------------------------------------------
  // Scrubbing reads the stored segments in the background to detect corruption.
  uint64_t scrub_bytes_per_second = 8u << 20;  // quorate.data.scrub.bytes.per.second; 0 disables scrubbing
};

}  // namespace quorate

#endif  // QUORATE_BROKER_OPTIONS_H_
