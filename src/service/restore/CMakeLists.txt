holdfast_module(restore
  SOURCES backup_survey.cc single_server.cc
  DEPS base core engine journal replication storage
  LIBS fmt::fmt)
