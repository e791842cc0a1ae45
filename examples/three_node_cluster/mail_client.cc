// An ordinary Kafka client (unmodified librdkafka) that keeps writing while its cluster loses a node:
//
//   mail_client PID HOST:PORT,HOST:PORT… TOPIC
//
// The program sends a record every 5 ms for a few seconds. Halfway through, it kills the process PID with SIGKILL. At
// the end it reads the topic from the beginning, and checks that every acknowledged record is there once and in order.
// It prints a summary, and exits with 0 if nothing was lost, repeated or out of order.
#include <librdkafka/rdkafka.h>
#include <signal.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <string>
#include <vector>

namespace {

using SteadyClock = std::chrono::steady_clock;
using std::chrono::milliseconds;

constexpr milliseconds kSendInterval{5};  // the interval between two sends
constexpr milliseconds kBefore{1000};     // how long to send before the kill
constexpr milliseconds kAfter{1000};      // how long to send once records are acknowledged again
constexpr milliseconds kTimeout{60'000};  // the timeout of every wait
constexpr int kPollMs = 1000;
constexpr int kRefreshMs = 100;

struct Deleter {
  void operator()(rd_kafka_t* client) const { rd_kafka_destroy(client); }
  void operator()(rd_kafka_message_t* message) const { rd_kafka_message_destroy(message); }
  void operator()(rd_kafka_topic_partition_list_t* list) const { rd_kafka_topic_partition_list_destroy(list); }
};
template <typename T>
using Owned = std::unique_ptr<T, Deleter>;

// One record: when it was sent, and when it was acknowledged.
struct Mail {
  SteadyClock::time_point sent;
  SteadyClock::time_point acknowledged;
  bool is_acknowledged = false;
};

struct Mailbox {
  std::vector<Mail> mails;
  SteadyClock::time_point last_acknowledged;
  size_t failed = 0;
};

[[noreturn]] void Fail(const std::string& message) {
  std::fprintf(stderr, "error: %s\n", message.c_str());
  std::exit(1);
}

void OnDelivery(rd_kafka_t*, const rd_kafka_message_t* message, void* opaque) {
  auto* box = static_cast<Mailbox*>(opaque);
  const size_t number = reinterpret_cast<size_t>(message->_private);
  if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR) {
    if (box->failed++ == 0) std::fprintf(stderr, "record %zu: %s\n", number, rd_kafka_err2str(message->err));
    return;
  }
  box->last_acknowledged = SteadyClock::now();
  box->mails[number].acknowledged = box->last_acknowledged;
  box->mails[number].is_acknowledged = true;
}

void Set(rd_kafka_conf_t* conf, const char* key, const std::string& value) {
  char why[256];
  if (rd_kafka_conf_set(conf, key, value.c_str(), why, sizeof why) != RD_KAFKA_CONF_OK) Fail(why);
}

Owned<rd_kafka_t> MakeClient(rd_kafka_type_t type, rd_kafka_conf_t* conf) {
  char why[256];
  Owned<rd_kafka_t> client(rd_kafka_new(type, conf, why, sizeof why));
  if (client == nullptr) Fail(why);
  return client;
}

void Send(rd_kafka_t* producer, const std::string& topic, Mailbox* box) {
  const size_t number = box->mails.size();
  const std::string key = std::to_string(number);
  const std::string value = "Dear customer " + key + ", your order is on its way.";
  box->mails.push_back({SteadyClock::now(), {}, false});
  const rd_kafka_resp_err_t error = rd_kafka_producev(
      producer, RD_KAFKA_V_TOPIC(topic.c_str()), RD_KAFKA_V_PARTITION(0), RD_KAFKA_V_KEY(key.data(), key.size()),
      RD_KAFKA_V_VALUE(const_cast<char*>(value.data()), value.size()), RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY),
      RD_KAFKA_V_OPAQUE(reinterpret_cast<void*>(number)), RD_KAFKA_V_END);
  if (error != RD_KAFKA_RESP_ERR_NO_ERROR) Fail(rd_kafka_err2str(error));
}

// Sends at a steady rate, without waiting for acknowledgements, until `enough` returns true.
template <typename Enough>
void SendUntil(rd_kafka_t* producer, const std::string& topic, Mailbox* box, Enough enough) {
  const SteadyClock::time_point began = SteadyClock::now();
  SteadyClock::time_point next = began;
  while (!enough()) {
    if (SteadyClock::now() - began > kTimeout) Fail("no record was acknowledged for a minute");
    Send(producer, topic, box);
    next += kSendInterval;
    for (auto now = SteadyClock::now(); now < next; now = SteadyClock::now()) {
      const auto left = std::chrono::duration_cast<milliseconds>(next - now).count();
      rd_kafka_poll(producer, static_cast<int>(std::max<int64_t>(left, 1)));
    }
    rd_kafka_poll(producer, 0);
  }
}

// The longest time between two acknowledgements in a row.
double LongestGapMs(const Mailbox& box) {
  std::vector<SteadyClock::time_point> times;
  for (const Mail& mail : box.mails) {
    if (mail.is_acknowledged) times.push_back(mail.acknowledged);
  }
  std::sort(times.begin(), times.end());
  SteadyClock::duration longest{0};
  for (size_t i = 1; i < times.size(); ++i) longest = std::max(longest, times[i] - times[i - 1]);
  return std::chrono::duration<double, std::milli>(longest).count();
}

// Reads all of partition 0, and returns the records' numbers in log order.
std::vector<size_t> ReadBack(const std::string& servers, const std::string& topic) {
  rd_kafka_conf_t* conf = rd_kafka_conf_new();
  Set(conf, "bootstrap.servers", servers);
  Set(conf, "group.id", "mail_client");  // librdkafka requires a group id; no offset is committed
  Set(conf, "enable.auto.commit", "false");
  Set(conf, "enable.partition.eof", "true");
  Owned<rd_kafka_t> consumer = MakeClient(RD_KAFKA_CONSUMER, conf);
  Owned<rd_kafka_topic_partition_list_t> partitions(rd_kafka_topic_partition_list_new(1));
  rd_kafka_topic_partition_list_add(partitions.get(), topic.c_str(), 0)->offset = RD_KAFKA_OFFSET_BEGINNING;
  if (rd_kafka_assign(consumer.get(), partitions.get()) != 0) Fail("the partition can't be read");
  std::vector<size_t> numbers;
  const SteadyClock::time_point began = SteadyClock::now();
  while (SteadyClock::now() - began < kTimeout) {
    Owned<rd_kafka_message_t> message(rd_kafka_consumer_poll(consumer.get(), kPollMs));
    if (message == nullptr) continue;
    if (message->err == RD_KAFKA_RESP_ERR__PARTITION_EOF) return numbers;
    if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR) continue;  // librdkafka tries again by itself
    numbers.push_back(
        std::strtoull(std::string(static_cast<char*>(message->key), message->key_len).c_str(), nullptr, 10));
  }
  Fail("the topic couldn't be read to its end within a minute");
}

// Describes the first problem with the records that were read back. Returns an empty string if there is none.
std::string Compare(const Mailbox& box, const std::vector<size_t>& read) {
  std::vector<int> times(box.mails.size(), 0);
  for (size_t i = 0; i < read.size(); ++i) {
    if (read[i] >= times.size()) return "record " + std::to_string(read[i]) + " was never sent";
    if (++times[read[i]] > 1) return "record " + std::to_string(read[i]) + " is there twice";
    if (i > 0 && read[i] < read[i - 1]) return "record " + std::to_string(read[i]) + " is out of order";
  }
  for (size_t i = 0; i < times.size(); ++i) {
    if (box.mails[i].is_acknowledged && times[i] == 0)
      return "record " + std::to_string(i) + " was acknowledged and is lost";
  }
  return "";
}

}  // namespace

int main(int argc, char** argv) {
  const int pid = argc == 4 ? std::atoi(argv[1]) : 0;
  if (pid < 2) Fail("usage: mail_client PID HOST:PORT,HOST:PORT… TOPIC");
  const std::string servers = argv[2];
  const std::string topic = argv[3];

  Mailbox box;
  rd_kafka_conf_t* conf = rd_kafka_conf_new();
  Set(conf, "bootstrap.servers", servers);
  Set(conf, "enable.idempotence", "true");  // a record that is sent again is stored once; implies acks=all
  // librdkafka asks for the leader as soon as its connection breaks, which is too early: the cluster needs some
  // milliseconds to name a new one. By default, librdkafka's next question comes up to a second later.
  Set(conf, "topic.metadata.refresh.interval.ms", std::to_string(kRefreshMs));
  Set(conf, "metadata.max.age.ms", "900000");  // the default, which would otherwise shrink to three intervals
  rd_kafka_conf_set_dr_msg_cb(conf, &OnDelivery);
  rd_kafka_conf_set_opaque(conf, &box);
  Owned<rd_kafka_t> producer = MakeClient(RD_KAFKA_PRODUCER, conf);

  SendUntil(producer.get(), topic, &box, [&] { return box.last_acknowledged != SteadyClock::time_point{}; });
  const SteadyClock::time_point first = SteadyClock::now();
  SendUntil(producer.get(), topic, &box, [&] { return SteadyClock::now() - first >= kBefore; });
  if (kill(pid, SIGKILL) != 0) Fail("process " + std::to_string(pid) + " can't be killed");
  const size_t sent_before = box.mails.size();
  SendUntil(producer.get(), topic, &box,
            [&] { return sent_before < box.mails.size() && box.mails[sent_before].is_acknowledged; });
  const SteadyClock::time_point back = SteadyClock::now();
  const size_t sent_during = box.mails.size();
  SendUntil(producer.get(), topic, &box, [&] { return SteadyClock::now() - back >= kAfter; });
  rd_kafka_flush(producer.get(), static_cast<int>(kTimeout.count()));

  const auto acknowledged = [&](size_t from, size_t to) {
    return std::count_if(box.mails.begin() + from, box.mails.begin() + to,
                         [](const Mail& m) { return m.is_acknowledged; });
  };
  std::printf(
      "The client's gap: %.0f ms without an acknowledgement. That includes the cluster's failover, and the\n"
      "client's wait for its next look at the leaders, which it takes every %d ms.\n",
      LongestGapMs(box), kRefreshMs);
  std::printf("Acknowledged: %td records sent before the kill, %td during the gap, %td after it. Given up: %zu.\n",
              acknowledged(0, sent_before), acknowledged(sent_before, sent_during),
              acknowledged(sent_during, box.mails.size()), box.failed);
  const std::vector<size_t> read = ReadBack(servers, topic);
  if (const std::string wrong = Compare(box, read); !wrong.empty()) Fail(wrong);
  std::printf("A consumer read back %zu records: each acknowledged one is there, once, and in order.\n", read.size());
  return 0;
}
