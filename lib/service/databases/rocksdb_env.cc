#include "service/databases/rocksdb_env.h"

#include <rocksdb/file_system.h>

#include <cerrno>
#include <memory>
#include <string>
#include <system_error>
#include <vector>

#include "absl/strings/match.h"
#include "base/file_modes.h"
#include "base/posix_file_system.h"

namespace quorate::rocks {
namespace {

using rocksdb::FileOptions;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

// A status has the errno only as its last words.
bool LacksDescriptor(const IOStatus& status) {
  const auto ends_in = [&](int error) {
    return absl::EndsWith(status.ToString(), std::generic_category().message(error));
  };
  return status.IsIOError() && (ends_in(EMFILE) || ends_in(ENFILE));
}

// Every thread waits, because the background threads are RocksDB's.
template <typename Open>
IOStatus Patiently(Open open) {
  IOStatus status;
  RepeatForDescriptor([&] { return LacksDescriptor(status = open()); }, /*waits=*/true);
  return status;
}

// RocksDB has no setting for modes. Only the service's user and group can enter the folders meanwhile.
template <typename Create>
IOStatus CreatePatiently(const std::string& path, Create create) {
  IOStatus status = Patiently(create);
  if (status.ok()) NarrowDefaultMode(path);
  return status;
}

class PatientFiles final : public rocksdb::FileSystemWrapper {
 public:
  PatientFiles() : FileSystemWrapper(FileSystem::Default()) {}

  [[nodiscard]] const char* Name() const override { return "QuoratePatientFiles"; }

  IOStatus NewSequentialFile(const std::string& path, const FileOptions& options,
                             std::unique_ptr<rocksdb::FSSequentialFile>* file, IODebugContext* debug) override {
    return Patiently([&] { return target()->NewSequentialFile(path, options, file, debug); });
  }
  IOStatus NewRandomAccessFile(const std::string& path, const FileOptions& options,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* file, IODebugContext* debug) override {
    return Patiently([&] { return target()->NewRandomAccessFile(path, options, file, debug); });
  }
  IOStatus NewWritableFile(const std::string& path, const FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* file, IODebugContext* debug) override {
    return CreatePatiently(path, [&] { return target()->NewWritableFile(path, options, file, debug); });
  }
  IOStatus ReopenWritableFile(const std::string& path, const FileOptions& options,
                              std::unique_ptr<rocksdb::FSWritableFile>* file, IODebugContext* debug) override {
    return CreatePatiently(path, [&] { return target()->ReopenWritableFile(path, options, file, debug); });
  }
  IOStatus NewDirectory(const std::string& path, const IOOptions& options,
                        std::unique_ptr<rocksdb::FSDirectory>* directory, IODebugContext* debug) override {
    return Patiently([&] { return target()->NewDirectory(path, options, directory, debug); });
  }
  IOStatus CreateDir(const std::string& path, const IOOptions& options, IODebugContext* debug) override {
    return CreatePatiently(path, [&] { return target()->CreateDir(path, options, debug); });
  }
  IOStatus GetChildren(const std::string& path, const IOOptions& options, std::vector<std::string>* names,
                       IODebugContext* debug) override {
    return Patiently([&] { return target()->GetChildren(path, options, names, debug); });
  }
  IOStatus LockFile(const std::string& path, const IOOptions& options, rocksdb::FileLock** lock,
                    IODebugContext* debug) override {
    return CreatePatiently(path, [&] { return target()->LockFile(path, options, lock, debug); });
  }
  IOStatus NewLogger(const std::string& path, const IOOptions& options, std::shared_ptr<rocksdb::Logger>* logger,
                     IODebugContext* debug) override {
    return CreatePatiently(path, [&] { return target()->NewLogger(path, options, logger, debug); });
  }
};

}  // namespace

rocksdb::Env* PatientEnv() {
  // The pointer owns nothing, because UBSan rejects a control block from this file, which has no type information.
  static auto* const files = new PatientFiles();
  static rocksdb::Env* const env =
      rocksdb::NewCompositeEnv(std::shared_ptr<rocksdb::FileSystem>(std::shared_ptr<void>(), files)).release();
  return env;
}

}  // namespace quorate::rocks
