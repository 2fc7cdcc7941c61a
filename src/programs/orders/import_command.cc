// The subcommand `import`: its flags, its progress lines, its report and its signals.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <csignal>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "common/base/errors.h"
#include "common/base/text_file.h"
#include "common/csv/cell.h"
#include "common/process/program_path.h"
#include "orders/admin/stock_import.h"
#include "orders/api/input.h"
#include "programs/orders/admin_flags.h"
#include "programs/orders/commands.h"

namespace holdfast::orders {
namespace {

constexpr std::uint64_t kConcurrencyMax = 256;
// Text output lists this many problems. JSON lists all.
constexpr std::size_t kProblemsShown = 20;
// It lists fewer if one flag solves all of them.
constexpr std::size_t kExamplesShown = 5;

struct ImportFlags {
  AdminFlags admin;
  std::string path;
  StockFileOptions file;
  std::optional<std::string> decimal;
  std::optional<std::string> layout;
  std::optional<std::string> as_of;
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
        const std::size_t done = checking ? import.rows_read() : total - import.Count(waiting);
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
    const auto [known, first] = changed.emplace(progress.sku, progress.item.value_or(ItemStock()));
    ItemStock& item = known->second;
    const bool creates = first && !progress.item.has_value();
    const std::int64_t after = progress.quantity + (file.options.add ? item.on_hand() : 0);
    cli::Object change = {{"line", row.line},
                          {"sku", progress.sku},
                          {"action", creates                 ? "create"
                                     : progress.quantity < 0 ? "take back"
                                     : file.options.add      ? "add"
                                                             : "set"},
                          {"before", item.on_hand()},
                          {"after", after}};
    const std::size_t usual_fields = change.size();
    if (!progress.currency.empty() &&
        std::exchange(item.currency, progress.currency) != progress.currency) {
      change.push_back({"new_currency", progress.currency});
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

const char* ExplainSkipping(SkipReason reason) {
  switch (reason) {
    case SkipReason::kNoSku:
      return "has stock, but no SKU";
    case SkipReason::kUnpublished:
      return "is not on sale in the shop (--include-unpublished)";
    case SkipReason::kRepeated:
      return "repeats a SKU, whose lowest quantity is used";
    case SkipReason::kNotTracked:
      return "its stock is not tracked";
    case SkipReason::kStockOfParent:
      return "uses the stock of its parent product";
    case SkipReason::kParent:
      return "its variations have their own stock";
    case SkipReason::kNotStocked:
      return "is not stocked at the location";
    case SkipReason::kOtherLocation:
      return "is at another location";
    case SkipReason::kSummed:
      return "is added to the item's row at another location";
    case SkipReason::kNoItem:
      return "has neither SKU nor stock, as the row of an image";
    case SkipReason::kOvertaken:
      return "its item was counted or removed later";
    case SkipReason::kAddsNothing:
      break;
  }
  return "adds no units";
}

// Returns the number of skipped rows, and adds a summary of each reason to `reasons`.
std::size_t ListSkipped(const StockFile& file, const StockImport& import,
                        std::vector<cli::Object>& reasons) {
  StockFile all;
  all.skipped = file.skipped;
  for (std::size_t i = 0; i < file.rows.size(); ++i) {
    if (import.rows()[i].state == RowProgress::kSkipped) {
      all.Skip(import.rows()[i].skip_reason, file.rows[i].line);
    }
  }
  std::size_t total = 0;
  for (const auto& [reason, rows] : all.skipped) {
    total += rows.count;
    reasons.push_back({{"rows", rows.count},
                       {"reason", NameOf(reason)},
                       {"first_line", rows.first_line},
                       {"meaning", ExplainSkipping(reason)}});
  }
  return total;
}

std::vector<cli::Object> ToMessages(const std::vector<std::string>& sentences) {
  std::vector<cli::Object> list;
  list.reserve(sentences.size());
  for (const std::string& sentence : sentences) {
    list.push_back({{"message", sentence}});
  }
  return list;
}

// The outcome comes first. Text leaves out the fields that say nothing.
cli::Object MakeImportReport(const StockFile& file, const StockImport& import, bool dry_run) {
  std::set<std::string_view> new_items;
  std::int64_t subtracted = 0;
  for (std::size_t i = 0; i < file.rows.size(); ++i) {
    const RowProgress& row = import.rows()[i];
    if (row.state == (dry_run ? RowProgress::kReady : RowProgress::kImported)) {
      subtracted +=
          file.options.add ? 0 : std::max<std::int64_t>(0, file.rows[i].quantity - row.quantity);
      if (!row.item.has_value()) {
        new_items.insert(row.sku);
      }
    }
  }
  std::vector<cli::Object> reasons;
  const std::size_t skipped = ListSkipped(file, import, reasons);
  const std::size_t refused = import.Count(RowProgress::kRefused);
  const std::size_t remaining =
      import.Count(RowProgress::kUnchecked) + import.Count(RowProgress::kReady);
  cli::Object report = {{"dry_run", dry_run, !dry_run},
                        {"imported", import.Count(RowProgress::kImported), dry_run},
                        {"refused", refused, refused == 0},
                        {"remaining", remaining, remaining == 0 && !dry_run},
                        {"new_items", new_items.size()},
                        {"imported_before", import.Count(RowProgress::kImportedBefore)},
                        {"skipped", skipped},
                        {"rows", file.rows.size() + skipped - import.Count(RowProgress::kSkipped)},
                        {"subtracted", subtracted, subtracted == 0},
                        {"layout", NameOf(file.layout), file.layout == StockLayout::kPlain},
                        {"import", file.id},
                        {"warnings", ToMessages(import.warnings()), true},
                        {"skipped_rows", reasons, reasons.empty()}};
  if (dry_run) {
    report.push_back({"changes", ListChanges(file, import)});
  }
  return report;
}

// Prints `error`, and then the problems of single rows. Text lists `shown` of them.
void PrintImportError(cli::Format format, const Error& error,
                      const std::vector<std::string>& problems, cli::Object report,
                      std::size_t shown = kProblemsShown) {
  if (format == cli::Format::kJson) {
    report.push_back({"problems", ToMessages(problems)});
    cli::PrintError(format, error, report);
    return;
  }
  cli::PrintError(format, error, report);
  for (std::size_t i = 0; i < std::min(shown, problems.size()); ++i) {
    cli::PrintNotice(problems[i]);
  }
  if (problems.size() > shown) {
    cli::PrintNotice(fmt::format("and {} more, which `-o json` lists", problems.size() - shown));
  }
}

// Returns what to do about the refused rows.
std::string AdviseOnRefusals(const StockFile& file, const StockImport& import) {
  switch (import.GetQuestion()) {
    case Question::kOtherCaller:
      return "another caller has begun this batch, and nothing was imported: import the file as "
             "that caller, or pass a new --batch if this is another delivery";
    case Question::kReleasedBatch:
      return "it is not known what this batch has booked, and nothing was imported: count the "
             "items to correct them, or pass a new --batch if this is another delivery";
    case Question::kUnknownBatch:
      return "there is nothing to correct, and nothing was imported: check the name of the "
             "--batch; a delivery that had no --batch, or that release 0.2.0 booked, is corrected "
             "by counting its items";
    case Question::kCorrection:
      return "this batch has booked items of this file before, and nothing was imported: pass "
             "--correct if this is the same delivery, or a new --batch if it is another one";
    case Question::kCountTime:
      return "this batch has counted some of these rows before, their stock has changed since, and "
             "nothing was imported: pass --as-of with the time of this count, or --as-of now";
    case Question::kSales:
      return "items of this export have sales here, and nothing was imported: pass --as-of with "
             "the time of the export to subtract the later sales, or --as-of now if the export "
             "reflects all of them";
    case Question::kCurrency:
      if (!import.MayApply()) {
        return "some items do not exist, and nothing was imported: to create them, pass their "
               "currency, as in --currency EUR";
      }
      break;
    case Question::kNone:
      break;
  }
  if (std::any_of(import.rows().begin(), import.rows().end(),
                  [](const RowProgress& row) { return row.is_key_spent; })) {
    return file.options.add ? "the service refused some rows: import them from a file of their "
                              "own, under a new --batch"
                            : "the service refused some rows: check their numbers, and run the "
                              "command again with a later --as-of";
  }
  const bool named = !file.options.batch.empty();
  if (import.Count(RowProgress::kImported) == 0 &&
      (named || import.Count(RowProgress::kImportedBefore) == 0)) {
    return "some rows were refused, and nothing was imported";
  }
  return named ? "some rows were refused: import them from a file of their own, under a new --batch"
               : "some rows were refused: correct them in a file of their own, because an edited "
                 "copy of this file would import the other rows again";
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
      // Another run with `now` would count the finished rows again, and undo their later sales.
      error.message +=
          file.options.as_of == kEndOfTime
              ? fmt::format("; run the command again with --as-of {} to import the remaining rows",
                            TimeText(file.options.started_at))
              : "; run the same command again to import the remaining rows";
      const bool in_doubt =
          error.code == ErrorCode::kUnavailable || error.code == ErrorCode::kInternal;
      error.code = in_doubt ? ErrorCode::kUnknownOutcome : error.code;
    }
    PrintImportError(format, error, problems, applied ? report : cli::Object());
    return cli::ExitCodeOf(error);
  }
  if (!problems.empty()) {
    // The counts of an import that has not begun would only hide its problems.
    PrintImportError(format, MakeError(ErrorCode::kInvalidArgument, AdviseOnRefusals(file, import)),
                     problems, applied || format == cli::Format::kJson ? report : cli::Object(),
                     import.GetQuestion() == Question::kNone ? kProblemsShown : kExamplesShown);
    return cli::kNotAcquired;
  }
  cli::Print(format, report);
  // Only a run that has nothing to do may surprise its user.
  if (format == cli::Format::kText && !file.options.correct && import.warnings().empty() &&
      import.Count(RowProgress::kImportedBefore) > 0 &&
      import.Count(RowProgress::kImported) + import.Count(RowProgress::kReady) == 0) {
    cli::PrintNotice(
        file.options.add
            ? "this delivery is already booked; a new --batch would add all of its units a second "
              "time"
            : "this count is already booked; if you have counted again, pass the time as --as-of, "
              "which sets the stock to these numbers as of then");
  }
  return cli::kDone;
}

// Text has one short line. JSON has a notice for each column, on which scripts may rely.
void PrintIgnoredColumns(cli::Format format, const std::vector<std::string>& names) {
  if (format == cli::Format::kJson) {
    for (const std::string& name : names) {
      cli::PrintNotice(format, "", {{"ignored_column", name}});
    }
  } else if (!names.empty()) {
    cli::PrintNotice("ignored the column " + csv::QuoteCell(names.front()) +
                     (names.size() > 1 ? fmt::format(" and {} more", names.size() - 1) : ""));
  }
}

Result<StockFile> LoadStockFile(ImportFlags& flags) {
  if (flags.concurrency == 0U || flags.concurrency > kConcurrencyMax) {
    return InvalidArgument("concurrency", fmt::format("1 .. {}", kConcurrencyMax),
                           "--concurrency is out of range");
  }
  flags.file.decimal_mark = flags.decimal == "point" ? '.' : flags.decimal == "comma" ? ',' : '\0';
  flags.file.layout = Named<StockLayout>(flags.layout.value_or(""));
  if (flags.as_of.has_value()) {
    const Result<WallTime> time =
        flags.as_of == "now" ? kEndOfTime : ParseTime("--as-of", *flags.as_of);
    if (!time.ok()) {
      return time.error();
    }
    const WallTime now(std::chrono::system_clock::now().time_since_epoch());
    // A wrong zone or year would subtract no sales at all.
    if (flags.as_of != "now" && *time > now + Seconds(60)) {
      return InvalidArgument("--as-of", "a time in the past, or now", "--as-of is in the future");
    }
    flags.file.as_of = *time;
    flags.file.started_at = now;
  }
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
  if (!file->problems.empty()) {
    PrintImportError(invocation.format,
                     MakeError(ErrorCode::kInvalidArgument,
                               "the file has invalid rows, and nothing was imported"),
                     file->problems, {});
    PrintIgnoredColumns(invocation.format, file->ignored_columns);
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
  if (invocation.format == cli::Format::kText && status.ok() && import.MayApply()) {
    for (const std::string& warning : import.warnings()) {
      cli::PrintNotice("warning: " + warning);
    }
  }
  if (applies) {
    status = RunPass(invocation.format, client->loop(), import, RowProgress::kReady);
  }
  client->Drain();
  const int code = ReportImport(invocation.format, *file, import, status, flags.dry_run, applies);
  PrintIgnoredColumns(invocation.format, file->ignored_columns);
  return code;
}

}  // namespace

void AddImportCommand(cli::CommandLine& line) {
  const auto flags = std::make_shared<ImportFlags>();
  const auto layouts = NamesOf(StockLayout());
  cli::Verb command =
      line.Local("import", kAdminChapter,
                 "Create items and set their stock from a CSV file. Importing the "
                 "same rows again changes nothing, unless --as-of gives a new time.");
  command
      .Path("FILE", flags->path,
            "An export of Shopify or WooCommerce, or a CSV file with the columns sku and quantity; "
            "- is standard input")
      .Required()
      .Flag("--add", flags->file.add,
            "Add the quantities as a delivery, instead of setting the stock")
      .Flag("--dry-run", flags->dry_run, "Change nothing, and show what would change")
      .Text("--batch", flags->file.batch,
            "Name of this delivery or count, by which an edited copy is recognized")
      .Flag("--correct", flags->file.correct,
            "Book the added rows and changed quantities of the delivery that --batch names")
      .Text("--as-of", flags->as_of,
            "Time of the count or export, or now. Later sales are subtracted from it")
      .Text("--currency", flags->file.currency, "Currency of new items whose rows have none")
      .Texts("--location", flags->file.locations,
             "A location of an inventory export whose units may be sold, or all")
      .Flag("--include-unpublished", flags->file.include_unpublished,
            "Also import the shop's drafts, and its archived and unpublished products")
      .Choice("--layout", flags->layout, {layouts.begin(), layouts.end()},
              "The kind of export, if its header is not recognized")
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
      .Example("holdfast-orders import products_export.csv --currency EUR")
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
