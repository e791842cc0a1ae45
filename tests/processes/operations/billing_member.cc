// An instance of a service with an embedded broker, which runs the pipeline of examples/billing (billing_restarts.py).
//
//   billing_member MEMBERS ID DIRECTORY KAFKA_ADDRESS SESSION_SECONDS
//
// SIGTERM stops the broker under the running pipeline. SIGUSR1 ends the pipeline first. SIGUSR2 freezes the process
// between its next Poll and that Poll's transaction.
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <cstdio>
#include <string>
#include <thread>
#include <utility>

#include "absl/strings/numbers.h"
#include "exactly_once.h"
#include "quorate/cluster_member.h"
#include "quorate/log_sinks.h"

namespace {

std::atomic<bool> ends_pipeline = false;
std::atomic<bool> freezes = false;

void Say(const char* what, const absl::Status& status) {
  std::fprintf(stderr, "%s: %s\n", what, status.ToString().c_str());
}

absl::Status RunPipeline(quorate::ClusterMember& member, absl::Duration session) {
  const std::string id = "billing-" + std::to_string(member.id().value());
  const auto producer =
      quorate::Producer::Create(member.node(), {.transactional_id = id, .transaction_timeout = session});
  if (!producer.ok()) return producer.status();
  if (absl::Status fenced = billing::FencePredecessor(**producer); !fenced.ok()) return fenced;
  const auto consumer = quorate::Consumer::Create(
      member.node(), {.read_committed = true, .group_id = "billing", .auto_commit = false, .session_timeout = session});
  if (!consumer.ok()) return consumer.status();
  absl::Status subscribed = (*consumer)->Subscribe({"orders"}, {});
  while (subscribed.ok() && !ends_pipeline) {
    const auto polled = (*consumer)->Poll(absl::Milliseconds(100));
    if (quorate::ReasonOf(polled.status()) == quorate::Reason::kShuttingDown) break;
    if (!polled.ok()) Say("not polled", polled.status());
    if (!polled.ok() || polled->empty()) continue;
    if (freezes.exchange(false)) {
      Say("frozen", absl::OkStatus());
      std::raise(SIGSTOP);
    }
    const absl::Status billed = billing::Bill(*polled, **consumer, **producer);
    Say(billed.ok() ? "billed" : "not billed", billed);
    if (!billed.ok()) subscribed = (*consumer)->Subscribe({"orders"}, {});
  }
  return subscribed;
}

}  // namespace

int main(int argc, char** argv) {
  int id = 0;
  int session_s = 0;
  if (argc != 6 || !absl::SimpleAtoi(argv[2], &id) || !absl::SimpleAtoi(argv[5], &session_s)) return 2;
  std::signal(SIGUSR1, [](int) { ends_pipeline = true; });
  std::signal(SIGUSR2, [](int) { freezes = true; });
  quorate::ClusterMemberOptions options{.cluster_name = "shop", .members = argv[1], .id = quorate::NodeId(id)};
  options.storage.path = argv[3];
  options.kafka = quorate::KafkaBroker(argv[4]);
  options.log_sink = quorate::StderrLogSink(quorate::LogLevel::kInfo);
  options.configure = [](quorate::NodeOptions& node) {
    node.broker.offsets_topic_partitions = 3;
    node.broker.transaction_log_partitions = 3;
  };
  const auto member = quorate::ClusterMember::Open(std::move(options));
  if (!member.ok()) {
    Say("not opened", member.status());
    return 1;
  }
  std::thread pipeline([&] {
    absl::Status status = (*member)->WaitUntilReady(absl::Minutes(2));
    Say("ready", status);
    if (status.ok()) status = RunPipeline(**member, absl::Seconds(session_s));
    Say("ended", status);
    if (ends_pipeline) ::kill(::getpid(), SIGTERM);
  });
  const absl::Status stopped = (*member)->RunUntilSignalled();
  pipeline.join();
  return stopped.ok() ? 0 : 1;
}
