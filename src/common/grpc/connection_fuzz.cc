// Fuzzes a connection of the main address: both versions of HTTP, and gRPC's fields and messages.
#include <cstdint>

#include "common/base/log.h"
#include "common/base/text.h"
#include "common/grpc/testing/memory_server.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using holdfast::Seconds;
  holdfast::log::SetLevel(holdfast::log::Level::kError);
  holdfast::rpc::MemoryServer server({.max_head_bytes = 1024,
                                      .max_body_bytes = 256,
                                      .max_streams = 8,
                                      .keepalive_time = Seconds(2),
                                      .keepalive_timeout = Seconds(2)},
                                     /*is_reserved=*/size % 8 == 0);
  for (std::string_view input(reinterpret_cast<const char*>(data), size); !input.empty();) {
    server.Receive(holdfast::CutAt(input, '~'));
    server.sent.clear();
    const std::string_view event = input.substr(0, 1);
    input.remove_prefix(event.size());
    if (event == "t") {
      server.Pass(Seconds(31));
    } else if (event == "b") {
      server.is_readable = !server.is_readable;
    } else if (event == "d") {
      server.connection().Drain();
    } else if (event == "s") {
      server.connection().Stop();
    }
    server.Run();
  }
  return 0;
}
