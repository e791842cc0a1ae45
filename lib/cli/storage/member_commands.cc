// `quorate backup` and `quorate member` work on the files of an application that embeds a quorum.
#include <CLI/CLI.hpp>
#include <memory>
#include <ostream>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/commands.h"
#include "cli/common/checks.h"
#include "cli/storage/storage_recovery.h"
#include "quorate/backup.h"

namespace quorate::cli {
namespace {

int ShowBackup(const absl::StatusOr<BackupInfo>& backup, absl::string_view verdict, const Context& context) {
  // The general remedies are those of a broker's directories.
  if (!backup.ok()) return Fail(context, backup.status().message());
  *context.out << "Cluster id: " << backup->cluster_id.ToString() << "\nHistory:    " << backup->history.ToString()
               << "\nPosition:   offset " << backup->position.end.value() << " in epoch "
               << backup->position.epoch.value()
               << "\nCreated:    " << absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", backup->created, absl::UTCTimeZone())
               << "\nState:      " << (backup->is_database ? "a database, " : "a snapshot, ") << backup->bytes
               << " bytes\nConfirmed:  "
               << (backup->is_confirmed ? "yes, a majority of the voters had this state"
                                        : "no, a majority of the voters did not show this state")
               << '\n'
               << verdict << '\n';
  return kExitOk;
}

}  // namespace

void AddBackupCommand(CLI::App* app, Context* context) {
  CLI::App* backup = app->add_subcommand("backup", "Verify and restore the backups of an embedded quorum");
  backup->require_subcommand(1);
  auto path = std::make_shared<std::string>();
  CLI::App* verify = backup->add_subcommand("verify", "Read a whole backup, and show what it holds");
  verify->add_option("backup", *path, "The backup")->type_name("DIR")->required();
  verify->callback([path, context] {
    context->exit_code = ShowBackup(VerifyBackup(*path, context->files), "The backup is intact.", *context);
  });

  auto options = std::make_shared<RestoreOptions>();
  CLI::App* restore = backup->add_subcommand("restore", "Prepare a member's empty directory from a backup");
  restore->add_option("backup", *path, "The backup")->type_name("DIR")->required();
  restore->add_option("--to", options->path, "The member's storage.path")->type_name("DIR")->required();
  restore->add_option("--cluster-name", options->cluster_name, "The members' cluster_name")
      ->type_name("NAME")
      ->required();
  restore->callback([path, options, context] {
    options->files = context->files;
    context->exit_code = ShowBackup(
        Restore(*path, *options),
        "The directory is prepared. Start all members, with empty databases and their usual options.", *context);
  });
}

void AddMemberCommand(CLI::App* app, Context* context) {
  CLI::App* member = app->add_subcommand("member", "Inspect and recover the directories of an embedded quorum");
  member->require_subcommand(1);
  auto paths = std::make_shared<std::vector<std::string>>();
  auto args = std::make_shared<RecoveryArgs>();
  CLI::App* inspect = member->add_subcommand("inspect", "Show and compare the logs of stopped members");
  CLI::App* recover =
      member->add_subcommand("recover", "After losing most voters: form a new quorum from the survivors");
  for (CLI::App* command : {inspect, recover}) {
    command->add_option("directories", *paths, "Each member's storage.path")->type_name("DIR")->required();
  }
  CLI::Option* execute = recover->add_flag("--execute", args->execute, "Form the new quorum, and accept the loss");
  recover->add_option("--rejoin", args->rejoin_epoch, "Let these survivors join the quorum that --execute formed")
      ->type_name("EPOCH")
      ->transform(WholeNumber(1, INT32_MAX))
      ->excludes(execute);
  inspect->callback([paths, context] { context->exit_code = RunMemberInspection(*paths, *context); });
  recover->callback([paths, args, context] { context->exit_code = RunMemberRecovery(*paths, *args, *context); });
}

}  // namespace quorate::cli
