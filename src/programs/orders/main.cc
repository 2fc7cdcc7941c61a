// `holdfast-orders`: wiring only.
#include <csignal>

#include "absl/synchronization/mutex.h"
#include "programs/orders/commands.h"

int main(int argc, char** argv) {
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);  // as in `holdfast`
  std::signal(SIGPIPE, SIG_IGN);  // libcurl leaves that to programs with threads
  holdfast::cli::CommandLine line(
      "holdfast-orders",
      "An order service: order, stock, ledger and event change in one step, once, however often "
      "the request is sent. On DynamoDB, or on a store of its own.",
      "First steps:\n"
      "  holdfast-orders demo                      lost replies, kill -9, and the books balance\n"
      "  holdfast-orders serve --data-dir orders   a service on 127.0.0.1:7450\n"
      "`holdfast-orders VERB --help` explains each verb; docs/ORDERS.md has the API.");
  holdfast::orders::AddServiceVerbs(line);
  holdfast::orders::AddToolVerbs(line);
  holdfast::orders::AddDemoVerb(line);
  holdfast::orders::AddBenchVerb(line);
  return line.Run(argc, argv);
}
