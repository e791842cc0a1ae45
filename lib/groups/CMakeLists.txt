# groups: coordinators of consumer groups as pure state machines over the log of __consumer_offsets.
quorate_room(groups
  SOURCES assignor.cc assignor_uniform.cc classic_group.cc classic_join.cc classic_members.cc classic_rebalance.cc
          committed_offsets.cc consumer_epochs.cc consumer_group.cc consumer_group_step.cc consumer_heartbeat.cc
          consumer_members.cc consumer_protocol.cc consumer_records.cc consumer_topics.cc group_table.cc member_ids.cc
          mixed_group.cc records.cc requests.cc subscription.cc
  DEPENDS quorate::base quorate::metadata quorate::wire
  PRIVATE_DEPENDS PkgConfig::LIBRE2)
