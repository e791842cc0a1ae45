# By itself, against an installed quorate: cmake -S . -B build -DCMAKE_PREFIX_PATH=/opt/quorate
if(NOT PROJECT_NAME STREQUAL "quorate")
  cmake_minimum_required(VERSION 3.25)
  project(test_your_state_machine LANGUAGES CXX)
  find_package(quorate REQUIRED COMPONENTS testing)
elseif(NOT TARGET quorate_testing)
  return()
endif()
add_executable(test_your_state_machine test_your_state_machine.cc)
target_link_libraries(test_your_state_machine PRIVATE quorate::testing)
if(TARGET quorate_build_flags)
  target_link_libraries(test_your_state_machine PRIVATE quorate_build_flags)
endif()
if(QUORATE_BUILD_TESTS)
  # The way of a bug: found, found again from its plan, and gone where it was fixed.
  add_test(NAME example_test_your_state_machine COMMAND ${CMAKE_COMMAND}
    -DPROGRAM=$<TARGET_FILE:test_your_state_machine> -DDIRECTORY=${CMAKE_CURRENT_BINARY_DIR}/story
    -P ${CMAKE_CURRENT_SOURCE_DIR}/find_and_fix.cmake)
  quorate_timeout(example_test_your_state_machine 300)
endif()
