# security: principals, ACL matching, SASL exchanges and quota arithmetic. Nothing here does I/O.
quorate_room(security
  SOURCES principal.cc
  DEPENDS quorate::base)
