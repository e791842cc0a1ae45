// File: net/asio.h
//
// Asio, under names of our own. No other file may include Asio's headers.
//
// The linker keeps one copy of each inline function, so under Asio's names it would mix our Asio with the
// application's, which may be another release or have other options. Hidden visibility doesn't prevent that in an
// archive. tests/install/symbols.py finds a name that is missing here.
#ifndef QUORATE_NET_ASIO_H_
#define QUORATE_NET_ASIO_H_

// A parent project's definitions reach our sources. These would need its code at link time, or change our I/O.
#undef ASIO_CUSTOM_HANDLER_TRACKING
#undef ASIO_DISABLE_EPOLL
#undef ASIO_DISABLE_EVENTFD
#undef ASIO_DISABLE_FENCED_BLOCK
#undef ASIO_DISABLE_POSIX_STREAM_DESCRIPTOR
#undef ASIO_DISABLE_THREADS
#undef ASIO_DYN_LINK
#undef ASIO_ENABLE_HANDLER_TRACKING
#undef ASIO_HAS_IO_URING
#undef ASIO_HAS_IO_URING_AS_DEFAULT
#undef ASIO_NO_EXCEPTIONS
#undef ASIO_NO_TS_EXECUTORS
#undef ASIO_SEPARATE_COMPILATION
#undef ASIO_USE_TS_EXECUTOR_AS_DEFAULT

#ifndef ASIO_STANDALONE
#define ASIO_STANDALONE
#endif
#ifndef ASIO_NO_DEPRECATED
#define ASIO_NO_DEPRECATED
#endif

// Asio's top-level namespaces, and its functions with C linkage.
#define asio quorate_asio
#define asio_execution_bulk_execute_fn quorate_asio_execution_bulk_execute_fn
#define asio_execution_connect_fn quorate_asio_execution_connect_fn
#define asio_execution_execute_fn quorate_asio_execution_execute_fn
#define asio_execution_schedule_fn quorate_asio_execution_schedule_fn
#define asio_execution_set_done_fn quorate_asio_execution_set_done_fn
#define asio_execution_set_error_fn quorate_asio_execution_set_error_fn
#define asio_execution_set_value_fn quorate_asio_execution_set_value_fn
#define asio_execution_start_fn quorate_asio_execution_start_fn
#define asio_execution_submit_fn quorate_asio_execution_submit_fn
#define asio_handler_alloc_helpers quorate_asio_handler_alloc_helpers
#define asio_handler_cont_helpers quorate_asio_handler_cont_helpers
#define asio_handler_invoke_helpers quorate_asio_handler_invoke_helpers
#define asio_prefer_fn quorate_asio_prefer_fn
#define asio_query_fn quorate_asio_query_fn
#define asio_require_concept_fn quorate_asio_require_concept_fn
#define asio_require_fn quorate_asio_require_fn
#define asio_detail_posix_thread_function quorate_asio_detail_posix_thread_function
#define asio_signal_handler quorate_asio_signal_handler

#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/posix/stream_descriptor.hpp>
#include <asio/post.hpp>
#include <asio/steady_timer.hpp>

#endif  // QUORATE_NET_ASIO_H_
