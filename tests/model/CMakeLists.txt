holdfast_test(holdfast_model_test
  SOURCES generate.cc model_test.cc reference.cc reference_commands.cc reference_shared.cc
  DEPS base core check check_testing
  LIBS rapidcheck
  LABELS model)
if(TARGET holdfast_model_test)
  target_include_directories(holdfast_model_test PRIVATE "${PROJECT_SOURCE_DIR}")
endif()
