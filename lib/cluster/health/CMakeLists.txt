# http_listener: a read-only HTTP listener.
quorate_room(http_listener SOURCES ../../net/http/listener.cc ../../net/http/responder.cc DEPENDS quorate::net PRIVATE_DEPENDS PkgConfig::LIBZ)
quorate_use_beast(quorate_http_listener)
# status: the probes, metrics and page of a QuorumMember.
quorate_room(status SOURCES ../../service/status/status_server.cc DEPENDS quorate::http_listener quorate::member)
set(targets quorate_http_listener quorate_status)

# http: the rules that detect a cluster's problems, and the probes, metrics and page of a Node.
if(QUORATE_CLUSTER)
  quorate_room(http SOURCES cluster_facts.cc routes.cc status_json.cc DEPENDS quorate::http_listener quorate::metadata)
  list(APPEND targets quorate_http)
endif()

foreach(target IN LISTS targets)
  target_include_directories(${target} PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
  target_include_directories(${target} SYSTEM PRIVATE ${QUORATE_JSON_HEADERS})
  quorate_optimize_lightly(${target})
endforeach()

# Each page becomes a string literal. The member's page takes its icon and style from the node's.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS status_page.html ../../service/status/member_page.html)
file(READ status_page.html STATUS_PAGE)
file(CONFIGURE OUTPUT status_page.inc CONTENT "R\"page(@STATUS_PAGE@)page\"\n" @ONLY)
string(REGEX MATCH "<link rel=\"icon\".*</style>" PAGE_LOOK "${STATUS_PAGE}")
file(READ ../../service/status/member_page.html MEMBER_PAGE)
string(CONFIGURE "${MEMBER_PAGE}" MEMBER_PAGE @ONLY)
file(CONFIGURE OUTPUT member_page.inc CONTENT "R\"page(@MEMBER_PAGE@)page\"\n" @ONLY)
