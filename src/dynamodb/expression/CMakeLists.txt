holdfast_module(expression
  SOURCES build_condition.cc build_update.cc condition.cc key_condition.cc lexer.cc parse.cc path.cc postfix.cc
          reserved_words.cc resolver.cc substitutions.cc update.cc
  DEPS base values
  LIBS absl::strings fmt::fmt
  TESTS condition_test.cc key_condition_test.cc parse_condition_test.cc parse_update_test.cc path_test.cc
        update_test.cc
  TEST_LIBS rapidcheck)
holdfast_fuzzer(expression_fuzz SOURCES expression_fuzz.cc DEPS expression)
