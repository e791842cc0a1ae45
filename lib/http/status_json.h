// File: http/status_json.h
//
// The data of the status page. Its size is bounded, however large the cluster is: topics and partitions with problems
// come first, and a filter reaches the others.
//
// Pure functions; any thread.
#ifndef QUORATE_HTTP_STATUS_JSON_H_
#define QUORATE_HTTP_STATUS_JSON_H_

#include <string>

#include "absl/strings/string_view.h"
#include "http/snapshot.h"

namespace quorate::http {

// `filter` selects topics and groups by a part of their names. `opened` names a topic whose partitions are listed.
std::string StatusJson(const Snapshot& snapshot, absl::string_view filter, absl::string_view opened);

}  // namespace quorate::http

#endif  // QUORATE_HTTP_STATUS_JSON_H_
