# Runs the example twice on one data directory. The second run must continue the count of the first.
file(REMOVE_RECURSE ${DIRECTORY})
foreach(count 1 2)
  execute_process(COMMAND ${PROGRAM} ${DIRECTORY} 23195 OUTPUT_VARIABLE output ERROR_VARIABLE output
                  RESULT_VARIABLE result TIMEOUT 50)
  message("${output}")
  if(NOT result EQUAL 0 OR NOT output MATCHES "the counter is ${count}\n")
    message(FATAL_ERROR "exit code ${result}; 'the counter is ${count}' was expected above")
  endif()
endforeach()
