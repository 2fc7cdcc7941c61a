holdfast_module(rpc
  SOURCES certificate_metrics.cc listener_keys.cc metric_families.cc queue.cc tls_context.cc tls_files.cc
  DEPS base
  LIBS gRPC::grpc++ gRPC::grpc Boost::headers OpenSSL::SSL PkgConfig::prometheus)
