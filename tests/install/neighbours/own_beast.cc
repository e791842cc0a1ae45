// The application parses a request with its own Boost.Beast, before main begins.
#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/parser.hpp>
#include <cstdlib>
#include <string>

[[maybe_unused]] static const bool kRan = [] {
  const std::string request = "GET /own HTTP/1.1\r\nHost: a\r\n\r\n";
  boost::beast::http::request_parser<boost::beast::http::empty_body> parser;
  boost::beast::error_code error;
  parser.put(boost::asio::buffer(request), error);
  if (error || parser.get().target() != "/own") std::abort();
  return true;
}();
