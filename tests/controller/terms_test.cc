// Ending terms, as the metadata list them and the controller settles them.
#include "controller/terms.h"

#include "config/topic_settings.h"
#include "controller/cluster.h"
#include "metadata/hosting.h"
#include "metadata/image_snapshot.h"
#include "metadata/image_state.h"

namespace quorate::controller {
namespace {

ControllerConfig ConfigForTerms(int16_t level) {
  ControllerConfig config = TestConfig();
  config.quorate_version_max = level;
  return config;
}

// Brokers 1 and 2 own partitions 0 and 1 of "jobs".
class TermsCluster : public Cluster {
 public:
  explicit TermsCluster(int16_t level = kQuorateVersionMax) : Cluster(ConfigForTerms(level)) {
    for (const int id : {1, 2}) {
      BrokerRegistrationRequest request = Registration(id, 1);
      request.features.push_back(metadata::FeatureOf(metadata::Hosting::kBoth));
      REQUIRE(Take(controller().RegisterBroker(request, ctx())).ok());
      Send(Beat(id));
    }
    CreateJobs("9000");
  }

  void CreateJobs(const std::string& lease) {
    CreateTopicsRequest::Topic asked{"jobs", -1, -1, {{0, Nodes({1, 2})}, {1, Nodes({2, 1})}}};
    asked.configs = {{std::string(kDataPlaneKey), "ownership"}, {std::string(kLeaseKey), lease}};
    const CreateTopicsResponse::Topic created = Create(asked);
    REQUIRE(created.status.ok());
    jobs = created.id;
  }
  void MoveFirstTo(int id) { Commit({metadata::PartitionChangeRecord{{jobs, 0}, {}, NodeId(id), {}, {}}}); }
  void Grow() {
    REQUIRE(Take(controller().CreatePartitions({{{"jobs", 3, std::nullopt}}, false}, ctx()))->topics.at(0).status.ok());
  }
  // Returns whether it had an effect. Each request names the term twice.
  bool Settle(int sender, int8_t action, const metadata::TermId& id, int64_t renewals = 0) {
    wire::SettleTermsRequest request;
    request.broker_id = sender;
    request.broker_epoch = Beat(sender).epoch.value();
    request.terms.assign(2, {action, id.partition.topic.value(), id.partition.partition, id.epoch, renewals});
    Draft draft(image(), end());
    const absl::StatusOr<wire::SettleTermsResponse> response = SettleTerms(request, TestConfig(), draft);
    REQUIRE(response.ok());
    Commit(std::move(draft).Take());
    return !response->applied.empty();
  }
  [[nodiscard]] const metadata::TermsSection& terms() const { return image()->state().terms(); }
  // The answer comes from a snapshot of the image.
  [[nodiscard]] bool IsBlocked(int32_t partition) const {
    metadata::ImageBuilder builder(MetadataImage::Empty());
    metadata::ForEachRecord(*image(), [&](const metadata::Record& record) { return builder.Replay(record).ok(); });
    const MetadataImagePtr loaded = std::move(builder).Build({}).image;
    CHECK(loaded->digest() == image()->digest());
    return loaded->state().terms().Blocks("jobs", {jobs, partition});
  }

  TopicId jobs;
};

TEST_CASE("Terms have the lease that the topic's settings show") {
  CHECK(metadata::LeaseMsIn({{std::string(kDataPlaneKey), "ownership"}}) == config::TopicSettings().lease_ms);
  CHECK(metadata::LeaseMsIn({}) == 0);
}

TEST_CASE("Only its holder releases a term, and that covers no earlier one") {
  TermsCluster c;
  c.MoveFirstTo(2);
  c.MoveFirstTo(1);
  CHECK_FALSE(c.IsBlocked(1));
  CHECK(c.Settle(2, wire::kReleaseTerm, {{c.jobs, 0}, 1}));
  CHECK_FALSE(c.Settle(2, wire::kReleaseTerm, {{c.jobs, 0}, 0}));
  CHECK_FALSE(c.Settle(1, 77, {{c.jobs, 0}, 0}));
  CHECK(c.IsBlocked(0));
  CHECK(c.Settle(1, wire::kReleaseTerm, {{c.jobs, 0}, 0}));
  CHECK_FALSE(c.IsBlocked(0));
}

TEST_CASE("The log decides between a term's renewal and its expiry") {
  TermsCluster c;
  c.MoveFirstTo(2);
  const metadata::TermId term{{c.jobs, 0}, 0};
  CHECK_FALSE(c.Settle(2, wire::kRenewTerm, term));
  CHECK(c.Settle(1, wire::kRenewTerm, term));
  c.Elect();
  CHECK_FALSE(c.Settle(2, wire::kExpireTerm, term, 0));
  CHECK(c.Settle(2, wire::kExpireTerm, term, 1));
  CHECK_FALSE(c.Settle(1, wire::kRenewTerm, term));
}

TEST_CASE("A fenced registration doesn't release what an earlier process may hold") {
  TermsCluster c;
  c.Commit({metadata::BrokerRegistrationChangeRecord{NodeId(1), c.Beat(1).epoch, true, std::nullopt}});
  c.PartitionSweeper();
  CHECK(c.IsBlocked(0));
  CHECK_FALSE(c.Settle(1, wire::kReleaseTerm, {{c.jobs, 0}, 0}));
}

TEST_CASE("A controlled shutdown lasts until the terms are released") {
  TermsCluster c;
  BrokerHeartbeatRequest leaving = c.Beat(1);
  leaving.want_shut_down = true;
  c.Send(leaving);
  c.PartitionSweeper();
  c.Send(c.Beat(2));
  CHECK_FALSE(c.Send(leaving).should_shut_down);
  CHECK(c.Settle(1, wire::kReleaseTerm, {{c.jobs, 0}, 0}));
  CHECK(c.Send(leaving).should_shut_down);
}

TEST_CASE("After a growth or a re-creation, all partitions wait for all old terms") {
  TermsCluster c;
  const TopicId old = c.jobs;
  c.MoveFirstTo(2);
  if (GENERATE(true, false)) {
    c.Grow();
    CHECK(c.At({c.jobs, 2}).leader_epoch > 1);
  } else {
    c.Commit({metadata::RemoveTopicRecord{old}});
    c.CreateJobs("0");
  }
  CHECK(c.At({c.jobs, 1}).leader_epoch > 1);
  CHECK(c.Settle(2, wire::kReleaseTerm, {{old, 0}, 1}));
  CHECK(c.Settle(2, wire::kReleaseTerm, {{old, 1}, 0}));
  REQUIRE(c.IsBlocked(1));
  CHECK(c.terms().ending().Find(metadata::TermId{{old, 0}, 0})->lease_ms == 9000);
  CHECK(c.Settle(1, wire::kReleaseTerm, {{old, 0}, 0}));
  CHECK_FALSE(c.IsBlocked(1));
}

TEST_CASE("A series of growths waits for its terms to be settled") {
  TermsCluster c;
  const auto grow_to = [&c](int32_t count) {
    const auto grown = c.Take(c.controller().CreatePartitions({{{"jobs", count, std::nullopt}}, false}, c.ctx()));
    return grown.ok() ? grown->topics.at(0).status : grown.status();
  };
  for (const int32_t count : {4999, 5000, 5001}) REQUIRE(grow_to(count).ok());
  REQUIRE(c.terms().ending().size() == 10'001);
  const absl::Status refused = grow_to(5002);
  CHECK(ReasonOf(refused) == Reason::kChangePending);
  CHECK(OutcomeOf(refused) == Outcome::kNotApplied);
  CHECK(c.image()->FindTopic("jobs")->partition_count == 5001);
  CHECK(c.Settle(1, wire::kReleaseTerm, {{c.jobs, 0}, 0}));
  CHECK(grow_to(5002).ok());
  CHECK(c.IsBlocked(5001));
}

TEST_CASE("After a recovery, terms wait, and a new topic begins above the lost history") {
  TermsCluster c;
  REQUIRE(c.Recover().ok());
  CHECK(c.IsBlocked(0));
  Draft draft(c.image(), c.end());
  CHECK(BeginTermsOfTopic(c.jobs, "lost", draft) > metadata::LastRecovery(*c.image()).leader_epoch);
}

TEST_CASE("A log of release 0.4 lists no term, and the rise of the level inherits them") {
  TermsCluster c(kQuorateVersionMin);
  for (const int owner : {2, 1, 2}) c.MoveFirstTo(owner);
  const bool is_deleted = GENERATE(true, false);
  if (is_deleted) c.Commit({metadata::RemoveTopicRecord{c.jobs}});
  c.Backdate(9);
  CHECK(c.terms().digest() == MetadataDigest());
  c.Elect();
  if (is_deleted) c.CreateJobs("100");
  CHECK(c.At({c.jobs, 0}).leader_epoch == (is_deleted ? 4 : 3));
  CHECK(c.IsBlocked(0));
  CHECK((is_deleted ? c.Settle(2, wire::kExpireTerm, {{c.jobs, -1}, 0})
                    : c.Settle(2, wire::kReleaseTerm, {{c.jobs, 0}, 2})));
  CHECK_FALSE(c.IsBlocked(0));
}

}  // namespace
}  // namespace quorate::controller
