holdfast_module(orders_server
  SOURCES backend.cc config.cc holdfast_peers.cc event_loop.cc service.cc sinks.cc
  DEPS auth aws base client fetch http keyspace net orders orders_api orders_store settings tls
  LIBS Boost::headers fmt::fmt PkgConfig::zlib)
