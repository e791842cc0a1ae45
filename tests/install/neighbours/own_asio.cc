// The application runs a timer on its own Asio, before main begins.
#include <asio/io_context.hpp>
#include <asio/steady_timer.hpp>
#include <chrono>
#include <cstdlib>

[[maybe_unused]] static const bool kRan = [] {
  asio::io_context context;
  asio::steady_timer timer(context, std::chrono::milliseconds(1));
  timer.async_wait([](asio::error_code /*error*/) {});
  if (context.run() != 1) std::abort();
  return true;
}();
