// A Node takes its stores from a DataDirectory, and its transport from a NodeNetwork. These two wrap quorate's own, and
// replace one part each.
#ifndef QUORATE_EXAMPLES_CUSTOM_ADAPTERS_NODE_ADAPTERS_H_
#define QUORATE_EXAMPLES_CUSTOM_ADAPTERS_NODE_ADAPTERS_H_

#include <memory>
#include <string>
#include <utility>

#include "quorate/node.h"
#include "sqlite_log.h"
#include "unix_transport.h"

namespace custom {

// The identity, the election state and the snapshots stay in files.
class SqliteDirectory final : public quorate::DataDirectory {
 public:
  SqliteDirectory(std::unique_ptr<quorate::DataDirectory> files, std::string database)
      : files_(std::move(files)), database_(std::move(database)) {}

  std::unique_ptr<quorate::LogStore> MakeLogStore() override { return NewSqliteLog(database_); }
  std::unique_ptr<quorate::ElectionStateStore> MakeElectionStateStore() override {
    return files_->MakeElectionStateStore();
  }
  std::unique_ptr<quorate::SnapshotStore> MakeSnapshotStore() override { return files_->MakeSnapshotStore(); }
  [[nodiscard]] const quorate::DirectoryIdentity& identity() const override { return files_->identity(); }
  [[nodiscard]] int32_t unclean_starts() const override { return files_->unclean_starts(); }
  [[nodiscard]] absl::Duration start_backoff() const override { return files_->start_backoff(); }

 private:
  const std::unique_ptr<quorate::DataDirectory> files_;
  const std::string database_;
};

// The quorum's messages take Unix sockets. Kafka clients and the brokers' requests stay on TCP.
class UnixNodeNetwork final : public quorate::NodeNetwork {
 public:
  explicit UnixNodeNetwork(std::string sockets) : sockets_(std::move(sockets)) {}

  std::unique_ptr<quorate::Transport> MakeTransport(quorate::NodeListener* listener,
                                                    const quorate::Endpoint& self) override {
    return NewUnixTransport(sockets_, listener == nullptr ? std::nullopt : std::optional(self));
  }
  absl::StatusOr<std::unique_ptr<quorate::NodeListener>> Listen(const quorate::Endpoint& bind,
                                                                const quorate::NodeOptions& options) override {
    return tcp_->Listen(bind, options);
  }
  std::unique_ptr<quorate::RpcClient> MakeRpcClient() override { return tcp_->MakeRpcClient(); }
  std::string HostName() override { return tcp_->HostName(); }

 private:
  const std::string sockets_;
  const std::shared_ptr<quorate::NodeNetwork> tcp_ = quorate::NewGrpcNodeNetwork(quorate::NullLogSink());
};

}  // namespace custom

#endif  // QUORATE_EXAMPLES_CUSTOM_ADAPTERS_NODE_ADAPTERS_H_
