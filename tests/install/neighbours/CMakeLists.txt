# Programs in which quorate lives beside code that is built differently. ../neighbours.py runs them. They are
# unoptimised, so that they have a copy of each inline function for the linker to prefer.
cmake_minimum_required(VERSION 3.25)
project(neighbours LANGUAGES CXX)
find_package(quorate REQUIRED COMPONENTS cluster status)
set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)

add_library(service OBJECT service.cc)
target_link_libraries(service PUBLIC quorate::status)

# This option changes the layout of Asio's classes.
find_path(ASIO asio.hpp REQUIRED)
add_executable(own_asio main.cc own_asio.cc)
target_compile_definitions(own_asio PRIVATE ASIO_ENABLE_HANDLER_TRACKING)
target_include_directories(own_asio PRIVATE ${ASIO})
target_link_libraries(own_asio PRIVATE service)

# A parser with one more member stands in for another release of Boost.
set(parser boost/beast/http/basic_parser.hpp)
find_path(BOOST ${parser} REQUIRED)
file(READ ${BOOST}/${parser} original)
string(REGEX REPLACE "class basic_parser[^{;]*{" "\\0 char added_[256] = {};" changed "${original}")
if(changed STREQUAL original)
  message(FATAL_ERROR "${parser} has no class basic_parser")
endif()
file(WRITE ${PROJECT_BINARY_DIR}/other/${parser} "${changed}")
add_executable(own_beast main.cc own_beast.cc)
target_compile_options(own_beast PRIVATE -Iother)  # relative, so that ccache recognises it in another folder
target_include_directories(own_beast SYSTEM PRIVATE ${BOOST})
target_link_libraries(own_beast PRIVATE service)

add_executable(no_rtti sharded.cc)
target_compile_options(no_rtti PRIVATE -fno-rtti -fno-exceptions)
target_link_libraries(no_rtti PRIVATE quorate::cluster)

add_executable(loader loader.cc)
target_link_libraries(loader PRIVATE ${CMAKE_DL_LIBS})
# Stands in for an install with BUILD_SHARED_LIBS: it has all that service.cc needs of the archives.
add_library(shared_copy SHARED)
target_link_libraries(shared_copy PRIVATE service)
foreach(number 1 2)
  add_library(whole_${number} MODULE)
  target_link_libraries(whole_${number} PRIVATE service)
  add_library(sharing_${number} MODULE $<TARGET_OBJECTS:service>)
  target_link_libraries(sharing_${number} PRIVATE shared_copy)
endforeach()
