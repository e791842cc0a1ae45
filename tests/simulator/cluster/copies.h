// Tracks which records one machine's data directories hold, and which of those copies damage has hit. Every record's
// value contains a marker such as "<record 0000042>", and all written bytes are scanned for such markers. The safety
// checker (Ledger) thus knows where a record is, without trusting the nodes.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_COPIES_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_COPIES_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"

namespace quorate::cluster_simulator {

inline constexpr char kDataPath[] = "/data";
inline constexpr std::array<const char*, 3> kDataPaths = {kDataPath, "/data2", "/data3"};
// Returns the index in kDataPaths of the directory that contains `path`.
std::optional<size_t> DataDirectoryOf(absl::string_view path);

using RecordId = uint32_t;
std::string MarkerOf(RecordId id);
std::vector<RecordId> MarkersIn(absl::string_view bytes);

// A flipped bit or a removed file that hasn't been repaired yet.
struct FileDamage {
  enum class Reach : uint8_t {
    kBatch,     // one batch of a segment: only `records` are hit
    kListed,    // a closed segment or an index: only `records` are hit
    kUnlisted,  // the newest segment, which still grows: `records` are those in the other segments
    kAll,       // all records of the partition, or of the data directory if `partition` is empty
  };
  std::string path;
  std::string partition;  // empty for a file that the partitions share
  Reach reach = Reach::kAll;
  std::set<RecordId> records = {};
  std::optional<size_t> flipped_at = {};  // the byte's position; nullopt for a removed file
  char flipped_to = 0;

  [[nodiscard]] bool Concerns(const std::string& name) const { return partition.empty() || partition == name; }
  [[nodiscard]] bool Hits(RecordId id, const std::string& name) const;
};

class Copies {
 public:
  // `path` lies in a data directory.
  void OnWrite(const std::string& path, const std::vector<RecordId>& ids);
  void OnJournalSync(const std::string& path);
  void OnPowerLoss();
  void Remember(RecordId id, size_t directory) { directories_[directory].records.insert(id); }
  void Forget(RecordId id);
  // Forgets the records of one directory, or of all.
  void ForgetRecords(std::optional<size_t> directory = std::nullopt);
  void OnReplaced(size_t directory);
  // The partition's log, with those of `records` that were intact here, is in `directory` alone from now on.
  void OnMoved(const std::string& partition, const std::vector<RecordId>& records, size_t directory);

  [[nodiscard]] std::vector<RecordId> records() const;
  [[nodiscard]] bool HoldsIntact(RecordId id, const std::string& partition) const;
  [[nodiscard]] bool IsHit(RecordId id, const std::string& partition) const;

  void Add(FileDamage damage);
  std::vector<FileDamage>& damage() { return damage_; }
  [[nodiscard]] bool has_damage() const { return !damage_.empty(); }
  // An empty `partition` asks for damage in a shared file.
  [[nodiscard]] bool IsDamaged(const std::string& partition) const;
  // Whether the partition's own files have had damage, repaired or not.
  [[nodiscard]] bool WasDamaged(const std::string& partition) const;

 private:
  struct Directory {
    std::set<RecordId> records;
    std::vector<RecordId> unsynced;
    std::set<std::string> once_damaged;
  };

  std::array<Directory, kDataPaths.size()> directories_;
  std::vector<FileDamage> damage_;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_COPIES_H_
