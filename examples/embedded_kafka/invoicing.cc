#include "invoicing.h"

#include <librdkafka/rdkafkacpp.h>

#include <map>
#include <sstream>
#include <stdexcept>
#include <vector>

namespace {

constexpr int kPollMs = 100;
constexpr int kTimeoutMs = 10'000;

std::unique_ptr<RdKafka::Conf> Configure(const std::map<std::string, std::string>& values) {
  std::unique_ptr<RdKafka::Conf> conf(RdKafka::Conf::create(RdKafka::Conf::CONF_GLOBAL));
  std::string error;
  for (const auto& [key, value] : values) {
    if (conf->set(key, value, error) != RdKafka::Conf::CONF_OK) throw std::runtime_error(error);
  }
  return conf;
}

}  // namespace

Invoicing::Invoicing(const std::string& bootstrap_servers) {
  std::string error;
  const auto reading =
      Configure({{"bootstrap.servers", bootstrap_servers}, {"group.id", "invoicing"}, {"enable.auto.commit", "false"}});
  consumer_.reset(RdKafka::KafkaConsumer::create(reading.get(), error));
  if (consumer_ == nullptr) throw std::runtime_error(error);
  const auto writing =
      Configure({{"bootstrap.servers", bootstrap_servers}, {"enable.idempotence", "true"}, {"linger.ms", "0"}});
  producer_.reset(RdKafka::Producer::create(writing.get(), error));
  if (producer_ == nullptr) throw std::runtime_error(error);
  thread_ = std::thread([this] { Run(); });
}

Invoicing::~Invoicing() {
  stop_ = true;
  thread_.join();
  producer_->flush(kTimeoutMs);
  consumer_->close();
}

void Invoicing::Run() {
  // Only one instance of this program runs, so it needs no group rebalancing. It assigns itself all partitions and
  // reads them from the beginning.
  std::string error;
  const std::unique_ptr<RdKafka::Topic> orders(RdKafka::Topic::create(consumer_.get(), "orders", nullptr, error));
  RdKafka::Metadata* response = nullptr;
  while (!stop_ && consumer_->metadata(false, orders.get(), &response, kTimeoutMs) != RdKafka::ERR_NO_ERROR) {
  }
  const std::unique_ptr<RdKafka::Metadata> metadata(response);
  if (metadata == nullptr) return;
  std::vector<RdKafka::TopicPartition*> partitions;
  for (const RdKafka::PartitionMetadata* partition : *metadata->topics()->front()->partitions()) {
    partitions.push_back(RdKafka::TopicPartition::create("orders", partition->id(), RdKafka::Topic::OFFSET_BEGINNING));
  }
  consumer_->assign(partitions);
  RdKafka::TopicPartition::destroy(partitions);

  while (!stop_) {
    const std::unique_ptr<RdKafka::Message> message(consumer_->consume(kPollMs));
    if (message->err() == RdKafka::ERR_NO_ERROR) Handle(*message);
    producer_->poll(0);
  }
}

void Invoicing::Handle(const RdKafka::Message& order) {
  const std::string text(static_cast<const char*>(order.payload()), order.len());
  std::istringstream words(text);
  std::string customer;
  int amount = 0;
  if (words >> customer >> amount) {
    Write("invoices", customer, customer + " owes " + std::to_string(amount));
  } else {
    Write("rejected", "", text);
  }
}

void Invoicing::Write(const std::string& topic, const std::string& key, const std::string& value) {
  while (producer_->produce(topic, RdKafka::Topic::PARTITION_UA, RdKafka::Producer::RK_MSG_COPY,
                            const_cast<char*>(value.data()), value.size(), key.data(), key.size(), 0,
                            nullptr) == RdKafka::ERR__QUEUE_FULL) {
    producer_->poll(kPollMs);
  }
}
