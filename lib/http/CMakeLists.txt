# http: the rules that detect health problems, and a read-only listener for metrics, health checks and the status page.
set(page ${CMAKE_CURRENT_SOURCE_DIR}/status_page.html)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${page})
file(READ ${page} STATUS_PAGE)
file(CONFIGURE OUTPUT status_page.inc CONTENT "R\"page(@STATUS_PAGE@)page\"\n" @ONLY)

quorate_room(http
  SOURCES cluster_facts.cc listener.cc responder.cc routes.cc status_json.cc
  DEPENDS quorate::metadata quorate::net
  PRIVATE_DEPENDS PkgConfig::LIBZ)
target_include_directories(quorate_http PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
target_include_directories(quorate_http SYSTEM PRIVATE ${QUORATE_BOOST_HEADERS} ${QUORATE_JSON_HEADERS})
quorate_optimize_lightly(quorate_http)
