// File: kafka/connection_quota.h
//
// Counts the connections of Kafka clients against max.connections and max.connections.per.ip.
//
// Not thread-safe: the server guards it.
#ifndef QUORATE_KAFKA_CONNECTION_QUOTA_H_
#define QUORATE_KAFKA_CONNECTION_QUOTA_H_

#include <map>
#include <string>

namespace quorate::kafka {

class ConnectionQuota {
 public:
  ConnectionQuota(int total_max, int per_address_max) : total_max_(total_max), per_address_max_(per_address_max) {}

  // False: a limit is reached, and nothing was counted.
  bool Acquire(const std::string& address) {
    const auto found = per_address_.find(address);
    if (total_ >= total_max_ || (found != per_address_.end() && found->second >= per_address_max_)) return false;
    ++total_;
    ++per_address_[address];
    return true;
  }
  void Release(const std::string& address) {
    --total_;
    if (--per_address_[address] == 0) per_address_.erase(address);
  }

  [[nodiscard]] int total() const { return total_; }
  [[nodiscard]] int total_max() const { return total_max_; }
  [[nodiscard]] int per_address_max() const { return per_address_max_; }

 private:
  const int total_max_;
  const int per_address_max_;
  int total_ = 0;
  std::map<std::string, int> per_address_;
};

}  // namespace quorate::kafka

#endif  // QUORATE_KAFKA_CONNECTION_QUOTA_H_
