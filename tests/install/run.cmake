# Runs one stranger's PROGRAM, with ARGUMENTS, NO_ARGUMENTS or a directory of its own, and looks at what it is linked with.
include(${CMAKE_CURRENT_LIST_DIR}/command.cmake)

if(MUST_NOT_NEED)
  run(ldd ${PROGRAM})
  if(output MATCHES "${MUST_NOT_NEED}")
    message(FATAL_ERROR "${PROGRAM} is linked with what it shouldn't need: ${MUST_NOT_NEED}")
  endif()
endif()
if(NOT ARGUMENTS AND NOT NO_ARGUMENTS)
  set(ARGUMENTS ${PROGRAM}.data)
  file(REMOVE_RECURSE ${ARGUMENTS})
endif()
run(${PROGRAM} ${ARGUMENTS})
