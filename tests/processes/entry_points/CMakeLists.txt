if(NOT TARGET quorate)
  return()
endif()
include(program.cmake)
quorate_optimize_lightly(entry_point)

function(entry_points_test name script)
  add_test(NAME ${name} COMMAND ${QUORATE_CLIENT_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${script}
    $<TARGET_FILE:quorate> $<TARGET_FILE:entry_point> ${ARGN})
  quorate_label(TESTS ${name} LABELS cluster)
  quorate_timeout(${name} 1200)
endfunction()

entry_points_test(entry_points table.py --rows frozen_voter slow_start newcomers_cannot_load apply_hangs query_throws
  long_log new_disk_cannot_open rollback_drops_a_topic unreachable_worker)
entry_points_test(entry_points_surroundings table.py --rows leaders_certificate_expires leaders_readers_hang
  all_start_on_a_wrong_path listens_elsewhere own_name_comes_late exit_with_tls unreadable_parent)
entry_points_test(entry_points_commands table.py --rows one_set_of_commands newcomer_at_a_wrong_port
  peer_of_another_authority second_process_with_one_id)
entry_points_test(entry_points_remedies table.py --rows outdated_list rejoin_keeps_the_old_log retired_instance
  topics_against_the_declaration undelivered_messages recovery_without_an_instance bad_record_on_all_replicas
  restore_on_a_new_disk operator_without_a_certificate)
entry_points_test(entry_points_limits table.py --rows clients_fill_the_ports no_descriptor_left short_of_descriptors
  short_of_threads)
if(TARGET quorate_sqlite)
  entry_points_test(three_releases three_releases.py)
endif()
entry_points_test(entry_points_clients table.py --kinds member --rows client_lacks_descriptors client_lacks_threads
  client_short_of_descriptors client_short_of_threads members_swap_addresses failover_without_names small_thread_limit
  first_client_without_threads first_grpc_without_threads)
entry_points_test(entry_points_long table.py)
quorate_label(TESTS entry_points_long LABELS long)

function(keepsake_test name)
  entry_points_test(${name} keepsake.py check ${ARGN})
  quorate_label(TESTS ${name} LABELS release)
endfunction()
keepsake_test(entry_points_keepsake 0.5)
keepsake_test(entry_points_keepsake_1_0 1.0)
keepsake_test(entry_points_keepsake_1_1 1.1)
keepsake_test(entry_points_keepsake_levels 1.1 member_level1 member_level3 member_level5 host_level1 host_level3
  host_level5 cluster_level5)
keepsake_test(entry_points_keepsake_votes 1.1 votes votes_standing)
if(TARGET quorate_sqlite)
  entry_points_test(entry_points_sqlite_rules sqlite_rules.py check)
  quorate_label(TESTS entry_points_sqlite_rules LABELS release)
  keepsake_test(entry_points_keepsake_sqlite 1.0 member_sqlite cluster_sqlite)
  keepsake_test(entry_points_keepsake_sqlite_1_1 1.1 member_sqlite cluster_sqlite)
endif()
if(TARGET quorate_rocksdb)
  keepsake_test(entry_points_keepsake_rocksdb 1.0 member_rocksdb)
  keepsake_test(entry_points_keepsake_rocksdb_1_1 1.1 member_rocksdb)
endif()
