#include "base/invariant.h"

#include "quorate/status.h"

namespace quorate {
namespace {

// Shortens a source path to the part after "lib/", such as "raft/leader.cc".
absl::string_view ShortName(absl::string_view file) {
  constexpr absl::string_view kLibFolder = "lib/";
  const size_t at = file.rfind(kLibFolder);
  return at == absl::string_view::npos ? file : file.substr(at + kLibFolder.size());
}

}  // namespace

bool InvariantBroken(const char* file, int line, const char* condition, const std::string& context) {
  const std::string text = absl::StrCat("broken invariant at ", ShortName(file), ":", line, ": ", condition,
                                        context.empty() ? "" : " (", context, context.empty() ? "" : ")");
  if (const InvariantHook hook = invariant_hook.load()) hook(text.c_str());
  InvariantScope* const scope = InvariantScope::innermost_;
  if (scope != nullptr && scope->broken_.ok()) {
    scope->broken_ = MakeError(Reason::kHalted, Outcome::kUnknown, text);
  }
  return false;
}

}  // namespace quorate
