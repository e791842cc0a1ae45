#include "watched_cluster.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "member_trace.h"
#include "quorate/system.h"

namespace quorate::bench {

// Kafka starts slowly on a busy machine.
WatchedCluster::WatchedCluster(const ClusterOptions& options, std::function<void(const Line&)> on_line)
    : options_(options),
      on_line_(std::move(on_line)),
      patience_(std::max({absl::Seconds(options.system == System::kKafka ? 180 : 30), 2 * DeadlineOf(options.member),
                          10 * TimeoutsOf(options.member).fetch})) {}

absl::Status WatchedCluster::Start() {
  absl::StatusOr<std::unique_ptr<Cluster>> cluster = Cluster::Create(options_);
  if (!cluster.ok()) return cluster.status();
  cluster_ = *std::move(cluster);
  absl::Status status = Await("all members to be ready", [this] { return std::ssize(ready_) == options_.voters; });
  if (status.ok() && options_.caller == CallerKind::kClient) {
    cluster_->Start(Cluster::kClient);
    status = AwaitCall();
  }
  if (status.ok()) status = AwaitLeader();
  first_epoch_ = epoch_;
  started_ = true;
  return status;
}

void WatchedCluster::Note(const Line& line) {
  if (line.kind() == "ready") {
    ready_.insert(line.member);
  } else if (line.kind() == "status") {
    statuses_[line.member] = line;
  } else if (line.kind() == "role" && line.words[1] == "leader") {
    led_epochs_.insert(line.number(2));
  } else if (line.kind() == "rested") {
    ++rested_;
  } else if (line.kind() == "call") {
    served_call_began_ = line.nanos - absl::ToInt64Nanoseconds(line.span(1));
    last_failure_.clear();
  } else if (line.kind() == "failed") {
    last_failure_ = line.words[1];
  }
  if (started_) on_line_(line);
}

absl::Status WatchedCluster::Listen(absl::Duration limit, absl::FunctionRef<bool()> done) {
  const Instant deadline = SystemClock()->Now() + limit;
  while (!done()) {
    absl::StatusOr<std::optional<Line>> line = cluster_->Next(deadline);
    if (!line.ok() || !line->has_value()) return line.status();
    Note(**line);
  }
  return absl::OkStatus();
}

absl::Status WatchedCluster::Listen(absl::Duration span) {
  return Listen(span, [] { return false; });
}

absl::Status WatchedCluster::Await(const std::string& what, absl::FunctionRef<bool()> done) {
  if (absl::Status heard = Listen(patience_, done); !heard.ok() || done()) return heard;
  return absl::DeadlineExceededError(absl::StrCat("waited ", absl::FormatDuration(patience_), " in vain for ", what,
                                                  last_failure_.empty() ? "" : "; calls fail with ", last_failure_,
                                                  "; --log shows what the members did"));
}

absl::Status WatchedCluster::AwaitReady(int member) {
  ready_.erase(member);
  return Await(absl::StrCat("member ", member, " to be ready"), [&] { return ready_.contains(member); });
}

absl::Status WatchedCluster::AwaitCall() {
  const int64_t now = NowNanos();
  return Await("a call to succeed", [&] { return served_call_began_ >= now; });
}

absl::Status WatchedCluster::Rest(int member, int groups) {
  rested_ = 0;
  cluster_->Tell(member, "rest");
  return Await("the open calls to end", [&] { return rested_ >= groups; });
}

bool WatchedCluster::ReadStatuses() {
  leader_ = 0;
  epoch_ = statuses_.begin()->second.number(1);
  silence_ = absl::InfiniteDuration();
  for (const auto& [member, status] : statuses_) {
    const std::string& role = status.words[2];
    if (status.number(1) != epoch_ || (role != "leader" && role != "follower")) return false;
    if (role == "leader") leader_ = member;
    if (status.span(3) > absl::ZeroDuration()) silence_ = std::min(silence_, status.span(3));
  }
  return leader_ != 0;
}

absl::Status WatchedCluster::AwaitLeader() {
  for (const Instant deadline = SystemClock()->Now() + patience_; SystemClock()->Now() < deadline;) {
    statuses_.clear();
    cluster_->TellAll("status");
    absl::Status heard = Await("each member's status", [this] { return std::ssize(statuses_) == options_.voters; });
    if (!heard.ok() || ReadStatuses()) return heard;
    if (heard = Listen(absl::Milliseconds(50)); !heard.ok()) return heard;
  }
  return absl::DeadlineExceededError("the members agree on no leader for " + absl::FormatDuration(patience_));
}

int WatchedCluster::elections() const {
  return static_cast<int>(std::distance(led_epochs_.upper_bound(first_epoch_), led_epochs_.end()));
}

}  // namespace quorate::bench
