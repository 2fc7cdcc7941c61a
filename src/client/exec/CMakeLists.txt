holdfast_module(exec
  SOURCES link.cc process_tree.cc signals.cc supervision.cc supervisor.cc wrapper.cc
  DEPS base client
  TESTS link_test.cc process_tree_test.cc supervision_test.cc)
