quorate_test(testing PROGRAM quorum
  SOURCES linearizability_test.cc manual_executor_test.cc sim_file_system_test.cc simulator_parts_test.cc simulator_test.cc
          disk_state_machine_conformance_test.cc quorum_case_test.cc ../simulator/sections.cc
  DEPENDS quorate::testing)
