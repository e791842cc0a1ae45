# To build this example against an installed quorate: cmake -S . -B build -DCMAKE_PREFIX_PATH=/opt/quorate
if(NOT PROJECT_NAME STREQUAL "quorate")
  cmake_minimum_required(VERSION 3.25)
  project(coordination LANGUAGES CXX)
  find_package(quorate REQUIRED COMPONENTS service)  # also finds gRPC and Protocol Buffers
elseif(NOT TARGET gRPC::grpc_cpp_plugin)
  return()
endif()

set(here ${CMAKE_CURRENT_SOURCE_DIR})
set(generated coordination.pb.cc coordination.grpc.pb.cc stored.pb.cc)
add_custom_command(OUTPUT ${generated} coordination.pb.h coordination.grpc.pb.h stored.pb.h
  COMMAND protobuf::protoc -I${here} --cpp_out=. coordination.proto stored.proto
  COMMAND protobuf::protoc -I${here} --grpc_out=. --plugin=protoc-gen-grpc=$<TARGET_FILE:gRPC::grpc_cpp_plugin> coordination.proto
  DEPENDS coordination.proto stored.proto VERBATIM)
add_library(coordination_proto STATIC ${generated})
set_target_properties(coordination_proto PROPERTIES UNITY_BUILD OFF)
target_compile_features(coordination_proto PUBLIC cxx_std_20)
target_include_directories(coordination_proto SYSTEM PUBLIC ${CMAKE_CURRENT_BINARY_DIR})
target_link_libraries(coordination_proto PUBLIC gRPC::grpc++ protobuf::libprotobuf)

add_library(coordination_service STATIC client.cc server.cc state.cc store.cc)
target_link_libraries(coordination_service
  PUBLIC coordination_proto quorate::service PRIVATE $<TARGET_NAME_IF_EXISTS:quorate_build_flags>)

foreach(program coordination coordination_client coordination_test)
  add_executable(${program} ${program}.cc)
  target_link_libraries(${program} PRIVATE coordination_service $<TARGET_NAME_IF_EXISTS:quorate_build_flags>)
endforeach()
if(QUORATE_BUILD_TESTS)
  add_test(NAME example_coordination COMMAND coordination_test)
  quorate_timeout(example_coordination 120)
endif()
