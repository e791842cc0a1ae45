#include "cli/admin/move_meter.h"

#include <algorithm>
#include <cmath>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/time.h"

namespace quorate::cli {
namespace {

constexpr absl::Duration kRateWindow = absl::Seconds(20);

std::string BytesWithUnit(double bytes) {
  if (bytes < 1024) return absl::StrFormat("%.0f B", bytes);
  for (const char* unit : {"KiB", "MiB", "GiB"}) {
    bytes /= 1024;
    if (bytes < 1024) return absl::StrFormat("%.1f %s", bytes, unit);
  }
  return absl::StrFormat("%.1f TiB", bytes / 1024);
}

}  // namespace

MoveMeter::MoveMeter(const ReplicaAssignments& present, const ReplicaAssignments& targets) {
  for (const auto& [name, target] : targets) {
    for (const NodeId broker : target) {
      if (std::ranges::count(present.at(name), broker) == 0) moves_[name].copies[broker] = 0;
    }
  }
}

void MoveMeter::Update(Instant now, const std::vector<ReassignmentDescription>& ongoing,
                       const std::vector<BrokerLogDirs>& brokers) {
  std::map<PartitionName, std::map<NodeId, int64_t>> sizes;
  for (const BrokerLogDirs& broker : brokers) {
    for (const LogDirDescription& directory : broker.directories) {
      for (const ReplicaOnDisk& replica : directory.replicas) {
        const PartitionName name{replica.topic, replica.partition};
        if (moves_.contains(name) && !replica.is_future) sizes[name][broker.broker] = replica.bytes;
      }
    }
  }
  std::set<PartitionName> unfinished;
  for (const ReassignmentDescription& one : ongoing) unfinished.insert(one.partition);
  Sample sample{now};
  is_complete_ = true;
  for (auto& [name, move] : moves_) {
    const std::map<NodeId, int64_t>& reported = sizes[name];
    if (!reported.empty()) {
      int64_t largest = 0;
      size_t copies = 0;
      for (const auto& [broker, bytes] : reported) {
        largest = std::max(largest, bytes);
        if (!move.copies.contains(broker)) continue;
        move.copies[broker] = bytes;
        ++copies;
      }
      const bool has_source = copies < reported.size();
      move.bytes = has_source ? largest : std::max(move.bytes, largest);
      if (unfinished.contains(name) && (!has_source || copies < move.copies.size())) is_complete_ = false;
    } else if (unfinished.contains(name)) {
      is_complete_ = false;
    }
    for (const auto& [broker, bytes] : move.copies) {
      const int64_t copied = unfinished.contains(name) ? std::min(bytes, move.bytes) : move.bytes;
      sample.copied += copied;
      sample.left += move.bytes - copied;
    }
  }
  samples_.push_back(sample);
  while (samples_.size() > 2 && now - samples_.front().time > kRateWindow) samples_.pop_front();
}

std::string MoveMeter::Describe() const {
  if (samples_.empty() || samples_.back().copied + samples_.back().left == 0) return "";
  const Sample& first = samples_.front();
  const Sample& last = samples_.back();
  std::string text =
      absl::StrCat(BytesWithUnit(static_cast<double>(last.copied)), " of ", is_complete_ ? "" : "at least ",
                   BytesWithUnit(static_cast<double>(last.copied + last.left)), " copied");
  const double seconds = absl::ToDoubleSeconds(last.time - first.time);
  if (seconds <= 0) return text;
  absl::StrAppend(&text, ", ",
                  BytesWithUnit(static_cast<double>(std::max<int64_t>(last.copied - first.copied, 0)) / seconds), "/s");
  // Producers add to what is left, so the estimate goes by how fast the remainder shrinks.
  if (!is_complete_ || last.left == 0 || last.left >= first.left) return text;
  const double left = seconds * static_cast<double>(last.left) / static_cast<double>(first.left - last.left);
  return absl::StrCat(text, ", ", absl::FormatDuration(absl::Seconds(std::ceil(left))), " left");
}

}  // namespace quorate::cli
