# Figures count only in the release preset. Each program needs an entry in bench/run, which lists and runs them.

holdfast_program(core_bench
  SOURCES core_bench.cc core_load.cc
  DEPS core
  LIBS fmt::fmt benchmark::benchmark_main)

holdfast_program(codec_bench
  SOURCES codec_bench.cc core_load.cc
  DEPS codec
  LIBS fmt::fmt benchmark::benchmark_main)

holdfast_program(quota_bench
  SOURCES quota_bench.cc
  DEPS quota
  LIBS benchmark::benchmark_main)

holdfast_program(bucket_bench
  SOURCES bucket_bench.cc
  DEPS bucket
  LIBS benchmark::benchmark_main)

holdfast_program(keyspace_bench
  SOURCES keyspace_bench.cc
  DEPS keyspace
  LIBS benchmark::benchmark_main)

holdfast_program(quota_load
  SOURCES quota_load.cc
  DEPS bench quota_stubs
  LIBS fmt::fmt)

# Beside Redis: docs/reference/performance.md.
holdfast_program(quota_beside_redis
  SOURCES quota_beside_redis.cc decision_load.cc quota_testbed.cc
  DEPS bench bucket
  LIBS fmt::fmt)

# The quota modes against their targets.
holdfast_program(quota_modes
  SOURCES quota_modes.cc quota_modes_latency.cc quota_modes_memory.cc quota_modes_shared.cc quota_modes_speed.cc
          decision_load.cc quota_testbed.cc rounds.cc
  DEPS bench
  LIBS CLI11::CLI11 fmt::fmt)

# Locks against their targets.
holdfast_program(lock_targets
  SOURCES lock_targets.cc lock_targets_load.cc lock_targets_rates.cc lock_targets_report.cc core_load.cc rounds.cc
  DEPS bench core
  LIBS absl::synchronization CLI11::CLI11 fmt::fmt)

holdfast_program(etcd_locks
  SOURCES etcd_locks.cc
  DEPS bench
  LIBS CLI11::CLI11 fmt::fmt)

holdfast_program(echo_server
  SOURCES echo_server.cc
  DEPS bench etcd_stubs grpc http storage tls tls_session
  LIBS CLI11::CLI11)
add_dependencies(lock_targets echo_server)

# Items beside dynalite and PostgreSQL: docs/reference/performance.md.
holdfast_program(items_beside_peers
  SOURCES items_beside_peers.cc exchange_load.cc item_store.cc postgres_rows.cc
  DEPS bench
  LIBS CLI11::CLI11 fmt::fmt PkgConfig::libpq)

# Redis locks, Redlock and guards: docs/reference/performance.md.
holdfast_program(fencing SOURCES fencing.cc DEPS bench client LIBS fmt::fmt absl::synchronization)
target_compile_definitions(fencing PRIVATE HOLDFAST_GUARDS="${PROJECT_SOURCE_DIR}/guards")
