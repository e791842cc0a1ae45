// Tests `quorate acls`, `quorate configs` (for users, clients and ips) and `quorate storage format --add-scram`. The
// commands run against a real node, through the real admin client.
#include "quorate/security.h"

#include <filesystem>
#include <mutex>
#include <nlohmann/json.hpp>

#include "absl/strings/escaping.h"
#include "absl/strings/str_split.h"
#include "cli/admin/client_configs.h"
#include "cli/harness.h"
#include "cli/temp_dir.h"
#include "quorate/test_cluster.h"
#include "security/sasl.h"
#include "support/catch.h"

namespace quorate::cli {
namespace {

using matchers::Contains;

class AdminLog final : public LogSink {
 public:
  [[nodiscard]] bool Enabled(LogLevel) const override { return true; }
  void Write(LogLevel, absl::string_view, absl::string_view line) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    absl::StrAppend(&text_, line, "\n");
  }
  std::string text() {
    const std::lock_guard<std::mutex> lock(mutex_);
    return text_;
  }

 private:
  std::mutex mutex_;
  std::string text_;
};

class NodeWithAuthorizer {
 public:
  NodeWithAuthorizer() {
    TestClusterOptions options;
    options.log_sink = log;
    options.configure = [](NodeOptions& node) { node.security.authorizer = {true, {"User:ANONYMOUS"}}; };
    auto made = TestCluster::Create(std::move(options));
    REQUIRE(made.status() == absl::OkStatus());
    cluster_ = *std::move(made);
  }

  // Splits `line` at spaces, and runs it as a quorate command. `input` is the command's standard input.
  CommandResult Run(const std::string& line, std::string input = "") {
    std::vector<std::string> args = absl::StrSplit("quorate " + line, ' ');
    args.insert(args.end(), {"--bootstrap-server", cluster_->bootstrap_servers(), "--timeout-ms", "60000"});
    std::ostringstream out, err;
    Context context{&out, &err, PosixFileSystem(), SystemRandom(), SystemClock(), &AdminClient::Create, nullptr};
    context.read_input = [&input](char* to, size_t size, absl::Duration) -> absl::StatusOr<std::optional<size_t>> {
      const size_t count = input.copy(to, size);
      input.erase(0, count);
      return std::optional(count);
    };
    const int exit_code = RunProgram(args, &context);
    return {exit_code, out.str(), err.str()};
  }
  std::string Output(const std::string& line) {
    const CommandResult result = Run(line);
    CAPTURE(line, result.err);
    REQUIRE(result.exit_code == 0);
    return result.out;
  }
  size_t AclCount(const std::string& flags = "") {
    return nlohmann::json::parse(Output("acls --list --output json" + flags)).at("acls").size();
  }

  const std::shared_ptr<AdminLog> log = std::make_shared<AdminLog>();

 private:
  std::unique_ptr<TestCluster> cluster_;
};

TEST_CASE("acls adds, lists and removes ACLs, with Kafka's output", "[cli]") {
  NodeWithAuthorizer node;
  const std::string pattern = "ResourcePattern(resourceType=TOPIC, name=or, patternType=PREFIXED)";
  const std::string entry = "(principal=User:eve, host=10.0.0.0/8, operation=DESCRIBE_CONFIGS, permissionType=DENY)";
  const std::string deny =
      " --topic or --resource-pattern-type PREFIXED --deny-principal User:eve --deny-host 10.0.0.0/8 --operation "
      "DescribeConfigs";
  CHECK(node.Output("acls --add" + deny) == "Adding ACLs for resource `" + pattern + "`: \n \t" + entry + "\n\n");
  CHECK(node.Output("acls --add" + deny) == "Acl (pattern=" + pattern + ", entry=" + entry + ") already exists.\n");
  node.Output(
      "acls --add --allow-principal User:a --producer --consumer --idempotent --topic orders --group g "
      "--transactional-id x");
  CHECK(node.AclCount() == 9);
  CHECK(node.AclCount(" --topic orders") == 4);
  CHECK(node.AclCount(" --topic orders --resource-pattern-type match") == 5);
  CHECK(node.Output("acls --list --principal User:eve") ==
        "ACLs for principal `User:eve`\nCurrent ACLs for resource `" + pattern + "`:\n\t" + entry + "\n\n");

  CHECK(node.Run("acls --remove --topic orders").exit_code == 1);
  CHECK(node.Run("acls --remove --topic orders", "n\n").exit_code == 0);
  CHECK(node.AclCount() == 9);
  CHECK_THAT(node.Run("acls --remove" + deny, "Y\r\n").out,
             Contains("Are you sure you want to remove ACLs: \n \t" + entry));
  node.Output("acls --remove --force --allow-principal User:a --consumer --topic orders --group g");
  CHECK(node.AclCount() == 5);
  node.Output("acls --remove --force --topic orders --cluster");
  CHECK(node.AclCount() == 2);
  CHECK_THAT(node.Run("acls --add --topic t --allow-principal User:a --allow-host 1.2.3.4/99").err, Contains("CIDR"));
  CHECK_THAT(node.log->text(),
             Contains("event=acl_deleted resource=TOPIC:PREFIXED name=\"or\" for=\"User:eve\" host=\"10.0.0.0/8\" "
                      "operation=DESCRIBE_CONFIGS permission=DENY principal=\"User:ANONYMOUS\""));
}

TEST_CASE("acls refuses incomplete, invalid or misleading combinations of flags", "[cli]") {
  const std::string line = GENERATE(
      "--topic t", "--add --list", "--add --cluster --allow-principal User:a --resource-pattern-type prefixed",
      "--add --topic t", "--add --allow-principal User:a", "--add --topic t --allow-principal a",
      "--add --group g --allow-principal User:a --operation Write",
      "--add --topic t --allow-principal User:a --operation Any",
      "--add --topic t --allow-principal User:a --resource-pattern-type match",
      "--add --topic t --deny-principal User:a --allow-host ::1", "--add --topic t --allow-principal User:a --consumer",
      "--remove --force --topic t --operation Read", "--remove --force --topic t --producer",
      "--remove --force --topic t --principal User:a", "--list --allow-principal User:a");
  FakeCluster cluster;
  const CommandResult result = Run(&cluster, absl::StrSplit("kafka-acls.sh --bootstrap-server a:1 " + line, ' '));
  CAPTURE(line);
  CHECK(result.exit_code == 1);
  CHECK_THAT(result.err, Contains("See quorate acls --help"));
}

TEST_CASE("configs manages quotas and SCRAM users, and never shows a password", "[cli]") {
  NodeWithAuthorizer node;
  CHECK(node.Output("configs --alter --user a --add-config producer_byte_rate=10485760,request_percentage=12.5") ==
        "Completed updating config for user a.\n");
  CHECK(node.Output("configs --alter --entity-type users --entity-default --entity-type clients --entity-name c "
                    "--add-config consumer_byte_rate=1024") ==
        "Completed updating default config for users in the cluster.\n");
  node.Output("configs --alter --ip 10.0.0.1 --add-config connection_creation_rate=5");
  node.Output(
      "configs --alter --user a --add-config "
      "SCRAM-SHA-256=[iterations=8192,password=hush,[x]y],SCRAM-SHA-512=[password=hush]");
  CHECK(node.Output("configs --describe --entity-type users") ==
        "Quota configs for user-principal 'a' are producer_byte_rate=1.048576E7, request_percentage=12.5\n"
        "SCRAM credential configs for user-principal 'a' are SCRAM-SHA-256=iterations=8192, "
        "SCRAM-SHA-512=iterations=4096\n");
  CHECK(node.Output("configs --describe --user-defaults --client c") ==
        "Quota configs for the default user-principal, client-id 'c' are consumer_byte_rate=1024.0\n");
  CHECK(nlohmann::json::parse(node.Output(
            "configs --describe --entity-type ips --output json"))["quotas"][0]["entity"]["ip"] == "10.0.0.1");

  for (const std::string wrong :
       {"--user a --add-config SCRAM-SHA-256=password=x,hush",
        "--user a --add-config SCRAM-SHA-256=[password=x],hush=]",
        "--user a --add-config SCRAM-SHA-256=[iterations=2000000000,password=hush]",
        "--user-defaults --add-config SCRAM-SHA-256=[password=hush]",
        "--user a --add-config SCRAM-SHA-256=[password=hush],request_percentage=1",
        "--user a --add-config SCRAM-SHA-256=[password=]", "--user b --delete-config SCRAM-SHA-256",
        "--user a --delete-config consumer_byte_rate", "--user a --add-config producer_byte_rate=0",
        "--user a --add-config retention.ms=1", "--user a --ip ::1 --add-config request_percentage=1",
        "--entity-type users --add-config request_percentage=1"}) {
    CAPTURE(wrong);
    const CommandResult result = node.Run("configs --alter " + wrong);
    CHECK(result.exit_code == 1);
    CHECK_THAT(result.out + result.err, !Contains("hush"));
  }
  node.Output("configs --alter --user a --delete-config SCRAM-SHA-256,SCRAM-SHA-512");
  node.Output("configs --alter --user a --delete-config producer_byte_rate,request_percentage");
  CHECK(node.Output("configs --describe --user a").empty());
  CHECK_THAT(node.log->text(), Contains("event=scram_credential_set user=\"a\" mechanism=SCRAM-SHA-512 principal=") &&
                                   Contains("changes=\"producer_byte_rate=10485760 request_percentage=12.5\"") &&
                                   !Contains("hush"));
  CHECK(JavaDoubleText(1e7) == "1.0E7");
  CHECK(JavaDoubleText(0.0005) == "5.0E-4");
}

TEST_CASE("--add-scram accepts Kafka's syntax, and its error messages never quote the password", "[cli]") {
  const std::string salted = SaltPassword(SaslMechanism::kScramSha256, "hush,=]", "salt", 8192);
  const ScramUser expected{"a", ScramMechanism::kSha256,
                           MakeScramCredential(SaslMechanism::kScramSha256, salted, "salt", 8192)};
  for (const std::string& text :
       {std::string("SCRAM-SHA-256=[name=\"a\",password=\"hush,=]\",iterations=8192,salt=c2FsdA==]"),
        "SCRAM-SHA-256=[iterations=8192, name=a, salt=\"c2FsdA==\", saltedpassword=\"" + absl::Base64Escape(salted) +
            "\"]"}) {
    CHECK((ParseScramUser(text, SystemRandom()).value_or(ScramUser()) == expected));
  }
  for (const char* text : {"hush", "SCRAM-SHA-1=[name=a,password=hush]", "SCRAM-SHA-256=[name=a,password=x,hush=1]",
                           "SCRAM-SHA-256=[name=a,password=\"hush]", "SCRAM-SHA-256=[password=hush]",
                           "SCRAM-SHA-256=[name=a,password=]", "SCRAM-SHA-256=[name=a,password=hush,iterations=1]",
                           "SCRAM-SHA-256=[name=a,salt=c2FsdA==,saltedpassword=hush]"}) {
    CAPTURE(text);
    const absl::Status status = ParseScramUser(text, SystemRandom()).status();
    CHECK_FALSE(status.ok());
    CHECK_THAT(std::string(status.message()), !Contains("hush"));
  }
}

TEST_CASE("format writes the initial SCRAM users to an owner-only file, and never overwrites that file", "[cli]") {
  const TempDir dir;
  const auto format = [&](const std::string& users) {
    FakeCluster cluster;
    return Run(&cluster,
               absl::StrSplit("quorate storage format -t c -s -g -c " + Properties(dir, "controller") + users, ' '));
  };
  const std::string user = " --add-scram SCRAM-SHA-512=[name=a,password=hush]";
  CHECK_THAT(format(user + user).err, Contains("given twice"));
  CHECK_FALSE(std::filesystem::exists(dir / "data"));
  REQUIRE(format(user + " -S SCRAM-SHA-256=[name=a,password=hush]").exit_code == 0);
  using std::filesystem::perms;
  CHECK(std::filesystem::status(dir / "data/scram-users").permissions() == (perms::owner_read | perms::owner_write));
  const std::string stored = ReadFile(PosixFileSystem(), dir / "data/scram-users").value_or("hush");
  CHECK(stored.find("hush") == std::string::npos);
  CHECK_THAT(format(user).err, Contains("no effect"));
  CHECK((ReadFile(PosixFileSystem(), dir / "data/scram-users").value_or("") == stored));
}

}  // namespace
}  // namespace quorate::cli
