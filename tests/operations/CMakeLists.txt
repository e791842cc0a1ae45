# An operator's work on three real nodes. faults.py needs root and minutes, so it runs by hand
# (docs/internals/testing.md).
if(NOT TARGET quorate)
  return()
endif()
# Debian's confluent_kafka belongs to Debian's Python, whichever comes first in the PATH.
set(python /usr/bin/python3)
execute_process(COMMAND ${python} -c "import confluent_kafka, yaml" RESULT_VARIABLE lacks_client OUTPUT_QUIET ERROR_QUIET)
add_test(NAME operations_keepsake COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/keepsake.py check $<TARGET_FILE:quorate>)
add_test(NAME operations_upgrade COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/upgrade.py $<TARGET_FILE:quorate>)
add_test(NAME operations_grow COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/grow.py $<TARGET_FILE:quorate>)
add_test(NAME operations_start COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/start.py $<TARGET_FILE:quorate>)
add_test(NAME operations_monitoring COMMAND ${python} -B ${CMAKE_CURRENT_SOURCE_DIR}/monitoring.py $<TARGET_FILE:quorate> quick)
set(tests operations_monitoring operations_keepsake operations_upgrade operations_start operations_grow)
quorate_timeout("${tests}" 600)
set_tests_properties(${tests} PROPERTIES LABELS cluster)
if(lacks_client AND NOT DEFINED ENV{QUORATE_NO_SKIPS})
  set_tests_properties(${tests} PROPERTIES DISABLED ON)
endif()
