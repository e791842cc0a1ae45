// Uses the coordination service from the command line.
#include <iostream>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "client.h"

namespace coordination {
namespace {

constexpr char kUsage[] = R"(usage: coordination_client HOST:PORT,... COMMAND
  hold LOCK                 waits for the lock, prints its token, and keeps it until the process ends
  increment COUNTER TIMES   prints each new value
  list                      prints the locks and counters
  watch                     prints each event, with the position of its change)";

constexpr absl::Duration kLifetime = absl::Seconds(4);

absl::Status Hold(Client& client, const std::string& lock) {
  const absl::StatusOr<Result> opened = client.Execute(Open(kLifetime));
  if (!opened.ok()) return opened.status();
  const Position& session = opened->position();
  for (bool holds = false;; absl::SleepFor(kLifetime / 8)) {
    const absl::StatusOr<Result> renewed = client.Execute(Renew(session));
    if (!renewed.ok()) return renewed.status();
    if (renewed->outcome() == Result::NO_SESSION) return absl::AbortedError("the session has expired");
    if (holds) continue;
    const absl::StatusOr<Result> acquired = client.Execute(Acquire(lock, session));
    if (!acquired.ok()) return acquired.status();
    holds = acquired->outcome() == Result::DONE;
    if (holds) std::cout << "holds " << lock << " with token " << acquired->position() << std::endl;
  }
}

absl::Status Count(Client& client, const std::string& counter, int times) {
  for (int i = 0; i < times; ++i) {
    const absl::StatusOr<Result> result = client.Execute(Increment(counter));
    if (!result.ok()) return result.status();
    std::cout << result->value() << std::endl;
  }
  return absl::OkStatus();
}

absl::Status PrintListing(Client& client) {
  const absl::StatusOr<Listing> listing = client.List();
  if (!listing.ok()) return listing.status();
  for (const Lock& lock : listing->locks()) std::cout << "lock " << lock.name() << ' ' << lock.token() << '\n';
  for (const Counter& each : listing->counters()) std::cout << "counter " << each.name() << ' ' << each.value() << '\n';
  return absl::OkStatus();
}

absl::Status PrintChanges(Client& client) {
  const absl::StatusOr<Listing> listing = client.List();
  if (!listing.ok()) return listing.status();
  std::cout << "watching after " << listing->position() << std::endl;
  return client.Watch(listing->position(), [](const Change& change) {
    for (const Event& event : change.events())
      std::cout << change.position() << ' ' << event.ShortDebugString() << '\n';
    return std::cout.flush().good();
  });
}

absl::Status Run(const std::vector<std::string>& args) {
  if (args.size() < 2) return absl::InvalidArgumentError(kUsage);
  Client client(absl::StrSplit(args[0], ','));
  if (args[1] == "hold" && args.size() == 3) return Hold(client, args[2]);
  if (int times = 0; args[1] == "increment" && args.size() == 4 && absl::SimpleAtoi(args[3], &times)) {
    return Count(client, args[2], times);
  }
  if (args[1] == "list" && args.size() == 2) return PrintListing(client);
  if (args[1] == "watch" && args.size() == 2) return PrintChanges(client);
  return absl::InvalidArgumentError(kUsage);
}

}  // namespace
}  // namespace coordination

int main(int argc, char** argv) {
  const absl::Status status = coordination::Run({argv + 1, argv + argc});
  if (!status.ok()) std::cerr << status.message() << '\n';
  return status.ok() ? 0 : 1;
}
