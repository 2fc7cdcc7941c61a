// The flags, the help text and the output of `holdfast-orders demo`.
#include <fmt/core.h>

#include "programs/orders/commands.h"
#include "tools/demo/demo_runner.h"
#include "tools/demo/orders/orders_demo.h"

namespace holdfast::orders {
namespace {

struct DemoFlags {
  std::optional<std::uint64_t> operations;
  std::optional<std::uint64_t> seed;
  std::optional<std::string> store;
  demo::OutputFiles files{.plot = "orders-demo.svg"};
};

int RunOrdersDemo(const cli::Invocation& invocation, const DemoFlags& flags) {
  const std::uint64_t operations = flags.operations.value_or(OrdersDemoOptions::kDefaultOperations);
  if (operations < 100 || operations > 10'000'000) {
    return Fail(invocation, InvalidArgument("operations", "100 .. 10000000",
                                            "operations must be from 100 to 10000000"));
  }
  const OrdersDemoOptions options{.operations = static_cast<std::int64_t>(operations),
                                  .seed = flags.seed.value_or(1),
                                  .use_dynamodb = flags.store == "dynamodb"};
  OrdersDemoResult result;
  const ConsistencyReport& books = result.books;
  const auto run = [&](demo::DemoReport& report, const std::stop_token& stop) -> Status {
    Result<OrdersDemoResult> ran = RunOrdersScenes(options, report, stop);
    if (!ran.ok()) {
      return ran.error();
    }
    result = std::move(*ran);
    return {};
  };
  const auto measurements = [&] { return cli::Object{{"books", ObjectOf(ToJson(books))}}; };
  const auto print_details = [&] {
    cli::PrintRaw("\n");
    Show(invocation, JsonOut()("items", books.items)("accounts", books.accounts)
                         .Maybe("flaws", books.problems)
                         .Take());
  };
  const auto draw = [&](bool passed) {
    return ToPlot(result.measured,
                  fmt::format("holdfast-orders: {} operations committed, {} failed, {} open; {}",
                              books.committed, books.failed, books.pending,
                              passed ? "all assertions hold" : "an assertion does NOT hold"));
  };
  return demo::RunDemo(invocation, flags.files, {run, measurements, print_details, draw});
}

}  // namespace

void AddDemoCommand(cli::CommandLine& line) {
  const auto options = std::make_shared<DemoFlags>();
  line.Local("demo", "Demo and benchmark",
             "Demonstrate that orders stay consistent under faults. The demo places orders while "
             "responses are lost and the service is killed, and then checks the stock and the "
             "ledger. It starts its own processes on loopback and removes them afterwards.")
      .Number("--operations", options->operations,
              "Run at least this many operations; more than 3000 run without pauses (3000)")
      .Number("--seed", options->seed, "Random seed for the callers' requests (1)")
      .Choice(
          "--store", options->store, {"embedded", "dynamodb"},
          "Store to use; dynamodb starts a local holdfast-dynamodb and never uses AWS (embedded)")
      .Path("--plot", options->files.plot,
            "Write the plot to this file as SVG; '' for none (orders-demo.svg)")
      .Path("--json", options->files.json,
            "Write the timeline and the consistency check to this file as JSON")
      .Example("holdfast-orders demo --operations 100000")
      .Exits({cli::kFailed})
      .Run([options](const cli::Invocation& invocation) {
        return RunOrdersDemo(invocation, *options);
      });
}

}  // namespace holdfast::orders
