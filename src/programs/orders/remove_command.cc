// The subcommand that removes an item which was created by mistake.
#include <memory>
#include <string>

#include <fmt/core.h>

#include "programs/orders/admin_flags.h"
#include "programs/orders/commands.h"

namespace holdfast::orders {
namespace {

struct RemoveOptions {
  AdminFlags flags;
  std::string item;
  std::string note;
};

int RunRemove(const cli::Invocation& invocation, RemoveOptions& options) {
  Result<AdminClient> client = options.flags.MakeClient(ServiceHost::Purpose::kChange);
  if (!client.ok()) {
    return Fail(invocation, client.error());
  }
  EventLoop& loop = client->loop();
  RetryingSender sender = client->MakeSender();
  const AdminResponse response =
      loop.Run(sender.Send({"POST", "/v1/items/" + fetch::PercentEncode(options.item) + "/remove",
                            JsonOut().Maybe("note", options.note).Take(),
                            fmt::format("remove-{:016x}{:016x}", loop.Random(), loop.Random())}));
  client->Drain();
  const Result<LedgerEntry> entry =
      response.body.ok() ? FromJson<LedgerEntry>(*response.body) : response.body.error();
  if (!entry.ok()) {
    const int code = Fail(invocation, entry.error());
    return response.status == 422 ? cli::kFailed : code;
  }
  Counts change;
  for (const StockChange& shard : entry->changes) {
    change.Add(shard.by);
  }
  JsonOut out;
  out("removed", options.item)("written_off", -change.available)("operation", entry->operation);
  return Show(invocation, out.Take());
}

}  // namespace

void AddRemoveCommand(cli::CommandLine& line) {
  const auto options = std::make_shared<RemoveOptions>();
  cli::Verb command =
      line.Local("remove", kAdminChapter,
                 "Remove an item that was never ordered or reserved, and write off its units.");
  options->flags.AddTo(command);
  command.Text("SKU", options->item, "Name of the item")
      .Required()
      .Text("--note", options->note, "Note for the ledger entry")
      .Example("holdfast-orders remove rpoe --note 'misspelled in a stock file'")
      .Exits({cli::kFailed, cli::kOutcomeUnknown})
      .Run(
          [options](const cli::Invocation& invocation) { return RunRemove(invocation, *options); });
}

}  // namespace holdfast::orders
