# broker_core: what a broker does whichever topics it hosts: it registers, sends heartbeats, and proposes ISRs.
quorate_room(broker_core
  SOURCES lifecycle.cc ../replication/isr_proposals.cc producer_id_pool.cc
  DEPENDS quorate::config quorate::metadata quorate::partition)
quorate_optimize_lightly(quorate_broker_core)
