holdfast_module(bench
  SOURCES built_in_etcd_cluster.cc capacity_bench.cc capacity_load.cc capacity_meter.cc capacity_plot.cc
          capacity_report.cc capacity_verdict.cc channel.cc client_ids.cc cluster_servers.cc
          dialer.cc etcd_load.cc etcd_probe.cc external_etcd_cluster.cc
          fleet_bench.cc fleet_client.cc fleet_cluster.cc fleet_generator.cc fleet_tls.cc fleet_wire.cc
          grpc_status.cc grpc_wire.cc hold_keeper.cc http_link.cc http_load.cc http_operations.cc
          http_wire.cc link_driver.cc locks_bench.cc locks_report.cc loopback_certificate.cc metrics_text.cc
          pacer.cc page_cache.cc pair_load.cc pair_runner.cc peer_row.cc peer_servers.cc peers_bench.cc
          peers_report.cc postgres_load.cc redlock_load.cc resp_load.cc resp_wire.cc requests.cc schedule.cc
          socket_loop.cc socket_stream_link.cc stream_link.cc unary_link.cc zookeeper_load.cc zookeeper_server.cc
          zookeeper_wire.cc
  DEPS base bench_stubs client etcd_lock_stubs etcd_stubs json load membership net plot process proto tls
  LIBS fmt::fmt nlohmann_json::nlohmann_json OpenSSL::SSL PkgConfig::libpq
  TESTS capacity_report_test.cc client_ids_test.cc etcd_probe_test.cc fake_service.cc grpc_wire_test.cc
        http_operations_test.cc locks_bench_test.cc metrics_text_test.cc socket_links_test.cc zookeeper_wire_test.cc
  TEST_LABELS unit threaded)

# Against real servers, which this starts and ends by itself.
holdfast_test(holdfast_bench_peers_test
  SOURCES peer_load_test.cc peers_bench_test.cc postgres_load_test.cc redlock_load_test.cc
          zookeeper_load_test.cc
  DEPS bench
  LIBS PkgConfig::hiredis
  LABELS integration)

holdfast_test(holdfast_bench_capacity_test
  SOURCES capacity_bench_test.cc
  DEPS bench
  LIBS nlohmann_json::nlohmann_json
  LABELS integration)
if(TARGET holdfast_bench_capacity_test)
  target_compile_definitions(holdfast_bench_capacity_test
                             PRIVATE HOLDFAST_PROGRAM="$<TARGET_FILE:holdfast>")
  add_dependencies(holdfast_bench_capacity_test holdfast)
endif()
