// Measures etcd's own locks on a running cluster, with mutual TLS and clients on all members. Each
// client has a connection, a lease and a lock of its own. bench/deployed.py runs it.
#include <string>

#include <CLI/CLI.hpp>
#include <fmt/core.h>

#include "tools/bench/peer_load.h"

int main(int argc, char** argv) {
  namespace bench = holdfast::bench;
  bench::PeerLoadOptions options;
  int warm_up_ms = 1000;
  int duration_ms = 3000;
  CLI::App app("Lock and unlock in a running etcd cluster, and report JSON.", "etcd_locks");
  app.add_option("--members", options.members, "HOST:PORT of each member")
      ->delimiter(',')
      ->required();
  app.add_option("--ca", options.member_tls.ca, "CA of the members")->required();
  app.add_option("--cert", options.member_tls.certificate, "Client certificate")->required();
  app.add_option("--key", options.member_tls.key, "Key of the certificate")->required();
  app.add_option("--concurrency", options.connections, "Number of clients")
      ->check(CLI::PositiveNumber);
  app.add_option("--warm-up-ms", warm_up_ms, "Time under load before the measurement");
  app.add_option("--duration-ms", duration_ms, "Duration of the measurement");
  CLI11_PARSE(app, argc, argv);
  options.warm_up = holdfast::Millis(warm_up_ms);
  options.duration = holdfast::Millis(duration_ms);
  const auto load = bench::RunEtcdLoad(options, bench::EtcdLease::kReused);
  if (!load.ok()) {
    fmt::print(stderr, "etcd_locks: {}\n", load.error().message);
    return 1;
  }
  fmt::print(R"({{"pairs_per_s": {}, "pair": {{"p99_ms": {}}}, "errors": {}, "refusals": {}}})"
             "\n",
             load->pairs_per_s, load->pair.p99_ms, bench::Total(load->errors),
             bench::Total(load->refusals));
}
