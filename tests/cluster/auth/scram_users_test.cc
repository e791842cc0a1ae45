// Tests SCRAM users on running nodes. Users are created when a directory is formatted, and can be changed through any
// node. Each node also keeps the users in a file, so that logins work before the node has applied the metadata log.
#include "cluster/auth/scram_users.h"

#include <set>
#include <string>
#include <vector>

#include "cluster/auth/access_control.h"
#include "cluster/requests/admin_codec.h"
#include "cluster/requests/methods.h"
#include "metadata/image_state.h"
#include "node/node_cluster.h"
#include "quorate/status.h"
#include "storage/layout.h"
#include "support/catch.h"

namespace quorate::node {
namespace {

constexpr ScramMechanism kSha256 = ScramMechanism::kSha256;

ScramUser UserCalled(const std::string& name) {
  return {name, kSha256, {"salt of " + name, std::string(32, 's'), std::string(32, 'v')}};
}

void FormatWithUsers(NodeCluster::Member& member, const std::vector<ScramUser>& users) {
  member.path = "/with-users";
  member.options.log_dirs = {member.path};
  REQUIRE(FormatScramUsers(&member.files, member.path, users).ok());
  REQUIRE(FormatDirectory(&member.files, member.path, member.identity).ok());
}

bool HasUser(const MetadataImagePtr& image, const std::string& name) {
  return image->state().scram().table()->Find(name, kSha256) != nullptr;
}

// Returns whether a node that starts on `member`'s disk can authenticate the user before it has any metadata.
bool KnowsAtStart(NodeCluster::Member& member, const std::string& name) {
  const auto users = ScramUsers::Open(&member.files, member.path, NullLogSink());
  REQUIRE(users.ok());
  return (*users)->Find(*MetadataImage::Empty(), kSha256, name) == UserCalled(name).credential;
}

void ChangeUsersAt(NodeCluster& cluster, int id, const controller::AlterScramUsersRequest& request) {
  const auto bytes =
      cluster.Call(cluster.Clients(id), requests::kAlterScramUsers, requests::EncodeAlterScramUsers(request));
  REQUIRE(bytes.ok());
  const auto response = requests::DecodeScramUsersAltered(*bytes);
  REQUIRE(response.ok());
  for (const auto& user : response->users) REQUIRE(user.status.ok());
}

TEST_CASE("Nodes know their users before the log is applied, and a deleted user never comes back") {
  NodeCluster cluster(3, 1);
  for (int id = 1; id <= 4; ++id) FormatWithUsers(cluster.At(id), {UserCalled("admin"), UserCalled("first")});
  CHECK(KnowsAtStart(cluster.At(1), "first"));
  cluster.StartAll();
  CHECK(HasUser(cluster.Image(4), "first"));

  ChangeUsersAt(cluster, 4, {{{"first", kSha256}, {"later", kSha256, UserCalled("later").credential}}});
  // A node that forwards a request responds only after it has applied the change to its own metadata.
  CHECK((HasUser(cluster.Image(4), "later") && !HasUser(cluster.Image(4), "first")));
  for (int id = 1; id <= 4; ++id) REQUIRE(cluster.Await([&] { return KnowsAtStart(cluster.At(id), "later"); }));
  REQUIRE(cluster.TakeSnapshot(1).ok());
  for (int id = 1; id <= 4; ++id) cluster.Crash(id);
  for (int id = 1; id <= 4; ++id) {
    CHECK((KnowsAtStart(cluster.At(id), "admin") && KnowsAtStart(cluster.At(id), "later")));
    CHECK_FALSE(KnowsAtStart(cluster.At(id), "first"));
  }
  cluster.StartAll();
  for (int id = 1; id <= 4; ++id) CHECK((HasUser(cluster.Image(id), "admin") && !HasUser(cluster.Image(id), "first")));
}

TEST_CASE("Logins use the scram-users file while the metadata image is older than that file") {
  NodeCluster cluster(1);
  cluster.StartAll();
  NodeCluster::Member& member = cluster.At(1);
  CHECK_FALSE(member.files.Exists(member.path + "/scram-users").value_or(true));
  ChangeUsersAt(cluster, 1, {{{"old", kSha256, UserCalled("old").credential}}});
  const MetadataImagePtr older = cluster.Image(1);
  ChangeUsersAt(cluster, 1, {{{"old", kSha256}}});
  REQUIRE(cluster.Await([&] { return !KnowsAtStart(member, "old"); }));
  cluster.executor().RunUntilIdle();
  const auto users = ScramUsers::Open(&member.files, member.path, NullLogSink());
  REQUIRE(users.ok());
  CHECK_FALSE((*users)->Find(*older, kSha256, "old").has_value());
  ChangeUsersAt(cluster, 1, {{{"new", kSha256, UserCalled("new").credential}}});
  CHECK((*users)->Find(*cluster.Image(1), kSha256, "new").has_value());
}

TEST_CASE("Unknown and excluded users get decoys that look like the stored credentials") {
  NodeCluster cluster(1);
  NodeCluster::Member& member = cluster.At(1);
  std::vector<ScramUser> users = {UserCalled("first"), UserCalled("quorum")};
  users[0].credential.salt = std::string(32, 'a');
  users[1].credential.salt = std::string(64, '\xff');
  users[1].credential.iterations = 8192;
  FormatWithUsers(member, users);
  NodeOptions options;
  options.security.listeners["CLIENT"].sasl.emplace();
  options.properties["quorate.sasl.scram.excluded.users"] = "other, quorum";
  const auto accounts = MakeAccounts(options, ClusterId(), *ScramUsers::Open(&member.files, member.path, NullLogSink()),
                                     [] { return MetadataImage::Empty(); });
  const auto credential_of = [&](const std::string& name) {
    return accounts.at("CLIENT")->CredentialOf(SaslMechanism::kScramSha256, name);
  };
  CHECK(credential_of("first") == users[0].credential);
  CHECK(credential_of("quorum").stored_key.empty());
  std::set<security::CredentialForm> forms;
  for (int i = 0; i < 30; ++i) {
    const ScramCredential decoy = credential_of(std::to_string(i));
    CHECK((decoy.stored_key.empty() && decoy == credential_of(std::to_string(i))));
    forms.insert(security::FormOf(decoy));
  }
  CHECK((forms == std::set{security::FormOf(users[0].credential), security::FormOf(users[1].credential)}));
}

TEST_CASE("Startup fails with advice if the stored users are damaged") {
  NodeCluster cluster(1);
  NodeCluster::Member& member = cluster.At(1);
  CHECK_FALSE(FormatScramUsers(&member.files, member.path, {UserCalled("late")}).ok());
  FormatWithUsers(member, {UserCalled("admin")});
  const std::string path = member.path + "/scram-users";
  std::string bytes = storage::ReadFile(&member.files, path, 4096).value_or("");
  bytes.at(GENERATE(0, 9, 30)) ^= 1;
  REQUIRE(storage::WriteFile(&member.files, path, bytes).ok());
  CHECK_THAT(std::string(cluster.Start(1).message()), matchers::Contains("scram-users is damaged"));
}

}  // namespace
}  // namespace quorate::node
