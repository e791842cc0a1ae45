#include "data/load.h"

#include <poll.h>
#include <time.h>

#include <algorithm>
#include <deque>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "broker/batches/record_batch.h"
#include "data/client.h"
#include "data/rows.h"
#include "quorate/status.h"
#include "wire/messages/fetch.h"

namespace quorate::bench {
namespace {

constexpr int16_t kFetchVersion = 11;
constexpr int64_t kSilenceMaxNanos = 60'000'000'000;
constexpr int64_t kPollNanos = 20'000'000;
constexpr uint64_t kFreeBytesMin = 2'000'000'000;

class Producers {
 public:
  Producers(const Destination& to, const Load& load) : to_(to), load_(load), batch_(Batch(load.batch_bytes)) {}

  absl::StatusOr<Traffic> Run() {
    absl::Status status = Connect();
    if (!status.ok()) return status;
    began_ = acknowledged_at_ = due_ = MonotonicNanos();
    while (!(status = Pump()).ok()) {
      ++traffic_.reconnects;
      for (const Link& link : links_) {
        if (!link.in_flight.empty()) failed_since_ = std::min(failed_since_, link.in_flight.front().began);
      }
      do {
        if (absl::IsResourceExhausted(status) || MonotonicNanos() - acknowledged_at_ > kSilenceMaxNanos) return status;
        absl::SleepFor(absl::Milliseconds(10));
      } while (!(status = Connect()).ok());
    }
    if (traffic_.bytes == 0) return absl::UnavailableError("no request was acknowledged");
    traffic_.seconds = static_cast<double>(acknowledged_at_ - began_) / 1e9;
    return std::move(traffic_);
  }

 private:
  struct Request {
    std::string frame;
    uint64_t record_bytes = 0;
  };
  struct Sent {
    int64_t began = 0;
    uint64_t record_bytes = 0;
  };
  struct Link {
    std::unique_ptr<KafkaClient> client;
    const std::vector<Request>* requests = nullptr;  // the link cycles through these requests
    size_t next = 0;
    absl::string_view unsent = {};
    std::deque<Sent> in_flight = {};
  };

  absl::StatusOr<std::map<int, std::vector<int>>> FindLeaders() const {
    if (!to_.has_metadata) {
      std::vector<int> all;
      for (int partition = 0; partition < to_.partitions; ++partition) all.push_back(partition);
      return std::map<int, std::vector<int>>{{1, all}};
    }
    const auto client = KafkaClient::Connect(to_.ports[0], to_.tls);
    if (!client.ok()) return client.status();
    return PartitionsByLeader(**client, to_.topic);
  }

  absl::Status Connect() {
    links_.clear();
    requests_.clear();
    const auto leaders = FindLeaders();
    if (!leaders.ok()) return leaders.status();
    for (const auto& [leader, partitions] : *leaders) {
      std::vector<Request>& requests = requests_[leader];
      for (size_t first = 0; first < partitions.size(); first += load_.batches_per_request) {
        const size_t count = std::min(load_.batches_per_request, partitions.size() - first);
        const std::vector<int> some(partitions.data() + first, partitions.data() + first + count);
        requests.push_back({ProduceFrame(to_.topic, some, batch_), count * batch_.size()});
      }
      for (int producer = 0; producer < load_.producers; ++producer) {
        auto client = KafkaClient::Connect(to_.ports[leader - 1], to_.tls);
        if (!client.ok()) return client.status();
        links_.push_back({*std::move(client), &requests, requests.size() * producer / load_.producers});
      }
    }
    return absl::OkStatus();
  }

  [[nodiscard]] bool IsOver(int64_t now) const {
    if (traffic_.bytes >= load_.bytes_max || (load_.stop != nullptr && *load_.stop)) return true;
    return now - began_ >= absl::ToInt64Nanoseconds(load_.time) * (traffic_.bytes < load_.bytes_min ? 4 : 1);
  }

  [[nodiscard]] bool CanSend(const Link& link) const {
    return link.unsent.empty() && link.in_flight.size() < load_.in_flight;
  }

  static absl::Status Send(Link& link, int64_t began) {
    const Request& request = (*link.requests)[link.next++ % link.requests->size()];
    link.in_flight.push_back({began, request.record_bytes});
    link.unsent = request.frame;
    return link.client->SendSome(&link.unsent);
  }

  absl::Status SendDueRequests(int64_t now) {
    if (load_.bytes_per_second == 0) {
      for (Link& link : links_) {
        while (CanSend(link)) {
          if (absl::Status sent = Send(link, MonotonicNanos()); !sent.ok()) return sent;
        }
      }
      return absl::OkStatus();
    }
    while (due_ <= now && CanSend(links_[turn_ % links_.size()])) {
      Link& link = links_[turn_++ % links_.size()];
      if (absl::Status sent = Send(link, due_); !sent.ok()) return sent;
      due_ +=
          static_cast<int64_t>(static_cast<double>(link.in_flight.back().record_bytes) * 1e9 / load_.bytes_per_second);
    }
    return absl::OkStatus();
  }

  absl::Status Receive(Link& link) {
    if (absl::Status received = link.client->ReceiveSome(); !received.ok()) return received;
    const int64_t now = MonotonicNanos();
    while (const std::optional<absl::string_view> frame = link.client->TakeResponse()) {
      const auto response = KafkaClient::Decode<wire::ProduceResponse>(*frame, kProduceVersion);
      if (!response.ok()) return response.status();
      if (absl::Status checked = CheckProduced(*response); !checked.ok()) return checked;
      if (link.in_flight.empty()) return absl::InternalError("a response came without a request");
      const Sent sent = link.in_flight.front();
      link.in_flight.pop_front();
      traffic_.Record(now - began_, sent.record_bytes, now - std::min(sent.began, failed_since_));
      failed_since_ = INT64_MAX;
      acknowledged_at_ = now;
      if (load_.on_acknowledged == nullptr) continue;
      for (const auto& topic : response->responses) {
        for (const auto& batch : topic.partition_responses)
          load_.on_acknowledged(batch.index, batch.base_offset, sent.began);
      }
    }
    return absl::OkStatus();
  }

  absl::Status CheckLimits(int64_t now) {
    if (now < next_check_) return absl::OkStatus();
    next_check_ = now + kIntervalNanos;
    if (now - acknowledged_at_ > kSilenceMaxNanos) return absl::DeadlineExceededError("the brokers don't respond");
    std::error_code ignored;  // after an error, space() reports the largest possible value, so the check passes
    if (std::filesystem::space(to_.folder, ignored).available >= kFreeBytesMin) return absl::OkStatus();
    return absl::ResourceExhaustedError(absl::StrCat(to_.folder, " is nearly full; lower --gigabytes"));
  }

  // Returns when the load has ended and all responses have arrived, or at the first error.
  absl::Status Pump() {
    std::vector<pollfd> polled(links_.size());
    while (true) {
      const int64_t now = MonotonicNanos();
      if (absl::Status checked = CheckLimits(now); !checked.ok()) return checked;
      if (!IsOver(now)) {
        if (absl::Status sent = SendDueRequests(now); !sent.ok()) return sent;
      } else if (std::ranges::all_of(links_, [](const Link& link) { return link.in_flight.empty(); })) {
        return absl::OkStatus();
      }
      for (size_t i = 0; i < links_.size(); ++i) {
        polled[i] = {links_[i].client->socket(),
                     static_cast<int16_t>(links_[i].unsent.empty() ? POLLIN : POLLIN | POLLOUT), 0};
      }
      const timespec wait{0, due_ > now ? std::clamp<int64_t>(due_ - MonotonicNanos(), 0, kPollNanos) : kPollNanos};
      ::ppoll(polled.data(), polled.size(), &wait, nullptr);
      for (size_t i = 0; i < links_.size(); ++i) {
        absl::Status status;
        if ((polled[i].revents & ~POLLOUT) != 0) status = Receive(links_[i]);
        if (status.ok() && (polled[i].revents & POLLOUT) != 0) status = links_[i].client->SendSome(&links_[i].unsent);
        if (!status.ok()) return status;
      }
    }
  }

  const Destination& to_;
  const Load& load_;
  const std::string batch_;
  std::map<int, std::vector<Request>> requests_;  // the key is the leader's node id
  std::vector<Link> links_;
  Traffic traffic_;
  size_t turn_ = 0;  // links_[turn_ % links_.size()] sends the next scheduled request
  int64_t due_ = 0;  // when the next scheduled request is due
  int64_t began_ = 0;
  int64_t acknowledged_at_ = 0;
  int64_t next_check_ = 0;
  int64_t failed_since_ = INT64_MAX;  // start time of the oldest request that was lost to an error
};

}  // namespace

int64_t MonotonicNanos() {
  timespec now{};
  ::clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1'000'000'000 + now.tv_nsec;
}

void Traffic::Record(int64_t at_nanos, uint64_t more_bytes, int64_t latency_nanos) {
  bytes += more_bytes;
  latency.Record(latency_nanos);
  const auto index = static_cast<size_t>(at_nanos / kIntervalNanos);
  if (timeline.size() <= index) timeline.resize(index + 1);
  timeline[index].bytes += more_bytes;
  timeline[index].longest_nanos = std::max(timeline[index].longest_nanos, latency_nanos);
}

absl::StatusOr<Traffic> Produce(const Destination& to, const Load& load) { return Producers(to, load).Run(); }

absl::StatusOr<uint64_t> Consume(const Destination& from, const std::atomic<bool>& is_complete,
                                 const OnBatch& on_batch) {
  const auto client = KafkaClient::Connect(from.ports[0], from.tls);
  if (!client.ok()) return client.status();
  wire::FetchRequest request;
  request.max_wait_ms = 100;
  request.min_bytes = 1;
  request.max_bytes = 50 << 20;
  request.topics.push_back({.topic = from.topic, .topic_id = {}, .partitions = {}});
  std::vector<wire::FetchRequest::FetchPartition>& positions = request.topics[0].partitions;
  for (int partition = 0; partition < from.partitions; ++partition) {
    positions.emplace_back().partition = partition;
    positions.back().partition_max_bytes = 1 << 20;
  }
  uint64_t bytes = 0;
  for (int64_t progress_at = MonotonicNanos();;) {
    bool is_at_end = is_complete;
    const auto response = (*client)->Call<wire::FetchResponse>(request, kFetchVersion);
    if (!response.ok()) return response.status();
    if (response->responses.empty()) return absl::InternalError("a fetch response has no topic");
    const int64_t now = MonotonicNanos();
    for (const auto& topic : response->responses) {
      for (const auto& data : topic.partitions) {
        if (data.error_code != 0)
          return absl::InternalError(absl::StrCat("a fetch has error ", KafkaErrorName(data.error_code)));
        int64_t& offset = positions.at(data.partition_index).fetch_offset;
        for (const BufferSlice& slice : data.records) {
          for (absl::string_view rest = slice.memory;
               const std::optional<wire::Batch> batch = wire::TakeBatch(&rest);) {
            if (on_batch != nullptr) on_batch(data.partition_index, batch->header.base_offset, now);
            offset = batch->header.next_offset();
            bytes += batch->bytes.size();
            progress_at = now;
          }
        }
        is_at_end = is_at_end && offset >= data.high_watermark;
      }
    }
    if (is_at_end) return bytes;
    if (now - progress_at > kSilenceMaxNanos)
      return absl::DeadlineExceededError("no fetch has returned records for a minute");
  }
}

}  // namespace quorate::bench
