#include "quorate/testing/transport_conformance.h"

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "testing/conformance_support.h"
#include "testing/sample_messages.h"
#include "testing/trial/cases.h"

namespace quorate::testing {

namespace {

constexpr uint64_t kClusterLow = 0x1122334455667788;

TransportIdentity Identity(int32_t node, uint64_t incarnation = 1, uint64_t cluster = kClusterLow) {
  const auto n = static_cast<uint64_t>(node);
  return {ClusterId(Uuid(0xc1u, cluster)),
          {NodeId(node), DirectoryId(Uuid(0xd1u, 1000 + n))},
          IncarnationId(Uuid(0xe1u, incarnation * 1000 + n))};
}

// Remembers what it was told. Thread-safe.
class Recorder final : public PeerHandler {
 public:
  // Both are set before the transport starts.
  absl::Status verdict;
  std::function<void(const Message&)> on_message;

  absl::Status OnIntroduction(const PeerIntroduction& who) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    introductions_[who.peer.id] = who;
    return verdict;
  }
  void OnMessage(Message message) override {
    if (on_message) on_message(message);
    const std::lock_guard<std::mutex> lock(mutex_);
    ++calls_;
    too_early_ |= !introductions_.contains(message.from.id);
    messages_.push_back(std::move(message));
  }
  void OnPeerDisconnected(NodeId peer) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    ++calls_;
    ++disconnects_[peer];
  }
  void OnPeerConnected(NodeId peer) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    ++calls_;
    too_early_ |= peer > kNoNode && !introductions_.contains(peer);
    ++connects_[peer];
  }

  absl::Status CheckIntroduced(const TransportIdentity& peer) const {
    const std::lock_guard<std::mutex> lock(mutex_);
    QUORATE_EXPECT(introductions_.contains(peer.self.id), "OnIntroduction wasn't called");
    QUORATE_EXPECT(!too_early_, "a message or OnPeerConnected came before the introduction");
    const PeerIntroduction& who = introductions_.at(peer.self.id);
    QUORATE_EXPECT(who.peer == peer.self, "the introduction names ", who.peer.ToString());
    QUORATE_EXPECT(who.quorate_version == peer.quorate_version, "it is ", who.quorate_version);
    QUORATE_EXPECT(who.host_version == peer.host_version, "it is ", who.host_version);
    QUORATE_EXPECT(who.incarnation.is_zero() || who.incarnation == peer.incarnation, "it is of another life");
    return absl::OkStatus();
  }
  [[nodiscard]] size_t count() const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return messages_.size();
  }
  [[nodiscard]] std::vector<Message> messages() const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return messages_;
  }
  [[nodiscard]] int connects(int32_t peer) const {
    const std::lock_guard<std::mutex> lock(mutex_);
    auto it = connects_.find(NodeId(peer));
    return it == connects_.end() ? 0 : it->second;
  }
  [[nodiscard]] int disconnects(int32_t peer) const {
    const std::lock_guard<std::mutex> lock(mutex_);
    auto it = disconnects_.find(NodeId(peer));
    return it == disconnects_.end() ? 0 : it->second;
  }
  [[nodiscard]] uint64_t calls() const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return calls_;
  }
  [[nodiscard]] bool Has(uint64_t request_id) const {
    const std::lock_guard<std::mutex> lock(mutex_);
    for (const Message& m : messages_) {
      if (m.request_id == request_id) return true;
    }
    return false;
  }

 private:
  mutable std::mutex mutex_;  // guards all below
  std::vector<Message> messages_;
  std::map<NodeId, int> connects_;
  std::map<NodeId, int> disconnects_;
  std::map<NodeId, PeerIntroduction> introductions_;
  bool too_early_ = false;
  uint64_t calls_ = 0;
};

// A host with identity and handler. The transport is stopped before the handler goes away.
struct Node {
  Node(TransportHarness* harness, TransportIdentity who) : host(harness->MakeHost()), self(std::move(who)) {}
  ~Node() {
    if (host->transport() != nullptr) host->transport()->Stop();
  }
  absl::Status Start() { return host->transport()->Start(self, &recorder); }
  Transport& transport() { return *host->transport(); }
  void Knows(const Node& other) { transport().SetPeer(other.self.self.id, other.host->endpoint()); }

  std::unique_ptr<TransportHost> host;
  TransportIdentity self;
  Recorder recorder;
};

Message MakeResponse(const TransportIdentity& from, const TransportIdentity& to, uint64_t id) {
  Message m = MakeRequest(from, to.self, id);
  m.request_incarnation = to.incarnation;
  m.body = ReadResponse{PeerError::kNone, Epoch(1), {}, id, Offset(5)};
  return m;
}

// Starts two nodes and connects `a` to `b`.
absl::Status Connect(TransportHarness* harness, Node* a, Node* b) {
  if (absl::Status s = b->Start(); !s.ok()) return s;
  if (absl::Status s = a->Start(); !s.ok()) return s;
  a->Knows(*b);
  const int32_t id = b->self.self.id.value();
  QUORATE_EXPECT(harness->WaitFor([&] { return a->recorder.connects(id) == 1; }), "OnPeerConnected was never called");
  return absl::OkStatus();
}

absl::Status RepairsArrive(TransportHarness* harness) {
  Node a(harness, Identity(1)), b(harness, Identity(2));
  if (absl::Status s = Connect(harness, &a, &b); !s.ok()) return s;
  const auto arrives = [harness](Node& from, Node& to, Message message, MessageBody body) {
    message.body = std::move(body);
    from.transport().Send(message);
    return harness->WaitFor([&] { return to.recorder.Has(message.request_id); }) &&
           SameMessage(message, to.recorder.messages().back());
  };
  FetchRequest fetch;
  fetch.session = 1;
  fetch.repair = true;
  const RepairAnswer copy{Bytes::FromString(std::string(limits::kBatchBytesMax + 4096, '\xff'))};
  QUORATE_EXPECT(arrives(a, b, MakeRequest(a.self, b.self.self, 1), fetch), "FetchRequest::repair is lost");
  QUORATE_EXPECT(arrives(a, b, MakeRequest(a.self, b.self.self, 2), RepairQuestion{copy.bytes.Slice(0, 48)}),
                 "a RepairQuestion is lost");
  QUORATE_EXPECT(arrives(b, a, MakeResponse(b.self, a.self, 2), copy), "a large RepairAnswer is lost");
  return absl::OkStatus();
}

absl::Status EveryMessageArrivesUnchanged(TransportHarness* harness) {
  Node a(harness, Identity(1)), b(harness, Identity(2));
  if (absl::Status s = Connect(harness, &a, &b); !s.ok()) return s;
  std::vector<Message> requests, responses;
  for (Message& m : SampleMessages(a.self, b.self)) {
    if (!m.IsResponse()) requests.push_back(std::move(m));
  }
  for (Message& m : SampleMessages(b.self, a.self)) {
    if (m.IsResponse()) responses.push_back(std::move(m));
  }
  for (const Message& m : requests) a.transport().Send(m);
  QUORATE_EXPECT(harness->WaitFor([&] { return b.recorder.count() == requests.size(); }),
                 absl::StrCat("of ", requests.size(), " requests ", b.recorder.count(), " arrived"));
  for (const Message& m : responses) b.transport().Send(m);
  QUORATE_EXPECT(harness->WaitFor([&] { return a.recorder.count() == responses.size(); }),
                 absl::StrCat("of ", responses.size(), " responses ", a.recorder.count(), " arrived"));
  for (size_t i = 0; i < requests.size(); ++i) {
    QUORATE_EXPECT(SameMessage(requests[i], b.recorder.messages()[i]),
                   absl::StrCat(requests[i].TypeName(), " changed"));
  }
  for (size_t i = 0; i < responses.size(); ++i) {
    QUORATE_EXPECT(SameMessage(responses[i], a.recorder.messages()[i]),
                   absl::StrCat(responses[i].TypeName(), " changed"));
  }
  return absl::OkStatus();
}

absl::Status ManyMessagesArrive(TransportHarness* harness) {
  constexpr uint64_t kCount = 2000;
  Node a(harness, Identity(1)), b(harness, Identity(2));
  if (absl::Status s = Connect(harness, &a, &b); !s.ok()) return s;
  for (uint64_t id = 1; id <= kCount; ++id) a.transport().Send(MakeRequest(a.self, b.self.self, id));
  QUORATE_EXPECT(harness->WaitFor([&] { return b.recorder.count() == kCount; }),
                 absl::StrCat("of ", kCount, " messages ", b.recorder.count(), " arrived"));
  std::vector<bool> seen(kCount + 1);
  for (const Message& m : b.recorder.messages()) seen[m.request_id] = true;
  for (uint64_t id = 1; id <= kCount; ++id) QUORATE_EXPECT(seen[id], absl::StrCat("message ", id, " is missing"));
  return absl::OkStatus();
}

absl::Status BigMessagesArrive(TransportHarness* harness) {
  Node a(harness, Identity(1)), b(harness, Identity(2));
  if (absl::Status s = Connect(harness, &a, &b); !s.ok()) return s;
  a.transport().Send(MakeRequest(a.self, b.self.self, 1));
  QUORATE_EXPECT(harness->WaitFor([&] { return b.recorder.count() == 1; }), "the request didn't arrive");
  Message answer = MakeResponse(b.self, a.self, 2);
  FetchResponse body;
  body.epoch = Epoch(3);
  body.batches.push_back(MakeBatch(Offset(0), limits::kProposalBytesMax - 64));
  body.batches.push_back(MakeBatch(Offset(1), 100));
  answer.body = std::move(body);
  b.transport().Send(answer);
  QUORATE_EXPECT(harness->WaitFor([&] { return a.recorder.count() == 1; }), "the big answer didn't arrive");
  QUORATE_EXPECT(SameMessage(answer, a.recorder.messages()[0]), "the big answer changed");
  return absl::OkStatus();
}

// F-N09.
absl::Status AnotherClusterIsRefused(TransportHarness* harness) {
  Node a(harness, Identity(1, 1, kClusterLow + 1)), b(harness, Identity(2));
  if (absl::Status s = b.Start(); !s.ok()) return s;
  if (absl::Status s = a.Start(); !s.ok()) return s;
  a.Knows(b);
  QUORATE_EXPECT(harness->WaitFor([&] { return a.recorder.disconnects(2) == 1; }), "the refusal wasn't reported");
  a.transport().Send(MakeRequest(a.self, b.self.self, 1));
  QUORATE_EXPECT(a.recorder.connects(2) == 0, "a peer of another cluster was reported as connected");
  QUORATE_EXPECT(b.recorder.calls() == 0, "a message of another cluster was delivered");
  return absl::OkStatus();
}

// F-N10: swapped addresses.
absl::Status AnotherNodeAtTheAddressIsRefused(TransportHarness* harness) {
  Node a(harness, Identity(1)), b(harness, Identity(2));
  if (absl::Status s = b.Start(); !s.ok()) return s;
  if (absl::Status s = a.Start(); !s.ok()) return s;
  a.transport().SetPeer(NodeId(7), b.host->endpoint());
  QUORATE_EXPECT(harness->WaitFor([&] { return a.recorder.disconnects(7) == 1; }), "the refusal wasn't reported");
  a.transport().Send(MakeRequest(a.self, {NodeId(7), {}}, 1));
  QUORATE_EXPECT(a.recorder.connects(7) == 0, "node 2 was taken for node 7");
  QUORATE_EXPECT(b.recorder.calls() == 0, "a message for node 7 was delivered to node 2");
  return absl::OkStatus();
}

// F-N10: the disk was replaced. The connection is fine, the message isn't.
absl::Status StandingArrives(TransportHarness* harness) {
  Node a(harness, Identity(1)), b(harness, Identity(2));
  if (absl::Status s = Connect(harness, &a, &b); !s.ok()) return s;
  std::vector<std::optional<Standing>> standings = {std::nullopt, Standing()};
  for (uint32_t i = 0; i < 4; ++i) {
    standings.push_back(
        Standing{HistoryId(Uuid(1, i)), HistoryId(Uuid(2, i)), ~i, i == 0, i == 1, i == 2, i == 3, ~i << 8});
  }
  for (size_t i = 0; i < standings.size(); ++i) {
    Message request = MakeRequest(a.self, b.self.self, i + 1);
    request.standing = standings[i];
    a.transport().Send(std::move(request));
    QUORATE_EXPECT(harness->WaitFor([&] { return b.recorder.Has(i + 1); }), "a message with a standing didn't arrive");
    QUORATE_EXPECT(b.recorder.messages().back().standing == standings[i], absl::StrCat("standing ", i, " changed"));
    Message response = MakeResponse(b.self, a.self, i + 1);
    response.standing = standings[i];
    b.transport().Send(std::move(response));
    QUORATE_EXPECT(harness->WaitFor([&] { return a.recorder.Has(i + 1); }), "an answer with a standing didn't arrive");
    QUORATE_EXPECT(a.recorder.messages().back().standing == standings[i], "standing ", i, " changed in an answer");
  }
  return absl::OkStatus();
}

absl::Status AnotherDirectoryIsRefused(TransportHarness* harness) {
  Node a(harness, Identity(1)), b(harness, Identity(2));
  if (absl::Status s = Connect(harness, &a, &b); !s.ok()) return s;
  a.transport().Send(MakeRequest(a.self, {NodeId(2), DirectoryId(Uuid(9, 9999))}, 1));
  a.transport().Send(MakeRequest(a.self, {NodeId(2), {}}, 2));
  QUORATE_EXPECT(harness->WaitFor([&] { return b.recorder.Has(2); }), "a message without a directory wasn't delivered");
  QUORATE_EXPECT(!b.recorder.Has(1), "a message for another directory was delivered");
  QUORATE_EXPECT(a.recorder.disconnects(2) == 0, "the connection broke over one message");
  return absl::OkStatus();
}

// A leader addresses a follower as the voter set does, which may not know its directory.
absl::Status ResponseWithoutDirectoryArrives(TransportHarness* harness) {
  Node a(harness, Identity(1)), b(harness, Identity(2));
  if (absl::Status s = Connect(harness, &a, &b); !s.ok()) return s;
  a.transport().Send(MakeRequest(a.self, b.self.self, 1));
  QUORATE_EXPECT(harness->WaitFor([&] { return b.recorder.Has(1); }), "the request didn't arrive");
  Message response = MakeResponse(b.self, a.self, 1);
  response.to.directory = {};
  b.transport().Send(std::move(response));
  QUORATE_EXPECT(harness->WaitFor([&] { return a.recorder.Has(1); }),
                 "the response didn't arrive: compare replica keys with ReplicaKey::Matches, not with ==");
  return absl::OkStatus();
}

// F-N11.
absl::Status OwnAddressIsRefused(TransportHarness* harness) {
  Node a(harness, Identity(1));
  if (absl::Status s = a.Start(); !s.ok()) return s;
  a.transport().SetPeer(NodeId(-2), a.host->endpoint());
  QUORATE_EXPECT(harness->WaitFor([&] { return a.recorder.disconnects(-2) == 1; }), "the refusal wasn't reported");
  a.transport().Send(MakeRequest(a.self, {NodeId(-2), {}}, 1));
  QUORATE_EXPECT(a.recorder.count() == 0, "a message to ourselves was delivered");
  return absl::OkStatus();
}

absl::Status BootstrapServerIsReached(TransportHarness* harness) {
  Node a(harness, Identity(1)), b(harness, Identity(2));
  if (absl::Status s = b.Start(); !s.ok()) return s;
  if (absl::Status s = a.Start(); !s.ok()) return s;
  a.transport().SetPeer(NodeId(-2), b.host->endpoint());
  QUORATE_EXPECT(harness->WaitFor([&] { return a.recorder.connects(-2) == 1; }), "not connected");
  a.transport().Send(MakeRequest(a.self, {NodeId(-2), {}}, 1));
  QUORATE_EXPECT(harness->WaitFor([&] { return b.recorder.count() == 1; }), "the request didn't arrive");
  b.transport().Send(MakeResponse(b.self, a.self, 1));
  QUORATE_EXPECT(harness->WaitFor([&] { return a.recorder.count() == 1; }), "the answer didn't arrive");
  QUORATE_EXPECT(a.recorder.messages()[0].from == b.self.self, "the answer doesn't name the real sender");
  return absl::OkStatus();
}

absl::Status CrashIsReportedOnceAndHealed(TransportHarness* harness) {
  Node a(harness, Identity(1)), b(harness, Identity(2));
  if (absl::Status s = Connect(harness, &a, &b); !s.ok()) return s;
  for (int round = 1; round <= 3; ++round) {
    b.host->TakeDown();
    QUORATE_EXPECT(harness->WaitFor([&] { return a.recorder.disconnects(2) == round; }), "the loss wasn't reported");
    a.transport().Send(MakeRequest(a.self, b.self.self, 100));  // dropped
    b.host->BringUp();
    b.self = Identity(2, 1 + round);
    if (absl::Status s = b.Start(); !s.ok()) return s;
    QUORATE_EXPECT(harness->WaitFor([&] { return a.recorder.connects(2) == round + 1; }), "never connected again");
    QUORATE_EXPECT(a.recorder.disconnects(2) == round, "one loss was reported more than once");
    a.transport().Send(MakeRequest(a.self, b.self.self, round));
    QUORATE_EXPECT(harness->WaitFor([&] { return b.recorder.Has(round); }), "no message after the reconnection");
  }
  QUORATE_EXPECT(!b.recorder.Has(100), "a message that was sent while the peer was down arrived");
  return absl::OkStatus();
}

absl::Status PeerThatStartsLaterIsFound(TransportHarness* harness) {
  Node a(harness, Identity(1)), b(harness, Identity(2));
  b.host->TakeDown();
  if (absl::Status s = a.Start(); !s.ok()) return s;
  a.Knows(b);
  QUORATE_EXPECT(harness->WaitFor([&] { return a.recorder.disconnects(2) == 1; }), "the failure wasn't reported");
  b.host->BringUp();
  if (absl::Status s = b.Start(); !s.ok()) return s;
  QUORATE_EXPECT(harness->WaitFor([&] { return a.recorder.connects(2) == 1; }), "never connected");
  QUORATE_EXPECT(a.recorder.disconnects(2) == 1, "the failure was reported more than once");
  return absl::OkStatus();
}

// The asker restarts: what is sent to it now goes to its new self.
absl::Status AnswersTakeTheNewestConnection(TransportHarness* harness) {
  Node a(harness, Identity(1)), b(harness, Identity(2));
  if (absl::Status s = Connect(harness, &a, &b); !s.ok()) return s;
  a.transport().Send(MakeRequest(a.self, b.self.self, 1));
  QUORATE_EXPECT(harness->WaitFor([&] { return b.recorder.Has(1); }), "the first request didn't arrive");
  a.host->TakeDown();
  a.host->BringUp();
  a.self = Identity(1, 2);
  if (absl::Status s = a.Start(); !s.ok()) return s;
  a.Knows(b);
  QUORATE_EXPECT(harness->WaitFor([&] { return a.recorder.connects(2) == 2; }), "not connected again");
  a.transport().Send(MakeRequest(a.self, b.self.self, 2));
  QUORATE_EXPECT(harness->WaitFor([&] { return b.recorder.Has(2); }), "the second request didn't arrive");
  b.transport().Send(MakeResponse(b.self, a.self, 2));
  QUORATE_EXPECT(harness->WaitFor([&] { return a.recorder.Has(2); }), "the answer didn't arrive");
  return absl::OkStatus();
}

absl::Status ForgottenPeerIsLeftAlone(TransportHarness* harness) {
  Node a(harness, Identity(1)), b(harness, Identity(2)), c(harness, Identity(3));
  if (absl::Status s = Connect(harness, &a, &b); !s.ok()) return s;
  if (absl::Status s = c.Start(); !s.ok()) return s;
  a.Knows(c);
  QUORATE_EXPECT(harness->WaitFor([&] { return a.recorder.connects(3) == 1; }), "not connected to the third");
  a.transport().ForgetPeer(NodeId(2));
  a.transport().Send(MakeRequest(a.self, b.self.self, 1));
  a.transport().Send(MakeRequest(a.self, c.self.self, 2));
  QUORATE_EXPECT(harness->WaitFor([&] { return c.recorder.Has(2); }), "the third got nothing");
  QUORATE_EXPECT(!b.recorder.Has(1), "a forgotten peer got a message");
  QUORATE_EXPECT(a.recorder.disconnects(2) == 0, "forgetting a peer was reported as a loss");
  return absl::OkStatus();
}

absl::Status PeerMoves(TransportHarness* harness) {
  Node a(harness, Identity(1)), b(harness, Identity(2)), moved(harness, Identity(2, 2));
  if (absl::Status s = Connect(harness, &a, &b); !s.ok()) return s;
  if (absl::Status s = moved.Start(); !s.ok()) return s;
  a.Knows(b);  // nothing new: the connection stays
  a.Knows(moved);
  QUORATE_EXPECT(harness->WaitFor([&] { return a.recorder.connects(2) == 2; }), "not connected to the new address");
  QUORATE_EXPECT(a.recorder.disconnects(2) == 1, "the old connection's end wasn't reported once");
  a.transport().Send(MakeRequest(a.self, {NodeId(2), {}}, 1));
  QUORATE_EXPECT(harness->WaitFor([&] { return moved.recorder.Has(1); }), "the new address got nothing");
  QUORATE_EXPECT(b.recorder.count() == 0, "the old address got a message");
  return absl::OkStatus();
}

absl::Status UnknownAddresseesAreDropped(TransportHarness* harness) {
  Node a(harness, Identity(1)), b(harness, Identity(2)), silent(harness, Identity(3));
  if (absl::Status s = Connect(harness, &a, &b); !s.ok()) return s;
  if (absl::Status s = silent.Start(); !s.ok()) return s;
  silent.Knows(b);
  QUORATE_EXPECT(harness->WaitFor([&] { return silent.recorder.connects(2) == 1; }), "the third didn't connect");
  a.transport().Send(MakeRequest(a.self, {NodeId(9), {}}, 1));
  // This addressee never asks. Send may queue, so a later request would open a way for the response.
  b.transport().Send(MakeResponse(b.self, silent.self, 1));
  a.transport().Send(MakeRequest(a.self, b.self.self, 2));
  QUORATE_EXPECT(harness->WaitFor([&] { return b.recorder.Has(2); }), "the good message didn't arrive");
  b.transport().Send(MakeResponse(b.self, a.self, 2));
  QUORATE_EXPECT(harness->WaitFor([&] { return a.recorder.Has(2); }), "its answer didn't arrive");
  QUORATE_EXPECT(b.recorder.count() == 1 && a.recorder.count() == 1 && silent.recorder.count() == 0,
                 "a message without a way was delivered");
  return absl::OkStatus();
}

absl::Status MisuseIsSurvived(TransportHarness* harness) {
  Node a(harness, Identity(1)), never_started(harness, Identity(3));
  a.transport().Send(MakeRequest(a.self, {NodeId(2), {}}, 1));  // before Start
  a.transport().ForgetPeer(NodeId(4));
  if (absl::Status s = a.Start(); !s.ok()) return s;
  QUORATE_EXPECT(!a.Start().ok(), "a second Start succeeded");
  a.transport().Stop();
  a.transport().Stop();
  a.transport().SetPeer(NodeId(2), a.host->endpoint());
  a.transport().ForgetPeer(NodeId(2));
  a.transport().Send(MakeRequest(a.self, {NodeId(2), {}}, 1));
  return absl::OkStatus();
}

// F-H05: nothing is called after Stop returned, whatever was under way.
absl::Status StopUnderTraffic(TransportHarness* harness) {
  for (int round = 0; round < 5; ++round) {
    Node a(harness, Identity(1)), b(harness, Identity(2));
    if (absl::Status s = Connect(harness, &a, &b); !s.ok()) return s;
    b.Knows(a);
    QUORATE_EXPECT(harness->WaitFor([&] { return b.recorder.connects(1) == 1; }), "not connected back");
    std::atomic<bool> stop{false};
    std::thread sender([&] {
      for (uint64_t id = 1; !stop.load() && id < 100'000; ++id) {
        a.transport().Send(MakeRequest(a.self, b.self.self, id));
        b.transport().Send(MakeResponse(b.self, a.self, id));
        // No faster than it is taken: else a slow receiver's queue overflows, and its connection is cut (F-N13).
        while (!stop.load() && id > b.recorder.count() + 200) std::this_thread::yield();
      }
    });
    const bool flowing = harness->WaitFor([&] { return b.recorder.count() > 20; });
    b.transport().Stop();
    const uint64_t calls = b.recorder.calls();
    const bool noticed = harness->WaitFor([&] { return a.recorder.disconnects(2) == 1; });
    stop.store(true);
    sender.join();
    a.transport().Stop();
    QUORATE_EXPECT(flowing, "no traffic");
    QUORATE_EXPECT(noticed, "the end of the other side wasn't noticed");
    QUORATE_EXPECT(b.recorder.calls() == calls, "the handler was called after Stop returned");
  }
  return absl::OkStatus();
}

// Only `a` opens connections. Each side in turn restarts with other versions, as in an upgrade.
absl::Status PeersAreIntroduced(TransportHarness* harness) {
  Node a(harness, Identity(1)), b(harness, Identity(2));
  if (absl::Status s = Connect(harness, &a, &b); !s.ok()) return s;
  a.transport().Send(MakeRequest(a.self, b.self.self, 1));
  QUORATE_EXPECT(harness->WaitFor([&] { return b.recorder.Has(1); }), "the request didn't arrive");
  int life = 1;
  for (Node* upgraded : {&b, &a}) {
    upgraded->host->TakeDown();
    QUORATE_EXPECT(harness->WaitFor([&] { return a.recorder.disconnects(2) == 1; }), "the loss wasn't reported");
    upgraded->host->BringUp();
    upgraded->self = Identity(upgraded->self.self.id.value(), ++life);
    upgraded->self.quorate_version = static_cast<int16_t>(INT16_MAX - life);
    upgraded->self.host_version = INT32_MAX - life;
    QUORATE_EXPECT_OK(upgraded->Start());
    a.Knows(b);
    QUORATE_EXPECT(harness->WaitFor([&] { return a.recorder.connects(2) == life; }), "not connected again");
    QUORATE_EXPECT_OK(a.recorder.CheckIntroduced(b.self));
    a.transport().Send(MakeRequest(a.self, b.self.self, life));
    QUORATE_EXPECT(harness->WaitFor([&] { return b.recorder.Has(life); }), "the request didn't arrive");
    QUORATE_EXPECT_OK(b.recorder.CheckIntroduced(a.self));
  }
  return absl::OkStatus();
}

// F-P12: that is how a node keeps out a release that would halt at its records.
absl::Status RefusedPeerStaysOut(TransportHarness* harness) {
  for (const bool by_opener : {false, true}) {
    Node a(harness, Identity(1)), b(harness, Identity(2));
    (by_opener ? a : b).recorder.verdict = MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied, "too old");
    QUORATE_EXPECT_OK(b.Start());
    QUORATE_EXPECT_OK(a.Start());
    a.Knows(b);
    harness->WaitFor([&] {
      a.transport().Send(MakeRequest(a.self, b.self.self, 1));
      return a.recorder.disconnects(2) > 0 || b.recorder.count() > 0;
    });
    QUORATE_EXPECT(b.recorder.count() == 0, "a message passed although OnIntroduction had returned an error");
    QUORATE_EXPECT(a.recorder.disconnects(2) > 0, "the refusal wasn't reported");
  }
  return absl::OkStatus();
}

// Numbers that a double or a narrower integer would change, and a whole piece of a snapshot with every byte value.
absl::Status ExtremesArrive(TransportHarness* harness) {
  Node a(harness, Identity(1)), b(harness, Identity(2));
  if (absl::Status s = Connect(harness, &a, &b); !s.ok()) return s;
  constexpr uint64_t kHuge = UINT64_MAX - 2;
  const LogPosition far{Epoch(INT32_MAX), Offset(INT64_MAX - 2)};
  Message request = MakeRequest(a.self, b.self.self, kHuge);
  request.body = FetchRequest{far.epoch, kHuge, far.end, far.epoch, far.end, kNoOffset, 1, kHuge, kPriorityNever};
  a.transport().Send(request);
  QUORATE_EXPECT(harness->WaitFor([&] { return b.recorder.count() == 1; }), "the request didn't arrive");
  QUORATE_EXPECT(SameMessage(request, b.recorder.messages()[0]), "a large number changed");
  std::string data(limits::kSnapshotChunkBytesMax, '\0');
  for (size_t i = 0; i < data.size(); ++i) data[i] = static_cast<char>(i);
  Message answer = MakeResponse(b.self, a.self, kHuge);
  const uint64_t total = limits::kSnapshotBytesMax;
  answer.body = SnapshotResponse{PeerError::kNone,       far.epoch, {}, far, total / 2, total, kHuge, UINT32_MAX,
                                 Bytes::FromString(data)};
  b.transport().Send(answer);
  QUORATE_EXPECT(harness->WaitFor([&] { return a.recorder.count() == 1; }), "the piece of a snapshot didn't arrive");
  QUORATE_EXPECT(SameMessage(answer, a.recorder.messages()[0]), "the piece of a snapshot changed");
  return absl::OkStatus();
}

absl::Status BusyArrives(TransportHarness* harness) {
  Node a(harness, Identity(1)), b(harness, Identity(2));
  if (absl::Status s = Connect(harness, &a, &b); !s.ok()) return s;
  Message request = MakeRequest(a.self, b.self.self, 1);
  auto& fetch = request.body.emplace<FetchRequest>();
  fetch.session = 1;
  fetch.busy = true;
  a.transport().Send(request);
  QUORATE_EXPECT(harness->WaitFor([&] { return b.recorder.Has(1); }), "the request didn't arrive");
  QUORATE_EXPECT(SameMessage(request, b.recorder.messages()[0]), "the request changed");
  return absl::OkStatus();
}

// A node knows one address as a bootstrap server and as a voter, and forgets and sets peers after a repair.
absl::Status ConnectionsAreIndependent(TransportHarness* harness) {
  Node a(harness, Identity(1)), b(harness, Identity(2));
  if (absl::Status s = Connect(harness, &a, &b); !s.ok()) return s;
  b.Knows(a);
  a.transport().SetPeer(NodeId(-2), b.host->endpoint());
  QUORATE_EXPECT(harness->WaitFor([&] { return a.recorder.connects(-2) == 1 && b.recorder.connects(1) == 1; }),
                 "a second connection between the same nodes wasn't reported");
  a.transport().ForgetPeer(NodeId(2));
  a.Knows(b);
  QUORATE_EXPECT(harness->WaitFor([&] { return a.recorder.connects(2) == 2; }),
                 "no report after ForgetPeer and SetPeer");
  a.transport().ForgetPeer(NodeId(-2));
  a.transport().Send(MakeRequest(a.self, b.self.self, 1));
  QUORATE_EXPECT(harness->WaitFor([&] { return b.recorder.Has(1); }), "forgetting one id cut off another");
  QUORATE_EXPECT(b.recorder.disconnects(1) == 0, "the end of a connection that the peer had opened was reported");
  return absl::OkStatus();
}

// An idle node does its work on the thread that brings the message.
absl::Status HandlerMayCall(TransportHarness* harness) {
  std::atomic<bool> blocked{false};
  SecondThread second;
  Node a(harness, Identity(1)), b(harness, Identity(2));
  const auto answer = [&](uint64_t id) {
    b.Knows(a);
    b.transport().ForgetPeer(NodeId(1));
    b.transport().Send(MakeResponse(b.self, a.self, id));
  };
  b.recorder.on_message = [&](const Message&) {
    blocked = !second.Finishes([&] { answer(1); });
    if (!blocked) answer(2);
  };
  if (absl::Status s = Connect(harness, &a, &b); !s.ok()) return s;
  a.transport().Send(MakeRequest(a.self, b.self.self, 1));
  const bool answered = harness->WaitFor([&] { return blocked || (a.recorder.Has(1) && a.recorder.Has(2)); });
  b.transport().Stop();
  second.Join();
  QUORATE_EXPECT(!blocked, "the transport holds a lock while it calls the handler");
  QUORATE_EXPECT(answered, "an answer from within the handler didn't arrive");
  return absl::OkStatus();
}

}  // namespace

std::vector<TransportCheck> TransportConformanceChecks() { return TransportConformanceChecks({}); }

std::vector<TransportCheck> TransportConformanceChecks(const ConformanceOptions& options) {
  std::vector<TransportCheck> checks = {
      {"every message arrives unchanged", EveryMessageArrivesUnchanged},
      {"many messages arrive", ManyMessagesArrive},
      {"the fields of a repair arrive unchanged", RepairsArrive},
      {"big messages arrive", BigMessagesArrive},
      {"F-N09: another cluster is refused", AnotherClusterIsRefused},
      {"F-N10: another node at the address is refused", AnotherNodeAtTheAddressIsRefused},
      {"a standing arrives unchanged", StandingArrives},
      {"F-N10: another directory is refused", AnotherDirectoryIsRefused},
      {"F-N11: our own address is refused", OwnAddressIsRefused},
      {"a bootstrap server is reached", BootstrapServerIsReached},
      {"a crash is reported once and healed", CrashIsReportedOnceAndHealed},
      {"a peer that starts later is found", PeerThatStartsLaterIsFound},
      {"answers take the newest connection", AnswersTakeTheNewestConnection},
      {"a forgotten peer is left alone", ForgottenPeerIsLeftAlone},
      {"F-N15: a peer moves to another address", PeerMoves},
      {"unknown addressees are dropped", UnknownAddresseesAreDropped},
      {"peers are introduced on both sides of each new connection", PeersAreIntroduced},
      {"a peer that the handler refuses stays out", RefusedPeerStaysOut},
      {"the largest numbers and pieces of snapshots arrive", ExtremesArrive},
      {"a follower's word that it is busy arrives", BusyArrives},
      {"connections between the same nodes are independent", ConnectionsAreIndependent},
      {"the handler may call the transport", HandlerMayCall},
      {"misuse is survived", MisuseIsSurvived},
      {"F-H05: nothing is called after Stop", StopUnderTraffic},
      {"a response to a key without a directory arrives", ResponseWithoutDirectoryArrives},
      {kQuorumCaseName, RunQuorumOnTransport}};
  return WithOptions(options, std::move(checks));
}

}  // namespace quorate::testing
