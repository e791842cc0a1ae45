// The metadata classes check their preconditions at every call. Each test violates a precondition on purpose.
#include "metadata/slot_set.h"
#include "metadata/topics_state.h"
#include "support/broken_invariant.h"
#include "support/catch.h"

namespace quorate::metadata {
namespace {

TEST_CASE("an empty set has no first slot", "[metadata][invariant]") {
  CHECK(Breaks("!empty()", [] { (void)SlotSet().First(); }));
}

TEST_CASE("InfoOf rejects a topic index that is out of range or freed", "[metadata][invariant]") {
  TopicsState state;
  const TopicId id(Uuid(1, 1));
  REQUIRE(state.AddTopic(id, "gone").ok());
  const Slot slot = state.FindTopicSlot(id).value();
  CHECK(Breaks("topic < topics.size()", [&] { (void)state.InfoOf(slot + 1); }));
  REQUIRE(state.RemoveTopic(id).ok());
  CHECK(Breaks("!free_topics.Contains(topic)", [&] { (void)state.InfoOf(slot); }));
}

}  // namespace
}  // namespace quorate::metadata
