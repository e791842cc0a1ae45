// File: wire/fields.h
//
// Connects a struct's Describe function (wire/describe.h) to the code that reads, writes and prints messages. Each
// field is passed as a pair: the field's address, and a Type constant that describes the field's type. This type
// erasure lets the reader, writer and printer be compiled once for all messages. A new message adds only about one
// function call per field to the compiled code.
//
// If the reader, writer and printer were templates, they would be instantiated for each of 330 structs. The result
// would be half a megabyte of code, and compiling it would be the longest step of the build.
//
// This file defines constants and plain values, which any thread may use.
#ifndef QUORATE_WIRE_FIELDS_H_
#define QUORATE_WIRE_FIELDS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <type_traits>
#include <vector>

#include "absl/strings/string_view.h"
#include "quorate/types.h"
#include "wire/errors.h"
#include "wire/rule.h"

namespace quorate::wire {

class Fields;

// The elements of a std::vector. A std::optional counts as zero or one element.
struct Elements {
  void* first;
  size_t count;
};

struct Type {
  enum class Kind : uint8_t {
    kBool,
    kInt8,
    kInt16,
    kErrorCode,  // an int16 on the wire
    kUint16,
    kInt32,
    kInt64,
    kDouble,
    kUuid,
    kString,   // std::string
    kView,     // absl::string_view
    kRecords,  // Records
    kStruct,
    kArray,     // std::vector
    kNullable,  // std::optional
  };
  Kind kind;
  size_t size = 0;  // sizeof the C++ type

  // Set for structs.
  void (*describe)(Fields& fields, void* value) = nullptr;
  // Set for arrays and nullables. `reset` replaces the contents with `count` new elements, and returns the address of
  // the first.
  const Type* element = nullptr;
  Elements (*elements)(void* value) = nullptr;
  void* (*reset)(void* value, size_t count) = nullptr;
};

// A type-erased pointer to a message, a field or an array element.
struct Value {
  void* address;
  const Type* type;

  template <typename T>
  [[nodiscard]] T& As() const {
    return *static_cast<T*>(address);
  }
  // The element at `index` of this array or nullable.
  [[nodiscard]] Value Element(void* first, size_t index) const {
    return {static_cast<char*>(first) + index * type->element->size, type->element};
  }
};

// Implements a Type's function pointers for T.
template <typename T>
struct Access {
  // Argument-dependent lookup finds Describe in the struct's own namespace.
  static void DescribeStruct(Fields& fields, void* value) { Describe(fields, *static_cast<T*>(value)); }

  static Elements OfArray(void* value) {
    auto& array = *static_cast<std::vector<T>*>(value);
    return {array.data(), array.size()};
  }
  static void* ResetArray(void* value, size_t count) {
    auto& array = *static_cast<std::vector<T>*>(value);
    std::vector<T>(count).swap(array);  // generates far less code than resize
    return array.data();
  }

  static Elements OfNullable(void* value) {
    auto& nullable = *static_cast<std::optional<T>*>(value);
    return nullable.has_value() ? Elements{&*nullable, 1} : Elements{nullptr, 0};
  }
  static void* ResetNullable(void* value, size_t count) {
    static_assert(std::is_class_v<T> && !std::is_same_v<T, Uuid>, "Kafka has no null for numbers and ids");
    auto& nullable = *static_cast<std::optional<T>*>(value);
    nullable.reset();
    // Pass T() explicitly, because clang doesn't see the default constructor of a nested struct here.
    return count == 0 ? nullptr : &nullable.emplace(T());
  }
};

// Any type counts as a struct, unless it has a specialization below.
template <typename T>
inline constexpr Type kTypeOf = {Type::Kind::kStruct, sizeof(T), &Access<T>::DescribeStruct};

template <typename T>
inline constexpr Type kTypeOf<std::vector<T>> = {.kind = Type::Kind::kArray,
                                                 .size = sizeof(std::vector<T>),
                                                 .element = &kTypeOf<T>,
                                                 .elements = &Access<T>::OfArray,
                                                 .reset = &Access<T>::ResetArray};

template <typename T>
inline constexpr Type kTypeOf<std::optional<T>> = {.kind = Type::Kind::kNullable,
                                                   .size = sizeof(std::optional<T>),
                                                   .element = &kTypeOf<T>,
                                                   .elements = &Access<T>::OfNullable,
                                                   .reset = &Access<T>::ResetNullable};

#define QUORATE_WIRE_TYPE(T, Name) \
  template <>                      \
  inline constexpr Type kTypeOf<T> = {.kind = Type::Kind::Name, .size = sizeof(T)};
QUORATE_WIRE_TYPE(bool, kBool)
QUORATE_WIRE_TYPE(int8_t, kInt8)
QUORATE_WIRE_TYPE(int16_t, kInt16)
QUORATE_WIRE_TYPE(ErrorCode, kErrorCode)
QUORATE_WIRE_TYPE(uint16_t, kUint16)
QUORATE_WIRE_TYPE(int32_t, kInt32)
QUORATE_WIRE_TYPE(int64_t, kInt64)
QUORATE_WIRE_TYPE(double, kDouble)
QUORATE_WIRE_TYPE(Uuid, kUuid)
QUORATE_WIRE_TYPE(std::string, kString)
QUORATE_WIRE_TYPE(absl::string_view, kView)
QUORATE_WIRE_TYPE(Records, kRecords)
#undef QUORATE_WIRE_TYPE

// Casts const away, because the decoder, the encoder and the printer all share one Describe function, which takes a
// non-const struct. Only the decoder modifies the struct.
template <typename T>
Value ValueOf(const T& value) {
  return {const_cast<T*>(&value), &kTypeOf<T>};
}

// A visitor that a Describe function calls for each field of a struct. It skips fields that `version` doesn't have.
class Fields {
 public:
  template <typename T>
  void operator()(const char* name, T& field, Rule rule = {}) {
    if (rule.Has(version_)) OnField(name, ValueOf(field), rule);
  }
  template <typename T>
  void operator()(const char* name, T& field, const Tag& tag) {
    if (version_ >= tag.since) OnTagged(name, ValueOf(field), tag.number, IsDefault(field, tag));
  }

 protected:
  explicit Fields(int16_t version) : version_(version) {}
  ~Fields() = default;

  [[nodiscard]] int16_t version() const { return version_; }
  void PassOver(Value of_struct) { of_struct.type->describe(*this, of_struct.address); }

 private:
  virtual void OnField(const char* /*name*/, Value /*field*/, Rule /*rule*/) {}
  virtual void OnTagged(const char* /*name*/, Value /*field*/, uint32_t /*tag*/, bool /*is_default*/) {}

  template <typename T>
  static bool IsDefault(const T& field, const Tag& tag) {
    if constexpr (std::is_arithmetic_v<T>) {
      return field == static_cast<T>(tag.default_value);
    } else if constexpr (requires { field.empty(); }) {
      return field.empty();
    } else if constexpr (requires { field.has_value(); }) {
      return !field.has_value();
    } else {
      return field == T();
    }
  }

  const int16_t version_;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_FIELDS_H_
