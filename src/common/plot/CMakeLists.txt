holdfast_module(plot
  SOURCES svg.cc
  LIBS fmt::fmt
  TESTS svg_test.cc)
