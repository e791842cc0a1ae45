// `quorate features` is the counterpart of kafka-features.sh. It shows and changes the levels of a cluster's features.
#include <CLI/CLI.hpp>
#include <cstdint>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/commands.h"
#include "cli/common/connection.h"
#include "cli/common/json_output.h"
#include "cli/common/output.h"
#include "cli/storage/release_versions.h"
#include "quorate/metadata.h"
#include "quorate/text.h"

namespace quorate::cli {
namespace {

enum class FeatureAction : uint8_t { kUpgrade, kDowngrade, kDisable };

struct FeaturesArgs {
  ConnectionArgs connection;
  OutputFormat format = OutputFormat::kHuman;
  std::vector<std::string> features;
  std::string release;
  bool dry_run = false;
};

int PrintFeatures(const FeaturesArgs& args, const Context& context) {
  const auto admin = Connect(context, args.connection);
  if (!admin.ok()) return Fail(context, admin.status());
  const auto features = (*admin)->DescribeFeatures();
  if (!features.ok()) return Fail(context, OfRead(features.status()));
  WarnIfNodeIsStale(context, **admin);
  nlohmann::ordered_json list = nlohmann::ordered_json::array();
  for (const auto& [name, min, max, level] : *features) {
    list.push_back({{"feature", name}, {"supportedMin", min}, {"supportedMax", max}, {"level", level}});
    if (args.format == OutputFormat::kJson) continue;
    *context.out << "Feature: " << ReadableText(name) << "\tSupportedMinVersion: " << LevelName(name, min)
                 << "\tSupportedMaxVersion: " << LevelName(name, max)
                 << "\tFinalizedVersionLevel: " << LevelName(name, level) << "\tEpoch: -\n";
  }
  if (args.format == OutputFormat::kJson) WriteJson(*context.out, nlohmann::ordered_json{{"features", list}});
  return kExitOk;
}

absl::StatusOr<std::vector<FeatureChange>> ReadFeatureChanges(const FeaturesArgs& args, FeatureAction action) {
  const bool lowers = action != FeatureAction::kUpgrade;
  std::vector<FeatureChange> changes;
  if (!args.release.empty()) {
    const absl::StatusOr<int16_t> level = LevelOf(args.release);
    if (!level.ok()) return level.status();
    changes.push_back({std::string(kMetadataVersionFeature), *level, lowers});
  }
  for (const std::string& text : args.features) {
    const auto parsed = ParseFeature(action == FeatureAction::kDisable ? text + "=0" : text);
    if (!parsed.ok()) return parsed.status();
    for (const FeatureChange& earlier : changes) {
      if (earlier.name == parsed->first)
        return Bad(absl::StrCat("Feature ", earlier.name, " was specified more than once"));
    }
    changes.push_back({parsed->first, parsed->second, lowers});
  }
  if (changes.empty()) return Bad("You must specify at least one feature");
  return changes;
}

int ChangeFeatures(const FeaturesArgs& args, FeatureAction action, const Context& context) {
  const absl::StatusOr<std::vector<FeatureChange>> changes = ReadFeatureChanges(args, action);
  if (!changes.ok()) return Fail(context, changes.status());
  const auto admin = Connect(context, args.connection);
  if (!admin.ok()) return Fail(context, admin.status());
  if (absl::Status done = (*admin)->UpdateFeatures(*changes, args.dry_run); !done.ok()) return Fail(context, done);
  for (const FeatureChange& change : *changes) {
    *context.out << ReadableText(change.name) << (args.dry_run ? " can be " : " was ");
    if (action == FeatureAction::kDisable) {
      *context.out << "disabled.\n";
    } else {
      *context.out << (action == FeatureAction::kUpgrade ? "upgraded to " : "downgraded to ") << change.level << ".\n";
    }
  }
  return kExitOk;
}

}  // namespace

void AddFeaturesCommand(CLI::App* app, Context* context) {
  CLI::App* features = app->add_subcommand("features", "Show and change the levels of features (kafka-features.sh)");
  features->footer(
      "The command shows the cluster's levels, and those that the responding node supports. Epoch is always a\n"
      "dash. A quorate cluster has one metadata.version, and its quorate.version rises by itself and never falls.\n"
      "Kafka's version-mapping and feature-dependencies are under quorate storage, and --node-id and --unsafe are\n"
      "missing.");
  features->require_subcommand(0, 1);
  auto args = std::make_shared<FeaturesArgs>();
  AddConnectionOptions(features, &args->connection);
  AddOutputOption(features, &args->format);
  features->add_subcommand("describe", "Show the features' levels; this is the default")->fallthrough();
  const auto add = [&](const char* name, const char* description, FeatureAction action) {
    CLI::App* command = features->add_subcommand(name, description)->fallthrough();
    command->add_option("--feature", args->features, "A feature to change; may be repeated")
        ->type_name(action == FeatureAction::kDisable ? "FEATURE" : "FEATURE=LEVEL")
        ->allow_extra_args(false);
    if (action != FeatureAction::kDisable) {
      command->add_option("--release-version,--metadata", args->release, "The release for metadata.version")
          ->type_name("RELEASE");
    }
    command->add_flag("--dry-run", args->dry_run, "Only check the changes");
    command->callback([args, action, context] {
      context->exit_code = args->format == OutputFormat::kJson ? Fail(*context, "--output json goes with describe only")
                                                               : ChangeFeatures(*args, action, *context);
    });
  };
  add("upgrade", "Raise features' levels", FeatureAction::kUpgrade);
  add("downgrade", "Lower features' levels", FeatureAction::kDowngrade);
  add("disable", "Set features' levels to 0", FeatureAction::kDisable);
  features->callback([args, features, context] {
    if (features->get_subcommands().empty() || features->got_subcommand("describe")) {
      context->exit_code = PrintFeatures(*args, *context);
    }
  });
}

}  // namespace quorate::cli
