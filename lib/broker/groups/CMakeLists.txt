# groups: the coordinators of consumer groups and share groups. Each is a pure state machine whose log is in __consumer_offsets.
quorate_room(groups
  SOURCES committed_offsets.cc coordinator.cc hosted_members.cc records.cc requests.cc
          classic/classic_group.cc classic/classic_members.cc
          classic/classic_protocol.cc classic/classic_rebalance.cc consumer/assignor.cc consumer/consumer_epochs.cc
          consumer/consumer_group.cc consumer/consumer_heartbeat.cc consumer/consumer_members.cc
          consumer/consumer_records.cc consumer/consumer_topics.cc share/share_assignor.cc share/share_group.cc
          share/share_records.cc
  DEPENDS quorate::base quorate::config quorate::metadata quorate::wire
  PRIVATE_DEPENDS PkgConfig::LIBRE2)
