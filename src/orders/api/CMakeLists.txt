holdfast_module(orders_api
  SOURCES api.cc input.cc lists.cc metrics.cc open_lists.cc reads.cc request_input.cc status_page.cc store_routes.cc
          writes.cc destination_routes.cc
  DEPS auth base http metrics net orders
  LIBS absl::strings absl::time fmt::fmt
  TESTS input_test.cc)
# The fuzzer compiles only the sources that it feeds, because their modules would take minutes to build.
holdfast_fuzzer(orders_input_fuzz SOURCES input_fuzz.cc input.cc request_input.cc ../core/json.cc DEPS dynamodb
                LIBS absl::strings absl::time)
