# status: the probes, metrics and page of a QuorumMember.
quorate_room(status SOURCES status_server.cc DEPENDS quorate::http_listener quorate::member)
quorate_use_page(quorate_status member_page)
quorate_optimize_lightly(quorate_status)
