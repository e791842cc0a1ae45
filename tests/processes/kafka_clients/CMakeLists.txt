# Runs unmodified Kafka clients against real quorate processes. cmake/setup.sh installs the clients. If a client is
# missing, its tests are skipped with a notice.
if(NOT TARGET quorate)
  return()
endif()
quorate_test(clients PROGRAM cluster PARTS clients consumers files group_kills kills manual
  SOURCES clients.cc gaps.cc steady_group.cc steady_producer.cc LABELS cluster TIMEOUT 900 PROCESSORS 2
  DEFINITIONS CLIENTS_DIR="${CMAKE_CURRENT_SOURCE_DIR}" JAVA_LIBRARIES="${PROJECT_SOURCE_DIR}/build/clients/java"
    CLIENT_PYTHON="${QUORATE_CLIENT_PYTHON}")
quorate_label(TESTS clients consumers files group_kills kills LABELS wants_clients)
quorate_label(TESTS clients consumers files LABELS wants_java)
