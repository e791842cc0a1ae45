// File: node/fetched_records.h
//
// Turns a partition's fetch response into records for consumers: batches are checked and decompressed, and markers and
// the records of aborted transactions are left out (K-T6).
//
// Pure functions and plain values, except that slices in files are read.
#ifndef QUORATE_NODE_FETCHED_RECORDS_H_
#define QUORATE_NODE_FETCHED_RECORDS_H_

#include "absl/status/statusor.h"
#include "quorate/consumer.h"
#include "wire/messages/fetch.h"

namespace quorate::node {

// The response as it came. It is cheap to keep, because the bytes are the journal's.
struct RawRecords {
  Offset from;  // the requested offset; the first batch may begin before it
  wire::FetchResponse::PartitionData data;
};

// kCorruption if the first new batch can't be read. The records before a corrupt batch are returned first.
absl::StatusOr<FetchedRecords> Unpack(const RawRecords& raw);

}  // namespace quorate::node

#endif  // QUORATE_NODE_FETCHED_RECORDS_H_
