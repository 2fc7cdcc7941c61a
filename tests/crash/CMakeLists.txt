holdfast_test(holdfast_crash_test SOURCES crash_matrix_test.cc DEPS journal storage_testing LABELS crash)
