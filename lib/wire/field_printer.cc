// Implements PrintFields (wire/codec.h). PrintFields rarely runs. It is in a separate file so that the build can
// compile it with less optimization.
#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "base/utf8.h"
#include "wire/codec.h"

namespace quorate::wire {
namespace {

using Kind = Type::Kind;

std::string Quoted(absl::string_view text) {
  std::string quoted = "\"";
  for (const char c : text) {
    if (c == '"' || c == '\\') {
      quoted += '\\';
      quoted += c;
    } else if (static_cast<unsigned char>(c) < 0x20) {
      absl::StrAppendFormat(&quoted, "\\u%04x", c);
    } else {
      quoted += c;
    }
  }
  quoted += '"';
  return ReadableJson(quoted);
}

std::string QuotedBytes(absl::string_view bytes) {
  if (std::all_of(bytes.begin(), bytes.end(), absl::ascii_isprint)) return Quoted(bytes);
  return absl::StrCat("\"hex:", absl::BytesToHexString(bytes), "\"");
}

// Prints the fields in wire order: one pass prints the untagged fields, and a second pass prints the tagged fields.
class FieldPrinter final : public Fields {
 public:
  FieldPrinter(int16_t version, std::string* text) : Fields(version), text_(*text) {}

  void PrintStruct(Value value) {
    text_ += '{';
    PassOver(value);
    tagged_ = true;
    PassOver(value);
    text_ += '}';
  }

 private:
  void OnField(const char* name, Value field, Rule rule) override {
    if (!tagged_) PrintNamed(name, field, rule);
  }
  void OnTagged(const char* name, Value field, uint32_t /*tag*/, bool is_default) override {
    if (tagged_ && !is_default) PrintNamed(name, field, {});
  }

  void PrintNamed(const char* name, Value field, Rule rule) {
    absl::StrAppend(&text_, text_.back() == '{' ? "\"" : ",\"", name, "\":");
    Print(field, rule);
  }

  void Print(Value value, Rule rule) {
    switch (value.type->kind) {
      case Kind::kBool:
        return Put(value.As<bool>() ? "true" : "false");
      case Kind::kInt8:
        return Put(value.As<int8_t>());
      case Kind::kInt16:
        return Put(value.As<int16_t>());
      case Kind::kErrorCode:
        return Put(int16_t{value.As<ErrorCode>()});
      case Kind::kUint16:
        return Put(value.As<uint16_t>());
      case Kind::kInt32:
        return Put(value.As<int32_t>());
      case Kind::kInt64:
        return Put(value.As<int64_t>());
      case Kind::kDouble:
        return Put(value.As<double>());
      case Kind::kUuid:
        return Put(Quoted(value.As<Uuid>().ToString()));
      case Kind::kString:
        return Put(rule.bytes ? QuotedBytes(value.As<std::string>()) : Quoted(value.As<std::string>()));
      case Kind::kView:
        return PrintSize(value.As<absl::string_view>().size());
      case Kind::kRecords:
        return PrintSize(SizeOf(value.As<Records>()));
      case Kind::kStruct:
        return FieldPrinter(version(), &text_).PrintStruct(value);
      case Kind::kArray:
        return PrintArray(value);
      case Kind::kNullable: {
        const auto [first, count] = value.type->elements(value.address);
        return count == 0 ? Put("null") : Print(value.Element(first, 0), rule);
      }
    }
  }

  void PrintArray(Value array) {
    const auto [first, count] = array.type->elements(array.address);
    text_ += '[';
    for (size_t i = 0; i < count; ++i) {
      if (i > 0) text_ += ',';
      Print(array.Element(first, i), {});
    }
    text_ += ']';
  }

  void PrintSize(uint64_t bytes) { absl::StrAppend(&text_, "\"", bytes, " bytes\""); }
  void Put(const absl::AlphaNum& text) { absl::StrAppend(&text_, text); }

  std::string& text_;
  bool tagged_ = false;
};

}  // namespace

std::string PrintFields(Value of_struct, int16_t version) {
  std::string text;
  FieldPrinter(version, &text).PrintStruct(of_struct);
  return text;
}

}  // namespace quorate::wire
