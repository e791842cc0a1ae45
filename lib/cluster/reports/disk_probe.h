// File: cluster/reports/disk_probe.h
//
// Reads the size and the state of one directory's disk.
//
// ProbeDisk blocks. Any thread may call it.
#ifndef QUORATE_CLUSTER_REPORTS_DISK_PROBE_H_
#define QUORATE_CLUSTER_REPORTS_DISK_PROBE_H_

#include <string>

#include "cluster/health/cluster_facts.h"
#include "quorate/file_system.h"

namespace quorate::node {

// A directory without a journal has the metadata log.
http::DiskFacts ProbeDisk(NodeId self, FileSystem* files, const std::string& path, bool has_journal);

}  // namespace quorate::node

#endif  // QUORATE_CLUSTER_REPORTS_DISK_PROBE_H_
