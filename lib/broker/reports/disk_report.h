// Describes the directories of a broker with records, for monitoring and for DescribeLogDirs.
//
// The methods do blocking I/O, and may be called from any thread.
#ifndef QUORATE_BROKER_REPORTS_DISK_REPORT_H_
#define QUORATE_BROKER_REPORTS_DISK_REPORT_H_

#include <string>
#include <utility>
#include <vector>

#include "broker/journal/journal.h"
#include "cluster/health/cluster_facts.h"
#include "cluster/reports/room_reporter.h"
#include "cluster/server/handlers/backend.h"
#include "quorate/file_system.h"
#include "quorate/metadata.h"
#include "quorate/node_options.h"

namespace quorate::node {

class DiskReport {
 public:
  // The pointers must outlive the report.
  DiskReport(const NodeOptions* options, FileSystem* files, journal::Journal* journal,
             std::vector<std::string> log_dirs)
      : options_(options), files_(files), journal_(journal), log_dirs_(std::move(log_dirs)) {}

  // Describes each directory in log.dirs. Also describes the metadata directory, unless log.dirs includes it.
  [[nodiscard]] std::vector<http::DiskFacts> DescribeDisks() const;
  // Lists the replicas in each directory.
  [[nodiscard]] std::vector<kafka::LogDir> DescribeLogDirs(const MetadataImage& image) const;
  [[nodiscard]] DiskUse MeasureUse() const;

 private:
  [[nodiscard]] http::DiskFacts DescribeDisk(const std::string& path) const;

  const NodeOptions* options_;
  FileSystem* files_;
  journal::Journal* journal_;
  std::vector<std::string> log_dirs_;
};

}  // namespace quorate::node

#endif  // QUORATE_BROKER_REPORTS_DISK_REPORT_H_
