// Appends to the journal during a write of the catalog, for catalog_test.cc and mutants_test.cc.
#ifndef QUORATE_TESTS_BROKER_JOURNAL_CATALOG_RUN_H_
#define QUORATE_TESTS_BROKER_JOURNAL_CATALOG_RUN_H_

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "broker/journal/catalog/catalog_file.h"
#include "broker/journal/file_names.h"
#include "broker/journal/fixtures.h"
#include "broker/journal/wal/frame_codec.h"
#include "support/catch.h"

namespace quorate::journal::catalog_run {

inline constexpr int kPartitions = 4000;
inline constexpr uint64_t kFrameBytes = 4096;

struct Written {
  FrameHeader header;
  std::string body;
};

// Simulates an append of one batch to the first partition, and of one to the last. Updates `catalog` as the journal's
// writer would, and adds the two journal entries to `frames`.
inline void AppendToEnds(SharedCatalog* catalog, std::vector<Written>* frames) {
  for (const PartitionKey& key : {Key(0), Key(kPartitions - 1)}) {
    catalog->With([&](Catalog& now) {
      Written frame;
      frame.header.kind = FrameKind::kBatches;
      frame.header.key = key;
      frame.header.position = now.applied;
      frame.body = MakeBatch(now.Find(key)->end.value(), 1, 1, 10);
      frame.header.body_bytes = static_cast<uint32_t>(frame.body.size());
      now.ApplyBatches(frame.header, Summarize({frame.body}).value());
      now.applied += kFrameBytes;
      frames->push_back(std::move(frame));
    });
  }
}

// Simulates producers that append to the journal while the catalog is being saved. Returns whether recovery, from the
// saved catalog and the journal, restores the live state.
inline bool ComesBack() {
  SharedCatalog catalog;
  catalog.With([](Catalog& now) {
    now.applied = kBlockBytes;
    for (int p = 0; p < kPartitions; ++p) now.partitions[Key(p)].topic = std::string(240, 't');
  });
  std::vector<Written> frames;
  AppendToEnds(&catalog, &frames);
  testing::SimFileSystem files;
  REQUIRE(files.CreateDirectories(kPath).ok());
  files.SetHook([&](const testing::FileCallInfo& call) {
    if (call.call == testing::FileCall::kWrite) AppendToEnds(&catalog, &frames);
    return absl::OkStatus();
  });
  const WrittenCatalog written = WriteCatalog(&files, kPath, kDirectory, &catalog, [] { return uint64_t{0}; }).value();
  files.SetHook(nullptr);
  REQUIRE(frames.size() > 6);

  Catalog read;
  const std::string path = absl::StrCat(kPath, "/", CatalogName(written.replay_from));
  REQUIRE(ReadCatalog(&files, path, kDirectory, &read).ok());
  for (const Written& frame : frames) {
    if (frame.header.position >= written.replay_from) REQUIRE(read.Replay(frame.header, frame.body));
  }
  return catalog.With([&](const Catalog& now) {
    return std::all_of(now.partitions.begin(), now.partitions.end(), [&](const auto& entry) {
      const PartitionLog* found = read.Find(entry.first);
      return found != nullptr && found->end == entry.second.end && found->runs == entry.second.runs;
    });
  });
}

}  // namespace quorate::journal::catalog_run

#endif  // QUORATE_TESTS_BROKER_JOURNAL_CATALOG_RUN_H_
