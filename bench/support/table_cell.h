// One cell of a benchmark's result table. It holds a string, an integer or a floating-point number. An empty cell means
// "not measured".
//
// The class doesn't use nlohmann::json as its storage, because those templates would dominate the compile time of each
// file that fills a table.
#ifndef QUORATE_BENCH_SUPPORT_TABLE_CELL_H_
#define QUORATE_BENCH_SUPPORT_TABLE_CELL_H_

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <utility>
#include <variant>

namespace quorate::bench {

class TableCell {
 public:
  // NOLINTBEGIN(google-explicit-constructor): a row is a list of its values.
  TableCell(std::nullptr_t = nullptr) {}
  TableCell(std::string text) : value_(std::move(text)) {}
  TableCell(const char* text) : value_(std::string(text)) {}
  TableCell(std::integral auto count) : value_(static_cast<int64_t>(count)) {}
  TableCell(double number) : value_(number) {}
  // NOLINTEND(google-explicit-constructor)

  // Throws nlohmann::json::type_error for an array, an object or a boolean.
  static TableCell FromJson(const nlohmann::json& json);
  [[nodiscard]] nlohmann::json ToJson() const;
  // Formats a measured number with four significant digits, a count in full, and an empty cell as a dash.
  [[nodiscard]] std::string ToText() const;

 private:
  std::variant<std::nullptr_t, std::string, int64_t, double> value_;
};

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_SUPPORT_TABLE_CELL_H_
