// File: tests/processes/bounds/request_maker.h
//
// Generates requests from their schemas. One field, a list or a string, is blown up. Every other list has one element,
// and every name is kName, so that a request reaches the topic, group and transactional id of that name.
#ifndef QUORATE_TESTS_PROCESSES_BOUNDS_REQUEST_MAKER_H_
#define QUORATE_TESTS_PROCESSES_BOUNDS_REQUEST_MAKER_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "quorate/types.h"
#include "wire/api.h"

namespace google::protobuf {
class Descriptor;
}  // namespace google::protobuf

namespace quorate::bounds {

inline constexpr char kName[] = "x";

enum class Filling : uint8_t {
  kRepeated,   // the list's elements are equal
  kDistinct,   // their names and partition numbers differ
  kLongNames,  // they are equal, and the client id and the names around the list are long
};

struct Shape {
  std::string path = {};  // of the field, such as "/Topics/Partitions"
  size_t count = 1;       // of its elements or bytes
  Filling filling = Filling::kRepeated;
};

struct GrowingField {
  std::string path;
  bool is_list;
};

struct MadeRequest {
  std::string bytes;
  std::vector<GrowingField> fields;  // all that can be blown up
};

// Returns a whole frame.
MadeRequest MakeKafkaRequest(const wire::Api& api, int16_t version, const Uuid& topic_id, const Shape& shape);
MadeRequest MakeProtoRequest(const google::protobuf::Descriptor& type, const Shape& shape);

// These return the MessageWeight that a node finds.
uint64_t WeightOfFrame(const std::string& frame);
uint64_t WeightOfProto(const google::protobuf::Descriptor& type, const std::string& bytes);

}  // namespace quorate::bounds

#endif  // QUORATE_TESTS_PROCESSES_BOUNDS_REQUEST_MAKER_H_
