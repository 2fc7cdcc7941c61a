holdfast_module(orders_cli
  SOURCES bench.cc demo.cc service_commands.cc admin_commands.cc admin_flags.cc
          export_command.cc import_command.cc recovery_commands.cc remove_command.cc
  DEPS base cmdline csv demo demo_orders load orders orders_admin orders_api orders_bench orders_server process
  LIBS fmt::fmt PkgConfig::libpq)
holdfast_program(holdfast-orders SOURCES main.cc DEPS orders_cli LIBS absl::synchronization)
