# This is a library of its own, so that a program can serve TLS without linking gRPC.
holdfast_module(tls_session
  SOURCES server_session.cc
  DEPS base
  LIBS Boost::headers OpenSSL::SSL)
