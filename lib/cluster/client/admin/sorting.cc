#include "cluster/client/admin/sorting.h"

#include <algorithm>
#include <numeric>

namespace quorate::client {

std::vector<size_t> SortedIndexes(size_t count, absl::FunctionRef<bool(size_t, size_t)> less) {
  std::vector<size_t> indexes(count);
  std::iota(indexes.begin(), indexes.end(), 0);
  std::stable_sort(indexes.begin(), indexes.end(), less);
  return indexes;
}

}  // namespace quorate::client
