# requests: the admin service of a quorum without a controller.
quorate_room(requests
  SOURCES admin_commands.cc command_client.cc command_server.cc command_wire.cc outgoing_backup.cc quorum_admin.cc
  DEPENDS quorate::requests_core)
quorate_optimize_lightly(quorate_requests)
