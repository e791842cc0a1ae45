// A temporary directory for a test. With QUORATE_KEEP_FILES set it stays, so that one can read the logs of a failure.
#ifndef QUORATE_TESTS_SUPPORT_TEMP_DIR_H_
#define QUORATE_TESTS_SUPPORT_TEMP_DIR_H_

#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <system_error>

#include "support/catch.h"

namespace quorate::testing {

// Members that use the directory are declared after it, so that they are destroyed first.
class TempDir {
 public:
  TempDir() { REQUIRE(::mkdtemp(path_.data()) != nullptr); }
  ~TempDir() {
    if (std::getenv("QUORATE_KEEP_FILES") != nullptr) {
      std::fprintf(stderr, "kept %s\n", path_.c_str());
      return;
    }
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }
  TempDir(const TempDir&) = delete;
  TempDir& operator=(const TempDir&) = delete;

  [[nodiscard]] const std::string& path() const { return path_; }
  [[nodiscard]] std::string operator/(const std::string& name) const { return path_ + "/" + name; }
  // Returns the file's path.
  std::string Write(const std::string& name, const std::string& text) const {
    std::ofstream(*this / name) << text;
    return *this / name;
  }

 private:
  std::string path_ = std::filesystem::temp_directory_path() / "quorate-test-XXXXXX";
};

}  // namespace quorate::testing

#endif  // QUORATE_TESTS_SUPPORT_TEMP_DIR_H_
