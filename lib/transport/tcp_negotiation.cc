#include "transport/tcp_negotiation.h"

#include <unistd.h>

#include <algorithm>
#include <utility>

#include "net/monotonic.h"

namespace quorate::transport {
namespace {

// An open connection's preamble gets so long before the probe, and again after it. A short connect timeout shortens it.
constexpr absl::Duration kPreamblePatienceMax = absl::Seconds(1);
constexpr absl::Duration kDeclineMemory = absl::Minutes(1);

}  // namespace

void TcpNegotiation::Start(absl::Duration timeout) {
  deadline_ = net::MonotonicNow() + timeout;
  patience_ = std::min(timeout / 4, kPreamblePatienceMax);
  Connect();
}

void TcpNegotiation::Close(const std::string& why) {
  is_settled_ = true;
  StopWaiting();
  client_->Close(why);
}

void TcpNegotiation::Connect() {
  client_ = std::make_shared<TcpClient>(thread_, target_, static_cast<TcpClient::User*>(this));
  client_->Start(deadline_ - net::MonotonicNow());
}

void TcpNegotiation::OnPreambleSent() {
  if (may_fall_back_ && !is_settled_) AwaitPreamble();
}

void TcpNegotiation::AwaitPreamble() {
  timer_ = thread_->PostAt(net::MonotonicNow() + patience_, [self = shared_from_this()] {
    if (!self->client_->is_unanswered()) return;
    self->http2_ == Http2::kUnknown ? self->Probe()
                                    : self->client_->Close("the server doesn't respond to the preamble");
  });
}

void TcpNegotiation::OnReady() {
  is_settled_ = true;
  StopWaiting();
  user_->OnReady();
}

void TcpNegotiation::OnEnd(TcpClient::Cause cause, absl::Status why) {
  thread_->Cancel(timer_);
  Failure failure{cause, std::move(why)};
  if (!may_fall_back_ || is_settled_ || !client_->is_unanswered() || http2_ == Http2::kNotServed)
    return End(std::move(failure));
  if (http2_ == Http2::kServed) return user_->OnEnd(TcpClient::Cause::kDeclined, std::move(failure.why));
  failure_ = std::move(failure);
  if (http2_ == Http2::kUnknown) Probe();
}

void TcpNegotiation::Probe() {
  http2_ = Http2::kProbing;
  net::DialOptions options{
      .timeout = deadline_ - net::MonotonicNow(), .tls = target_.security.tls, .http2 = true, .probes_http2 = true};
  probe_ = net::Dial::Start(thread_, target_.endpoint, std::move(options),
                            [self = shared_from_this()](const net::Dialled& dialled) {
                              if (dialled.status.ok()) ::close(dialled.connection.fd);
                              self->OnProbed(dialled.status.ok());
                            });
}

void TcpNegotiation::OnProbed(bool is_served) {
  probe_ = nullptr;
  http2_ = is_served && !is_settled_ ? Http2::kServed : Http2::kNotServed;
  if (std::optional<Failure> failure = std::exchange(failure_, std::nullopt)) {
    // The server may have been full or starting, and have got over that before the probe.
    return http2_ == Http2::kServed ? Connect() : End(*std::move(failure));
  }
  if (http2_ == Http2::kServed) AwaitPreamble();
}

void TcpNegotiation::StopWaiting() {
  thread_->Cancel(timer_);
  if (probe_ != nullptr) probe_->Cancel();
}

void TcpNegotiation::End(Failure failure) {
  is_settled_ = true;
  StopWaiting();
  const bool is_unproven = failure.cause == TcpClient::Cause::kDeclined;
  user_->OnEnd(is_unproven ? TcpClient::Cause::kBroken : failure.cause, std::move(failure.why));
}

void DecliningServers::Add(const Endpoint& server) {
  const Instant now = net::MonotonicNow();
  std::erase_if(until_, [now](const auto& entry) { return entry.second <= now; });
  until_[server.Address()] = now + kDeclineMemory;
}

bool DecliningServers::Contains(const Endpoint& server) {
  if (until_.empty()) return false;
  const auto found = until_.find(server.Address());
  const Instant now = net::MonotonicNow();
  if (found == until_.end() || found->second <= now) return false;
  found->second = now + kDeclineMemory;
  return true;
}

}  // namespace quorate::transport
