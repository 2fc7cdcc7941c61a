holdfast_module(orders_admin
  SOURCES compare.cc admin_client.cc admin_request.cc event_file.cc event_import.cc ledger_export.cc
    stock_cells.cc stock_client.cc stock_file.cc stock_import.cc stock_layout.cc stock_plan.cc stock_shop_export.cc
  DEPS base csv orders orders_api orders_server
  LIBS absl::strings fmt::fmt PkgConfig::zlib
  TESTS import_export_test.cc stock_file_test.cc stock_shop_export_test.cc)
