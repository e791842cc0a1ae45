// File: net/beast.h
//
// Boost.Beast's HTTP parser, in a namespace of our own, for the reason that net/asio.h gives. No other file may include
// Boost's headers. A target that includes this one calls quorate_use_beast.
#ifndef QUORATE_NET_BEAST_H_
#define QUORATE_NET_BEAST_H_

// A parent project's definitions reach our sources. These would need its code at link time.
#undef BOOST_ASIO_DYN_LINK
#undef BOOST_ASIO_NO_EXCEPTIONS
#undef BOOST_ASIO_SEPARATE_COMPILATION
#undef BOOST_BEAST_SEPARATE_COMPILATION
#undef BOOST_ENABLE_ASSERT_DEBUG_HANDLER
#undef BOOST_ENABLE_ASSERT_HANDLER
#undef BOOST_NO_EXCEPTIONS
#undef BOOST_USER_CONFIG

// Boost includes its user configuration through a macro, in which the folder `boost` would be renamed too.
#ifndef BOOST_NO_USER_CONFIG
#define BOOST_NO_USER_CONFIG
#endif

// Boost 1.74 would use std::result_of, which libc++ lacks in C++20.
#ifndef BOOST_ASIO_HAS_STD_INVOKE_RESULT
#define BOOST_ASIO_HAS_STD_INVOKE_RESULT 1
#endif

#define boost quorate_boost

#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>

#endif  // QUORATE_NET_BEAST_H_
