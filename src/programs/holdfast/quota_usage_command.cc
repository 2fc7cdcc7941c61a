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
#include "programs/holdfast/quota_plan_commands.h"
#include "programs/holdfast/usage_output.h"
#include "programs/holdfast/verbs.h"
#include "service/core/central/limit_spec.h"

namespace holdfast::cli {
namespace {

struct UsageFlags {
  BucketArguments bucket;
  bool plans = false;
  bool csv = false;
};

// Prints a list of keys as its pages arrive. JSON is one object, as for every command.
class UsagePrinter {
 public:
  UsagePrinter(const Invocation& invocation, const UsageFlags& flags,
               const client::CentralPool& pool)
      : invocation_(invocation), flags_(flags), pool_(pool) {}

  // Returns false if nobody reads the output any more.
  bool PrintPage(const std::vector<client::KeyUsage>& keys) {
    const bool is_first = !std::exchange(has_begun_, true);
    if (flags_.csv) {
      // PrintRaw() would escape the carriage returns. The keys are already safe.
      const std::string rows = (is_first ? UsageCsvHeader(pool_.spec, flags_.plans) : "") +
                               UsageCsvRows(keys, pool_.spec, flags_.plans);
      std::fwrite(rows.data(), 1, rows.size(), stdout);
      std::fflush(stdout);
    } else if (invocation_.format == Format::kJson) {
      std::string items = is_first ? R"({"keys":[)" : "";
      for (const client::KeyUsage& usage : keys) {
        items += std::exchange(has_item_, true) ? "," : "";
        items += ToJson(UsageFields(Format::kJson, usage, pool_.spec));
      }
      PrintRaw(items);
    } else {
      PrintRaw((is_first ? UsageTableHeader(pool_.spec) : "") + UsageTableRows(keys, pool_.spec));
    }
    has_hash_ = has_hash_ ||
                std::any_of(keys.begin(), keys.end(),
                            [](const client::KeyUsage& usage) { return !usage.key_hash.empty(); });
    return std::ferror(stdout) == 0;
  }

  // Ends the output, and returns the exit code.
  int Finish(const Status& status) const {
    if (!status.ok() && !has_begun_) {
      return Fail(invocation_, status.error());
    }
    if (invocation_.format == Format::kJson) {
      const Object end = status.ok() ? Object{{"outcome", "OK"}, {"pool", pool_.name}}
                                     : ErrorAnswer(status.error());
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
    return status.ok() ? kDone : ExitCodeOf(status.error());
  }

 private:
  const Invocation& invocation_;
  const UsageFlags& flags_;
  const client::CentralPool& pool_;
  bool has_begun_ = false;
  bool has_item_ = false;
  bool has_hash_ = false;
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
  if (flags.plans && !flags.bucket.key.empty()) {
    return InvalidArgument("plans", "only without a key", "--plans filters the list of all keys");
  }
  return {};
}

int PrintUsage(const Invocation& invocation, const UsageFlags& flags, client::Client& client,
               const client::CentralPool& pool) {
  UsagePrinter printer(invocation, flags, pool);
  if (pool.spec.per_key && flags.bucket.key.empty()) {
    return printer.Finish(VisitKeyUsage(
        client, pool.name, flags.plans,
        [&printer](const std::vector<client::KeyUsage>& keys) { return printer.PrintPage(keys); }));
  }
  if (flags.plans) {
    return Fail(invocation, InvalidArgument("plans", "only for a per-key pool",
                                            "the pool " + pool.name + " is not per key"));
  }
  if (!pool.usage.has_value()) {
    return Fail(invocation,
                MakeError(ErrorCode::kUnsupported, "usage needs a server newer than 0.2.0"));
  }
  if (flags.csv) {
    printer.PrintPage({*pool.usage});
    return printer.Finish({});
  }
  Object output = UsageFields(invocation.format, *pool.usage, pool.spec);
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
    const int code = PrintUsage(invocation, flags, client, found->central);
    if (code == kDone && found->central.spec.window != client::LimitWindow::kNone) {
      TellIfUsageIsPartial(invocation, client);
    }
    return code;
  });
}

}  // namespace

void TellIfUsageIsPartial(const Invocation& invocation, client::Client& client) {
  const auto status = client.GetStatus();
  if (status.ok() && status->feature_level < core::kPlansLevel) {
    const std::string notice = fmt::format(
        "usage above the limit and the previous window are not counted until you run `holdfast "
        "feature-level {}{}`, which needs a release newer than 0.2.0 and cannot be undone",
        core::kPlansLevel, SameService(invocation.connection));
    PrintNotice(invocation.format, notice, {{"notice", notice}});
  }
}

void AddQuotaUsageCommand(CommandLine& line) {
  auto flags = std::make_shared<UsageFlags>();
  Verb verb = line.OnService("quota usage", "",
                             "Show what keys have used in the current and the previous window. "
                             "Without a key, it lists all keys of a central pool that have used "
                             "something or have a plan, in no particular order.");
  flags->bucket.AddTo(verb);
  verb.Flag("--plans", flags->plans,
            "List only keys with a plan; `quota import` reads this list as CSV")
      .Flag("--csv", flags->csv, "Print CSV, with amounts in tokens")
      .Example("holdfast quota usage plan acme\n  holdfast quota usage plan --csv > usage.csv")
      .Exits({})
      .Run([flags](const Invocation& invocation) {
        const Invocation adopted = flags->bucket.AdoptKeyOption(invocation);
        return ShowUsage(adopted, *flags);
      });
}

}  // namespace holdfast::cli
