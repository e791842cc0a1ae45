# Builds several applications that use the installed quorate. They share one build, so that CMake detects the compiler
# and the packages only once. Each application still calls find_package, and sees only the targets from its own call.
cmake_minimum_required(VERSION 3.25)
project(strangers LANGUAGES CXX)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
string(REPLACE "|" ";" folders "${PROJECTS}")
foreach(folder IN LISTS folders)
  get_filename_component(name ${folder} NAME)
  add_subdirectory(${folder} ${name}.dir)
endforeach()
