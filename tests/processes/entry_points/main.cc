// entry_point KEY=VALUE…: one process of rig.py. It reads lines "TAG COMMAND ARGUMENT…", runs each on a thread of its
// own, and prints "TAG ok TEXT" or "TAG OUTCOME retriable|final MESSAGE". It ends with its input.
#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <iostream>
#include <mutex>
#include <system_error>
#include <thread>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "entry_point.h"
#include "quorate/status.h"
#include "shortages.h"

namespace quorate::entry_points {
namespace {

Answer AnswerOf(const absl::Status& status) { return status.ok() ? Answer(std::string()) : status; }

void Print(const std::string& tag, const Answer& answer) {
  const absl::Status& status = answer.status();
  const std::string text = answer.ok()
                               ? "ok " + *answer
                               : absl::StrCat(OutcomeOf(status) == Outcome::kNotApplied ? "refused" : "unknown",
                                              IsRetriable(status) ? " retriable " : " final ", status.message());
  static std::mutex mutex;
  const std::lock_guard lock(mutex);
  std::cout << tag << ' ' << absl::StrReplaceAll(text, {{"\n", " "}}) << std::endl;
}

Answer Scan(QuorumNode* group) {
  return Await<Answer>([&](auto done) {
    group->RunBesideApply([] { return Pass("scan"), Answer(std::string()); }, absl::Seconds(1), done);
  });
}

// Writes this process's authority to the file `trust`, and a new key with its certificate to `key`.
Answer Certify(const std::string& trust, const std::string& key, absl::Duration lifetime) {
  static const TlsCertificate authority = MakeCertificateAuthority({.subject = "authority"}).value();
  const TlsCertificate issued = IssueCertificate(authority, {"member", {"127.0.0.1"}, lifetime}).value();
  if (!std::ifstream(trust)) std::ofstream(trust) << authority.certificate_pem;
  std::ofstream(key) << issued.key_pem << issued.certificate_pem;
  return std::string();
}

// The command "exit" answers from the last exit handler, which lasts until the fault "exit_hangs" ends.
const std::string* tag_of_exit = nullptr;
void LingerAtExit() {
  Print(*tag_of_exit, std::string());
  Pass("exit");
  std::_Exit(0);  // the C library might wait for the reader of stdin
}
[[noreturn]] void Exit(const std::string& tag) {
  tag_of_exit = &tag;
  SetFault("exit_hangs", 1);
  std::exit(0);
}

Answer RunOnGroup(QuorumNode* group, const std::string& command, const std::vector<std::string>& arguments) {
  if (group == nullptr) return absl::NotFoundError("no group is open");
  if (command == "level") return absl::StrCat(group->Describe().level);
  if (command == "scan") return Scan(group);
  if (command == "backup") {
    return AnswerOf(Await<absl::StatusOr<BackupInfo>>([&](auto done) {
                      group->Backup(arguments.at(0), kCallTimeout, done);
                    }).status());
  }
  if (command != "compare") return absl::InvalidArgumentError("no such command");
  const auto compared =
      Await<absl::StatusOr<ReplicaComparison>>([&](auto done) { group->CompareReplicas(kCallTimeout, done); });
  return compared.ok() ? Answer(compared->ToString()) : compared.status();
}

Answer Run(EntryPoint& entry, const Settings& settings, const std::string& command,
           const std::vector<std::string>& arguments) {
  const auto number = [&](size_t index) { return std::stoi(arguments.at(index)); };
  const auto size = [&](size_t index) { return static_cast<size_t>(number(index)); };
  if (command == "fault") {
    SetFault(arguments.at(0), number(1));
    return std::string();
  }
  if (command == "lack" && arguments.at(0) == "descriptors") {
    LackDescriptors(number(1));
    return std::string();
  }
  if (command == "lack") return LackThreads(number(1) != 0) ? Answer(std::string()) : absl::InternalError("no effect");
  if (command == "strikes") return absl::StrCat(Strikes(arguments.at(0)));
  if (command == "certify") return Certify(arguments.at(0), arguments.at(1), absl::Seconds(number(2)));
  if (command == "open") return AnswerOf(entry.Open(settings));
  if (command == "create") return AnswerOf(entry.Create());
  if (command == "ready") return AnswerOf(entry.WaitUntilReady(absl::Seconds(1)));
  if (command == "in-sync") return AnswerOf(entry.WaitUntilInSync(absl::Seconds(1)));
  if (command == "shutdown") return AnswerOf(entry.Shutdown());
  if (command == "move") return AnswerOf(entry.Move(arguments));
  if (command == "leader") return absl::StrCat(entry.Leader(number(0)).value());
  if (command == "read") return entry.Read(number(0), arguments.at(1));
  if (command == "load") return OfferLoad(entry, settings.Number("partitions"), number(0), number(1), size(2));
  if (command != "write") return RunOnGroup(entry.Group(0).get(), command, arguments);
  return Await<Answer>([&](auto done) {
    entry.Write(number(0), arguments.at(1) + std::string(size(2), ' '), [done](Answer answer) {
      done(std::move(answer));
      Pass("done");
    });
  });
}

[[noreturn]] void Serve(const Settings& settings) {
  std::map<std::string, std::unique_ptr<EntryPoint> (*)()> kinds = {{"member", NewMember},   {"host", NewHost},
                                                                    {"cluster", NewCluster}, {"node", NewNode},
                                                                    {"client", NewClient},   {"votes", NewOwnVotes}};
#ifdef QUORATE_HAS_SQL_LEDGER
  if (settings.Has("release")) kinds["member"] = kinds["cluster"] = NewRelease;
#endif
  if (settings.Has("descriptors")) LimitDescriptors(settings.Number("descriptors"));
  const std::unique_ptr<EntryPoint> entry = kinds.at(settings.Text("kind"))();
  for (std::string line; std::getline(std::cin, line);) {
    const auto run = [&, line] {
      const std::vector<std::string> words = absl::StrSplit(line, ' ');
      if (words.at(1) == "exit") Exit(words.at(0));
      Print(words.at(0), Run(*entry, settings, words.at(1), {words.begin() + 2, words.end()}));
    };
    try {
      std::thread(run).detach();
    } catch (const std::system_error&) {
      run();  // the command that ends a shortage of threads
    }
  }
  std::_Exit(0);  // a callback may hang
}

}  // namespace
}  // namespace quorate::entry_points

int main(int argc, char** argv) {
  quorate::entry_points::Settings settings;
  for (int i = 1; i < argc; ++i) {
    const std::pair<std::string, std::string> setting = absl::StrSplit(argv[i], absl::MaxSplits('=', 1));
    settings.values.insert(setting);
  }
  if (settings.Has("user") && ::setuid(static_cast<uid_t>(settings.Number("user"))) != 0) return 1;
  std::atexit(quorate::entry_points::LingerAtExit);
  quorate::entry_points::Serve(settings);
}
