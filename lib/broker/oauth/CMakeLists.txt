# oauth: fetches an issuer's keys and tokens, and verifies tokens. Its libraries make it part of the level `node`.
quorate_room(oauth
  SOURCES issuer_client.cc jwt.cc key_ring.cc refresher.cc token_fetcher.cc
  DEPENDS quorate::net quorate::security quorate::system
  PRIVATE_DEPENDS OpenSSL::Crypto PkgConfig::LIBCURL PkgConfig::LIBJANSSON)
if(QUORATE_CJOSE)
  target_link_libraries(quorate_oauth PRIVATE PkgConfig::LIBCJOSE)
  target_compile_definitions(quorate_oauth PRIVATE QUORATE_CJOSE)
endif()
quorate_optimize_lightly(quorate_oauth)
