#include "support/table_cell.h"

#include <cmath>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"

namespace quorate::bench {

TableCell TableCell::FromJson(const nlohmann::json& json) {
  if (json.is_null()) return nullptr;
  if (json.is_string()) return json.get<std::string>();
  if (json.is_number_integer()) return json.get<int64_t>();
  return json.get<double>();
}

nlohmann::json TableCell::ToJson() const {
  return std::visit([](const auto& value) { return nlohmann::json(value); }, value_);
}

std::string TableCell::ToText() const {
  if (const auto* text = std::get_if<std::string>(&value_)) return *text;
  if (const auto* count = std::get_if<int64_t>(&value_)) return absl::StrCat(*count);
  const auto* number = std::get_if<double>(&value_);
  if (number == nullptr) return "-";
  const double size = std::abs(*number);
  return absl::StrFormat("%.*f", size >= 1000 ? 0 : size >= 100 ? 1 : size >= 10 ? 2 : 3, *number);
}

}  // namespace quorate::bench
