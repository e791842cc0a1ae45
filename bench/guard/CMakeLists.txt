# A CI step rather than a benchmark: counts, which no busy machine changes. check.sh says how, and how to rewrite
# expected.txt.
if(QUORATE_BUILD_TESTS AND TARGET micro)
  add_test(NAME guard COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check.sh $<TARGET_FILE:micro>
    "${CMAKE_BUILD_TYPE} ${CMAKE_CXX_COMPILER_ID} ${CMAKE_SYSTEM_PROCESSOR}${QUORATE_SANITIZE}")
  set_tests_properties(guard PROPERTIES LABELS guard TIMEOUT 300 SKIP_RETURN_CODE 77)
endif()
