#include "config/keys.h"

#include <algorithm>

#include "config/key_rows.h"

namespace quorate::config {
namespace {

bool IsBefore(const Key& a, const Key& b) { return a.name < b.name; }

const Key* Find(absl::Span<const Key> keys, absl::string_view name) {
  const auto found = std::lower_bound(keys.begin(), keys.end(), Key{.name = name}, &IsBefore);
  return found != keys.end() && found->name == name ? &*found : nullptr;
}

std::vector<Key> MakeTopicKeys() {
  std::vector<Key> keys;
  for (const TopicRow& row : TopicRows()) {
    keys.push_back(row.key);
    keys.back().update = Update::kClusterWide;
  }
  std::sort(keys.begin(), keys.end(), &IsBefore);
  return keys;
}

std::vector<Key> MakeBrokerKeys() {
  std::vector<Key> keys(BrokerRows().begin(), BrokerRows().end());
  std::sort(keys.begin(), keys.end(), &IsBefore);
  std::vector<Key> shared;
  for (const TopicRow& row : TopicRows()) {
    if (row.broker_key.empty() || Find(keys, row.broker_key) != nullptr) continue;
    shared.push_back(row.key);
    shared.back().name = row.broker_key;
    shared.back().update = Update::kClusterWide;
  }
  keys.insert(keys.end(), shared.begin(), shared.end());
  std::sort(keys.begin(), keys.end(), &IsBefore);
  return keys;
}

std::map<absl::string_view, std::vector<BrokerKey>> MakeFallbacks() {
  std::map<absl::string_view, std::vector<BrokerKey>> fallbacks;
  for (const TopicRow& row : TopicRows()) {
    if (row.broker_key.empty()) continue;
    std::vector<BrokerKey>& chain = fallbacks[row.key.name];
    chain.push_back({row.broker_key, 1});
    for (const BrokerKey& coarser : row.coarser) {
      if (!coarser.name.empty()) chain.push_back(coarser);
    }
  }
  return fallbacks;
}

size_t EditDistance(absl::string_view a, absl::string_view b) {
  std::vector<size_t> row(b.size() + 1);
  for (size_t j = 0; j <= b.size(); ++j) row[j] = j;
  for (size_t i = 1; i <= a.size(); ++i) {
    size_t diagonal = row[0];
    row[0] = i;
    for (size_t j = 1; j <= b.size(); ++j) {
      const size_t above = row[j];
      row[j] = std::min({row[j - 1] + 1, above + 1, diagonal + (a[i - 1] == b[j - 1] ? 0u : 1u)});
      diagonal = above;
    }
  }
  return row[b.size()];
}

}  // namespace

absl::Span<const Key> Keys(Resource resource) {
  static const std::vector<Key>* const topic = new std::vector<Key>(MakeTopicKeys());
  static const std::vector<Key>* const broker = new std::vector<Key>(MakeBrokerKeys());
  return resource == Resource::kTopic ? *topic : *broker;
}

const Key* FindKey(Resource resource, absl::string_view name) { return Find(Keys(resource), name); }

absl::string_view NearestKey(Resource resource, absl::string_view name) {
  std::vector<absl::string_view> names;
  for (const Key& key : Keys(resource)) names.push_back(key.name);
  return NearestName(names, name);
}

absl::string_view NearestName(absl::Span<const absl::string_view> names, absl::string_view name) {
  constexpr size_t kNameBytesMax = 128;
  if (name.size() > kNameBytesMax) return {};
  absl::string_view nearest;
  size_t nearest_distance = 3;  // a larger distance is another word, not a typo
  for (const absl::string_view known : names) {
    if (const size_t distance = EditDistance(name, known); distance < nearest_distance) {
      nearest = known;
      nearest_distance = distance;
    }
  }
  return nearest;
}

absl::Span<const BrokerKey> BrokerKeysOf(absl::string_view topic_key) {
  static const auto* const fallbacks = new std::map<absl::string_view, std::vector<BrokerKey>>(MakeFallbacks());
  const auto found = fallbacks->find(topic_key);
  if (found == fallbacks->end()) return {};
  return found->second;
}

bool IsSensitive(const Key* key) { return key == nullptr || key->type == KeyType::kPassword; }

}  // namespace quorate::config
