holdfast_module(orders_server
  SOURCES backend.cc config.cc holdfast_peers.cc event_loop.cc folder_marker.cc service.cc service_host.cc sinks.cc
          webhook_headers.cc destination_config.cc
  DEPS auth aws base client fetch http keyspace net orders orders_api orders_store settings storage tls
  LIBS absl::strings absl::time Boost::headers fmt::fmt OpenSSL::Crypto PkgConfig::zlib
  TESTS webhook_headers_test.cc)
