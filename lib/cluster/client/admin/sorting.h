// File: cluster/client/admin/sorting.h
//
// Sorts the results of admin calls. Each use of std::sort would compile the whole algorithm again, with the moves of a
// large struct inlined all over it. Here the algorithm is compiled once, for indexes.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_CLUSTER_CLIENT_ADMIN_SORTING_H_
#define QUORATE_CLUSTER_CLIENT_ADMIN_SORTING_H_

#include <cstddef>
#include <functional>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"

namespace quorate::client {

// Returns the indexes below `count`, in the order of `less`. Equal items keep their order.
std::vector<size_t> SortedIndexes(size_t count, absl::FunctionRef<bool(size_t, size_t)> less);

template <typename T, typename Less = std::less<>>
void StableSort(std::vector<T>* items, Less less = {}) {
  T* const unsorted = items->data();
  std::vector<T> sorted(items->size());
  T* next = sorted.data();
  for (const size_t i :
       SortedIndexes(sorted.size(), [&](size_t a, size_t b) { return less(unsorted[a], unsorted[b]); })) {
    *next++ = std::move(unsorted[i]);
  }
  items->swap(sorted);
}

template <typename T, typename Key>
void StableSortBy(std::vector<T>* items, Key T::*key) {
  StableSort(items, [key](const T& a, const T& b) { return a.*key < b.*key; });
}

}  // namespace quorate::client

#endif  // QUORATE_CLUSTER_CLIENT_ADMIN_SORTING_H_
