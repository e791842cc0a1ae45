#include "service/proposal_link.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "base/utf8.h"
#include "quorate/limits.h"
#include "quorate/status.h"

namespace quorate::service {
namespace {

constexpr size_t kFramingBytes = 96;

size_t BytesOf(absl::Span<const absl::string_view> texts) {
  size_t bytes = 0;
  for (const absl::string_view text : texts) bytes += text.size() + 8;
  return bytes;
}

constexpr size_t kGroupNameBytesMax = 64;

}  // namespace

std::string MethodOf(absl::string_view group, absl::string_view name) {
  return absl::StrCat("/quorate.v1.Proposals", group.empty() ? "" : ".", group, "/", name);
}

std::string GroupInCluster(absl::string_view group, ClusterId cluster) {
  return absl::StrCat(group, group.empty() ? "" : ".", "cluster.", cluster.ToString());
}

absl::Status CheckGroup(absl::string_view group) {
  const auto fits = [](char c) { return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '_' || c == '-'; };
  if (group.size() <= kGroupNameBytesMax && std::all_of(group.begin(), group.end(), fits)) return absl::OkStatus();
  return MakeError(
      Reason::kInvalidArgument, Outcome::kNotApplied,
      absl::StrCat("a group is named by at most ", kGroupNameBytesMax, " letters, digits, '_' and '-', not '",
                   ReadableText(group.substr(0, kGroupNameBytesMax)), "'"));
}

std::shared_ptr<ProposalLink> ProposalLink::Open(transport::ByteStreamClient* client, const Endpoint& to,
                                                 const std::string& method, absl::Duration connect_timeout,
                                                 bool no_forwarding, LinkCounters* counters, uint64_t history) {
  auto link = std::make_shared<ProposalLink>(no_forwarding, counters, history);
  counters->connects.fetch_add(1, std::memory_order_relaxed);
  client->Open(to, method, connect_timeout, [&link](transport::ByteStream* stream) {
    link->stream_ = stream;
    return link;
  });
  return link;
}

bool ProposalLink::Propose(absl::Span<const absl::string_view> records, uint32_t timeout_ms,
                           std::optional<Epoch> expected_epoch, const std::optional<ProposalId>& proposal_id,
                           ProposedDone* done, absl::string_view proposer, bool frees_space, int32_t host_version) {
  std::unique_lock<std::mutex> lock(mutex_);
  if (down_ || retiring_) return false;
  WireProposal proposal;
  proposal.id = ++last_id_;
  proposal.timeout_ms = timeout_ms;
  proposal.expected_epoch = expected_epoch;
  proposal.proposal_id = proposal_id;
  proposal.proposer = proposer;
  proposal.frees_space = frees_space;
  proposal.host_version = host_version;
  AppendStreamProposal(proposal, records, OpenMessage(BytesOf(records) + proposer.size()));
  queue_.Appended(proposal.id);
  open_[proposal.id] = {std::move(*done), nullptr, proposal_id.has_value() && !expected_epoch.has_value()};
  Pump(&lock);
  return true;
}

bool ProposalLink::Read(absl::string_view query, uint32_t timeout_ms, AnswerDone* done) {
  std::unique_lock<std::mutex> lock(mutex_);
  if (down_ || retiring_) return false;
  const WireRead read{++last_id_, query, timeout_ms};
  AppendStreamRead(read, OpenMessage(query.size()));
  queue_.Appended(read.id);
  open_[read.id].answered = std::move(*done);
  Pump(&lock);
  return true;
}

// A message that begins with a read gets the flag too, because proposals may join it.
std::string* ProposalLink::OpenMessage(size_t bytes) {
  std::string* const out = queue_.Open(kFramingBytes + bytes);
  if (!out->empty()) return out;
  if (no_forwarding_) AppendNoForwarding(out);
  AppendStreamHistory(history_, out);
  return out;
}

void ProposalLink::Pump(std::unique_lock<std::mutex>* lock) {
  std::string message;
  while (!down_ && !delivering_ && queue_.Take(&message)) {
    ++acting_;
    transport::ByteStream* const stream = stream_;
    lock->unlock();
    counters_->messages_out.fetch_add(1, std::memory_order_relaxed);
    const bool written = stream->Write(std::move(message));
    lock->lock();
    if (--acting_ == 0) idle_.notify_all();
    if (!written) queue_.Written();  // its end is near; OnEnd answers
  }
}

void ProposalLink::OnWritten(bool) {
  std::unique_lock<std::mutex> lock(mutex_);
  queue_.Written();
  Pump(&lock);
}

void ProposalLink::OnMessage(absl::string_view message) {
  counters_->messages_in.fetch_add(1, std::memory_order_relaxed);
  const absl::Status parsed = DecodeStreamResponse(message, &response_);
  transport::ByteStream* stream = nullptr;
  bool finished = false;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    stream = stream_;
    if (parsed.ok()) TakeAnswers();
    delivering_ = true;
    finished = !parsed.ok() || (retiring_ && open_.empty());
  }
  answered_.fetch_add(taken_.size(), std::memory_order_relaxed);
  Deliver(&taken_);
  {
    std::unique_lock<std::mutex> lock(mutex_);
    delivering_ = false;
    Pump(&lock);
  }
  if (finished) stream->Cancel();
  stream->Read();
}

// An answer to a question that was never asked, or that was answered, is ignored.
void ProposalLink::TakeAnswers() {
  for (WireProposed& wire : response_.proposed) {
    const auto found = open_.find(wire.id);
    if (found == open_.end() || !found->second.proposed) continue;
    Answered& out = taken_.emplace_back();
    out.question = std::move(found->second);
    open_.erase(found);
    out.status = std::move(wire.status);
    if (!out.status.ok()) continue;
    out.proposed.base_offset = wire.base_offset;
    out.proposed.epoch = wire.epoch;
    const auto results = response_.ResultsOf(wire);
    out.proposed.results = std::vector<std::string>(results.begin(), results.end());
  }
  for (WireAnswer& wire : response_.answers) {
    const auto found = open_.find(wire.id);
    if (found == open_.end() || !found->second.answered) continue;
    Answered& out = taken_.emplace_back();
    out.question = std::move(found->second);
    open_.erase(found);
    out.status = std::move(wire.status);
    out.answer = {wire.offset, std::string(wire.answer)};
  }
}

void ProposalLink::Deliver(std::vector<Answered>* answered) {
  for (Answered& one : *answered) {
    if (one.question.proposed) {
      one.status.ok() ? std::move(one.question.proposed)(std::move(one.proposed))
                      : std::move(one.question.proposed)(std::move(one.status));
    } else {
      one.status.ok() ? std::move(one.question.answered)(std::move(one.answer))
                      : std::move(one.question.answered)(std::move(one.status));
    }
  }
  answered->clear();
}

void ProposalLink::OnReadsEnded() {
  const std::lock_guard<std::mutex> lock(mutex_);
  down_ = true;
}

void ProposalLink::OnEnd(const absl::Status& status) {
  // A server that ends a stream without a word hasn't said what became of the rest.
  const absl::Status why = !status.ok() ? status
                                        : MakeError(Reason::kUnreachable, Outcome::kUnknown,
                                                    "the other side ended the stream before it had answered");
  {
    std::unique_lock<std::mutex> lock(mutex_);
    down_ = true;
    idle_.wait(lock, [this] { return acting_ == 0; });
    stream_ = nullptr;
  }
  FailOpen(why);
}

void ProposalLink::FailOpen(const absl::Status& why) {
  const absl::Status unwritten = MakeError(Reason::kUnreachable, Outcome::kNotApplied,
                                           absl::StrCat("not sent, because the stream ended: ", why.message()));
  std::vector<std::pair<uint64_t, Question>> left;
  uint64_t last_written = 0;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    left.assign(std::make_move_iterator(open_.begin()), std::make_move_iterator(open_.end()));
    open_.clear();
    last_written = queue_.last_taken();
    queue_.Drop();
  }
  std::sort(left.begin(), left.end(), [](const auto& a, const auto& b) { return a.first < b.first; });
  std::vector<Answered> failed;
  for (auto& [id, question] : left) {
    Answered& out = failed.emplace_back();
    out.question = std::move(question);
    out.status = id <= last_written ? why : unwritten;
  }
  Deliver(&failed);
}

void ProposalLink::Retire() {
  std::unique_lock<std::mutex> lock(mutex_);
  if (std::exchange(retiring_, true) || !open_.empty() || stream_ == nullptr) return;
  stream_->Cancel();
}

void ProposalLink::Cancel(const absl::Status& why) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    down_ = true;
  }
  // The answers don't wait for the stream's end, which a write to a frozen server can hold up.
  FailOpen(why);
  const std::lock_guard<std::mutex> lock(mutex_);
  if (stream_ != nullptr) stream_->Cancel();
}

void ProposalLink::GiveUpRepeatable(const absl::Status& why) {
  std::vector<ProposedDone> given_up;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    std::vector<uint64_t> ids;
    for (const auto& [id, question] : open_) {
      if (question.is_repeatable) ids.push_back(id);
    }
    std::sort(ids.begin(), ids.end());
    for (const uint64_t id : ids) given_up.push_back(std::move(open_.extract(id).mapped().proposed));
    if (retiring_ && open_.empty() && stream_ != nullptr) stream_->Cancel();
  }
  for (ProposedDone& done : given_up) std::move(done)(why);
}

bool ProposalLink::down() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return down_;
}

bool ProposalLink::has_open() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return !open_.empty();
}

}  // namespace quorate::service
