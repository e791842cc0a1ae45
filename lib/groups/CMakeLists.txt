# groups: coordinators of consumer groups as pure state machines over the log of __consumer_offsets.
quorate_room(groups
  SOURCES assignor.cc assignor_uniform.cc classic_group.cc classic_join.cc classic_members.cc classic_rebalance.cc
          committed_offsets.cc consumer_group.cc consumer_group_classic.cc consumer_group_heartbeat.cc
          consumer_group_members.cc consumer_group_step.cc consumer_group_topics.cc consumer_protocol.cc
          consumer_records.cc group_table.cc member_ids.cc records.cc requests.cc
          subscription.cc
  DEPENDS quorate::base quorate::metadata quorate::wire
  PRIVATE_DEPENDS PkgConfig::LIBRE2)
