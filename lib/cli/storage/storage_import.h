// quorate storage import-partition: imports the records of a Kafka broker's partition into a local one.
#ifndef QUORATE_CLI_STORAGE_STORAGE_IMPORT_H_
#define QUORATE_CLI_STORAGE_STORAGE_IMPORT_H_

#include <cstdint>
#include <string>

#include "cli/common/context.h"

namespace quorate::cli {

struct ImportArgs {
  std::string directory;
  std::string config;
  std::string topic;
  int32_t partition = 0;
};

int RunStorageImport(const ImportArgs& args, const Context& context);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_STORAGE_STORAGE_IMPORT_H_
