// File: quorate/persistent_map.h
//
// A sorted map whose copy costs O(1), for a state machine's state. A snapshot or a long scan takes a copy on the apply
// thread, and reads it on another while Apply goes on.
//
//   quorate::PersistentMap<std::string, std::string> items_;
//
//   absl::StatusOr<std::unique_ptr<quorate::SnapshotSource>> CaptureSnapshot() override {
//     return quorate::SnapshotOf(items_, [](const auto& key, const auto& value) { return key + " " + value; });
//   }
//
//   const auto view = member.Read([&] { return store.items(); });  // a copy, which any thread may scan
//
// When an old copy of millions of keys is dropped, glibc merges the freed blocks under a lock, and the member can fall
// silent for 0.4 s. Set `timeouts.silence_min` above that, or a leader may be replaced.
#ifndef QUORATE_PERSISTENT_MAP_H_
#define QUORATE_PERSISTENT_MAP_H_

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "quorate/state_machine.h"

namespace quorate {

// Not for applications.
namespace internal {

// Base of what Ref refers to. A copied node starts with one reference of its own.
class RefCounted {
 public:
  RefCounted() = default;
  RefCounted(const RefCounted& /*other*/) {}
  RefCounted& operator=(const RefCounted&) = delete;

 private:
  template <typename T>
  friend class Ref;
  mutable std::atomic<uint32_t> references_{1};
};

// A counted reference to a node that copies of a structure share. std::shared_ptr can't serve: its use_count() is a
// relaxed read, which doesn't order the last reader's reads before a write in place.
template <typename T>
class Ref {
 public:
  Ref() = default;
  // Takes over the reference that a new node is born with.
  explicit Ref(T* node) : node_(node) {}
  Ref(const Ref& other) : node_(other.node_) {
    if (node_ != nullptr) node_->references_.fetch_add(1, std::memory_order_relaxed);
  }
  Ref(Ref&& other) noexcept : node_(std::exchange(other.node_, nullptr)) {}
  Ref& operator=(Ref other) noexcept {
    std::swap(node_, other.node_);
    return *this;
  }
  ~Ref() {
    // A release and a fence would do, but the thread sanitizer doesn't see fences.
    if (node_ != nullptr && node_->references_.fetch_sub(1, std::memory_order_acq_rel) == 1) delete node_;
  }

  explicit operator bool() const { return node_ != nullptr; }
  const T& operator*() const { return *node_; }
  const T* operator->() const { return node_; }
  [[nodiscard]] const T* get() const { return node_; }

  [[nodiscard]] bool Unique() const { return node_->references_.load(std::memory_order_acquire) == 1; }
  // The node, for writing. Unique() must hold.
  T& Owned() { return *node_; }
  // The node, for writing: a copy of it takes its place first if it is shared.
  T& Mutable() {
    if (!Unique()) *this = Ref(new T(*node_));
    return *node_;
  }

 private:
  T* node_ = nullptr;
};

template <typename T, typename... Args>
Ref<T> MakeRef(Args&&... args) {
  return Ref<T>(new T(std::forward<Args>(args)...));
}

// The type of a lookup's argument: the caller's own, or the key type, to which the caller's is then converted.
template <bool kTakesAny>
struct KeyArgument {
  template <typename Q, typename K>
  using Type = K;
};
template <>
struct KeyArgument<true> {
  template <typename Q, typename K>
  using Type = Q;
};

// A leaf's place for an entry that has a node of its own, and so stays where it is when its leaf changes.
template <typename Entry>
class StableSlot {
 public:
  explicit StableSlot(Entry&& entry) : box_(MakeRef<Box>(std::move(entry))) {}
  const Entry& operator*() const { return box_->entry; }
  const Entry* operator->() const { return &box_->entry; }
  Entry& Mutable() { return box_.Mutable().entry; }

 private:
  struct Box : RefCounted {
    explicit Box(Entry&& given) : entry(std::move(given)) {}
    Entry entry;
  };
  Ref<Box> box_;
};

// Saves that node. Any write may then move all entries.
template <typename Entry>
class InlineSlot {
 public:
  explicit InlineSlot(Entry&& entry) : entry_(std::move(entry)) {}
  const Entry& operator*() const { return entry_; }
  const Entry* operator->() const { return &entry_; }
  Entry& Mutable() { return entry_; }

 private:
  Entry entry_;
};

template <typename Map, typename Encode>
class MapSnapshot;

}  // namespace internal

// A B+ tree. Copies share their nodes, and a write first copies those on its path that are shared. Its calls work as
// in std::map, with these differences:
//
// * Iterators only read. Change a value through operator[] or FindMutable.
// * A write invalidates the iterators into that copy of the map, but none into other copies. So to change a map in a
//   loop, iterate over a copy.
// * References and pointers outlast writes to other keys, so `map[to] = map[from]` works. But after a write to a key,
//   don't use what an iterator gave for that key before: the write may have gone to a new entry.
// * Don't write through a reference or pointer after the map was copied: the copy would change too.
// * The first write to a shared entry copies its key and its value. Make a large collection a PersistentMap itself.
// * `Less` has no state. With the default, a map of std::string takes a string_view as a key. Leave `Slot` alone.
//
// Each copy is a value of its own: threads may read, write and destroy different copies without a lock. Several may
// read or copy the same one while none writes it. The thread that drops a node's last reference frees it, so a copy's
// destructor pays for what the original has changed since. Destroy a long-lived copy outside Apply and the node's
// callbacks. Under random writes, it can come to take as much memory as the state itself.
//
// A key above all others is inserted with one comparison, and such keys fill their nodes. LoadSnapshot so needs no
// special call.
template <typename K, typename V, typename Less = std::less<>, template <typename> class Slot = internal::StableSlot>
class PersistentMap {
  struct Node;
  // A number is converted first, because it may compare otherwise than the key that it becomes.
  static constexpr bool kTakesAnyKey = !std::is_arithmetic_v<K> && requires { typename Less::is_transparent; };
  template <typename Q>
  using Key = typename internal::KeyArgument<kTakesAnyKey>::template Type<Q, K>;

 public:
  using key_type = K;
  using mapped_type = V;
  using value_type = std::pair<K, V>;
  using size_type = size_t;

  // Bidirectional. It stays valid when its map is moved.
  class const_iterator {
   public:
    using iterator_category = std::bidirectional_iterator_tag;
    using value_type = std::pair<K, V>;
    using difference_type = std::ptrdiff_t;
    using pointer = const value_type*;
    using reference = const value_type&;

    const_iterator() = default;

    reference operator*() const { return *leaf_->entries[at_]; }
    pointer operator->() const { return &*leaf_->entries[at_]; }
    // A shared leaf can't point to its neighbours, so a step to another leaf searches from the root.
    const_iterator& operator++() {
      if (++at_ == leaf_->entries.size()) *this = Bound(root_, leaf_->entries.back()->first, Side::kAbove);
      return *this;
    }
    const_iterator& operator--() {
      if (at_ == 0) {
        leaf_ = LeafBefore(root_, leaf_);
        at_ = leaf_->entries.size();
      }
      --at_;
      return *this;
    }
    const_iterator operator++(int) { return std::exchange(*this, std::next(*this)); }
    const_iterator operator--(int) { return std::exchange(*this, std::prev(*this)); }
    friend bool operator==(const const_iterator& a, const const_iterator& b) {
      return a.leaf_ == b.leaf_ && a.at_ == b.at_;
    }

   private:
    friend class PersistentMap;
    const_iterator(const Node* root, const Node* leaf, size_t at) : root_(root), leaf_(leaf), at_(at) {}

    const Node* root_ = nullptr;
    const Node* leaf_ = nullptr;  // null at the end
    size_t at_ = 0;
  };
  using iterator = const_iterator;
  using const_reverse_iterator = std::reverse_iterator<const_iterator>;

  PersistentMap() = default;
  PersistentMap(std::initializer_list<value_type> entries) {
    for (const value_type& entry : entries) try_emplace(entry.first, entry.second);
  }
  PersistentMap(const PersistentMap&) = default;
  // Leaves `other` empty.
  PersistentMap(PersistentMap&& other) noexcept : root_(std::move(other.root_)), size_(std::exchange(other.size_, 0)) {}
  PersistentMap& operator=(PersistentMap other) noexcept {
    swap(other);
    return *this;
  }
  ~PersistentMap() = default;

  // ---- Reading ----

  [[nodiscard]] size_t size() const { return size_; }
  [[nodiscard]] bool empty() const { return size_ == 0; }

  [[nodiscard]] const_iterator begin() const { return {root_.get(), FirstLeaf(root_.get()), 0}; }
  [[nodiscard]] const_iterator end() const { return {root_.get(), nullptr, 0}; }
  [[nodiscard]] const_reverse_iterator rbegin() const { return const_reverse_iterator(end()); }
  [[nodiscard]] const_reverse_iterator rend() const { return const_reverse_iterator(begin()); }

  template <typename Q = K>
  [[nodiscard]] const_iterator find(const Key<Q>& key) const {
    if (!root_) return end();
    const Node* node = root_.get();
    while (!node->is_leaf()) node = node->children[ChildOf(*node, key)].get();
    const size_t at = Position(*node, key);
    return Holds(*node, at, key) ? const_iterator(root_.get(), node, at) : end();
  }
  template <typename Q = K>
  [[nodiscard]] bool contains(const Key<Q>& key) const {
    return find(key) != end();
  }
  template <typename Q = K>
  [[nodiscard]] const_iterator lower_bound(const Key<Q>& key) const {
    return Bound(root_.get(), key, Side::kAtOrAbove);
  }
  template <typename Q = K>
  [[nodiscard]] const_iterator upper_bound(const Key<Q>& key) const {
    return Bound(root_.get(), key, Side::kAbove);
  }

  // Calls visit(const K&, const V* before, const V* now), in key order, for each entry that differs in `earlier`. Null
  // stands for an absent one. Shared nodes are skipped, so between copies the cost follows the changes, not the size.
  template <typename F>
  void ForEachChangeSince(const PersistentMap& earlier, F&& visit) const {
    Cursor old(earlier);
    Cursor own(*this);
    while (!old.done() || !own.done()) {
      if (old.Meets(own)) {
        old.SkipNode();
        own.SkipNode();
        continue;
      }
      const bool old_moved = old.ApproachEntry();
      if (own.ApproachEntry() || old_moved) continue;
      const K& key = own.done() || (!old.done() && Less()(old.key(), own.key())) ? old.key() : own.key();
      const V* const before = old.Take(key);
      const V* const now = own.Take(key);
      if (before == nullptr || now == nullptr || *before != *now) visit(key, before, now);
    }
  }

  friend bool operator==(const PersistentMap& a, const PersistentMap& b) {
    return a.size_ == b.size_ && (a.root_.get() == b.root_.get() || std::equal(a.begin(), a.end(), b.begin()));
  }

  // ---- Writing ----

  template <typename Q = K>
  V& operator[](const Key<Q>& key) {
    return ValueAt(Emplace(key));
  }
  // The value of `key`, for writing, or null if there is none.
  template <typename Q = K>
  [[nodiscard]] V* FindMutable(const Key<Q>& key) {
    return contains(key) ? &ValueAt(PathTo(key)) : nullptr;
  }
  template <typename Q = K, typename... Args>
  std::pair<const_iterator, bool> try_emplace(const Key<Q>& key, Args&&... args) {
    const Place place = Emplace(key, std::forward<Args>(args)...);
    return {IteratorAt(place), !place.was_there};
  }
  template <typename Q = K>
  std::pair<const_iterator, bool> insert_or_assign(const Key<Q>& key, V value) {
    Place place = PathTo(key);
    if (place.was_there) {
      ValueAt(place) = std::move(value);
    } else {
      place = Insert(place, value_type(K(key), std::move(value)));
    }
    return {IteratorAt(place), !place.was_there};
  }

  // Returns the number of erased entries: 0 or 1.
  template <typename Q = K>
  size_t erase(const Key<Q>& key) {
    if (!contains(key)) return 0;  // first, so that no node is copied in vain
    Remove(root_, key);
    while (root_->children.size() == 1) root_ = root_->children.front();
    if (size_ == 0) clear();
    return 1;
  }
  // Returns the entry after the erased one.
  const_iterator erase(const_iterator position) {
    const K key = position->first;
    erase(key);
    return lower_bound(key);
  }
  void clear() { *this = PersistentMap(); }
  void swap(PersistentMap& other) noexcept {
    std::swap(root_, other.root_);
    std::swap(size_, other.size_);
  }

 private:
  template <typename Map, typename Encode>
  friend class internal::MapSnapshot;
  using NodeRef = internal::Ref<Node>;
  using EntrySlot = Slot<value_type>;

  static constexpr size_t kNodeMax = 32;
  // Less than a full node, so that an insertion and an erasure in turn don't split and merge each time.
  static constexpr size_t kMergedMax = kNodeMax * 3 / 4;

  // Never empty.
  struct Node : internal::RefCounted {
    std::vector<EntrySlot> entries;  // of a leaf
    std::vector<K> bounds;           // of a branch: bounds[i] is above children[i], and not above children[i + 1]
    std::vector<NodeRef> children;   // of a branch
    [[nodiscard]] bool is_leaf() const { return children.empty(); }
    [[nodiscard]] size_t size() const { return entries.size() + children.size(); }
  };

  // Where a key is or belongs. The branches above the leaf are this copy's own, but the leaf may still be shared: a
  // caller's argument may lie in it, and another thread may free it as soon as this copy lets go.
  struct Place {
    NodeRef* leaf;
    size_t at;
    bool was_there;
    bool is_last;  // the key is above all others
  };

  enum class Side : uint8_t { kAtOrAbove, kAbove };

  // A walk in key order that can leave out whole nodes.
  class Cursor {
   public:
    explicit Cursor(const PersistentMap& map) {
      if (map.root_) rest_.push_back(map.root_.get());
    }

    [[nodiscard]] bool done() const { return rest_.empty(); }
    [[nodiscard]] const K& key() const { return rest_.back()->entries[at_]->first; }
    [[nodiscard]] bool Meets(const Cursor& other) const {
      return !done() && !other.done() && rest_.back() == other.rest_.back() && at_ == other.at_;
    }
    void SkipNode() {
      rest_.pop_back();
      at_ = 0;
    }
    // Enters a branch, or leaves a finished leaf. False if the cursor is at an entry, or done.
    bool ApproachEntry() {
      if (done() || at_ < rest_.back()->entries.size()) return false;
      const Node& node = *rest_.back();
      SkipNode();
      for (size_t i = node.children.size(); i > 0; --i) rest_.push_back(node.children[i - 1].get());
      return true;
    }
    // Passes the entry and returns its value, unless its key is above `least`.
    const V* Take(const K& least) {
      return done() || Less()(least, key()) ? nullptr : &rest_.back()->entries[at_++]->second;
    }

   private:
    std::vector<const Node*> rest_;  // the last comes first
    size_t at_ = 0;                  // in that node
  };

  // ---- Searching ----

  // The leaf's first entry that is not below `key`.
  template <typename Q>
  static size_t Position(const Node& leaf, const Q& key) {
    const auto is_below = [&key](const EntrySlot& entry) { return Less()(entry->first, key); };
    return static_cast<size_t>(std::partition_point(leaf.entries.begin(), leaf.entries.end(), is_below) -
                               leaf.entries.begin());
  }
  template <typename Q>
  static bool Holds(const Node& leaf, size_t position, const Q& key) {
    return position < leaf.entries.size() && !Less()(key, leaf.entries[position]->first);
  }
  // The child that holds `key` if any does.
  template <typename Q>
  static size_t ChildOf(const Node& branch, const Q& key) {
    return static_cast<size_t>(std::upper_bound(branch.bounds.begin(), branch.bounds.end(), key, Less()) -
                               branch.bounds.begin());
  }

  static const Node* FirstLeaf(const Node* node) {
    while (node != nullptr && !node->is_leaf()) node = node->children.front().get();
    return node;
  }
  static const Node* LastLeaf(const Node* node) {
    while (!node->is_leaf()) node = node->children.back().get();
    return node;
  }
  // A null `leaf` stands for the end.
  static const Node* LeafBefore(const Node* root, const Node* leaf) {
    const Node* left = root;
    for (const Node* node = root; leaf != nullptr && node != leaf;) {
      const size_t at = ChildOf(*node, leaf->entries.front()->first);
      if (at > 0) left = node->children[at - 1].get();
      node = node->children[at].get();
    }
    return LastLeaf(left);
  }

  template <typename Q>
  static const_iterator Bound(const Node* root, const Q& key, Side side) {
    if (root == nullptr) return {};
    const Node* node = root;
    const Node* right = nullptr;
    while (!node->is_leaf()) {
      const size_t child = ChildOf(*node, key);
      if (child + 1 < node->children.size()) right = node->children[child + 1].get();
      node = node->children[child].get();
    }
    size_t at = Position(*node, key);
    if (side == Side::kAbove && Holds(*node, at, key)) ++at;
    return at < node->entries.size() ? const_iterator(root, node, at) : const_iterator(root, FirstLeaf(right), 0);
  }

  // ---- Inserting ----

  static V& ValueAt(const Place& place) { return place.leaf->Mutable().entries[place.at].Mutable().second; }
  [[nodiscard]] const_iterator IteratorAt(const Place& place) const {
    return {root_.get(), place.leaf->get(), place.at};
  }

  template <typename Q>
  Place PathTo(const Q& key) {
    NodeRef* ref = &root_;
    if (!root_) return {ref, 0, false, true};
    const bool is_last = Less()(LastLeaf(root_.get())->entries.back()->first, key);
    while (!(*ref)->is_leaf()) {
      Node& branch = ref->Mutable();
      ref = &branch.children[is_last ? branch.bounds.size() : ChildOf(branch, key)];
    }
    const size_t at = is_last ? (*ref)->entries.size() : Position(**ref, key);
    return {ref, at, Holds(**ref, at, key), is_last};
  }

  template <typename Q, typename... Args>
  Place Emplace(const Q& key, Args&&... args) {
    const Place place = PathTo(key);
    if (place.was_there) return place;
    return Insert(place, value_type(std::piecewise_construct, std::forward_as_tuple(key),
                                    std::forward_as_tuple(std::forward<Args>(args)...)));
  }

  Place Insert(Place place, value_type&& entry) {
    if (!root_) {
      NodeRef leaf = internal::MakeRef<Node>();
      leaf.Owned().entries.emplace_back(std::move(entry));
      root_ = std::move(leaf);
    } else {
      if ((*place.leaf)->size() == kNodeMax) {
        SplitFullNodes(entry.first, place.is_last);
        place = PathTo(entry.first);
      }
      InsertAt(place.leaf->Mutable().entries, place.at, EntrySlot(std::move(entry)));
    }
    ++size_;
    return place;
  }

  // Splits each full node on the path to `key`, from the top, so that its parent has room.
  void SplitFullNodes(const K& key, bool is_last) {
    if (root_->size() == kNodeMax) {
      NodeRef top = internal::MakeRef<Node>();
      top.Owned().children.push_back(std::move(root_));
      root_ = std::move(top);
    }
    for (Node* node = &root_.Mutable(); !node->is_leaf();) {
      size_t at = is_last ? node->bounds.size() : ChildOf(*node, key);
      if (node->children[at]->size() == kNodeMax) {
        Split(*node, at, is_last);
        if (is_last || !Less()(key, node->bounds[at])) ++at;
      }
      node = &node->children[at].Mutable();
    }
  }

  static void Split(Node& parent, size_t at, bool is_last) {
    // Keys that come in order leave full nodes behind them.
    const size_t kept = is_last ? kNodeMax - 1 : kNodeMax / 2;
    Node& left = parent.children[at].Mutable();
    NodeRef ref = internal::MakeRef<Node>();
    Node& right = ref.Owned();
    if (left.is_leaf()) {
      InsertAt(parent.bounds, at, K(left.entries[kept]->first));
      if (is_last) right.entries.reserve(kNodeMax);
      MoveTail(left.entries, kept, right.entries);
      if (!is_last) left.entries.shrink_to_fit();
    } else {
      MoveTail(left.children, kept, right.children);
      MoveTail(left.bounds, kept, right.bounds);
      InsertAt(parent.bounds, at, std::move(left.bounds.back()));
      left.bounds.pop_back();
    }
    InsertAt(parent.children, at + 1, std::move(ref));
  }

  // ---- Erasing ----

  // `key` is below `ref`. It may lie in the leaf, so nothing reads it once the leaf is written.
  template <typename Q>
  void Remove(NodeRef& ref, const Q& key) {
    const size_t at = ref->is_leaf() ? Position(*ref, key) : ChildOf(*ref, key);
    Node& node = ref.Mutable();
    if (node.is_leaf()) {
      EraseAt(node.entries, at);
      --size_;
      return;
    }
    Remove(node.children[at], key);
    if (node.children[at]->size() == 0) return EraseChild(node, at);
    if (at + 1 < node.children.size()) MergeIfSmall(node, at);
    if (at > 0) MergeIfSmall(node, at - 1);
  }

  // Merges the children `at` and `at + 1`.
  static void MergeIfSmall(Node& parent, size_t at) {
    if (parent.children[at]->size() + parent.children[at + 1]->size() > kMergedMax) return;
    Node& left = parent.children[at].Mutable();
    Node& right = parent.children[at + 1].Mutable();
    if (!left.is_leaf()) left.bounds.push_back(std::move(parent.bounds[at]));
    MoveTail(right.entries, 0, left.entries);
    MoveTail(right.bounds, 0, left.bounds);
    MoveTail(right.children, 0, left.children);
    EraseChild(parent, at + 1);
  }

  static void EraseChild(Node& parent, size_t at) {
    EraseAt(parent.children, at);
    if (!parent.bounds.empty()) EraseAt(parent.bounds, at == 0 ? 0 : at - 1);
  }

  // ---- A node's vectors, which grow in small steps up to a full node ----

  template <typename T>
  static auto Nth(std::vector<T>& items, size_t at) {
    return items.begin() + static_cast<std::ptrdiff_t>(at);
  }
  template <typename T>
  static void InsertAt(std::vector<T>& items, size_t at, std::type_identity_t<T>&& item) {
    const size_t size = items.size();
    if (size == items.capacity()) items.reserve(std::min({2 * size, size + kNodeMax / 4, size_t{kNodeMax}}));
    items.insert(Nth(items, at), std::move(item));
  }
  template <typename T>
  static void EraseAt(std::vector<T>& items, size_t at) {
    items.erase(Nth(items, at));
  }
  // Appends what `from` holds from `at` on.
  template <typename T>
  static void MoveTail(std::vector<T>& from, size_t at, std::vector<T>& to) {
    to.reserve(to.size() + from.size() - at);
    std::move(Nth(from, at), from.end(), std::back_inserter(to));
    from.erase(Nth(from, at), from.end());
  }

  NodeRef root_;  // null if the map is empty
  size_t size_ = 0;
};

// Lets go of each node that it has passed. The old version is so freed bit by bit, and not in one burst that contends
// with Apply for the allocator. Writes behind the snapshot's position copy no leaf.
template <typename Map, typename Encode>
class internal::MapSnapshot final : public SnapshotSource {
 public:
  MapSnapshot(const Map& map, Encode encode) : encode_(std::move(encode)) {
    if (map.root_) rest_.push_back(map.root_);
  }

  absl::StatusOr<std::optional<std::string>> Next() override {
    while (!rest_.empty() && at_ == rest_.back()->entries.size()) {
      const typename Map::NodeRef passed = std::move(rest_.back());
      rest_.pop_back();
      rest_.insert(rest_.end(), passed->children.rbegin(), passed->children.rend());
      at_ = 0;
    }
    if (rest_.empty()) return std::nullopt;
    const auto& entry = *rest_.back()->entries[at_];
    absl::StatusOr<std::string> record = encode_(entry.first, entry.second);
    if (!record.ok()) return record.status();
    ++at_;
    return std::optional<std::string>(*std::move(record));
  }

 private:
  std::vector<typename Map::NodeRef> rest_;  // the last comes first
  size_t at_ = 0;                            // in that node
  Encode encode_;
};

// A snapshot with one record for each entry of `map` as it is now, in key order. `encode(key, value)` returns a
// std::string, or an absl::StatusOr of one. It runs on another thread while Apply goes on, so it must use nothing of
// the state machine but its arguments.
template <typename K, typename V, typename Less, typename Encode>
std::unique_ptr<SnapshotSource> SnapshotOf(const PersistentMap<K, V, Less>& map, Encode encode) {
  return std::make_unique<internal::MapSnapshot<PersistentMap<K, V, Less>, Encode>>(map, std::move(encode));
}

namespace internal {

class SnapshotParts final : public SnapshotSource {
 public:
  void Add(std::string record) { parts_.push_back({std::move(record), nullptr}); }
  void Add(std::unique_ptr<SnapshotSource> source) { parts_.push_back({std::nullopt, std::move(source)}); }

  absl::StatusOr<std::optional<std::string>> Next() override {
    for (; at_ < parts_.size(); ++at_) {
      Part& part = parts_[at_];
      if (part.record.has_value()) return std::exchange(part.record, std::nullopt);
      if (part.source == nullptr) continue;
      absl::StatusOr<std::optional<std::string>> record = part.source->Next();
      if (!record.ok() || record->has_value()) return record;
    }
    return std::nullopt;
  }

 private:
  struct Part {
    std::optional<std::string> record;
    std::unique_ptr<SnapshotSource> source;
  };
  std::vector<Part> parts_;
  size_t at_ = 0;
};

}  // namespace internal

// A snapshot of a state with several parts, one after the other. Each part is a std::string, which is one record, or a
// std::unique_ptr<SnapshotSource>. Nothing marks a part's end, so let each record say what it is.
//
//   return quorate::SnapshotOfParts(Encode(next_id_), quorate::SnapshotOf(users_, EncodeUser),
//                                   quorate::SnapshotOf(orders_, EncodeOrder));
template <typename... Parts>
std::unique_ptr<SnapshotSource> SnapshotOfParts(Parts... parts) {
  auto all = std::make_unique<internal::SnapshotParts>();
  (all->Add(std::move(parts)), ...);
  return all;
}

}  // namespace quorate

#endif  // QUORATE_PERSISTENT_MAP_H_
