// Checks that a database's files are as private as the log's.
#ifndef QUORATE_TESTS_SERVICE_DATABASES_FILE_MODES_H_
#define QUORATE_TESTS_SERVICE_DATABASES_FILE_MODES_H_

#include <sys/stat.h>

#include <filesystem>
#include <string>

#include "absl/cleanup/cleanup.h"
#include "quorate/system.h"
#include "service/databases/conformance.h"
#include "service/databases/sole_member.h"

namespace quorate::databases_test {

inline void CheckModesAreTheLogs(const std::string& directory) {
  for (const auto& entry : std::filesystem::recursive_directory_iterator(directory)) {
    INFO(entry.path().string());
    const std::filesystem::file_status status = entry.status();
    if (exists(status)) CHECK(static_cast<int>(status.permissions()) == (is_directory(status) ? 0750 : 0640));
  }
}

// `make` returns a state machine that takes `record`. `file` is one of its files that outlasts a restart.
template <typename Make>
void CheckFileModes(Make make, const std::string& record, const std::string& file) {
  const absl::Cleanup restore = [before = ::umask(022)] { ::umask(before); };
  const testing::TempDir root;
  const std::string path = root / ("state/" + file);
  for (const int mode : {0, 0644, 0600}) {
    if (mode != 0) std::filesystem::permissions(path, static_cast<std::filesystem::perms>(mode));
    const auto machine = make(root / "state");
    const auto member = OpenSoleMember(machine.get(), root / "quorum");
    REQUIRE(member->Write(record).ok());
    if (mode == 0600) break;
    if (mode == 0) {
      REQUIRE(member->Backup(root / "backup").ok());
      REQUIRE(PosixFileSystem()->CreateDirectories(root / "copy").ok());
      REQUIRE(member->Read([&] { return AwaitCheckpoint(*machine, root / "copy"); }).ok());
    }
    for (const char* const folder : {"state", "backup", "copy"}) CheckModesAreTheLogs(root / folder);
    CHECK(static_cast<int>(std::filesystem::status(root / "copy").permissions()) == 0750);
  }
  CHECK(static_cast<int>(std::filesystem::status(path).permissions()) == 0600);
}

}  // namespace quorate::databases_test

#endif  // QUORATE_TESTS_SERVICE_DATABASES_FILE_MODES_H_
