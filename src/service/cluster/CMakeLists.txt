holdfast_module(cluster
  SOURCES etcd_command.cc machines.cc observation.cc startup.cc upkeep.cc
  DEPS base
  LIBS absl::strings fmt::fmt)
