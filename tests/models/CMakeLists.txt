# One test for each model: its small bounds, and its counterexamples.
function(model_test name script)
  add_test(NAME models_${name} COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${ARGN})
  set_tests_properties(models_${name} PROPERTIES LABELS "models;needs_models")
  quorate_timeout(models_${name} 600)
endfunction()

file(GLOB models CONFIGURE_DEPENDS *.pml)
foreach(model IN LISTS models)
  get_filename_component(name ${model} NAME_WE)
  model_test(${name} search.py ${model})
endforeach()
model_test(script search_test.py)
