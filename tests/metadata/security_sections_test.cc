// Tests how the metadata image stores ACLs, quotas and SCRAM credentials.
#include "metadata/security_sections.h"

#include <set>
#include <string>
#include <vector>

#include "base/xoshiro.h"
#include "metadata/image_builder.h"
#include "metadata/image_check.h"
#include "quorate/status.h"
#include "support/catch.h"

namespace quorate::metadata {
namespace {

BuiltImage ApplySecurity(const MetadataImagePtr& base, const std::vector<Record>& records) {
  ImageBuilder builder(base);
  for (const Record& record : records) REQUIRE(builder.Replay(record).ok());
  BuiltImage built = std::move(builder).Build({base->provenance().end + 1, Epoch(1)});
  REQUIRE(CheckImage(*built.image).ok());
  return built;
}

ScramCredentialRecord UserWithKeys(char key) {
  return {"alice", ScramMechanism::kSha256, {{"salt", std::string(32, key), std::string(32, key)}}};
}

const AclBinding kReadOrders{AclResourceType::kTopic, "orders", AclPatternType::kLiteral, "User:a", "*",
                             AclOperation::kRead};

TEST_CASE("an ACL lookup returns the same ACLs as a full scan") {
  Xoshiro random(GENERATE(1, 2, 3));
  const auto some_name = [&] {
    std::string name;
    for (uint64_t length = 1 + random.Below(5); length > 0; --length) name += "ab*\xff"[random.Below(4)];
    return name;
  };
  std::set<AclBinding> all;
  while (all.size() < 150) {
    all.insert({random.Below(2) == 0 ? AclResourceType::kTopic : AclResourceType::kUser, some_name(),
                random.Below(3) == 0 ? AclPatternType::kLiteral : AclPatternType::kPrefixed,
                random.Below(2) == 0 ? "User:a" : "User:ab", "*", static_cast<AclOperation>(2 + random.Below(3))});
  }
  std::vector<Record> records;
  for (const AclBinding& acl : all) records.push_back(AclRecord{acl});
  const MetadataImagePtr image = ApplySecurity(MetadataImage::Empty(), records).image;
  size_t found_in_all = 0;
  for (int round = 0; round < 300; ++round) {
    AclFilter filter{.pattern_type = static_cast<AclPatternType>(1 + random.Below(4))};
    if (random.Below(2) == 0) filter.pattern_type = AclPatternType::kMatch;
    if (random.Below(10) != 0) filter.resource_name = some_name();
    if (random.Below(2) == 0) filter.resource_type = AclResourceType::kTopic;
    if (random.Below(2) == 0) filter.principal = "User:a";
    std::multiset<AclBinding> expected, found;
    for (const AclBinding& acl : all) {
      if (filter.Matches(acl)) expected.insert(acl);
    }
    image->ForEachAcl(filter, [&](const AclBinding& acl) { return found.insert(acl) != found.end(); });
    CAPTURE(filter.resource_name.value_or("(any)"));
    REQUIRE((found == expected));
    found_in_all += found.size();
  }
  CHECK(found_in_all > 300);
}

TEST_CASE("images share unchanged tables, and a delta reports ACL and quota changes but not credentials") {
  const auto [first, created] = ApplySecurity(MetadataImage::Empty(), {AclRecord{kReadOrders}});
  CHECK((created.acls_changed && !created.client_quotas_changed));
  const ClientQuotaEntity entity{.client_id = QuotaName::Default()};
  const auto [second, limited] = ApplySecurity(first, {ClientQuotaRecord{entity, "request_percentage", 5}});
  CHECK((limited.client_quotas_changed && !limited.acls_changed));
  CHECK(second->state().acls().table().get() == first->state().acls().table().get());
  CHECK(first->state().quotas().table()->Find(entity) == nullptr);
  CHECK(second->state().quotas().table()->Find(entity)->at("request_percentage") == 5);
  const auto [third, added] = ApplySecurity(second, {UserWithKeys('k')});
  CHECK(added.empty());
  const auto [last, removed] =
      ApplySecurity(third, {AclRecord{kReadOrders, true}, ClientQuotaRecord{entity, "request_percentage"},
                            ScramCredentialRecord{"alice", ScramMechanism::kSha256}});
  CHECK(last->digest() == MetadataImage::Empty()->digest());
  CHECK(last->state().quotas().table()->size() == 0);
  CHECK(third->state().acls().table()->Contains(kReadOrders));
}

TEST_CASE("the metadata digest doesn't depend on a SCRAM credential's keys") {
  const MetadataDigest digest = ApplySecurity(MetadataImage::Empty(), {UserWithKeys('a')}).image->digest();
  CHECK_FALSE(digest == MetadataImage::Empty()->digest());
  CHECK(digest == ApplySecurity(MetadataImage::Empty(), {UserWithKeys('b')}).image->digest());
}

TEST_CASE("Adding and removing a user in one metadata update doesn't affect other users") {
  ScramCredentialRecord bob = UserWithKeys('b');
  bob.name = "bob";
  const MetadataImagePtr image =
      ApplySecurity(MetadataImage::Empty(), {UserWithKeys('a'), bob, ScramCredentialRecord{"bob", bob.mechanism}})
          .image;
  CHECK(image->state().scram().table()->Find("alice", ScramMechanism::kSha256) != nullptr);
  CHECK(image->state().scram().table()->Find("alice", ScramMechanism::kSha512) == nullptr);
  CHECK(image->state().scram().table()->Find("bob", ScramMechanism::kSha256) == nullptr);
}

TEST_CASE("creating an ACL twice, or removing an unknown ACL or user, is reported as corruption") {
  const MetadataImagePtr with = ApplySecurity(MetadataImage::Empty(), {AclRecord{kReadOrders}}).image;
  CHECK(ReasonOf(ImageBuilder(with).Replay(AclRecord{kReadOrders})) == Reason::kCorruption);
  CHECK(ReasonOf(ImageBuilder(MetadataImage::Empty()).Replay(AclRecord{kReadOrders, true})) == Reason::kCorruption);
  CHECK(ReasonOf(ImageBuilder(with).Replay(ScramCredentialRecord{"alice"})) == Reason::kCorruption);
}

}  // namespace
}  // namespace quorate::metadata
