// Orders and prints positions.
#ifndef QUORATE_EXAMPLES_COORDINATION_POSITION_H_
#define QUORATE_EXAMPLES_COORDINATION_POSITION_H_

#include <compare>
#include <ostream>
#include <utility>

#include "coordination.pb.h"

namespace coordination {

inline std::strong_ordering operator<=>(const Position& a, const Position& b) {
  return std::pair(a.epoch(), a.offset()) <=> std::pair(b.epoch(), b.offset());
}
inline bool operator==(const Position& a, const Position& b) { return std::is_eq(a <=> b); }

inline std::ostream& operator<<(std::ostream& out, const Position& position) {
  return out << position.epoch() << ':' << position.offset();
}

}  // namespace coordination

#endif  // QUORATE_EXAMPLES_COORDINATION_POSITION_H_
