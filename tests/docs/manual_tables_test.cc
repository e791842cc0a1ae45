// Generates the manual's tables of configuration keys and metrics from their rows, and fails if a page is stale. Each
// table follows the line "<!-- generated: TITLE -->". With QUORATE_REWRITE set, the test rewrites the pages instead.
#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <fstream>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/metric_rows.h"
#include "config/key_rows.h"
#include "support/catch.h"

namespace quorate::config {
namespace {

constexpr char kRegenerate[] = "QUORATE_REWRITE=1 tests/run.sh -R manual_tables";

using Tables = std::map<std::string, std::string>;  // Markdown, by title

// ---- Markdown ----

std::string Code(absl::string_view text) { return absl::StrCat("`", text, "`"); }

// Skips empty words.
std::string CodeList(const std::vector<absl::string_view>& words) {
  std::vector<std::string> items;
  for (const absl::string_view word : words) {
    if (!word.empty()) items.push_back(Code(word));
  }
  return absl::StrJoin(items, ", ");
}

std::string Line(const std::vector<std::string>& cells) {
  return absl::StrCat("| ", absl::StrJoin(cells, " | "), " |\n");
}

std::string Header(const std::vector<std::string>& titles) {
  std::string header = Line(titles);
  for (size_t i = 0; i < titles.size(); ++i) header += "|---";
  return header + "|\n";
}

// `text` is plain, because clients show it too. Its keys, addresses and Markdown's special characters become code.
std::string Meaning(absl::string_view text, absl::string_view note) {
  std::vector<std::string> words;
  for (const absl::string_view word : absl::StrSplit(text, ' ')) {
    const absl::string_view bare = word.substr(0, word.find_last_not_of(".,;:") + 1);
    const bool is_code = bare.find_first_of("._*:=") != absl::string_view::npos || absl::StartsWith(bare, "/");
    words.push_back(is_code ? absl::StrCat(Code(bare), word.substr(bare.size())) : std::string(word));
  }
  if (!note.empty()) words.emplace_back(note);
  return absl::StrJoin(words, " ");
}

// ---- Keys ----

std::string DefaultCell(Resource resource, const KeyRow& row) {
  if (!row.shown_default.empty()) return std::string(row.shown_default);
  const absl::string_view value = FindKey(resource, row.key.name)->value.value_or("");
  if (value == absl::StrCat(INT64_MAX)) return "no limit";
  return value.empty() ? "none" : Code(value);
}

std::string ValuesCell(const Key& key) {
  static const std::map<KeyType, std::string> kTypeNames = {
      {KeyType::kBoolean, "boolean"}, {KeyType::kString, "text"}, {KeyType::kInt, "int"},
      {KeyType::kShort, "short"},     {KeyType::kLong, "long"},   {KeyType::kDouble, "double"},
      {KeyType::kList, "list"},       {KeyType::kClass, "text"},  {KeyType::kPassword, "text"}};
  if (!key.allowed.empty()) {
    return (key.type == KeyType::kList ? "list of " : "") + CodeList(absl::StrSplit(key.allowed, ", "));
  }
  std::string cell = kTypeNames.at(key.type);
  if (key.min != INT64_MIN) absl::StrAppend(&cell, " from ", key.min);
  if (key.max != INT64_MAX) absl::StrAppend(&cell, " to ", key.max);
  if (key.or_value.has_value()) absl::StrAppend(&cell, ", or ", *key.or_value);
  return cell;
}

std::vector<absl::string_view> BrokerKeyNames(const Key& topic_key) {
  std::vector<absl::string_view> names;
  for (const BrokerKey& key : BrokerKeysOf(topic_key.name)) names.push_back(key.name);
  return names;
}

std::string BrokerKeyTable(const KeySection& section) {
  std::string table = Header({"key", "default", "values", "meaning"});
  for (const KeyRow& row : section.rows) {
    if (!row.key.idle.empty()) continue;
    table += Line({Code(row.key.name) + (row.key.update == Update::kReadOnly ? "" : " †"),
                   DefaultCell(Resource::kBroker, row), ValuesCell(row.key), Meaning(row.key.documentation, row.note)});
  }
  return table;
}

std::string TopicKeyTable() {
  std::string table = Header({"topic key", "broker key", "default", "values", "meaning"});
  for (const TopicRow& topic : TopicRows()) {
    const Key& key = topic.row.key;
    if (!key.idle.empty()) continue;
    std::string broker_keys = topic.broker_key == key.name ? "the same" : CodeList(BrokerKeyNames(key));
    if (broker_keys.empty()) broker_keys = "none";
    table += Line({Code(key.name), broker_keys, DefaultCell(Resource::kTopic, topic.row), ValuesCell(key),
                   Meaning(key.documentation, topic.row.note)});
  }
  return table;
}

std::string GroupKeyTable() {
  std::string table = Header({"group key", "default", "values", "meaning"});
  for (const GroupRow& group : GroupRows()) {
    const Key& key = group.row.key;
    table += Line({Code(key.name), DefaultCell(Resource::kGroup, group.row), ValuesCell(key),
                   Meaning(key.documentation, group.row.note)});
  }
  return table;
}

// Keys with the same reason share a line.
std::string IdleKeyTable() {
  struct Group {
    std::set<absl::string_view> names;
    std::vector<absl::string_view> notes;
  };
  std::map<absl::string_view, Group> by_reason;
  const auto add = [&](const KeyRow& row, const std::vector<absl::string_view>& broker_keys) {
    if (row.key.idle.empty()) return;
    Group& group = by_reason[row.key.idle];
    group.names.insert(row.key.name);
    group.names.insert(broker_keys.begin(), broker_keys.end());
    if (!row.note.empty()) group.notes.push_back(row.note);
  };
  for (const TopicRow& topic : TopicRows()) add(topic.row, BrokerKeyNames(topic.row.key));
  for (const KeySection& section : BrokerSections()) {
    for (const KeyRow& row : section.rows) add(row, {});
  }
  std::string table = Header({"keys", "reason"});
  for (const auto& [reason, group] : by_reason) {
    table += Line({CodeList({group.names.begin(), group.names.end()}),
                   Meaning(absl::StrCat(reason, group.notes.empty() ? "" : "."), absl::StrJoin(group.notes, " "))});
  }
  return table;
}

Tables KeyTables() {
  Tables tables = {{"Topics", TopicKeyTable()}, {"Groups", GroupKeyTable()}, {"Keys without effect", IdleKeyTable()}};
  for (const KeySection& section : BrokerSections()) {
    if (!section.title.empty()) tables[std::string(section.title)] = BrokerKeyTable(section);
  }
  return tables;
}

// ---- Metrics ----

std::string MetricTable() {
  std::string table = Header({"metric", "type", "labels", "meaning"});
  for (const MetricRow& row : kMetricRows) {
    const char* type = row.type == MetricType::kCounter ? "counter" : "gauge";
    if (row.type == MetricType::kHistogram) type = "histogram";
    table += Line({Code(absl::StripPrefix(row.name, "quorate_")), type, CodeList(absl::StrSplit(row.labels, ", ")),
                   Meaning(row.help, row.note)});
  }
  // A note's link without a page leads to monitoring.md.
  return absl::StrReplaceAll(table, {{"](#", "](monitoring.md#"}});
}

// ---- Pages ----

// Replaces the lines that begin with '|' after the table's marker and an empty line.
void PutTable(const std::string& title, const std::string& table, std::string* page) {
  const std::string marker = absl::StrCat("<!-- generated: ", title, " -->\n\n");
  const size_t at = page->find(marker);
  if (at == std::string::npos) FAIL("The page lacks this line, and an empty one after it: " << marker);
  const size_t begin = at + marker.size();
  size_t end = begin;
  while (end < page->size() && (*page)[end] == '|') end = std::min(page->find('\n', end), page->size() - 1) + 1;
  page->replace(begin, end - begin, table);
}

void CheckPage(const std::string& name, const Tables& tables) {
  const std::string path = absl::StrCat(QUORATE_MANUAL_DIR, "/", name);
  INFO(path);
  std::ifstream in(path);
  const std::string stored(std::istreambuf_iterator<char>(in), {});
  std::string generated = stored;
  for (const auto& [title, table] : tables) PutTable(title, table, &generated);
  if (generated != stored && std::getenv("QUORATE_REWRITE") != nullptr) {
    std::ofstream out(path);
    CHECK((out << generated).flush().good());
    return;
  }
  const auto differs = std::mismatch(stored.begin(), stored.end(), generated.begin(), generated.end()).first;
  INFO("Line " << std::count(stored.begin(), differs, '\n') + 1 << " is stale. To regenerate it, run:\n"
               << kRegenerate);
  const bool is_up_to_date = generated == stored;
  CHECK(is_up_to_date);
}

TEST_CASE("The manual's tables of keys are up to date") { CheckPage("configuration.md", KeyTables()); }

TEST_CASE("The manual's table of metrics is up to date") { CheckPage("metrics.md", {{"Metrics", MetricTable()}}); }

TEST_CASE("The manual's tables name every key") {
  std::string all;
  for (const auto& [title, table] : KeyTables()) all += table;
  for (const Resource resource : {Resource::kTopic, Resource::kBroker}) {
    for (const Key& key : Keys(resource)) {
      INFO(std::string(key.name));
      CHECK(absl::StrContains(all, Code(key.name)));
    }
  }
}

TEST_CASE("Each metric has one row, and the prefix that the manual's table omits") {
  std::set<absl::string_view> names;
  for (const MetricRow& row : kMetricRows) {
    INFO(std::string(row.name));
    CHECK(absl::StartsWith(row.name, "quorate_"));
    CHECK(names.insert(row.name).second);
  }
}

}  // namespace
}  // namespace quorate::config
