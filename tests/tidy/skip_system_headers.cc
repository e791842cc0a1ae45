// A plugin for clang-tidy 14 that keeps the checks out of system headers.
//
// Without this plugin, clang-tidy runs every check on the standard library, Abseil, Protobuf and Catch2. It spends most
// of its time there, and then discards the findings. With this plugin, clang-tidy still checks all of our own code,
// including the instantiations of our templates.
#include <vector>

#include "clang-tidy/ClangTidyCheck.h"
#include "clang-tidy/ClangTidyModule.h"
#include "clang-tidy/ClangTidyModuleRegistry.h"

namespace quorate::tidy {
namespace {

using clang::ast_matchers::MatchFinder;

// clang-tidy matches the translation unit before any declaration in it. This check therefore runs first, and can hide
// the system headers from all other checks.
class SkipSystemHeaders final : public clang::tidy::ClangTidyCheck {
 public:
  using ClangTidyCheck::ClangTidyCheck;

  void registerMatchers(MatchFinder* finder) override {
    finder->addMatcher(clang::ast_matchers::translationUnitDecl(), this);
  }
  void check(const MatchFinder::MatchResult& result) override {
    const clang::SourceManager& sources = *result.SourceManager;
    std::vector<clang::Decl*> ours;
    for (clang::Decl* declaration : result.Context->getTranslationUnitDecl()->decls()) {
      const clang::SourceLocation location = sources.getExpansionLoc(declaration->getLocation());
      if (location.isValid() && !sources.isInSystemHeader(location)) ours.push_back(declaration);
    }
    result.Context->setTraversalScope(ours);
  }
};

class Module final : public clang::tidy::ClangTidyModule {
 public:
  void addCheckFactories(clang::tidy::ClangTidyCheckFactories& factories) override {
    factories.registerCheck<SkipSystemHeaders>("quorate-skip-system-headers");
  }
};

const clang::tidy::ClangTidyModuleRegistry::Add<Module> registration("quorate", "Skips system headers.");

}  // namespace
}  // namespace quorate::tidy
