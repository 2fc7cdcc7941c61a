holdfast_module(orders_api
  SOURCES api.cc writes.cc input.cc metrics.cc status_page.cc reads.cc
  DEPS auth base http metrics net orders
  LIBS absl::strings fmt::fmt)
# Of the sources that it feeds: the modules around them would take minutes to build.
holdfast_fuzzer(orders_input_fuzz SOURCES input_fuzz.cc input.cc ../core/json.cc DEPS dynamodb
                LIBS absl::time)
