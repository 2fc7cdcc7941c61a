holdfast_module(orders_api
  SOURCES api.cc writes.cc input.cc metrics.cc status_page.cc reads.cc
  DEPS auth base http metrics net orders
  LIBS absl::strings fmt::fmt
  TESTS input_test.cc)
# The fuzzer compiles only the sources that it feeds, because their modules would take minutes to build.
holdfast_fuzzer(orders_input_fuzz SOURCES input_fuzz.cc input.cc ../core/json.cc DEPS dynamodb
                LIBS absl::strings absl::time)
