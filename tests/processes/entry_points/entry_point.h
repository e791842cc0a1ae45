// The same application behind each of the four entry points, by the calls that the manual recommends.
#ifndef QUORATE_TESTS_PROCESSES_ENTRY_POINTS_ENTRY_POINT_H_
#define QUORATE_TESTS_PROCESSES_ENTRY_POINTS_ENTRY_POINT_H_

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "faults.h"
#include "quorate/blocking.h"
#include "quorate/metadata.h"
#include "quorate/quorum_host.h"
#include "quorate/quorum_node.h"
#include "quorate/tls.h"

namespace quorate::entry_points {

inline constexpr char kClusterName[] = "entry-points";
inline constexpr char kTopic[] = "ledger";
inline constexpr absl::Duration kCallTimeout = absl::Seconds(5);

using Answer = absl::StatusOr<std::string>;
using AnswerDone = absl::AnyInvocable<void(Answer) &&>;

// The KEY=VALUE arguments of the process. rig.py has the keys.
struct Settings {
  [[nodiscard]] bool Has(const std::string& key) const { return values.contains(key); }
  [[nodiscard]] const std::string& Text(const std::string& key) const { return values.at(key); }
  [[nodiscard]] int Number(const std::string& key) const { return std::stoi(Text(key)); }
  [[nodiscard]] std::string Database(const std::string& folder) const { return Has("sqlite") ? folder : ""; }

  // Sets the options that the members and the host have in common.
  template <typename Options>
  void Fill(Options* options) const {
    options->cluster_name = kClusterName;
    options->members = Text("members");
    options->id = NodeId(Number("id"));
    options->storage = {.path = Text("data"), .files = FaultyFiles()};
    if (Has("segment_bytes")) {
      const auto bytes = static_cast<uint64_t>(Number("segment_bytes"));
      if constexpr (requires { options->configure_host; }) {  // a cluster's metadata log takes no small segments
        options->configure_host = [bytes](auto& host) { host.storage.segment_bytes = bytes; };
      } else {
        options->storage.segment_bytes = bytes;
      }
    }
    options->listener.bind.host = Text("bind");
    options->log_sink = FaultyLog();
    options->tls = Tls();
  }
  [[nodiscard]] std::optional<TlsOptions> Tls() const {
    if (!Has("key")) return std::nullopt;
    return TlsOptions{
        .key_store_file = Text("key"), .trust_store_file = Text("trust"), .client_auth = TlsClientAuth::kRequired};
  }
  void FillFounding(Founding* founding) const {
    if (Has("never_founds")) *founding = Founding::kNever;
  }
  // The hosts of release 1.1 lack the option.
  template <typename Options>
  void FillAdmin(Options* options) const {
    if constexpr (requires { options->admin; }) {
      if (Has("admin")) options->admin = AdminCommands();
    }
  }
  void FillGroup(QuorumOptions* options) const {
    FillFounding(&options->founding);
    if (Has("level")) options->level_max = Number("level");
    if (Has("log_bytes")) options->snapshots.log_bytes = static_cast<uint64_t>(Number("log_bytes"));
    options->validate = [](absl::string_view record) {
      if (record.substr(0, 3) == "bad") Pass("validate");
      return absl::OkStatus();
    };
  }

  std::map<std::string, std::string> values;
};

class EntryPoint {
 public:
  virtual ~EntryPoint() = default;
  virtual absl::Status Open(const Settings& settings) = 0;
  virtual absl::Status WaitUntilReady(absl::Duration timeout) = 0;
  virtual absl::Status WaitUntilInSync(absl::Duration timeout) = 0;
  virtual absl::Status Shutdown() = 0;
  virtual void Write(int partition, std::string record, AnswerDone done) = 0;
  virtual Answer Read(int partition, const std::string& question) = 0;
  virtual NodeId Leader(int partition) = 0;
  // Null where the application gets no QuorumNode.
  virtual std::shared_ptr<QuorumNode> Group(int /*partition*/) { return nullptr; }
  // Begins the groups or the topic, where the options don't declare them.
  virtual absl::Status Create() { return absl::OkStatus(); }
  // Takes the arguments of SetMembers, or of MoveGroup for the first group.
  virtual absl::Status Move(const std::vector<std::string>& /*arguments*/) {
    return absl::UnimplementedError("use quorate reassign-partitions");
  }
};

// A key for each partition.
std::vector<std::string> KeysOf(int partitions);
NodeId LeaderIn(const MetadataImage& image, int partition);

std::unique_ptr<EntryPoint> NewMember();
std::unique_ptr<EntryPoint> NewHost();
std::unique_ptr<EntryPoint> NewCluster();
std::unique_ptr<EntryPoint> NewNode();
// A bare QuorumNode with an ElectionStateStore of its own. It has no status server.
std::unique_ptr<EntryPoint> NewOwnVotes();
// A member or a cluster with the application of three_releases.py. It needs SQLite.
std::unique_ptr<EntryPoint> NewRelease();
// A ProposalClient of members, or with the setting "topic" of a cluster.
std::unique_ptr<EntryPoint> NewClient();

// Offers `rate` writes a second, however many succeed. Returns "OK,REFUSED,UNKNOWN" for each second, by the time at
// which the calls ended.
std::string OfferLoad(EntryPoint& entry, int partitions, int rate, int seconds, size_t bytes);

}  // namespace quorate::entry_points

#endif  // QUORATE_TESTS_PROCESSES_ENTRY_POINTS_ENTRY_POINT_H_
