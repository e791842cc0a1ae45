// Tests with real processes that an operator can recover a cluster after most of its voters have lost their disks.
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/cluster.h"
#include "support/catch.h"
#include "support/wait.h"

namespace quorate::testing {
namespace {

using matchers::Contains;

class LostMajority : public Cluster {
 public:
  // Nodes 1 to 3 vote; node 4 is an observer.
  LostMajority() : Cluster(4, 3) {}

  std::string Run(const std::string& command, int exit_code = 0) {
    const CommandOutput output = RunCommand({"/bin/sh", "-c", command});
    INFO(command << "\n" << output.text);
    REQUIRE(output.exit_code == exit_code);
    return output.text;
  }
  std::string Recover(int id, const std::string& flags, int exit_code = 0) {
    return Run(absl::StrCat(Program(), " storage recover-quorum -c ", config(id), " ", flags), exit_code);
  }
  std::string Client(const std::string& command, int id) {
    return absl::StrCat(Program(), " ", command, " --bootstrap-server localhost:", broker_port(id));
  }
};

TEST_CASE("After two of three voters lose their disks, recovery reports the lost data and the cluster serves again",
          "[cluster]") {
  LostMajority cluster;
  for (int id = 1; id <= 4; ++id) cluster.Start(id);
  REQUIRE(cluster.WaitUntilInService({1, 2, 3, 4}));
  cluster.Run(cluster.Client("topics --create --topic copied --replica-assignment 2:3:1", 1));
  cluster.Run(cluster.Client("topics --create --topic doomed --replica-assignment 2:3", 1));
  cluster.Run(cluster.Client("topics --create --topic aside --replica-assignment 4", 1));
  for (const std::string topic : {"copied", "doomed", "aside"}) {
    REQUIRE(cluster.WaitUntilKnown(topic, {1, 2, 3, 4}));
    cluster.Run("printf 'one\\ntwo\\n' | " + cluster.Client("console-producer --topic " + topic, 1));
  }
  CHECK_THAT(cluster.Recover(1, "--execute", 1), Contains("is in use"));
  for (int id : {2, 3, 1, 4}) cluster.Kill(id);
  cluster.ReplaceDisk(2);
  cluster.ReplaceDisk(3);

  const std::string plan = cluster.Recover(1, "--other-brokers 4");
  CHECK_THAT(plan, Contains("the missing voters (2,3)"));
  CHECK_THAT(plan, Contains("Partitions that lose all records: 1 (doomed-0)."));
  CHECK_THAT(plan, Contains("Nothing was changed"));
  const std::string formed = cluster.Recover(1, "--execute");
  const size_t flag = formed.find("--rejoin ");
  REQUIRE(flag != std::string::npos);
  cluster.Start(1);

  // Node 4 was down during the recovery. It refuses to run until the operator runs recover-quorum --rejoin on it.
  cluster.Start(4);
  REQUIRE(cluster.process(4)->WaitForEnd(absl::Seconds(60)).has_value());
  CHECK_THAT(ReadText(cluster.log(4)), Contains("left behind"));
  cluster.Recover(4, "--rejoin 5", 1);
  cluster.Recover(4, formed.substr(flag, formed.find('\n', flag) - flag));

  for (int id : {2, 3}) std::ofstream(cluster.config(id), std::ios::app) << "controller.quorum.auto.join.enable=true\n";
  for (int id : {2, 3, 4}) cluster.Start(id);
  INFO(ReadText(cluster.log(1)));
  REQUIRE(cluster.WaitUntilInService({1, 2, 3, 4}));
  const auto read = [&](const std::string& topic, int count) {
    return cluster.Run(cluster.Client(
        absl::StrCat("console-consumer --partition 0 --offset earliest --topic ", topic, " --max-messages ", count),
        1));
  };
  // Only empty directories are left of "doomed", so the operator has to give its records up.
  CHECK_THAT(cluster.Run(cluster.Client("leader-election --election-type unclean --topic doomed --partition 0", 1)),
             Contains("Successfully completed"));
  for (const std::string topic : {"copied", "doomed", "aside"}) {
    cluster.Run("echo three | " + cluster.Client("console-producer --topic " + topic, 1));
  }
  CHECK_THAT(read("copied", 3), Contains("one\ntwo\nthree\n"));
  CHECK_THAT(read("aside", 3), Contains("one\ntwo\nthree\n"));
  CHECK_THAT(read("doomed", 1), Contains("three\n"));
  CHECK(WaitUntil(
      [&] {
        const auto quorum = cluster.Admin({1})->DescribeQuorum();
        return quorum.ok() && quorum->voters.size() == 3;
      },
      absl::Seconds(60)));
}

// 1. Node 1 stops, and nodes 2 and 3 accept a record without it. Then their site is lost.
// 2. The quorum is recovered from node 1, which accepts other records at the same offsets.
// 3. The site returns, and its nodes rejoin.
TEST_CASE("Rejoined replicas get the new records, and their old tail can be imported", "[cluster][recovery]") {
  namespace fs = std::filesystem;
  LostMajority cluster;
  const auto run = [&](const std::string& command, int exit_code = 0) {
    return cluster.Run(cluster.Client(command, 1), exit_code);
  };
  const auto write = [&](const std::string& value, int id) {
    cluster.Run("echo " + value + " | " + cluster.Client("console-producer --topic t", id));
  };
  const std::string read = "console-consumer --partition 0 --offset earliest ";
  for (int id : {1, 2, 3}) cluster.Start(id);
  REQUIRE(cluster.WaitUntilInService({1, 2, 3}));
  run("topics --create --topic t --replica-assignment 2:3:1 --config min.insync.replicas=1");
  run("topics --create --topic rescued --replica-assignment 3");
  REQUIRE(cluster.WaitUntilKnown("rescued", {1, 2, 3}));
  write("first", 1);
  cluster.Kill(1);
  write("old", 2);
  for (int id : {2, 3}) cluster.Kill(id);

  const std::string formed = cluster.Recover(1, "--execute");
  const size_t flag = formed.find("--rejoin ");
  cluster.Start(1);
  REQUIRE(cluster.WaitUntilInService({1}));
  CHECK_THAT(run("health", 1), Contains("partitions_offline") && Contains("quorate cluster confirm-recovery"));
  for (int id : {2, 3}) run(absl::StrCat("cluster unregister --id ", id));
  write("new", 1);
  write("newer", 1);
  const auto rejoin = [&](int id) {
    cluster.Recover(id, formed.substr(flag, formed.find('\n', flag) - flag));
    cluster.Start(id);
    REQUIRE(cluster.WaitUntilInService({id}));
  };
  rejoin(2);
  const std::string elect = cluster.Client("leader-election --election-type preferred --topic t --partition 0", 1);
  REQUIRE(WaitUntil([&] { return RunCommand({"/bin/sh", "-c", elect}).exit_code == 0; }, absl::Seconds(60)));
  CHECK_THAT(run(read + "--topic t --max-messages 3"), Contains("first\nnew\nnewer\n"));

  // When node 3 returns, the leader's log begins after the end of node 3's log. So node 3 sets all of its log aside.
  REQUIRE(cluster.Admin({1})->DeleteRecords({{{"t", 0}, 3}}).value().at(0).status.ok());
  rejoin(3);
  run("cluster confirm-recovery");
  run("health --wait 60");
  REQUIRE(cluster.Stop(3).has_value());
  for (const fs::directory_entry& entry : fs::directory_iterator(cluster.data(3))) {
    if (entry.path().string().ends_with("-stray")) fs::copy(entry.path(), cluster.path("tail"));
  }
  cluster.Run(absl::StrCat(Program(), " storage import-partition ", cluster.path("tail"),
                           " --topic rescued --partition 0 -c ", cluster.config(3)));
  cluster.Start(3);
  CHECK_THAT(run(read + "--topic rescued --max-messages 2"), Contains("first\nold\n"));
}

// 1. Topic "early" is created on broker 4 alone, and broker 4's disk is backed up.
// 2. Topic "late" is created, also on broker 4 alone.
// 3. All nodes are killed, and broker 4's disk is restored from the backup.
TEST_CASE("The recovery plan reports the data that a broker's old backup may lack", "[cluster]") {
  namespace fs = std::filesystem;
  LostMajority cluster;
  for (int id = 1; id <= 4; ++id) cluster.Start(id);
  REQUIRE(cluster.WaitUntilInService({1, 2, 3, 4}));
  cluster.Run(cluster.Client("topics --create --topic early --replica-assignment 4", 1));
  REQUIRE(cluster.WaitUntilKnown("early", {1, 4}));
  REQUIRE(cluster.Stop(4).has_value());
  const std::string backup = cluster.path("backup");
  fs::copy(cluster.data(4), backup, fs::copy_options::recursive);
  cluster.Start(4);
  REQUIRE(cluster.WaitUntilInService({1, 2, 3, 4}));
  cluster.Run(cluster.Client("topics --create --topic late --replica-assignment 4", 1));
  REQUIRE(cluster.WaitUntilKnown("late", {1, 4}));
  for (int id : {1, 2, 3, 4}) cluster.Kill(id);
  fs::remove_all(cluster.data(4));
  fs::rename(backup, cluster.data(4));

  const std::string plan = cluster.Recover(1, "-c " + cluster.config(4));
  CHECK_THAT(plan, Contains("Partitions that lose all records: 1 (late-0)."));
  CHECK_THAT(plan, Contains("Partitions that may lose their newest records: 1 (early-0)."));
  CHECK_THAT(plan, Contains("Broker 4 has an older metadata log"));
}

}  // namespace
}  // namespace quorate::testing
