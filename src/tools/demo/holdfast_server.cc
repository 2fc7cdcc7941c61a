#include "tools/demo/holdfast_server.h"

#include "client/connect/service.h"
#include "common/process/free_port.h"
#include "common/process/program_path.h"

namespace holdfast::demo {

Result<Process*> StartHoldfastServer(Fixture& fixture) {
  const Result<int> port = bench::FreePort();
  if (!port.ok()) {
    return port.error();
  }
  const std::string address = LoopbackAddress(*port);
  const auto serves = [address] {
    cli::Connection connection;
    connection.endpoints = {address};
    connection.timeout = Millis(500);
    const auto client = cli::Connect(connection);
    return client.ok() && (*client)->GetStatus().ok();
  };
  return fixture.Start(
      {.name = "server",
       .command = {cli::ProgramPath(), "server", "--data-dir", fixture.PathOf("data"), "--listen",
                   address, "--set", "segment_bytes=1MiB"},
       .port = *port,
       .ready = serves});
}

}  // namespace holdfast::demo
