// The entry point of `holdfast-orders`, which registers the subcommands.
#include <csignal>

#include "absl/synchronization/mutex.h"
#include "programs/orders/commands.h"

int main(int argc, char** argv) {
  // Deadlock detection is off, as in `holdfast`.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  std::signal(SIGPIPE, SIG_IGN);  // libcurl leaves this to multi-threaded programs.
  holdfast::cli::CommandLine line(
      "holdfast-orders",
      "An order service: order, stock, ledger and event change in one step, once, however often "
      "the request is sent. On DynamoDB, or on a store of its own.",
      "First steps:\n"
      "  holdfast-orders demo                      orders stay consistent under faults\n"
      "  holdfast-orders serve --data-dir orders   a service on 127.0.0.1:7450\n"
      "`holdfast-orders COMMAND --help` explains each command; docs/reference/orders-api.md has "
      "the API.");
  holdfast::orders::AddServiceCommands(line);
  holdfast::orders::AddAdminCommands(line);
  holdfast::orders::AddDemoCommand(line);
  holdfast::orders::AddBenchCommand(line);
  return line.Run(argc, argv);
}
