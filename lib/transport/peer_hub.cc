#include "transport/peer_hub.h"

#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/caught.h"
#include "base/null_argument.h"
#include "base/utf8.h"
#include "quorate/kafka_errors.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "security/principal.h"
#include "transport/admission.h"
#include "transport/peer_stream.h"
#include "transport/stream_openers.h"

namespace quorate::transport {
namespace {

constexpr size_t kInboundStreamsMax = limits::kObserversMax + limits::kVotersMax;

}  // namespace

PeerHub::PeerHub(HubOptions options, StreamOpener* opener, net::Names* names)
    : context_(std::move(options)), opener_(opener), dialer_(&context_, names, [this](DialTarget target) {
        return opener_->Make(shared_from_this(), std::move(target));
      }) {}

PeerHub::~PeerHub() { Stop(); }

absl::Status PeerHub::Start(const TransportIdentity& identity, PeerHandler* handler) {
  if (handler == nullptr) return NullArgument("the transport's handler");
  const std::lock_guard<std::mutex> lock(mutex_);
  if (started_) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "the transport was started before");
  }
  // Only the first Stop joins the dialer's thread, so no thread may start after it.
  if (stopping_) return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "the transport was stopped before");
  if (!context_.options.problem.ok()) return context_.options.problem;
  if (absl::Status started = opener_->Start(); !started.ok()) return started;
  context_.identity = identity;
  context_.handler = handler;
  started_ = true;
  return dialer_.Start();
}

void PeerHub::Send(Message&& message) {
  SendResult result = SendResult::kClosed;
  if (message.IsResponse()) {
    if (const std::shared_ptr<InboundStream> stream = ReturnPathTo(message.to); stream != nullptr) {
      result = stream->Send(std::move(message));
    }
  } else if (const std::shared_ptr<OutboundStream> stream = dialer_.StreamTo(message.to.id); stream != nullptr) {
    result = stream->Send(std::move(message));
  }
  switch (result) {
    case SendResult::kSent:
      context_.sent.fetch_add(1, std::memory_order_relaxed);
      return;
    case SendResult::kClosed:
      context_.dropped_no_path.fetch_add(1, std::memory_order_relaxed);
      return;
    case SendResult::kInvalid:
      context_.dropped_invalid.fetch_add(1, std::memory_order_relaxed);
      context_.LogThrottled(LogLevel::kError, "invalid",
                            "event=send_refused reason=message_out_of_bounds_or_of_another_identity");
      return;
    case SendResult::kFull:
      context_.cut_slow_readers.fetch_add(1, std::memory_order_relaxed);
      context_.LogThrottled(
          LogLevel::kWarning, "full",
          absl::StrCat("event=stream_cut reason=send_queue_full limit=", limits::kPeerSendQueueBytesMax));
      return;
  }
}

void PeerHub::Stop() {
  std::unique_lock<std::mutex> lock(mutex_);
  const bool is_first = !std::exchange(stopping_, true);
  lock.unlock();
  if (is_first) {
    dialer_.BeginStop();
    CancelInbound();
  }
  // A second caller returns when the first one's work is done, too.
  dialer_.AwaitStop();
  lock.lock();
  all_gone_.wait(lock, [this] { return inbound_.empty() && checks_ == 0; });
}

GrpcTransport::Counters PeerHub::counters() const {
  GrpcTransport::Counters out;
  out.sent = context_.sent.load();
  out.received = context_.received.load();
  out.connects = context_.connects.load();
  out.disconnects = context_.disconnects.load();
  out.dropped_no_path = context_.dropped_no_path.load();
  out.dropped_invalid = context_.dropped_invalid.load();
  out.cut_slow_readers = context_.cut_slow_readers.load();
  out.refused_hellos = context_.refused_hellos.load();
  out.refused_malformed = context_.refused_malformed.load();
  out.refused_address = context_.refused_address.load();
  return out;
}

// ---- Streams that lead to us -----------------------------------------------------------------------

bool PeerHub::is_running() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return started_ && !stopping_;
}

bool PeerHub::Adopt(const std::shared_ptr<InboundStream>& stream) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!started_ || stopping_ || inbound_.size() >= kInboundStreamsMax) return false;
  inbound_[stream.get()] = stream;
  return true;
}

void PeerHub::CancelInbound() {
  std::vector<std::shared_ptr<InboundStream>> streams;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    for (const auto& [raw, stream] : inbound_) streams.push_back(stream);
  }
  for (const auto& stream : streams) stream->Cancel();
}

void PeerHub::CancelUnauthorized() {
  if (context_.options.authorize_peer == nullptr) return;
  std::vector<std::shared_ptr<InboundStream>> streams;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (stopping_) return;
    ++checks_;
    for (const auto& [raw, stream] : inbound_) streams.push_back(stream);
  }
  for (const auto& stream : streams) {
    if (!Authorize(stream->introduction()).ok()) stream->Cancel();
  }
  const std::lock_guard<std::mutex> lock(mutex_);
  if (--checks_ == 0 && stopping_) all_gone_.notify_all();
}

absl::Status PeerHub::Authorize(const PeerIntroduction& peer) {
  if (context_.options.authorize_peer == nullptr) return absl::OkStatus();
  absl::Status verdict =
      Caught([&] { return context_.options.authorize_peer(peer); },
             [](const std::exception* /*thrown*/) { return absl::InternalError("authorize_peer threw an exception"); });
  if (verdict.ok()) return verdict;
  const std::string refusal = absl::StrCat(ReadableText(peer.principal), " may not be a peer");
  NoteRefusal(peer, peer.principal, absl::StrCat(refusal, ": ", ReadableText(verdict.message())));
  // The cause stays in this node's log: the response is the same for every quorum behind the port.
  return MakeKafkaError(kafka_errors::kClusterAuthorizationFailed, refusal);
}

void PeerHub::NoteRefusal(const PeerIntroduction& peer, absl::string_view key, absl::string_view why) {
  context_.refused_hellos.fetch_add(1, std::memory_order_relaxed);
  context_.LogThrottled(LogLevel::kWarning, absl::StrCat("in ", key),
                        absl::StrCat("event=peer_refused peer=", peer.peer.id.value(), " address=", peer.address,
                                     " reason=", QuotedText(why)));
}

absl::Status PeerHub::OnInboundHello(const Hello& hello, const PeerIntroduction& peer, bool refuses_anonymous) {
  // First, because every other response reveals the cluster's id.
  if (refuses_anonymous && security::IsAnonymous(peer.principal)) {
    constexpr absl::string_view kWhy = "a peer needs a certificate that the trust store accepts";
    NoteRefusal(peer, peer.principal, kWhy);
    return MakeKafkaError(kafka_errors::kClusterAuthorizationFailed, kWhy);
  }
  if (absl::Status refusal = Authorize(peer); !refusal.ok()) return refusal;
  // Our own bootstrap link came home. It finds that out by the answer, and leaves; nothing to refuse or to log.
  if (hello.who.incarnation == context_.identity.incarnation) return absl::OkStatus();
  absl::Status refusal = CheckIntroduction(context_.identity, hello.who, hello.intended);
  if (refusal.ok()) refusal = context_.handler->OnIntroduction(peer);
  if (!refusal.ok()) {
    NoteRefusal(peer, absl::StrCat(peer.peer.id.value()), refusal.message());
    const TransportIdentity& self = context_.identity;
    if (hello.who.cluster_id == self.cluster_id && hello.who.self.id == self.self.id) {
      context_.handler->OnPeerRefused(self.self.id,
                                      MakeError(Reason::kWrongReplica, Outcome::kNotApplied,
                                                absl::StrCat("another process, which connects from ", peer.address,
                                                             ", also uses the id ", self.self.id.value())));
    }
    return refusal;
  }
  dialer_.OnPeerAlive(hello.who.self.id);
  return absl::OkStatus();
}

void PeerHub::OnInboundDone(InboundStream* stream) {
  std::shared_ptr<InboundStream> last;  // destroyed outside the lock
  const std::lock_guard<std::mutex> lock(mutex_);
  auto path = return_paths_.find(stream->remote());
  if (path != return_paths_.end() && path->second.get() == stream) return_paths_.erase(path);
  auto it = inbound_.find(stream);
  last = std::move(it->second);
  inbound_.erase(it);
  if (inbound_.empty()) all_gone_.notify_all();
}

std::shared_ptr<InboundStream> PeerHub::ReturnPathTo(const ReplicaKey& replica) {
  const std::lock_guard<std::mutex> lock(mutex_);
  // The zero directory sorts first, so for an addressee without one this finds any replica of that node.
  auto it = return_paths_.lower_bound(replica);
  return it != return_paths_.end() && it->first.Matches(replica) ? it->second : nullptr;
}

void PeerHub::ClaimReturnPath(InboundStream* stream) {
  std::shared_ptr<InboundStream> before;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    auto it = inbound_.find(stream);
    if (it == inbound_.end()) return;
    std::shared_ptr<InboundStream>& path = return_paths_[stream->remote()];
    if (path != nullptr) path->is_return_path.store(false, std::memory_order_relaxed);
    before = std::exchange(path, it->second);
    stream->is_return_path.store(true, std::memory_order_relaxed);
  }
  // A process that was restarted speaks on the newer stream from then on. When the older one speaks again, both live.
  const bool both_live =
      before != nullptr && before->remote_life() != stream->remote_life() && before->created() > stream->created();
  if (!both_live) return;
  context_.LogThrottled(LogLevel::kError, absl::StrCat("twice ", stream->remote().id.value()),
                        absl::StrCat("event=identity_used_twice peer=", stream->remote().ToString(),
                                     " address=", stream->address(), " other_address=", before->address(),
                                     " cause=\"two processes run on copies of one data directory; stop one of them\""));
}

void PeerHub::OnMessage(absl::StatusOr<Message>&& message, const StreamEnds& ends, InboundStream* inbound) {
  if (!message.ok()) {
    context_.refused_malformed.fetch_add(1, std::memory_order_relaxed);
    context_.LogThrottled(LogLevel::kWarning, absl::StrCat("malformed ", ends.remote.self.id.value()),
                          absl::StrCat("event=message_dropped peer=", ends.remote.self.ToString(), " reason=\"",
                                       message.status().message(), "\""));
    return;
  }
  // Requests come in on streams that lead to us, responses on those that we opened.
  if (CheckAddress(context_.identity, *message) != Refusal::kNone || message->IsResponse() != (inbound == nullptr)) {
    context_.refused_address.fetch_add(1, std::memory_order_relaxed);
    context_.LogThrottled(LogLevel::kWarning, absl::StrCat("address ", ends.remote.self.id.value()),
                          absl::StrCat("event=message_dropped peer=", ends.remote.self.ToString(), " type=",
                                       message->TypeName(), " to=", message->to.ToString(), " reason=not_for_us"));
    return;
  }
  if (inbound != nullptr && !inbound->is_return_path.load(std::memory_order_relaxed)) ClaimReturnPath(inbound);
  context_.received.fetch_add(1, std::memory_order_relaxed);
  context_.handler->OnMessage(*std::move(message));
}

}  // namespace quorate::transport
