#include <rocksdb/options.h>

#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "ledger.h"
#include "quorate/rocksdb_state_machine.h"

namespace quorate::entry_points {
namespace {

// A second column family numbers the records. If it were lost, later records would overwrite earlier ones.
class RocksLedger final : public RocksDbStateMachine {
 public:
  using RocksDbStateMachine::RocksDbStateMachine;

  absl::StatusOr<std::string> Query(absl::string_view) {
    std::string words;
    const absl::Status scanned = Scan("", [&words](absl::string_view, absl::string_view record) {
      AppendFirstWord(record, &words);
      return true;
    });
    if (!scanned.ok()) return scanned;
    return words;
  }

 private:
  absl::Status ApplyRecord(const CommittedRecord& record) override {
    if (record.result != nullptr) AppendFirstWord(record.data, record.result);
    const absl::StatusOr<std::optional<std::string>> last = GetIn("counters", "records");
    if (!last.ok()) return last.status();
    const std::string number = absl::StrCat(std::stoll(last->value_or("0")) + 1);
    const absl::Status counted = PutIn("counters", "records", number);
    return counted.ok() ? Put(number, record.data) : counted;
  }
};

}  // namespace

ReplicaMachine NewRocksLedger(const std::string& database) {
  rocksdb::Options options;
  options.write_buffer_size = 1 << 20;  // so that a scenario sees flushes
  return std::make_unique<RocksLedger>(database, options);
}

}  // namespace quorate::entry_points
