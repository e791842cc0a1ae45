// Tests the handling of text from outside the process: UTF-8 validation, how invalid bytes are displayed, and the
// escape sequences of Java's property files.
#include "base/utf8.h"

#include <sys/stat.h>

#include <cstdint>
#include <string>

#include "absl/strings/str_format.h"
#include "base/java_escapes.h"
#include "quorate/cluster_name.h"
#include "quorate/system.h"
#include "support/catch.h"
#include "support/temp_dir.h"

namespace quorate {
namespace {

TEST_CASE("UTF-8 validation accepts only complete, shortest encodings of valid code points") {
  for (const char* good :
       {"", "a", "Z\xc3\xbcrich", "\xed\x95\x9c\xea\xb8\x80", "\xf0\x9f\x90\x98", "\xf4\x8f\xbf\xbf"}) {
    INFO(good);
    CHECK(IsUtf8(good));
  }
  for (const char* bad : {"\xfc", "\x80", "a\xc3", "\xc0\xaf", "\xe0\x80\xaf", "\xed\xa0\x80", "\xf4\x90\x80\x80",
                          "\xf8\x88\x80\x80\x80", "\xc3(", "\xe6\x9d"}) {
    INFO(ReadableText(bad));
    CHECK_FALSE(IsUtf8(bad));
  }
}

TEST_CASE("Control characters and invalid bytes in messages are escaped, and other text is kept") {
  CHECK(ReadableText("\xed\x95\x9c\xea\xb8\x80 a'b\"c\\") == "\xed\x95\x9c\xea\xb8\x80 a'b\"c\\");
  CHECK(ReadableText("a\n\x1b[31m\x7f") == "a\\n\\x1b[31m\\x7f");
  CHECK(QuotedText("a \"b\" \\ \xc3\xbc\n") == "\"a \\\"b\\\" \\\\ \xc3\xbc\\n\"");
  CHECK(ReadableText("\xc2\x9b|\xc2\xa0|\xff|\xe6\x9d") == "\\u009b|\xc2\xa0|\\xff|\\xe6\\x9d");
}

TEST_CASE("A shell reads a word back, which is quoted only if it must be") {
  CHECK(ShellWord("1@a.b:9093,x=/y_z-0") == "1@a.b:9093,x=/y_z-0");
  CHECK(ShellWord("") == "''");
  CHECK(ShellWord("it's $(a);\n") == R"('it'\''s $(a);\n')");
}

TEST_CASE("Text and JSON escape the same characters, and a second pass changes nothing") {
  for (const char32_t character : {0x80, 0x9b, 0x61c, 0x200f, 0x2028, 0x202e, 0x2066}) {
    std::string text;
    AppendUtf8(character, &text);
    const std::string escape = absl::StrFormat("\\u%04x", uint32_t{character});
    CHECK(ReadableText(text) == escape);
    CHECK(ReadableText(escape) == escape);
    CHECK(ReadableJson("[\n\"" + text + "\xc3\xbc\"]") == "[\n\"" + escape + "\xc3\xbc\"]");
  }
  CHECK(ReadableJson("\"\x7f\"") == "\"\\u007f\"");
}

TEST_CASE("A cluster's name may have a bidirectional mark, but no control character") {
  CHECK(ParseClusterId("a\xe2\x80\x8f").ok());
  CHECK_FALSE(ParseClusterId("a\xc2\x9b").ok());
  CHECK_FALSE(ParseClusterId("a\xff").ok());
}

TEST_CASE("A text file loses its byte order mark and nothing else, and another encoding is named with its line") {
  const testing::TempDir dir;
  const auto read = [&](const std::string& path) {
    const absl::StatusOr<std::string> text = ReadTextFile(PosixFileSystem(), path, 16);
    return text.value_or(std::string(text.status().message()));
  };
  CHECK(read(dir.Write("marked", "\xef\xbb\xbfx\r\n\xef\xbb\xbf\xfc")) == "x\r\n\xef\xbb\xbf\xfc");
  const std::string wide("\xff\xfex\0", 4);
  CHECK(read(dir.Write("wide", wide)) == wide);
  CHECK(read(dir.Write("long", std::string(17, 'x'))) == dir / "long has more than the allowed 16 bytes");
  REQUIRE(::mkfifo((dir / "pipe").c_str(), 0600) == 0);
  CHECK(read(dir / "pipe") == dir / "pipe is a pipe; specify a file");
  CHECK(DescribeEncodingProblem("Z\xc3\xbcrich\n").empty());
  CHECK(DescribeEncodingProblem("a\r\nZ\xfcrich") == "line 2 isn't UTF-8 text: save the file as UTF-8");
  CHECK_FALSE(DescribeEncodingProblem(wide.substr(2)).empty());
}

TEST_CASE("The escape sequences of Java's property files are encoded and decoded") {
  const auto unescaped = [](const std::string& text) {
    std::string out;
    return UnescapeJava(text, &out) ? out : "no";
  };
  CHECK(unescaped("a\\tb\\u00fc\\:\\\\") == "a\tb\xc3\xbc:\\");
  CHECK(unescaped("\\ud83d\\udc18") == "\xf0\x9f\x90\x98");
  CHECK(unescaped("\\ud83dx") == "\xef\xbf\xbdx");
  CHECK(unescaped("\\ud83d\\u0041") ==
        "\xef\xbf\xbd"
        "A");
  CHECK(unescaped("\\u12") == "no");
  CHECK(unescaped("\\ud83d\\u12") == "no");
  for (const std::string text : {" my cluster ", "a=b:c\\d#!", "\xed\x95\x9c \xf0\x9f\x90\x98 \xc3\xbc", "x\ny", " "}) {
    const std::string escaped = EscapeJavaValue(text);
    INFO(escaped);
    CHECK(unescaped(escaped) == text);
    CHECK(escaped.front() != ' ');
    CHECK(escaped.back() != ' ');
    for (const char c : escaped) CHECK((c >= ' ' && c < 0x7f));
  }
}

}  // namespace
}  // namespace quorate
