holdfast_module(orders_server
  SOURCES backend.cc config.cc holdfast_peers.cc loop.cc service.cc sinks.cc
  DEPS auth aws base client fetch httpd keyspace net orders orders_api orders_store rpc
  LIBS Boost::headers fmt::fmt PkgConfig::zlib)
