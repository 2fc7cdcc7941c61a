holdfast_module(base
  SOURCES build_commit.cc bytes.cc check.cc clock.cc crc32c.cc endpoints.cc escape.cc id.cc lock_name.cc share.cc log.cc
          names.cc openssl_lifetime.cc planted.cc result.cc sha1.cc suggest.cc text_file.cc time_text.cc utf8.cc
          value_text.cc environment.cc openssl_check.cc profile.cc rate_limit_headers.cc sha256.cc
  LIBS fmt::fmt spdlog::spdlog OpenSSL::Crypto
  TESTS base_test.cc endpoints_test.cc escape_test.cc lock_name_test.cc log_test.cc status_macros_test.cc
        suggest_test.cc task_test.cc text_file_test.cc time_text_test.cc value_text_test.cc)
