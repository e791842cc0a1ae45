// Tests the handling of text from outside the process: UTF-8 validation, how invalid bytes are displayed, and the
// escape sequences of Java's property files.
#include "base/utf8.h"

#include <string>

#include "base/java_escapes.h"
#include "support/catch.h"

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
  CHECK(Utf8FromLatin1("Z\xfcrich \xa9") == "Z\xc3\xbcrich \xc2\xa9");
}

TEST_CASE("Control characters and invalid bytes in messages are escaped, and other text is kept") {
  CHECK(ReadableText("\xed\x95\x9c\xea\xb8\x80 a'b\"c\\") == "\xed\x95\x9c\xea\xb8\x80 a'b\"c\\");
  CHECK(ReadableText("a\n\x1b[31m\x7f") == "a\\x0a\\x1b[31m\\x7f");
  CHECK(QuotedText("a \"b\" \\ \xc3\xbc\n") == "\"a \\\"b\\\" \\\\ \xc3\xbc\\x0a\"");
  CHECK(ReadableText("\xc2\x9b|\xc2\xa0|\xff|\xe6\x9d") == "\\xc2\\x9b|\xc2\xa0|\\xff|\\xe6\\x9d");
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
