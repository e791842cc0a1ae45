#include "quorate/sql_value.h"

#include <sqlite3.h>

namespace quorate {

SqlValue SqlValue::Blob(absl::string_view bytes) {
  SqlValue value(bytes);
  value.type_ = Type::kBlob;
  return value;
}

std::string SqlValue::ToString() const {
  if (type_ == Type::kNull) return "NULL";
  if (type_ == Type::kInteger) return std::to_string(integer_);
  if (type_ != Type::kReal) return bytes_;
  char digits[32];
  return sqlite3_snprintf(sizeof digits, digits, "%!.15g", real_);
}

}  // namespace quorate
