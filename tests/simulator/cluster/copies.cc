#include "simulator/cluster/copies.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_format.h"
#include "broker/journal/file_names.h"

namespace quorate::cluster_simulator {

namespace {
constexpr absl::string_view kMarkerPrefix = "<record ";
constexpr size_t kMarkerDigits = 7;
}  // namespace

std::optional<size_t> DataDirectoryOf(absl::string_view path) {
  const absl::string_view root = path.substr(0, path.find('/', 1));
  for (size_t index = 0; index < kDataPaths.size(); ++index) {
    if (root == kDataPaths[index]) return index;
  }
  return std::nullopt;
}

std::string MarkerOf(RecordId id) { return absl::StrFormat("%s%07d>", kMarkerPrefix, id); }

std::vector<RecordId> MarkersIn(absl::string_view bytes) {
  std::vector<RecordId> ids;
  for (size_t at = bytes.find(kMarkerPrefix); at != absl::string_view::npos; at = bytes.find(kMarkerPrefix, at + 1)) {
    const absl::string_view digits = bytes.substr(at + kMarkerPrefix.size(), kMarkerDigits);
    RecordId id = 0;
    if (digits.size() == kMarkerDigits && absl::SimpleAtoi(digits, &id)) ids.push_back(id);
  }
  return ids;
}

bool FileDamage::Hits(RecordId id, const std::string& name) const {
  return Concerns(name) && (reach == Reach::kAll || records.contains(id) == (reach != Reach::kUnlisted));
}

void Copies::OnWrite(const std::string& path, const std::vector<RecordId>& ids) {
  Directory& directory = directories_[DataDirectoryOf(path).value()];
  for (const RecordId id : ids) {
    if (directory.records.insert(id).second) directory.unsynced.push_back(id);
  }
  if (!absl::EndsWith(path, journal::kLogSuffix)) return;
  for (FileDamage& damage : damage_) {
    const bool is_listed = (path == damage.path) == (damage.reach == FileDamage::Reach::kListed);
    if (is_listed && damage.reach != FileDamage::Reach::kBatch) damage.records.insert(ids.begin(), ids.end());
  }
}

void Copies::OnJournalSync(const std::string& path) { directories_[DataDirectoryOf(path).value()].unsynced.clear(); }

void Copies::OnPowerLoss() {
  for (Directory& directory : directories_) {
    for (const RecordId id : std::exchange(directory.unsynced, {})) directory.records.erase(id);
  }
}

void Copies::Forget(RecordId id) {
  for (Directory& directory : directories_) directory.records.erase(id);
}

void Copies::ForgetRecords(std::optional<size_t> directory) {
  for (size_t index = 0; index < directories_.size(); ++index) {
    if (directory.value_or(index) == index) directories_[index].records.clear();
  }
}

void Copies::OnReplaced(size_t directory) {
  directories_[directory] = {};
  std::erase_if(damage_, [&](const FileDamage& damage) { return DataDirectoryOf(damage.path) == directory; });
}

void Copies::OnMoved(const std::string& partition, const std::vector<RecordId>& records, size_t directory) {
  for (const RecordId id : records) {
    const bool is_there = directories_[directory].records.contains(id) || HoldsIntact(id, partition);
    Forget(id);
    if (is_there) Remember(id, directory);
  }
}

std::vector<RecordId> Copies::records() const {
  std::vector<RecordId> ids;
  for (const Directory& each : directories_) ids.insert(ids.end(), each.records.begin(), each.records.end());
  return ids;
}

bool Copies::HoldsIntact(RecordId id, const std::string& partition) const {
  for (size_t index = 0; index < directories_.size(); ++index) {
    const auto hits = [&](const FileDamage& damage) {
      return damage.Hits(id, partition) && DataDirectoryOf(damage.path) == index;
    };
    if (directories_[index].records.contains(id) && std::ranges::none_of(damage_, hits)) return true;
  }
  return false;
}

bool Copies::IsHit(RecordId id, const std::string& partition) const {
  return std::ranges::any_of(damage_, [&](const FileDamage& damage) { return damage.Hits(id, partition); });
}

void Copies::Add(FileDamage damage) {
  directories_[DataDirectoryOf(damage.path).value()].once_damaged.insert(damage.partition);
  damage_.push_back(std::move(damage));
}

bool Copies::IsDamaged(const std::string& partition) const {
  return std::ranges::any_of(damage_, [&](const FileDamage& damage) { return damage.Concerns(partition); });
}

bool Copies::WasDamaged(const std::string& partition) const {
  return std::ranges::any_of(directories_,
                             [&](const Directory& each) { return each.once_damaged.contains(partition); });
}

}  // namespace quorate::cluster_simulator
