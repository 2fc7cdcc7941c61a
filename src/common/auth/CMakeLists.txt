holdfast_module(auth
  SOURCES authenticator.cc client_certificate.cc directory.cc identity.cc settings_file.cc token_hash.cc
          token_memory.cc
  DEPS base net
  LIBS fmt::fmt OpenSSL::SSL tomlplusplus::tomlplusplus
  TESTS authenticator_test.cc directory_test.cc settings_file_test.cc)
