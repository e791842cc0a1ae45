foreach(database sqlite rocksdb)
  if(TARGET quorate_${database})
    quorate_test(${database} PROGRAM databases SOURCES ${database}_test.cc
      DEPENDS quorate::${database} quorate::member quorate::testing)
  endif()
endforeach()
