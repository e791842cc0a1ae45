#include "security/authorizer.h"

#include <algorithm>
#include <memory>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "quorate/status.h"
#include "quorate/testing/manual_executor.h"
#include "support/catch.h"

namespace quorate::security {
namespace {

using Op = AclOperation;

class AuditLines final : public LogSink {
 public:
  [[nodiscard]] bool Enabled(LogLevel) const override { return true; }
  void Write(LogLevel, absl::string_view, absl::string_view line) override { lines.emplace_back(line); }
  std::vector<std::string> lines;
};

struct Judge {
  explicit Judge(std::vector<AclBinding> acls, bool allows_uncovered = false, bool is_ready = true)
      : authorizer({true, {"User:root"}, allows_uncovered}, &clock, audit) {
    Set(std::move(acls));
    if (is_ready) authorizer.SetReady();
  }
  void Set(std::vector<AclBinding> acls) {
    authorizer.SetAcls([all = std::make_shared<const std::vector<AclBinding>>(std::move(acls))](auto visit) {
      for (const AclBinding& acl : *all) visit(acl);
    });
  }
  Access Of(const std::string& principal, const std::string& address = "10.1.2.3:4000") {
    CallContext context;
    context.principal = principal;
    context.client_address = address;
    return authorizer.AccessOf(context, "Fetch");
  }

  testing::ManualClock clock;
  std::shared_ptr<AuditLines> audit = std::make_shared<AuditLines>();
  Authorizer authorizer;
};

// Returns an ACL on a topic. A trailing "+" in `name` makes it a prefixed ACL.
AclBinding OnTopic(std::string name, std::string principal, Op operation, bool allows = true, std::string host = "*") {
  const bool is_prefix = name.back() == '+';
  if (is_prefix) name.pop_back();
  return {AclResourceType::kTopic,
          std::move(name),
          is_prefix ? AclPatternType::kPrefixed : AclPatternType::kLiteral,
          std::move(principal),
          std::move(host),
          operation,
          allows ? AclPermission::kAllow : AclPermission::kDeny};
}

// For example, allowing READ also allows DESCRIBE, but denying READ doesn't deny DESCRIBE.
TEST_CASE("Only ALLOW ACLs imply other operations, and DENY overrides ALLOW", "[security]") {
  const Resource topic = Resource::Topic("t");
  CHECK(Judge({OnTopic("t", "User:a", Op::kRead)}).Of("User:a").OperationsOn(topic) == 264);
  CHECK(Judge({OnTopic("t", "User:a", Op::kCreate)}).Of("User:a").OperationsOn(topic) == BitOf(Op::kCreate));
  CHECK(Judge({OnTopic("t", "User:a", Op::kAlterConfigs)}).Of("User:a").Allows(Op::kDescribeConfigs, topic));
  Judge judge({OnTopic("*", "User:*", Op::kAll), OnTopic("t+", "User:a", Op::kRead, false),
               OnTopic("t", "User:root", Op::kAll, false)});
  CHECK_FALSE(judge.Of("User:a").Allows(Op::kRead, topic));
  CHECK(judge.Of("User:a").Allows(Op::kDescribe, topic));
  CHECK(judge.Of("User:b").Allows(Op::kRead, topic));
  CHECK(judge.Of("User:root").Allows(Op::kRead, topic));
  CHECK_FALSE(judge.Of("User:b").Allows(Op::kRead, Resource::Group("t")));
}

TEST_CASE("allow.everyone.if.no.acl.found applies only to resources that have no ACL at all", "[security]") {
  Judge judge({OnTopic("pay+", "User:a", Op::kRead)}, /*allows_uncovered=*/true);
  CHECK(judge.Of("User:b").Allows(Op::kWrite, Resource::Topic("pa")));
  CHECK_FALSE(judge.Of("User:b").Allows(Op::kRead, Resource::Topic("payroll")));
  CHECK_FALSE(judge.Of("User:a").Allows(Op::kWrite, Resource::Topic("payroll")));
  CHECK(judge.Of("User:b").AllowsOnSome(Op::kWrite, AclResourceType::kTopic));
}

TEST_CASE("An ACL's host matches a client address however the address is written", "[security]") {
  const auto allows = [](const std::string& host, const std::string& address) {
    Judge judge({OnTopic("t", "User:a", Op::kRead, true, host)});
    return judge.Of("User:a", address).Allows(Op::kRead, Resource::Topic("t"));
  };
  for (const char* address : {"10.1.2.3:1", "ipv4:10.1.2.3:1", "[::ffff:10.1.2.3]:1", "10.1.2.3"}) {
    INFO(address);
    CHECK(allows("10.1.2.3", address));
    CHECK(allows("10.0.0.0/15", address));
    CHECK(allows("0.0.0.0/0", address));
    CHECK_FALSE(allows("10.0.0.0/16", address));
    CHECK_FALSE(allows("10.1.2.30", address));
    CHECK_FALSE(allows("10.1.2.3/33", address));
  }
  for (const char* address : {"[::1]:1", "ipv6:[::1]:1", "ipv6:%5B::1%5D:1", "::1:54321", "::1:80"}) {
    INFO(address);
    CHECK(allows("0:0:0:0:0:0:0:1", address));
    CHECK(allows("::/127", address));
    CHECK_FALSE(allows("0.0.0.0/0", address));
  }
  CHECK_FALSE(allows("0.0.0.0/0", "in-process"));
}

// AllowsOnSome tells whether a user may perform an operation on at least one topic.
TEST_CASE("AllowsOnSome ignores an ALLOW ACL whose topics are all covered by a DENY ACL", "[security]") {
  const auto may_write = [](std::vector<AclBinding> acls) {
    return Judge(std::move(acls)).Of("User:a").AllowsOnSome(Op::kWrite, AclResourceType::kTopic);
  };
  const AclBinding prefix = OnTopic("ab+", "User:a", Op::kWrite);
  CHECK(may_write({prefix}));
  CHECK(may_write({prefix, OnTopic("ab", "User:a", Op::kWrite, false), OnTopic("abc+", "User:*", Op::kAll, false)}));
  CHECK_FALSE(may_write({prefix, OnTopic("a+", "User:a", Op::kWrite, false)}));
  CHECK_FALSE(may_write({prefix, OnTopic("*", "User:*", Op::kAll, false)}));
  CHECK_FALSE(may_write({OnTopic("t", "User:a", Op::kRead), OnTopic("t", "User:b", Op::kWrite)}));
}

TEST_CASE("The authorizer's indexed lookup agrees with a scan of all ACLs", "[security]") {
  std::mt19937 random(7);
  const auto any = [&](const auto& values) { return values[random() % std::size(values)]; };
  const char* const names[] = {"*", "a", "a+", "ab", "ab+", "abc", "b+", "*+"};
  const char* const principals[] = {"User:a", "User:b", "User:*"};
  const char* const hosts[] = {"*", "10.1.2.3", "10.9.9.9"};
  const Op operations[] = {Op::kAll, Op::kRead, Op::kCreate, Op::kDescribe};
  for (int round = 0; round < 200; ++round) {
    std::vector<AclBinding> acls;
    while (acls.size() < 6) {
      acls.push_back(OnTopic(any(names), any(principals), any(operations), random() % 4 != 0, any(hosts)));
    }
    const Access access = Judge(acls).Of("User:a");
    for (const char* topic : {"a", "ab", "abcd", "b", "c", "*"}) {
      const auto has = [&](AclPermission permission) {
        return std::ranges::any_of(acls, [&](const AclBinding& acl) {
          const bool implies = permission == AclPermission::kAllow && acl.operation == Op::kRead;
          return acl.permission == permission && acl.Covers(topic) && acl.principal != "User:b" &&
                 acl.host != "10.9.9.9" && (acl.operation == Op::kAll || acl.operation == Op::kDescribe || implies);
        });
      };
      REQUIRE(access.Allows(Op::kDescribe, Resource::Topic(topic)) ==
              (has(AclPermission::kAllow) && !has(AclPermission::kDeny)));
    }
  }
}

TEST_CASE("Until the ACLs are loaded, only super users are allowed, and other users get a retriable error",
          "[security]") {
  Judge judge({}, /*allows_uncovered=*/true, /*is_ready=*/false);
  CHECK(judge.authorizer.CheckCluster("User:root", "", Op::kClusterAction, "Peer").ok());
  CHECK(IsRetriable(judge.authorizer.CheckCluster("User:a", "", Op::kClusterAction, "Peer")));
  CHECK_FALSE(judge.Of("User:a").AllowsOnSome(Op::kWrite, AclResourceType::kTopic));
  judge.authorizer.SetReady();
  CHECK(judge.authorizer.CheckCluster("User:a", "", Op::kClusterAction, "Peer").ok());
}

TEST_CASE("The audit log escapes names, and limits the line length and each principal's line count", "[security]") {
  Judge judge({});
  std::vector<std::string>& lines = judge.audit->lines;
  const Access eve = judge.Of("User:e\nve");
  CHECK_FALSE(eve.Quiet().Demand(Op::kRead, Resource::Topic("t")));
  CHECK(lines.empty());
  for (int i = 0; i < 3; ++i) CHECK(KafkaErrorOf(eve.Check(Op::kRead, Resource::Group("g\" x=\x1b"))) == 30);
  REQUIRE(lines.size() == 1);
  CHECK(lines[0] == R"(event=access_denied principal="User:e\nve" host="10.1.2.3" operation=READ resource=GROUP )"
                    R"(name="g\" x=\x1b" api=Fetch)");
  for (int i = 0; i < 1000; ++i) (void)eve.Demand(Op::kRead, Resource::Topic(absl::StrCat(i, std::string(9000, 'x'))));
  CHECK(lines.size() == 50);
  CHECK(lines.back().size() < 500);
  (void)judge.Of("User:b").Demand(Op::kRead, Resource::Topic("t"));
  CHECK(absl::EndsWith(lines.back(), " api=Fetch"));
  judge.authorizer.FlushAudit();
  CHECK(lines.size() == 51);
  judge.clock.Advance(absl::Seconds(10));
  judge.authorizer.FlushAudit();
  CHECK(lines.back() == R"(event=access_denied principal="User:e\nve" omitted=953)");
  (void)eve.Demand(Op::kRead, Resource::Topic("t"));
  CHECK(lines.size() == 53);
}

TEST_CASE("Users beyond the audit log's limit share one count", "[security]") {
  Judge judge({});
  for (int i = 0; i < 1000; ++i) (void)judge.Of(absl::StrCat("User:", i)).Demand(Op::kRead, Resource::Topic("t"));
  judge.clock.Advance(absl::Seconds(10));
  judge.authorizer.FlushAudit();
  CHECK(judge.audit->lines.size() == 201);
  CHECK(judge.audit->lines.back() == "event=access_denied omitted=800");
}

}  // namespace
}  // namespace quorate::security
