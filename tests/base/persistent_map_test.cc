// PersistentMap against std::map, across threads, and as a snapshot. Costs are counted, not timed.
#include "quorate/persistent_map.h"

#include <algorithm>
#include <atomic>
#include <iterator>
#include <map>
#include <memory>
#include <mutex>
#include <random>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "support/catch.h"

namespace quorate {
namespace {

using IntMap = PersistentMap<int, int>;
using IntTwin = std::map<int, int>;
using TextMap = PersistentMap<std::string, std::string>;

static_assert(std::bidirectional_iterator<IntMap::const_iterator>);
static_assert(std::is_nothrow_move_constructible_v<TextMap> && std::is_nothrow_move_assignable_v<TextMap>);

bool SameEntry(const std::pair<int, int>& a, const std::pair<int, int>& b) { return a == b; }

bool SameEntries(const IntMap& map, const IntTwin& twin) {
  return map.size() == twin.size() && map.empty() == twin.empty() &&
         std::equal(map.begin(), map.end(), twin.begin(), twin.end(), SameEntry) &&
         std::equal(map.rbegin(), map.rend(), twin.rbegin(), twin.rend(), SameEntry);
}

// A map and its twin, which get the same calls. Each function returns whether their results agree.
struct MapPair {
  IntMap map;
  IntTwin twin;

  [[nodiscard]] bool Agree(IntMap::const_iterator own, IntTwin::const_iterator other) const {
    if ((own == map.end()) != (other == twin.end()) || (own == map.begin()) != (other == twin.begin())) return false;
    return (other == twin.end() || SameEntry(*own, *other)) &&
           (other == twin.begin() || SameEntry(*std::prev(own), *std::prev(other)));
  }

  [[nodiscard]] bool Search(int key) const {
    return map.size() == twin.size() && map.contains(key) == twin.contains(key) &&
           Agree(map.find(key), twin.find(key)) && Agree(map.lower_bound(key), twin.lower_bound(key)) &&
           Agree(map.upper_bound(key), twin.upper_bound(key));
  }

  bool Put(uint64_t way, int key, int value) {
    if (way % 3 == 0) return (map[key] ^= value) == (twin[key] ^= value);
    const auto own = way % 3 == 1 ? map.try_emplace(key, value) : map.insert_or_assign(key, value);
    const auto other = way % 3 == 1 ? twin.try_emplace(key, value) : twin.insert_or_assign(key, value);
    return own.second == other.second && Agree(own.first, other.first);
  }

  bool Change(int key) {
    int* const value = map.FindMutable(key);
    return twin.contains(key) ? value != nullptr && ++*value == ++twin[key] : value == nullptr;
  }

  bool Erase(uint64_t way, int key) {
    if (way % 2 == 0 || twin.lower_bound(key) == twin.end()) return map.erase(key) == twin.erase(key);
    const auto own = map.erase(map.lower_bound(key));
    return Agree(own, twin.erase(twin.lower_bound(key)));
  }
};

TEST_CASE("PersistentMap agrees with std::map, and no write reaches another copy", "[persistent_map]") {
  const int keys = GENERATE(20, 300, 6000);
  const int stride = GENERATE(0, 1, -1);  // random, rising and falling keys
  CAPTURE(keys, stride);
  std::mt19937_64 random(keys + stride);
  MapPair now;
  std::vector<MapPair> copies(1);
  for (int step = 0; step < 16'000; ++step) {
    const int key = stride == 0 || random() % 8 == 0 ? static_cast<int>(random() % keys) : stride * step % keys;
    const bool grows = step / 4000 % 2 == 0;  // so that nodes split and merge
    const bool puts = random() % 10 < (grows ? 9U : 1U);
    const uint64_t way = random();
    const bool agree = (puts ? now.Put(way, key, step) : now.Erase(way, key)) && now.Change(key + 7) && now.Search(key);
    if (!agree) FAIL("they differ at step " << step);
    if (random() % 500 == 0) copies.push_back(now);
    if (random() % 5000 == 0) std::swap(now, copies[random() % copies.size()]);  // an old copy is written too
  }
  copies.push_back(now);
  for (MapPair& copy : copies) {
    REQUIRE(SameEntries(copy.map, copy.twin));
    CHECK((copy.map == now.map) == (copy.twin == now.twin));
  }
}

TEST_CASE("PersistentMap is emptied from either end, and from the middle", "[persistent_map]") {
  // With 31 * 31 + 33 rising keys, the last branch is new and small.
  const int keys = GENERATE(1, 32, 33, 994, 1024, 1025, 3000);
  const int from = GENERATE(0, 1, 2);
  MapPair pair;
  for (int key = 0; key < keys; ++key) pair.Put(0, key, key);
  const MapPair full = pair;
  while (!pair.twin.empty()) {
    const int first = pair.twin.begin()->first;
    const int last = pair.twin.rbegin()->first;
    const int key = first + (last - first) * from / 2;
    if (!pair.Erase(1, key) || !pair.Search(key)) FAIL("they differ at key " << key << " of " << keys);
  }
  CHECK(SameEntries(pair.map, {}));
  CHECK(SameEntries(full.map, full.twin));
}

TEST_CASE("A moved PersistentMap is empty and usable, and its iterators follow the entries", "[persistent_map]") {
  IntMap first = {{1, 10}, {2, 20}};
  auto it = first.begin();
  IntMap second = std::move(first);
  // NOLINTBEGIN(bugprone-use-after-move,clang-analyzer-cplusplus.Move)
  CHECK(SameEntries(first, {}));
  CHECK((it++)->second == 10);
  CHECK((it--)->second == 20);
  CHECK((it == second.begin()));
  first[3] = 30;
  CHECK(SameEntries(first, {{3, 30}}));
  first = std::move(second);
  CHECK(SameEntries(second, {}));
  // NOLINTEND(bugprone-use-after-move,clang-analyzer-cplusplus.Move)
  CHECK(SameEntries(first, {{1, 10}, {2, 20}}));
  first.clear();
  CHECK(SameEntries(first, {}));
}

TEST_CASE("PersistentMap takes whatever stands for a key", "[persistent_map]") {
  TextMap texts;
  texts[absl::string_view("a")] = "1";
  texts.insert_or_assign(std::string_view("b"), "2");
  texts.try_emplace("c", 2, '3');
  CHECK((texts == TextMap{{"a", "1"}, {"b", "2"}, {"c", "33"}}));
  CHECK(texts.find(absl::string_view("b"))->second == "2");
  CHECK(texts.upper_bound(std::string_view("b"))->first == "c");
  CHECK(texts.erase(absl::string_view("a")) == 1);

  PersistentMap<std::pair<int, std::string>, int, std::greater<>> pairs;
  pairs[{1, "x"}] = 1;
  pairs[{2, "x"}] = 2;
  CHECK(pairs.begin()->second == 2);
  CHECK(pairs.contains({1, "x"}));

  const IntMap numbers = {{-2, 0}, {-1, 0}, {5, 0}};
  CHECK(numbers.contains(size_t{5}));  // as a size_t, -1 would be above it

  PersistentMap<int, TextMap> nested;
  nested[1] = texts;
  const auto before = nested;
  nested[1]["b"] = "changed";
  CHECK((before.begin()->second == texts));
}

// Long enough to lie on the heap, where the sanitizers watch it.
std::string LongText(uint64_t number) { return absl::StrCat("a text of some length, ", 1'000'000 + number); }

TEST_CASE("The arguments of a write may refer into the PersistentMap", "[persistent_map]") {
  TextMap map;
  for (uint64_t i = 0; i < 400; i += 2) map[LongText(i)] = LongText(i + 1);
  for (uint64_t i = 0; i < 400; i += 2) {
    const auto entry = map.find(LongText(i));
    map.try_emplace(entry->second, entry->first);
  }
  for (uint64_t i = 0; i < 400; ++i) {
    REQUIRE(*map.begin() == std::pair(LongText(i), LongText(i ^ 1)));
    map.erase(map.begin()->first);
  }
  CHECK(map.empty());
}

TEST_CASE("A reference into a PersistentMap outlasts writes to other keys", "[persistent_map]") {
  const bool is_shared = GENERATE(false, true);
  PersistentMap<int, std::string> map;
  std::map<int, std::string> twin;
  const auto transfer = [](auto& accounts, int from, int to) {
    accounts[to] = accounts[from];
    accounts[to + 1] = accounts.find(from)->second;
    std::string& giver = accounts[from];
    std::string& taker = accounts[to + 2];
    accounts.erase(to + 1);
    giver += '-';
    taker = giver + '+';
  };
  map[0] = twin[0] = "a text that is too long to lie inside its string";
  for (int step = 1; step < 300; ++step) {
    const auto view = is_shared ? map : PersistentMap<int, std::string>();
    transfer(map, -4 * (step - 1), -4 * step);
    transfer(twin, -4 * (step - 1), -4 * step);
  }
  CHECK(std::ranges::equal(map, twin, [](const auto& a, const auto& b) { return a.second == b.second; }));
}

// A value without a default constructor that counts its copies and instances.
struct Tallied {
  static inline int copies = 0;
  static inline int alive = 0;
  explicit Tallied(int value) : number(value) { ++alive; }
  Tallied(const Tallied& other) : Tallied(other.number) { ++copies; }
  Tallied(Tallied&& other) noexcept : Tallied(other.number) {}
  Tallied& operator=(const Tallied&) = delete;
  Tallied& operator=(Tallied&&) = default;
  ~Tallied() { --alive; }
  int number;
};

std::vector<std::string> AllRecordsOf(SnapshotSource& source) {
  std::vector<std::string> records;
  while (std::optional<std::string> record = source.Next().value()) records.push_back(*record);
  return records;
}

TEST_CASE("A snapshot copies no entry, and a write beside it copies one", "[persistent_map]") {
  constexpr int kKeys = 20'000;
  Tallied::copies = 0;
  PersistentMap<int, Tallied> map;
  for (int key = 0; key < kKeys; ++key) map.try_emplace(key, key);
  auto snapshot = SnapshotOf(map, [](int, const Tallied& value) { return absl::StrCat(value.number); });
  CHECK(map.erase(-1) == 0);
  CHECK(map.FindMutable(-1) == nullptr);
  CHECK(Tallied::copies == 0);

  map.insert_or_assign(5000, Tallied(-1));
  const int copied = Tallied::copies;
  CHECK(copied == 1);
  map.insert_or_assign(5000, Tallied(-2));
  CHECK(Tallied::alive == kKeys + copied);

  // The snapshot frees what it has passed, and no longer shares it.
  for (int key = 0; key < kKeys / 2; ++key) {
    if (snapshot->Next().value() != absl::StrCat(key)) FAIL("the record of key " << key << " is wrong");
  }
  CHECK(Tallied::alive == kKeys);
  map.insert_or_assign(9000, Tallied(-1));
  CHECK(Tallied::copies == copied);
  CHECK(AllRecordsOf(*snapshot).size() == kKeys / 2);
  map.clear();
  CHECK(Tallied::alive == 0);
}

struct TalliedLess {
  static inline int calls = 0;
  bool operator()(int left, int right) const {
    ++calls;
    return left < right;
  }
};

// With inline slots, the entries of a leaf lie side by side.
template <typename Map>
size_t LeavesOf(const Map& map) {
  size_t leaves = 0;
  const typename Map::value_type* next = nullptr;
  for (const auto& entry : map) leaves += std::exchange(next, &entry + 1) != &entry ? 1 : 0;
  return leaves;
}

TEST_CASE("Sorted keys cost one comparison each, and no order of writes leaves thin nodes", "[persistent_map]") {
  constexpr int kKeys = 20'000;
  PersistentMap<int, int, TalliedLess, internal::InlineSlot> map;
  TalliedLess::calls = 0;
  for (int key = 0; key < kKeys; ++key) map[key] = key;
  CHECK(TalliedLess::calls < kKeys * 1.1);
  CHECK(LeavesOf(map) < kKeys / 30);

  for (int key = 2 * kKeys; key >= kKeys; --key) map[key] = key;
  CHECK(LeavesOf(map) < map.size() / 16);
  for (auto it = map.begin(); it != map.end();) it = it->first % 50 == 0 ? std::next(it) : map.erase(it);
  CHECK(LeavesOf(map) < map.size() / 8);
}

TEST_CASE("A snapshot has its parts' records in order, and passes an error on", "[persistent_map]") {
  const auto join = [](const std::string& key, const std::string& value) { return key + value; };
  const TextMap map = {{"b", "2"}, {"a", "1"}};
  const auto parts = SnapshotOfParts("head", SnapshotOf(map, join), SnapshotOf(TextMap(), join), std::string(),
                                     SnapshotOf(TextMap{{"c", "3"}}, join));
  CHECK(AllRecordsOf(*parts) == std::vector<std::string>{"head", "a1", "b2", "", "c3"});
  CHECK(AllRecordsOf(*parts).empty());

  const auto refuse = [](const auto&, const auto&) -> absl::StatusOr<std::string> { return absl::DataLossError("x"); };
  CHECK(absl::IsDataLoss(SnapshotOfParts(SnapshotOf(map, refuse))->Next().status()));
}

// The writer keeps a window of consecutive keys, all with their own text as value.
bool IsWholeWindow(const TextMap& view, size_t size) {
  size_t seen = 0;
  for (const auto& [key, value] : view) seen += key == value ? 1 : 0;
  return seen == size && view.size() == size;
}

TEST_CASE("Other threads copy, scan, write and drop copies while the original changes", "[persistent_map]") {
  constexpr uint64_t kWindow = 1200;
  constexpr int kScans = 200;
  TextMap map;
  for (uint64_t i = 0; i < kWindow; ++i) map[LongText(i)] = LongText(i);
  // The lock covers only the hand-over. Nothing but the map's own counts orders a reader's last read before the
  // writer's next write in place.
  std::mutex mutex;
  TextMap offered;
  std::atomic<int> scans = 0;
  std::atomic<int> torn = 0;
  const auto scan = [&] {
    while (scans.load(std::memory_order_relaxed) < kScans) {
      std::unique_lock lock(mutex);
      const TextMap view = std::exchange(offered, {});
      lock.unlock();
      if (view.empty()) {
        std::this_thread::yield();
        continue;
      }
      TextMap own = view;
      own[own.begin()->first] = "only here";
      own.erase(own.rbegin()->first);
      if (!IsWholeWindow(view, kWindow)) ++torn;
      const auto snapshot = SnapshotOf(std::exchange(own, {}), [](const auto& key, const auto&) { return key; });
      if (AllRecordsOf(*snapshot).size() != kWindow - 1) ++torn;
      scans.fetch_add(1, std::memory_order_relaxed);
    }
  };
  std::vector<std::thread> readers(3);
  for (std::thread& reader : readers) reader = std::thread(scan);
  std::mt19937_64 random(1);
  for (uint64_t next = kWindow; scans.load(std::memory_order_relaxed) < kScans; ++next) {
    const std::string key = LongText(next - 1 - random() % kWindow);
    map[key] = "half written";
    map.erase(map.begin()->first);
    if (std::string* value = map.FindMutable(key)) *value = key;
    map[LongText(next)] = LongText(next);
    if (next % 64 != 0) continue;
    const std::lock_guard lock(mutex);
    offered = map;
  }
  for (std::thread& reader : readers) reader.join();
  CHECK(torn == 0);
  CHECK(IsWholeWindow(map, kWindow));
}

}  // namespace
}  // namespace quorate
