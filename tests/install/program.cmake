# Checks that the quorate executable can be installed without the libraries. If the libraries are missing, find_package
# must report that they weren't built.
file(REMOVE_RECURSE ${PREFIX}.program)
execute_process(COMMAND ${CMAKE_COMMAND} --install ${BUILD} --prefix ${PREFIX}.program --component program OUTPUT_QUIET
  ERROR_VARIABLE error RESULT_VARIABLE result)
file(GLOB there RELATIVE ${PREFIX}.program ${PREFIX}.program/*)
list(SORT there)
if(NOT result EQUAL 0 OR NOT there STREQUAL "bin;libexec;share")
  message(FATAL_ERROR "the program's install failed, or created '${there}' instead of 'bin;libexec;share':\n${error}")
endif()

file(GLOB_RECURSE package ${PREFIX}/*/quorateConfig.cmake)
get_filename_component(package ${package} DIRECTORY)
file(MAKE_DIRECTORY ${PREFIX}.program/lib/cmake)
file(COPY ${package} DESTINATION ${PREFIX}.program/lib/cmake)
find_package(quorate QUIET CONFIG NO_DEFAULT_PATH PATHS ${PREFIX}.program)
if(quorate_FOUND OR NOT quorate_NOT_FOUND_MESSAGE MATCHES "wasn't built when quorate was installed here")
  message(FATAL_ERROR "find_package didn't report that the libraries aren't installed: ${quorate_NOT_FOUND_MESSAGE}")
endif()
file(REMOVE_RECURSE ${PREFIX}.program)
