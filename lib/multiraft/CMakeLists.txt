# multiraft: many Raft groups on shared threads, connections and one log.
quorate_room(multiraft
  SOURCES log/block_map.cc links/bundle.cc log/call_order.cc log/group_index.cc log/group_log_repair.cc
          log/group_stores.cc host.cc budgets/host_budget.cc budgets/host_disk.cc budgets/host_shares.cc
          log/log_shortener.cc budgets/turns.cc log/log_entries.cc links/receive_crew.cc log/shared_log.cc
          links/peer_room.cc links/pulse.cc
  SEEDED_SOURCES groups/group_port.cc links/host_links.cc log/log_cleaner.cc links/send_queue.cc
  COLD_SOURCES groups/group_catalog.cc groups/group_moves.cc groups/group_snapshots.cc groups/leader_balancer.cc
          log/log_salvage.cc quorum_host.cc budgets/sparing_files.cc health/host_health.cc groups/host_roll.cc
          health/refill.cc groups/leader_search.cc health/checkup.cc health/congestion.cc
          queued_log_sink.cc health/sickness.cc stopped_host.cc
  DEPENDS quorate::member)
