// The subcommand `import`: its flags, its progress lines, its report and its signals.
#include <atomic>
#include <csignal>
#include <map>
#include <set>

#include <fmt/format.h>

#include "common/base/errors.h"
#include "common/base/text_file.h"
#include "common/csv/cell.h"
#include "common/process/program_path.h"
#include "orders/admin/stock_import.h"
#include "programs/orders/admin_flags.h"
#include "programs/orders/commands.h"

namespace holdfast::orders {
namespace {

constexpr std::uint64_t kConcurrencyMax = 256;
// Text output lists this many problems. JSON lists all.
constexpr std::size_t kProblemsShown = 20;

struct ImportFlags {
  AdminFlags admin;
  std::string path;
  StockFileOptions file;
  std::optional<std::string> decimal;
  std::optional<std::uint64_t> concurrency;
  bool dry_run = false;
};

// The signal that has asked the import to stop, or zero.
std::atomic<int> stop_signal = 0;

// Lets the first signal stop the import in order. A second one ends the process, which is safe too.
void CatchStopSignals() {
  for (const int number : {SIGINT, SIGTERM}) {
    struct sigaction action {};
    action.sa_handler = [](int caught) { stop_signal = caught; };
    action.sa_flags = static_cast<int>(SA_RESETHAND | SA_RESTART);
    sigaction(number, &action, nullptr);
  }
}

// Runs a pass over the rows that are in the state `waiting`, and prints its progress every second.
Status RunPass(cli::Format format, EventLoop& loop, StockImport& import,
               RowProgress::State waiting) {
  const bool checking = waiting == RowProgress::kUnchecked;
  const char* step = checking ? "checking" : "importing";
  const std::size_t total = import.Count(waiting);
  const auto watch = [&]() -> Task<> {
    for (int tick = 1;; ++tick) {
      co_await loop.Pause(Millis(50));
      if (stop_signal != 0) {
        import.Stop(UnavailableError("the import was interrupted"));
      }
      if (tick % 20 == 0) {
        const std::size_t done = total - import.Count(waiting);
        cli::PrintNotice(format, fmt::format("{}: {} of {} rows", step, done, total),
                         {{"step", step}, {"done", done}, {"total", total}});
      }
    }
  };
  const Task<> watcher = watch();
  return loop.Run(checking ? import.Check() : import.Apply());
}

// Returns what the rows that are ready would change, without those that would change nothing.
std::vector<cli::Object> ListChanges(const StockFile& file, const StockImport& import) {
  std::vector<cli::Object> changes;
  std::map<std::string_view, ItemStock> changed;
  for (std::size_t i = 0; i < file.rows.size(); ++i) {
    const StockRow& row = file.rows[i];
    const RowProgress& progress = import.rows()[i];
    if (progress.state != RowProgress::kReady) {
      continue;
    }
    const auto [known, first] = changed.emplace(row.sku, progress.item.value_or(ItemStock()));
    ItemStock& item = known->second;
    const bool creates = first && !progress.item.has_value();
    const std::int64_t after = row.quantity + (file.add ? item.on_hand() : 0);
    cli::Object change = {{"line", row.line},
                          {"sku", row.sku},
                          {"action", creates    ? "create"
                                     : file.add ? "add"
                                                : "set"},
                          {"before", item.on_hand()},
                          {"after", after}};
    const std::size_t usual_fields = change.size();
    if (!row.currency.empty() && std::exchange(item.currency, row.currency) != row.currency) {
      change.push_back({"new_currency", row.currency});
    }
    if (row.shards > 0 && std::exchange(item.shards, row.shards) != row.shards) {
      change.push_back({"new_shards", row.shards});
    }
    if (creates || after != item.on_hand() || change.size() > usual_fields) {
      changes.push_back(std::move(change));
    }
    item.available = after - item.reserved;
  }
  return changes;
}

cli::Object MakeImportReport(const StockFile& file, const StockImport& import, bool dry_run) {
  std::set<std::string_view> new_items;
  for (std::size_t i = 0; i < file.rows.size(); ++i) {
    const RowProgress& row = import.rows()[i];
    if (row.state == (dry_run ? RowProgress::kReady : RowProgress::kImported) &&
        !row.item.has_value()) {
      new_items.insert(file.rows[i].sku);
    }
  }
  cli::Object report = {
      {"import", file.id},
      {"dry_run", dry_run},
      {"rows", file.rows.size()},
      {"imported", import.Count(RowProgress::kImported)},
      {"imported_before", import.Count(RowProgress::kImportedBefore)},
      {"skipped", import.Count(RowProgress::kSkipped)},
      {"refused", import.Count(RowProgress::kRefused)},
      {"remaining", import.Count(RowProgress::kUnchecked) + import.Count(RowProgress::kReady)},
      {"new_items", new_items.size()}};
  if (dry_run) {
    report.push_back({"changes", ListChanges(file, import)});
  }
  return report;
}

// Prints the problems of single rows, and then `error` with the report.
void PrintImportError(cli::Format format, const Error& error,
                      const std::vector<std::string>& problems, cli::Object report) {
  std::vector<cli::Object> list;
  for (const std::string& problem : problems) {
    list.push_back({{"message", problem}});
    if (format == cli::Format::kText && list.size() <= kProblemsShown) {
      cli::PrintNotice(problem);
    }
  }
  if (format == cli::Format::kJson) {
    report.push_back({"problems", std::move(list)});
  } else if (problems.size() > kProblemsShown) {
    cli::PrintNotice(
        fmt::format("and {} more, which `-o json` lists", list.size() - kProblemsShown));
  }
  cli::PrintError(format, error, report);
}

// Prints the result of an import whose last pass returned `status`, and returns the exit code.
int ReportImport(cli::Format format, const StockFile& file, const StockImport& import,
                 const Status& status, bool dry_run, bool applied) {
  const cli::Object report = MakeImportReport(file, import, dry_run);
  std::vector<std::string> problems;
  for (std::size_t i = 0; i < file.rows.size(); ++i) {
    if (import.rows()[i].state == RowProgress::kRefused) {
      problems.push_back(fmt::format("line {}: {}", file.rows[i].line, import.rows()[i].problem));
    }
  }
  if (!status.ok()) {
    Error error = status.error();
    if (applied) {
      error.message += "; run the same command again to import the remaining rows";
      const bool in_doubt =
          error.code == ErrorCode::kUnavailable || error.code == ErrorCode::kInternal;
      error.code = in_doubt ? ErrorCode::kUnknownOutcome : error.code;
    }
    PrintImportError(format, error, problems, applied ? report : cli::Object());
    return cli::ExitCodeOf(error);
  }
  if (!problems.empty()) {
    const bool in_part =
        import.Count(RowProgress::kImported) > 0 || import.Count(RowProgress::kImportedBefore) > 0;
    const char* advice =
        in_part ? "some rows were refused: correct them in a file of their own, because an edited "
                  "copy of this file would import the other rows again"
                : "some rows were refused, and nothing was imported";
    PrintImportError(format, MakeError(ErrorCode::kInvalidArgument, advice), problems, report);
    return cli::kNotAcquired;
  }
  cli::Print(format, report);
  if (format == cli::Format::kText && import.Count(RowProgress::kImportedBefore) > 0 &&
      import.Count(RowProgress::kImported) + import.Count(RowProgress::kReady) == 0) {
    cli::PrintNotice("these rows were imported before; to import them again, pass a new --batch");
  }
  return cli::kDone;
}

Result<StockFile> LoadStockFile(ImportFlags& flags) {
  if (flags.concurrency == 0U || flags.concurrency > kConcurrencyMax) {
    return InvalidArgument("concurrency", fmt::format("1 .. {}", kConcurrencyMax),
                           "--concurrency is out of range");
  }
  flags.file.decimal_mark = flags.decimal == "point" ? '.' : flags.decimal == "comma" ? ',' : '\0';
  const Result<std::string> bytes =
      ReadTextFile(flags.path == "-" ? "/dev/stdin" : flags.path, kStockFileBytesMax);
  if (!bytes.ok()) {
    return bytes.error().code == ErrorCode::kIo
               ? InvalidArgument("file", "a file that can be read", bytes.error().message)
               : bytes.error();
  }
  cli::UseBundledEncodings();
  return ParseStockFile(*bytes, flags.file);
}

int RunImport(const cli::Invocation& invocation, ImportFlags& flags) {
  const Result<StockFile> file = LoadStockFile(flags);
  if (!file.ok()) {
    return Fail(invocation, file.error());
  }
  for (const std::string& name : file->ignored_columns) {
    cli::PrintNotice(invocation.format, "ignoring the column " + csv::QuoteCell(name),
                     {{"ignored_column", name}});
  }
  if (!file->problems.empty()) {
    PrintImportError(invocation.format,
                     MakeError(ErrorCode::kInvalidArgument,
                               "the file has invalid rows, and nothing was imported"),
                     file->problems, {});
    return cli::kUsage;
  }
  Result<AdminClient> client = flags.admin.MakeClient(
      flags.dry_run ? ServiceHost::Purpose::kInspect : ServiceHost::Purpose::kChange);
  if (!client.ok()) {
    return Fail(invocation, client.error());
  }
  RetryingSender sender = client->MakeSender();
  StockImport import(*file, sender, flags.concurrency.value_or(32));
  CatchStopSignals();
  Status status = RunPass(invocation.format, client->loop(), import, RowProgress::kUnchecked);
  const bool applies = status.ok() && !flags.dry_run && import.MayApply();
  if (applies) {
    status = RunPass(invocation.format, client->loop(), import, RowProgress::kReady);
  }
  client->Drain();
  return ReportImport(invocation.format, *file, import, status, flags.dry_run, applies);
}

}  // namespace

void AddImportCommand(cli::CommandLine& line) {
  const auto flags = std::make_shared<ImportFlags>();
  cli::Verb command = line.Local("import", kAdminChapter,
                                 "Create items and set their stock from a CSV file. Importing the "
                                 "same rows again changes nothing.");
  command
      .Path("FILE", flags->path,
            "CSV file with the columns sku and quantity, and optionally currency, shards, note and "
            "reference; - is standard input")
      .Required()
      .Flag("--add", flags->file.add,
            "Add the quantities as a delivery, instead of setting the stock")
      .Flag("--dry-run", flags->dry_run, "Change nothing, and show what would change")
      .Text("--batch", flags->file.batch,
            "Name of this count or delivery; a new name imports the same rows again")
      .Pairs("--column", flags->file.headers,
             "The header that stands for a column, as in sku=Barcode")
      .Text("--encoding", flags->file.encoding,
            "Encoding of input that is not in UTF-8 or UTF-16, such as windows-1252")
      .Choice("--decimal", flags->decimal, {"point", "comma"},
              "The decimal separator, which decides what 1.000 means")
      .Names("--allow-currency", flags->file.extra_currencies,
             "Currencies outside of ISO 4217 that the service lists in its --currencies")
      .Number("--concurrency", flags->concurrency, "Requests in flight, up to 256 (32)");
  flags->admin.AddTo(command)
      .Example("holdfast-orders import stock.csv --dry-run")
      .Example("holdfast-orders import delivery.csv --add --batch PO-1042")
      .Note("docs/guides/stock-csv.md describes the file.")
      .Exits({cli::kOutcomeUnknown, cli::kNotAcquired})
      .Run([flags](const cli::Invocation& invocation) {
        const int code = RunImport(invocation, *flags);
        // A shell stops its script only if the command has died of the signal.
        if (stop_signal != 0) {
          std::raise(stop_signal);
        }
        return code;
      });
}

}  // namespace holdfast::orders
