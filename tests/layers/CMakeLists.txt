# Proves that the folders show the layers, and that each layer links without those above it (lib/README.md).
add_test(NAME quorum_layout COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/check_quorum.py)
quorate_timeout(quorum_layout 120)

if(NOT TARGET quorate_node)
  return()
endif()

# One line for each library: its name, its file, what it links, and its sources.
set(rows "")
get_property(rooms GLOBAL PROPERTY QUORATE_ROOMS)
foreach(room IN LISTS rooms)
  get_target_property(name ${room} EXPORT_NAME)
  get_target_property(links ${room} INTERFACE_LINK_LIBRARIES)
  string(REGEX MATCHALL "[A-Za-z]+::[A-Za-z0-9_+]+" links "${links}")
  get_property(sources GLOBAL PROPERTY QUORATE_SOURCES_${name})
  string(APPEND rows "quorate::${name}\t$<TARGET_FILE:${room}>\t${links}\t${sources}\n")
endforeach()
set(libraries ${CMAKE_CURRENT_BINARY_DIR}/libraries-$<CONFIG>.txt)
file(GENERATE OUTPUT ${libraries} CONTENT "${rows}")

add_test(NAME layout COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/check_layout.py ${libraries})
quorate_timeout(layout 120)

if(NOT QUORATE_BUILD_EXAMPLES)
  return()
endif()
add_executable(member_without_grpc ../install/member/main.cc)
target_link_libraries(member_without_grpc PRIVATE quorate::member quorate_build_flags)
add_test(NAME layers COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/check_layers.py ${CMAKE_NM} ${libraries}
  $<TARGET_FILE:partitioned_workers> $<TARGET_FILE:embedded_service> $<TARGET_FILE:member_without_grpc>)
quorate_timeout(layers 300)
