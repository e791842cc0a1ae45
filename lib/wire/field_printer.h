// File: wire/field_printer.h
//
// Shows a message as JSON by its description. Only for wire/describe.h.
//
// Not thread-safe; one for each message.
#ifndef QUORATE_WIRE_FIELD_PRINTER_H_
#define QUORATE_WIRE_FIELD_PRINTER_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "wire/rule.h"

namespace quorate::wire {

// "a \"quoted\" text", as JSON writes it.
std::string Quoted(absl::string_view text);
// Bytes: as text if they are printable, else "hex:00ff".
std::string QuotedBytes(absl::string_view bytes);

class FieldPrinter {
 public:
  explicit FieldPrinter(int16_t version) : version_(version) {}

  template <typename Struct>
  [[gnu::cold]] void Print(const Struct& message) {
    Put('{');
    for (const bool tagged : {false, true}) {
      Fields fields{*this, tagged};
      Describe(fields, message);
    }
    Put('}');
  }

  [[nodiscard]] std::string& text() { return text_; }

 private:
  // Those that stand in their place or, behind them, the tagged ones: the order on the wire.
  struct Fields {
    FieldPrinter& printer;
    bool tagged;
    template <typename T>
    void operator()(const char* name, const T& field, const Rule& rule = {}) {
      if (!tagged && rule.Has(printer.version_)) printer.PrintNamed(name, field, rule);
    }
    template <typename T>
    void operator()(const char* name, const T& field, const Tag& tag) {
      if (tagged && IsSent(field, tag, printer.version_)) printer.PrintNamed(name, field, {});
    }
  };

  // Text is for people: small code matters here, and speed doesn't.
  [[gnu::noinline]] void Put(char c) { text_ += c; }
  [[gnu::noinline]] void PutName(const char* name) {
    absl::StrAppend(&text_, text_.back() == '{' ? "\"" : ",\"", name, "\":");
  }
  template <typename T>
  [[gnu::noinline]] void PrintNamed(const char* name, const T& field, const Rule& rule) {
    PutName(name);
    PrintField(field, rule);
  }

  template <typename T>
  void PrintField(const T& field, const Rule& rule) {
    if constexpr (std::is_same_v<T, bool>) {
      text_ += field ? "true" : "false";
    } else if constexpr (kIsNumber<T>) {
      absl::StrAppend(&text_, field);
    } else if constexpr (std::is_same_v<T, Uuid>) {
      absl::StrAppend(&text_, "\"", field.ToString(), "\"");
    } else if constexpr (std::is_same_v<T, std::string>) {
      text_ += rule.bytes ? QuotedBytes(field) : Quoted(field);
    } else if constexpr (std::is_same_v<T, absl::string_view>) {
      absl::StrAppend(&text_, "\"", field.size(), " bytes\"");
    } else {
      Print(field);
    }
  }

  void PrintField(const Records& field, const Rule& /*rule*/) {
    size_t size = 0;
    for (const Piece& piece : field) size += piece.size();
    absl::StrAppend(&text_, "\"", size, " bytes\"");
  }

  template <typename T>
  void PrintField(const std::vector<T>& field, const Rule& /*rule*/) {
    Put('[');
    for (const T& element : field) {
      if (&element != field.data()) Put(',');
      PrintField(element, {});
    }
    Put(']');
  }

  template <typename T>
  void PrintField(const std::optional<T>& field, const Rule& rule) {
    if (field.has_value()) {
      PrintField(*field, rule);
    } else {
      text_ += "null";
    }
  }

  const int16_t version_;
  std::string text_;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_FIELD_PRINTER_H_
