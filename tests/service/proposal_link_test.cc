// Tests the messages that a ProposalLink writes, on a stream in memory.
#include "service/proposal_link.h"

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/succession.h"
#include "quorate/limits.h"
#include "service/proposal_codec.h"
#include "support/catch.h"
#include "transport/byte_stream.h"

namespace quorate::service {
namespace {

// A link whose first write lasts until Flush, so that all later questions queue up.
class SlowLink final : public transport::ByteStreamClient, public transport::ByteStream {
 public:
  void Connect(bool no_forwarding) {
    link_ = ProposalLink::Open(this, Endpoint(), kStreamMethod, absl::Seconds(1), no_forwarding, &counters_);
  }
  bool Propose() {
    ProposedDone done = [this](const absl::StatusOr<Proposed>& result) {
      outcomes.push_back(OutcomeOf(result.status()));
    };
    return link_->Propose({"x"}, 5000, std::nullopt, std::nullopt, &done);
  }
  bool Query() {
    AnswerDone done = [](const absl::StatusOr<ReadAnswer>&) {};
    return link_->Read("x", 5000, &done);
  }
  // Completes the writes, and returns all messages.
  std::vector<std::string> Flush() {
    transport::ByteStreamHandler& handler = *link_;
    for (size_t completed = 0; completed != messages_.size(); ++completed) handler.OnWritten(true);
    return messages_;
  }
  ProposalLink& link() { return *link_; }

  std::vector<Outcome> outcomes;  // of the proposals

 private:
  void Open(const Endpoint&, absl::string_view, absl::Duration, const transport::ByteStreamFactory& factory) override {
    factory(this).IgnoreError();
  }
  void Read() override {}
  bool Write(std::string message) override {
    messages_.push_back(std::move(message));
    return true;
  }
  void Cancel() override {}
  void End(const absl::Status&) override {}

  LinkCounters counters_;
  std::shared_ptr<ProposalLink> link_;
  std::vector<std::string> messages_;
};

TEST_CASE("A backlog of small proposals is split into messages that a server accepts") {
  SlowLink link;
  link.Connect(/*no_forwarding=*/true);
  constexpr size_t kCount = limits::kProposalsPerMessageMax + 100;
  size_t taken = 0;
  for (size_t i = 0; i < kCount; ++i) taken += link.Propose() ? 1 : 0;
  REQUIRE(taken == kCount);
  size_t received = 0;
  for (const std::string& message : link.Flush()) {
    StreamRequest request;
    REQUIRE(DecodeStreamRequest(message, &request).ok());
    received += request.proposals.size();
  }
  CHECK(received == kCount);
}

TEST_CASE("A proposal behind a read in one message keeps its no_forwarding flag") {
  for (const bool no_forwarding : {false, true}) {
    SlowLink link;
    link.Connect(no_forwarding);
    REQUIRE(link.Propose());
    REQUIRE(link.Query());
    REQUIRE(link.Propose());
    const std::vector<std::string> messages = link.Flush();
    REQUIRE(messages.size() == 2);
    StreamRequest request;
    REQUIRE(DecodeStreamRequest(messages[1], &request).ok());
    CHECK(request.proposals.size() == 1);
    CHECK(request.no_forwarding == no_forwarding);
  }
}

TEST_CASE("A cancelled link calls only its unwritten proposals not applied, and never writes them") {
  SlowLink slow;
  slow.Connect(/*no_forwarding=*/true);
  REQUIRE(slow.Propose());
  REQUIRE(slow.Propose());
  slow.link().Cancel(LeaderWasReplaced());
  CHECK(slow.outcomes == std::vector<Outcome>{Outcome::kUnknown, Outcome::kNotApplied});
  CHECK(slow.Flush().size() == 1);
}

}  // namespace
}  // namespace quorate::service
