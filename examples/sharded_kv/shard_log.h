// One partition's log: a file with a line for each record, and a copy in memory. A real store would compact it.
// A failed write or sync ends the process, because nothing that follows could be called durable.
#ifndef QUORATE_EXAMPLES_SHARDED_KV_SHARD_LOG_H_
#define QUORATE_EXAMPLES_SHARDED_KV_SHARD_LOG_H_

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "quorate/data_plane.h"

namespace kv {

struct Record {
  int32_t epoch = 0;  // the token of the leader that wrote it
  std::string key;    // empty for a read
  std::string value;

  [[nodiscard]] std::string ToLine() const;
  // Takes a line without its end. Returns nullopt unless the checksum fits.
  static std::optional<Record> FromLine(absl::string_view line);
};

class ShardLog {
 public:
  // Creates the file if it is missing, and drops all from the first torn record on. The rest is then durable.
  explicit ShardLog(const std::filesystem::path& path);
  ShardLog(const ShardLog&) = delete;
  ShardLog& operator=(const ShardLog&) = delete;
  ~ShardLog();

  void Append(Record record);
  void Truncate(size_t records);
  void Sync() const;

  [[nodiscard]] const std::vector<Record>& records() const { return records_; }
  [[nodiscard]] quorate::LogPosition end() const;
  [[nodiscard]] quorate::EpochEnds Outline() const;

 private:
  int file_;
  std::vector<Record> records_;
};

}  // namespace kv

#endif  // QUORATE_EXAMPLES_SHARDED_KV_SHARD_LOG_H_
