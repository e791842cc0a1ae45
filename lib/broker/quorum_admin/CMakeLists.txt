# requests: the admin service of a quorum without a controller, which forwards over gRPC.
quorate_room(requests SOURCES admin_commands.cc quorum_admin.cc DEPENDS quorate::grpc quorate::requests_core)
quorate_optimize_lightly(quorate_requests)
