// File: metadata/slot_set.h
//
// A persistent set of slots (small integers): the indexes "which partitions does broker 3 replicate"
// and "which partitions have no leader". A trie of three levels whose nodes keep only the children
// that exist, with bitmap words of 64 slots at the bottom. A broker that holds everything pays 1.1
// bits for each partition; one that holds a thousandth pays about 12 bytes for each that it holds.
//
// Why not sorted vectors of slots: adding one would copy all. Why not a bitmap per broker: 1,000
// brokers with 2 million bits each are 250 MB, nearly all zero.
//
// Thread contract: a value, as PersistentVector.
#ifndef QUORATE_METADATA_SLOT_SET_H_
#define QUORATE_METADATA_SLOT_SET_H_

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <type_traits>
#include <vector>

#include "base/invariant.h"
#include "metadata/ref.h"

namespace quorate::metadata {

using Slot = uint32_t;

class SlotSet {
 public:
  static constexpr Slot kSlotEnd = Slot{1} << 24;  // slots are below it: three levels of 6 bits over words of 64

  [[nodiscard]] size_t size() const { return size_; }
  [[nodiscard]] bool empty() const { return size_ == 0; }
  [[nodiscard]] bool Contains(Slot slot) const { return root_ && (WordOf(*root_, slot) & WordBit(slot)) != 0; }

  // True if it wasn't there.
  bool Insert(Slot slot) { return InsertBits(slot, WordBit(slot)) > 0; }
  // True if it was there.
  bool Erase(Slot slot) { return EraseBits(slot, WordBit(slot)) > 0; }
  // All of [first, end), 64 at a time.
  void InsertRange(Slot first, Slot end) {
    EachWord(first, end, [this](Slot slot, uint64_t bits) { InsertBits(slot, bits); });
  }
  void EraseRange(Slot first, Slot end) {
    EachWord(first, end, [this](Slot slot, uint64_t bits) { EraseBits(slot, bits); });
  }
  // The smallest; the set must not be empty.
  [[nodiscard]] Slot First() const {
    QUORATE_INVARIANT(!empty());
    Slot first = 0;
    ForEach([&first](Slot slot) {
      first = slot;
      return false;
    });
    return first;
  }
  // visit(Slot) -> bool, ascending, until it returns false.
  template <typename F>
  void ForEach(F&& visit) const {
    ForEachFrom(0, visit);
  }
  // The same for slots from `first` on. What is below costs nothing.
  template <typename F>
  void ForEachFrom(Slot first, F&& visit) const {
    if (root_) Walk(*root_, 0, first, visit);
  }

 private:
  // `children` has one element for each bit of `mask`, in order.
  template <typename Child, int kLevelShift>
  struct Level : RefCounted {
    static constexpr int kShift = kLevelShift;
    using ChildType = Child;
    uint64_t mask = 0;
    std::vector<Child> children;

    [[nodiscard]] static uint64_t Bit(Slot slot) { return uint64_t{1} << ((slot >> kShift) % 64); }
    [[nodiscard]] size_t Rank(Slot slot) const {
      // Most sets have no gaps, and counting bits is a call where the processor's instruction can't be relied on.
      const uint64_t gaps = ~mask & (Bit(slot) - 1);
      return (slot >> kShift) % 64 - (gaps == 0 ? 0 : std::popcount(gaps));
    }
  };
  using Words = Level<uint64_t, 6>;
  using Middle = Level<Ref<Words>, 12>;
  using Root = Level<Ref<Middle>, 18>;

  static uint64_t WordBit(Slot slot) { return uint64_t{1} << (slot % 64); }

  // with(slot, bits) for each word that [first, end) touches.
  template <typename F>
  static void EachWord(Slot first, Slot end, F with) {
    while (first < end) {
      const Slot next = std::min(end, (first / 64 + 1) * 64);
      const uint64_t above = next % 64 == 0 ? 0 : ~uint64_t{0} << (next % 64);
      with(first, (~uint64_t{0} << (first % 64)) & ~above);
      first = next;
    }
  }

  // How many of these, all in the word of `slot`, weren't there.
  size_t InsertBits(Slot slot, uint64_t bits) {
    const uint64_t present = root_ ? WordOf(*root_, slot) : 0;
    const auto added = static_cast<size_t>(std::popcount(bits & ~present));
    if (added == 0) return 0;
    if (!root_) root_ = MakeRef<Root>();
    Add(root_.Mutable(), slot, bits);
    size_ += added;
    return added;
  }
  // How many of these were there.
  size_t EraseBits(Slot slot, uint64_t bits) {
    const uint64_t present = root_ ? WordOf(*root_, slot) : 0;
    const auto erased = static_cast<size_t>(std::popcount(bits & present));
    if (erased == 0) return 0;
    Remove(root_.Mutable(), slot, bits);
    size_ -= erased;
    if (size_ == 0) root_ = Ref<Root>();
    return erased;
  }

  template <typename L>
  static uint64_t WordOf(const L& level, Slot slot) {
    if ((level.mask & L::Bit(slot)) == 0) return 0;
    const auto& child = level.children[level.Rank(slot)];
    if constexpr (std::is_same_v<L, Words>) {
      return child;
    } else {
      return WordOf(*child, slot);
    }
  }

  template <typename L>
  static void Add(L& level, Slot slot, uint64_t bits) {
    const size_t at = level.Rank(slot);
    if ((level.mask & L::Bit(slot)) == 0) {
      level.mask |= L::Bit(slot);
      level.children.insert(level.children.begin() + at, typename L::ChildType());
    }
    auto& child = level.children[at];
    if constexpr (std::is_same_v<L, Words>) {
      child |= bits;
    } else {
      using Next = std::remove_const_t<std::remove_reference_t<decltype(*child)>>;
      if (!child) child = MakeRef<Next>();
      Add(child.Mutable(), slot, bits);
    }
  }

  template <typename L>
  static void Remove(L& level, Slot slot, uint64_t bits) {
    const size_t at = level.Rank(slot);
    auto& child = level.children[at];
    if constexpr (std::is_same_v<L, Words>) {
      child &= ~bits;
      if (child != 0) return;
    } else {
      Remove(child.Mutable(), slot, bits);
      if (child->mask != 0) return;
    }
    level.children.erase(level.children.begin() + at);
    level.mask &= ~L::Bit(slot);
  }

  template <typename L, typename F>
  static bool Walk(const L& level, Slot prefix, Slot first, F& visit) {
    size_t at = 0;
    for (uint64_t rest = level.mask; rest != 0; rest &= rest - 1, ++at) {
      const Slot base = prefix | (static_cast<Slot>(std::countr_zero(rest)) << L::kShift);
      if (base + (Slot{1} << L::kShift) <= first) continue;
      if constexpr (std::is_same_v<L, Words>) {
        uint64_t word = level.children[at];
        if (base < first) word &= ~uint64_t{0} << (first % 64);
        for (; word != 0; word &= word - 1) {
          if (!visit(base | static_cast<Slot>(std::countr_zero(word)))) return false;
        }
      } else {
        if (!Walk(*level.children[at], base, first, visit)) return false;
      }
    }
    return true;
  }

  Ref<Root> root_;
  size_t size_ = 0;
};

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_SLOT_SET_H_
