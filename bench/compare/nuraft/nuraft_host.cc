// nuraft_host: a member of a NuRaft cluster whose state is a set of named registers. Its clients reach it through the
// same server and protocol as quorate's host (bench/host). It runs until it is killed.
//
// Each setting that bears on speed is a flag, and `compare --nuraft-variant` measures several choices in one run.
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <csignal>
#include <cstring>
#include <thread>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "base/little_endian.h"
#include "compare/nuraft/synced_log.h"
#include "host/server.h"
#include "support/flags.h"

// NuRaft's listener takes only a port, and would accept anybody on any interface. The linker sends its bind here.
extern "C" int __real_bind(int socket, const sockaddr* address, socklen_t length);
extern "C" int __wrap_bind(int socket, const sockaddr* address, socklen_t length) {
  if (address->sa_family != AF_INET) return __real_bind(socket, address, length);
  sockaddr_in loopback{};
  std::memcpy(&loopback, address, sizeof(loopback));
  loopback.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return __real_bind(socket, reinterpret_cast<const sockaddr*>(&loopback), sizeof(loopback));
}

namespace quorate::compare {
namespace {

struct NuFlags {
  int id = 0;
  std::string directory;
  uint16_t client_port = 0;
  std::vector<std::string> peers;
  int election_timeout_ms = nuraft::raft_params().election_timeout_lower_bound_;
  int heartbeat_ms = nuraft::raft_params().heart_beat_interval_;
  int writes_per_call = 4096;
  int writes_per_entry = 4096;
  int entries_per_message = 4096;
  int message_kib = 4096;
  int parallel = 1;
  int stream = 0;
  int threads = 1;
  int send_thread = 0;
  int zero_kib = 1024;
};

// An entry has one or more commands, each behind its length.
class NuRegisters final : public nuraft::state_machine {
 public:
  explicit NuRegisters(int64_t message_bytes) : message_bytes_(message_bytes) {}

  NuBuffer commit(uint64_t index, nuraft::buffer& entry) override {
    for (ByteReader in(BytesOf(entry)); !in.AtEnd();) {
      const auto command = host::ParseCommand(in.TakeString<uint32_t>(host::kRequestBytesMax));
      if (!command.has_value()) EndHost(absl::StrCat("entry ", index, " is malformed"));
      values_[command->key].assign(command->argument.data(), command->argument.size());
    }
    applied_ = index;
    return nullptr;
  }
  void commit_config(uint64_t index, std::shared_ptr<nuraft::cluster_config>&) override { applied_ = index; }
  uint64_t last_commit_index() override { return applied_; }
  int64_t get_next_batch_size_hint_in_bytes() override { return message_bytes_; }

  std::shared_ptr<nuraft::snapshot> last_snapshot() override { return nullptr; }
  bool apply_snapshot(nuraft::snapshot&) override { return false; }
  void create_snapshot(nuraft::snapshot&, nuraft::async_result<bool>::handler_type&) override {
    EndHost("snapshots are off");
  }

 private:
  const int64_t message_bytes_;
  absl::flat_hash_map<std::string, std::string> values_;
  std::atomic<uint64_t> applied_{0};
};

// Syncs the term and the vote. The members never change, so they come from the flags at each start.
class NuStorage final : public nuraft::state_mgr {
 public:
  NuStorage(const NuFlags& flags, std::shared_ptr<SyncedLog> log)
      : flags_(flags), log_(std::move(log)), vote_(flags.directory, "vote") {}

  std::shared_ptr<nuraft::cluster_config> load_config() override {
    auto config = std::make_shared<nuraft::cluster_config>();
    int id = 0;
    for (const std::string& peer : flags_.peers) {
      config->get_servers().push_back(std::make_shared<nuraft::srv_config>(++id, peer));
    }
    return config;
  }
  void save_config(const nuraft::cluster_config&) override {}
  void save_state(const nuraft::srv_state& state) override {
    vote_.Write(0, BytesOf(*state.serialize()));
    vote_.Sync();
  }
  std::shared_ptr<nuraft::srv_state> read_state() override {
    const std::string bytes = vote_.Read(0, vote_.Size());
    return bytes.empty() ? nullptr : nuraft::srv_state::deserialize(*BufferOf(bytes));
  }
  std::shared_ptr<nuraft::log_store> load_log_store() override { return log_; }
  int32_t server_id() override { return flags_.id; }
  void system_exit(int code) override { EndHost(absl::StrCat("NuRaft stopped with the code ", code)); }

 private:
  const NuFlags& flags_;
  const std::shared_ptr<SyncedLog> log_;
  HostFile vote_;
};

class NuErrorLog final : public nuraft::logger {
 public:
  int get_level() override { return 2; }  // errors
  void put_details(int, const char*, const char*, size_t, const std::string& line) override {
    absl::FPrintF(stderr, "%s\n", line);
  }
};

std::string NuOutcome(bool ok, host::Result otherwise, absl::string_view why) {
  return ok ? host::EncodeOutcome(host::Result::kOk, "") : host::EncodeRefusal(otherwise, {kNoNode, why});
}

// Passes the writes of one turn of the server's loop to one append_entries.
class NuService final : public host::RequestHandler {
 public:
  NuService(const NuFlags& flags, nuraft::raft_server* raft) : flags_(flags), raft_(raft) {}

  void Handle(absl::string_view bytes, host::Reply reply) override {
    const host::Command command = host::ParseCommand(bytes).value_or(host::Command());
    if (command.operation == host::Operation::kWrite) return Write(bytes, std::move(reply));
    if (command.operation == host::Operation::kStatus) {
      const std::string status =
          absl::StrCat("leader=", raft_->get_leader(), "\napplied_end=", raft_->get_committed_log_idx(), "\n");
      return reply.Answer(host::EncodeOutcome(host::Result::kOk, status));
    }
    if (int to = 0; command.operation == host::Operation::kTransfer && absl::SimpleAtoi(command.argument, &to)) {
      return std::thread([this, to, reply] { reply.Answer(Transfer(to)); }).detach();
    }
    reply.Answer(NuOutcome(false, host::Result::kNotApplied, "this host writes, tells its status and hands over"));
  }

  void EndTurn() override {
    if (replies_.empty()) return;
    EndEntry();
    const auto appended = raft_->append_entries(entries_);
    entries_.clear();
    const auto answer = [replies = std::make_shared<std::vector<host::Reply>>(std::exchange(replies_, {}))](bool ok) {
      const std::string outcome = NuOutcome(ok, host::Result::kUnknown, "this member doesn't lead");
      for (const host::Reply& reply : *replies) reply.Answer(outcome);
    };
    if (!appended->get_accepted()) return answer(false);
    appended->when_ready([answer](nuraft::cmd_result<NuBuffer>& result, std::shared_ptr<std::exception>&) {
      answer(result.get_result_code() == nuraft::cmd_result_code::OK);
    });
  }

 private:
  void Write(absl::string_view command, host::Reply reply) {
    AppendLittleEndian(static_cast<uint32_t>(command.size()), &entry_);
    entry_.append(command.data(), command.size());
    replies_.push_back(std::move(reply));
    if (std::ssize(replies_) % flags_.writes_per_entry == 0) EndEntry();
    if (std::ssize(replies_) == flags_.writes_per_call) EndTurn();
  }

  void EndEntry() {
    if (!entry_.empty()) entries_.push_back(BufferOf(entry_));
    entry_.clear();
  }

  // yield_leadership reports no result.
  std::string Transfer(int to) {
    raft_->yield_leadership(/*immediate_yield=*/false, to);
    const absl::Time deadline = absl::Now() + absl::Seconds(5);
    while (raft_->get_leader() != to && absl::Now() < deadline) absl::SleepFor(absl::Microseconds(250));
    return NuOutcome(raft_->get_leader() == to, host::Result::kUnknown, "the other one didn't become leader");
  }

  const NuFlags& flags_;
  nuraft::raft_server* const raft_;
  std::string entry_;
  std::vector<NuBuffer> entries_;
  std::vector<host::Reply> replies_;
};

[[noreturn]] void RunNuRaft(const NuFlags& flags) {
  if (flags.id > std::ssize(flags.peers)) EndHost("--id names no --peer");
  const std::string& self = flags.peers[static_cast<size_t>(flags.id) - 1];
  int port = 0;
  if (!absl::SimpleAtoi(self.substr(self.rfind(':') + 1), &port)) EndHost(self + " has no port");

  nuraft::raft_params params;
  params.election_timeout_lower_bound_ = flags.election_timeout_ms;
  params.election_timeout_upper_bound_ = 2 * flags.election_timeout_ms;
  params.heart_beat_interval_ = flags.heartbeat_ms;
  params.return_method_ = nuraft::raft_params::async_handler;
  params.max_append_size_ = flags.entries_per_message;
  params.parallel_log_appending_ = flags.parallel != 0;
  params.max_log_gap_in_stream_ = flags.stream;
  params.use_bg_thread_for_urgent_commit_ = flags.send_thread != 0;
  nuraft::asio_service::options network;
  network.thread_pool_size_ = static_cast<size_t>(flags.threads);
  network.streaming_mode_ = flags.stream > 0;

  std::signal(SIGPIPE, SIG_IGN);
  const auto log = std::make_shared<SyncedLog>(flags.directory, static_cast<size_t>(flags.zero_kib) << 10);
  nuraft::raft_launcher launcher;
  const auto raft =
      launcher.init(std::make_shared<NuRegisters>(int64_t{flags.message_kib} << 10),
                    std::make_shared<NuStorage>(flags, log), std::make_shared<NuErrorLog>(), port, network, params);
  if (raft == nullptr) EndHost("can't listen on " + self);
  NuService service(flags, raft.get());
  const auto server = host::Server::Start(flags.client_port, &service);
  if (!server.ok()) EndHost(server.status().message());
  if (flags.parallel != 0) log->SyncForLeader(raft.get());
  while (true) ::pause();
}

}  // namespace
}  // namespace quorate::compare

int main(int argc, char** argv) {
  quorate::compare::NuFlags flags;
  quorate::testing::FlagParser parser("A member of a NuRaft cluster whose state is a set of named registers.");
  parser.Add("--id", &flags.id, "this member, from 1 on").Required().Positive();
  parser.Add("--directory", &flags.directory, "an existing folder for the log and the vote").Required();
  parser.Add("--client-port", &flags.client_port, "on 127.0.0.1").Required();
  parser.Add("--peer", &flags.peers, "127.0.0.1:PORT of each member, in the order of the ids").Required();
  const auto setting = [&parser](const char* name, int* value, int least, const char* help) {
    parser.Add(name, value, absl::StrCat(help, " (default: ", *value, ")")).Range(least, 1 << 20);
  };
  setting("--election-timeout-ms", &flags.election_timeout_ms, 1, "the lower bound; the upper is twice that");
  setting("--heartbeat-ms", &flags.heartbeat_ms, 1, "heart_beat_interval_");
  setting("--writes-per-call", &flags.writes_per_call, 1, "in one append_entries, at most");
  setting("--writes-per-entry", &flags.writes_per_entry, 1, "in one entry of the log, at most");
  setting("--entries-per-message", &flags.entries_per_message, 1, "max_append_size_");
  setting("--message-kib", &flags.message_kib, 0, "the followers' hint for a batch's size; 0: none");
  setting("--parallel", &flags.parallel, 0, "parallel_log_appending_, 0 or 1");
  setting("--stream", &flags.stream, 0, "max_log_gap_in_stream_; 0: no streaming");
  setting("--threads", &flags.threads, 0, "thread_pool_size_; 0: one for each core");
  setting("--send-thread", &flags.send_thread, 0, "use_bg_thread_for_urgent_commit_, 0 or 1");
  setting("--zero-kib", &flags.zero_kib, 0, "zeros written ahead of the log at a time");
  if (const std::optional<int> exit_code = parser.Parse(argc, argv)) return *exit_code;
  quorate::compare::RunNuRaft(flags);
}
