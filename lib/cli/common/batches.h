// File: cli/common/batches.h
//
// Splits a long list of changes into several requests, because the controller limits the size of one request
// (limits::kRecordsPerOperationMax).
#ifndef QUORATE_CLI_COMMON_BATCHES_H_
#define QUORATE_CLI_COMMON_BATCHES_H_

#include <algorithm>
#include <cstddef>
#include <vector>

namespace quorate::cli {

// Returns `items` in order, in batches that each fit one request. No batch is empty.
template <typename Item>
std::vector<std::vector<Item>> InBatches(const std::vector<Item>& items) {
  // A batch stays far below the limit, because one item may need several metadata records.
  constexpr ptrdiff_t kItemsPerRequest = 1000;
  std::vector<std::vector<Item>> batches;
  for (auto begin = items.begin(), end = begin; begin != items.end(); begin = end) {
    end += std::min(kItemsPerRequest, items.end() - begin);
    batches.emplace_back(begin, end);
  }
  return batches;
}

}  // namespace quorate::cli

#endif  // QUORATE_CLI_COMMON_BATCHES_H_
