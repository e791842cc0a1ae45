# Builds strangers' programs into BUILD: those of a CMake PROJECT or, with MODE pkg-config, one with the compiler alone,
# as a Makefile would. With -Og, which takes the least time.
include(${CMAKE_CURRENT_LIST_DIR}/command.cmake)
file(REMOVE_RECURSE ${BUILD})
file(MAKE_DIRECTORY ${BUILD})

if(MODE STREQUAL "pkg-config")
  file(GLOB_RECURSE pc ${PREFIX}/*/pkgconfig/${PACKAGE}.pc)
  get_filename_component(directory ${pc} DIRECTORY)
  set(ENV{PKG_CONFIG_PATH} ${directory})
  execute_process(COMMAND pkg-config --cflags --libs ${PACKAGE} OUTPUT_VARIABLE flags RESULT_VARIABLE result
    OUTPUT_STRIP_TRAILING_WHITESPACE)
  if(NOT result EQUAL 0)
    message(FATAL_ERROR "pkg-config doesn't know ${PACKAGE}")
  endif()
  if(MUST_NOT_NEED AND flags MATCHES "${MUST_NOT_NEED}")
    message(FATAL_ERROR "${PACKAGE} asks for what it shouldn't need: ${flags}")
  endif()
  separate_arguments(flags UNIX_COMMAND "${flags} ${CXX_FLAGS}")
  run(${CXX} -Og -o ${BUILD}/stranger ${SOURCES} ${flags})
else()
  set(launcher)
  if(LAUNCHER)
    set(launcher -DCMAKE_CXX_COMPILER_LAUNCHER=${LAUNCHER})
  endif()
  set(objects)
  if(OBJECTS)
    # Not among the linker's flags: the checks of the compiler would be linked with them, too.
    file(WRITE ${BUILD}/objects.cmake "link_libraries(${OBJECTS})\n")
    set(objects -DCMAKE_PROJECT_replicated_kv_INCLUDE=${BUILD}/objects.cmake
      -DCMAKE_PROJECT_coordination_INCLUDE=${BUILD}/objects.cmake
      -DCMAKE_PROJECT_custom_adapters_INCLUDE=${BUILD}/objects.cmake
      -DCMAKE_PROJECT_stranger_node_INCLUDE=${BUILD}/objects.cmake)
  endif()
  run(${CMAKE_COMMAND} -S ${PROJECT} -B ${BUILD} -G ${GENERATOR} -DCMAKE_PREFIX_PATH=${PREFIX}
    -DCMAKE_CXX_COMPILER=${CXX} -DCMAKE_BUILD_TYPE=${BUILD_TYPE} "-DCMAKE_CXX_FLAGS=${CXX_FLAGS}" ${launcher}
    "-DCMAKE_CXX_FLAGS_RELEASE=-Og -DNDEBUG" ${objects}
    -DPROJECTS=${PROJECTS} -DQUORATE_SOURCE_DIR=${QUORATE_SOURCE_DIR} --no-warn-unused-cli)
  run(${CMAKE_COMMAND} --build ${BUILD})
endif()
