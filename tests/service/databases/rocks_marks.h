// A small application on RocksDB, as release 0.5 could have it.
#ifndef QUORATE_TESTS_SERVICE_DATABASES_ROCKS_MARKS_H_
#define QUORATE_TESTS_SERVICE_DATABASES_ROCKS_MARKS_H_

#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "quorate/rocksdb_state_machine.h"
#include "support/catch.h"

namespace quorate::databases_test {

// The record "KEY" adds a mark to that key and returns its marks, and "-KEY" deletes it.
struct RocksMarks : RocksDbStateMachine {
  using RocksDbStateMachine::Delete;
  using RocksDbStateMachine::Put;
  using RocksDbStateMachine::RocksDbStateMachine;
  absl::Status ApplyRecord(const CommittedRecord& record) override {
    absl::string_view key = record.data;
    if (absl::ConsumePrefix(&key, "-")) return Delete(key);
    const std::string marks = Get(key).value_or(std::nullopt).value_or("") + "|";
    if (record.result != nullptr) *record.result = marks;
    return Put(key, marks);
  }
  std::string Dump(absl::string_view first = "") {
    std::string text;
    const absl::Status scanned = Scan(first, [&text](absl::string_view key, absl::string_view value) {
      absl::StrAppend(&text, key, value);
      return true;
    });
    CHECK(scanned.ok());
    return text;
  }
};

}  // namespace quorate::databases_test

#endif  // QUORATE_TESTS_SERVICE_DATABASES_ROCKS_MARKS_H_
