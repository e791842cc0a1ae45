# Checks that the documentation's links, C++ snippets and tables agree with the code.
function(docs_test name)
  add_test(NAME docs_${name} COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/check_${name}.py ${ARGN})
  set_tests_properties(docs_${name} PROPERTIES LABELS tidy)
  quorate_timeout(docs_${name} 120)
endfunction()

docs_test(links)
if(QUORATE_INSTALL)
  add_test(NAME docs_installed_links
    COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/check_links.py ${CMAKE_COMMAND} ${PROJECT_BINARY_DIR})
  quorate_label(TESTS docs_installed_links LABELS tidy)
  quorate_timeout(docs_installed_links 120)
endif()
docs_test(tables)
docs_test(problems)
docs_test(snippets ${CMAKE_CXX_COMPILER} "$<TARGET_PROPERTY:absl::status,INTERFACE_INCLUDE_DIRECTORIES>")
if(TARGET quorate)
  docs_test(program $<TARGET_FILE:quorate>)
endif()
if(TARGET quorate_config)
  quorate_test(manual_tables SOURCES manual_tables_test.cc DEPENDS quorate::config LABELS tidy
    DEFINITIONS QUORATE_MANUAL_DIR="${PROJECT_SOURCE_DIR}/docs/manual")
endif()
