// Tests the search for the topics that match a regex subscription.
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "broker/groups/consumer/consumer_topics.h"
#include "broker/groups/topics.h"
#include "support/catch.h"

namespace quorate::groups {
namespace {

std::vector<std::string> Find(const std::string& regex, const MetadataImagePtr& image, int* slices = nullptr) {
  REQUIRE(CheckRegex(regex).ok());
  TopicSearch search(regex, image);
  while (!search.Continue()) {
  }
  if (slices != nullptr) *slices = search.slices();
  return search.found();
}

using Names = std::vector<std::string>;

TEST_CASE("a regular expression selects the topics whose whole name matches") {
  const MetadataImagePtr image =
      ImageOf({{"mails", 1}, {"mails-eu", 1}, {"mails-us", 1}, {"orders", 1}, {"ordersx", 1}, {"a.b", 1}, {"a_c", 1}});
  CHECK(Find("mails", image) == Names{"mails"});
  CHECK(Find("mails.*", image) == Names{"mails", "mails-eu", "mails-us"});
  CHECK(Find("mails-(eu|us)|orders", image) == Names{"mails-eu", "mails-us", "orders"});
  CHECK(Find(".*s", image) == Names{"mails", "mails-us", "orders"});
  CHECK(Find("(?i)ORDERS", image) == Names{"orders"});
  CHECK(Find("a\\..", image) == Names{"a.b"});
  CHECK(Find("[^m].*", image) == Names{"a.b", "a_c", "orders", "ordersx"});
  CHECK(Find("^orders$", image) == Names{"orders"});
  CHECK(Find("", image).empty());
  CHECK(Find("zzz", image).empty());
}

TEST_CASE("invalid or too expensive regular expressions are refused") {
  CHECK(CheckRegex("(").message() == "missing ): (");
  CHECK_FALSE(CheckRegex("(?=x)y").ok());  // RE2 doesn't support lookahead
  CHECK_FALSE(CheckRegex("((a{100}){100}){100}").ok());
  CHECK_FALSE(CheckRegex(std::string(40'000, 'a')).ok());
  std::string list = "t0";
  for (int i = 1; i < 1000; ++i) absl::StrAppend(&list, "|some-topic-", i);
  CHECK(CheckRegex(list).ok());
}

// This regex is a worst case: at each character, hundreds of partial matches are still alive.
TEST_CASE("a slow regular expression is evaluated over several calls of Continue()") {
  std::vector<NamedTopic> topics;
  for (int i = 0; i < 3000; ++i) topics.push_back({absl::StrCat("ab", std::string(100, i % 2 == 0 ? 'a' : 'b'), i), 1});
  const MetadataImagePtr image = ImageOf(topics);
  int slices = 0;
  CHECK(Find("(a|b|[0-9])*a(a|b|[0-9]){90}", image, &slices).size() == 1500);
  CHECK(slices > 1);
  CHECK(Find("ab.*", image, &slices).size() == 3000);
}

}  // namespace
}  // namespace quorate::groups
