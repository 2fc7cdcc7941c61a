holdfast_module(server
  SOURCES access_control.cc check_start.cc config.cc config_options.cc drain_monitor.cc member_config.cc
          api_certificate.cc backup_copier.cc backup_folder.cc backup_schedule.cc new_log.cc revocation_reporter.cc
          disk_space.cc machine_monitor.cc node.cc region_runtime.cc server.cc
          region_ceiling.cc tier_connection.cc ttl_advice.cc
  DEPS api auth base console core engine etcd front gossip_transport grpc grpc_front http_front journal membership net
       observe peers process quota region replication resp_front rights settings storage tls
  LIBS absl::strings fmt::fmt
  TESTS backup_folder_test.cc config_test.cc disk_space_test.cc drain_monitor_test.cc
        tier_connection_test.cc ttl_advice_test.cc)
target_compile_definitions(holdfast_server PRIVATE HOLDFAST_VERSION="${PROJECT_VERSION}")
