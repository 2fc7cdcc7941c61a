// The entry point of `holdfast-orders`, which registers the subcommands.
#include <csignal>

#include <sys/stat.h>

#include "absl/synchronization/mutex.h"
#include "common/base/environment.h"
#include "common/base/openssl_lifetime.h"
#include "programs/orders/commands.h"

int main(int argc, char** argv) {
  // Deadlock detection is off, as in `holdfast`.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  holdfast::DisableOpenSslCleanupAtExit();
  holdfast::UseSystemResolver();
  std::signal(SIGPIPE, SIG_IGN);  // libcurl leaves this to multi-threaded programs.
  umask(S_IRWXG | S_IRWXO);       // RocksDB has no working option for the modes of its files.
  holdfast::cli::CommandLine line(
      "holdfast-orders",
      "holdfast-orders is an exactly-once order service. It updates the order, the stock, the "
      "ledger and the outgoing event in one transaction, once, however often a request is retried. "
      "It stores its data in DynamoDB or in an embedded store. Applications place orders over "
      "HTTP, by default at 127.0.0.1:7450.",
      "`holdfast-orders COMMAND --help` describes a command, with defaults in parentheses.\n"
      "The manual starts at docs/README.md, and docs/reference/orders-api.md describes the API.",
      "Main tasks:\n"
      "  Start a service        holdfast-orders serve --data-dir orders &\n"
      "  See what needs review  holdfast-orders list\n"
      "  Check the stock        holdfast-orders check --items\n"
      "  Export the ledger      holdfast-orders export > ledger.csv\n"
      "  Watch a demo           holdfast-orders demo");
  holdfast::orders::AddServiceCommands(line);
  holdfast::orders::AddAdminCommands(line);
  holdfast::orders::AddImportCommand(line);
  holdfast::orders::AddExportCommand(line);
  holdfast::orders::AddRemoveCommand(line);
  holdfast::orders::AddDemoCommand(line);
  holdfast::orders::AddBenchCommand(line);
  return line.Run(argc, argv);
}
