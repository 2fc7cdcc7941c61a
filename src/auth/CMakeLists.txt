holdfast_module(auth
  SOURCES authenticator.cc client_certificate.cc rights.cc settings_file.cc
  DEPS base core net
  LIBS fmt::fmt OpenSSL::SSL tomlplusplus::tomlplusplus)
