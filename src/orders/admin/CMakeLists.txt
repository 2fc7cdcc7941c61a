holdfast_module(orders_admin
  SOURCES compare.cc desk.cc
  DEPS base orders orders_api orders_server
  LIBS fmt::fmt)
