// The subcommands that change the plans of keys: `quota set` with a key, and `quota import`.
#include "programs/holdfast/quota_plan_commands.h"

#include <algorithm>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "client/connect/service.h"
#include "client/exec/signals.h"
#include "common/base/errors.h"
#include "common/base/text_file.h"
#include "common/csv/cell.h"
#include "common/process/program_path.h"
#include "programs/holdfast/central_output.h"
#include "programs/holdfast/key_plan.h"
#include "programs/holdfast/key_plan_file.h"
#include "programs/holdfast/pool_plan.h"
#include "programs/holdfast/verbs.h"
#include "service/core/central/messages.h"

namespace holdfast::cli {
namespace {

constexpr std::size_t kPlanFileBytesMax = std::size_t{1} << 30U;
// For up to this many rows, reading their keys one by one is cheaper than listing all plans.
constexpr std::size_t kPlansReadSinglyMax = 100;

struct ImportFlags {
  std::string pool;
  std::string path;
  std::optional<std::string> decimal;
  PlanFileOptions file;
  bool dry_run = false;
};

struct ImportCounts {
  std::uint64_t rows = 0;  // The rows that are done, which are the first ones of the file.
  std::uint64_t added = 0;
  std::uint64_t changed = 0;
  std::uint64_t removed = 0;
};

// Runs `use` with a pool whose keys can have plans, and with the usage of `key`.
template <typename Use>
int WithPoolOfPlans(const Invocation& invocation, const std::string& name, const std::string& key,
                    const Use& use) {
  return WithClient(invocation, [&](client::Client& client) -> int {
    const auto found = FindPool(client, name, key);
    if (!found.ok()) {
      return Fail(invocation, found.error());
    }
    if (!found->central.exists) {
      return RefusePool(invocation, "POOL_NOT_FOUND", name);
    }
    if (!found->central.usage.has_value()) {
      return Fail(invocation, InternalError("the description of the pool lacks its usage"));
    }
    if (found->central.on_demand) {
      return Fail(invocation,
                  InvalidArgument(
                      "pool", "a permanent pool",
                      fmt::format("the pool {0} was created on demand, and would disappear with "
                                  "its plans: make it permanent with `holdfast quota set {0}`",
                                  name)));
    }
    return use(client, found->central);
  });
}

Status CheckPlanOptions(const SetOptions& options) {
  const PoolOptions& given = options.pool;
  if (options.bucket.key.empty()) {
    return InvalidArgument("key", "at least one byte",
                           "the key is empty; omit it to change the whole pool");
  }
  if (const std::vector<std::string> wrong = GivenWholePoolOptions(given); !wrong.empty()) {
    return InvalidArgument("key", "only with --limit, --rate, --burst, --start-day or --remove",
                           wrong.front() + " applies to the whole pool, and not to one key");
  }
  const bool edits = given.limit.has_value() || given.rate.has_value() || given.burst.has_value() ||
                     options.start_day.has_value();
  if (edits == options.remove) {
    return InvalidArgument("key", "either --remove, or --limit, --rate, --burst or --start-day",
                           edits ? "a plan cannot be changed and removed at once"
                                 : "no option says what to change for the key");
  }
  return {};
}

int ChangeKeyPlan(const Invocation& invocation, const SetOptions& options, client::Client& client,
                  const client::CentralPool& pool) {
  const PoolOptions& given = options.pool;
  const std::optional<client::KeyPlan>& present = pool.usage->plan;
  const auto plan = options.remove
                        ? std::optional<client::KeyPlan>()
                        : EditKeyPlan({given.limit, given.rate, given.burst, options.start_day},
                                      pool.spec, present);
  if (!plan.ok()) {
    return Fail(invocation, plan.error());
  }
  Object output = {{"outcome", "OK"}, {"pool", pool.name}, {"key", options.bucket.key}};
  if (*plan != present) {
    const auto result = client.SetKeyPlans(pool.name, {{options.bucket.key, *plan}});
    if (!result.ok()) {
      return Fail(invocation, result.error());
    }
    if (!result->accepted) {
      output.front().value = "PLAN_LIMIT";
      output.push_back({"limit", result->limit});
      Print(invocation.format, output);
      return kNotAcquired;
    }
  }
  output.push_back({"change", *plan == present       ? "none"
                              : !present.has_value() ? "added"
                              : plan->has_value()    ? "changed"
                                                     : "removed"});
  if (plan->has_value()) {
    output.push_back(PlanField(invocation.format, **plan, pool.spec));
  }
  if (present.has_value() && given.rate.has_value() && !given.burst.has_value()) {
    const std::string warning = WarnAboutKeptBurst(
        {present->tokens.value_or(0), present->period_seconds}, *given.rate, present->burst);
    if (!warning.empty()) {
      output.push_back({"warning", warning});
    }
  }
  Print(invocation.format, output);
  return kDone;
}

int RefuseInvalidRows(Format format, const PlanFile& file) {
  std::vector<Object> problems;
  for (const std::string& problem : file.problems) {
    problems.push_back({{"message", problem}});
    if (format == Format::kText) {
      PrintNotice(problem);
    }
  }
  const std::string message = fmt::format("the file has {} invalid row{}, so nothing was imported",
                                          file.invalid_rows, file.invalid_rows == 1 ? "" : "s");
  PrintError(format, MakeError(ErrorCode::kInvalidArgument, message),
             {{.key = "problems", .value = std::move(problems), .json_only = true}});
  return kUsage;
}

std::uint32_t StartDayOf(const std::optional<client::KeyPlan>& plan) {
  return plan.has_value() ? plan->start_day : 0;
}

// Carries out one `quota import` of a valid file.
class PlanImport {
 public:
  PlanImport(const Invocation& invocation, const ImportFlags& flags, client::Client& client,
             const SignalWatch& signals, PlanFile file)
      : invocation_(invocation),
        flags_(flags),
        client_(client),
        signals_(signals),
        file_(std::move(file)) {}

  int Run(const client::CentralPool& pool) {
    const bool keeps_days =
        pool.spec.window == client::LimitWindow::kMonth && !file_.has_start_days;
    present_.resize(file_.rows.size());
    if (const Status read = pool.plans > 0 ? ReadPresentPlans() : Status(); !read.ok()) {
      return Fail(invocation_, read.error());
    }
    for (std::size_t i = 0; keeps_days && i < present_.size(); ++i) {
      if (auto& plan = file_.rows[i].change.plan;
          !file_.rows[i].is_removal && StartDayOf(present_[i]) != 0) {
        plan = plan.value_or(client::KeyPlan());
        plan->start_day = present_[i]->start_day;
      }
    }
    CheckLimits(pool.spec);
    if (file_.invalid_rows > 0) {
      return RefuseInvalidRows(invocation_.format, file_);
    }
    if (!flags_.dry_run) {
      return Send();
    }
    if (!signals_.came()) {
      CountChanges();
    }
    return Finish();
  }

 private:
  // Reports the rows that give a key less than its owner may expect.
  void CheckLimits(const client::LimitSpec& pool) {
    std::vector<std::size_t> empty_lines;
    std::vector<std::size_t> lowered_lines;
    std::vector<std::size_t> lost_day_lines;
    for (std::size_t i = 0; i < file_.rows.size(); ++i) {
      const PlanRow& row = file_.rows[i];
      if (row.has_empty_limit && present_[i].value_or(client::KeyPlan()).tokens.has_value()) {
        file_.AddProblem(fmt::format(
            "line {}: the limit is empty, but the key has one of its own: fill it in, or write "
            "\"default\" for the pool's limit",
            row.line));
      } else if (row.has_empty_limit) {
        empty_lines.push_back(row.line);
      } else if (LowersLimit(present_[i], row.change.plan, pool)) {
        lowered_lines.push_back(row.line);
      }
      if (!row.is_removal && StartDayOf(present_[i]) != 0 && StartDayOf(row.change.plan) == 0) {
        lost_day_lines.push_back(row.line);
      }
    }
    if (file_.invalid_rows == 0) {
      NoteLines("an empty limit means that of the pool", empty_lines);
      NoteLines("the file lowers a key's limit", lowered_lines);
      NoteLines("an empty start_day takes a key's own away", lost_day_lines);
    }
    lowered_ = lowered_lines.size();
  }

  void NoteLines(const char* what, std::span<const std::size_t> lines) const {
    if (lines.empty()) {
      return;
    }
    const auto first = lines.first(std::min(lines.size(), PlanFile::kProblemsKept));
    const std::string notice = fmt::format(
        "{}, in line{} {}{}", what, lines.size() == 1 ? "" : "s", fmt::join(first, ", "),
        first.size() < lines.size() ? fmt::format(" and {} more", lines.size() - first.size())
                                    : "");
    PrintNotice(invocation_.format, notice, {{"notice", notice}});
  }

  Status ReadPresentPlans() {
    const std::vector<PlanRow>& rows = file_.rows;
    if (rows.size() <= kPlansReadSinglyMax) {
      for (std::size_t i = 0; i < rows.size() && !signals_.came(); ++i) {
        const auto pool = client_.DescribeCentralPool(flags_.pool, rows[i].change.key);
        if (!pool.ok()) {
          return pool.error();
        }
        present_[i] = pool->usage.value_or(client::KeyUsage()).plan;
      }
      return {};
    }
    std::unordered_map<std::string_view, std::size_t> positions(rows.size());
    for (std::size_t i = 0; i < rows.size(); ++i) {
      positions.emplace(rows[i].change.key, i);
    }
    return VisitKeyUsage(client_, {.pool = flags_.pool, .only_plans = true},
                         [&](const std::vector<client::KeyUsage>& keys) {
                           for (const client::KeyUsage& usage : keys) {
                             if (const auto found = positions.find(usage.key);
                                 found != positions.end()) {
                               present_[found->second] = usage.plan;
                             }
                           }
                           return !signals_.came();
                         });
  }

  void CountChanges() {
    for (; counts_.rows < present_.size(); ++counts_.rows) {
      const std::optional<client::KeyPlan>& before = present_[counts_.rows];
      const std::optional<client::KeyPlan>& after = file_.rows[counts_.rows].change.plan;
      if (before != after) {
        ++(!before.has_value() ? counts_.added
           : after.has_value() ? counts_.changed
                               : counts_.removed);
      }
    }
  }

  int Send() {
    while (counts_.rows < file_.rows.size() && !signals_.came()) {
      const std::size_t end =
          std::min<std::size_t>(counts_.rows + core::kPlanChangesMax, file_.rows.size());
      std::vector<client::KeyPlanChange> changes;
      for (std::size_t i = counts_.rows; i < end; ++i) {
        changes.push_back(std::move(file_.rows[i].change));
      }
      const auto result = client_.SetKeyPlans(flags_.pool, changes);
      if (!result.ok()) {
        PrintError(invocation_.format, result.error(),
                   Report(/*is_unsure=*/result.error().code == ErrorCode::kUnknownOutcome));
        return ExitCodeOf(result.error());
      }
      if (!result->accepted) {
        return PrintReport({{"outcome", "PLAN_LIMIT"}, {"limit", result->limit}}, kNotAcquired);
      }
      counts_ = {end, counts_.added + result->added, counts_.changed + result->changed,
                 counts_.removed + result->removed};
    }
    return Finish();
  }

  int Finish() const {
    if (counts_.rows == file_.rows.size()) {
      return PrintReport({{"outcome", "OK"}}, kDone);
    }
    return PrintReport({{"outcome", "CANCELLED"}}, kNotAcquired);
  }

  int PrintReport(Object output, ExitCode code) const {
    for (Field& field : Report(/*is_unsure=*/false)) {
      output.push_back(std::move(field));
    }
    Print(invocation_.format, output);
    return code;
  }

  // `is_unsure` means that the last request may have been carried out without a response.
  std::string DescribeProgress(std::size_t next_line, bool is_unsure) const {
    if (counts_.rows == 0 && !is_unsure) {
      return "nothing was imported";
    }
    return (counts_.rows == 0 ? "the first rows may have been imported"
                              : fmt::format("the {} rows before line {} were imported",
                                            counts_.rows, next_line)) +
           "; it is safe to import the whole file again";
  }

  Object Report(bool is_unsure) const {
    Object report = {
        {"pool", flags_.pool},
        {"rows", file_.rows.size()},
        {"added", counts_.added},
        {"changed", counts_.changed},
        {"removed", counts_.removed},
        {"unchanged", counts_.rows - counts_.added - counts_.changed - counts_.removed},
        {"lowered", lowered_}};
    if (flags_.dry_run) {
      report.push_back({"dry_run", true});
    } else if (counts_.rows < file_.rows.size()) {
      const std::size_t line = file_.rows[counts_.rows].line;
      report.push_back({.key = "next_line", .value = line, .json_only = true});
      report.push_back({"note", DescribeProgress(line, is_unsure)});
    }
    return report;
  }

  const Invocation& invocation_;
  const ImportFlags& flags_;
  client::Client& client_;
  const SignalWatch& signals_;
  PlanFile file_;
  // For each row, the plan that its key has now.
  std::vector<std::optional<client::KeyPlan>> present_;
  ImportCounts counts_;
  std::size_t lowered_ = 0;  // The rows of the whole file that lower a limit.
};

int ImportPlans(const Invocation& invocation, ImportFlags& flags) {
  flags.file.decimal_mark = flags.decimal == "point" ? '.' : flags.decimal == "comma" ? ',' : '\0';
  const Result<std::string> bytes =
      ReadTextFile(flags.path == "-" ? "/dev/stdin" : flags.path, kPlanFileBytesMax);
  if (!bytes.ok()) {
    return Fail(invocation,
                InvalidArgument("file", "a readable file of up to 1 GiB", bytes.error().message));
  }
  UseBundledEncodings();
  const SignalWatch signals;
  // The description of any key shows whether the pool can have plans.
  const int code = WithPoolOfPlans(
      invocation, flags.pool, "any", [&](client::Client& client, const client::CentralPool& pool) {
        Result<PlanFile> file = ParsePlanFile(*bytes, pool.spec, flags.file);
        if (!file.ok()) {
          return Fail(invocation, file.error());
        }
        for (const std::string& name : file->ignored_columns) {
          PrintNotice(invocation.format, "ignoring the column " + csv::QuoteCell(name),
                      {{"ignored_column", name}});
        }
        return file->invalid_rows > 0
                   ? RefuseInvalidRows(invocation.format, *file)
                   : PlanImport(invocation, flags, client, signals, std::move(*file)).Run(pool);
      });
  signals.PassOn();
  return code;
}

}  // namespace

int SetKeyPlan(const Invocation& invocation, const SetOptions& options) {
  if (const Status valid = CheckPlanOptions(options); !valid.ok()) {
    return Fail(invocation, valid.error());
  }
  return WithPoolOfPlans(invocation, options.bucket.pool, options.bucket.key,
                         [&](client::Client& client, const client::CentralPool& pool) {
                           return ChangeKeyPlan(invocation, options, client, pool);
                         });
}

void AddQuotaImportCommand(CommandLine& line) {
  auto flags = std::make_shared<ImportFlags>();
  line.OnService("quota import", "",
                 "Set the plans of many keys from a CSV file. Its columns are key (or customer_id) "
                 "and limit, with "
                 "start_day for a monthly pool, or key, rate and burst for a token bucket. "
                 "Other columns are ignored. A limit or a rate may be unlimited, and the word "
                 "remove removes a plan. Other keys keep theirs. "
                 "Nothing is changed if any row is invalid. Safe to retry.")
      .Text("POOL", flags->pool, "Name of a per-key pool")
      .Required()
      .Path("FILE", flags->path, "CSV file with up to 1,000,000 rows, or - for standard input")
      .Required()
      .Flag("--dry-run", flags->dry_run, "Check the file, and only count what would change")
      .Flag("--hash-key", flags->file.hash_keys, kHashKeyHelp)
      .Text("--encoding", flags->file.encoding,
            "Encoding of input that is not Unicode, such as windows-1252")
      .Choice("--decimal", flags->decimal, {"point", "comma"},
              "Decimal separator, if a number such as 1.000 leaves it open")
      .Example("holdfast quota import plan customers.csv --dry-run")
      .Exits({kOutcomeUnknown, kNotAcquired})
      .Run([flags](const Invocation& invocation) { return ImportPlans(invocation, *flags); });
}

}  // namespace holdfast::cli
