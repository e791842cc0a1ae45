// The program under test. It reads the topic `orders` with an ordinary Kafka client, and writes one invoice per order
// to the topic `invoices`. It doesn't depend on quorate, and needs only a broker's address.
//
//   "alice 5"  →  key "alice", value "alice owes 5"
//   a record that isn't a valid order goes to `rejected` unchanged
#ifndef QUORATE_EXAMPLES_EMBEDDED_KAFKA_INVOICING_H_
#define QUORATE_EXAMPLES_EMBEDDED_KAFKA_INVOICING_H_

#include <atomic>
#include <memory>
#include <string>
#include <thread>

namespace RdKafka {
class KafkaConsumer;
class Message;
class Producer;
}  // namespace RdKafka

class Invoicing {
 public:
  explicit Invoicing(const std::string& bootstrap_servers);
  ~Invoicing();  // waits until the pending invoices are written

 private:
  void Run();
  void Handle(const RdKafka::Message& order);
  void Write(const std::string& topic, const std::string& key, const std::string& value);

  std::unique_ptr<RdKafka::KafkaConsumer> consumer_;
  std::unique_ptr<RdKafka::Producer> producer_;
  std::atomic<bool> stop_{false};
  std::thread thread_;
};

#endif  // QUORATE_EXAMPLES_EMBEDDED_KAFKA_INVOICING_H_
