# Runs PROGRAM, an application that was built against the installed quorate. By default, its only argument is the path
# of a new data directory. Set ARGUMENTS to pass other arguments, or NO_ARGUMENTS to pass none. The script fails if
# PROGRAM links a library that matches the regex MUST_NOT_NEED.
include(${CMAKE_CURRENT_LIST_DIR}/command.cmake)

if(MUST_NOT_NEED)
  run(ldd ${PROGRAM})
  if(output MATCHES "${MUST_NOT_NEED}")
    message(FATAL_ERROR "${PROGRAM} links a forbidden library, which matches ${MUST_NOT_NEED}")
  endif()
endif()
if(NOT ARGUMENTS AND NOT NO_ARGUMENTS)
  set(ARGUMENTS ${PROGRAM}.data)
  file(REMOVE_RECURSE ${ARGUMENTS})
endif()
run(${PROGRAM} ${ARGUMENTS})
