# CPack runs this script after building the packages.
foreach(package IN LISTS CPACK_PACKAGE_FILES)
  execute_process(COMMAND ${CMAKE_CURRENT_LIST_DIR}/finish.sh ${package} ${CPACK_QUORATE_STATIC_ARCHIVES}
    COMMAND_ERROR_IS_FATAL ANY)
endforeach()
