# Corrects the Installed-Size of the package `quorate`. The package has symbolic links with the names of Kafka's tools,
# and CPack counts each link as another copy of the program. CPack runs this script after building the packages.
list(FILTER CPACK_PACKAGE_FILES INCLUDE REGEX "/quorate_[^/]*\\.deb$")
foreach(package IN LISTS CPACK_PACKAGE_FILES)
  set(tree ${package}.tree)
  file(REMOVE_RECURSE ${tree})
  execute_process(COMMAND dpkg-deb --raw-extract ${package} ${tree} COMMAND_ERROR_IS_FATAL ANY)
  execute_process(COMMAND du --summarize --apparent-size --block-size=1024 --exclude=DEBIAN ${tree}
    OUTPUT_VARIABLE usage COMMAND_ERROR_IS_FATAL ANY)
  string(REGEX MATCH "^[0-9]+" kibibytes "${usage}")
  file(READ ${tree}/DEBIAN/control control)
  string(REGEX REPLACE "Installed-Size: [0-9]+" "Installed-Size: ${kibibytes}" control "${control}")
  file(WRITE ${tree}/DEBIAN/control "${control}")
  # Set the modes of these two directories explicitly. Otherwise they depend on the umask, which may be too strict.
  file(CHMOD ${tree} ${tree}/DEBIAN
    PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ WORLD_EXECUTE)
  execute_process(COMMAND dpkg-deb --root-owner-group -Zgzip --build ${tree} ${package}
    OUTPUT_QUIET COMMAND_ERROR_IS_FATAL ANY)
  file(REMOVE_RECURSE ${tree})
endforeach()
