// File: wire/field_reader.h
//
// Fills a message from bytes by its description. Only for wire/describe.h.
//
// Not thread-safe; one for each message.
#ifndef QUORATE_WIRE_FIELD_READER_H_
#define QUORATE_WIRE_FIELD_READER_H_

#include <algorithm>
#include <bit>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "wire/reader.h"
#include "wire/rule.h"

namespace quorate::wire {

class FieldReader {
 public:
  FieldReader(Reader* in, int16_t version, bool flexible) : in_(*in), version_(version), flexible_(flexible) {}

  template <typename Struct>
  void Read(Struct& message) {
    InPlace in_place{*this};
    Describe(in_place, message);
    if (!flexible_) return;
    ReadTagged([&](uint32_t tag) {
      OfTag of_tag{*this, tag};
      Describe(of_tag, message);
    });
  }

  // The first field that couldn't be read.
  [[nodiscard]] const char* failed() const { return failed_; }

 private:
  // The fields that stand in their place, one after the other.
  struct InPlace {
    FieldReader& reader;
    void operator()(const char* /*name*/, AnyField /*field*/, const Tag& /*tag*/) {}
    template <typename T>
    void operator()(const char* name, T& field, const Rule& rule = {}) {
      if (!rule.Has(reader.version_) || !reader.in_.ok()) return;
      reader.ReadField(field, rule);
      reader.Note(name);
    }
  };

  // The one field that has this tag; whatever else the struct has is left alone.
  struct OfTag {
    FieldReader& reader;
    uint32_t number;
    void operator()(const char* /*name*/, AnyField /*field*/, const Rule& /*rule*/ = {}) {}
    template <typename T>
    void operator()(const char* name, T& field, const Tag& tag) {
      if (tag.number != number || reader.version_ < tag.since) return;
      reader.ReadField(field, {});
      reader.Note(name);
    }
  };

  // Not inlined, like the reader of text below: a copy for each struct and field only makes the build longer.
  [[gnu::noinline]] void ReadTagged(absl::FunctionRef<void(uint32_t tag)> read) {
    for (uint32_t left = in_.Uvarint(); left > 0 && in_.ok(); --left) {
      const uint32_t tag = in_.Uvarint();
      const uint32_t size = in_.Uvarint();
      const size_t behind = in_.rest().size() - size;
      if (!in_.ok() || size > in_.rest().size()) {
        in_.Fail();
        break;
      }
      read(tag);
      // Bytes that a newer client put behind the known part are skipped, like unknown tags.
      if (in_.rest().size() < behind) in_.Fail();
      in_.Bytes(in_.rest().size() - behind);
    }
    Note("tagged fields");
  }

  void Note(const char* name) {
    if (!in_.ok() && failed_ == nullptr) failed_ = name;
  }

  // The length of text (two bytes before flexible versions) or of anything else (four); -1 for null.
  int64_t Length(bool text) {
    if (flexible_) return static_cast<int64_t>(in_.Uvarint()) - 1;
    return text ? in_.Int<int16_t>() : in_.Int<int32_t>();
  }

  template <typename T>
  int64_t LengthOf(const Rule& rule) {
    return Length(std::is_same_v<T, std::string> && !rule.bytes);
  }

  template <typename T>
  void ReadField(T& field, const Rule& rule) {
    if constexpr (std::is_same_v<T, bool>) {
      field = in_.Int<int8_t>() != 0;
    } else if constexpr (std::is_same_v<T, double>) {
      field = std::bit_cast<double>(in_.Int<uint64_t>());
    } else if constexpr (kIsNumber<T>) {
      field = in_.Int<T>();
    } else if constexpr (std::is_same_v<T, Uuid>) {
      const auto high = in_.Int<uint64_t>();
      field = Uuid(high, in_.Int<uint64_t>());
    } else if constexpr (kIsStruct<T>) {
      Read(field);
    } else {
      const int64_t length = LengthOf<T>(rule);
      if (length < 0) return in_.Fail();  // null, where null isn't allowed (K-B1)
      Fill(field, length);
    }
  }

  template <typename T>
  void ReadField(std::optional<T>& field, const Rule& rule) {
    field.reset();
    const bool nullable = version_ >= rule.nullable_since;
    if constexpr (kIsStruct<T>) {
      if (in_.Int<int8_t>() < 0) return nullable ? void() : in_.Fail();
      Read(field.emplace(T()));  // clang takes a nested struct for one without a default constructor
    } else {
      const int64_t length = LengthOf<T>(rule);
      if (length < 0) return nullable ? void() : in_.Fail();
      Fill(field.emplace(), length);
    }
  }

  [[gnu::noinline]] void Fill(std::string& field, int64_t length) {
    const absl::string_view bytes = in_.Bytes(static_cast<size_t>(length));
    field.assign(bytes.data(), bytes.size());
  }

  void Fill(absl::string_view& field, int64_t length) { field = in_.Bytes(static_cast<size_t>(length)); }

  void Fill(Records& field, int64_t length) {
    field.clear();
    const absl::string_view bytes = in_.Bytes(static_cast<size_t>(length));
    if (!bytes.empty()) field.push_back({.owner = in_.owner(), .memory = bytes});
  }

  template <typename T>
  void Fill(std::vector<T>& field, int64_t count) {
    // Each element has a byte at least, so a count that lies is found before memory is taken for it.
    if (static_cast<uint64_t>(count) > in_.rest().size()) return in_.Fail();
    if (!in_.TakeMemory(static_cast<size_t>(count) * sizeof(T))) return;
    std::vector<T>(static_cast<size_t>(count)).swap(field);  // far less code than resize
    for (T& element : field) {
      if (!in_.ok()) return;
      ReadField(element, {});
    }
  }

  Reader& in_;
  const int16_t version_;
  const bool flexible_;
  const char* failed_ = nullptr;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_FIELD_READER_H_
