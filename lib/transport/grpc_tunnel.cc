#include "transport/grpc_tunnel.h"

#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "net/relay.h"
#include "quorate/status.h"

namespace quorate::transport {
namespace {

absl::StatusOr<std::shared_ptr<net::IoThread>> TunnelThread() {
  struct Shared {
    Mutex mutex;
    std::weak_ptr<net::IoThread> thread QUORATE_GUARDED_BY(mutex);
  };
  static auto* const shared = new Shared;
  const MutexLock lock(shared->mutex);
  if (std::shared_ptr<net::IoThread> running = shared->thread.lock()) return running;
  absl::StatusOr<std::unique_ptr<net::IoThread>> started = net::IoThread::Start("quorate-relay");
  if (!started.ok()) return started.status();
  std::shared_ptr<net::IoThread> thread = *std::move(started);
  shared->thread = thread;
  return thread;
}

}  // namespace

// The thread's callbacks hold this state but not the thread, because a thread can't join itself.
struct GrpcTunnel::State : std::enable_shared_from_this<State> {
  void OnDialled(net::IoThread* thread, net::Dialled dialled, int local);
  void FailLocked(absl::string_view why) QUORATE_REQUIRES(mutex) {
    closed = true;
    failure =
        MakeError(Reason::kUnreachable, Outcome::kNotApplied, absl::StrCat("can't connect to ", address, ": ", why));
  }

  std::string address;
  bool server_spoke = false;  // only the I/O thread uses it

  Mutex mutex;
  bool closed QUORATE_GUARDED_BY(mutex) = false;
  absl::Status failure QUORATE_GUARDED_BY(mutex);
  std::shared_ptr<net::Dial> dial QUORATE_GUARDED_BY(mutex);
  std::shared_ptr<net::Relay> relay QUORATE_GUARDED_BY(mutex);
};

void GrpcTunnel::State::OnDialled(net::IoThread* thread, net::Dialled dialled, int local) {
  const MutexLock lock(mutex);
  dial = nullptr;
  if (closed || !dialled.status.ok()) {
    closed = true;
    failure = dialled.status;
    if (dialled.status.ok()) ::close(dialled.connection.fd);
    ::close(local);
    return;
  }
  net::RelayCallbacks callbacks;
  callbacks.inspect = [this](absl::string_view bytes) {
    server_spoke = server_spoke || !bytes.empty();
    return absl::OkStatus();
  };
  callbacks.on_closed = [self = shared_from_this()](const absl::Status& why) {
    const MutexLock closing(self->mutex);
    self->closed = true;
    self->relay = nullptr;
    // With TLS 1.3, a server refuses a certificate after the client has finished its handshake.
    if (absl::IsUnauthenticated(why) && !self->server_spoke) self->FailLocked(why.message());
  };
  relay = net::Relay::Start(thread, std::move(dialled.connection), local, std::move(callbacks));
}

GrpcTunnel::GrpcTunnel(const Endpoint& to, net::DialOptions options, int* socket) : state_(std::make_shared<State>()) {
  *socket = -1;
  state_->address = to.Address();
  const MutexLock lock(state_->mutex);
  absl::StatusOr<std::shared_ptr<net::IoThread>> thread = TunnelThread();
  int ends[2];
  if (!thread.ok() || ::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) != 0) {
    state_->FailLocked(thread.ok() ? std::strerror(errno) : thread.status().message());
    return;
  }
  thread_ = *std::move(thread);
  *socket = ends[1];
  options.http2 = true;
  state_->dial = net::Dial::Start(thread_.get(), to, std::move(options),
                                  [state = state_, on = thread_.get(), local = ends[0]](net::Dialled dialled) {
                                    state->OnDialled(on, std::move(dialled), local);
                                  });
}

GrpcTunnel::~GrpcTunnel() {
  const MutexLock lock(state_->mutex);
  state_->closed = true;
  if (state_->dial != nullptr) state_->dial->Cancel();
  if (state_->relay != nullptr) state_->relay->Close();
}

bool GrpcTunnel::closed() const {
  const MutexLock lock(state_->mutex);
  return state_->closed;
}

absl::Status GrpcTunnel::failure() const {
  const MutexLock lock(state_->mutex);
  return state_->failure;
}

}  // namespace quorate::transport
