// floor_host: only the work that no replicated log can avoid, with the other hosts' server, flags and hash map. It has
// no Raft, so it neither elects nor recovers. It runs until it is killed, or until a peer is.
//
// Member 1 leads. It sends the writes of one turn of its server's loop to both followers, writes and syncs them itself,
// and answers once a follower has synced them too. One batch is under way at a time.
//
//   batch             u32 bytes of commands | u32 their CRC-32C | commands, each behind its length
//   acknowledgement   one byte for each batch
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <cstring>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/crc32c.h"
#include "base/little_endian.h"
#include "compare/host_program.h"
#include "host/server.h"
#include "quorate/file_system.h"
#include "quorate/system.h"
#include "support/flags.h"

namespace quorate::compare {
namespace {

constexpr int kFloorLeader = 1;
constexpr size_t kFloorFollowers = 2;
constexpr size_t kBatchHeaderBytes = 2 * sizeof(uint32_t);

// ---- Blocking sockets on loopback ----

template <typename T>
T Checked(T result, const char* call) {
  if (result < 0) Require(absl::ErrnoToStatus(errno, call));
  return result;
}

sockaddr_in LoopbackAt(uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return address;
}

int WithOption(int socket, int level, int option) {
  const int on = 1;
  Checked(::setsockopt(socket, level, option, &on, sizeof(on)), "setsockopt");
  return socket;
}

int AcceptOne(uint16_t port) {
  const int listener = WithOption(Checked(::socket(AF_INET, SOCK_STREAM, 0), "socket"), SOL_SOCKET, SO_REUSEADDR);
  const sockaddr_in address = LoopbackAt(port);
  Checked(::bind(listener, reinterpret_cast<const sockaddr*>(&address), sizeof(address)), "bind");
  Checked(::listen(listener, 1), "listen");
  const int socket = Checked(::accept(listener, nullptr, nullptr), "accept");
  ::close(listener);
  return WithOption(socket, IPPROTO_TCP, TCP_NODELAY);
}

// Waits until the peer listens.
int DialUntilAccepted(uint16_t port) {
  const sockaddr_in address = LoopbackAt(port);
  while (true) {
    const int socket = Checked(::socket(AF_INET, SOCK_STREAM, 0), "socket");
    const int result = ::connect(socket, reinterpret_cast<const sockaddr*>(&address), sizeof(address));
    if (result == 0) return WithOption(socket, IPPROTO_TCP, TCP_NODELAY);
    if (errno != ECONNREFUSED) Checked(result, "connect");
    ::close(socket);
    absl::SleepFor(absl::Milliseconds(10));
  }
}

void SendAll(int socket, absl::string_view bytes) {
  while (!bytes.empty())
    bytes.remove_prefix(static_cast<size_t>(Checked(::send(socket, bytes.data(), bytes.size(), MSG_NOSIGNAL), "send")));
}

size_t ReceiveSome(int socket, char* into, size_t bytes_max) {
  const ssize_t got = Checked(::recv(socket, into, bytes_max, 0), "recv");
  if (got == 0) Require(absl::UnavailableError("a peer has closed its connection"));
  return static_cast<size_t>(got);
}

// ---- One member's copy ----

// The log is a ring in a file that is filled with zeros first, so that no sync changes metadata.
class FloorReplica {
 public:
  explicit FloorReplica(const std::string& directory)
      : log_(Required(PosixFileSystem()->Open(directory + "/log", OpenMode::kOpenOrCreate))) {
    Require(log_->ZeroFill(0, kRingBytes));
    Require(log_->Sync());
  }

  void Store(absl::string_view batches) {
    if (end_ + batches.size() > kRingBytes) end_ = 0;
    Require(log_->WriteAt(end_, {batches}));
    Require(log_->Sync());
    end_ += batches.size();
  }

  void Apply(absl::string_view commands) {
    Require(ApplyCommands(commands, &values_));
    ++applied_;
  }

  // Any thread. Tells the status, and refuses any other command.
  void AnswerNonWrite(const host::Command& command, const host::Reply& reply) const {
    if (command.operation != host::Operation::kStatus) {
      return reply.Answer(host::EncodeRefusal(
          host::Result::kNotApplied, {NodeId(kFloorLeader), "this host tells its status, and writes if it leads"}));
    }
    reply.Answer(host::EncodeOutcome(host::Result::kOk,
                                     absl::StrCat("leader=", kFloorLeader, "\napplied_end=", applied_.load(), "\n")));
  }

 private:
  static constexpr uint64_t kRingBytes = 64u << 20;

  const std::unique_ptr<File> log_;
  uint64_t end_ = 0;
  RegisterMap values_;
  std::atomic<uint64_t> applied_{0};  // batches
};

// ---- The two roles ----

// It does everything on the server's thread, since a hand-over to another would cost a wake-up. The requests that
// arrive meanwhile wait in their sockets, and make the next batch.
class FloorLeader final : public host::RequestHandler {
 public:
  explicit FloorLeader(const HostFlags& flags) : replica_(flags.directory) {
    int id = kFloorLeader;
    for (pollfd& follower : followers_) follower = {DialUntilAccepted(flags.AddressOf(++id).port), POLLIN, 0};
  }

  void Handle(absl::string_view bytes, host::Reply reply) override {
    const host::Command command = host::ParseCommand(bytes).value_or(host::Command());
    if (command.operation != host::Operation::kWrite) return replica_.AnswerNonWrite(command, reply);
    AppendSized(bytes, &batch_);
    replies_.push_back(std::move(reply));
  }

  void EndTurn() override {
    if (replies_.empty()) return;
    const absl::string_view commands = absl::string_view(batch_).substr(kBatchHeaderBytes);
    WriteLittleEndian(static_cast<uint32_t>(commands.size()), batch_.data());
    WriteLittleEndian(Crc32c(commands), batch_.data() + sizeof(uint32_t));
    for (const pollfd& follower : followers_) SendAll(follower.fd, batch_);
    ++sent_;
    replica_.Store(batch_);
    AwaitOneFollower();
    replica_.Apply(commands);
    const std::string written = host::EncodeOutcome(host::Result::kOk, "");
    for (const host::Reply& reply : replies_) reply.Answer(written);
    replies_.clear();
    batch_.resize(kBatchHeaderBytes);
  }

 private:
  void AwaitOneFollower() {
    while (std::ranges::max(acknowledged_) < sent_) {
      Checked(::poll(followers_.data(), followers_.size(), -1), "poll");
      for (size_t i = 0; i < kFloorFollowers; ++i) {
        char bytes[256];
        if (followers_[i].revents != 0) acknowledged_[i] += ReceiveSome(followers_[i].fd, bytes, sizeof(bytes));
      }
    }
  }

  FloorReplica replica_;
  std::array<pollfd, kFloorFollowers> followers_{};
  std::array<uint64_t, kFloorFollowers> acknowledged_{};  // batches
  uint64_t sent_ = 0;
  std::string batch_ = std::string(kBatchHeaderBytes, '\0');
  std::vector<host::Reply> replies_;  // to the writes in batch_
};

class FloorFollower final : public host::RequestHandler {
 public:
  explicit FloorFollower(const HostFlags& flags) : replica_(flags.directory) {}

  void Handle(absl::string_view bytes, host::Reply reply) override {
    replica_.AnswerNonWrite(host::ParseCommand(bytes).value_or(host::Command()), reply);
  }

  [[noreturn]] void Follow(int leader) {
    std::vector<char> in(size_t{16} << 20);
    for (size_t size = 0;;) {
      if (size == in.size()) in.resize(2 * size);
      size += ReceiveSome(leader, &in[size], in.size() - size);
      const size_t taken = TakeBatches({in.data(), size}, leader);
      size -= taken;
      if (taken > 0) std::memmove(in.data(), in.data() + taken, size);
    }
  }

 private:
  // The whole batches at the beginning of `bytes` share one sync. Returns their size.
  size_t TakeBatches(absl::string_view bytes, int leader) {
    size_t taken = 0;
    commands_.clear();
    while (bytes.size() - taken >= kBatchHeaderBytes) {
      const auto size = ReadLittleEndian<uint32_t>(&bytes[taken]);
      const absl::string_view commands = bytes.substr(taken + kBatchHeaderBytes, size);
      if (commands.size() < size) break;
      if (Crc32c(commands) != ReadLittleEndian<uint32_t>(&bytes[taken + sizeof(uint32_t)]))
        Require(absl::DataLossError("a batch fails its checksum"));
      commands_.push_back(commands);
      taken += kBatchHeaderBytes + size;
    }
    if (taken == 0) return 0;
    replica_.Store(bytes.substr(0, taken));
    SendAll(leader, std::string(commands_.size(), '\0'));
    for (const absl::string_view commands : commands_) replica_.Apply(commands);
    return taken;
  }

  FloorReplica replica_;
  std::vector<absl::string_view> commands_;  // of each batch; a member, to keep its memory
};

[[noreturn]] void RunFloor(const HostFlags& flags) {
  if (flags.peers.size() != 1 + kFloorFollowers) Require(absl::InvalidArgumentError("give --peer three times"));
  if (flags.id != kFloorLeader) {
    FloorFollower follower(flags);
    const auto server = Required(host::Server::Start(flags.client_port, &follower));
    follower.Follow(AcceptOne(flags.AddressOf(flags.id).port));
  }
  FloorLeader leader(flags);
  const auto server = Required(host::Server::Start(flags.client_port, &leader));
  while (true) ::pause();
}

}  // namespace
}  // namespace quorate::compare

int main(int argc, char** argv) {
  quorate::compare::HostFlags flags;
  quorate::testing::FlagParser parser("One of three processes that only send and sync writes to named registers.");
  flags.AddTo(&parser);
  if (const std::optional<int> exit_code = parser.Parse(argc, argv)) return *exit_code;
  quorate::compare::RunFloor(flags);
}
