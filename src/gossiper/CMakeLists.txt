holdfast_module(gossiper
  SOURCES gossiper.cc udp.cc
  DEPS base gossip net proto rpc
  LIBS fmt::fmt)
