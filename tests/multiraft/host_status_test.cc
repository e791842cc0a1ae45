// The probes, metrics and page of a QuorumHost.
#include <string>
#include <vector>

#include "multiraft/register.h"
#include "quorate/blocking.h"
#include "quorate/quorum_host.h"
#include "support/catch.h"
#include "support/process.h"
#include "support/temp_dir.h"
#include "support/wait.h"

namespace quorate::multiraft::host_status_test {
namespace {

using matchers::Contains;

struct Site {
  [[nodiscard]] std::string Get(const char* path) const {
    const std::string request = absl::StrCat("GET ", path, " HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
    return testing::SendBytes(ports[1], request, absl::Seconds(60)).value_or("");
  }
  [[nodiscard]] bool Answers(const char* path, const char* text) const {
    return testing::WaitUntil([&] { return Get(path).find(text) != std::string::npos; }, absl::Seconds(60));
  }

  testing::TempDir directory;
  std::vector<int> ports = testing::FreePorts(3);
  QuorumHostOptions options{.cluster_name = "c",
                            .members = absl::StrCat("1@127.0.0.1:", ports[0]),
                            .id = NodeId(1),
                            .storage = {.path = directory.path(), .segment_bytes = 1u << 20},
                            .http = StatusServer(absl::StrCat("127.0.0.1:", ports[1]))};
};

TEST_CASE("A host serves its probes, metrics and page", "[multiraft][health]") {
  const Site site;
  const auto host = QuorumHost::Open(site.options).value();
  const ClusterId group = ParseClusterId("group").value();
  REQUIRE(host->CreateGroup(group, {{{NodeId(1)}}}).ok());
  CHECK_THAT(site.Get("/health/ready"), Contains("1 of this host's 1 groups aren't ready"));
  CHECK_THAT(site.Get("/health/live"), Contains("200 OK"));
  CHECK_THAT(site.Get("/metrics"), Contains("quorate_host_groups_with_problem{kind=\"not_open\"} 1"));

  Register state;
  const auto node = host->OpenGroup({.cluster_id = group}, &state).value();
  REQUIRE(site.Answers("/health/in-sync", "200 OK"));
  REQUIRE(ProposeAndWait(*node, {.records = {"write a"}, .timeout = absl::Seconds(60)}).ok());
  CHECK_THAT(site.Get("/metrics"), Contains("quorate_quorum_commit_duration_seconds_count 1"));
  CHECK_THAT(site.Get("/status.json"), Contains("\"leaders\":1") && Contains("\"member\":1"));

  host->RaiseHealthProblem({.kind = "own", .message = "the cache is broken", .blocks = Blocks::kLiveness});
  CHECK_THAT(site.Get("/health/live"), Contains("the cache is broken"));
  host->ClearHealthProblem("own");
  REQUIRE(host->Shutdown(absl::ZeroDuration()).ok());
  CHECK(host->Health().problems.at(0).kind == "stopping");
}

TEST_CASE("A host isn't ready with a certificate that its peers would refuse", "[multiraft][health]") {
  Site site;
  const TlsCertificate authority = MakeCertificateAuthority({"ca"}).value();
  site.options.tls =
      TlsOptionsOf(IssueCertificate(authority, {"host", {"127.0.0.1"}, -absl::Hours(1)}).value(), authority);
  absl::StrAppend(&site.options.members, ",2@127.0.0.1:", site.ports[2]);
  const auto host = QuorumHost::Open(site.options).value();
  CHECK_THAT(site.Get("/status.json"),
             Contains("certificate_refused") && Contains("isolated") && Contains("\"ready\":false"));
}

TEST_CASE("A host doesn't open if its status server can't", "[multiraft][health]") {
  Site site;
  site.options.http = StatusServer("localhost");
  CHECK_THAT(QuorumHost::Open(site.options).status().ToString(), Contains("StatusServer"));
}

}  // namespace
}  // namespace quorate::multiraft::host_status_test
