holdfast_module(fence
  SOURCES fence_log.cc gate.cc guard.cc message.cc passage.cc required_lock.cc routes.cc wire.cc
  DEPS base net rpc storage
  LIBS Boost::headers fmt::fmt nlohmann_json::nlohmann_json
  TESTS fence_test.cc required_lock_test.cc)
