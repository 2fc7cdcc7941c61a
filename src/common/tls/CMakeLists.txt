holdfast_module(tls
  SOURCES certificate_metrics.cc certificates.cc server_credentials.cc tls_context.cc tls_files.cc
  DEPS base metrics tls_session
  LIBS gRPC::grpc++ gRPC::grpc Boost::headers OpenSSL::SSL)
