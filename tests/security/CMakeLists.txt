quorate_test(security PROGRAM controller SOURCES authorizer_test.cc quotas_test.cc sasl_test.cc
  DEPENDS quorate::security quorate::testing)
