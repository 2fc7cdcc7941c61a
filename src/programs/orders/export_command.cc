// The subcommand `export`, which writes the ledger to standard output as CSV.
#include <cstdio>

#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "orders/admin/ledger_export.h"
#include "programs/orders/admin_flags.h"
#include "programs/orders/commands.h"

namespace holdfast::orders {
namespace {

struct ExportFlags {
  AdminFlags admin;
  std::optional<std::string> since;
  std::optional<std::string> until;
  std::optional<std::string> item;
  std::optional<std::string> separator;
  bool no_bom = false;
};

Result<ExportOptions> GetExportOptions(const ExportFlags& flags) {
  // An unset shell variable must not turn into an export of everything.
  for (const auto& [name, value] :
       {std::pair("since", flags.since), std::pair("until", flags.until),
        std::pair("item", flags.item)}) {
    if (value == "") {
      return InvalidArgument(name, "a value", fmt::format("--{} is empty", name));
    }
  }
  return ExportOptions{.since = flags.since.value_or(""),
                       .until = flags.until.value_or(""),
                       .item = flags.item.value_or(""),
                       .separator = flags.separator == "semicolon" ? ';'
                                    : flags.separator == "tab"     ? '\t'
                                                                   : ',',
                       .byte_order_mark = !flags.no_bom && isatty(STDOUT_FILENO) == 0};
}

// The export names customers, and a shell usually creates its file for all accounts to read. A
// file system without modes refuses the change, which is no reason to withhold the export.
void MakeEmptyOutputFilePrivate() {
  if (struct stat file{}; fstat(STDOUT_FILENO, &file) == 0 && S_ISREG(file.st_mode) &&
                          file.st_size == 0 && file.st_uid == geteuid()) {
    fchmod(STDOUT_FILENO, file.st_mode & S_IRWXU);
  }
}

Result<ExportSummary> ExportToStandardOutput(ExportFlags& flags) {
  HF_ASSIGN_OR_RETURN(const ExportOptions options, GetExportOptions(flags));
  MakeEmptyOutputFilePrivate();
  HF_ASSIGN_OR_RETURN(AdminClient client, flags.admin.MakeClient(ServiceHost::Purpose::kInspect));
  bool began = false;
  // The writer has escaped the text already, and PrintRaw() would escape the line endings too.
  const auto write = [&began](const std::string& text) -> Status {
    began = true;
    const bool written =
        std::fwrite(text.data(), 1, text.size(), stdout) == text.size() && std::fflush(stdout) == 0;
    std::clearerr(stdout);  // Otherwise the failure would be reported a second time at exit.
    return written ? Status() : ErrnoError("write to standard output");
  };
  RetryingSender sender = client.MakeSender();
  Result<ExportSummary> summary = client.loop().Run(ExportLedger(sender, options, write));
  client.Drain();
  if (!summary.ok() && began) {
    return summary.error().WithContext("the export is incomplete");
  }
  return summary;
}

int RunExport(const cli::Invocation& invocation, ExportFlags& flags) {
  Result<ExportSummary> summary = ExportToStandardOutput(flags);
  if (summary.ok() && summary->damaged > 0) {
    summary = CorruptError(
        fmt::format("the export lacks {} damaged entries, such as {}: run `holdfast-orders check`",
                    summary->damaged, summary->first_damaged));
  }
  if (!summary.ok()) {
    cli::PrintErrorNotice(invocation.format, summary.error());
    return cli::ExitCodeOf(summary.error());
  }
  cli::PrintNotice(
      invocation.format,
      fmt::format(
          "exported {} {}{}", summary->entries, summary->entries == 1 ? "entry" : "entries",
          summary->sorted ? "" : ", unsorted; `holdfast-orders setup` builds the list by time"),
      {{"entries", summary->entries}, {"sorted", summary->sorted}});
  return cli::kDone;
}

}  // namespace

void AddExportCommand(cli::CommandLine& line) {
  const auto flags = std::make_shared<ExportFlags>();
  cli::Verb command = line.Local("export", kAdminChapter,
                                 "Write the ledger to standard output as CSV, oldest first, with "
                                 "one row for each stock change and each posting.");
  command
      .Text("--since", flags->since,
            "Only entries from this time on: a date in UTC, or an RFC 3339 time")
      .Text("--until", flags->until, "Only entries before this time")
      .Text("--item", flags->item, "Only the stock changes of this item")
      .Choice("--separator", flags->separator, {"comma", "semicolon", "tab"},
              "Separator between cells (comma)")
      .Flag("--no-bom", flags->no_bom, "Omit the byte order mark, which Excel needs to read UTF-8");
  flags->admin.AddTo(command)
      .Example("holdfast-orders export --since 2026-03-01 --until 2026-04-01 > march.csv")
      .Note("docs/guides/stock-csv.md describes the columns.")
      .Exits({cli::kDamaged})
      .Run([flags](const cli::Invocation& invocation) { return RunExport(invocation, *flags); });
}

}  // namespace holdfast::orders
