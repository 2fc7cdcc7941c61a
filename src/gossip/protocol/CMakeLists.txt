holdfast_module(gossip
  SOURCES keys.cc membership.cc message.cc probes.cc roster.cc way.cc
  DEPS base
  LIBS fmt::fmt OpenSSL::Crypto
  TESTS gossip_test.cc)
