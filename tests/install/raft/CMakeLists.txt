cmake_minimum_required(VERSION 3.25)
project(stranger_raft LANGUAGES CXX)
find_package(quorate REQUIRED COMPONENTS raft)
add_executable(stranger_raft main.cc)
target_link_libraries(stranger_raft PRIVATE quorate::raft)
# An application must be able to use the public headers without compiler warnings.
target_compile_options(stranger_raft PRIVATE -Wall -Wextra -Werror)
