holdfast_module(net
  SOURCES acceptor.cc connection_limiter.cc descriptors.cc event_loop.cc eviction_queue.cc listen.cc
          socket_owner.cc
  DEPS base
  LIBS Boost::headers fmt::fmt
  TESTS connection_limiter_test.cc event_loop_test.cc eviction_queue_test.cc listen_test.cc
        socket_owner_test.cc)
