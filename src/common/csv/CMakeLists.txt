holdfast_module(csv
  SOURCES cell.cc encoding.cc reader.cc table.cc writer.cc
  DEPS base
  LIBS fmt::fmt Iconv::Iconv
  TESTS cell_test.cc properties.cc table_test.cc writer_test.cc)
holdfast_fuzzer(csv_fuzz SOURCES csv_fuzz.cc properties.cc DEPS csv)
