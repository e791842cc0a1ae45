#include "cli/common/file_access.h"

#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "cli/common/context.h"
#include "cli/server/container_mounts.h"
#include "quorate/text.h"

namespace quorate::cli {
namespace {

std::string OwnUserIds() { return absl::StrCat(::geteuid(), ":", ::getegid()); }

std::string OwnUserText() {
  passwd entry = {};
  passwd* found = nullptr;
  std::array<char, 4096> buffer{};
  ::getpwuid_r(::geteuid(), &entry, buffer.data(), buffer.size(), &found);
  return found == nullptr ? OwnUserIds() : absl::StrCat(found->pw_name, " (", OwnUserIds(), ")");
}

// The obstacle is the deepest part of the path that this process can still see.
std::string RemedyForDeniedPath(std::string path) {
  struct stat info = {};
  while (!path.empty() && ::stat(path.c_str(), &info) != 0) path.resize(path.rfind('/'));
  std::string text = absl::StrCat("This process runs as the user ", OwnUserText());
  const std::string owner = absl::StrCat(info.st_uid, ":", info.st_gid);
  if (!path.empty()) {
    absl::StrAppendFormat(&text, ", and %s belongs to %s with mode %03o", ReadableText(path), owner,
                          info.st_mode & 0777u);
  }
  if (!path.empty() && info.st_uid == ::geteuid()) return text + ". Correct that mode with chmod";
  absl::StrAppend(&text, ". Give this user access (for a data directory: chown -R ", OwnUserIds(), " DIRECTORY)");
  if (info.st_uid == 0) return text;
  if (std::getenv(kImageRootVariable) == nullptr) return text + ", or run as the owner";
  return absl::StrCat(text, ", or run the container with --user ", owner, " (in Compose, user: \"", owner, "\")");
}

}  // namespace

std::string RemedyForAccess(absl::string_view message) {
  if (const size_t end = message.find(absl::StrCat(": Permission denied (errno ", EACCES, ")"));
      end != absl::string_view::npos) {
    const size_t space = message.rfind(" /", end);
    return RemedyForDeniedPath(
        space == absl::string_view::npos ? "" : std::string(message.substr(space + 1, end - space - 1)));
  }
  if (!absl::EndsWith(message, absl::StrCat("(errno ", EROFS, ")")) || std::getenv("NOTIFY_SOCKET") == nullptr)
    return "";
  return "The unit may write only where it is allowed to: add the directory to ReadWritePaths= with systemctl edit. "
         "If it is there already, check the disk";
}

std::string DescribeHiddenDirectory(FileSystem* files, const std::string& directory) {
  const std::string path = files->AbsolutePath(directory).value_or(directory);
  const std::string table = ReadFile(files, "/proc/self/mountinfo").value_or("");
  absl::string_view point, source;  // of the deepest mount that holds the path
  for (const absl::string_view line : absl::StrSplit(table, '\n')) {
    constexpr size_t kSourceField = 3, kPointField = 4;
    const std::vector<absl::string_view> fields = absl::StrSplit(line, ' ');
    if (fields.size() <= kPointField || fields[kPointField].size() < point.size()) continue;
    if (!absl::StartsWith(path + "/", absl::StrCat(fields[kPointField], "/"))) continue;
    point = fields[kPointField];
    source = fields[kSourceField];
  }
  const bool is_private = absl::StrContains(source, "/systemd-private-");
  if (!is_private && !absl::EndsWith(source, "/inaccessible/dir")) return "";
  return absl::StrCat("the unit hides the machine's ", point, " (", is_private ? "PrivateTmp" : "ProtectHome",
                      "=yes), so the node doesn't see ", path, ". Move the data to /var/lib/quorate, or add ",
                      is_private ? "" : "ProtectHome=tmpfs and ", "BindPaths=", path, " with systemctl edit");
}

}  // namespace quorate::cli
