#include "wire/field_writer.h"

#include <bit>
#include <string>

namespace quorate::wire {
namespace {

using Kind = Type::Kind;

// Writes one struct. A pass writes the regular fields, and counts the tagged ones that must be sent.
class FieldWriter final : public Fields {
 public:
  FieldWriter(Writer* out, int16_t version, bool flexible) : Fields(version), out_(*out), flexible_(flexible) {}

  void WriteStruct(Value value) {
    PassOver(value);
    if (!flexible_) return;
    out_.Uvarint(tags_);
    if (tags_ > 0) Tagged(&out_, version()).PassOver(value);
  }

 private:
  // Writes the tagged fields that aren't at their default.
  class Tagged final : public Fields {
   public:
    Tagged(Writer* out, int16_t version) : Fields(version), out_(*out) {}
    using Fields::PassOver;

   private:
    void OnTagged(const char* name, Value field, uint32_t tag, bool is_default) override {
      if (is_default) return;
      Writer value;
      FieldWriter(&value, version(), true).OnField(name, field, {});
      out_.Uvarint(tag);
      out_.Uvarint(static_cast<uint32_t>(value.size()));
      out_.Bytes(value.own());
    }
    Writer& out_;
  };

  void OnTagged(const char* /*name*/, Value /*field*/, uint32_t /*tag*/, bool is_default) override {
    if (!is_default) ++tags_;
  }

  void OnField(const char* /*name*/, Value field, Rule rule) override {
    switch (field.type->kind) {
      case Kind::kBool:
        return out_.Int<int8_t>(field.As<bool>() ? 1 : 0);
      case Kind::kInt8:
        return out_.Int(field.As<int8_t>());
      case Kind::kInt16:
        return out_.Int(field.As<int16_t>());
      case Kind::kErrorCode:
        return out_.Int<int16_t>(field.As<ErrorCode>());
      case Kind::kUint16:
        return out_.Int(field.As<uint16_t>());
      case Kind::kInt32:
        return out_.Int(field.As<int32_t>());
      case Kind::kInt64:
        return out_.Int(field.As<int64_t>());
      case Kind::kDouble:
        return out_.Int(std::bit_cast<uint64_t>(field.As<double>()));
      case Kind::kUuid:
        out_.Int(field.As<Uuid>().high());
        return out_.Int(field.As<Uuid>().low());
      case Kind::kString:
        return WriteBytes(field.As<std::string>(), !rule.bytes);
      case Kind::kView:
        return WriteBytes(field.As<absl::string_view>(), false);
      case Kind::kRecords:
        return WriteRecords(field.As<Records>());
      case Kind::kStruct:
        return WriteFields(field, version(), flexible_, &out_);
      case Kind::kArray:
        return WriteArray(field);
      case Kind::kNullable:
        return WriteNullable(field, rule);
    }
  }

  void WriteLength(int64_t length, bool text) {
    if (flexible_) {
      out_.Uvarint(static_cast<uint32_t>(length + 1));
    } else if (text) {
      out_.Int(static_cast<int16_t>(length));
    } else {
      out_.Int(static_cast<int32_t>(length));
    }
  }

  // These four aren't inlined, so that OnField needs no stack frame for a number.
  [[gnu::noinline]] void WriteBytes(absl::string_view bytes, bool text) {
    WriteLength(static_cast<int64_t>(bytes.size()), text);
    out_.Bytes(bytes);
  }

  [[gnu::noinline]] void WriteRecords(const Records& records) {
    WriteLength(static_cast<int64_t>(SizeOf(records)), false);
    for (const BufferSlice& slice : records) out_.Append(slice);
  }

  [[gnu::noinline]] void WriteArray(Value array) {
    const auto [first, count] = array.type->elements(array.address);
    WriteLength(static_cast<int64_t>(count), false);
    for (size_t i = 0; i < count; ++i) OnField(nullptr, array.Element(first, i), {});
  }

  [[gnu::noinline]] void WriteNullable(Value nullable, Rule rule) {
    const auto [first, count] = nullable.type->elements(nullable.address);
    const Kind inner = nullable.type->element->kind;
    if (inner == Kind::kStruct) out_.Int<int8_t>(count == 0 ? -1 : 1);
    if (count > 0) return OnField(nullptr, nullable.Element(first, 0), rule);
    // Null where the version has no null is sent as an empty value.
    const int64_t length = version() >= rule.nullable_since ? -1 : 0;
    if (inner != Kind::kStruct) WriteLength(length, inner == Kind::kString && !rule.bytes);
  }

  Writer& out_;
  const bool flexible_;
  uint32_t tags_ = 0;
};

}  // namespace

[[gnu::noinline]] void WriteFields(Value of_struct, int16_t version, bool flexible, Writer* out) {
  FieldWriter(out, version, flexible).WriteStruct(of_struct);
}

}  // namespace quorate::wire
