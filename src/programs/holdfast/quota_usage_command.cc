// The subcommand `quota usage`, which shows what one key or all keys of a pool have used.
#include <algorithm>
#include <cstdio>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "client/connect/service.h"
#include "common/base/errors.h"
#include "programs/holdfast/pool_lookup.h"
#include "programs/holdfast/usage_output.h"
#include "programs/holdfast/verbs.h"
#include "service/core/central/limit_spec.h"
#include "service/core/central/mistakes.h"

namespace holdfast::cli {
namespace {

struct UsageFlags {
  BucketArguments bucket;
  bool plans = false;
  bool closed = false;
  bool csv = false;
};

// Returns whether a short period has taken the place of the previous month, so that a job which
// bills `previous` once a month could miss that month.
bool HidesRecentPeriod(const client::KeyUsage& usage, const client::LimitSpec& pool) {
  constexpr std::int64_t kShortestMonth = 28 * core::kSecondsPerDay;
  return pool.window == client::LimitWindow::kMonth && usage.closed.size() > 1 &&
         usage.current.start - usage.closed[usage.closed.size() - 2].end < kShortestMonth;
}

// Prints a list of keys as its pages arrive. JSON is one object, as for every command.
class UsagePrinter {
 public:
  UsagePrinter(const Invocation& invocation, const UsageFlags& flags,
               const client::CentralPool& pool)
      : invocation_(invocation), flags_(flags), pool_(pool) {}

  // Returns false if nobody reads the output any more.
  bool PrintPage(const std::vector<client::KeyUsage>& keys) {
    const bool is_first = !std::exchange(has_begun_, true);
    if (flags_.closed) {
      PrintPeriods(keys, is_first);
    } else {
      PrintKeys(keys, is_first);
    }
    has_hash_ = has_hash_ ||
                std::any_of(keys.begin(), keys.end(),
                            [](const client::KeyUsage& usage) { return !usage.key_hash.empty(); });
    hides_period_ =
        hides_period_ || std::ranges::any_of(keys, [this](const client::KeyUsage& usage) {
          return HidesRecentPeriod(usage, pool_.spec);
        });
    return std::ferror(stdout) == 0;
  }

  // Ends the output, and returns the exit code.
  int Finish(Status status) const {
    if (status.ok() && flags_.closed && pool_.has_lost_periods) {
      status = MakeError(ErrorCode::kOverloaded,
                         "the service or the namespace had no room for the keys of a closed "
                         "period, so only keys with a plan have it");
    }
    if (!status.ok() && !has_begun_) {
      return Fail(invocation_, status.error());
    }
    if (invocation_.format == Format::kJson) {
      const Object complete = {{"outcome", "OK"}, {"pool", pool_.name}};
      const Object end = status.ok() ? complete : ErrorAnswer(status.error());
      PrintRaw("]," + ToJson(end).substr(1) + "\n");
    } else if (!status.ok()) {
      PrintError(Format::kText, status.error().WithContext("the list is incomplete"));
    }
    if (has_hash_ && !pool_.store_keys) {
      const std::string notice = fmt::format(
          "the pool has only hashes of keys that are longer than 15 bytes; after `holdfast quota "
          "set {} --store-keys{}` it stores the text of those that are used from then on",
          pool_.name, SameService(invocation_.connection));
      PrintNotice(invocation_.format, notice, {{"notice", notice}});
    }
    if (hides_period_ && !flags_.closed) {
      const std::string notice =
          "after a change of its billing day, a key has two recent periods, but only the last is "
          "shown as previous: use --closed for billing";
      PrintNotice(invocation_.format, notice, {{"notice", notice}});
    }
    return status.ok() ? kDone : ExitCodeOf(status.error());
  }

 private:
  void PrintKeys(const std::vector<client::KeyUsage>& keys, bool is_first) {
    if (flags_.csv) {
      PrintCsv((is_first ? UsageCsvHeader(pool_.spec, flags_.plans) : "") +
               UsageCsvRows(keys, pool_.spec, flags_.plans));
    } else if (invocation_.format == Format::kJson) {
      std::string items = is_first ? R"({"keys":[)" : "";
      for (const client::KeyUsage& usage : keys) {
        items += ToListItem(UsageFields(Format::kJson, usage, pool_));
      }
      PrintRaw(items);
    } else {
      PrintRaw((is_first ? UsageTableHeader(pool_.spec) : "") + UsageTableRows(keys, pool_.spec));
    }
  }

  void PrintPeriods(const std::vector<client::KeyUsage>& keys, bool is_first) {
    if (flags_.csv) {
      PrintCsv(ClosedPeriodsCsv(keys, pool_.name, is_first));
    } else if (invocation_.format == Format::kJson) {
      std::string items = is_first ? R"({"periods":[)" : "";
      for (const client::KeyUsage& usage : keys) {
        for (const Object& period : ClosedPeriodFields(usage, pool_.name)) {
          items += ToListItem(period);
        }
      }
      PrintRaw(items);
    } else {
      PrintRaw(ClosedPeriodsTable(keys, is_first));
    }
  }

  // PrintRaw() would escape the carriage returns. The keys are already safe.
  static void PrintCsv(const std::string& rows) {
    std::fwrite(rows.data(), 1, rows.size(), stdout);
    std::fflush(stdout);
  }

  std::string ToListItem(const Object& item) {
    return (std::exchange(has_item_, true) ? "," : "") + ToJson(item);
  }

  const Invocation& invocation_;
  const UsageFlags& flags_;
  const client::CentralPool& pool_;
  bool has_begun_ = false;
  bool has_item_ = false;
  bool has_hash_ = false;
  bool hides_period_ = false;
};

Status CheckUsageFlags(const Invocation& invocation, const UsageFlags& flags) {
  if (flags.csv && invocation.format == Format::kJson) {
    return InvalidArgument("csv", "either --csv or --json",
                           "the output cannot be both CSV and JSON");
  }
  if (flags.bucket.typed_key.has_value() && flags.bucket.key.empty()) {
    return InvalidArgument("key", "at least one byte",
                           "the key is empty; omit it to list all keys");
  }
  if (flags.plans && flags.closed) {
    return InvalidArgument("plans", "either --plans or --closed",
                           "--plans would leave out the customers who have cancelled");
  }
  if (flags.plans && !flags.bucket.key.empty()) {
    return InvalidArgument("plans", "only without a key", "--plans filters the list of all keys");
  }
  return {};
}

int PrintUsage(const Invocation& invocation, const UsageFlags& flags, client::Client& client,
               const client::CentralPool& pool) {
  if (flags.closed && !pool.has_closed_periods) {
    return Fail(invocation, core::NoClosedPeriodsError(pool.name));
  }
  UsagePrinter printer(invocation, flags, pool);
  if (pool.spec.per_key && flags.bucket.key.empty()) {
    return printer.Finish(VisitKeyUsage(
        client, {.pool = pool.name, .only_plans = flags.plans, .closed = flags.closed},
        [&printer](const std::vector<client::KeyUsage>& keys) { return printer.PrintPage(keys); }));
  }
  if (flags.plans) {
    return Fail(invocation, InvalidArgument("plans", "only for a per-key pool",
                                            "the pool " + pool.name + " is not per key"));
  }
  if (!pool.usage.has_value()) {
    return Fail(invocation, InternalError("the description of the pool lacks its usage"));
  }
  if (flags.csv || flags.closed) {
    printer.PrintPage({*pool.usage});
    return printer.Finish({});
  }
  Object output = UsageFields(invocation.format, *pool.usage, pool);
  output.insert(output.begin(), {{"outcome", "OK"}, {"pool", pool.name}});
  Print(invocation.format, output);
  return kDone;
}

int ShowUsage(const Invocation& invocation, const UsageFlags& flags) {
  if (const Status valid = CheckUsageFlags(invocation, flags); !valid.ok()) {
    return Fail(invocation, valid.error());
  }
  return WithClient(invocation, [&](client::Client& client) {
    const std::string& name = flags.bucket.pool;
    const auto found = FindPool(client, name, flags.bucket.key);
    if (!found.ok()) {
      return Fail(invocation, found.error());
    }
    if (found->leased.exists) {
      return Fail(invocation,
                  InvalidArgument("pool", "a central pool",
                                  "the pool " + name +
                                      " is leased, so the service does not count its requests: "
                                      "`holdfast quota top` shows its demand"));
    }
    if (!found->central.exists) {
      return RefusePool(invocation, "POOL_NOT_FOUND", name);
    }
    return PrintUsage(invocation, flags, client, found->central);
  });
}

}  // namespace

void AddQuotaUsageCommand(CommandLine& line) {
  auto flags = std::make_shared<UsageFlags>();
  Verb verb = line.OnService(
      "quota usage", "",
      "Show what keys have used in the current and the previous window, or in closed periods. "
      "Without a key, it lists all keys of a central pool that have used "
      "something or have a plan, in no particular order.");
  flags->bucket.AddTo(verb);
  verb.Flag("--plans", flags->plans,
            "List only keys with a plan; `quota import` reads this list as CSV")
      .Flag("--closed", flags->closed,
            "For billing, list one row for each key and closed period; these rows never change")
      .Flag("--csv", flags->csv, "Print CSV, with amounts in tokens")
      .Example(
          "holdfast quota usage plan acme\n  holdfast quota usage plan --closed --csv > usage.csv")
      .Exits({})
      .Run([flags](const Invocation& invocation) {
        const Invocation adopted = flags->bucket.AdoptKeyOption(invocation);
        return ShowUsage(adopted, *flags);
      });
}

}  // namespace holdfast::cli
