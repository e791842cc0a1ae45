// Tests the reading of real-world text input: byte order marks, other encodings, Windows line endings, and chunks of
// any size.
#include "cli/common/text_input.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "cli/common/client_properties.h"
#include "support/catch.h"

namespace quorate::cli {
namespace {

// Feeds `bytes` to a LineReader in chunks of `piece` bytes, and returns the lines that it reads.
std::vector<std::string> Lines(const std::string& bytes, size_t piece) {
  size_t at = 0;
  LineReader reader([&](char* to, size_t size, absl::Duration) -> absl::StatusOr<std::optional<size_t>> {
    const size_t count = std::min({piece, size, bytes.size() - at});
    std::copy_n(bytes.data() + at, count, to);
    at += count;
    return count;
  });
  std::vector<std::string> lines;
  while (true) {
    absl::StatusOr<LineReader::Line> line = reader.Next(absl::ZeroDuration());
    REQUIRE(line.ok());
    if (line->state == LineReader::State::kEnd) return lines;
    lines.push_back(std::move(line->text));
  }
}

TEST_CASE("A line reader returns the same lines for any line ending and read size, with or without a byte order mark",
          "[cli]") {
  const std::vector<std::string> expected = {"eins", "", "gr\xc3\xbc\xc3\x9f\x65 \xf0\x9f\x98\x80", "last"};
  const std::string text = "eins\n\ngr\xc3\xbc\xc3\x9f\x65 \xf0\x9f\x98\x80\r\nlast";
  for (const size_t piece : {1, 2, 3, 7, 1000}) {
    CAPTURE(piece);
    CHECK(Lines(text, piece) == expected);
    CHECK(Lines(text + "\n", piece) == expected);
    CHECK(Lines("\xef\xbb\xbf" + text, piece) == expected);
  }
  CHECK(Lines("", 1).empty());
  CHECK(Lines("\n", 1) == std::vector<std::string>{""});
}

TEST_CASE("Bytes in an unknown encoding are left unchanged", "[cli]") {
  CHECK(Lines("gr\xfc\xdf\x65\n", 1) == std::vector<std::string>{"gr\xfc\xdf\x65"});
  CHECK(Lines(std::string("a\0b\rc\n", 6), 2) == std::vector<std::string>{std::string("a\0b\rc", 5)});
  CHECK(Lines("\xef\xbb", 1) == std::vector<std::string>{"\xef\xbb"});  // a truncated byte order mark
  CHECK(Lines(std::string("\xff\xfex\0", 4), 1) == std::vector<std::string>{std::string("\xff\xfex\0", 4)});
  CHECK(Lines("\n\xef\xbb\xbfx", 1) == std::vector<std::string>{"", "\xef\xbb\xbfx"});
}

TEST_CASE("A line reader reports that no input is ready, and continues when input arrives", "[cli]") {
  std::vector<std::optional<std::string>> arrivals = {"on", std::nullopt, "e\ntwo", std::nullopt, ""};
  size_t at = 0;
  LineReader reader([&](char* to, size_t, absl::Duration) -> absl::StatusOr<std::optional<size_t>> {
    const std::optional<std::string>& next = arrivals.at(at++);
    if (!next) return std::nullopt;
    std::copy(next->begin(), next->end(), to);
    return next->size();
  });
  CHECK(reader.Next(absl::ZeroDuration())->state == LineReader::State::kNothingYet);
  CHECK(reader.Next(absl::ZeroDuration())->text == "one");
  CHECK(reader.Next(absl::ZeroDuration())->state == LineReader::State::kNothingYet);
  CHECK(reader.Next(absl::ZeroDuration())->text == "two");
  CHECK(reader.Next(absl::ZeroDuration())->state == LineReader::State::kEnd);
}

TEST_CASE("A client's properties are read as Java reads them", "[cli]") {
  const std::vector<ClientProperty> properties = *ParseClientProperties(
      "# a comment\r\n\r\nacks=all\r\n  linger.ms : 5  \r\nkey.separator=\\t\n! another\nempty\n"
      "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \\\n"
      "    username=\"a=b\" \\\n    password=\"p\";\nlast=1",
      "f");
  const auto at = [&](size_t i) {
    return properties.at(i).key + "|" + properties.at(i).value + "|" + properties.at(i).where;
  };
  REQUIRE(properties.size() == 6);
  CHECK(at(0) == "acks|all|f, line 3");
  CHECK(at(1) == "linger.ms|5|f, line 4");
  CHECK(at(2) == "key.separator|\t|f, line 5");
  CHECK(at(3) == "empty||f, line 7");
  CHECK(at(4) ==
        "sasl.jaas.config|org.apache.kafka.common.security.plain.PlainLoginModule required username=\"a=b\" "
        "password=\"p\";|f, line 8");
  CHECK(at(5) == "last|1|f, line 11");
}

TEST_CASE("A client's file refuses what a node's file refuses, and shows no password", "[cli]") {
  const auto refusal = [](const std::string& text) {
    return std::string(ParseClientProperties(text, "f").status().message());
  };
  CHECK(refusal("# B\xfcro\nssl.key.password=Z\xfcrich\n") ==
        "f, line 2: this line isn't UTF-8 text: save the file as UTF-8");
  CHECK(refusal("ssl.key.password=a\\ub\n") == "f, line 1: \\u must be followed by four hexadecimal digits");
}

TEST_CASE("A client property's value may end with an escaped space", "[cli]") {
  const auto value = [](const std::string& text) { return ParseClientProperties(text, "f")->at(0).value; };
  CHECK(value("key.separator=\\ \n") == " ");
  CHECK(value("key.separator=,\\   \r\n") == ", ");
  CHECK(value("key.separator=\\\\ \n") == "\\");
}

}  // namespace
}  // namespace quorate::cli
