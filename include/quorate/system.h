// File: quorate/system.h
//
// The real world: the steady clock, the kernel's entropy, POSIX files, threads.
//
// A node shares the application's process in these ways:
// * Signals. The threads that quorate starts, directly or through gRPC, block all signals except faults such as
//   SIGSEGV. A child process inherits that mask, unless posix_spawnattr_setsigmask clears it. Sending raises no
//   SIGPIPE. Only RunUntilSignalled installs handlers.
// * exit. It may be called while a node or a client runs, unless that uses static objects of the application or of a
//   library such as RocksDB. quorate starts OpenSSL without its exit handler, which would free what those threads use.
//   If the application uses OpenSSL first, it must call OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr) before
//   that.
// * fork. The child must call exec or _exit at once. quorate's descriptors are close-on-exec.
// * Stacks. quorate's threads, on which the state machine runs, have at least 8 MiB. Under `ulimit -d` or `ulimit -v`,
//   they have the process's default, and at least 2 MiB.
// * Resource limits. The library raises none. A file that outgrows `ulimit -f` halts the node. If no thread can be
//   started, the Create functions and Node::Start fail, usually with kOverloaded.
// * gRPC. It starts only if an option chooses it, or when a caller speaks it to a port. That first connection fails
//   unless 16 descriptors and 12 to 56 threads are free, depending on the cores. Stay well below `ulimit -n` and
//   `ulimit -u`: gRPC aborts if another thread takes the last descriptors during its start, and can hang whenever it
//   gets no thread. OpenTcp never starts it. A standalone GrpcListener gives its clients at most half of `ulimit -n`.
// * The working directory. It may change, because a relative data directory is resolved once, when it is opened. That
//   directory's parent needn't be readable, but the first start then syncs the whole file system, which can take long.
// * Name resolution. A slow lookup finishes on its own thread. Neither Shutdown nor the process's exit waits for it.
// * Plugins. Two plugins in one process need one shared copy of quorate, built with BUILD_SHARED_LIBS=ON. With two
//   static copies, Protocol Buffers ends the process with "File already exists in database".
#ifndef QUORATE_SYSTEM_H_
#define QUORATE_SYSTEM_H_

#include "quorate/environment.h"
#include "quorate/file_system.h"

namespace quorate {

// Each lives until the end of the process and is thread-safe.
Clock* SystemClock();
Random* SystemRandom();
FileSystem* PosixFileSystem();
// One named thread per executor. Timers are served by the same thread.
ExecutorFactory* ThreadExecutorFactory();

}  // namespace quorate

#endif  // QUORATE_SYSTEM_H_
