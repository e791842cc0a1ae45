// Tests the state machine with quorate's conformance suite.
#include "database.h"

#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <stdexcept>

#include "absl/strings/str_cat.h"
#include "quorate/testing/disk_state_machine_conformance.h"

namespace {

class Fixture : public quorate::testing::DiskStateMachineFixture {
 public:
  Fixture() {
    if (mkdtemp(directory_.data()) == nullptr) throw std::runtime_error("can't make " + directory_);
  }
  ~Fixture() override { std::filesystem::remove_all(directory_); }

  std::string scratch_directory() const override { return directory_; }
  std::unique_ptr<quorate::DiskStateMachine> Make(const std::string& directory) override {
    return std::make_unique<sql::Database>(directory);
  }
  std::string Record(int index) override {
    if (index == 0) return "CREATE TABLE numbers (id INTEGER PRIMARY KEY, value)";
    return absl::StrCat("INSERT INTO numbers (value) VALUES (", index, ") RETURNING id");
  }
  absl::StatusOr<std::string> Dump(quorate::DiskStateMachine& machine) override {
    auto answer = static_cast<sql::Database&>(machine).Query("SELECT * FROM numbers ORDER BY id");
    if (!answer.ok()) return answer.status();
    return std::get<quorate::DeferredAnswer>(*std::move(answer))();
  }

 private:
  std::string directory_ = std::filesystem::temp_directory_path() / "replicated-sqlite-XXXXXX";
};

}  // namespace

int main() {
  int failures = 0;
  for (const auto& test : quorate::testing::DiskStateMachineConformance()) {
    Fixture fixture;
    const absl::Status status = test.run(fixture);
    std::cout << test.name << ": " << status << "\n";
    failures += !status.ok();
  }
  return failures == 0 ? 0 : 1;
}
