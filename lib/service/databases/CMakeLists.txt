# sqlite, rocksdb: a database as a DiskStateMachine. No other target links either library.
set(sqlite_parts clock.cc connection.cc copies.cc digest.cc files.cc first_schema.cc functions.cc migration_room.cc
                 migrations.cc permissions.cc runner.cc sql_value.cc statement_cache.cc stored_calls.cc tokens.cc
                 transaction.cc)
list(APPEND sqlite_parts errors.cc file_failures.cc foreign_keys.cc migration_watch.cc settings.cc step_limit.cc
     virtual_tables.cc)
list(APPEND sqlite_parts exact_maths.cc keyed_random.cc logged_key.cc read_connection.cc row_hashes.cc trial.cc views.cc)
list(TRANSFORM sqlite_parts PREPEND sqlite/)
set(sqlite_needs PkgConfig::LIBMPFR OpenSSL::Crypto)
set(rocksdb_parts rocksdb_changes.cc rocksdb_env.cc rocksdb_folder.cc rocksdb_reads.cc rocksdb_views.cc)
# It derives from a class of RocksDB, whose own release build has no type information.
set_source_files_properties(rocksdb_env.cc PROPERTIES COMPILE_OPTIONS -fno-rtti SKIP_UNITY_BUILD_INCLUSION ON)
foreach(database sqlite rocksdb)
  string(TOUPPER ${database} name)
  set(library PkgConfig::LIB${name})
  if(QUORATE_${name})
    quorate_room(${database} SOURCES ${database}_state_machine.cc ${${database}_parts} DEPENDS quorate::quorum ${library}
      PRIVATE_DEPENDS ${${database}_needs})
    # The libraries' flags may not fit the precompiled headers.
    set_target_properties(quorate_${database} PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
  endif()
endforeach()
if(QUORATE_SQLITE)
  # sqlite3.h declares the hook only with this.
  target_compile_definitions(quorate_sqlite PRIVATE SQLITE_ENABLE_PREUPDATE_HOOK)
endif()
