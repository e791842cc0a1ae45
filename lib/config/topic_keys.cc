// The topic keys, one row each (key_rows.h). The table has every topic key that Kafka 4.4 has.
#include <algorithm>
#include <cstdint>
#include <iterator>
#include <string>
#include <vector>

#include "config/key_rows.h"

namespace quorate::config {
namespace {

// cleanup.policy sets two fields.
constexpr Accessor<TopicSettings> kCleanupPolicy = {
    [](const Key& key, absl::string_view text, TopicSettings* settings) {
      std::vector<std::string> policies;
      StoreValue(key, text, &policies);
      settings->cleanup_delete = std::ranges::count(policies, "delete") > 0;
      settings->cleanup_compact = std::ranges::count(policies, "compact") > 0;
    },
    [](const Key& key, const TopicSettings& settings) {
      std::vector<std::string> policies;
      if (settings.cleanup_compact) policies.emplace_back("compact");
      if (settings.cleanup_delete) policies.emplace_back("delete");
      return FormatValue(key, policies);
    }};

// The codecs' ids differ from their positions among the allowed values of compression.type. This list has that order.
constexpr CompressionType kCodecs[] = {CompressionType::kUncompressed, CompressionType::kZstd,
                                       CompressionType::kLz4,          CompressionType::kSnappy,
                                       CompressionType::kGzip,         CompressionType::kProducer};
constexpr Accessor<TopicSettings> kCompression = {
    [](const Key& key, absl::string_view text, TopicSettings* settings) {
      size_t position = 0;
      StoreValue(key, text, &position);
      if (position < std::size(kCodecs)) settings->compression = kCodecs[position];
    },
    [](const Key& key, const TopicSettings& settings) {
      return FormatValue(key, std::ranges::find(kCodecs, settings.compression) - std::begin(kCodecs));
    }};

constexpr absl::string_view kNoTiers = "there is no tiered storage";

constexpr TopicRow kTopicRows[] = {
    {List("cleanup.policy", &kCleanupPolicy, "compact, delete",
          "Whether old records are deleted by age and size, or compacted to each key's newest record."),
     "log.cleanup.policy"},
    {Long("retention.ms", kField<&TopicSettings::retention_ms>, AtLeast(-1),
          "Records are deleted this long after both their timestamp and their append; -1: no limit.")
         .Note("The broker key must not be 0."),
     "log.retention.ms",
     {{"log.retention.minutes", kMinute}, {"log.retention.hours", kHour}}},
    {Long("retention.bytes", kField<&TopicSettings::retention_bytes>, kAny,
          "A partition larger than this loses its oldest records; -1: no limit."),
     "log.retention.bytes"},
    {Int("segment.bytes", kField<&TopicSettings::segment_bytes>, AtLeast(1 << 20),
         "The size of a segment; retention deletes whole segments."),
     "log.segment.bytes"},
    {Long("segment.ms", kField<&TopicSettings::segment_ms>, AtLeast(1),
          "A new segment begins after this time, even if the last one isn't full.")
         .Note("The next record starts it."),
     "log.roll.ms",
     {{"log.roll.hours", kHour}}},
    {Long("segment.jitter.ms", kField<&TopicSettings::segment_jitter_ms>, AtLeast(0),
          "The largest random time subtracted from segment.ms, so that partitions roll at different times."),
     "log.roll.jitter.ms",
     {{"log.roll.jitter.hours", kHour}}},
    {Int("index.interval.bytes", kField<&TopicSettings::index_interval_bytes>, AtLeast(0),
         "The bytes between two entries of a segment's index."),
     "log.index.interval.bytes"},
    {Replicas("leader.replication.throttled.replicas", kField<&TopicSettings::leader_throttled_replicas>,
              "Replicas that throttle their out-of-sync followers: partition:broker,… or *."),
     ""},
    {Replicas("follower.replication.throttled.replicas", kField<&TopicSettings::follower_throttled_replicas>,
              "Replicas whose fetching is throttled while they are out of sync: partition:broker,… or *."),
     ""},
    {Int("min.insync.replicas", kField<&TopicSettings::min_insync_replicas>, AtLeast(1),
         "With acks=all: records are accepted only while this many replicas are in sync.")
         .Note("It is capped at the replica count; see [below](#dynamic-configuration).")
         .DefaultShownAs("`2` with three replicas or more, else `1`"),
     "min.insync.replicas"},
    {Boolean("unclean.leader.election.enable", kField<&NodeOptions::unclean_leader_election>,
             "Whether an out-of-sync replica may lead if no in-sync replica can. This can lose records.")
         .Note("Per-broker values are ignored."),
     "unclean.leader.election.enable"},
    {Text(kDataPlaneKey, kField<&TopicSettings::data_plane>, "kafka, ownership, replicated, raft",
          "Whether the brokers or an application's data plane serve the topic. It is fixed at the topic's creation.")
         .Note("See [your own partitions](dividing-work.md)."),
     ""},
    {Long(kLeaseKey, kField<&TopicSettings::lease_ms>, Bounds{100, 600'000, 0},
          "The lease of an application's partitions; 0 means none. It can be raised, but not lowered."),
     ""},
    {Text(kRaftRestoreKey, kField<&TopicSettings::raft_restore>, kAnything,
          "The backup for which a Raft topic's partitions wait before they begin. It is fixed at the topic's creation.")
         .Note("`quorate partitions restore` sets it."),
     ""},
    {Int("max.message.bytes", kField<&TopicSettings::max_message_bytes>, AtLeast(0),
         "The largest batch, as it is sent."),
     "message.max.bytes"},
    {Int("max.decompressed.message.bytes", kField<&TopicSettings::max_decompressed_message_bytes>,
         Bounds{1, 2147483639}, "The largest size of a batch after decompression."),
     "max.decompressed.message.bytes"},
    {Text("compression.type", &kCompression, "uncompressed, zstd, lz4, snappy, gzip, producer",
          "The codec of stored batches; the value producer keeps the producer's codec."),
     "compression.type"},
    {Int("compression.gzip.level", kField<&TopicSettings::compression_gzip_level>, Bounds{1, 9, -1},
         "The gzip level when the broker compresses; -1 selects gzip's default."),
     "compression.gzip.level"},
    {Int("compression.lz4.level", kField<&TopicSettings::compression_lz4_level>, Bounds{1, 17},
         "The lz4 level when the broker compresses.")
         .Note("9 is fast, and other levels use LZ4 HC."),
     "compression.lz4.level"},
    {Int("compression.zstd.level", kField<&TopicSettings::compression_zstd_level>, Bounds{-131072, 22},
         "The zstd level when the broker compresses."),
     "compression.zstd.level"},
    {Text("message.timestamp.type", kField<&TopicSettings::log_append_time>, "CreateTime, LogAppendTime",
          "Whether the producer or the broker sets a record's timestamp."),
     "log.message.timestamp.type"},
    {Long("message.timestamp.after.max.ms", kField<&TopicSettings::message_timestamp_after_max_ms>, AtLeast(0),
          "How far in the future a producer's timestamp may be."),
     "log.message.timestamp.after.max.ms"},
    {Long("message.timestamp.before.max.ms", kField<&TopicSettings::message_timestamp_before_max_ms>, AtLeast(0),
          "How far in the past a producer's timestamp may be."),
     "log.message.timestamp.before.max.ms"},
    {Long("delete.retention.ms", kField<&TopicSettings::delete_retention_ms>, AtLeast(0),
          "How long a compacted topic keeps tombstones."),
     "log.cleaner.delete.retention.ms"},
    {Double("min.cleanable.dirty.ratio", kField<&TopicSettings::min_cleanable_dirty_ratio>, Bounds{0, 1},
            "The fraction of a partition that must be uncompacted before compaction runs again."),
     "log.cleaner.min.cleanable.ratio"},
    {Long("min.compaction.lag.ms", kField<&TopicSettings::min_compaction_lag_ms>, AtLeast(0),
          "The minimum age at which compaction may drop a record."),
     "log.cleaner.min.compaction.lag.ms"},
    {Long("max.compaction.lag.ms", kField<&TopicSettings::max_compaction_lag_ms>, AtLeast(1),
          "The longest time before a record becomes eligible for compaction.")
         .Note("Only closed segments are compacted, unless [the disk is full](recover.md#a-full-disk)."),
     "log.cleaner.max.compaction.lag.ms"},

    // ---- Keys without effect ----
    {Idle(Boolean("errors.deadletterqueue.group.enable", "false",
                  "Whether share groups may write undeliverable records to this topic."),
          "share groups have no dead-letter queue"),
     ""},
    {Idle(Long("file.delete.delay.ms", kField<&TopicSettings::file_delete_delay_ms>, AtLeast(0),
               "How long a file stays after its records are deleted."),
          "a file is deleted once its last reader is done"),
     "log.segment.delete.delay.ms"},
    {Idle(Long("flush.messages", kField<&TopicSettings::flush_messages>, AtLeast(1),
               "After how many records Kafka syncs a partition's file."),
          kNoFlush),
     "log.flush.interval.messages"},
    {Idle(Long("flush.ms", kField<&TopicSettings::flush_ms>, AtLeast(0),
               "After how long Kafka syncs a partition's file."),
          kNoFlush),
     "log.flush.interval.ms",
     {{"log.flush.scheduler.interval.ms", 1}}},
    {Idle(Long("local.retention.bytes", "-2", AtLeast(-2),
               "With tiered storage: how many bytes stay on the broker; -2: use retention.bytes."),
          kNoTiers),
     "log.local.retention.bytes"},
    {Idle(Long("local.retention.ms", "-2", AtLeast(-2),
               "With tiered storage: how long records stay on the broker; -2: use retention.ms."),
          kNoTiers),
     "log.local.retention.ms"},
    {Idle(
         Boolean("preallocate", kField<&TopicSettings::preallocate>, "Whether a new file gets its whole size at once."),
         "quorate preallocates only the segments that it writes with direct I/O")
         .Note("See [direct I/O](../internals/data-path.md#direct-io)."),
     "log.preallocate"},
    {Idle(
         Long("remote.copy.lag.bytes", "-1", AtLeast(-1), "With tiered storage: how many bytes may wait to be copied."),
         kNoTiers),
     "log.remote.copy.lag.bytes"},
    {Idle(Long("remote.copy.lag.ms", "0", AtLeast(-1), "With tiered storage: how long records may wait to be copied."),
          kNoTiers),
     "log.remote.copy.lag.ms"},
    {Idle(Boolean("remote.log.copy.disable", "false", "With tiered storage: nothing more is copied."), kNoTiers), ""},
    {Idle(Boolean("remote.log.delete.on.disable", "false",
                  "Whether the remote copies are deleted when tiered storage is switched off."),
          kNoTiers),
     ""},
    {Idle(Boolean("remote.storage.enable", "false", "Tiered storage; true is refused."), kNoTiers)
         .Note("`remote.storage.enable=true` is refused."),
     ""},
    {Idle(Int("segment.index.bytes", kField<&TopicSettings::segment_index_bytes>, AtLeast(4),
              "The size of a segment's index."),
          "indexes take the space that they need"),
     "log.index.size.max.bytes"},
};

}  // namespace

absl::Span<const TopicRow> TopicRows() { return kTopicRows; }

}  // namespace quorate::config
