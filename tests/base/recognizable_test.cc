#include "base/recognizable.h"

#include <utility>
#include <variant>

#include "support/catch.h"

namespace quorate {
namespace {

struct AnyAdapter {
  virtual ~AnyAdapter() = default;
};
struct OwnAdapter final : Recognizable<OwnAdapter, AnyAdapter> {};
struct OtherOwnAdapter final : Recognizable<OtherOwnAdapter, AnyAdapter> {};

TEST_CASE("A class recognizes only its own live objects", "[base]") {
  std::variant<OwnAdapter, AnyAdapter> place;
  AnyAdapter& own = std::get<OwnAdapter>(place);
  CHECK(OwnAdapter::Recognize(&own) == &own);
  CHECK(OwnAdapter::Recognize(&std::as_const(own)) == &own);
  CHECK(OtherOwnAdapter::Recognize(&own) == nullptr);
  CHECK(OwnAdapter::Recognize(static_cast<AnyAdapter*>(nullptr)) == nullptr);

  AnyAdapter& at_same_address = place.emplace<AnyAdapter>();
  CHECK(OwnAdapter::Recognize(&at_same_address) == nullptr);
}

}  // namespace
}  // namespace quorate
