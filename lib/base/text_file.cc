// Defines ReadTextFile of quorate/text.h.
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <memory>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "quorate/file_system.h"
#include "quorate/status.h"
#include "quorate/text.h"

namespace quorate {
namespace {

absl::Status BadTextFile(const std::string& path, absl::string_view why, Reason reason = Reason::kInvalidArgument) {
  return MakeError(reason, Outcome::kNotApplied, absl::StrCat(path, " ", why));
}

// Stops once it has more than `bytes_max`.
absl::Status ReadStream(int descriptor, const std::string& path, size_t bytes_max, std::string* text) {
  std::array<char, 16 << 10> buffer{};
  while (text->size() <= bytes_max) {
    const ssize_t count = ::read(descriptor, buffer.data(), buffer.size());
    if (count == 0) break;
    if (count > 0) {
      text->append(buffer.data(), static_cast<size_t>(count));
    } else if (errno != EINTR) {
      return BadTextFile(path, absl::StrCat("can't be read: ", std::strerror(errno)));
    }
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::string> ReadTextFile(FileSystem* files, const std::string& path, size_t bytes_max, Pipes pipes) {
  const absl::StatusOr<bool> exists = files->Exists(path);
  if (!exists.ok()) return exists.status();
  if (!*exists) return BadTextFile("the file " + path, "doesn't exist");
  if (files->IsDirectory(path).value_or(false)) return BadTextFile(path, "is a directory; specify a file");
  if (struct stat info = {}; pipes == Pipes::kRefuse && ::stat(path.c_str(), &info) == 0 && S_ISFIFO(info.st_mode)) {
    return BadTextFile(path, "is a pipe; specify a file");
  }
  const absl::StatusOr<std::unique_ptr<File>> file = files->Open(path, OpenMode::kRead);
  if (!file.ok()) return file.status();
  const absl::StatusOr<uint64_t> size = (*file)->Size();
  if (!size.ok()) return size.status();
  std::string text;
  absl::Status read;
  if (*size == 0 && (*file)->descriptor() >= 0) {
    // A pipe or a file in /proc has the size 0 whatever it holds.
    read = ReadStream((*file)->descriptor(), path, bytes_max, &text);
  } else if (*size <= bytes_max) {
    read = (*file)->ReadAt(0, static_cast<size_t>(*size), &text);
  }
  if (!read.ok()) return read;
  if (*size > bytes_max || text.size() > bytes_max) {
    return BadTextFile(path, absl::StrCat("has more than the allowed ", bytes_max, " bytes"), Reason::kTooLarge);
  }
  if (absl::StartsWith(text, kByteOrderMark)) text.erase(0, kByteOrderMark.size());
  return text;
}

}  // namespace quorate
