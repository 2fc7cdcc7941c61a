holdfast_module(server
  SOURCES check_start.cc config.cc node.cc region_shell.cc server.cc ttl_advice.cc
  DEPS base api auth engine etcd front gossiper grpc_front http net observe peers quota region resp rpc storage
  LIBS fmt::fmt
  TESTS config_test.cc ttl_advice_test.cc)
target_compile_definitions(holdfast_server PRIVATE HOLDFAST_VERSION="${PROJECT_VERSION}")
