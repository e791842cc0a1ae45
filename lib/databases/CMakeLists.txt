# sqlite, rocksdb: a database as a DiskStateMachine. No other target links either library.
foreach(database sqlite rocksdb)
  string(TOUPPER ${database} name)
  set(library PkgConfig::LIB${name})
  if(QUORATE_${name})
    quorate_room(${database} SOURCES ${database}_state_machine.cc DEPENDS quorate::quorum ${library})
    # The libraries' flags may not fit the precompiled headers.
    set_target_properties(quorate_${database} PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
  endif()
endforeach()
