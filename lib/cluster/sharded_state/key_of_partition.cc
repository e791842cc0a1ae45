#include <string>

#include "absl/strings/str_cat.h"
#include "quorate/record.h"
#include "quorate/sharded_state.h"

namespace quorate {

std::string KeyOfPartition(int32_t partition, int32_t partitions) {
  if (partition < 0 || partition >= partitions) return "";
  for (uint64_t attempt = 0;; ++attempt) {
    std::string key = absl::StrCat("partition-", partition, "-", attempt);
    if (PartitionOfKey(key, partitions) == partition) return key;
  }
}

}  // namespace quorate
