# Tests the scripts that set a machine up and run the tests. tests/install/ways.sh runs them on real systems.
foreach(name build fresh_seeds packages site skips workflow)
  add_test(NAME scripts_${name} COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
  quorate_timeout(scripts_${name} 120)
endforeach()
