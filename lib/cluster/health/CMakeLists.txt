# http: the rules that detect a cluster's problems, and the probes, metrics and page of a Node.
quorate_room(http SOURCES cluster_facts.cc routes.cc status_json.cc topic_queries.cc
  DEPENDS quorate::http_listener quorate::metadata)
quorate_use_page(quorate_http status_page)
quorate_optimize_lightly(quorate_http)
