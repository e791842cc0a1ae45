# Installs the program's supporting files. Also defines the Debian packages `quorate` and `libquorate-dev`, which
# `cpack` builds.
#
#   share/quorate/config/, share/quorate/monitoring/    sample configurations, alert rules and a dashboard
#   share/quorate/quorate.service                       a systemd unit to copy
#   share/man/man1/, share/bash-completion/             the man page and completion
#
# The component `system` has absolute paths, so only the Debian package installs it.
set(packaging ${CMAKE_CURRENT_LIST_DIR})
install(DIRECTORY ${packaging}/config ${packaging}/monitoring DESTINATION ${CMAKE_INSTALL_DATADIR}/quorate COMPONENT program)
install(FILES ${packaging}/quorate.service DESTINATION ${CMAKE_INSTALL_DATADIR}/quorate COMPONENT program)
install(FILES ${packaging}/quorate.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions RENAME quorate
  COMPONENT program)
if(NOT CMAKE_CROSSCOMPILING)
  set(man_page ${PROJECT_BINARY_DIR}/quorate.1)
  install(CODE "execute_process(COMMAND \"${CMAKE_COMMAND}\" \"-DPROGRAM=$<TARGET_FILE:quorate>\" \"-DOUTPUT=${man_page}\"
    -P \"${packaging}/man_page.cmake\" COMMAND_ERROR_IS_FATAL ANY)" COMPONENT program)
  install(FILES ${man_page} DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT program)
endif()

if(NOT PROJECT_IS_TOP_LEVEL)
  return()
endif()
install(FILES ${packaging}/quorate.service DESTINATION /lib/systemd/system COMPONENT system EXCLUDE_FROM_ALL)
# The file may get passwords. debian/postinst gives it to the group quorate.
install(FILES ${packaging}/config/server.properties DESTINATION /etc/quorate PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ
  COMPONENT system EXCLUDE_FROM_ALL)

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_CONTACT "The quorate maintainers" CACHE STRING "The Maintainer of the Debian packages")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "${PROJECT_DESCRIPTION}")
set(CPACK_STRIP_FILES ON)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_POST_BUILD_SCRIPTS ${packaging}/debian/finish.cmake)
get_target_property(CPACK_QUORATE_STATIC_ARCHIVES quorate QUORATE_STATIC_ARCHIVES)
set(CPACK_COMPONENTS_ALL program documentation system development)
foreach(component PROGRAM DOCUMENTATION SYSTEM)
  set(CPACK_COMPONENT_${component}_GROUP server)
endforeach()

set(CPACK_DEBIAN_SERVER_PACKAGE_NAME quorate)
set(CPACK_DEBIAN_SERVER_PACKAGE_SECTION net)
set(CPACK_DEBIAN_SERVER_DESCRIPTION "A Kafka broker and controller without a JVM, and its tools.")
set(CPACK_DEBIAN_SERVER_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_SERVER_PACKAGE_DEPENDS passwd)
set(CPACK_DEBIAN_SERVER_PACKAGE_RECOMMENDS ca-certificates)
set(CPACK_DEBIAN_SERVER_PACKAGE_CONTROL_EXTRA
  ${packaging}/debian/conffiles ${packaging}/debian/postinst ${packaging}/debian/prerm)

set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_NAME libquorate-dev)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_DEVELOPMENT_DESCRIPTION "Headers and libraries to embed a Raft quorum or a Kafka broker.")
# debian/finish.sh adds the versions of the C++ libraries.
# protobuf-compiler-grpc is listed because gRPC's CMake package fails to load without gRPC's compiler plugins.
string(JOIN ", " CPACK_DEBIAN_DEVELOPMENT_PACKAGE_DEPENDS
  pkgconf libabsl-dev libgrpc++-dev libprotobuf-dev protobuf-compiler-grpc zlib1g-dev libsnappy-dev
  liblz4-dev libzstd-dev libre2-dev libssl-dev libjansson-dev libcurl4-openssl-dev)
if(QUORATE_ISAL)
  string(APPEND CPACK_DEBIAN_DEVELOPMENT_PACKAGE_DEPENDS ", libisal-dev")
endif()
if(QUORATE_CJOSE)
  string(APPEND CPACK_DEBIAN_DEVELOPMENT_PACKAGE_DEPENDS ", libcjose-dev")
endif()
include(CPack)
