// File: service/databases/sqlite/migration_text.h
//
// The marks at the front of a migration's logged text. Before the database's key (logged_key.h), the text itself
// says by which rules it runs, and the records after it. A program without the same marks has another text, and so
// holds the migration up. The functions are pure.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_MIGRATION_TEXT_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_MIGRATION_TEXT_H_

#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "quorate/sqlite_state_machine.h"

namespace quorate::databases {

inline constexpr absl::string_view kWithoutForeignKeys = "/* below foreign_keys_from */ ";
// An observer of release 1.0 holds nothing up. A comment would let it refuse what the others apply, and go on. A
// function that it lacks halts it.
inline constexpr absl::string_view kWithRules2 = "SELECT quorate_rules_2_from(); ";

inline std::string MarkedMigration(const SqliteOptions& options, int32_t number, absl::string_view sql) {
  return absl::StrCat(number < options.foreign_keys_from ? kWithoutForeignKeys : "",
                      number >= options.rules_2_from ? kWithRules2 : "", sql);
}

struct MigrationText {
  explicit MigrationText(absl::string_view logged)
      : enforces_keys(!absl::ConsumePrefix(&logged, kWithoutForeignKeys)),
        has_rules_2(absl::ConsumePrefix(&logged, kWithRules2)),
        sql(logged) {}

  bool enforces_keys;
  bool has_rules_2;
  std::string sql;
};

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_MIGRATION_TEXT_H_
