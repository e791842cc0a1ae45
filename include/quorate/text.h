// File: quorate/text.h
//
// Reads the text files that people write, and makes text from outside safe to show. quorate uses these functions for
// all its own files, messages and logs.
//
//   absl::StatusOr<std::string> text = quorate::ReadTextFile(quorate::PosixFileSystem(), path);
//   if (!text.ok()) std::cerr << quorate::ReadableText(text.status().message()) << '\n';
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_TEXT_H_
#define QUORATE_TEXT_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "quorate/language.h"

namespace quorate {

class FileSystem;

// ---- Reading ----

// Some editors put it before a file's first character.
inline constexpr absl::string_view kByteOrderMark = "\xef\xbb\xbf";
inline constexpr size_t kTextFileBytesMax = 1u << 20;

// Opening a pipe waits for its writer, and a second read would find it empty.
enum class Pipes : uint8_t { kRefuse, kRead };

// Returns the file's bytes, without a leading byte order mark. It blocks, and an error names the path. Text files are
// UTF-8, but a comment may hold any bytes, so it is the parser that checks the keys and values.
absl::StatusOr<std::string> ReadTextFile(FileSystem* files, const std::string& path,
                                         size_t bytes_max = kTextFileBytesMax, Pipes pipes = Pipes::kRefuse);

bool IsUtf8(absl::string_view text);
// For formats without comments. Names the first line that isn't UTF-8 or has a zero byte, with the remedy. Returns an
// empty string if there is none.
std::string DescribeEncodingProblem(absl::string_view text);

struct PropertyLine {
  std::string key = {};
  std::string value = {};  // without blanks at its end, unless they are escaped
  int number = 0;          // of its first line, from 1
};
// Parses Java's properties format, as a node parses its own file. A key may come twice. An error names `file` and the
// line, and quotes nothing. It is in quorate::config, which comes with quorate::cluster.
absl::StatusOr<std::vector<PropertyLine>> ParsePropertyLines(absl::string_view text, absl::string_view file);

// ---- Showing ----

// Escapes text, so that it can't forge a line, move a terminal's cursor or reorder what follows. Control characters,
// line separators, bidirectional controls and invalid bytes become \n, \x1b, \u202e and the like. A second call changes
// nothing.
std::string ReadableText(absl::string_view text);
// Like ReadableText, but quoted, for use as one value of a log line.
std::string QuotedText(absl::string_view text);
// Like ReadableText, for use as one argument of a command that a shell will read. Only quoted where it must be.
std::string ShellWord(absl::string_view text);
// Gives the same characters JSON's escapes. `json` is a serialised document, and keeps its meaning.
std::string ReadableJson(absl::string_view json);

// Serialises a document of nlohmann::json that way. Invalid UTF-8, for which that library would throw, becomes U+FFFD.
template <typename Json>
std::string JsonText(const Json& document, int indent = -1) {
  return ReadableJson(document.dump(indent, ' ', false, Json::error_handler_t::replace));
}

}  // namespace quorate

#endif  // QUORATE_TEXT_H_
