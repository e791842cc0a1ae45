# groups: coordinators of consumer groups as pure state machines over the log of __consumer_offsets.
quorate_room(groups
  SOURCES assignor_uniform.cc classic_join.cc committed_offsets.cc consumer_group_step.cc group_table.cc member_ids.cc
          records.cc requests.cc subscription.cc classic/classic_group.cc classic/classic_members.cc
          classic/classic_protocol.cc classic/classic_rebalance.cc consumer/assignor.cc consumer/consumer_epochs.cc
          consumer/consumer_group.cc consumer/consumer_heartbeat.cc consumer/consumer_members.cc
          consumer/consumer_records.cc consumer/consumer_topics.cc consumer/mixed_group.cc
  DEPENDS quorate::base quorate::metadata quorate::wire
  PRIVATE_DEPENDS PkgConfig::LIBRE2)
