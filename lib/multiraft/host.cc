#include "multiraft/host.h"

#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/final_error.h"
#include "base/last_copy.h"
#include "base/random_uuid.h"
#include "base/send_scope.h"
#include "base/voter_check.h"
#include "quorate/status.h"
#include "quorum/context/level_floor.h"
#include "quorum/engine.h"
#include "quorum/guarded.h"
#include "quorum/log/directory_role.h"
#include "service/member/safe_start.h"
#include "storage/directory_hold.h"
#include "storage/layout.h"
#include "storage/refusal.h"

namespace quorate::multiraft {
namespace {

constexpr uint64_t kSmallCreditBytes = 16u << 10;
constexpr size_t kGroupsPerSlice = 128;
constexpr uint64_t kBeatsPerBalancing = 4;
constexpr uint64_t kBeatsPerSlowBalancing = 32 * kBeatsPerBalancing;
constexpr size_t kContactsMax = 5;

class GroupLogSink final : public LogSink {
 public:
  GroupLogSink(std::shared_ptr<LogSink> sink, ClusterId group) : sink_(std::move(sink)), group_(group) {}
  [[nodiscard]] bool Enabled(LogLevel level) const override { return sink_->Enabled(level); }
  void Write(LogLevel level, absl::string_view component, absl::string_view line) override {
    if (Enabled(level)) sink_->Write(level, component, absl::StrCat(line, " group=", group_.ToString()));
  }

 private:
  const std::shared_ptr<LogSink> sink_;
  const ClusterId group_;
};

// The links report dead hosts and lost messages, so a group's own timeouts are only a last resort. They are long, so
// that a busy host slows its groups down without deposing their leaders.
void LengthenDefaults(QuorumTimeouts* timeouts) {
  const auto lengthen = [timeouts](absl::Duration QuorumTimeouts::*field, absl::Duration value) {
    if (timeouts->*field == QuorumTimeouts().*field) timeouts->*field = value;
  };
  lengthen(&QuorumTimeouts::election, absl::Seconds(3));
  lengthen(&QuorumTimeouts::fetch, absl::Seconds(10));
  lengthen(&QuorumTimeouts::election_backoff_max, absl::Seconds(2));
  lengthen(&QuorumTimeouts::request, absl::Seconds(3));
  lengthen(&QuorumTimeouts::retry_backoff, absl::Milliseconds(100));
  lengthen(&QuorumTimeouts::silence_min, timeouts->fetch);
  lengthen(&QuorumTimeouts::disk_stall, absl::Seconds(3));
}

absl::StatusOr<std::unique_ptr<DataDirectory>> OpenHostDirectory(const Host::Parts& parts) {
  const QuorumHostOptions& options = parts.options;
  FileStorageOptions storage = options.storage;
  const auto has = [&](absl::string_view name) {
    return storage.files->Exists(storage::JoinPath(options.storage.path, name));
  };
  const absl::StatusOr<bool> is_member = has(storage::kMetaPropertiesName);
  const absl::StatusOr<bool> has_groups = has(GroupCatalog::kFolder);
  const absl::StatusOr<bool> has_log = has(storage::JoinPath(kLogFolder, storage::kMetaPropertiesName));
  for (const absl::StatusOr<bool>& looked : {is_member, has_groups, has_log}) {
    if (!looked.ok()) return looked.status();
  }
  if (*is_member) {
    return storage::Refuse(
        absl::StrCat(storage.path, " belongs to a single quorum: give the host a directory of its own"));
  }
  if (has(quorum::kRestoreFolder).value_or(false)) {
    return storage::Refuse(
        absl::StrCat(storage.path,
                     " was restored as a member's directory, which a host would ignore. Empty it, start and stop the "
                     "host once, and repeat quorate backup restore with --group"));
  }
  if (*has_groups && !*has_log) {
    const absl::Status lost = storage::CheckNeverUsed(storage.files, storage::JoinPath(storage.path, kLogFolder));
    if (ReasonOf(lost) == Reason::kCorruption) return lost;
    return MakeError(
        Reason::kCorruption, Outcome::kNotApplied,
        absl::StrCat(
            storage.path, " has lost its folder log, or that folder's meta.properties: put it back. ",
            UnlessLastCopy("move the whole directory away instead, so that the host gets its groups from the others")));
  }
  storage.path = storage::JoinPath(storage.path, kLogFolder);
  const absl::Status formatted = service::FormatOrCheckDirectory(
      storage.files, storage.path, {parts.cluster, options.id, NewDirectoryId(*parts.random)}, options.cluster_name);
  if (!formatted.ok()) return formatted;
  return DataDirectory::Open(std::move(storage));
}

std::unique_ptr<storage::FileLogStore> FileLogOf(DataDirectory& directory) {
  return std::unique_ptr<storage::FileLogStore>(
      static_cast<storage::FileLogStore*>(directory.MakeLogStore().release()));
}

absl::Status HostStopped() {
  return FinalHere(MakeError(Reason::kShuttingDown, Outcome::kUnknown, "the host was shut down"));
}

}  // namespace

// ---- Starting and stopping ----

absl::StatusOr<std::shared_ptr<Host>> Host::Open(Parts parts) {
  FileStorageOptions& storage = parts.options.storage;
  absl::StatusOr<std::string> path = storage.files->AbsolutePath(storage.path);
  if (!path.ok()) return path.status();
  storage.path = *std::move(path);
  absl::StatusOr<std::unique_ptr<DataDirectory>> directory = OpenHostDirectory(parts);
  if (!directory.ok()) return directory.status();
  auto host = std::make_shared<Host>(std::move(parts), *std::move(directory));
  absl::Status status = host->log_.Open();
  if (status.ok()) status = host->catalog_.Open();
  if (status.ok()) host->refill_.Start();
  if (status.ok()) host->budget_.Start();
  if (status.ok()) status = host->links_.Start();
  if (!status.ok()) return status;
  host->beat_.Post([raw = host.get()] { raw->Beat(0); });
  return host;
}

Host::Host(Parts parts, std::unique_ptr<DataDirectory> directory)
    : parts_(std::move(parts)),
      directory_(std::move(directory)),
      incarnation_(RandomUuid(parts_.random)),
      log_({FileLogOf(*directory_), parts_.cluster.value().low(), clock_, &sender_, options_.log_sink,
            [this](const absl::Status& cause) { OnDiskFailed(cause); },
            [this](uint64_t padding) { return budget_.HasRoomForDigest(padding); }}),
      catalog_({&log_, options_.id, options_.storage, parts_.random, &disk_, &watcher_}),
      links_({std::move(parts_.transport),
              {parts_.cluster, {options_.id, directory_->identity().directory_id}, incarnation_, kQuorumLevelMax},
              parts_.members,
              options_.memory_bytes / 2,
              options_.host_timeout,
              clock_,
              &sender_,
              options_.log_sink.get(),
              this,
              &crew_}) {
  quorum::WarnOfLowHold(options_.level_max, options_.log_sink.get());
  ports_.links = &links_;
  ports_.memory = &memory_;
  ports_.budget = &budget_;
  ports_.turns = &turns_;
  ports_.room = &room_;
  ports_.pace = &pace_;
  ports_.roll = &roll_.roll();
  ports_.relief = &sender_;
  ports_.owner = parts_.owner.kind;
  ports_.on_removed = [this](ClusterId group, DirectoryId replica, bool is_displaced) {
    if (is_displaced) catalog_.NoteDisplaced(replica);
    catalog_.Announce({GroupEvent::Kind::kRemoved, group}, replica);
  };
}

void Host::OnDiskFailed(const absl::Status& cause) {
  ports_.Close(cause);
  ForEachGroup([cause](GroupPort& port) {
    port.WithEngine([&](quorum::Engine& engine) { engine.RunOnStrand([&engine, cause] { engine.Halt(cause); }); });
  });
  work_.Post([this] { links_.Stop(); });
  if (parts_.on_disk_failed) parts_.on_disk_failed(cause);
}

void Host::RevokeViews(const absl::Status& cause) {
  ForEachGroup(
      [cause](GroupPort& port) { port.WithEngine([&](quorum::Engine& engine) { engine.RevokeViews(cause); }); });
}

void Host::StopGroups(Done flushed) {
  std::call_once(groups_stopped_, [this] {
    survey_.NoteStopping();
    catalog_.StopWatching();
    ports_.Close(HostStopped());
    beat_.Stop();
    work_.Stop();
    // The links end first, so that the other hosts see one break instead of a goodbye from each group.
    links_.Stop();
    room_.Stop();
    turns_.Stop();
    budget_.StopTurns();
    const SendScope one_write;
    for (const std::shared_ptr<GroupPort>& port : ports_.All()) {
      port->WithEngine(
          [](quorum::Engine& engine) { engine.ShutdownAsync(absl::ZeroDuration(), [](const absl::Status&) {}); });
    }
    if (SharedLog::Change change(log_); change.status().ok()) change.WriteDigest();
  });
  catalog_.Sync(std::move(flushed));
}

void Host::Stop() {
  std::call_once(stopped_, [this] {
    StopGroups([](const absl::Status&) {});
    budget_.Stop();
    disk_.Stop();
    sender_.Stop();
    log_.Close();
    moves_.FailAll(HostStopped());
    watcher_.Stop();
    completions_.Stop();
    checkup_.Stop();
    budget_.StopProbing();
  });
}

// ---- The application's calls ----

void Host::CreateGroups(absl::Span<const ClusterId> groups, std::vector<Voter> voters, uint32_t generation, Done done) {
  std::vector<std::string> problems = FindVoterFaults(voters);
  for (Voter& voter : voters) {
    const int32_t id = voter.key.id.value();
    const std::optional<Endpoint> known = links_.AddressOf(voter.key.id);
    if (voter.endpoints.empty() && known.has_value()) voter.endpoints = {*known};
    if (voter.endpoints.empty()) problems.push_back(absl::StrCat("has host ", id, ", whose address is unknown"));
    if (!voter.key.directory.is_zero()) problems.push_back(absl::StrCat("names a directory for host ", id));
  }
  if (!voters.empty() && std::ranges::count(voters, ReplicaKey{options_.id}, &Voter::key) == 0) {
    problems.push_back(absl::StrCat("lacks this host, ", options_.id.value(), "; an observer passes no voters"));
  }
  if (!problems.empty()) {
    return std::move(done)(storage::Refuse(absl::StrCat("voters ", absl::StrJoin(problems, ", and "))));
  }
  std::ranges::sort(voters, {}, &Voter::key);
  const Definition::Origin origin = voters.empty() ? Definition::Origin::kObserver : Definition::Origin::kFounder;
  catalog_.Create(groups, {origin, generation, DirectoryId(), std::move(voters)}, std::move(done));
}

absl::Status Host::CompleteOptions(const Definition& definition, QuorumOptions* options) const {
  if (options->self != ReplicaKey() || !options->initial_voters.empty() || !options->bootstrap_servers.empty() ||
      !options->advertised_endpoints.empty() || options->auto_join) {
    return storage::Refuse(
        "self, initial_voters, bootstrap_servers, advertised_endpoints and auto_join must be unset, "
        "because the host sets them");
  }
  options->self = {options_.id, definition.directory};
  options->advertised_endpoints = {links_.own_address()};
  options->auto_join = definition.origin == Definition::Origin::kRestored && options->may_vote;
  // M-200: founders that are named by their disks can't be confused with later replicas, so a majority will do.
  options->founding = definition.directory == disk() ? Founding::kMajority : Founding::kAll;
  options->level_max = std::min(options->level_max, std::max<int>(options_.level_max, kQuorumLevelMin));
  LengthenDefaults(&options->timeouts);
  // Another program may have taken the disk since it was measured, so a push must fit well into a small reserve.
  if (const uint64_t reserve = options_.disk_reserve_bytes.value_or(0); reserve > 0) {
    options->fetch_credit_bytes = static_cast<uint32_t>(
        std::min<uint64_t>(options->fetch_credit_bytes, std::max(reserve / 8, kSmallCreditBytes)));
  }
  if (definition.origin == Definition::Origin::kFounder) {
    options->initial_voters = definition.voters;
    // A restore defines its sole founder while the host is stopped, and doesn't know its address.
    for (Voter& voter : options->initial_voters) {
      if (voter.endpoints.empty()) voter.endpoints = {links_.own_address()};
    }
    return absl::OkStatus();
  }
  // A replica that was invited knows one member of its group. Any other must ask every host.
  std::vector<Endpoint>& contacts = options->bootstrap_servers;
  for (const Voter& inviter : definition.voters) contacts.push_back(inviter.endpoints.front());
  for (const PeerHostStatus& peer : links_.Describe()) {
    const bool has_room = definition.voters.empty() || contacts.size() < kContactsMax;
    if (has_room && !peer.endpoint.host.empty() && std::ranges::count(contacts, peer.endpoint) == 0) {
      contacts.push_back(peer.endpoint);
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<QuorumNode>> Host::OpenGroup(QuorumOptions options, GroupDependencies& dependencies,
                                                            quorum::Assurances assurances,
                                                            const std::function<void(QuorumNode&)>& prepare) {
  const ClusterId group = options.cluster_id;
  absl::StatusOr<GroupCatalog::Stores> stores = catalog_.TakeStores(group);
  if (!stores.ok()) return stores.status();
  if (absl::Status completed = CompleteOptions(stores->definition, &options); !completed.ok()) return completed;
  if (absl::Status placed = catalog_.PlaceRestore(group, *stores); !placed.ok()) return placed;
  if (dependencies.disk_state_machine != nullptr && dependencies.checkpoint_directory.empty()) {
    dependencies.checkpoint_directory = storage::JoinPath(stores->folder, GroupCatalog::kCheckpointFolder);
  }
  const auto port = std::make_shared<GroupPort>(&ports_, group, stores->definition.generation, assurances);
  QuorumDependencies parts{.log = std::move(stores->log),
                           .election_state = std::move(stores->votes),
                           .snapshots = std::move(stores->snapshots),
                           .transport = port->MakeTransport(shared_from_this()),
                           .state_machine = dependencies.state_machine,
                           .clock = clock_,
                           .random = parts_.random,
                           .executors = options_.storage.executors,
                           .log_sink = std::make_shared<GroupLogSink>(options_.log_sink, group),
                           .on_fault = std::move(dependencies.on_fault),
                           .disk_state_machine = dependencies.disk_state_machine,
                           .checkpoint_directory = std::move(dependencies.checkpoint_directory),
                           .files = options_.storage.files};
  absl::StatusOr<std::unique_ptr<QuorumNode>> node = quorum::CreateNode(std::move(options), std::move(parts), *port);
  if (!node.ok()) return node;
  if (prepare) prepare(**node);
  if (absl::Status started = (*node)->Start(); !started.ok()) return started;
  return node;
}

void Host::MoveGroup(GroupMoves::Move move) {
  move.done = [this, done = std::move(move.done)](absl::Status result) mutable {
    Task complete = [done = std::move(done), result = std::move(result)]() mutable {
      quorum::Guarded("", [&] {
        if (done) std::move(done)(std::move(result));
        return absl::OkStatus();
      }).IgnoreError();
    };
    if (!completions_.TryPost(complete)) std::move(complete)();
  };
  const auto held = std::make_shared<GroupMoves::Move>(std::move(move));
  Task begin = [this, held] { moves_.Begin(std::move(*held)); };
  if (!work_.TryPost(begin)) std::move(held->done)(HostStopped());
}

void Host::SetDraining(bool draining) {
  ports_.draining = draining;
  work_.Post([this] { YieldIfDraining(); });
}

// If no other host can lead, a group would wait long before a voter without priority campaigns.
void Host::YieldIfDraining() {
  const bool yields = checkup_.is_sick() || (ports_.draining && has_successor());
  if (ports_.yields.exchange(yields) == yields) return;
  ForEachGroup([this](GroupPort& port) {
    port.WithEngine([this](quorum::Engine& engine) { engine.SetDrained(ports_.yields); });
  });
}

// The leaders of a withdrawn host can commit nothing, so their callers shouldn't wait for them.
void Host::OnCondition(Condition condition) {
  work_.Post([this] { YieldIfDraining(); });
  if (condition != Condition::kWithdrawn) return;
  ForEachGroup([](GroupPort& port) {
    if (port.leads() && port.has_two_peers()) port.WithEngine([](quorum::Engine& engine) { engine.StepDown(); });
  });
}

bool Host::has_successor() const {
  return std::ranges::any_of(links_.Describe(),
                             [](const PeerHostStatus& peer) { return peer.up && !peer.draining && !peer.sick; });
}

HostDescription Host::Describe() {
  HostDescription out{.groups = catalog_.Groups().size(), .draining = ports_.draining, .peers = links_.Describe()};
  for (const std::shared_ptr<GroupPort>& port : ports_.All()) {
    out.level = out.open == 0 ? port->level() : std::min(out.level, port->level());
    ++out.open;
    out.leaders += port->leads() ? 1 : 0;
    out.asleep += port->asleep() ? 1 : 0;
  }
  out.memory_bytes = static_cast<size_t>(std::max<int64_t>(memory_.used(), 0));
  out.sick = checkup_.is_sick();
  out.oldest_work = checkup_.oldest_work();
  budget_.Describe(&out);
  out.messages_sent = links_.messages_sent();
  const SharedLog::Change change(log_);
  const SharedLog::Usage usage = change.usage();
  out.log_bytes = usage.live_bytes;
  out.log_disk_bytes = usage.disk_bytes;
  out.log_syncs = usage.writes;
  if (ReasonOf(change.status()) != Reason::kShuttingDown) out.fault = change.status();
  out.id = options_.id;
  out.problems = survey_.OwnProblems(out);
  return out;
}

// ---- What arrives ----

bool Host::OnEnvelope(const Envelope& envelope, absl::string_view contents) {
  std::shared_ptr<GroupPort> port = ports_.Find(envelope.sender.cluster_id);
  if (port != nullptr && port->generation() != envelope.generation) port = nullptr;
  if (envelope.kind >= EnvelopeKind::kSessionCheck && envelope.kind <= EnvelopeKind::kSessionClosed)
    return OnSessionCheck(envelope, contents, port.get());
  if (envelope.kind == EnvelopeKind::kInvitation) OnInvitation(envelope, port);
  if ((envelope.kind == EnvelopeKind::kApplied || envelope.kind == EnvelopeKind::kSeatCheck) && port != nullptr) {
    if (const std::optional<ReplicaNote> note = UnpackReplicaNote(contents))
      work_.Post([this, envelope, note = *note, port] { OnReplicaNote(envelope, note, *port); });
  }
  if (envelope.kind == EnvelopeKind::kRollCall || envelope.kind == EnvelopeKind::kRollAnswer)
    roll_.Receive(envelope, contents);
  if (envelope.kind == EnvelopeKind::kSearch && port != nullptr) port->OnSearch(envelope.sender.self);
  if (envelope.kind == EnvelopeKind::kGone && port != nullptr) port->OnGone(envelope.sender.self.id);
  if (envelope.kind == EnvelopeKind::kMovedAway && port != nullptr && budget_.is_full()) {
    catalog_.Announce({GroupEvent::Kind::kRemoved, port->group()}, envelope.sender.self.directory);
  }
  if (envelope.kind != EnvelopeKind::kMessage) return true;
  absl::StatusOr<Message> message = UnpackMessage(envelope, contents);
  if (!message.ok()) return false;
  // A peer hears that this host is full, and only sends what it had queued by then.
  const auto* push = std::get_if<FetchResponse>(&message->body);
  if (push != nullptr && !push->batches.empty() && log_.backlog() > options_.memory_bytes) return false;
  port != nullptr ? port->Receive(envelope, *std::move(message)) : AnswerForAbsent(envelope, *message);
  return true;
}

bool Host::OnSessionCheck(const Envelope& envelope, absl::string_view contents, GroupPort* port) {
  const std::optional<raft::SessionCheck> check = UnpackSessionCheck(envelope, contents);
  if (!check.has_value()) return false;
  if (envelope.kind == EnvelopeKind::kSessionCheck) {
    const bool is_open = port != nullptr && port->HasSession(*check);
    const Envelope answer{is_open ? EnvelopeKind::kSessionOpen : EnvelopeKind::kSessionClosed,
                          envelope.generation,
                          {envelope.sender.cluster_id, {options_.id}}};
    links_.Send(check->peer, PackSessionCheck(answer, *check));
  } else if (port != nullptr) {
    port->OnSessionChecked(*check, envelope.kind == EnvelopeKind::kSessionOpen);
  }
  return true;
}

// The peers pause well before the groups turn their pushes away, which would have to be sent again.
bool Host::IsFull() const {
  const uint64_t backlog_max = std::min<uint64_t>(options_.memory_bytes / 4, budget_.backlog_max() / 2);
  return log_.backlog() > backlog_max || checkup_.disk_hangs();
}

void Host::OnInvitation(const Envelope& envelope, const std::shared_ptr<GroupPort>& port) {
  const NodeId inviter = envelope.sender.self.id;
  if (port == nullptr) {
    // The empty note precedes the new replica's first fetch, so the inviter knows that this host answers.
    links_.Send(inviter,
                PackReplicaNote(
                    {EnvelopeKind::kApplied, envelope.generation, {envelope.sender.cluster_id, {options_.id}}}, {}));
    return Join(envelope, Definition::Origin::kObserver);
  }
  work_.Post([port, inviter] {
    const std::optional<QuorumDescription> own = port->Describe();
    // A move invites at each of its steps. A replica that is fetching from the inviter needs no announcement.
    if (!own.has_value() || own->leader != inviter || port->asleep()) port->Search(inviter);
    if (own.has_value() && own->fault.ok()) port->SendNote(inviter, EnvelopeKind::kApplied, *own);
  });
}

void Host::OnReplicaNote(const Envelope& envelope, const ReplicaNote& note, GroupPort& port) {
  if (envelope.kind == EnvelopeKind::kApplied) return moves_.OnApplied(envelope.sender, note.applied_end);
  const std::optional<QuorumDescription> own = port.Describe();
  if (own.has_value() && HasLostSeat(*own, envelope.sender.self.id, note)) port.TellRemoved(envelope.sender.self);
}

void Host::Join(const Envelope& envelope, Definition::Origin origin) {
  const NodeId inviter = envelope.sender.self.id;
  if (const std::optional<Endpoint> address = links_.AddressOf(inviter)) {
    catalog_.Accept(envelope.sender.cluster_id,
                    {origin, envelope.generation, DirectoryId(), {{{inviter}, {*address}}}});
  }
}

void Host::AnswerForAbsent(const Envelope& envelope, const Message& message) {
  const NodeId asker = message.from.id;
  TransportIdentity self{message.cluster_id, {options_.id}, incarnation_};
  // A leader announces itself only to voters. If this host doesn't know the group, it has lost its disk.
  // But a seat that names this very disk is a founder's, which this host has yet to take (M-200).
  if (std::holds_alternative<BeginEpochRequest>(message.body) && message.to.directory != disk())
    Join(envelope, Definition::Origin::kRestored);
  const bool surveys = std::holds_alternative<FoundingQuestion>(message.body);
  const std::optional<Definition> known = surveys ? catalog_.Find(message.cluster_id) : std::nullopt;
  if (known.has_value() &&
      (known->generation > envelope.generation ||
       (known->generation == envelope.generation && known->origin == Definition::Origin::kDeleted))) {
    self.self.directory = known->directory;
    absl::StatusOr<Parcel> answer =
        PackMessage({message.cluster_id, self.self, incarnation_, message.from, message.request_incarnation,
                     message.request_id, ProbeResponse(), Standing{.blank = true, .heard_of_history = true}},
                    self, envelope.generation);
    if (answer.ok()) links_.Send(asker, *std::move(answer));
  }
  links_.Send(asker, {{EnvelopeKind::kGone, envelope.generation, self}});
}

void Host::OnSessionChanged() {
  if (is_round_due_.exchange(true)) return;
  work_.Post([this] {
    is_round_due_ = false;
    YieldIfDraining();
    ForEachGroup([](GroupPort& port) { port.OnSessionChanged(); });
    roll_.ReadClocks();
    roll_.Upkeep();
  });
}

// ---- Upkeep ----

void Host::ForEachGroup(absl::AnyInvocable<void(GroupPort&)> visit) {
  work_.Post([this, visit = std::move(visit)]() mutable {
    const std::vector<std::shared_ptr<GroupPort>> all = ports_.All();
    for (size_t begin = 0; begin < all.size(); begin += kGroupsPerSlice) {
      const SendScope slice;
      for (size_t i = begin; i < std::min(begin + kGroupsPerSlice, all.size()); ++i) visit(*all[i]);
    }
  });
}

// The heartbeats have a thread of their own, so that no amount of other work delays them.
void Host::Beat(uint64_t number) {
  room_.Beat();
  const Vitals vitals = checkup_.Beat(upkeep_waits_);
  // An unfit host gives its leaders away as a draining one does. It keeps its priority, because all hosts may be unfit.
  links_.Beat(static_cast<uint32_t>(ports_.leaders), ports_.draining || IsUnfitToLead(), vitals);
  roll_.ReadClocksIfDue();
  pace_.Beat(clock_->Now(), std::max(links_.lag(), upkeep_waits_.load()));
  if (std::exchange(condition_, vitals.condition) != vitals.condition) OnCondition(vitals.condition);
  beat_.PostAt(clock_->Now() + links_.beat_period(), [this, number] { Beat(number + 1); });
  was_overloaded_ |= vitals.is_overloaded;
  if ((number % kBeatsPerBalancing != 0 && upkeep_waits_ == 0) || upkeep_waits_++ > 0) return;
  // Transfers add to a lag, and the counts mislead while thousands of groups elect.
  // Under overload, they would also return the groups that a slower host has just handed over.
  const bool balances = !std::exchange(was_overloaded_, false) && options_.balance_leaders &&
                        (!pace_.is_slow() || number % kBeatsPerSlowBalancing == 0);
  work_.Post([this, balances] {
    upkeep_waits_ = 0;
    YieldIfDraining();
    if (ports_.yields || IsUnfitToLead()) balancer_.HandOverAll();
    balancer_.Bypass(checkup_.CongestedPeers());
    if (balances) balancer_.Round(checkup_.oldest_work());
    OfferLevel();
    roll_.Upkeep();
    search_.Round(clock_->Now(), budget_.is_full());
  });
}

// A leader's records and timers may have waited for that clock.
void Host::OnNewClock() {
  ForEachGroup([](GroupPort& port) { port.WithEngine([](quorum::Engine& engine) { engine.RunOnStrand([] {}); }); });
}

// A sleeping leader looks at its level only after an event.
void Host::OfferLevel() {
  const int16_t level = links_.LevelOfAll();
  if (std::exchange(offered_level_, level) >= level) return;
  ForEachGroup([level](GroupPort& port) {
    if (port.leads() && port.level() < level)
      port.WithEngine([](quorum::Engine& engine) { engine.RunOnStrand([] {}); });
  });
}

}  // namespace quorate::multiraft
