#include "broker/journal/crash_run.h"

#include <algorithm>
#include <optional>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "broker/batches/batch_builder.h"
#include "broker/batches/record_batch.h"
#include "broker/journal/file_names.h"
#include "quorate/status.h"

namespace quorate::journal {
namespace {

using testing::CrashMoment;
using testing::Survival;

constexpr char kDataPath[] = "/data";
constexpr int kCrashPartitions = 4;
constexpr int kActionsMax = 250;

std::string BatchOfValues(int64_t base, int32_t epoch, int records, const std::string& value) {
  wire::BatchBuilder::Options options;
  options.base_offset = base;
  options.leader_epoch = epoch;
  wire::BatchBuilder builder(options);
  // Every key is unique, so a compaction rewrites segment files without changing any batch. The model can therefore
  // ignore compactions.
  for (int i = 0; i < records; ++i) {
    const std::string key = absl::StrCat(base + i, " ", epoch);
    builder.Add({.timestamp = 1000 + base, .key = key, .value = absl::string_view(value)});
  }
  return builder.Build();
}

// Concatenates the slices. Fails if reading a file slice hits an injected disk error.
absl::StatusOr<std::string> JoinPieces(const std::vector<BufferSlice>& pieces) {
  std::string out;
  for (const BufferSlice& piece : pieces) {
    std::string part(piece.memory);
    if (piece.file != nullptr) {
      if (absl::Status status = piece.file->ReadAt(piece.position, piece.length, &part); !status.ok()) return status;
    }
    out += part;
  }
  return out;
}

}  // namespace

CrashRun::CrashRun(uint64_t seed, Options options)
    : options_(options), random_(seed), disk_(seed), files_(&disk_), executor_(&clock_), executors_(&executor_) {
  (void)disk_.CreateDirectories(kDataPath);
  (void)disk_.SyncDirectory("/");
  versions_.emplace_back();
  disk_.SetHook([this](const testing::FileCallInfo& info) {
    if (info.call == testing::FileCall::kRename && absl::EndsWith(info.path, kSpareSuffix)) ++recycled_;
    return absl::OkStatus();
  });
}

CrashRun::~CrashRun() { Stop(); }

void CrashRun::Fail(const std::string& error) {
  if (error_.empty()) error_ = absl::StrCat("after ", crashes_, " crashes: ", error);
}

std::string CrashRun::Run() {
  files_.common_sync = Below(4) != 0;
  while (error_.empty() && crashes_ < static_cast<uint64_t>(options_.crashes)) {
    LiveAndDie();
    const uint64_t fate = options_.process_dies_only ? 0 : Below(4);
    disk_.Restart(fate == 0 ? Survival::kAll : fate == 1 ? Survival::kNone : Survival::kRandom);
    if (Below(8) == 0) SpoilNewestCatalog();
  }
  if (error_.empty() && options_.corruption) LiveWithCorruption();
  return error_;
}

void CrashRun::LiveAndDie() {
  const bool dies_early = Below(3) == 0;
  const CrashMoment moment = Below(2) == 0 ? CrashMoment::kBefore : CrashMoment::kAfter;
  if (dies_early) disk_.CrashAtCall(1 + Below(25), moment);
  const absl::Status started = Start();
  if (started.ok()) {
    disk_.DisarmCrash();
    Check();
    const uint64_t calls = 1 + Below(Below(2) == 0 ? 400 : options_.direct ? 1000 : 40) * (options_.recycles ? 3 : 1);
    if (Below(6) == 0) {
      disk_.FailCall(calls);
    } else {
      disk_.CrashAtCall(calls, moment);
    }
    if (error_.empty()) Live();
  } else if (!disk_.crashed()) {
    Fail(absl::StrCat("the journal failed to start: ", started.message()));
  }
  disk_.Crash();
  Stop();
  ++crashes_;
}

void CrashRun::SpoilNewestCatalog() {
  std::vector<std::string> catalogs;
  const absl::StatusOr<std::vector<std::string>> names = files_.List(kDataPath);
  for (const std::string& name : *names) {
    if (ParseCatalogName(name).has_value()) catalogs.push_back(JoinPath(kDataPath, name));
  }
  if (catalogs.size() < 2) return;
  disk_.FlipBit(catalogs.back(), Below(8 * disk_.Contents(catalogs.back()).size()));
}

std::vector<std::string> CrashRun::AllFiles() {
  std::vector<std::string> found;
  std::vector<std::string> directories = {kDataPath};
  while (!directories.empty()) {
    const std::string directory = std::move(directories.back());
    directories.pop_back();
    const absl::StatusOr<std::vector<std::string>> names = files_.List(directory);
    for (const std::string& name : *names) {
      const std::string path = JoinPath(directory, name);
      (*files_.IsDirectory(path) ? directories : found).push_back(path);
    }
  }
  return found;
}

void CrashRun::LiveWithCorruption() {
  if (const absl::Status started = Start(); !started.ok()) return Fail(std::string(started.message()));
  Check();
  Live();
  // Recovery can mistake a flipped bit in the journal's last entry for a torn write. Wait until the journal writes one
  // more entry, so that recovery treats a flipped bit in any earlier entry as corruption.
  executor_.RunFor(absl::Seconds(3));
  const size_t proven = answered_;
  for (uint64_t i = Below(10); i > 0; --i) Act();
  disk_.Crash();
  Stop();
  disk_.Restart(Survival::kRandom);
  std::vector<std::string> files = AllFiles();
  std::erase_if(files, [&](const std::string& path) { return disk_.Contents(path).empty(); });
  if (files.empty() || !error_.empty()) return;
  const std::string& path = files[Below(files.size())];
  const uint64_t bit = Below(8 * disk_.Contents(path).size());
  disk_.FlipBit(path, bit);
  corrupt_ = true;
  answered_ = proven;
  const absl::Status started = Start();
  if (!started.ok() && ReasonOf(started) == Reason::kCorruption) return;
  if (started.ok()) Check();
  if (started.ok() && error_.empty()) {
    executor_.RunFor(absl::Seconds(30));  // the journal copies its batches, even corrupt ones, into segments
    Check();
  }
  if (!started.ok()) Fail(std::string(started.message()));
  if (!error_.empty()) absl::StrAppend(&error_, " (bit ", bit, " of ", path, ")");
}

absl::Status CrashRun::Start() {
  JournalOptions options;
  options.path = kDataPath;
  options.directory_id = DirectoryId(Uuid(7, 8));
  options.flush = options_.flush;
  options.create = versions_.size() == 1 && versions_[0].empty();
  options.segment_bytes = 32u << 10;
  options.journal_bytes = 256u << 10;
  options.tail_bytes = 16u << 10;
  options.reserve_bytes = 0;
  options.open_files = 12;
  options.settle_age = absl::Seconds(2);
  options.journal_retention = absl::Seconds(10);
  if (options_.direct) {
    constexpr uint64_t kThresholds[] = {1, 1, 1, 100, 500, 0};
    options.direct_bytes = kThresholds[Below(std::size(kThresholds))];
    options.direct_io = options_.direct_io;
    options.open_files = 24;  // enough for direct writes to three partitions
  }
  if (options_.recycles) {
    options.direct_bytes = 1;
    options.settle_age = absl::ZeroDuration();
    options.journal_retention = absl::Seconds(40);
  }
  options.files = &files_;
  options.executors = &executors_;
  options.clock = &clock_;
  absl::StatusOr<std::unique_ptr<Journal>> opened = Journal::Open(options);
  if (!opened.ok()) return opened.status();
  journal_ = *std::move(opened);
  SegmentLimits limits;
  limits.segment_bytes = options_.recycles ? 10'000 : 20'000;
  limits.index_interval_bytes = 2000;
  for (int p = 0; p < kCrashPartitions; ++p) {
    for (uint64_t topic : {1, 2}) journal_->SetSegmentLimits(PartitionKey{Uuid(0, topic), p}, limits);
  }
  return absl::OkStatus();
}

void CrashRun::Stop() {
  held_.clear();
  journal_.reset();
}

Journal::Done CrashRun::Answered(bool may_be_unflushed) {
  const bool certain = !may_be_unflushed || options_.flush == FlushMode::kJournal || options_.process_dies_only;
  return [this, certain, version = versions_.size() - 1](const absl::Status& status) {
    if (!status.ok()) return;
    ++answers_;
    if (certain) answered_ = std::max(answered_, version);
  };
}

ModelState& CrashRun::Next() {
  versions_.push_back(versions_.back());
  return versions_.back();
}

void CrashRun::Live() {
  // After a failed write or sync the journal rejects all further work.
  for (int i = 0; i < kActionsMax && journal_->CheckAppend().ok() && error_.empty(); ++i) {
    Act();
    Advance();
  }
}

void CrashRun::Advance() {
  const uint64_t how = Below(8);
  if (how < 3) {
    for (uint64_t i = Below(6); i > 0; --i) executor_.RunOne();
  } else if (how < 7) {
    executor_.RunUntilIdle();
  } else {
    executor_.RunFor(absl::Milliseconds(static_cast<int64_t>(Below(2500))));
  }
}

void CrashRun::Act() {
  if (!journal_->HasQueueSpace()) {
    executor_.RunFor(absl::Seconds(1));
    return;
  }
  // Topic ids 1 and 2 have the same topic name, and a partition's directory is named after its topic. To avoid a clash,
  // each partition number exists under only one of the two ids at a time.
  const int32_t partition = static_cast<int32_t>(Below(kCrashPartitions));
  const ModelState& now = versions_.back();
  PartitionKey key{Uuid(0, 1), partition};
  if (!now.contains(key)) key.topic = Uuid(0, 2);
  if (options_.recycles && now.contains(key) && Below(4) != 0) return Below(8) == 0 ? ExpireHalf(key) : Append();
  const uint64_t what = Below(40);
  if (!now.contains(key) || what == 0) return CreateOrRemove(key);
  if (what < 28) return Append();
  if (what < 33) return ReadSomething();
  if (what < 36) return Truncate(key);
  Change(key);
}

void CrashRun::CreateOrRemove(const PartitionKey& key) {
  if (versions_.back().contains(key)) {
    Next().erase(key);
    journal_->Remove(key, Answered());
    return;
  }
  const PartitionKey made{Uuid(0, 1 + Below(2)), key.partition};
  Next()[made] = ModelPartition();
  journal_->Create(made, "topic", Answered());
}

void CrashRun::Append() {
  std::vector<PartitionAppend> appends;
  for (int32_t p = 0; p < kCrashPartitions; ++p) {
    for (uint64_t topic : {1, 2}) {
      const PartitionKey key{Uuid(0, topic), p};
      if (!versions_.back().contains(key) || Below(2) == 0) continue;
      PartitionAppend append{key, {}, Offset(0)};
      ModelPartition& partition = Next()[key];
      for (uint64_t i = 1 + Below(2); i > 0; --i) {
        // Leave no gaps between offsets if the run will flip a bit. A batch's CRC doesn't cover its base offset, so a
        // flipped bit could move the batch into a gap unnoticed.
        const int64_t gap = !options_.corruption && Below(8) == 0 ? static_cast<int64_t>(Below(5)) : 0;
        const int records = 1 + static_cast<int>(Below(3));
        const std::string value(Below(Below(10) == 0 ? 9000 : 700), static_cast<char>('a' + Below(26)));
        ModelBatch batch;
        batch.base = partition.end + gap;
        batch.next = batch.base + records;
        batch.epoch = epoch_;
        batch.bytes = BatchOfValues(batch.base, epoch_, records, value);
        const auto owner = std::make_shared<const std::string>(batch.bytes);
        append.batches.push_back(BufferSlice{owner, *owner});
        partition.Append(batch);
      }
      append.high_watermark = Offset(static_cast<int64_t>(Below(static_cast<uint64_t>(partition.end) + 1)));
      appends.push_back(std::move(append));
    }
  }
  if (!appends.empty()) journal_->Append(std::move(appends), Answered(/*may_be_unflushed=*/true));
}

void CrashRun::Change(const PartitionKey& key) {
  const ModelPartition& now = versions_.back().at(key);
  const int64_t inside = now.start + static_cast<int64_t>(Below(static_cast<uint64_t>(now.end - now.start) + 1));
  switch (Below(6)) {
    case 5: {
      CompactionLimits limits;
      limits.last_stable = Offset(now.end);
      limits.min_dirty_ratio = 0;
      return journal_->Compact(key, limits, [](const absl::Status&) {});
    }
    case 0:
      Next()[key].StartEpoch(++epoch_, now.end);
      return journal_->StartEpoch(key, Epoch(epoch_), Answered());
    case 1:
      Next()[key].AdvanceLogStart(inside);
      return journal_->AdvanceLogStart(key, Offset(inside), Answered());
    case 2: {
      if (Below(3) != 0) return;
      const int64_t offset = static_cast<int64_t>(Below(1000));
      Next()[key].Reset(offset);
      return journal_->Reset(key, Offset(offset), Answered());
    }
    case 3: {
      const std::string snapshot(Below(3000), static_cast<char>('A' + Below(26)));
      ModelPartition& next = Next()[key];
      next.snapshots.erase(next.snapshots.lower_bound(next.end), next.snapshots.end());
      next.snapshots[next.end] = snapshot;
      next.newest_snapshot_kept = true;
      return journal_->SaveProducerSnapshot(key, Offset(next.end), snapshot, Answered(/*may_be_unflushed=*/true));
    }
    default:
      journal_->RaiseWatermark(key, Offset(inside));
  }
}

void CrashRun::ExpireHalf(const PartitionKey& key) {
  const ModelPartition& now = versions_.back().at(key);
  const int64_t start = (now.start + now.end) / 2;
  Next()[key].AdvanceLogStart(start);
  journal_->AdvanceLogStart(key, Offset(start), Answered());
}

void CrashRun::Truncate(const PartitionKey& key) {
  const ModelPartition& now = versions_.back().at(key);
  const int64_t length = now.end - now.start;
  const int64_t back = static_cast<int64_t>(Below(static_cast<uint64_t>(Below(3) == 0 ? length : length / 4) + 2));
  const int64_t offset = std::max<int64_t>(now.end - back, 0);
  const int64_t expected = Next()[key].Truncate(offset);
  Journal::Done answered = Answered();
  bool done = false;
  bool refused = false;
  journal_->Truncate(key, Offset(offset), [&](const absl::StatusOr<Offset>& end) {
    done = true;
    refused = OutcomeOf(end.status()) == Outcome::kNotApplied;
    if (end.ok() && end->value() != expected) {
      Fail(absl::StrCat("truncation to ", offset, " ends at ", end->value(), " instead of ", expected));
    }
    std::move(answered)(end.status());
  });
  executor_.RunUntilIdle();
  if (!done) Fail("a truncation never completed");
  if (refused && journal_->CheckAppend().ok()) versions_.pop_back();  // a rejected truncation changed nothing
}

void CrashRun::ReadSomething() {
  executor_.RunUntilIdle();
  if (disk_.crashed() || !journal_->CheckAppend().ok() || versions_.back().empty()) return;
  auto chosen = versions_.back().begin();
  std::advance(chosen, Below(versions_.back().size()));
  const auto& [key, model] = *chosen;
  const absl::StatusOr<std::string> bytes = ReadAll(key, model.start);
  if (!bytes.ok() && ReasonOf(bytes.status()) != Reason::kStorage) Fail(std::string(bytes.status().message()));
  if (bytes.ok() && *bytes != model.Bytes()) {
    Fail(absl::StrCat("a reader of partition ", key.partition, " finds ", bytes->size(), " bytes, not ",
                      model.Bytes().size()));
  }
  for (const Held& held : held_) {
    const absl::StatusOr<std::string> now = JoinPieces(held.pieces);
    if (now.ok() && *now != held.bytes) Fail("bytes that a reader still holds have changed");
  }
  if (held_.size() > 20) held_.erase(held_.begin(), held_.begin() + 10);
}

absl::StatusOr<std::string> CrashRun::ReadAll(const PartitionKey& key, int64_t from) {
  std::string all;
  const size_t step = 500 + Below(8000);
  while (true) {
    std::optional<std::vector<BufferSlice>> tail;
    // Batches that aren't durable yet can be read only from the journal's in-memory cache of recent batches.
    if (options_.flush == FlushMode::kNone || Below(2) == 0) tail = journal_->ReadTail(key, Offset(from), step);
    if (!tail.has_value()) {
      std::optional<absl::StatusOr<std::vector<BufferSlice>>> answer;
      journal_->Read(key, Offset(from), step, [&](auto pieces) { answer = std::move(pieces); });
      executor_.RunUntilIdle();
      if (!answer->ok()) return answer->status();
      tail = **std::move(answer);
    }
    const absl::StatusOr<std::string> part = JoinPieces(*tail);
    if (!part.ok() || part->empty()) return part.ok() ? all : part;
    all += *part;
    for (absl::string_view rest = *part; const auto batch = wire::TakeBatch(&rest);) from = batch->header.next_offset();
    held_.push_back(Held{*std::move(tail), *part});
  }
}

void CrashRun::Check() {
  std::string first;
  std::string last;
  for (size_t i = answered_; i < versions_.size() && !disk_.crashed(); ++i) {
    last = CompareWith(versions_[i]);
    if (last.empty()) {
      versions_ = {ModelState(versions_[i])};
      answered_ = 0;
      return;
    }
    if (i == answered_) first = last;
  }
  Fail(absl::StrCat("the log matches no allowed state. Against the last acknowledged state: ", first,
                    " | Against the last submitted state: ", last));
}

std::string CrashRun::CompareWith(const ModelState& model) {
  const std::vector<KnownPartition> known = journal_->Partitions();
  if (known.size() != model.size()) return absl::StrCat("there are ", known.size(), " partitions, not ", model.size());
  for (const KnownPartition& one : known) {
    const std::string name = absl::StrCat("partition ", one.key.partition, " of topic ", one.key.topic.low(), ": ");
    const auto expected = model.find(one.key);
    if (expected == model.end()) return name + "unexpected";
    std::optional<absl::StatusOr<PartitionState>> state;
    journal_->Open(one.key, [&](auto answer) { state = std::move(answer); });
    executor_.RunUntilIdle();
    if (!state->ok()) return absl::StrCat(name, state->status().message());
    if (corrupt_ && !(*state)->damage.empty()) continue;
    if (!(*state)->damage.empty()) return absl::StrCat(name, (*state)->damage);
    const absl::StatusOr<std::string> bytes = ReadAll(one.key, (*state)->start.value());
    if (corrupt_ && ReasonOf(bytes.status()) == Reason::kCorruption) continue;
    if (!bytes.ok()) return absl::StrCat(name, bytes.status().message());
    ModelPartition partition = expected->second;
    if (corrupt_) partition.newest_snapshot_kept = false;  // recovery skips a corrupt snapshot
    const std::string difference = Difference(partition, **state, *bytes);
    if (!difference.empty()) return name + difference;
  }
  return "";
}

}  // namespace quorate::journal
