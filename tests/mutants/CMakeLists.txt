# Each mutation test seeds a bug with a patch. mutants_fit checks that every patch still applies to the sources.
# mutants_script checks that mutants.py detects a patch that no longer applies.
add_test(NAME mutants_fit COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/mutants.py check)
add_test(NAME mutants_script COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/mutants_test.py)
set_tests_properties(mutants_fit mutants_script PROPERTIES TIMEOUT 120 LABELS mutants)
