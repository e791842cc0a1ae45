# The strangers' projects in one build, so that the compiler and the packages are looked for once. Each still calls
# find_package itself, and sees only the targets that its own call brought.
cmake_minimum_required(VERSION 3.25)
project(strangers LANGUAGES CXX)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
string(REPLACE "|" ";" folders "${PROJECTS}")
foreach(folder IN LISTS folders)
  get_filename_component(name ${folder} NAME)
  add_subdirectory(${folder} ${name}.dir)
endforeach()
