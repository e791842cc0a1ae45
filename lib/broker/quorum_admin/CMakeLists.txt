# requests: the admin service of a quorum without a controller.
quorate_room(requests SOURCES admin_commands.cc quorum_admin.cc DEPENDS quorate::requests_core)
quorate_optimize_lightly(quorate_requests)
