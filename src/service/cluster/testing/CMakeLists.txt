holdfast_module(membership_testing
  SOURCES model_cluster.cc model_etcd.cc
  DEPS membership
  LIBS fmt::fmt)
