#include "cluster/data_plane/shard_context.h"

#include "absl/strings/str_cat.h"
#include "base/utf8.h"

namespace quorate::shards {

void ShardContext::CallApplication(const PlaneCall& call, Task task, Returned returned) {
  plane_threads.Post(call, [this, what = call.what, task = std::move(task), returned = std::move(returned)]() mutable {
    // The task is destroyed inside the guard, because it may hold the last reference to the node.
    const absl::Status thrown = guard(what, [&] { std::exchange(task, nullptr)(); });
    if (!thrown.ok()) {
      if (!fails_shards) return on_broken(thrown);
      log_sink->Write(LogLevel::kError, "shards",
                      absl::StrCat("event=data_plane_exception cause=", QuotedText(thrown.message())));
    }
    if (returned) std::move(returned)(thrown);
  });
}

void ShardContext::CallForShard(const ShardPtr& shard, absl::string_view what, Task task) {
  CallApplication({shard->id(), what}, std::move(task), [shard](const absl::Status& thrown) {
    if (!thrown.ok()) shard->Fail(thrown).IgnoreError();
  });
}

}  // namespace quorate::shards
