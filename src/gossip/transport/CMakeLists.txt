holdfast_module(gossip_transport
  SOURCES gossiper.cc udp.cc
  DEPS base gossip metrics net proto
  LIBS fmt::fmt)
