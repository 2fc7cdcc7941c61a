holdfast_module(gossip
  SOURCES keyring.cc membership.cc message.cc probes.cc member_table.cc link.cc
  DEPS base
  LIBS fmt::fmt OpenSSL::Crypto
  TESTS gossip_test.cc)
