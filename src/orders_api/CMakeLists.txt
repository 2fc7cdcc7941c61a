holdfast_module(orders_api
  SOURCES api.cc changes.cc input.cc metrics.cc page.cc reads.cc
  DEPS auth base httpd orders rpc
  LIBS absl::strings fmt::fmt)
