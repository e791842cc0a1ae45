#include "wire/codec.h"

#include <bit>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"

namespace quorate::wire {
namespace {

using Kind = Type::Kind;

// Reads one struct. The struct's Describe function visits each of its fields. The reader calls Describe once to read
// the untagged fields in order. Then, for each tag in the input, it calls Describe again to find the field with that
// tag.
class FieldReader final : public Fields {
 public:
  FieldReader(Reader* in, int16_t version, bool flexible, Weighing weighing = {})
      : Fields(version), in_(*in), flexible_(flexible), weight_(weighing.weight), name_bytes_(weighing.name_bytes) {}

  void ReadStruct(Value value) {
    PassOver(value);
    if (flexible_) ReadTagged(value);
  }

  [[nodiscard]] const char* failed() const { return failed_; }

 private:
  // Reads the field that has the given tag. Does nothing if the struct has no such field.
  class OfTag final : public Fields {
   public:
    OfTag(FieldReader* reader, uint32_t tag) : Fields(reader->version()), reader_(*reader), tag_(tag) {}
    using Fields::PassOver;

   private:
    void OnTagged(const char* name, Value field, uint32_t tag, bool /*is_default*/) override {
      if (tag == tag_) reader_.OnField(name, field, {});
    }
    FieldReader& reader_;
    const uint32_t tag_;
  };

  void OnField(const char* name, Value field, Rule rule) override {
    if (!in_.ok()) return;
    Read(field, rule);
    Note(name);
  }

  void Note(const char* name) {
    if (!in_.ok() && failed_ == nullptr) failed_ = name;
  }

  void ReadTagged(Value of_struct) {
    for (uint32_t left = in_.Uvarint(); left > 0 && in_.ok(); --left) {
      const uint32_t tag = in_.Uvarint();
      const uint32_t size = in_.Uvarint();
      const size_t behind = in_.rest().size() - size;
      if (!in_.ok() || size > in_.rest().size()) {
        in_.Fail();
        break;
      }
      OfTag(this, tag).PassOver(of_struct);
      // Skip any unread bytes of the field. Bytes remain if the tag is unknown, or if a newer client has extended the
      // field.
      if (in_.rest().size() < behind) in_.Fail();
      in_.Bytes(in_.rest().size() - behind);
    }
    Note("tagged fields");
  }

  template <typename T>
  void ReadInt(Value value) {
    value.As<T>() = in_.Int<T>();
  }

  // Inlined, so that reading a numeric field takes a single call.
  [[gnu::always_inline]] void Read(Value value, Rule rule) {
    switch (value.type->kind) {
      case Kind::kInt8:
        return ReadInt<int8_t>(value);
      case Kind::kInt16:
        return ReadInt<int16_t>(value);
      case Kind::kErrorCode:
        value.As<ErrorCode>() = ErrorCode{in_.Int<int16_t>()};
        return;
      case Kind::kUint16:
        return ReadInt<uint16_t>(value);
      case Kind::kInt32:
        return ReadInt<int32_t>(value);
      case Kind::kInt64:
        return ReadInt<int64_t>(value);
      case Kind::kBool:
        value.As<bool>() = in_.Int<int8_t>() != 0;
        return;
      case Kind::kDouble:
        value.As<double>() = std::bit_cast<double>(in_.Int<uint64_t>());
        return;
      case Kind::kUuid: {
        const auto high = in_.Int<uint64_t>();
        value.As<Uuid>() = Uuid(high, in_.Int<uint64_t>());
        return;
      }
      case Kind::kStruct:
        return ReadStruct(value);
      case Kind::kNullable:
        return ReadNullable(value, rule);
      case Kind::kString:
      case Kind::kView:
      case Kind::kRecords:
      case Kind::kArray:
        return Fill(value, Length(*value.type, rule));
    }
  }

  // Reads a length; a negative result means null. In non-flexible versions a string's length has two bytes, and any
  // other length has four.
  int64_t Length(const Type& type, Rule rule) {
    if (flexible_) return static_cast<int64_t>(in_.Uvarint()) - 1;
    return type.kind == Kind::kString && !rule.bytes ? in_.Int<int16_t>() : in_.Int<int32_t>();
  }

  void ReadNullable(Value value, Rule rule) {
    const Type& inner = *value.type->element;
    // A nullable struct has a presence byte instead of a length.
    const int64_t length = inner.kind == Kind::kStruct ? in_.Int<int8_t>() : Length(inner, rule);
    const Value element{value.type->reset(value.address, length < 0 ? 0 : 1), &inner};
    if (length < 0) return version() >= rule.nullable_since ? void() : in_.Fail();
    if (inner.kind == Kind::kStruct) return ReadStruct(element);
    Fill(element, length);
  }

  void Fill(Value value, int64_t length) {
    if (length < 0) return in_.Fail();  // null, where null isn't allowed (K-B1)
    if (value.type->kind == Kind::kArray) return FillArray(value, static_cast<size_t>(length));
    const absl::string_view bytes = in_.Bytes(static_cast<size_t>(length));
    if (value.type->kind == Kind::kString) {
      if (weight_ != nullptr && !weight_->AddText(bytes.size())) return in_.Fail();
      name_bytes_ += bytes.size();
      value.As<std::string>().assign(bytes.data(), bytes.size());
    } else if (value.type->kind == Kind::kView) {
      value.As<absl::string_view>() = bytes;
    } else {
      Records& records = value.As<Records>();
      records.clear();
      if (!bytes.empty()) records.push_back({.owner = in_.owner(), .memory = bytes});
    }
  }

  void FillArray(Value array, size_t count) {
    // Each element takes at least one byte, so a valid count can't exceed the number of bytes left. Check this before
    // allocating memory.
    if (count > in_.rest().size()) return in_.Fail();
    if (weight_ != nullptr && !weight_->AddItems(count, name_bytes_)) return in_.Fail();
    if (!in_.TakeMemory(count * array.type->element->size)) return;
    void* const first = array.type->reset(array.address, count);
    const size_t outer_name_bytes = name_bytes_;
    for (size_t i = 0; i < count && in_.ok(); ++i) {
      Read(array.Element(first, i), {});
      name_bytes_ = outer_name_bytes;
    }
  }

  Reader& in_;
  const bool flexible_;
  MessageWeight* const weight_;
  size_t name_bytes_;  // of the strings that the enclosing structs have had so far
  const char* failed_ = nullptr;
};

// Writes one struct. The first call of the struct's Describe function writes the untagged fields, and counts the tagged
// fields that must be sent. A second call writes the tagged fields.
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
  // Writes each tagged field whose value differs from its default.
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

  // The next four functions need a stack frame. If they were inlined, OnField would set up that frame on every call,
  // even to write a single number.
  [[gnu::noinline]] void WriteBytes(absl::string_view bytes, bool text) {
    if (bytes.size() > INT16_MAX && text && out_.cuts_long_strings()) bytes = bytes.substr(0, INT16_MAX);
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
    // If this version doesn't allow null, an empty value is sent instead.
    const int64_t length = version() >= rule.nullable_since ? -1 : 0;
    if (inner != Kind::kStruct) WriteLength(length, inner == Kind::kString && !rule.bytes);
  }

  Writer& out_;
  const bool flexible_;
  uint32_t tags_ = 0;
};

}  // namespace

const char* ReadFields(Value of_struct, int16_t version, bool flexible, Reader* in) {
  FieldReader reader(in, version, flexible);
  reader.ReadStruct(of_struct);
  return reader.failed();
}

[[gnu::noinline]] void WriteFields(Value of_struct, int16_t version, bool flexible, Writer* out) {
  FieldWriter(out, version, flexible).WriteStruct(of_struct);
}

absl::Status DecodeInto(Value message, ApiKey key, absl::string_view body, int16_t version,
                        std::shared_ptr<const void> owner, Weighing weighing) {
  const Api& api = ApiOf(key);
  if (!api.Serves(version)) {
    return absl::InvalidArgumentError(absl::StrCat(api.name, " version ", version, " isn't supported"));
  }
  Reader in(body, std::move(owner));
  FieldReader reader(&in, version, api.IsFlexible(version), weighing);
  reader.ReadStruct(message);
  if (in.ok()) return absl::OkStatus();
  const char* const failed = reader.failed();
  if (weighing.weight != nullptr && !weighing.weight->fits()) {
    return absl::InvalidArgumentError(
        absl::StrCat("the request is too large at ", failed, ": ", weighing.weight->Objection()));
  }
  if (in.is_over_memory_limit()) {
    return absl::InvalidArgumentError(absl::StrCat(api.name, " version ", version, ": ", failed,
                                                   " has too many elements. A message of this size may take at most ",
                                                   ArrayMemoryMax(body.size()), " bytes for its decoded arrays"));
  }
  return absl::InvalidArgumentError(
      absl::StrCat(api.name, " version ", version, ": ", failed, " is null, too long or truncated"));
}

}  // namespace quorate::wire
