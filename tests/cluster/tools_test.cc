// Tests the command-line tools that write and read records. Each command runs in a shell, against a real node. The
// records must read back correctly, and each failure must give a readable error message.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <csignal>
#include <fstream>
#include <nlohmann/json.hpp>
#include <string>

#include "absl/time/clock.h"
#include "cluster/cluster.h"
#include "support/catch.h"
#include "support/process.h"
#include "support/wait.h"

namespace quorate::testing {
namespace {

using matchers::Contains;

class Shell {
 public:
  Shell() : cluster_(1, 1) {
    cluster_.Start(1);
    REQUIRE(cluster_.WaitUntilInService({1}));
    server_ = "localhost:" + std::to_string(cluster_.broker_port(1));
  }

  // Runs `quorate COMMAND --bootstrap-server …` with `input` on stdin. Returns stdout and stderr.
  CommandOutput Run(const std::string& command, const std::string& input = "") {
    std::ofstream(cluster_.path("input"), std::ios::binary) << input;
    const std::string line =
        "'" + Program() + "' " + command + " --bootstrap-server " + server_ + " <'" + cluster_.path("input") + "'";
    return RunCommand({"/bin/sh", "-c", line});
  }
  // Runs a command that must succeed, and returns its output.
  std::string Text(const std::string& command, const std::string& input = "") {
    const CommandOutput output = Run(command, input);
    INFO(command << "\n" << output.text);
    CHECK(output.exit_code == 0);
    return output.text;
  }
  // Starts a command in the background, with stdout and stderr in the file `output`. The shell execs the program, so
  // signals reach the program itself.
  std::unique_ptr<Process> Start(const std::string& command, const std::string& output) {
    return Process::Start({"/bin/sh", "-c", "exec '" + Program() + "' " + command + " --bootstrap-server " + server_},
                          output);
  }
  [[nodiscard]] std::string path(const std::string& name) const { return cluster_.path(name); }
  std::string WriteFile(const std::string& name, const std::string& text) {
    std::ofstream(cluster_.path(name), std::ios::binary) << text;
    return "'" + cluster_.path(name) + "'";
  }

 private:
  Cluster cluster_;
  std::string server_;
};

TEST_CASE("The console tools turn lines into records, and records into lines", "[cluster]") {
  Shell shell;
  shell.Text("topics --create --topic mail --partitions 2");
  // The first input has Windows line endings and an unterminated last line. The second has keys, headers and nulls.
  CHECK(shell.Text("console-producer --topic mail --compression-codec GZIP", "one\r\n\r\nlast").empty());
  const nlohmann::json sent = nlohmann::json::parse(
      shell.Text("console-producer --topic mail --output json --property parse.key=true --property parse.headers=true "
                 "--property null.marker=NULL --sync",
                 "h:1,g:2\talice\tdear\nNULL\tbob\tNULL\n"));
  CHECK(sent["written"] == 2);
  CHECK(sent["failed"] == 0);

  const std::string all = shell.Text(
      "console-consumer --topic mail --from-beginning --max-messages 5 --property print.key=true "
      "--property print.headers=true");
  for (const char* line : {"NO_HEADERS\tnull\tone\n", "NO_HEADERS\tnull\t\n", "NO_HEADERS\tnull\tlast\n",
                           "h:1,g:2\talice\tdear\n", "NO_HEADERS\tbob\tnull\n", "Processed a total of 5 messages"}) {
    CHECK_THAT(all, Contains(line));
  }

  // The producer's JSON output gives a record's partition and offset. The consumer reads the record at that position.
  const int64_t partition = sent["partitions"][0]["partition"], offset = sent["partitions"][0]["firstOffset"];
  const std::string place = " --partition " + std::to_string(partition) + " --offset " + std::to_string(offset);
  const std::string one = shell.Text("console-consumer --topic mail --max-messages 1 --output json" + place);
  CHECK(nlohmann::json::parse(one.substr(0, one.find('\n')))["offset"] == offset);

  // Without new records, the consumer times out and exits without an error.
  CHECK_THAT(shell.Text("console-consumer --topic mail --timeout-ms 300"), Contains("Processed a total of 0 messages"));
}

TEST_CASE("The tools find offsets by position and by time, and delete records up to an offset", "[cluster]") {
  Shell shell;
  shell.Text("topics --create --topic log --partitions 1");
  shell.Text("topics --create --topic other --partitions 3");
  shell.Text("console-producer --topic log", "a\nb\nc\n");
  CHECK(shell.Text("get-offsets --topic log") == "log:0:3\n");
  CHECK(shell.Text("get-offsets --topic log --time -2") == "log:0:0\n");
  CHECK(shell.Text("get-offsets --topic log --time 1") == "log:0:0\n");
  CHECK(shell.Text("get-offsets --topic log --time 99999999999999") == "log:0:\n");
  CHECK(shell.Text("get-offsets --topic-partitions 'log,other:1-'") == "log:0:3\nother:1:0\nother:2:0\n");
  // The records may share a timestamp, so any of the three may have the highest.
  const std::string youngest = shell.Text("get-offsets --topic log --time max-timestamp");
  CHECK((youngest == "log:0:0\n" || youngest == "log:0:1\n" || youngest == "log:0:2\n"));
  const CommandOutput none = shell.Run("get-offsets --topic nosuch");
  CHECK(none.exit_code == 1);
  CHECK_THAT(none.text, Contains("Could not match any topic-partitions with the specified filters"));

  const std::string file = shell.WriteFile(
      "offsets.json", R"({"partitions": [{"topic": "log", "partition": 0, "offset": 2}], "version": 1})");
  CHECK_THAT(shell.Text("delete-records --offset-json-file " + file), Contains("partition: log-0\tlow_watermark: 2\n"));
  CHECK(shell.Text("get-offsets --topic log --time earliest") == "log:0:2\n");
  CHECK_THAT(shell.Text("console-consumer --topic log --from-beginning --max-messages 1"), Contains("c\n"));
}

TEST_CASE("A group resumes from its offsets, and consumer-groups describes and resets them", "[cluster]") {
  Shell shell;
  shell.Text("topics --create --topic mail --partitions 1");
  shell.Text("console-producer --topic mail", "1\n2\n3\n4\n5\n");
  const std::string read = "console-consumer --topic mail --group readers --from-beginning --max-messages 2";
  CHECK_THAT(shell.Text(read), Contains("1\n2\n"));
  CHECK_THAT(shell.Text(read), Contains("3\n4\n"));
  CHECK(shell.Text("consumer-groups --list") == "readers\n");
  const auto offsets = [&] {
    const auto json = nlohmann::json::parse(shell.Text("consumer-groups --describe --group readers --output json"));
    return json["groups"][0]["offsets"][0];
  };
  CHECK(offsets()["currentOffset"] == 4);
  CHECK(offsets()["lag"] == 1);
  shell.Text("consumer-groups --reset-offsets --group readers --topic mail --to-earliest --dry-run");
  CHECK(offsets()["lag"] == 1);
  shell.Text("consumer-groups --reset-offsets --group readers --topic mail --shift-by -3 --execute");
  CHECK(offsets()["lag"] == 4);
  CHECK_THAT(shell.Text(read), Contains("2\n3\n"));
  shell.Text("consumer-groups --delete --group readers");
  CHECK(shell.Text("consumer-groups --list").empty());
}

TEST_CASE("The console tools report a failed write or read, and exit with an error", "[cluster]") {
  Shell shell;
  shell.Text("topics --create --topic mail");
  const CommandOutput bad = shell.Run("console-producer --topic mail --property parse.key=true", "k\tv\nbad\n");
  CHECK(bad.exit_code == 1);
  CHECK_THAT(bad.text, Contains("No key separator found on line number 2: 'bad'") && Contains("1 records written"));
  const CommandOutput partition = shell.Run("console-consumer --topic mail --partition 7");
  CHECK(partition.exit_code == 1);
  CHECK_THAT(partition.text, Contains("topic 'mail' has no partition 7"));
  const CommandOutput name = shell.Run("console-producer --topic 'a b'", "x\n");
  CHECK(name.exit_code == 1);
  CHECK_THAT(name.text, Contains("can't write to topic 'a b'"));
  // A port on which no process listens.
  const int port = FreePorts(1).front();
  const CommandOutput nobody = RunCommand({Program(), "console-producer", "--topic", "mail", "--max-block-ms", "3000",
                                           "--bootstrap-server", "localhost:" + std::to_string(port)});
  CHECK(nobody.exit_code == 1);
  CHECK_THAT(nobody.text, Contains("Connection refused"));
}

TEST_CASE("console-consumer commits only the records that it has printed", "[cluster]") {
  Shell shell;
  shell.Text("topics --create --topic mail --partitions 1");
  shell.Text("console-producer --topic mail", "one\ntwo\nthree\n");
  const std::string read = "console-consumer --topic mail --group readers --from-beginning --max-messages 2";
  const CommandOutput failed = shell.Run(read + " >/dev/full");
  CHECK(failed.exit_code == 1);
  CHECK_THAT(failed.text, Contains("Unable to write to standard out"));
  CHECK_THAT(shell.Text(read), Contains("one\ntwo\n"));
}

TEST_CASE("console-consumer commits the partitions in which it has read nothing too", "[cluster][unread]") {
  Shell shell;
  shell.Text("topics --create --topic mail --partitions 6");
  const std::string keyed = "console-producer --topic mail --property parse.key=true --property key.separator=:";
  const std::string read =
      std::string("console-consumer --topic mail --group readers --command-property partition.assignment.strategy=") +
      GENERATE("range", "cooperative-sticky");
  shell.Text(keyed, "a:first\n");
  CHECK_THAT(shell.Text(read + " --from-beginning --max-messages 1"), Contains("first\n"));
  std::string lines;
  for (int i = 0; i < 12; ++i) lines += std::to_string(i) + ":later\n";
  shell.Text(keyed, lines);
  CHECK_THAT(shell.Text(read + " --max-messages 12 --timeout-ms 20000"), Contains("a total of 12 messages"));
}

TEST_CASE("console-consumer measures --timeout-ms from its last record", "[cluster]") {
  constexpr absl::Duration kTimeout = absl::Seconds(1);
  Shell shell;
  shell.Text("topics --create --topic mail --partitions 1");
  const absl::Time began = absl::Now();
  const auto consumer = shell.Start("console-consumer --topic mail --partition 0 --offset earliest --timeout-ms 1000",
                                    shell.path("read"));
  std::string expected;
  // The loop sends records for 2 s. Each record restarts the consumer's 1 s timeout, so the consumer must read them
  // all. On a busy machine, two records may be more than 1 s apart. The consumer may then exit, so the test ends early.
  //
  // `reset_after` is the time when the previous record was sent.
  for (absl::Time reset_after = began; reset_after < began + 2 * kTimeout;) {
    const absl::Time sent = absl::Now();
    shell.Text("console-producer --topic mail", "x\n");
    expected += "x\n";
    const auto has_read = [&] { return ReadText(shell.path("read")) == expected; };
    const auto has_ended = [&] { return !consumer->running(); };
    REQUIRE(WaitUntil([&] { return has_read() || has_ended(); }, absl::Seconds(60)));
    if (absl::Now() - reset_after >= kTimeout) return;
    REQUIRE(has_read());
    reset_after = sent;
    WaitUntil(has_ended, kTimeout / 4);  // pause, so that the consumer has an empty poll before the next record
  }
}

TEST_CASE("console-consumer takes group.id and auto.offset.reset from properties, and exits on SIGTERM", "[cluster]") {
  Shell shell;
  shell.Text("topics --create --topic mail --partitions 1");
  shell.Text("console-producer --topic mail", "one\ntwo\n");
  CHECK_THAT(shell.Text("console-consumer --topic mail --max-messages 1 --command-property auto.offset.reset=earliest"),
             Contains("one\n"));
  const std::string file = shell.WriteFile("client.properties", "group.id=from-file\nauto.offset.reset=earliest\n");
  const auto consumer = shell.Start("console-consumer --topic mail --command-config " + file, shell.path("read"));
  REQUIRE(WaitUntil([&] { return ReadText(shell.path("read")) == "one\ntwo\n"; }, absl::Seconds(60)));
  const auto describe = [&] {
    return nlohmann::json::parse(shell.Text("consumer-groups --describe --group from-file --output json"))["groups"][0];
  };
  CHECK(describe()["members"][0]["partitions"][0]["topic"] == "mail");
  consumer->Signal(SIGTERM);
  CHECK(consumer->WaitForEnd(absl::Seconds(60)).value_or(ProcessEnd()).exit_code == 128 + SIGTERM);
  CHECK(describe()["offsets"][0]["currentOffset"] == 2);
}

TEST_CASE("console-producer stops in order on a signal, whether its input goes on or ends", "[cluster]") {
  const bool input_ends = GENERATE(false, true);
  CAPTURE(input_ends);
  Shell shell;
  shell.Text("topics --create --topic mail --partitions 1");
  REQUIRE(::mkfifo(shell.path("lines").c_str(), 0600) == 0);
  // O_RDWR neither waits for a reader nor causes SIGPIPE.
  const int lines = ::open(shell.path("lines").c_str(), O_RDWR | O_CLOEXEC);
  const auto write_line = [lines] { REQUIRE(::write(lines, "x\n", 2) == 2); };
  const auto producer =
      shell.Start("console-producer --topic mail --output json <'" + shell.path("lines") + "'", shell.path("report"));
  write_line();
  REQUIRE(WaitUntil([&] { return shell.Text("get-offsets --topic mail") == "mail:0:1\n"; }, absl::Seconds(60)));

  write_line();
  producer->Signal(SIGTERM);
  if (!input_ends) {
    int written = 0;
    const auto has_ended = [&] {
      write_line();
      return !producer->running() || ++written == 4000;
    };
    WaitUntil(has_ended, absl::Seconds(60));
    CHECK_FALSE(producer->running());
  }
  ::close(lines);
  CHECK(producer->WaitForEnd(absl::Seconds(60)).value_or(ProcessEnd()).exit_code == 128 + SIGTERM);
  CHECK_THAT(ReadText(shell.path("report")), Contains("\"failed\": 0"));
}

TEST_CASE("console-producer refuses a line that is larger than its whole buffer", "[cluster]") {
  Shell shell;
  shell.Text("topics --create --topic mail --partitions 1");
  const std::string fits = std::string(600, 'x') + "\n";
  const CommandOutput sent = shell.Run("console-producer --topic mail --max-memory-bytes 1024",
                                       fits + std::string(5000, 'x') + "\n" + fits + fits);
  CHECK(sent.exit_code == 1);
  CHECK_THAT(sent.text, Contains("line 2 wasn't written: it is larger than buffer.memory"));
  CHECK(shell.Text("get-offsets --topic mail") == "mail:0:3\n");
}

}  // namespace
}  // namespace quorate::testing
