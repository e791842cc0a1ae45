// File: wire/field_writer.h
//
// Writes a message by its description. Only for wire/describe.h.
//
// Not thread-safe; one for each message.
#ifndef QUORATE_WIRE_FIELD_WRITER_H_
#define QUORATE_WIRE_FIELD_WRITER_H_

#include <bit>
#include <optional>
#include <string>
#include <vector>

#include "wire/rule.h"
#include "wire/writer.h"

namespace quorate::wire {

class FieldWriter {
 public:
  FieldWriter(Writer* out, int16_t version, bool flexible) : out_(*out), version_(version), flexible_(flexible) {}

  template <typename Struct>
  void Write(const Struct& message) {
    InPlace in_place{*this};
    Describe(in_place, message);
    if (!flexible_) return;
    TagCount tags{*this};
    Describe(tags, message);
    out_.Uvarint(tags.count);
    Tagged tagged{*this};
    if (tags.count > 0) Describe(tagged, message);
  }

 private:
  struct InPlace {
    FieldWriter& writer;
    void operator()(const char* /*name*/, AnyField /*field*/, const Tag& /*tag*/) {}
    template <typename T>
    void operator()(const char* /*name*/, const T& field, const Rule& rule = {}) {
      if (rule.Has(writer.version_)) writer.WriteField(field, rule);
    }
  };

  // The tagged fields that aren't at their default: first their number, then each of them.
  struct TagCount {
    FieldWriter& writer;
    uint32_t count = 0;
    void operator()(const char* /*name*/, AnyField /*field*/, const Rule& /*rule*/ = {}) {}
    template <typename T>
    void operator()(const char* /*name*/, const T& field, const Tag& tag) {
      if (IsSent(field, tag, writer.version_)) ++count;
    }
  };
  struct Tagged {
    FieldWriter& writer;
    void operator()(const char* /*name*/, AnyField /*field*/, const Rule& /*rule*/ = {}) {}
    template <typename T>
    void operator()(const char* /*name*/, const T& field, const Tag& tag) {
      if (!IsSent(field, tag, writer.version_)) return;
      Writer value;
      FieldWriter(&value, writer.version_, true).WriteField(field, {});
      writer.out_.Uvarint(tag.number);
      writer.out_.Uvarint(static_cast<uint32_t>(value.size()));
      writer.out_.Bytes(value.own());
    }
  };

  void WriteLength(int64_t length, bool text) {
    if (flexible_) {
      out_.Uvarint(static_cast<uint32_t>(length + 1));
    } else if (text) {
      out_.Int(static_cast<int16_t>(length));
    } else {
      out_.Int(static_cast<int32_t>(length));
    }
  }

  template <typename T>
  void WriteField(const T& field, const Rule& rule) {
    if constexpr (std::is_same_v<T, bool>) {
      out_.Int<int8_t>(field ? 1 : 0);
    } else if constexpr (std::is_same_v<T, double>) {
      out_.Int(std::bit_cast<uint64_t>(field));
    } else if constexpr (kIsNumber<T>) {
      out_.Int(field);
    } else if constexpr (std::is_same_v<T, Uuid>) {
      out_.Int(field.high());
      out_.Int(field.low());
    } else if constexpr (std::is_same_v<T, std::string>) {
      WriteLength(static_cast<int64_t>(field.size()), !rule.bytes);
      out_.Bytes(field);
    } else if constexpr (std::is_same_v<T, absl::string_view>) {
      WriteLength(static_cast<int64_t>(field.size()), false);
      out_.Bytes(field);
    } else {
      Write(field);
    }
  }

  void WriteField(const Records& field, const Rule& /*rule*/) {
    size_t size = 0;
    for (const Piece& piece : field) size += piece.size();
    WriteLength(static_cast<int64_t>(size), false);
    for (const Piece& piece : field) out_.Append(piece);
  }

  template <typename T>
  void WriteField(const std::vector<T>& field, const Rule& /*rule*/) {
    WriteLength(static_cast<int64_t>(field.size()), false);
    for (const T& element : field) WriteField(element, {});
  }

  // Null where the version has no null is sent as an empty value.
  template <typename T>
  void WriteField(const std::optional<T>& field, const Rule& rule) {
    const bool null = !field.has_value() && version_ >= rule.nullable_since;
    if constexpr (kIsStruct<T>) {
      out_.Int<int8_t>(null ? -1 : 1);
    } else if (null) {
      WriteLength(-1, std::is_same_v<T, std::string> && !rule.bytes);
    }
    if (null) return;
    if (field.has_value()) {
      WriteField(*field, rule);
    } else {
      WriteField(T(), rule);
    }
  }

  Writer& out_;
  const int16_t version_;
  const bool flexible_;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_FIELD_WRITER_H_
