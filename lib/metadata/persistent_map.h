// File: metadata/persistent_map.h
//
// The public map of quorate/persistent_map.h, with the calls that PersistentVector and SlotSet have too.
//
// Why a B+ tree and not a hash trie: the digest, listings and snapshots need a fixed order, and 32
// entries side by side cost fewer bytes than 32 nodes.
//
// Thread contract: a value, as PersistentVector.
#ifndef QUORATE_METADATA_PERSISTENT_MAP_H_
#define QUORATE_METADATA_PERSISTENT_MAP_H_

#include <functional>
#include <utility>

#include "quorate/persistent_map.h"

namespace quorate::metadata {

template <typename K, typename V, typename Less = std::less<>>
class PersistentMap : public quorate::PersistentMap<K, V, Less, quorate::internal::InlineSlot> {
 public:
  // Null when absent. The pointer lives until this copy is written or destroyed.
  template <typename Q>
  [[nodiscard]] const V* Find(const Q& key) const {
    const auto found = this->find(key);
    return found == this->end() ? nullptr : &found->second;
  }
  template <typename Q>
  [[nodiscard]] bool Contains(const Q& key) const {
    return this->contains(key);
  }

  // The value of `key`, for writing, made if it wasn't there. Lives until the next call of any kind.
  V& Mutable(const K& key) { return (*this)[key]; }
  void Set(const K& key, V value) { this->insert_or_assign(key, std::move(value)); }

  // True if it was there.
  template <typename Q>
  bool Erase(const Q& key) {
    return this->erase(key) > 0;
  }

  // visit(const K&, const V&) -> bool, in key order, until it returns false.
  template <typename F>
  void ForEach(F&& visit) const {
    for (auto it = this->begin(); it != this->end() && visit(it->first, it->second);) ++it;
  }
  // The same for keys >= first.
  template <typename Q, typename F>
  void ForEachFrom(const Q& first, F&& visit) const {
    for (auto it = this->lower_bound(first); it != this->end() && visit(it->first, it->second);) ++it;
  }
};

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_PERSISTENT_MAP_H_
