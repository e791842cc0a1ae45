# security: principals, ACL matching, SASL exchanges and quota arithmetic. Nothing here does I/O.
quorate_room(security
  SOURCES authorizer.cc principal.cc quotas.cc
  COLD_SOURCES history_digest.cc jaas.cc oauth_bearer.cc refusal_log.cc sasl.cc scram.cc
  DEPENDS quorate::base
  PRIVATE_DEPENDS OpenSSL::Crypto)
