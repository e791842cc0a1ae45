# Kafka's wire format. It covers messages, their encoding and error codes. lib/broker/batches has the records.

# The messages are generated while CMake configures, so that their headers exist before anything is compiled or checked.
find_package(Python3 3.8 REQUIRED COMPONENTS Interpreter)
set(generated ${PROJECT_BINARY_DIR}/generated)
file(GLOB definitions CONFIGURE_DEPENDS messages/*.def)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS generate.py ${definitions})
execute_process(COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/generate.py ${generated}/wire ${definitions}
  COMMAND_ERROR_IS_FATAL ANY)
set(hot_messages ${generated}/wire/messages/fetch.cc ${generated}/wire/messages/produce.cc)
file(GLOB cold_messages ${generated}/wire/messages/*.cc)
list(REMOVE_ITEM cold_messages ${hot_messages})

# wire_core: the messages.
quorate_room(wire_core
  SOURCES api.cc codec.cc coordinator_key.cc frame.cc reader.cc writer.cc ${hot_messages}
  COLD_SOURCES field_printer.cc ${cold_messages}
  DEPENDS quorate::base)
target_include_directories(quorate_wire_core PUBLIC $<BUILD_INTERFACE:${generated}>)
if(TARGET quorate_wire_core_cold)
  target_include_directories(quorate_wire_core_cold PRIVATE ${generated})
endif()
