// Runs steady_producer.py, an idempotent producer that writes to a topic at a steady rate, even while brokers fail.
// When the test stops the producer, the producer reads all its records back.
#ifndef QUORATE_TESTS_PROCESSES_KAFKA_CLIENTS_STEADY_PRODUCER_H_
#define QUORATE_TESTS_PROCESSES_KAFKA_CLIENTS_STEADY_PRODUCER_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "cluster/cluster.h"
#include "support/process.h"

namespace quorate::testing {

// Returns true if the producer's Python client is installed. Otherwise the test should skip itself.
bool HaveSteadyProducer();

// The methods fail the current test case on any error.
class SteadyProducer {
 public:
  // `settings` are client settings, as KEY=VALUE.
  SteadyProducer(const Cluster& cluster, const std::string& topic, int records_per_second,
                 const std::vector<std::string>& settings = {});

  // Waits until `records` more records are acknowledged.
  void AwaitMore(int64_t records);
  // Stops the producer, and returns the summary line that it prints. Before it exits, the producer checks that the
  // topic holds each acknowledged record, once and in order.
  std::string Finish();
  // The producer's output so far.
  [[nodiscard]] std::string output() const { return ReadText(output_); }

 private:
  [[nodiscard]] int64_t Acknowledged() const;

  const std::string output_;
  const std::unique_ptr<Process> process_;
};

}  // namespace quorate::testing

#endif  // QUORATE_TESTS_PROCESSES_KAFKA_CLIENTS_STEADY_PRODUCER_H_
