# http_listener: a read-only HTTP listener.
quorate_room(http_listener SOURCES listener.cc responder.cc DEPENDS quorate::net PRIVATE_DEPENDS PkgConfig::LIBZ)
quorate_use_beast(quorate_http_listener)
quorate_optimize_lightly(quorate_http_listener)

# For a target that serves a status page and its JSON. PAGE.html gets the icon and the style of page_look.html, and
# becomes the string literal in PAGE.inc.
function(quorate_use_page target page)
  set(look_file ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/page_look.html)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${page}.html ${look_file})
  file(READ ${look_file} look)
  file(READ ${page}.html text)
  string(REPLACE "@PAGE_LOOK@\n" "${look}" text "${text}")
  file(CONFIGURE OUTPUT ${page}.inc CONTENT "R\"page(@text@)page\"\n" @ONLY)
  target_include_directories(${target} PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
  target_include_directories(${target} SYSTEM PRIVATE ${QUORATE_JSON_HEADERS})
endfunction()
