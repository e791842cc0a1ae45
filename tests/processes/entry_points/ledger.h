// The application: it lists the first word of each record, so that a lost or repeated write shows. Each of its
// callbacks passes a fault (faults.h).
#ifndef QUORATE_TESTS_PROCESSES_ENTRY_POINTS_LEDGER_H_
#define QUORATE_TESTS_PROCESSES_ENTRY_POINTS_LEDGER_H_

#include <string>

#include "quorate/disk_state_machine.h"
#include "quorate/sharded_state.h"

namespace quorate::entry_points {

struct Settings;

void AppendFirstWord(absl::string_view record, std::string* words);

// The ledger is in memory if `database` is empty, and else in SQLite in that folder. Its query lists the words, and the
// question "bad" passes a fault first.
ReplicaMachine NewLedger(const std::string& database);
ReplicaMachine NewSqlLedger(const std::string& database);
ReplicaMachine NewSqlScript(const Settings& settings);
ReplicaMachine NewRocksLedger(const std::string& database);
absl::StatusOr<std::string> DigestOf(const ReplicaMachine& ledger);

// `Dependencies` has the fields state_machine and disk_state_machine.
template <typename Dependencies>
void Attach(const ReplicaMachine& ledger, Dependencies* dependencies) {
  if (ledger.machine->keeps_state_on_disk()) {
    dependencies->disk_state_machine = static_cast<DiskStateMachine*>(ledger.machine.get());
  } else {
    dependencies->state_machine = ledger.machine.get();
  }
}

}  // namespace quorate::entry_points

#endif  // QUORATE_TESTS_PROCESSES_ENTRY_POINTS_LEDGER_H_
