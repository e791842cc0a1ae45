#include "multiraft/groups/host_roll.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/little_endian.h"
#include "base/problem_list.h"

namespace quorate::multiraft {
namespace {

constexpr absl::Duration kHostClocksPeriod = absl::Seconds(10);

}  // namespace

RollResult HostRoll::Call() {
  const Instant now = parts_.clock->Now();
  std::vector<ReplicaKey> asked = Ask(now, Wish::kProblems);
  return roll_->Expect(now, std::move(asked), parts_.own());
}

void HostRoll::Upkeep() {
  const Instant now = parts_.clock->Now();
  if (parts_.refill->Check().has_value() && parts_.refill->needs_answers()) Ask(now, Wish::kOwed);
}

void HostRoll::ReadClocks() { Ask(parts_.clock->Now(), Wish::kClock); }

void HostRoll::ReadClocksIfDue() {
  const Instant now = parts_.clock->Now();
  const auto is_due = [&](const PeerHostStatus& peer) {
    const std::optional<ClockReading> reading = roll_->ClockOf(peer.id);
    return peer.up && (!reading.has_value() || now - reading->at >= kHostClocksPeriod);
  };
  if (std::ranges::any_of(parts_.ports->links->Describe(), is_due)) ReadClocks();
}

void HostRoll::Send(NodeId host, EnvelopeKind kind, IncarnationId asker, absl::string_view bytes) {
  Parcel parcel{{.kind = kind}};
  parcel.envelope.sender.incarnation = asker;
  parcel.contents.head.assign(bytes.begin(), bytes.end());
  parts_.ports->links->Send(host, std::move(parcel));
}

std::vector<ReplicaKey> HostRoll::Ask(Instant now, Wish wish) {
  std::vector<PeerHostStatus> peers = parts_.ports->links->Describe();
  std::erase_if(peers, [](const PeerHostStatus& peer) { return !peer.up; });
  std::string question;
  AppendLittleEndian(static_cast<uint8_t>(wish), &question);
  AppendLittleEndian<int64_t>(now.nanos(), &question);
  AppendLittleEndian(static_cast<uint32_t>(peers.size()), &question);
  for (const PeerHostStatus& peer : peers) AppendLittleEndian<int32_t>(peer.id.value(), &question);
  std::vector<ReplicaKey> asked;
  for (const PeerHostStatus& peer : peers) {
    Send(peer.id, EnvelopeKind::kRollCall, parts_.process, question);
    asked.push_back({peer.id});
  }
  return asked;
}

void HostRoll::Receive(const Envelope& envelope, absl::string_view contents) {
  const NodeId peer = envelope.sender.self.id;
  ByteReader in(contents);
  const auto wish = static_cast<Wish>(in.Take<uint8_t>());
  if (wish > Wish::kOwed) return;
  if (envelope.kind == EnvelopeKind::kRollAnswer) {
    const RollAnswer answer = RollAnswer::Take(&in);
    const Owed owed = std::min(static_cast<Owed>(in.Take<uint8_t>()), Owed::kCopies);
    if (!in.ok() || envelope.sender.incarnation != parts_.process) return;
    if (roll_->Note(parts_.clock->Now(), {peer}, answer)) parts_.on_new_clock();
    if (wish == Wish::kOwed) parts_.refill->Note(peer, owed);
    while (in.ok() && !in.AtEnd()) {
      const NodeId host(in.Take<int32_t>());
      const std::optional<Endpoint> address = UnpackAddress(in.TakeString<uint16_t>(UINT16_MAX));
      if (address.has_value()) parts_.ports->links->Introduce(host, *address);
    }
    return;
  }
  Question question{envelope.sender.incarnation, Instant::FromNanos(in.Take<int64_t>()), {}};
  for (auto left = in.Take<uint32_t>(); left > 0 && in.ok(); --left) question.linked.emplace_back(in.Take<int32_t>());
  if (!in.ok()) return;
  {
    const MutexLock lock(mutex_);
    const auto [entry, is_new] = waiting_.try_emplace({peer, wish}, question);
    // Two threads of the asker may overtake each other.
    if (entry->second.process != question.process || entry->second.asked_at < question.asked_at)
      entry->second = std::move(question);
    if (!is_new) return;
  }
  if (wish == Wish::kClock) return Answer(peer, wish);
  parts_.work->Post([this, peer, wish] { Answer(peer, wish); });
}

void HostRoll::Answer(NodeId asker, Wish wish) {
  Question question;
  {
    const MutexLock lock(mutex_);
    question = std::move(waiting_.extract({asker, wish}).mapped());
  }
  std::vector<HealthProblem> problems = wish == Wish::kProblems ? parts_.own() : std::vector<HealthProblem>();
  Owed owed = wish == Wish::kOwed ? OwedTo(asker, *parts_.ports) : Owed::kNothing;
  // Only a group's leader misses a replica, and it may run on a host that the asker hasn't reached yet. Two new hosts
  // may not know of each other, so the asker gets the address.
  std::string unlinked;
  for (const PeerHostStatus& peer : parts_.ports->links->Describe()) {
    if (!peer.up || peer.id == asker || std::ranges::count(question.linked, peer.id) > 0) continue;
    problems.push_back(MakeProblem("voter_unreachable", absl::StrCat("host ", peer.id.value(), " is up, but host ",
                                                                     asker.value(), " has no link to it")));
    owed = std::max(owed, Owed::kUnknown);
    const auto address = PackAddress(peer.endpoint).contents.head;
    AppendLittleEndian<int32_t>(peer.id.value(), &unlinked);
    AppendLittleEndian(static_cast<uint16_t>(address.size()), &unlinked);
    unlinked.append(address.begin(), address.end());
  }
  RollAnswer answer{question.asked_at, parts_.clock->WallNow()};
  if (wish == Wish::kProblems) answer.causes = WhatBlocks(problems, Blocks::kNextStop);
  std::string bytes;
  AppendLittleEndian(static_cast<uint8_t>(wish), &bytes);
  answer.AppendTo(&bytes);
  AppendLittleEndian(static_cast<uint8_t>(owed), &bytes);
  Send(asker, EnvelopeKind::kRollAnswer, question.process, bytes + unlinked);
}

}  // namespace quorate::multiraft
