holdfast_module(auth
  SOURCES authenticator.cc client_certificate.cc settings_file.cc
  DEPS base net
  LIBS fmt::fmt OpenSSL::SSL tomlplusplus::tomlplusplus)
