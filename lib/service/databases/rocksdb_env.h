// File: service/databases/rocksdb_env.h
//
// RocksDB refuses all writes once it has failed to open a log or a table, and the member then halts. So its files wait
// for a descriptor, as quorate's own do (base/descriptor_wait.h).
#ifndef QUORATE_SERVICE_DATABASES_ROCKSDB_ENV_H_
#define QUORATE_SERVICE_DATABASES_ROCKSDB_ENV_H_

#include <rocksdb/env.h>

namespace quorate::rocks {

// Like rocksdb::Env::Default() in all else, and shares its threads. It lives as long as the process.
rocksdb::Env* PatientEnv();

}  // namespace quorate::rocks

#endif  // QUORATE_SERVICE_DATABASES_ROCKSDB_ENV_H_
