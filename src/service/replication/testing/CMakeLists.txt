holdfast_module(replication_testing
  SOURCES fake_etcd.cc
  DEPS replication
  LIBS fmt::fmt)
